//! Reads a body into JSON whose member names are in lower case.
//!
//! `serde_json` keeps the last of two members with one name. With `"active": false` and `"Active": true`, that would be a guess.

use super::ScimError;
use axum::http::StatusCode;
use node_domain::limits;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value};
use std::fmt;

pub(super) type Object = Map<String, Value>;

/// Parses a message, which must name `schema` in its `schemas`.
pub(super) fn parse(body: &[u8], schema: &str) -> Result<Object, ScimError> {
    if body.len() > limits::SCIM_BODY_BYTES_MAX {
        let detail = format!("a request body can be at most {} KiB", limits::SCIM_BODY_BYTES_MAX >> 10);
        return Err(ScimError::new(StatusCode::PAYLOAD_TOO_LARGE, detail));
    }
    let text =
        proto_text::decode(body).map_err(|error| ScimError::syntax(format!("the body is not valid JSON in UTF-8: {error}")))?;
    let parsed = serde_json::from_str::<Lowercase<true>>(&text);
    let Lowercase(Value::Object(message)) =
        parsed.map_err(|error| ScimError::syntax(format!("the body is not valid JSON in UTF-8: {error}")))?
    else {
        return Err(ScimError::syntax("the body must be a JSON object"));
    };
    let mut schemas = message.get("schemas").and_then(Value::as_array).into_iter().flatten().filter_map(Value::as_str);
    if !schemas.any(|named| named.eq_ignore_ascii_case(schema)) {
        return Err(ScimError::syntax(format!("schemas must contain {schema}")));
    }
    Ok(message)
}

/// Parses any JSON, also with invalid UTF-8. Of two members with one name, one that is false wins, and otherwise the last.
pub(super) fn parse_leniently(body: &[u8]) -> Option<Value> {
    if body.len() > limits::SCIM_NOTICE_BYTES_MAX {
        return None;
    }
    let text = proto_text::decode(body).unwrap_or_else(|_| String::from_utf8_lossy(body).into_owned().into());
    serde_json::from_str::<Lowercase<false>>(&text).ok().map(|Lowercase(value)| value)
}

pub(super) fn is_false(value: &Value) -> bool {
    value.as_bool() == Some(false) || value.as_str().is_some_and(|word| word.eq_ignore_ascii_case("false"))
}

struct Lowercase<const IS_STRICT: bool>(Value);

impl<'de, const IS_STRICT: bool> Deserialize<'de> for Lowercase<IS_STRICT> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(LowercaseVisitor::<IS_STRICT>).map(Self)
    }
}

struct LowercaseVisitor<const IS_STRICT: bool>;

impl<'de, const IS_STRICT: bool> Visitor<'de> for LowercaseVisitor<IS_STRICT> {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let mut array = Vec::new();
        while let Some(Lowercase(item)) = items.next_element::<Lowercase<IS_STRICT>>()? {
            array.push(item);
        }
        Ok(Value::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Object::new();
        while let Some((name, Lowercase(value))) = members.next_entry::<String, Lowercase<IS_STRICT>>()? {
            let name = name.to_ascii_lowercase();
            if IS_STRICT && object.contains_key(&name) {
                return Err(A::Error::custom("an attribute is given twice"));
            }
            if !object.get(&name).is_some_and(is_false) {
                object.insert(name, value);
            }
        }
        Ok(Value::Object(object))
    }
}
