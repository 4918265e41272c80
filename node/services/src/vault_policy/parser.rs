//! Parses an ACL policy from HCL 1 or JSON.

use super::duration::parse_ms;
use node_domain::policy::acl::{AclCapability, AclRule, ParameterValue};
use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::fmt;

/// Parses the `path` blocks of a policy.
///
/// # Errors
/// If the policy is malformed or uses an unsupported feature.
pub fn parse(text: &str) -> Result<Vec<AclRule>, String> {
    let mut rules = Vec::new();
    for part in parse_blocks(text)? {
        for (name, value) in part.as_object().ok_or("a policy must consist of `path` blocks")? {
            match name.as_str() {
                "path" => read_paths(value, &mut rules)?,
                "name" => {}
                _ => return Err(format!("{name:?} is not supported by Holdfast")),
            }
        }
    }
    Ok(rules)
}

/// A value of a request or of a constraint, in the form in which they are compared.
#[must_use]
pub fn parameter_value(value: &Value) -> ParameterValue {
    match value {
        Value::String(text) => ParameterValue::Text(text.clone()),
        Value::Bool(flag) => ParameterValue::Flag(*flag),
        Value::Array(items) => ParameterValue::List(items.iter().map(parameter_value).collect()),
        _ => ParameterValue::Other,
    }
}

/// Parses the top-level blocks separately, because in a single object one could overwrite another.
fn parse_blocks(text: &str) -> Result<Vec<Value>, String> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).map(|UniqueKeys(document)| vec![document]).map_err(|error| error.to_string());
    }
    super::syntax::parse_items(text).or_else(|why| parse_hcl2(text).ok_or(why))
}

/// Parses syntax that only HCL 2 has, such as `path = { … }`. Vault rejects it, but stored policies may use it.
fn parse_hcl2(text: &str) -> Option<Vec<Value>> {
    super::plain_hcl::is_plain(text).then_some(())?;
    let body = hcl::parse(text).ok().filter(has_few_labels)?;
    body.into_iter().map(|part| hcl::from_body(hcl::Body::from(part)).ok()).collect()
}

/// The library limits the nesting of blocks but not the number of labels, and uses a stack frame per label.
fn has_few_labels(body: &hcl::Body) -> bool {
    body.blocks().all(|block| block.labels.len() <= 2 && has_few_labels(&block.body))
}

/// JSON without duplicate keys. Vault merges duplicates, whereas `serde_json` would keep only the last.
struct UniqueKeys(Value);

impl<'de> Deserialize<'de> for UniqueKeys {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<UniqueKeys, D::Error> {
        deserializer.deserialize_any(UniqueKeysVisitor)
    }
}

struct UniqueKeysVisitor;

