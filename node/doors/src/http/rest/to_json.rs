//! Messages as JSON. Every field without presence is there, so that answers always look the same; a time is left out where there is none.

use super::descriptors;
use super::json_mapping::{self, BOXES, BYTES, FIELDS, Form, REFUSAL, VALUE};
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

/// The members of each message of the contract, by its name.
static MEMBERS: LazyLock<BTreeMap<String, Vec<Member>>> = LazyLock::new(|| {
    descriptors::messages().map(|message| (message.full_name().to_owned(), message.fields().map(Member::of).collect())).collect()
});

/// How a field is written. To find that out takes longer than to write it.
struct Member {
    field: FieldDescriptor,
    /// Its name as JSON, with the colon.
    label: Vec<u8>,
    form: Form,
    may_be_absent: bool,
    /// Of an enumeration: `live` for the number of `VERSION_STATE_LIVE`.
    words: BTreeMap<i32, String>,
}

impl Member {
    fn of(field: FieldDescriptor) -> Member {
        let mut label = Vec::new();
        json(json_mapping::name(&field), &mut label);
        label.push(b':');
        let words = field.kind().as_enum().map_or_else(BTreeMap::new, |kind| {
            let prefix = json_mapping::enum_prefix(kind);
            kind.values().map(|value| (value.number(), json_mapping::enum_word(&prefix, value.name()))).collect()
        });
        Member { label, form: json_mapping::form(&field), may_be_absent: field.supports_presence(), words, field }
    }

    fn is_told(&self, message: &DynamicMessage) -> bool {
        match self.form {
            // One that is farther away than years have four digits is none either.
            Form::Time { per_second } => {
                message.get_field(&self.field).as_u64().is_some_and(|count| count > 0 && moment(count, per_second).is_some())
            }
            _ => !self.may_be_absent || message.has_field(&self.field),
        }
    }
}

/// Writes a message.
pub(super) fn message(message: &DynamicMessage, out: &mut Vec<u8>) {
    let descriptor = message.descriptor();
    let all =
        || MEMBERS.get(descriptor.full_name()).expect("a test holds that answers are made of the contract's messages").iter();
    match descriptor.full_name() {
        VALUE => value(message, out),
        FIELDS => fields(message, out),
        REFUSAL => refusal(message, out),
        name if BOXES.contains(&name) => all().for_each(|only| field(&message.get_field(&only.field), only, out)),
        _ => members(all().filter(|member| member.is_told(message)), out, |member, out| {
            out.extend_from_slice(&member.label);
            field(&message.get_field(&member.field), member, out);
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

/// Writes anything that JSON has a form for.
fn json(value: impl Serialize, out: &mut Vec<u8>) {
    serde_json::to_writer(out, &value).expect("text and numbers are JSON, and a vector takes every byte");
}

fn members<T>(items: impl Iterator<Item = T>, out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    out.push(b'{');
    separated(items, out, write);
    out.push(b'}');
}

fn separated<T>(items: impl Iterator<Item = T>, out: &mut Vec<u8>, write: impl Fn(T, &mut Vec<u8>)) {
    for (at, item) in items.enumerate() {
        if at > 0 {
            out.push(b',');
        }
        write(item, out);
    }
}

fn field(value: &Value, member: &Member, out: &mut Vec<u8>) {
    match value {
        Value::List(items) => {
            out.push(b'[');
            separated(items.iter(), out, |item, out| scalar(item, member, out));
            out.push(b']');
        }
        Value::Map(entries) => {
            let entries: BTreeMap<&str, &Value> = entries.iter().map(|(key, value)| (key_text(key), value)).collect();
            members(entries.into_iter(), out, |(key, value), out| {
                json(key, out);
                out.push(b':');
                scalar(value, member, out);
            });
        }
        single => scalar(single, member, out),
    }
}

/// The contract has maps by text alone.
fn key_text(key: &MapKey) -> &str {
    key.as_str().unwrap_or_default()
}

fn scalar(value: &Value, member: &Member, out: &mut Vec<u8>) {
    match (value, member.form) {
        (Value::Message(inner), _) => message(inner, out),
        (Value::U64(count), Form::Time { per_second }) => json(moment(*count, per_second).map(|moment| moment.to_string()), out),
        (Value::Bytes(bytes), Form::Uuid) => json(uuid::Uuid::from_slice(bytes).unwrap_or_default(), out),
        (Value::Bytes(bytes), Form::Hex) => json(storage_crypto::hex::encode(bytes), out),
        (Value::Bytes(bytes), Form::Document) => document(bytes, out),
        (Value::Bytes(bytes), Form::Text) => text_or_bytes(bytes, out),
        (Value::Bytes(bytes), _) => json(STANDARD.encode(bytes), out),
        (Value::EnumNumber(number), _) => match member.words.get(number) {
            Some(word) => json(word, out),
            None => json(number.to_string(), out),
        },
        (Value::String(text), _) => json(text, out),
        (Value::Bool(flag), _) => json(flag, out),
        (Value::U32(number), _) => json(number, out),
        (Value::U64(number), _) => json(number, out),
        (Value::I32(number), _) => json(number, out),
        (Value::I64(number), _) => json(number, out),
        (Value::F32(number), _) => json(number, out),
        (Value::F64(number), _) => json(number, out),
        (Value::List(_) | Value::Map(_), _) => json((), out),
    }
}

fn moment(count: u64, per_second: i64) -> Option<Timestamp> {
    let us = i64::try_from(count).ok()?.checked_mul(1_000_000 / per_second)?;
    Timestamp::from_microsecond(us).ok()
}

/// Text that is JSON, as it is.
fn document(bytes: &[u8], out: &mut Vec<u8>) {
    match serde_json::from_slice::<IgnoredAny>(bytes) {
        Ok(_) => out.extend_from_slice(bytes),
        Err(_) => text_or_bytes(bytes, out),
    }
}

fn text_or_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    match std::str::from_utf8(bytes) {
        Ok(text) => json(text, out),
        Err(_) => json(BTreeMap::from([(BYTES, STANDARD.encode(bytes))]), out),
    }
}

/// The value of a secret, as people write it: text, or an object of its fields.
fn value(message: &DynamicMessage, out: &mut Vec<u8>) {
    let kind = message.fields().next();
    match kind.as_ref().map(|(_, kind)| kind) {
        Some(Value::Message(inner)) => fields(inner, out),
        Some(Value::Bytes(bytes)) => text_or_bytes(bytes, out),
        _ => json("", out),
    }
}

/// Each field holds JSON text, which keeps every digit.
fn fields(message: &DynamicMessage, out: &mut Vec<u8>) {
    let held = message.get_field_by_name("json");
    let held = held.as_deref().and_then(Value::as_map);
    let sorted: BTreeMap<&str, &str> =
        held.into_iter().flatten().map(|(key, text)| (key_text(key), text.as_str().unwrap_or_default())).collect();
    members(sorted.into_iter(), out, |(name, text), out| {
        json(name, out);
        out.push(b':');
        document(text.as_bytes(), out);
    });
}

/// A refusal among answers says what that of a whole request does.
fn refusal(message: &DynamicMessage, out: &mut Vec<u8>) {
    let code = message.get_field_by_name("code").and_then(|code| code.as_i32()).unwrap_or_default();
    let text = message.get_field_by_name("message");
    let status = http_status(&Status::new(Code::from_i32(code), ""));
    json(serde_json::json!({ "status": status.as_u16(), "detail": text.as_deref().and_then(Value::as_str) }), out);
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
