//! Converts the policy rules of a holder (an identity or token) to API messages, each in the policy language that evaluates it:
//! native or Vault.

use super::holders::{Holder, Source};
use super::{scoped_rules, strings};
use node_domain::State;
use node_domain::areas::break_glass::{AccessRequest, RequestKind};
use node_domain::ids::PolicyName;
use node_domain::policy::acl::{AclCapability, DEFAULT_POLICY};
use node_domain::policy::{Capability, ROOT, Rule};
use proto::v1;

pub(super) const CONSTRAINED: &str = "the request meets the parameter and wrapping constraints";

/// What a break-glass request grants. Empty once a policy has changed, because today's rules are not those that were approved.
pub(crate) fn for_request(state: &State, request: &AccessRequest) -> Vec<v1::AccessRule> {
    let is_unchanged = |name: &PolicyName| state.policy(name).is_some_and(|policy| policy.updated() < request.requested);
    if request.kind == RequestKind::Drill || !request.profile.policies.iter().all(is_unchanged) {
        return Vec::new();
    }
    Holder::for_source(state, Source::BreakGlass(&request.profile)).iter().flat_map(for_holder).collect()
}

pub(super) fn for_holder(holder: &Holder<'_>) -> Vec<v1::AccessRule> {
    let state = holder.state;
    let grants = holder.state.grants_of(&holder.token);
    let mut all: Vec<_> =
        grants.policies().flat_map(|policy| policy.rules.iter().map(|rule| native(&policy.name, rule))).collect();
    let vault_policies = if state.has_acl(&holder.token) { state.acl_policies(&holder.token, &grants) } else { Vec::new() };
    // The built-in `default` is only about the caller's own token.
    for policy in vault_policies.into_iter().filter(|policy| state.areas().acl.get(policy.name.as_str()) == Some(*policy)) {
        let prefix = policy.namespace.as_ref().map(|name| state.namespace_prefix(name.as_str())).unwrap_or_default();
        all.extend(policy.rules.iter().map(|rule| {
            let pattern = format!("{prefix}{}", rule.pattern);
            let words = strings(rule.capabilities.iter().map(AclCapability::word));
            vault(&policy.name, pattern, words, !rule.constraints.is_empty())
        }));
    }
    if let Some(scope) = state.token_scope(&holder.token) {
        all = scoped_rules::narrow(&scope, all);
    }
    with_sources(holder, all)
}

/// Sets each rule's `via`: how its policy is attached to the holder, such as directly or through a role.
pub(super) fn with_sources(holder: &Holder<'_>, mut rules: Vec<v1::AccessRule>) -> Vec<v1::AccessRule> {
    let policies = holder.policies();
    for rule in &mut rules {
        rule.via = policies.get(rule.policy.as_str()).cloned().unwrap_or_else(|| strings([DEFAULT_POLICY]));
    }
    rules
}

pub(super) fn native(policy: &PolicyName, rule: &Rule) -> v1::AccessRule {
    with_text(v1::AccessRule {
        policy: policy.to_string(),
        language: "native".to_owned(),
        environment: rule.environment.as_ref().map_or_else(|| "*".to_owned(), ToString::to_string),
        path: rule.path.to_string(),
        capabilities: strings(rule.capabilities.words()),
        deny: rule.deny,
        condition: rule.conditions.to_string(),
        ..Default::default()
    })
}

pub(super) fn vault(policy: &PolicyName, path: String, capabilities: Vec<String>, is_constrained: bool) -> v1::AccessRule {
    with_text(v1::AccessRule {
        policy: policy.to_string(),
        language: "vault".to_owned(),
        path,
        deny: capabilities == [AclCapability::Deny.word()],
        capabilities,
        condition: if is_constrained { CONSTRAINED.to_owned() } else { String::new() },
        ..Default::default()
    })
}

/// Whether the rule concerns every capability. A token's scope leaves only `read` and `list` of the policy root.
pub(super) fn is_total(rule: &v1::AccessRule) -> bool {
    let is_whole_root = rule.policy == ROOT && rule.capabilities.iter().any(|word| word == Capability::Policies.word());
    is_whole_root || (rule.deny && rule.environment.is_empty())
}

pub(super) fn with_text(rule: v1::AccessRule) -> v1::AccessRule {
    let is_vault = rule.environment.is_empty();
    let effect = if rule.deny { "deny" } else { "allow" };
    let what = match rule.capabilities.as_slice() {
        _ if is_total(&rule) => "everything".to_owned(),
        [] => "nothing".to_owned(),
        words => words.join(", "),
    };
    let target = if is_vault { format!("Vault path {}", rule.path) } else { format!("{}:{}", rule.environment, rule.path) };
    let when = if rule.condition.is_empty() { "" } else { " when " };
    v1::AccessRule { text: format!("{effect} {what} on {target}{when}{}", rule.condition), ..rule }
}