impl<'de> Visitor<'de> for UniqueKeysVisitor {
    type Value = UniqueKeys;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("blocks, lists and texts")
    }

    fn visit_str<E>(self, text: &str) -> Result<UniqueKeys, E> {
        Ok(UniqueKeys(text.into()))
    }

    fn visit_bool<E>(self, value: bool) -> Result<UniqueKeys, E> {
        Ok(UniqueKeys(value.into()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<UniqueKeys, E> {
        Ok(UniqueKeys(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<UniqueKeys, E> {
        Ok(UniqueKeys(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<UniqueKeys, E> {
        Ok(UniqueKeys(value.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<UniqueKeys, A::Error> {
        let mut all = Vec::new();
        while let Some(UniqueKeys(item)) = items.next_element()? {
            all.push(item);
        }
        Ok(UniqueKeys(all.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<UniqueKeys, A::Error> {
        let mut all = Map::new();
        while let Some((name, UniqueKeys(value))) = fields.next_entry::<String, UniqueKeys>()? {
            if all.contains_key(&name) {
                return Err(A::Error::custom(format!("{name:?} appears twice")));
            }
            all.insert(name, value);
        }
        Ok(UniqueKeys(all.into()))
    }
}

/// Accepts one block, or a list of blocks with the same name.
fn as_blocks(value: &Value) -> Result<Vec<&Map<String, Value>>, String> {
    let blocks: Option<Vec<_>> = match value {
        Value::Array(all) => all.iter().map(Value::as_object).collect(),
        value => value.as_object().map(|block| vec![block]),
    };
    blocks.ok_or_else(|| "the settings of a path must be in a block".to_owned())
}

fn read_paths(value: &Value, rules: &mut Vec<AclRule>) -> Result<(), String> {
    for (pattern, blocks) in as_blocks(value)?.into_iter().flatten() {
        let with_path = |why: String| format!("path {pattern:?}: {why}");
        for block in as_blocks(blocks).map_err(with_path)? {
            rules.push(parse_rule(pattern.trim_start_matches('/'), block).map_err(with_path)?);
        }
    }
    Ok(())
}

fn parse_rule(pattern: &str, block: &Map<String, Value>) -> Result<AclRule, String> {
    let mut rule = AclRule::new(pattern, &[]);
    let mut words = Vec::new();
    let constraints = &mut rule.constraints;
    for (name, value) in block {
        match name.as_str() {
            "capabilities" => words.extend(lowercase_strings(name, value)?),
            "policy" => words.extend(capabilities_of_policy(value)?.iter().map(ToString::to_string)),
            "allowed_parameters" => constraints.allowed = parameters(name, value)?,
            "denied_parameters" => constraints.denied = parameters(name, value)?,
            "required_parameters" => constraints.required = lowercase_strings(name, value)?.into_iter().collect(),
            "min_wrapping_ttl" => constraints.wrapping_min_ms = duration_ms(name, value)?,
            "max_wrapping_ttl" => constraints.wrapping_max_ms = duration_ms(name, value)?,
            "comment" => {}
            _ => return Err(format!("{name} is not supported by Holdfast")),
        }
    }
    let parsed = words.iter().map(|word| AclCapability::parse(word).ok_or_else(|| format!("invalid capability {word:?}")));
    rule.capabilities = parsed.collect::<Result<_, _>>()?;
    rule.check().map(|()| rule)
}

/// Returns the capabilities for Vault's deprecated syntax `policy = "write"`.
fn capabilities_of_policy(value: &Value) -> Result<&'static [&'static str], String> {
    Ok(match value.as_str() {
        Some("deny") => &["deny"],
        Some("read") => &["read", "list"],
        Some("write") => &["create", "read", "update", "delete", "list"],
        Some("sudo") => &["create", "read", "update", "delete", "list", "sudo"],
        _ => return Err(format!("invalid policy {value}")),
    })
}

fn lowercase_strings(name: &str, value: &Value) -> Result<Vec<String>, String> {
    let texts = value.as_array().and_then(|items| items.iter().map(|item| item.as_str().map(str::to_lowercase)).collect());
    texts.ok_or_else(|| format!("{name} must be a list of strings"))
}

fn parameters(name: &str, value: &Value) -> Result<BTreeMap<String, Vec<ParameterValue>>, String> {
    let invalid = || format!("{name} must be a map of lists, such as {{ \"ttl\" = [] }}");
    let mut all = BTreeMap::new();
    for (key, values) in as_blocks(value).map_err(|_| invalid())?.into_iter().flatten() {
        let values: Vec<_> = values.as_array().ok_or_else(invalid)?.iter().map(parameter_value).collect();
        // Of two keys that differ only in case, OpenBao keeps one at random.
        if all.insert(key.to_lowercase(), values).is_some() {
            return Err(format!("{name} names {key:?} twice: case makes no difference"));
        }
    }
    Ok(all)
}

fn duration_ms(name: &str, value: &Value) -> Result<u64, String> {
    let ms = value.as_str().map_or_else(|| parse_ms(&value.to_string()), parse_ms);
    ms.and_then(|ms| u64::try_from(ms).ok()).ok_or_else(|| format!("{name} must be a duration"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parameter_cannot_be_constrained_twice() {
        let text = r#"path "a" { denied_parameters = { "Color" = [], "color" = ["red"] } }"#;
        assert!(parse(text).unwrap_err().contains("twice"));
    }

    #[test]
    fn both_forms_say_the_same() {
        let hcl = r#"
            # applications
            path "/secret/app/*" {
              capabilities = ["read", "update"]
              allowed_parameters = { "Tier" = ["gold*", true, 1], "*" = [] }
              required_parameters = ["tier"]
              max_wrapping_ttl = 90
            }
            path "sys" { policy = "deny" }
        "#;
        let json = r#"{"path": {"secret/app/*": {"capabilities": ["update", "read"], "required_parameters": ["tier"],
            "allowed_parameters": {"tier": ["gold*", true, 1], "*": []}, "max_wrapping_ttl": "1m30s"}, "sys": {"capabilities": ["read", "deny"]}}}"#;
        let rules = parse(hcl).unwrap();
        assert_eq!(rules, parse(json).unwrap());
        assert_eq!((rules[0].constraints.allowed["tier"].len(), rules[0].constraints.wrapping_max_ms), (3, 90_000));
    }

    #[test]
    fn what_is_invalid_or_would_be_ignored_is_named() {
        for (text, named) in [
            (r#"path "a" { capabilities = ["fly"] }"#, "invalid capability \"fly\""),
            (r#"path "a" { capabilities = ["read"] control_group = {} }"#, "control_group is not supported"),
            (r#"path "a" { min_wrapping_ttl = "2h" max_wrapping_ttl = "1h" }"#, "cannot be less"),
            (r#"path "a" { denied_parameters = { "b" = "c" } }"#, "map of lists"),
            (r#"path "a/+*" { capabilities = ["read"] }"#, "forbidden"),
            (r#"path "a/{{identity.entity.id" { capabilities = ["read"] }"#, "unbalanced"),
            (r#"path "a/{{identity.person}}" { capabilities = ["read"] }"#, "unknown template"),
            (r#"path "a/{{identity.entity.aliases.b.metadata.c}}" { capabilities = ["deny"] }"#, "would never apply"),
            (r#"{"path": {"a": "deny"}}"#, "in a block"),
            (r#"{"path": "a"}"#, "in a block"),
            (r#"{"path": {"a": {"policy": "deny"}}, "path": {"b": {"policy": "read"}}}"#, "\"path\" appears twice"),
        ] {
            let refused = parse(text).unwrap_err();
            assert!(refused.contains(named), "{refused}");
        }
        assert!(parse("path {").is_err());
    }

    #[test]
    fn forms_of_hcl_2_are_read_and_endless_labels_are_refused() {
        let rules = parse("path = { \"secret/a\" = { capabilities = [\"read\"] } }").unwrap();
        assert_eq!(rules, [AclRule::new("secret/a", &[AclCapability::Read])]);
        assert!(parse(&("a ".repeat(100_000) + "{}")).is_err());
    }
}
