//! The oracle for compiled Vault rules: an evaluator that collects all rules of a token for each request, and scans them.

#[allow(dead_code, reason = "the oracle needs only a part")]
#[path = "../../../../src/policy/acl/pattern.rs"]
mod pattern;

use super::*;
use node_domain::State;
use node_domain::policy::acl::default_text;
use node_domain::testing::FoundRule;
use node_domain::token::Token;
use std::collections::BTreeSet;

/// The templates that the oracle fills in.
pub(super) const TEMPLATES: [&str; 3] =
    ["{{identity.entity.name}}", "{{identity.entity.metadata.k}}", "{{identity.groups.names.g1.metadata.k}}"];

pub(super) struct Oracle {
    rules: Vec<FoundRule>,
    pub(super) poisoned: Option<FoundRule>,
}

impl Oracle {
    pub(super) fn of(state: &State, token: &Token, request: &AclRequest) -> Option<Oracle> {
        let mut oracle = Oracle { rules: Vec::new(), poisoned: None };
        let values = values(state, token);
        for (policy, is_built_in) in policies(state, token)? {
            let namespace = if is_built_in { &request.namespace } else { &policy.namespace };
            let namespace = namespace.as_ref().filter(|_| request.scope != Scope::OwnToken);
            let prefix = namespace.map(|name| state.namespace_prefix(name.as_str())).unwrap_or_default();
            for rule in &policy.rules {
                let with_pattern = |pattern| (policy.name.to_string(), AclRule { pattern, ..rule.clone() }, is_built_in);
                match fill(&rule.pattern, &values) {
                    Ok(filled) => oracle.rules.push(with_pattern(format!("{prefix}{filled}"))),
                    Err(Unfilled::Wildcard) if !is_built_in => oracle.poisoned = Some(with_pattern(rule.pattern.clone())),
                    Err(_) => {}
                }
            }
        }
        Some(oracle)
    }

    pub(super) fn patterns(&self) -> impl Iterator<Item = &str> {
        self.rules.iter().map(|(_, rule, _)| rule.pattern.as_str())
    }

    pub(super) fn lookup(&self, path: &str, is_listing: bool) -> Option<FoundRule> {
        let spellings = [Some(path), path.strip_suffix('/').filter(|_| is_listing)];
        let exact = |path: &str| self.patterns().find(|pattern| *pattern == path && pattern::is_exact(pattern));
        let wildcard_match = |path: &str| {
            let matching = self.patterns().filter(|pattern| !pattern::is_exact(pattern) && pattern::matches(pattern, path));
            matching.max_by_key(|pattern| pattern::rank(pattern))
        };
        let deciding = spellings
            .into_iter()
            .flatten()
            .find_map(exact)
            .or_else(|| spellings.into_iter().flatten().find_map(wildcard_match))?;
        self.rules.iter().filter(|(_, rule, _)| rule.pattern == deciding).cloned().reduce(
            |(mut policy, mut rule, is_built_in), (other_policy, other, is_other_built_in)| {
                if !rule.capabilities.is_deny() && (other.capabilities.is_deny() || policy.rsplit('/').next() == Some("default"))
                {
                    policy = other_policy;
                }
                merge_into(&mut rule, other);
                (policy, rule, is_built_in && is_other_built_in)
            },
        )
    }

    pub(super) fn below(&self, prefix: &str, operation: AclCapability) -> Option<FoundRule> {
        let applies = |rule: &AclRule| rule.capabilities.has(operation) && pattern::may_match_below(&rule.pattern, prefix);
        self.rules.iter().find(|(_, rule, _)| applies(rule)).cloned()
    }

