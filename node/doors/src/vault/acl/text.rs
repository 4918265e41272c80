//! The text of an ACL policy, as HCL 1 or JSON.

use serde::de::{Deserialize, Deserializer, Error as _, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Capabilities of Vault that Holdfast has something for, or can do without.
const KNOWN: [&str; 9] = ["create", "read", "update", "patch", "delete", "list", "scan", "sudo", "deny"];

/// What each pattern allows; `deny` is alone.
pub(in crate::vault) type Lines = BTreeMap<String, BTreeSet<String>>;

pub(in crate::vault) fn parse(text: &str) -> Result<Lines, String> {
    let mut lines = Lines::new();
    for part in parts(text)? {
        for (name, value) in part.as_object().ok_or("a policy must consist of `path` blocks")? {
            match name.as_str() {
                "path" => read_paths(value, &mut lines)?,
                "name" => {}
                _ => return Err(format!("{name:?} is not supported by Holdfast")),
            }
        }
    }
    Ok(lines)
}

/// The blocks of the text, each by itself: together, one could take the place of another.
fn parts(text: &str) -> Result<Vec<Value>, String> {
    if text.trim_start().starts_with('{') {
        return serde_json::from_str(text).map(|Unique(whole)| vec![whole]).map_err(|error| error.to_string());
    }
    super::syntax::items(text).or_else(|why| parts_of_hcl_2(text).ok_or(why))
}

/// Forms that only HCL 2 has, such as `path = { … }`. Vault refuses them, and stored policies may have them.
fn parts_of_hcl_2(text: &str) -> Option<Vec<Value>> {
    super::plain_hcl::is_plain(text).then_some(())?;
    let body = hcl::parse(text).ok().filter(has_few_labels)?;
    body.into_iter().map(|part| hcl::from_body(hcl::Body::from(part)).ok()).collect()
}

/// The library bounds how deep blocks are. It does not bound their labels, and takes a frame of the stack for each.
fn has_few_labels(body: &hcl::Body) -> bool {
    body.blocks().all(|block| block.labels.len() <= 2 && has_few_labels(&block.body))
}

/// JSON in which no name stands twice. Vault joins what both say, and here the last one would count alone.
struct Unique(Value);

impl<'de> Deserialize<'de> for Unique {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Unique, D::Error> {
        deserializer.deserialize_any(Blocks)
    }
}

struct Blocks;

impl<'de> Visitor<'de> for Blocks {
    type Value = Unique;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("blocks, lists and texts")
    }

    fn visit_str<E>(self, text: &str) -> Result<Unique, E> {
        Ok(Unique(text.into()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Unique, A::Error> {
        let mut all = Vec::new();
        while let Some(Unique(item)) = items.next_element()? {
            all.push(item);
        }
        Ok(Unique(all.into()))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<Unique, A::Error> {
        let mut all = Map::new();
        while let Some((name, Unique(value))) = fields.next_entry::<String, Unique>()? {
            if all.contains_key(&name) {
                return Err(A::Error::custom(format!("{name:?} appears twice")));
            }
            all.insert(name, value);
        }
        Ok(Unique(all.into()))
    }
}

/// One block, or several of the same name.
fn each(value: &Value) -> Result<Vec<&Map<String, Value>>, String> {
    let blocks: Option<Vec<_>> = match value {
        Value::Array(all) => all.iter().map(Value::as_object).collect(),
        value => value.as_object().map(|one| vec![one]),
    };
    blocks.ok_or_else(|| "the settings of a path must be in a block".to_owned())
}

fn read_paths(value: &Value, lines: &mut Lines) -> Result<(), String> {
    for paths in each(value)? {
        for (pattern, blocks) in paths {
            if pattern.contains("{{") {
                return Err(format!("path {pattern:?}: templates are not supported by Holdfast"));
            }
            let pattern = pattern.trim_start_matches('/');
            if pattern.trim_end_matches('*').contains('*') || pattern.ends_with("**") || pattern.ends_with("+*") {
                return Err(format!("path {pattern:?}: * is allowed only at the end"));
            }
            if !says_how_names_begin(pattern) {
                return Err(format!(
                    "path {pattern:?}: Holdfast cannot match this partial name: write a longer prefix, or the whole folder"
                ));
            }
            for block in each(blocks).map_err(|why| format!("path {pattern:?}: {why}"))? {
                let given = capabilities(block).map_err(|why| format!("path {pattern:?}: {why}"))?;
                let known = lines.entry(pattern.to_owned()).or_default();
                known.extend(given);
                if known.contains("deny") {
                    known.retain(|word| word == "deny");
                }
            }
        }
    }
    Ok(())
}

/// Whether a pattern for the beginning of names also fits them as Holdfast writes them. Some signs are encoded only if nothing or
/// something certain follows: `.` becomes `~2E` and `.env` stays, `a~20` becomes `a~7E20` and `a~2` stays.
fn says_how_names_begin(pattern: &str) -> bool {
    let Some(begun) = pattern.strip_suffix('*').map(|stem| stem.rsplit('/').next().unwrap_or_default()) else { return true };
    let is_half_a_code = begun.strip_suffix(|last: char| last.is_ascii_digit() || ('A'..='F').contains(&last));
    !matches!(begun, "." | ".." | "~") && !is_half_a_code.is_some_and(|rest| rest.ends_with('~'))
}

fn capabilities(block: &Map<String, Value>) -> Result<BTreeSet<String>, String> {
    let mut given = BTreeSet::new();
    for (name, value) in block {
        match (name.as_str(), value) {
            ("capabilities", Value::Array(words)) => {
                for word in words {
                    let word = word.as_str().unwrap_or_default().to_lowercase();
                    if !KNOWN.contains(&word.as_str()) {
                        return Err(format!("invalid capability {word:?}"));
                    }
                    given.insert(word);
                }
            }
            // How it was written once.
            ("policy", Value::String(word)) => {
                let words: &[&str] = match word.as_str() {
                    "deny" => &["deny"],
                    "read" => &["read", "list"],
                    "write" => &["create", "read", "update", "delete", "list"],
                    "sudo" => &["create", "read", "update", "delete", "list", "sudo"],
                    _ => return Err(format!("invalid policy {word:?}")),
                };
                given.extend(words.iter().map(ToString::to_string));
            }
            ("comment", _) => {}
            _ => return Err(format!("{name} is not supported by Holdfast")),
        }
    }
    Ok(given)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_forms_say_the_same() {
        let hcl = r#"
            # applications
            path "secret/data/app/*" { capabilities = ["read", "update"] }
            path "secret/data/app/*" { capabilities = ["create"] }
            path "sys" { policy = "deny" }
        "#;
        let json =
            r#"{"path": {"secret/data/app/*": {"capabilities": ["create", "read", "update"]}, "sys": {"policy": "deny"}}}"#;
        assert_eq!(parse(hcl).unwrap(), parse(json).unwrap());
        assert_eq!(parse(hcl).unwrap()["secret/data/app/*"].len(), 3);
    }

    #[test]
    fn what_has_no_equal_is_named() {
        for (text, named) in [
            (r#"path "a" { capabilities = ["fly"] }"#, "invalid capability \"fly\""),
            (r#"path "a" { capabilities = ["read"] max_wrapping_ttl = "1h" }"#, "max_wrapping_ttl"),
            (r#"path "a/{{identity.entity.id}}" { capabilities = ["read"] }"#, "templates"),
            (r#"path "a*b" { capabilities = ["read"] }"#, "only at the end"),
            (r#"path "secret/data/.*" { capabilities = ["deny"] }"#, "cannot match this partial name"),
            (r#"path "secret/data/a~2*" { capabilities = ["deny"] }"#, "cannot match this partial name"),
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
        let lines = parse("path = { \"secret/a\" = { capabilities = [\"read\"] } }").unwrap();
        assert_eq!(lines["secret/a"], BTreeSet::from(["read".to_owned()]));
        assert!(parse(&("a ".repeat(100_000) + "{}")).is_err());
    }
}
