//! Parses the translatable subset of Vault's policy language.

use node_domain::policy::acl::{AclRule, is_template};
use std::collections::{BTreeMap, BTreeSet};

/// A policy's capabilities by path pattern. A set that contains `deny` contains nothing else.
pub(in crate::vault) type AclPaths = BTreeMap<String, BTreeSet<String>>;

pub(in crate::vault) fn parse(text: &str) -> Result<AclPaths, String> {
    let rules = node_services::vault_policy::parse(text)?;
    for rule in &rules {
        check(rule).map_err(|why| format!("path {:?}: {why}", rule.pattern))?;
    }
    Ok(from_rules(&rules))
}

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

fn check(rule: &AclRule) -> Result<(), &'static str> {
    let pattern = &rule.pattern;
    if is_template(pattern) || !rule.constraints.is_empty() {
        return Err("templates and constraints are supported once every node of the cluster runs this release");
    }
    if pattern.trim_end_matches('*').contains('*') || pattern.ends_with("**") {
        return Err("* is allowed only at the end");
    }
    if !is_encodable_prefix(pattern) {
        return Err("Holdfast cannot match this partial name: write a longer prefix, or the whole folder");
    }
    Ok(())
}

/// Whether a name prefix still matches after names are encoded. Some characters are encoded depending on what follows: `.`
/// becomes `~2E` but `.env` is unchanged, and `a~20` becomes `a~7E20` but `a~2` is unchanged.
fn is_encodable_prefix(pattern: &str) -> bool {
    let Some(prefix) = pattern.strip_suffix('*').map(|stem| stem.rsplit('/').next().unwrap_or_default()) else { return true };
    let before_hex_digit = prefix.strip_suffix(|last: char| last.is_ascii_digit() || ('A'..='F').contains(&last));
    !matches!(prefix, "." | ".." | "~") && !before_hex_digit.is_some_and(|rest| rest.ends_with('~'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_cannot_be_translated_is_named() {
        for (text, named) in [
            (r#"path "a" { capabilities = ["read"] max_wrapping_ttl = "1h" }"#, "constraints"),
            (r#"path "a/{{identity.entity.id}}" { capabilities = ["read"] }"#, "templates"),
            (r#"path "a*b" { capabilities = ["read"] }"#, "only at the end"),
            (r#"path "secret/data/.*" { capabilities = ["deny"] }"#, "cannot match this partial name"),
            (r#"path "secret/data/a~2*" { capabilities = ["deny"] }"#, "cannot match this partial name"),
        ] {
            let refused = parse(text).unwrap_err();
            assert!(refused.contains(named), "{refused}");
        }
    }
}
