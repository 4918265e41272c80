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
    let parsed = serde_json::from_str(&text);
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

struct Lowercase(Value);

impl<'de> Deserialize<'de> for Lowercase {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Lowercase, D::Error> {
        deserializer.deserialize_any(LowercaseVisitor).map(Lowercase)
    }
}

struct LowercaseVisitor;

impl<'de> Visitor<'de> for LowercaseVisitor {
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
        while let Some(Lowercase(item)) = items.next_element()? {
            array.push(item);
        }
        Ok(Value::Array(array))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut members: A) -> Result<Value, A::Error> {
        let mut object = Object::new();
        while let Some((name, Lowercase(value))) = members.next_entry::<String, Lowercase>()? {
            if object.insert(name.to_ascii_lowercase(), value).is_some() {
                return Err(A::Error::custom("an attribute is given twice"));
            }
        }
        Ok(Value::Object(object))
    }
}
