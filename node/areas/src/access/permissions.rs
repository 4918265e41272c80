//! Splits the rules of a holder (an identity or token) into single permissions, so that two sets of them can be compared.

use super::holders::Holder;
use super::{rules, strings};
use ipnet::IpNet;
use node_domain::policy::{Capabilities, authorities};
use std::collections::{BTreeMap, BTreeSet};

const EVERYTHING: &str = "everything";

/// One capability of one rule in one environment, which is empty for a Vault path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Permission {
    pub(super) deny: bool,
    pub(super) policy: String,
    pub(super) environment: String,
    pub(super) path: String,
    pub(super) capability: String,
    condition: String,
    /// The holder's token is valid only from these networks. Empty means any.
    networks: Vec<IpNet>,
    /// Its rule applies to certificate authorities.
    reaches_authorities: bool,
}

impl Permission {
    /// Whether this permission applies wherever `other` does. Returns `false` when unsure, so that no difference is hidden.
    fn covers(&self, other: &Permission) -> bool {
        let is_within = |network: &IpNet| self.networks.iter().any(|own| own.contains(network));
        let has_path =
            self.path == other.path || self.path.strip_suffix('*').is_some_and(|prefix| other.path.starts_with(prefix));
        self.deny == other.deny
            && has_path
            && (self.reaches_authorities || !other.may_sign())
            && (self.capability == other.capability || self.capability == EVERYTHING)
            && (self.condition.is_empty() || self.condition == other.condition)
            && (self.networks.is_empty() || (!other.networks.is_empty() && other.networks.iter().all(is_within)))
    }

    fn may_sign(&self) -> bool {
        authorities::is_in_folder(&self.path) && authorities::CAPABILITIES.iter().any(|capability| self.allows(capability.word()))
    }

    pub(super) fn allows(&self, capability: &str) -> bool {
        !self.deny && (self.capability == capability || self.capability == EVERYTHING)
    }
}

/// A holder's permissions, by environment.
#[derive(Default)]
pub(super) struct Permissions(BTreeMap<String, BTreeSet<Permission>>);

impl Permissions {
    pub(super) fn from_holder(holder: &Holder<'_>) -> Permissions {
        let limits = &holder.token.terms;
        let all = holder.state.environments().map(|environment| &environment.metadata.name);
        let reachable = strings(all.filter(|name| limits.environments.is_empty() || limits.environments.contains(name)));
        let mut permissions = Permissions::default();
        for rule in rules::for_holder(holder) {
            let environments = match rule.environment.as_str() {
                "" => vec![String::new()],
                own => reachable.iter().filter(|name| own == "*" || own == *name).cloned().collect(),
            };
            let listed = Capabilities::parse(rule.capabilities.iter().map(String::as_str)).unwrap_or_default();
            let reaches_authorities = authorities::is_in_folder(&rule.path) || listed.covers(Capabilities::EVERY);
            let capabilities = if rules::is_total(&rule) { strings([EVERYTHING]) } else { rule.capabilities };
            for environment in environments {
                permissions.0.entry(environment.clone()).or_default().extend(capabilities.iter().map(|capability| Permission {
                    deny: rule.deny,
                    policy: rule.policy.clone(),
                    environment: environment.clone(),
                    path: rule.path.clone(),
                    capability: capability.clone(),
                    condition: rule.condition.clone(),
                    networks: if rule.deny { Vec::new() } else { limits.networks.clone() },
                    reaches_authorities,
                }));
            }
        }
        permissions
    }

    /// Returns the permissions that `other` does not cover. A deny rule is left out where `other` allows nothing anyway.
    pub(super) fn difference(&self, other: &Permissions) -> Vec<Permission> {
        let is_uncovered = |own: &&Permission| match other.0.get(&own.environment) {
            Some(others) => !others.contains(*own) && !others.iter().any(|other| other.covers(own)),
            None => !own.deny,
        };
        let is_implied = |own: &Permission| self.0[&own.environment].iter().any(|wider| wider.covers(own) && !own.covers(wider));
        self.0.values().flatten().filter(is_uncovered).filter(|own| !is_implied(own)).cloned().collect()
    }
}

/// Joins permissions into lines such as "list, read on staging:app/*". A policy that the caller may not read is only named.
pub(super) fn describe(permissions: &[Permission], environment_count: usize, may_read: &dyn Fn(&str) -> bool) -> Vec<String> {
    let mut lines = BTreeSet::new();
    let mut capabilities = BTreeMap::<_, BTreeSet<&str>>::new();
    for Permission { deny, policy, environment, path, capability, condition, networks, .. } in permissions {
        if may_read(policy) {
            capabilities.entry(((*deny, path, condition, networks), environment.as_str())).or_default().insert(capability);
        } else {
            lines.insert(format!("access that the policy {policy} {}", if *deny { "denies" } else { "allows" }));
        }
    }
    let mut environments = BTreeMap::<_, Vec<&str>>::new();
    for ((rule, environment), words) in capabilities {
        environments.entry((rule, environment.is_empty(), strings(words).join(", "))).or_default().push(environment);
    }
    for (((deny, path, condition, networks), is_vault, words), names) in environments {
        let target = match names.len() {
            _ if is_vault => format!("Vault path {path}"),
            count if count == environment_count => format!("*:{path}"),
            _ => format!("{}:{path}", names.join(",")),
        };
        let clause = |word: &str, text: &str| if text.is_empty() { String::new() } else { format!(" {word} {text}") };
        let cause = if deny { " (because a deny rule changes)" } else { "" };
        lines.insert(format!(
            "{words} on {target}{}{}{cause}",
            clause("when", condition),
            clause("from", &strings(networks).join(" or "))
        ));
    }
    lines.into_iter().collect()
}
