//! Parses and encodes the bound claims of a JWT role, in the forms that Vault clients send.

use node_domain::identity::GLOB_PREFIX;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Parses `bound_claims` into the form that an issuer stores. The Vault CLI sends the object as a JSON string.
///
/// # Errors
/// If it has any other shape, because an unrecognized condition must not be dropped silently.
pub fn parse_bound(value: &Value) -> Result<BTreeMap<String, String>, String> {
    let not_an_object = || r#"bound_claims has to be an object, such as {"project": "shop"}"#.to_owned();
    let wanted: Map<String, Value> = match value {
        Value::Null => return Ok(BTreeMap::new()),
        Value::Object(wanted) => wanted.clone(),
        Value::String(text) => serde_json::from_str(text).map_err(|_| not_an_object())?,
        _ => return Err(not_an_object()),
    };
    let claims = wanted.into_iter().map(|(name, wanted)| {
        let texts = match &wanted {
            Value::Array(texts) => texts.iter().map(text).collect::<Option<Vec<_>>>(),
            single => text(single).map(|single| vec![single]),
        };
        let texts = texts.filter(|texts| !texts.is_empty());
        let texts = texts.ok_or_else(|| format!("bound_claims: {name:?} has to be a string, or a list of strings"))?;
        Ok::<_, String>((name, any_of(&texts)))
    });
    claims.collect()
}

/// Encodes the accepted values of a claim: a single value as it is, several as a JSON array.
pub fn any_of(texts: &[String]) -> String {
    match texts {
        [only] => only.clone(),
        texts => json!(texts).to_string(),
    }
}

/// Decodes the result of [`any_of`].
#[must_use]
pub fn alternatives(wanted: &str) -> Vec<String> {
    serde_json::from_str(wanted).unwrap_or_else(|_| vec![wanted.to_owned()])
}

/// Converts a bound value to glob patterns, in which `*` matches any text.
#[must_use]
pub fn as_patterns(wanted: &str) -> String {
    if wanted.contains('*') {
        format!("{}{}", GLOB_PREFIX.trim_end_matches('['), json!(alternatives(wanted)))
    } else {
        wanted.to_owned()
    }
}

/// The patterns of a bound value, if it has some.
pub(crate) fn patterns(wanted: &str) -> Option<Vec<String>> {
    serde_json::from_str(&format!("[{}", wanted.strip_prefix(GLOB_PREFIX)?)).ok()
}

/// The value of a claim as text, or its items if it is a list.
pub fn texts(value: &Value) -> Vec<String> {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().filter_map(text).collect()
}

fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claims_are_an_object_or_its_text_and_never_silently_none() {
        let shop = BTreeMap::from([("project".to_owned(), "shop".to_owned())]);
        for input in [json!({ "project": "shop" }), json!({ "project": ["shop"] }), json!(r#"{"project": "shop"}"#)] {
            assert_eq!(parse_bound(&input), Ok(shop.clone()), "{input}");
        }
        for nothing in [json!(null), json!({}), json!("{}")] {
            assert_eq!(parse_bound(&nothing), Ok(BTreeMap::new()), "{nothing}");
        }
        let wrong = [json!(""), json!("null"), json!("project=shop"), json!(["project"]), json!(7), json!({ "project": [] })];
        for input in wrong.into_iter().chain([json!({ "project": {} }), json!({ "project": null })]) {
            assert!(parse_bound(&input).is_err(), "{input}");
        }
    }
}
