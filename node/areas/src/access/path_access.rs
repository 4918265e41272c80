//! Determines what a holder (an identity or token) can do with one secret path, through the native API, the Vault API or a proxy.
//!
//! Some rule conditions, such as the client's address, are unknown without a real request. Policies are therefore evaluated
//! twice: for the best case and for the worst case. Access that is allowed only in the best case is reported as conditional.

use super::holders::Holder;
use super::query::Target;
use super::{proxies, rules, scoped_rules, strings};
use node_domain::areas::proxies::proxy_path;
use node_domain::ids::{EnvironmentName, IdentityName};
use node_domain::policy::acl::{AclCapability, AclRequest, Scope};
use node_domain::policy::{AccessContext, Capability, Conditions, TokenScope, Verdict};
use proto::v1;
use std::collections::BTreeSet;

/// The requests to a key-value mount that use each capability. The flag says whether mounts without versions have the request too.
const VAULT_REQUESTS: [(Capability, &str, AclCapability, bool); 11] = [
    (Capability::Read, "data", AclCapability::Read, true),
    (Capability::Create, "data", AclCapability::Create, true),
    (Capability::Update, "data", AclCapability::Update, true),
    (Capability::Update, "data", AclCapability::Patch, false),
    (Capability::List, "metadata", AclCapability::Read, false),
    (Capability::Metadata, "metadata", AclCapability::Update, false),
    (Capability::Metadata, "metadata", AclCapability::Patch, false),
    (Capability::Delete, "data", AclCapability::Delete, true),
    (Capability::Delete, "delete", AclCapability::Update, false),
    (Capability::Destroy, "destroy", AclCapability::Update, false),
    (Capability::Destroy, "metadata", AclCapability::Delete, false),
];

/// One capability of one holder on one path.
struct CapabilityCheck<'a> {
    holder: &'a Holder<'a>,
    environment: &'a EnvironmentName,
    /// The queried path, or for `use` that of the proxy.
    path: String,
    capability: Capability,
    proxy: Option<&'a IdentityName>,
}

/// The holder's entry, if it has any of the capabilities.
pub(super) fn entry(holder: &Holder<'_>, target: &Target) -> Option<v1::AccessEntry> {
    let mut capabilities = Vec::new();
    let mut all_rules = Vec::new();
    let mut conditions = Vec::new();
    let mut proxies = Vec::new();
    let checks = checks(holder, target);
    for check in &checks {
        let Some(found) = check.run() else { continue };
        let word = check.capability.word();
        capabilities.push(word);
        proxies.extend(check.proxy.map(ToString::to_string));
        let scope = match check.proxy {
            _ if checks.len() == 1 => String::new(),
            Some(proxy) => format!("{word} of proxy {proxy}: "),
            None => format!("{word}: "),
        };
        conditions.extend(found.conditions.iter().map(|condition| format!("{scope}{condition}")));
        for rule in found.rules {
            if !all_rules.contains(&rule) {
                all_rules.push(rule);
            }
        }
    }
    capabilities.dedup();
    let is_sealed = holder.state.areas().protection.seal_of(&target.environment, holder.state.stamp()).is_some();
    if capabilities.is_empty() || holder.blocked_reason().is_some() || (is_sealed && !holder.is_break_glass()) {
        return None;
    }
    if let Some(mut scope) = holder.state.token_scope(&holder.token) {
        if let TokenScope::Secrets { folders, .. } = &mut scope {
            folders.retain(|folder| folder.contains(target.path.as_str()));
        }
        all_rules = scoped_rules::narrow(&scope, all_rules);
    }
    let mut entry =
        v1::AccessEntry { capabilities: strings(capabilities), rules: rules::with_sources(holder, all_rules), ..holder.entry() };
    entry.conditions.extend(conditions);
    entry.proxies = proxies;
    Some(entry)
}

/// One check for each queried capability. Policies grant `use` on proxies instead of secrets, so it has one for each proxy.
fn checks<'a>(holder: &'a Holder<'a>, target: &'a Target) -> Vec<CapabilityCheck<'a>> {
    let mut all = Vec::new();
    for &capability in &target.capabilities {
        let check = |path, proxy| CapabilityCheck { holder, environment: &target.environment, path, capability, proxy };
        if capability == Capability::Use {
            let callable = proxies::callable(holder.state, target);
            all.extend(callable.into_iter().map(|proxy| check(proxy_path(proxy.name.as_str()), Some(&proxy.name))));
        } else {
            all.push(check(target.path.to_string(), None));
        }
    }
    all
}

struct Access {
    rules: Vec<v1::AccessRule>,
    conditions: Vec<String>,
}

