//! Detects Vault settings that an import would not preserve.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

/// The rules of the policy `default` as Vault and OpenBao ship it.
const STOCK_RULES: [(&str, &str); 19] = [
    ("auth/token/lookup-self", "read"),
    ("auth/token/renew-self", "update"),
    ("auth/token/revoke-self", "update"),
    ("cubbyhole/*", "create delete list read update"),
    ("sys/wrapping/wrap", "update"),
    // Not every release has the following.
    ("identity/entity/id/{{identity.entity.id}}", "read"),
    ("identity/entity/name/{{identity.entity.name}}", "read"),
    ("identity/oidc/provider/+/authorize", "read update"),
    ("sys/capabilities-self", "update"),
    ("sys/control-group/request", "update"),
    ("sys/internal/ui/resultant-acl", "read"),
    ("sys/internal/ui/version", "read"),
    ("sys/leases/lookup", "update"),
    ("sys/leases/renew", "update"),
    ("sys/renew", "update"),
    ("sys/tools/hash", "update"),
    ("sys/tools/hash/*", "update"),
    ("sys/wrapping/lookup", "update"),
    ("sys/wrapping/unwrap", "update"),
];
/// How many of the leading `STOCK_RULES` every release has.
const ALWAYS_PRESENT: usize = 5;

/// Whether the policy `default` has no added, changed or removed rules.
pub(super) fn is_stock_default(text: &str) -> bool {
    let rules = scan_rules(text);
    let is_stock = |path: &str, words: &BTreeSet<&str>| {
        STOCK_RULES.iter().any(|(stock, capabilities)| *stock == path && *words == capabilities.split(' ').collect())
    };
    rules.iter().all(|(path, words)| is_stock(path, words))
        && STOCK_RULES[..ALWAYS_PRESENT].iter().all(|(path, _)| rules.contains_key(path))
}

/// Collects the words in each path's block, from HCL or JSON. This only has to distinguish a stock rule from any other.
fn scan_rules(text: &str) -> BTreeMap<&str, BTreeSet<&str>> {
    let lines = text.split(['\n', '\r']).map(str::trim).filter(|line| !line.starts_with('#') && !line.starts_with("//"));
    let words = lines.flat_map(|line| line.split(|character: char| character.is_whitespace() || "\"=[],:".contains(character)));
    let is_syntax =
        |word: &str| word.chars().all(|character| "{}".contains(character)) || word.trim_matches('{') == "capabilities";
    let mut rules = BTreeMap::<&str, BTreeSet<&str>>::new();
    let mut current = "";
    let mut expects_path = false;
    for word in words.filter(|word| !is_syntax(word)) {
        if word == "path" {
            expects_path = true;
        } else if std::mem::take(&mut expects_path) || word.contains('/') {
            current = word;
            rules.entry(current).or_default();
        } else {
            rules.entry(current).or_default().insert(word);
        }
    }
    rules
}

/// Describes the limits of a Vault auth mount that the Holdfast mount lacks. `target` is null if the import will create the
/// mount, which copies all but the lockout settings.
pub(super) fn compare_auth_mount(path: &str, source: &Value, target: &Value) -> Option<String> {
    let differs = |name: &&str| {
        let value = &source["config"][*name];
        let is_set = !value.is_null() && *value != 0 && *value != "default-service";
        is_set && *value != target["config"][*name] && (!target.is_null() || *name == "user_lockout_config")
    };
    let names: Vec<&str> =
        ["default_lease_ttl", "max_lease_ttl", "token_type", "user_lockout_config"].into_iter().filter(differs).collect();
    (!names.is_empty()).then(|| format!("its {} is different here. Set it with `vault auth tune {path}`", names.join(", ")))
}

/// Describes the settings of a KV secret or mount that Holdfast does not support.
pub(super) fn unsupported_kv_settings(source: &Value, versions_max: u64) -> Vec<String> {
    let too_many = source["max_versions"].as_u64().filter(|count| *count > versions_max);
    let too_many = too_many.map(|count| format!("max_versions is {count}, and Holdfast keeps {versions_max} versions at most"));
    let needs_cas = (source["metadata_cas_required"] == true).then(|| "metadata_cas_required is not supported".to_owned());
    too_many.into_iter().chain(needs_cas).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn stock() -> String {
        let rule = |(path, words): &(&str, &str)| {
            format!("# Allow a path\npath \"{path}\" {{\n  capabilities = {}\n}}\n", json!(words.split(' ').collect::<Vec<_>>()))
        };
        STOCK_RULES.iter().map(rule).collect()
    }

    #[test]
    fn every_change_to_the_default_policy_is_noticed() {
        assert!(is_stock_default(&stock()));
        for text in [
            stock() + r#"path "secret/data/shared/*" { capabilities = ["read"] }"#,
            stock() + r#"path "*" {capabilities=["read"]}"#,
            stock() + r#"path "cubbyhole/*" { capabilities = ["deny"] }"#,
            stock().replace("auth/token/renew-self", "sys/renew"),
        ] {
            assert!(!is_stock_default(&text), "{text}");
        }
    }

    #[test]
    fn a_limit_of_an_auth_mount_is_reported_unless_it_applies_here() {
        let limited = json!({ "config": { "max_lease_ttl": 60 } });
        let plain = json!({ "config": { "max_lease_ttl": 0 } });
        assert!(compare_auth_mount("approle/", &limited, &plain).is_some_and(|report| report.contains("max_lease_ttl")));
        for (theirs, ours) in [(&limited, &limited), (&limited, &Value::Null), (&plain, &limited)] {
            assert_eq!(compare_auth_mount("approle/", theirs, ours), None);
        }
    }
}
