//! Messages from JSON and from parameters. What is wrong is said by name; no text of a value is ever repeated.

use super::json_mapping::{self, BOXES, BYTES, FIELDS, Form, VALUE};
use super::raw_json::{compact, elements, has_half_character, members};
use super::warnings;
use crate::limits;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use node_services::request::json_limits::JsonLimits;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};
use std::collections::HashMap;

/// Items of one list: more than any request may have. Each takes a hundred times the memory of its text.
const ITEMS_MAX: usize = 1_000;

type Read<T> = Result<T, String>;

/// Reads a document into a message.
///
/// # Errors
/// What is wrong with it, for people.
pub(crate) fn document(text: &str, into: &mut DynamicMessage) -> Read<()> {
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(text) {
        return Err(format!("the body is not valid JSON: {error}"));
    }
    if has_half_character(text) {
        return Err("the body contains an unpaired surrogate, such as \\ud800: write binary data as {\"$base64\": …}".to_owned());
    }
    message(text, into)
}

/// Sets the field of a parameter: `limit` to `10`, `custom[team]` to `payments`.
///
/// # Errors
/// When there is no such field, or it takes something else.
pub(super) fn parameter(message: &mut DynamicMessage, name: &str, text: &str) -> Read<()> {
    let (name, key) = match name.strip_suffix(']').and_then(|name| name.split_once('[')) {
        Some((name, key)) => (name, Some(key)),
        None => (name, None),
    };
    let field = find(&message.descriptor(), name)?;
    let value = |kind: &Kind| scalar(kind, json_mapping::form(&field), &as_json(kind, json_mapping::form(&field), text));
    let value = match (field.kind(), key) {
        (Kind::Message(entry), Some(_)) if field.is_map() => value(&entry.map_entry_value_field().kind()),
        (Kind::Message(_), _) => Err("it is an object and cannot be a query parameter".to_owned()),
        (kind, None) => value(&kind),
        (_, Some(_)) => Err("it has no nested fields".to_owned()),
    };
    let value = value.map_err(|why| format!("{name}: {why}"))?;
    match (message.get_field_mut(&field), key) {
        (Value::List(items), _) => items.push(value),
        (Value::Map(entries), Some(key)) => drop(entries.insert(MapKey::String(key.to_owned()), value)),
        (single, _) => *single = value,
    }
    Ok(())
}

/// The field with this name in JSON.
pub(super) fn find(message: &MessageDescriptor, name: &str) -> Read<FieldDescriptor> {
    message.fields().find(|field| json_mapping::name(field) == name).ok_or_else(|| {
        let known: Vec<String> = message.fields().map(|field| json_mapping::name(&field).to_owned()).collect();
        let known = if known.is_empty() { "nothing".to_owned() } else { known.join(", ") };
        format!("unknown parameter {name:?}; expected one of: {known}")
    })
}

/// The text of a parameter as it would stand in a document.
fn as_json(kind: &Kind, form: Form, text: &str) -> String {
    let is_quoted = matches!(kind, Kind::String | Kind::Bytes | Kind::Enum(_)) || matches!(form, Form::Time { .. });
    if is_quoted { serde_json::Value::from(text).to_string() } else { text.to_owned() }
}

/// The members of an object, each there once.
fn object(text: &str) -> Read<Vec<(String, &str)>> {
    let members = members(text).ok_or("expected an object")?;
    let mut names: Vec<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    match names.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| format!("{:?} appears twice", pair[0])) {
        Some(why) => Err(why),
        None => Ok(members),
    }
}

fn message(text: &str, into: &mut DynamicMessage) -> Read<()> {
    let descriptor = into.descriptor();
    for (name, text) in object(text)? {
        // A response can be sent back as it is.
        if name == warnings::MEMBER && warnings::is_added_to(&descriptor) {
            serde_json::from_str::<Vec<String>>(text).map_err(|_| "warnings: expected a list of strings")?;
            continue;
        }
        let field = find(&descriptor, &name)?;
        if text == "null" {
            return Err(format!("{name}: null is not allowed: omit the field, or write \"\" for an empty string"));
        }
        if let Some(other) = field.containing_oneof().and_then(|one| one.fields().find(|other| into.has_field(other))) {
            return Err(format!("{name} and {} cannot be used together", json_mapping::name(&other)));
        }
        let value = value(&field, text).map_err(|why| format!("{name}: {why}"))?;
        into.set_field(&field, value);
    }
    Ok(())
}

fn value(field: &FieldDescriptor, text: &str) -> Read<Value> {
    let (kind, form) = (field.kind(), json_mapping::form(field));
    match &kind {
        Kind::Message(entry) if field.is_map() => {
            let most = JsonLimits { members: limits::items_max(field), ..limits::BATCH };
            most.check(text.as_bytes()).map_err(|excess| limits::refusal(&most, excess).to_string())?;
            let of = entry.map_entry_value_field().kind();
            let read = |(key, text): (String, &str)| Ok((MapKey::String(key), scalar(&of, form, text)?));
            object(text)?.into_iter().map(read).collect::<Read<HashMap<_, _>>>().map(Value::Map)
        }
        _ if field.is_list() => {
            let items = elements(text).ok_or("expected a list")?;
            if items.len() > ITEMS_MAX {
                return Err(format!("a list can have at most {ITEMS_MAX} items"));
            }
            items.into_iter().map(|text| scalar(&kind, form, text)).collect::<Read<Vec<_>>>().map(Value::List)
        }
        _ => scalar(&kind, form, text),
    }
}

