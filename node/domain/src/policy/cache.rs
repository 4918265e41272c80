//! Grants that were made ready before: a memory aid beside the state, never a part of it.
//!
//! What it answers follows from the policies, roles and entities, so it is no row, is in no snapshot, and two nodes that remember
//! different grants judge the same. A state whose policies or roles change starts with an empty one. After a change of any entity or group,
//! the policies of a token are collected again, and the compiled rules are kept.

use super::grants::Grants;
use crate::ids::{Accessor, PolicyName, RoleName};
use crate::limits;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

/// What was made ready since the policies or roles changed last. A clone shares it.
#[derive(Clone, Default)]
pub(crate) struct Memo(Arc<RwLock<Shelf>>);

#[derive(Default)]
struct Shelf {
    tokens: HashMap<Accessor, OfToken>,
    sets: HashMap<Arc<Held>, Arc<Grants>>,
    /// Rules of all sets together, which is what they cost.
    rules: usize,
}

/// What a token names.
#[derive(PartialEq, Eq, Hash)]
struct Held {
    policies: Vec<PolicyName>,
    roles: Vec<RoleName>,
}

struct Ready {
    held: Arc<Held>,
    grants: Arc<Grants>,
}

/// The id of a token's entity, and the generation of all entities and groups, which is compared by address.
type EntityAt = ([u8; 16], Arc<()>);

struct OfToken {
    ready: Ready,
    /// How many of the policies the token names itself. Those of its entity follow.
    own: usize,
    entity: Option<EntityAt>,
}

impl Memo {
    /// The grants of a token that has these policies, roles and entity. If none are ready, `inherited` lists the policies of the entity
    /// and its groups, and `make` compiles all of them.
    pub(crate) fn grants(
        &self,
        accessor: Accessor,
        (policies, roles): (&[PolicyName], &[RoleName]),
        entity: Option<EntityAt>,
        inherited: impl FnOnce() -> Vec<PolicyName>,
        make: impl FnOnce(&[PolicyName]) -> Grants,
    ) -> Arc<Grants> {
        let key = |entity: &Option<EntityAt>| entity.as_ref().map(|(id, generation)| (*id, Arc::as_ptr(generation)));
        let shelf = self.0.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = shelf.tokens.get(&accessor)
            && key(&known.entity) == key(&entity)
            && known.ready.held.policies[..known.own] == *policies
            && known.ready.held.roles == roles
        {
            return known.ready.grants.clone();
        }
        drop(shelf);
        let held = Arc::new(Held { policies: policies.iter().cloned().chain(inherited()).collect(), roles: roles.to_vec() });
        let known = self.0.read().unwrap_or_else(PoisonError::into_inner).ready(&held);
        // Compiled without the lock: a concurrent caller compiles the same.
        let ready = known.unwrap_or_else(|| Ready { grants: Arc::new(make(&held.policies)), held });
        let grants = ready.grants.clone();
        self.0.write().unwrap_or_else(PoisonError::into_inner).keep(accessor, OfToken { ready, own: policies.len(), entity });
        grants
    }
}

impl Shelf {
    fn ready(&self, held: &Arc<Held>) -> Option<Ready> {
        let (held, grants) = self.sets.get_key_value(held)?;
        Some(Ready { held: held.clone(), grants: grants.clone() })
    }

    fn keep(&mut self, accessor: Accessor, token: OfToken) {
        let ready = &token.ready;
        let more = if self.sets.contains_key(&ready.held) { 0 } else { ready.grants.weight() };
        // Full is seldom, and filling it anew is quick: no need to know which was used last.
        if self.rules + more > limits::COMPILED_RULES_MAX || self.sets.len() >= limits::COMPILED_TOKENS_MAX {
            *self = Shelf::default();
        }
        if self.tokens.len() >= limits::COMPILED_TOKENS_MAX {
            self.tokens.clear();
        }
        if self.sets.insert(ready.held.clone(), ready.grants.clone()).is_none() {
            self.rules += ready.grants.weight();
        }
        self.tokens.insert(accessor, token);
    }
}

impl fmt::Debug for Memo {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Memo")
    }
}
