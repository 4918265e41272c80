//! Plaintext secret values in the CLI.

use std::{collections::BTreeMap, fmt};

use base64::{Engine, engine::general_purpose::STANDARD};
use proto_client::{is_empty_field, is_empty_value, v1};
use zeroize::Zeroizing;

use crate::documents::{
    json,
    node::{Kind, Member, Node},
};

/// The key under which JSON and YAML store binary values.
const BASE64_KEY: &str = "$base64";

/// The warning for a pulled value that its store has not confirmed lately.
pub(crate) fn stale_warning(path: &str, source: &proto_client::v1::StoreSource) -> String {
    format!(
        "{path} may be stale: store {} last confirmed it {}",
        source.store,
        crate::output::time::relative(source.confirmed_at_ms)
    )
}

/// A plaintext secret value. Its `Debug` output is redacted.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Plain {
    /// Text or bytes.
    Bytes(Zeroizing<Vec<u8>>),
    /// Field name → JSON text.
    Fields(BTreeMap<String, Zeroizing<String>>),
}

impl fmt::Debug for Plain {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Plain(redacted)")
    }
}

impl Plain {
    pub(crate) fn bytes(bytes: impl Into<Vec<u8>>) -> Plain {
        Plain::Bytes(Zeroizing::new(bytes.into()))
    }

    /// Fields from the members of a document. Numbers keep their digits.
    pub(crate) fn fields(members: &[Member]) -> Plain {
        Plain::Fields(members.iter().map(|member| (member.name.clone(), Zeroizing::new(member.value.json()))).collect())
    }

    /// Converts a document node: an object becomes fields, an object with only `$base64` becomes bytes, a list becomes JSON text,
    /// and a scalar is kept as written.
    ///
    /// # Errors
    /// If the node is null, or contains invalid base64.
    pub(crate) fn from_node(node: &Node) -> Result<Plain, String> {
        Ok(match &node.kind {
            Kind::Object(members) => match members.as_slice() {
                [Member { name, value, .. }] if name == BASE64_KEY && value.text().is_some() => {
                    let encoded = value.text().unwrap_or_default();
                    STANDARD.decode(encoded).map(Plain::bytes).map_err(|error| format!("{BASE64_KEY}: {error}"))?
                }
                members => Plain::fields(members),
            },
            Kind::Null => return Err("null is not a value: write \"\" for an empty value, or \"null\" for the word".to_owned()),
            Kind::Empty => Plain::bytes(Vec::new()),
            Kind::Plain(text) | Kind::Text(text) => Plain::bytes(text.as_bytes()),
            Kind::Bytes(bytes) => Plain::bytes(bytes.as_slice()),
            Kind::List(_) => Plain::bytes(node.json()),
        })
    }

    /// The inverse of [`Plain::from_node`].
    pub(crate) fn to_node(&self) -> Node {
        match self {
            Plain::Bytes(bytes) => match std::str::from_utf8(bytes) {
                Ok(text) => text.into(),
                Err(_) => [(BASE64_KEY.to_owned(), Node::from(STANDARD.encode(bytes).as_str()))].into_iter().collect(),
            },
            Plain::Fields(fields) => fields.iter().map(|(name, json)| (name.clone(), parse_field(json))).collect(),
        }
    }

    /// Whether the only field is a string named `$base64`, which would be read back from a document as binary data.
    pub(crate) fn is_mistaken_for_bytes(&self) -> bool {
        matches!(self, Plain::Fields(fields) if fields.len() == 1 && fields.get(BASE64_KEY).is_some_and(|json| json.starts_with('"')))
    }

    /// Returns the bytes for raw output. A structured value becomes a JSON object.
    pub(crate) fn raw(&self) -> Zeroizing<Vec<u8>> {
        match self {
            Plain::Bytes(bytes) => bytes.clone(),
            Plain::Fields(_) => Zeroizing::new(self.to_node().json().into_bytes()),
        }
    }