    pub(super) fn reaches(&self, prefix: &str) -> bool {
        let rules = || self.rules.iter().map(|(_, rule, _)| rule);
        let is_below = |one: &str| one.starts_with(prefix) || (pattern::has_plus(one) && pattern::may_match_below(one, prefix));
        let is_denied = |one: &str| rules().any(|rule| rule.pattern == one && rule.capabilities.is_deny());
        let is_covered = !self.patterns().any(pattern::has_plus)
            && self.patterns().any(|one| !pattern::is_exact(one) && pattern::matches(one, prefix));
        is_covered
            || self.lookup(prefix, true).is_some_and(|(_, rule, _)| rule.capabilities.allows_something())
            || rules().any(|rule| rule.capabilities.allows_something() && is_below(&rule.pattern) && !is_denied(&rule.pattern))
    }
}

/// The token's Vault policies, and whether each is built in. It does not use `grants_of`, which is a cache.
fn policies(state: &State, token: &Token) -> Option<Vec<(AclPolicy, bool)>> {
    let of_roles = token.roles.iter().filter_map(|name| state.role(name)).flat_map(|role| role.policies.clone());
    let names: BTreeSet<_> = token.policies.iter().cloned().chain(of_roles).chain(state.policies_by_entity(token)).collect();
    let stored = |name: &str| state.areas().acl.get(name).map(|policy| (policy.clone(), false));
    let mut policies: Vec<_> = names.iter().filter_map(|name| stored(name.as_str())).collect();
    policies.first()?;
    policies.retain(|(policy, _)| policy.name.as_str() != "default");
    if state.identity().token_attributes(&token.accessor).is_some_and(|note| note.is_bare) {
        return Some(policies);
    }
    let mut namespaces: BTreeSet<_> = policies.iter().map(|(policy, _)| policy.namespace.clone()).collect();
    if namespaces.is_empty() {
        namespaces.insert(None);
    }
    for namespace in namespaces {
        let name = namespace.as_ref().map_or("default".to_owned(), |name| format!("{name}/default"));
        policies.push(stored(&name).filter(|(policy, _)| policy.namespace == namespace).unwrap_or_else(|| (built_in(), true)));
    }
    Some(policies)
}

fn built_in() -> AclPolicy {
    let rules = default_text().split("path ").skip(1).map(|block| {
        let quoted: Vec<&str> = block.split('"').skip(1).step_by(2).collect();
        acl_rule(quoted[0], &quoted[1..].join(" "))
    });
    AclPolicy { rules: rules.collect(), ..acl_policy("default", &[]) }
}

/// Each template that has a value for the token.
fn values(state: &State, token: &Token) -> Vec<(&'static str, String)> {
    let (entities, Some((entry, entity))) = (&state.areas().entities, state.entity_of(token)) else { return Vec::new() };
    let mut groups = entities.ancestor_groups(entry.id).into_iter().filter_map(|id| entities.group(id));
    let of_group = groups.find(|(_, group)| group.name == "g1").and_then(|(_, group)| group.metadata.get("k"));
    let id = [0..4, 4..6, 6..8, 8..10, 10..16].map(|bytes| crate::golden::hex(&entry.id.0[bytes])).join("-");
    let values = TEMPLATES.into_iter().zip([Some(&entity.name), entity.metadata.get("k"), of_group]);
    values.filter_map(|(template, value)| Some((template, value?.clone()))).chain([("{{identity.entity.id}}", id)]).collect()
}

enum Unfilled {
    Missing,
    Wildcard,
}

fn fill(pattern: &str, values: &[(&str, String)]) -> Result<String, Unfilled> {
    let Some(at) = pattern.find("{{") else { return Ok(pattern.to_owned()) };
    match values.iter().find(|(template, value)| pattern[at..].starts_with(template) && !value.is_empty()) {
        None => Err(Unfilled::Missing),
        Some((_, value)) if value.contains(['*', '+', '/']) => Err(Unfilled::Wildcard),
        Some((template, value)) => fill(&pattern.replacen(template, value, 1), values),
    }
}

/// Merges the capabilities and the lists of allowed values. Other constraints are ignored.
fn merge_into(merged: &mut AclRule, other: AclRule) {
    merged.capabilities = merged.capabilities.union(other.capabilities);
    for (name, values) in other.constraints.allowed {
        merged.constraints.allowed.entry(name).or_default().extend(values);
    }
}
