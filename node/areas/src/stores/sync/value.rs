//! Converts values between Holdfast's form and a store's. Fields become one JSON object there; other values keep their bytes.

use crate::stores::client::{decode_fields, json_object};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_adapters::stores::StoreKind;
use node_services::api::convert::check_fields;
use prost::Message;
use proto::v1;
use serde_json::{Map, Value, json};
use storage_crypto::secret_bytes::SecretBytes;

/// A decrypted value.
#[derive(PartialEq, Eq)]
pub(super) struct Plaintext {
    pub(super) bytes: SecretBytes,
    /// Whether `bytes` are encoded fields.
    pub(super) is_structured: bool,
}

impl std::fmt::Debug for Plaintext {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Plaintext").field("is_structured", &self.is_structured).finish_non_exhaustive()
    }
}

impl Plaintext {
    /// A JSON object becomes fields, unless that would change it or Holdfast could not keep them.
    pub(super) fn parse(remote: &SecretBytes) -> Plaintext {
        let object = object(remote).filter(|object| !object.is_empty() && !has_inexact_number(remote.expose()));
        let fields =
            object.map(|object| v1::Fields { json: object.into_iter().map(|(name, value)| (name, value.to_string())).collect() });
        match fields.filter(|fields| check_fields(fields).is_ok()) {
            Some(fields) => Plaintext::from_fields(&fields),
            None => Plaintext { bytes: remote.expose().to_vec().into(), is_structured: false },
        }
    }

    fn from_fields(fields: &v1::Fields) -> Plaintext {
        Plaintext { bytes: fields.encode_to_vec().into(), is_structured: true }
    }

    /// What is sent: the whole value, or one field. A field that is a string is sent without its quotes.
    pub(super) fn render(&self, field: &str) -> Result<SecretBytes, String> {
        match (self.is_structured, field) {
            (false, "") => Ok(self.bytes.expose().to_vec().into()),
            (true, "") => Ok(json_object(&decode_fields(&self.bytes)?)),
            (false, _) => Err(format!("the route pushes the field {field:?}, but the value has no fields")),
            (true, _) => {
                let json =
                    decode_fields(&self.bytes)?.json.remove(field).ok_or_else(|| format!("the value has no field {field:?}"))?;
                Ok(serde_json::from_str::<String>(&json).unwrap_or(json).into())
            }
        }
    }

    /// Whether a store's value means the same as this one, whatever its JSON looks like.
    pub(super) fn is_rendered_as(&self, kind: StoreKind, field: &str, remote: &SecretBytes) -> bool {
        let Ok(rendered) = self.render(field) else { return false };
        kind.is_same_value(rendered.expose(), remote.expose())
            || (self.is_structured && Plaintext::parse(&rendered) == Plaintext::parse(remote))
    }

    /// Returns this value replaced by the store's, or with only `field` replaced if the route pushes one field.
    pub(super) fn with_remote(&self, field: &str, remote: &SecretBytes) -> Plaintext {
        let fields = decode_fields(&self.bytes).ok().filter(|_| self.is_structured && !field.is_empty());
        let Some(mut fields) = fields else { return Plaintext::parse(remote) };
        let value = std::str::from_utf8(remote.expose())
            .map_or_else(|_| json!({ "$base64": STANDARD.encode(remote.expose()) }), Value::from);
        fields.json.insert(field.to_owned(), value.to_string());
        Plaintext::from_fields(&fields)
    }
}

/// The form in which a value and Vault's rewritten copy of it are equal. `None` if that is the value itself.
pub(super) fn canonical(kind: StoreKind, value: &SecretBytes) -> Option<SecretBytes> {
    let object = object(value).filter(|_| kind == StoreKind::Vault)?;
    if let Some(Value::String(text)) = object.get("value").filter(|_| object.len() == 1) {
        return Some(text.clone().into());
    }
    let mut rewritten = Value::Object(object);
    round_numbers(&mut rewritten);
    rewritten.sort_all_objects();
    Some(rewritten.to_string().into())
}

fn object(value: &SecretBytes) -> Option<Map<String, Value>> {
    serde_json::from_slice(value.expose()).ok()
}

fn round_numbers(value: &mut Value) {
    match value {
        Value::Number(number) => *value = number.as_f64().into(),
        Value::Array(items) => items.iter_mut().for_each(round_numbers),
        Value::Object(members) => members.values_mut().for_each(round_numbers),
        _ => {}
    }
}

/// Whether valid JSON contains a number that parsing would write differently, such as `1.10` or an integer of 30 digits.
fn has_inexact_number(json: &[u8]) -> bool {
    let mut at = 0;
    let is_numeric = |byte: &&u8| byte.is_ascii_digit() || b"+-.eE".contains(*byte);
    while let Some(byte) = json.get(at) {
        at += 1;
        if *byte == b'"' {
            while json.get(at).is_some_and(|byte| *byte != b'"') {
                at += if json[at] == b'\\' { 2 } else { 1 };
            }
            at += 1;
        } else if byte.is_ascii_digit() || *byte == b'-' {
            let text = &json[at - 1..at + json[at..].iter().take_while(is_numeric).count()];
            if serde_json::from_slice::<Value>(text).map_or(true, |number| number.to_string().as_bytes() != text) {
                return true;
            }
            at += text.len() - 1;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bytes(text: &str) -> SecretBytes {
        text.to_owned().into()
    }

    #[test]
    fn a_pulled_value_is_pushed_again_with_the_same_meaning() {
        for text in [r#"{"a":"1.10","b":[1,-2.5,{"c":null}]}"#, r#"{"q":"\"1.10"}"#] {
            let plain = Plaintext::parse(&bytes(text));
            assert!(plain.is_structured, "{text}");
            assert_eq!(plain.render("").unwrap().expose(), text.as_bytes());
        }
        for text in ["", "text", "[1]", "{}", r#"{"":1}"#, r#"{"a":1.10}"#, r#"{"a":123456789012345678901234567890}"#] {
            assert_eq!(Plaintext::parse(&bytes(text)), Plaintext { bytes: bytes(text), is_structured: false }, "{text}");
        }
    }

    #[test]
    fn one_field_is_sent_without_quotes_and_a_foreign_edit_replaces_that_field_only() {
        let plain = Plaintext::parse(&bytes(r#"{"password":"old","port":5432}"#));
        assert_eq!((plain.render("password").unwrap(), plain.render("port").unwrap()), (bytes("old"), bytes("5432")));
        assert!(plain.render("user").is_err());
        assert_eq!(plain.with_remote("password", &bytes("new")), Plaintext::parse(&bytes(r#"{"password":"new","port":5432}"#)));
    }

    #[test]
    fn what_vault_rewrites_has_one_canonical_form() {
        let form = |text: &str| canonical(StoreKind::Vault, &bytes(text)).unwrap();
        assert_eq!(form(r#"{"b": 1.10, "a": 2}"#), form(r#"{"a":2,"b":1.1}"#));
        assert_ne!(form(r#"{"a":2}"#), form(r#"{"a":3}"#));
        assert_eq!(form(r#"{"value":"text"}"#), bytes("text"));
    }
}