impl CapabilityCheck<'_> {
    fn run(&self) -> Option<Access> {
        let CapabilityCheck { holder, environment, capability, .. } = *self;
        let mut found = Vec::new();
        let mut is_possible = false;
        let mut is_certain = false;
        for request in self.vault_requests().iter().map(Some).chain([None]) {
            let Verdict::Allowed(matched) = self.evaluate(request, true) else { continue };
            let is_vault_policy = holder.state.areas().acl.get(matched.policy.name.as_str()).is_some();
            let is_constrained = is_vault_policy && self.is_constrained(request);
            is_possible = true;
            is_certain |= !is_constrained && self.evaluate(request, false).is_allowed();
            if is_vault_policy && (request.is_some() || found.is_empty()) {
                let word = request.map_or(capability.word(), |request| request.operation.word());
                found.push(rules::vault(&matched.policy.name, matched.rule().path.to_string(), strings([word]), is_constrained));
            }
        }
        if !is_possible {
            return None;
        }
        for policy in holder.state.grants_of(&holder.token).policies() {
            let matching = holder.state.matching_rules(policy, capability, environment, self.path.as_str());
            found.extend(matching.filter(|rule| self.can_hold(&rule.conditions)).map(|rule| rules::native(&policy.name, rule)));
        }
        Some(Access { conditions: if is_certain { Vec::new() } else { conditions_of(&found) }, rules: found })
    }

    fn evaluate(&self, request: Option<&AclRequest>, is_best_case: bool) -> Verdict {
        let target = (self.capability, Some(self.environment), self.path.as_str());
        self.holder.state.evaluate_assuming(&self.access_context(request), target, |deny, conditions| {
            if deny == is_best_case { self.must_hold(conditions) } else { self.can_hold(conditions) }
        })
    }

    /// Whether the access depends on a Vault rule with parameter or wrapping constraints. Such a rule allows nothing outside the
    /// Vault API.
    fn is_constrained(&self, request: Option<&AclRequest>) -> bool {
        match request {
            Some(request) => !request.satisfied.is_empty(),
            None => {
                !self
                    .holder
                    .state
                    .evaluate(&self.access_context(None), self.capability, Some(self.environment), self.path.as_str())
                    .is_allowed()
                    && self.evaluate(None, false).is_allowed()
            }
        }
    }

    fn access_context<'a>(&'a self, vault: Option<&'a AclRequest>) -> AccessContext<'a> {
        AccessContext { vault, ..AccessContext::at(&self.holder.token, self.holder.state.stamp()) }
    }

    fn can_hold(&self, conditions: &Conditions) -> bool {
        !conditions.mfa || self.holder.has_mfa() != Some(false)
    }

    fn must_hold(&self, conditions: &Conditions) -> bool {
        Conditions { mfa: conditions.mfa && self.holder.has_mfa() != Some(true), ..conditions.clone() }.is_empty()
    }

    /// Builds the Vault API requests that would use this capability on the path, one per operation and mount, assuming that their
    /// constraints are satisfied. Empty if the holder has no Vault policies.
    fn vault_requests(&self) -> Vec<AclRequest> {
        let state = self.holder.state;
        let token = &self.holder.token;
        let mut requests = Vec::new();
        let wanted = VAULT_REQUESTS.into_iter().filter(|(capability, ..)| *capability == self.capability && state.has_acl(token));
        for (_, part, operation, is_in_all_mounts) in wanted {
            let found = state.vault_paths_of(self.environment, self.path.as_str(), part);
            let Some((mut paths, _)) = found.filter(|(_, is_versioned)| *is_versioned || is_in_all_mounts) else { continue };
            for _ in 0..paths.len() {
                let request = AclRequest { paths: paths.clone(), ..AclRequest::new(operation, "", Scope::Secrets) };
                let satisfied = state.acl(token, &request).and_then(|acl| acl.constraints(&request)).unwrap_or_default();
                requests.push(AclRequest { satisfied, ..request });
                paths.rotate_left(1);
            }
        }
        requests
    }
}

/// Describes the conditions for access: one of the allow rules must apply, and none of the deny rules.
fn conditions_of(rules: &[v1::AccessRule]) -> Vec<String> {
    let collect =
        |deny: bool| BTreeSet::from_iter(rules.iter().filter(|rule| rule.deny == deny).map(|rule| rule.condition.as_str()));
    let allowing = Some(collect(false)).filter(|any| !any.contains("")).map(|any| Vec::from_iter(any).join(", or else "));
    let all: Vec<String> =
        allowing.into_iter().chain(collect(true).iter().map(|condition| format!("not when {condition}"))).collect();
    if all.is_empty() { strings(["the conditions of a second permission that this path needs"]) } else { all }
}
