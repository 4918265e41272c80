//! A cache of compiled grants, kept beside the replicated state.
//!
//! Its contents are derived from policies, roles and entities, so it is in neither the digest nor snapshots, and never affects a
//! verdict. It is reset when a policy or role changes. After a change of any entity or group, a token's policies are collected
//! again, but the compiled rules are kept.

use super::grants::Grants;
use crate::ids::{Accessor, PolicyName, RoleName};
use crate::limits;
use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, PoisonError, RwLock};

/// The grants compiled since the last change of a policy or role. Clones share the cache.
#[derive(Clone, Default)]
pub(crate) struct GrantsCache(Arc<RwLock<Entries>>);

#[derive(Default)]
struct Entries {
    tokens: HashMap<Accessor, TokenEntry>,
    sets: HashMap<Arc<PolicySet>, Arc<Grants>>,
    /// The total weight of all sets, in rules, as an estimate of memory use.
    rules: usize,
}

/// The cache key: a token's policies and roles.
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
    /// The number of policies attached directly to the token. Those of its entity follow them.
    direct: usize,
    entity: Option<EntityVersion>,
}

impl GrantsCache {
    /// The grants of a token with these policies, roles and entity. On a cache miss, `inherited` lists the policies of the entity
    /// and its groups, and `compile` compiles all of them.
    pub(crate) fn grants(
        &self,
        accessor: Accessor,
        policies: &[PolicyName],
        roles: &[RoleName],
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
        // The cache rarely fills up and refills quickly, so clear it instead of tracking LRU order.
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