/// `3.0` is a whole number in JSON, too: some languages write all numbers so.
fn whole(text: &str) -> &str {
    text.split_once('.').filter(|(_, rest)| rest.bytes().all(|digit| digit == b'0')).map_or(text, |(whole, _)| whole)
}

fn scalar(kind: &Kind, form: Form, text: &str) -> Read<Value> {
    let wanted = |what: &str| format!("expected {what}");
    let words = || serde_json::from_str::<String>(text).ok();
    match kind {
        Kind::Message(of) => inner(of, text).map(Value::Message),
        Kind::String => words().map(Value::String).ok_or_else(|| wanted("text")),
        Kind::Bool => text.parse().map(Value::Bool).map_err(|_| wanted("true or false")),
        Kind::Uint32 => whole(text).parse().map(Value::U32).map_err(|_| wanted("a whole number up to 4294967295")),
        Kind::Uint64 => match form {
            Form::Time { per_second } => words().and_then(|text| moment(&text, per_second)).map(Value::U64),
            _ => whole(text).parse().map(Value::U64).ok(),
        }
        .ok_or_else(|| wanted(if form == Form::Plain { "a whole number" } else { "a time such as 2026-12-31T23:59:59Z" })),
        Kind::Int32 => whole(text).parse().map(Value::I32).map_err(|_| wanted("a whole number")),
        Kind::Double => text.parse().map(Value::F64).map_err(|_| wanted("a number")),
        Kind::Bytes => bytes(form, text).map(|bytes| Value::Bytes(bytes.into())),
        Kind::Enum(of) => {
            let prefix = json_mapping::enum_prefix(of);
            let word = words().ok_or_else(|| wanted("a word"))?;
            let found = of.values().find(|value| json_mapping::enum_word(&prefix, value.name()) == word);
            let known = || of.values().map(|value| json_mapping::enum_word(&prefix, value.name())).collect::<Vec<_>>().join(", ");
            found.map(|value| Value::EnumNumber(value.number())).ok_or_else(|| format!("expected one of: {}", known()))
        }
        _ => Err("this field type is not supported in JSON".to_owned()),
    }
}

fn moment(text: &str, per_second: i64) -> Option<u64> {
    let moment: Timestamp = text.parse().ok()?;
    u64::try_from(moment.as_microsecond() / (1_000_000 / per_second)).ok()
}

fn bytes(form: Form, text: &str) -> Read<Vec<u8>> {
    if form == Form::Text {
        // A number or a list says too little of what is meant.
        return if text.starts_with(['"', '{']) { text_or_bytes(text) } else { Err("expected a string or an object".to_owned()) };
    }
    let words = serde_json::from_str::<String>(text).map_err(|_| "expected a string")?;
    match form {
        Form::Uuid => uuid::Uuid::try_parse(&words).map(|id| id.into_bytes().to_vec()).map_err(|_| "expected a UUID".to_owned()),
        Form::Hex => storage_crypto::hex::decode(&words).map_err(|_| "expected hexadecimal digits".to_owned()),
        _ => STANDARD.decode(&words).map_err(|_| "expected base64".to_owned()),
    }
}

fn inner(of: &MessageDescriptor, text: &str) -> Read<DynamicMessage> {
    let mut inner = DynamicMessage::new(of.clone());
    match of.full_name() {
        VALUE => secret(text, &mut inner)?,
        FIELDS => inner.set_field_by_name("json", fields(object(text)?)),
        name if BOXES.contains(&name) => {
            for only in of.fields() {
                inner.set_field(&only, value(&only, text)?);
            }
        }
        _ => message(text, &mut inner)?,
    }
    Ok(inner)
}

/// The value of a secret: an object is its fields, everything else the text that it is.
fn secret(text: &str, into: &mut DynamicMessage) -> Read<()> {
    match members(text) {
        Some(members) if !is_bytes(&members) => {
            let descriptor = into.descriptor();
            let kind = find(&descriptor, "fields")?.kind();
            let fields_of = kind.as_message().ok_or("fields must be an object")?;
            let mut inner = DynamicMessage::new(fields_of.clone());
            inner.set_field_by_name("json", fields(object(text)?));
            into.set_field_by_name("fields", Value::Message(inner));
        }
        _ => into.set_field_by_name("bytes", Value::Bytes(text_or_bytes(text)?.into())),
    }
    Ok(())
}

fn fields(members: Vec<(String, &str)>) -> Value {
    let fields = members.into_iter().map(|(name, text)| (MapKey::String(name), Value::String(compact(text))));
    Value::Map(fields.collect())
}

fn is_bytes(members: &[(String, &str)]) -> bool {
    matches!(members, [(name, text)] if name == BYTES && text.starts_with('"'))
}

fn text_or_bytes(text: &str) -> Read<Vec<u8>> {
    match members(text) {
        Some(members) if is_bytes(&members) => bytes(Form::Base64, members[0].1),
        None if text.starts_with('"') => Ok(serde_json::from_str::<String>(text).map_err(|_| "expected a string")?.into_bytes()),
        _ => Ok(compact(text).into_bytes()),
    }
}
