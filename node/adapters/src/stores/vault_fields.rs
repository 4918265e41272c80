//! Values as the JSON objects that Vault stores, with the same field names as Holdfast's own Vault API.

use data_encoding::BASE64;
use serde_json::{Map, Value, json};

/// Vault reads numbers as 64-bit floats, which hold every integer up to this one.
const EXACT_MAX: f64 = 9_007_199_254_740_991.0;

/// A JSON object keeps its fields. Text is the field `value`, and other bytes are the field `value_base64`.
pub(super) fn encode(value: &[u8]) -> Value {
    match std::str::from_utf8(value) {
        Ok(text) => serde_json::from_str(text).ok().filter(Value::is_object).unwrap_or_else(|| json!({ "value": text })),
        Err(_) => json!({ "value_base64": BASE64.encode(value) }),
    }
}

/// The value that [`encode`] turns into these fields.
pub(super) fn decode(fields: &Value) -> Vec<u8> {
    let text = fields["value"].as_str().map(|text| text.as_bytes().to_vec());
    let bytes = || BASE64.decode(fields["value_base64"].as_str()?.as_bytes()).ok();
    text.or_else(bytes).filter(|value| encode(value) == *fields).unwrap_or_else(|| fields.to_string().into_bytes())
}

pub(super) fn are_same(left: &[u8], right: &[u8]) -> bool {
    as_stored(encode(left)) == as_stored(encode(right))
}

pub(super) fn would_be_rounded(value: &[u8]) -> bool {
    has_long_number(&encode(value))
}

fn has_long_number(value: &Value) -> bool {
    match value {
        Value::Number(number) => number.as_f64().is_none_or(|number| number.abs() > EXACT_MAX),
        Value::Array(items) => items.iter().any(has_long_number),
        Value::Object(fields) => fields.values().any(has_long_number),
        _ => false,
    }
}

/// Makes `1.0` and `1` equal. Long numbers stay as they are, so that two different ones never compare equal.
fn as_stored(value: Value) -> Value {
    match value {
        Value::Number(ref number) if !has_long_number(&value) => json!(number.as_f64()),
        Value::Array(items) => items.into_iter().map(as_stored).collect(),
        Value::Object(fields) => fields.into_iter().map(|(name, field)| (name, as_stored(field))).collect::<Map<_, _>>().into(),
        other => other,
    }
}