    /// Its size, without the encoding of fields.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            Plain::Bytes(bytes) => bytes.len(),
            Plain::Fields(fields) => fields.iter().map(|(name, json)| name.len() + json.len()).sum(),
        }
    }

    /// Whether both are the same value. Clients write the JSON of a field with different spacing, escapes and order.
    pub(crate) fn is_equivalent(&self, other: &Plain) -> bool {
        self == other || (matches!((self, other), (Plain::Fields(_), Plain::Fields(_))) && self.raw() == other.raw())
    }

    /// Returns a field: the contents of a string, nothing for null, and JSON for other types.
    pub(crate) fn field(&self, name: &str) -> Option<Zeroizing<Vec<u8>>> {
        match self {
            Plain::Bytes(_) => None,
            Plain::Fields(fields) => fields.get(name).map(|json| Zeroizing::new(field_text(json).into_bytes())),
        }
    }

    /// Whether a field is null.
    pub(crate) fn is_null(&self, name: &str) -> bool {
        matches!(self, Plain::Fields(fields) if fields.get(name).is_some_and(|json| json.trim() == "null"))
    }

    /// The names of the fields; empty for text and bytes.
    pub(crate) fn field_names(&self) -> Vec<&str> {
        match self {
            Plain::Bytes(_) => Vec::new(),
            Plain::Fields(fields) => fields.keys().map(String::as_str).collect(),
        }
    }

    /// Whether the value has no fields and nothing but line breaks.
    pub(crate) fn is_empty(&self) -> bool {
        match self {
            Plain::Bytes(bytes) => is_empty_value(bytes),
            Plain::Fields(fields) => fields.is_empty(),
        }
    }

    /// Names what is empty in this value of `path`, but not in the `old` one: the secret, or its first such field. Without an old
    /// value, everything that is empty counts.
    pub(crate) fn emptied(&self, path: &str, old: Option<&Plain>) -> Option<String> {
        if self.is_empty() {
            return old.is_none_or(|old| !old.is_empty()).then(|| path.to_owned());
        }
        let Plain::Fields(fields) = self else { return None };
        let had_value = |name: &str| match old {
            Some(Plain::Fields(old)) => old.get(name).is_some_and(|json| !is_empty_field(json)),
            _ => true,
        };
        let (name, _) = fields.iter().find(|(name, json)| is_empty_field(json) && had_value(name))?;
        Some(format!("the field {name} of {path}"))
    }

    /// Formats the value for display. Binary data is shown as base64.
    pub(crate) fn display_text(&self) -> String {
        match self {
            Plain::Bytes(bytes) => match std::str::from_utf8(bytes) {
                Ok(text) => text.to_owned(),
                Err(_) => format!("base64:{}", STANDARD.encode(bytes)),
            },
            Plain::Fields(_) => self.to_node().json(),
        }
    }
}

/// Parses a field's JSON. Invalid JSON, from a third-party client, is kept as a string.
fn parse_field(json: &str) -> Node {
    json::read(json).map_or_else(|_| json.into(), Node::sorted)
}

/// Formats a field for display: the contents of a string, nothing for null, and JSON for other types.
pub(crate) fn field_text(json: &str) -> String {
    match parse_field(json) {
        Node { kind: Kind::Text(text), .. } => text,
        Node { kind: Kind::Null, .. } => String::new(),
        other => other.json(),
    }
}

impl From<&Plain> for v1::Value {
    fn from(plain: &Plain) -> v1::Value {
        let kind = match plain {
            Plain::Bytes(bytes) => v1::value::Kind::Bytes(bytes.to_vec().into()),
            Plain::Fields(fields) => {
                let json = fields.iter().map(|(name, json)| (name.clone(), json.to_string())).collect();
                v1::value::Kind::Fields(v1::Fields { json })
            }
        };
        v1::Value { kind: Some(kind) }
    }
}

impl From<Option<v1::Value>> for Plain {
    fn from(value: Option<v1::Value>) -> Plain {
        match value.and_then(|value| value.kind) {
            Some(v1::value::Kind::Fields(fields)) => {
                Plain::Fields(fields.json.into_iter().map(|(name, json)| (name, Zeroizing::new(json))).collect())
            }
            Some(v1::value::Kind::Bytes(bytes)) => Plain::bytes(bytes),
            None => Plain::bytes(Vec::new()),
        }
    }
}

/// Builds a value from JSON.
#[cfg(test)]
pub(crate) fn plain(json: &serde_json::Value) -> Plain {
    Plain::from_node(&Node::from(json)).unwrap()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_document_gives_back_what_it_took() {
        for value in [json!("text"), json!({ "user": "ana", "port": 5432, "tls": { "on": true } }), json!({ "$base64": "/w==" })]
        {
            assert_eq!(plain(&value).to_node().json(), value.to_string());
        }
        assert_eq!(plain(&json!(5432)).raw().as_slice(), b"5432");
        assert_eq!(plain(&json!(["a", 1])).raw().as_slice(), b"[\"a\",1]");
        assert!(Plain::from_node(&Node::from(&json!({ "$base64": "!" }))).is_err());
        assert!(Plain::from_node(&Node::from(&json!(null))).is_err_and(|why| why.contains("null")));
    }

    #[test]
    fn a_field_is_its_text() {
        let text = r#"{"user":"ana","port":5432,"account":123456789012345678901234567890,"rate":1.10,"none":null}"#;
        let plain = Plain::from_node(&json::read(text).ok().unwrap()).unwrap();
        let fields =
            [("user", "ana"), ("port", "5432"), ("account", "123456789012345678901234567890"), ("rate", "1.10"), ("none", "")];
        for (name, text) in fields {
            assert_eq!(plain.field(name).unwrap().as_slice(), text.as_bytes(), "{name}");
        }
        assert!(plain.field("password").is_none());
        assert!(plain.is_null("none") && !plain.is_null("user") && !plain.is_null("password"));
    }

    #[test]
    fn the_wire_gives_back_what_it_took() {
        for plain in [Plain::bytes([255, 0]), plain(&json!({ "a": [1, 2] }))] {
            assert!(Plain::from(Some(v1::Value::from(&plain))) == plain);
        }
    }
}
