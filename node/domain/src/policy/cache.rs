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
pub(crate) struct GrantsCache(Arc<RwLock<Entries>>);

#[derive(Default)]
struct Entries {
    tokens: HashMap<Accessor, TokenEntry>,
    sets: HashMap<Arc<PolicySet>, Arc<Grants>>,
    /// Rules of all sets together, which is what they cost.
    rules: usize,
}

/// What a token names.
#[derive(PartialEq, Eq, Hash)]
struct PolicySet {
    policies: Vec<PolicyName>,
    roles: Vec<RoleName>,
}

struct CompiledSet {
    set: Arc<PolicySet>,
    grants: Arc<Grants>,
}

/// The id of a token's entity, and the generation of all entities and groups, which is compared by address.
type EntityVersion = ([u8; 16], Arc<()>);

struct TokenEntry {
    compiled: CompiledSet,
    /// How many of the policies the token names itself. Those of its entity follow.
    direct: usize,
    entity: Option<EntityVersion>,
}

impl GrantsCache {
    /// The grants of a token that has these policies, roles and entity. If none are ready, `inherited` lists the policies of the entity
    /// and its groups, and `make` compiles all of them.
    pub(crate) fn grants(
        &self,
        accessor: Accessor,
        (policies, roles): (&[PolicyName], &[RoleName]),
        entity: Option<EntityVersion>,
        inherited: impl FnOnce() -> Vec<PolicyName>,
        compile: impl FnOnce(&[PolicyName]) -> Grants,
    ) -> Arc<Grants> {
        let key = |entity: &Option<EntityVersion>| entity.as_ref().map(|(id, generation)| (*id, Arc::as_ptr(generation)));
        let entries = self.0.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(cached) = entries.tokens.get(&accessor)
            && key(&cached.entity) == key(&entity)
            && cached.compiled.set.policies[..cached.direct] == *policies
            && cached.compiled.set.roles == roles
        {
            return cached.compiled.grants.clone();
        }
        drop(entries);
        let set = Arc::new(PolicySet { policies: policies.iter().cloned().chain(inherited()).collect(), roles: roles.to_vec() });
        let cached = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&set);
        // Compiled without the lock: a concurrent caller compiles the same.
        let compiled = cached.unwrap_or_else(|| CompiledSet { grants: Arc::new(compile(&set.policies)), set });
        let grants = compiled.grants.clone();
        self.0
            .write()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(accessor, TokenEntry { compiled, direct: policies.len(), entity });
        grants
    }
}

impl Entries {
    fn get(&self, set: &Arc<PolicySet>) -> Option<CompiledSet> {
        let (set, grants) = self.sets.get_key_value(set)?;
        Some(CompiledSet { set: set.clone(), grants: grants.clone() })
    }

    fn insert(&mut self, accessor: Accessor, token: TokenEntry) {
        let compiled = &token.compiled;
        let weight = if self.sets.contains_key(&compiled.set) { 0 } else { compiled.grants.weight() };
        // Full is seldom, and filling it anew is quick: no need to know which was used last.
        if self.rules + weight > limits::COMPILED_RULES_MAX || self.sets.len() >= limits::COMPILED_TOKENS_MAX {
            *self = Entries::default();
        }
        if self.tokens.len() >= limits::COMPILED_TOKENS_MAX {
            self.tokens.clear();
        }
        if self.sets.insert(compiled.set.clone(), compiled.grants.clone()).is_none() {
            self.rules += compiled.grants.weight();
        }
        self.tokens.insert(accessor, token);
    }
}

impl fmt::Debug for GrantsCache {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Memo")
    }
}
