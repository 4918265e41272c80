//! Serializes protobuf messages as JSON. Fields without presence tracking are always written, so that responses have a stable
//! shape. Unset timestamps are omitted.

use super::descriptors;
use super::json_mapping::{self, BASE64_KEY, FIELDS, Format, REFUSAL, VALUE, WRAPPERS};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use node_core::status::http_status;
use prost_reflect::{DynamicMessage, FieldDescriptor, MapKey, ReflectMessage, Value};
use serde::Serialize;
use serde::de::IgnoredAny;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use tonic::{Code, Status};

/// The JSON members of each message type, by its full name.
static MEMBERS: LazyLock<BTreeMap<String, Vec<Member>>> = LazyLock::new(|| {
    descriptors::messages().map(|message| (message.full_name().to_owned(), message.fields().map(Member::new).collect())).collect()
});

/// How to serialize one field. Cached, because computing it takes longer than writing the field.
struct Member {
    field: FieldDescriptor,
    /// Its name as JSON, with the colon.
    label: Vec<u8>,
    format: Format,
    may_be_absent: bool,
    /// For an enum, the JSON name of each number: `live` for `VERSION_STATE_LIVE`.
    enum_names: BTreeMap<i32, String>,
}

impl Member {
    fn new(field: FieldDescriptor) -> Member {
        let mut label = Vec::new();
        write_json(json_mapping::name(&field), &mut label);
        label.push(b':');
        let enum_names = field.kind().as_enum().map_or_else(BTreeMap::new, |kind| {
            let prefix = json_mapping::enum_prefix(kind);
            kind.values().map(|value| (value.number(), json_mapping::enum_name(&prefix, value.name()))).collect()
        });
        Member { label, format: json_mapping::format(&field), may_be_absent: field.supports_presence(), enum_names, field }
    }

    fn is_present(&self, message: &DynamicMessage) -> bool {
        match self.format {
            // A timestamp beyond the year 9999 is also treated as unset.
            Format::Time { per_second } => {
                message.get_field(&self.field).as_u64().is_some_and(|count| count > 0 && timestamp(count, per_second).is_some())
            }
            _ => !self.may_be_absent || message.has_field(&self.field),
        }
    }
}

pub(super) fn write_message(message: &DynamicMessage, out: &mut Vec<u8>) {
    let descriptor = message.descriptor();
    let members =
        || MEMBERS.get(descriptor.full_name()).expect("a test holds that answers are made of the contract's messages").iter();
    match descriptor.full_name() {
        VALUE => write_secret_value(message, out),
        FIELDS => write_structured(message, out),
        REFUSAL => write_refusal(message, out),
        name if WRAPPERS.contains(&name) => members().for_each(|inner| write_field(&message.get_field(&inner.field), inner, out)),
        _ => write_object(members().filter(|member| member.is_present(message)), out, |member, out| {
            out.extend_from_slice(&member.label);
            write_field(&message.get_field(&member.field), member, out);
        }),
    }
}

/// Adds a member to the object that `out` ends with.
pub(super) fn add_member(name: &str, json: &[u8], out: &mut Vec<u8>) {
    if out.pop_if(|last| *last == b'}').is_some() {
        let comma = if out.ends_with(b"{") { "" } else { "," };
        out.extend([format!("{comma}\"{name}\":").as_bytes(), json, b"}"].concat());
    }
}

fn write_json(value: impl Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, &value).expect("text and numbers are JSON, and a vector takes every byte");
}

fn write_object<T>(items: impl Iterator<Item = T>, out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    out.push(b'{');
    write_separated(items, out, write);
    out.push(b'}');
}

fn write_separated<T>(items: impl Iterator<Item = T>, out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(item, out);
    }
}

fn write_field(value: &Value, member: &Member, out: &mut Vec<u8>) {
    match value {
        Value::List(items) => {
            out.push(b'[');
            write_separated(items.iter(), out, |item, out| write_single(item, member, out));
            out.push(b']');
        }
        Value::Map(entries) => {
            let entries: BTreeMap<&str, &Value> = entries.iter().map(|(key, value)| (key_text(key), value)).collect();
            write_object(entries.into_iter(), out, |(key, value), out| {
                write_json(key, out);
                out.push(b':');
                write_single(value, member, out);
            });
        }
        single => write_single(single, member, out),
    }
}

/// All maps in the API have string keys.
fn key_text(key: &MapKey) -> &str {
    key.as_str().unwrap_or_default()
}

