//! A Vault policy, reduced to what native rules can express: capabilities by path pattern.

use node_domain::policy::acl::{AclRule, is_template};
use std::collections::{BTreeMap, BTreeSet};

/// A policy's capabilities by path pattern. A set that contains `deny` contains nothing else.
pub(in crate::vault) type AclPaths = BTreeMap<String, BTreeSet<String>>;

/// Converts parsed rules, dropping their constraints. A templated segment becomes a wildcard in a deny rule, and an inert
/// placeholder in an allow rule. Otherwise a summary that is written back as native rules would grant every user's templated
/// folder.
pub(in crate::vault) fn from_rules(rules: &[AclRule]) -> AclPaths {
    let mut policy = AclPaths::new();
    for rule in rules {
        let replace_template = |segment| match segment {
            segment if !is_template(segment) => segment,
            _ if !rule.capabilities.is_deny() => "~template",
            segment if segment.ends_with('*') => "*",
            _ => "+",
        };
        let caps = policy.entry(rule.pattern.split('/').map(replace_template).collect::<Vec<&str>>().join("/")).or_default();
        caps.extend(rule.capabilities.iter().map(|capability| capability.word().to_owned()));
        if caps.contains("deny") {
            caps.retain(|cap| cap == "deny");
        }
    }
    policy
}