fn write_single(value: &Value, member: &Member, out: &mut Vec<u8>) {
    match (value, member.format) {
        (Value::Message(inner), _) => write_message(inner, out),
        (Value::U64(count), Format::Time { per_second }) => {
            write_json(timestamp(*count, per_second).map(|time| time.to_string()), out)
        }
        (Value::Bytes(bytes), Format::Uuid) => write_json(uuid::Uuid::from_slice(bytes).unwrap_or_default(), out),
        (Value::Bytes(bytes), Format::Hex) => write_json(storage_crypto::hex::encode(bytes), out),
        (Value::Bytes(bytes), Format::Document) => write_raw_json(bytes, out),
        (Value::Bytes(bytes), Format::Text) => write_text_or_bytes(bytes, out),
        (Value::Bytes(bytes), _) => write_json(STANDARD.encode(bytes), out),
        (Value::EnumNumber(number), _) => match member.enum_names.get(number) {
            Some(word) => write_json(word, out),
            None => write_json(number.to_string(), out),
        },
        (Value::String(text), _) => write_json(text, out),
        (Value::Bool(flag), _) => write_json(flag, out),
        (Value::U32(number), _) => write_json(number, out),
        (Value::U64(number), _) => write_json(number, out),
        (Value::I32(number), _) => write_json(number, out),
        (Value::I64(number), _) => write_json(number, out),
        (Value::F32(number), _) => write_json(number, out),
        (Value::F64(number), _) => write_json(number, out),
        (Value::List(_) | Value::Map(_), _) => write_json((), out),
    }
}

fn timestamp(count: u64, per_second: i64) -> Option<Timestamp> {
    let us = i64::try_from(count).ok()?.checked_mul(1_000_000 / per_second)?;
    Timestamp::from_microsecond(us).ok()
}

/// Embeds the bytes verbatim if they are valid JSON, otherwise as a string or base64.
fn write_raw_json(bytes: &[u8], out: &mut Vec<u8>) {
    match serde_json::from_slice::<IgnoredAny>(bytes) {
        Ok(_) => out.extend_from_slice(bytes),
        Err(_) => write_text_or_bytes(bytes, out),
    }
}

fn write_text_or_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    match std::str::from_utf8(bytes) {
        Ok(text) => write_json(text, out),
        Err(_) => write_json(BTreeMap::from([(BASE64_KEY, STANDARD.encode(bytes))]), out),
    }
}

/// Writes a secret value: a string, a `$base64` wrapper, or an object of its fields.
fn write_secret_value(message: &DynamicMessage, out: &mut Vec<u8>) {
    let kind = message.fields().next();
    match kind.as_ref().map(|(_, kind)| kind) {
        Some(Value::Message(inner)) => write_structured(inner, out),
        Some(Value::Bytes(bytes)) => write_text_or_bytes(bytes, out),
        _ => write_json("", out),
    }
}

/// Writes a structured value. Each field holds JSON text, so numbers lose no precision.
fn write_structured(message: &DynamicMessage, out: &mut Vec<u8>) {
    let entries = message.get_field_by_name("json");
    let entries = entries.as_deref().and_then(Value::as_map);
    let sorted: BTreeMap<&str, &str> =
        entries.into_iter().flatten().map(|(key, text)| (key_text(key), text.as_str().unwrap_or_default())).collect();
    write_object(sorted.into_iter(), out, |(name, text), out| {
        write_json(name, out);
        out.push(b':');
        write_raw_json(text.as_bytes(), out);
    });
}

/// Writes the error of one item with the same `status`, `detail`, `code` and `fields` members as the error of a whole request.
fn write_refusal(message: &DynamicMessage, out: &mut Vec<u8>) {
    let code = message.get_field_by_name("code").and_then(|code| code.as_i32()).unwrap_or_default();
    let text = |name| message.get_field_by_name(name).and_then(|text| text.as_str().map(str::to_owned)).unwrap_or_default();
    let status = http_status(&Status::new(Code::from_i32(code), ""));
    let mut refusal = serde_json::json!({ "status": status.as_u16(), "detail": text("message"), "code": text("reason_code") });
    if let Ok(fields) = serde_json::from_str::<serde_json::Value>(&text("fields")) {
        refusal["fields"] = fields;
    }
    write_json(refusal, out);
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost_reflect::Kind;

    #[test]
    fn answers_are_made_of_the_messages_of_the_contract() {
        let answers =
            descriptors::services().flat_map(|service| service.methods().map(|method| method.output()).collect::<Vec<_>>());
        let inner = MEMBERS.values().flatten().filter_map(|member| match member.field.kind() {
            Kind::Message(entry) if entry.is_map_entry() => entry.map_entry_value_field().kind().as_message().cloned(),
            kind => kind.as_message().cloned(),
        });
        for message in answers.chain(inner) {
            assert!(MEMBERS.contains_key(message.full_name()), "{}", message.full_name());
        }
    }
}
