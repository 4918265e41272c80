//! Parses JSON bodies and URL parameters into protobuf messages. Errors name the field, and never quote its value.

use super::json_mapping::{self, BASE64_KEY, FIELDS, Format, VALUE, WRAPPERS};
use super::raw_json::{compact, elements, has_lone_surrogate, members};
use super::warnings;
use crate::limits;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use node_services::request::json_limits::JsonLimits;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, ReflectMessage, Value};
use std::collections::HashMap;

type ParseResult<T> = Result<T, String>;

/// Parses a JSON document into a message.
///
/// # Errors
/// If the JSON is malformed or does not match the message's schema.
pub(crate) fn parse_document(text: &str, target: &mut DynamicMessage) -> ParseResult<()> {
    if let Err(error) = serde_json::from_str::<serde::de::IgnoredAny>(text) {
        return Err(format!("the body is not valid JSON: {error}"));
    }
    if has_lone_surrogate(text) {
        return Err("the body contains an unpaired surrogate, such as \\ud800: write binary data as {\"$base64\": …}".to_owned());
    }
    parse_message(text, target)
}

/// Sets a field from a URL parameter, such as `limit=10` or `custom[team]=payments`.
///
/// # Errors
/// If the field does not exist, or the value has the wrong type.
pub(super) fn set_parameter(message: &mut DynamicMessage, name: &str, text: &str) -> ParseResult<()> {
    let (name, key) = match name.strip_suffix(']').and_then(|name| name.split_once('[')) {
        Some((name, key)) => (name, Some(key)),
        None => (name, None),
    };
    let field = find_field(&message.descriptor(), name)?;
    let value =
        |kind: &Kind| parse_single(kind, json_mapping::format(&field), &as_json(kind, json_mapping::format(&field), text));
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

/// Finds a field by its JSON name.
pub(super) fn find_field(message: &MessageDescriptor, name: &str) -> ParseResult<FieldDescriptor> {
    message.fields().find(|field| json_mapping::name(field) == name).ok_or_else(|| {
        let known: Vec<String> = message.fields().map(|field| json_mapping::name(&field).to_owned()).collect();
        let known = if known.is_empty() { "nothing".to_owned() } else { known.join(", ") };
        format!("unknown parameter {name:?}; expected one of: {known}")
    })
}

/// Converts a parameter to JSON text, quoting it if the field is a string in JSON.
fn as_json(kind: &Kind, format: Format, text: &str) -> String {
    let is_quoted = matches!(kind, Kind::String | Kind::Bytes | Kind::Enum(_)) || matches!(format, Format::Time { .. });
    if is_quoted { serde_json::Value::from(text).to_string() } else { text.to_owned() }
}

/// Returns the members of an object, rejecting duplicate names.
fn parse_object(text: &str) -> ParseResult<Vec<(String, &str)>> {
    let members = members(text).ok_or("expected an object")?;
    let mut names: Vec<&str> = members.iter().map(|(name, _)| name.as_str()).collect();
    names.sort_unstable();
    match names.windows(2).find(|pair| pair[0] == pair[1]).map(|pair| format!("{:?} appears twice", pair[0])) {
        Some(why) => Err(why),
        None => Ok(members),
    }
}

fn parse_message(text: &str, target: &mut DynamicMessage) -> ParseResult<()> {
    let descriptor = target.descriptor();
    for (name, text) in parse_object(text)? {
        // Accept `warnings`, so that a response can be sent back unchanged.
        if name == warnings::MEMBER && warnings::is_added_to(&descriptor) {
            serde_json::from_str::<Vec<String>>(text).map_err(|_| "warnings: expected a list of strings")?;
            continue;
        }
        let field = find_field(&descriptor, &name)?;
        if text == "null" {
            return Err(format!("{name}: null is not allowed: omit the field, or write \"\" for an empty string"));
        }
        if let Some(other) = field.containing_oneof().and_then(|oneof| oneof.fields().find(|other| target.has_field(other))) {
            return Err(format!("{name} and {} cannot be used together", json_mapping::name(&other)));
        }
        let value = parse_field(&field, text).map_err(|why| format!("{name}: {why}"))?;
        target.set_field(&field, value);
    }
    Ok(())
}

fn parse_field(field: &FieldDescriptor, text: &str) -> ParseResult<Value> {
    let kind = field.kind();
    let format = json_mapping::format(field);
    match &kind {
        Kind::Message(entry) if field.is_map() => {
            let map_limits = JsonLimits { members: limits::items_max(field), ..limits::BATCH };
            map_limits.check(text.as_bytes()).map_err(|excess| limits::refusal(&map_limits, excess).to_string())?;
            let value_kind = entry.map_entry_value_field().kind();
            let parse_entry = |(key, text): (String, &str)| Ok((MapKey::String(key), parse_single(&value_kind, format, text)?));
            parse_object(text)?.into_iter().map(parse_entry).collect::<ParseResult<HashMap<_, _>>>().map(Value::Map)
        }
        _ if field.is_list() => {
            let items = elements(text).ok_or("expected a list")?;
            // A parsed item can take a hundred times the memory of its text.
            let items_max = limits::items_max(field);
            if items.len() > items_max {
                return Err(format!("a list can have at most {items_max} items"));
            }
            items.into_iter().map(|text| parse_single(&kind, format, text)).collect::<ParseResult<Vec<_>>>().map(Value::List)
        }
        _ => parse_single(&kind, format, text),
    }
}

/// Accepts `3.0` as an integer, because some languages write all numbers that way.
fn strip_zero_fraction(text: &str) -> &str {
    text.split_once('.').filter(|(_, rest)| rest.bytes().all(|digit| digit == b'0')).map_or(text, |(integer, _)| integer)
}

fn parse_single(kind: &Kind, format: Format, text: &str) -> ParseResult<Value> {
    let expected = |what: &str| format!("expected {what}");
    let string = || serde_json::from_str::<String>(text).ok();
    match kind {
        Kind::Message(descriptor) => parse_nested(descriptor, text).map(Value::Message),
        Kind::String => string().map(Value::String).ok_or_else(|| expected("text")),
        Kind::Bool => text.parse().map(Value::Bool).map_err(|_| expected("true or false")),
        Kind::Uint32 => {
            strip_zero_fraction(text).parse().map(Value::U32).map_err(|_| expected("a whole number up to 4294967295"))
        }
        Kind::Uint64 => match format {
            Format::Time { per_second } => string().and_then(|text| parse_timestamp(&text, per_second)).map(Value::U64),
            _ => strip_zero_fraction(text).parse().map(Value::U64).ok(),
        }
        .ok_or_else(|| expected(if format == Format::Plain { "a whole number" } else { "a time such as 2026-12-31T23:59:59Z" })),
        Kind::Int32 => strip_zero_fraction(text).parse().map(Value::I32).map_err(|_| expected("a whole number")),
        Kind::Double => text.parse().map(Value::F64).map_err(|_| expected("a number")),
        Kind::Bytes => parse_bytes(format, text).map(|bytes| Value::Bytes(bytes.into())),
        Kind::Enum(descriptor) => {
            let prefix = json_mapping::enum_prefix(descriptor);
            let word = string().ok_or_else(|| expected("a word"))?;
            let found = descriptor.values().find(|value| json_mapping::enum_name(&prefix, value.name()) == word);
            let known =
                || descriptor.values().map(|value| json_mapping::enum_name(&prefix, value.name())).collect::<Vec<_>>().join(", ");
            found.map(|value| Value::EnumNumber(value.number())).ok_or_else(|| format!("expected one of: {}", known()))
        }
        _ => Err("this field type is not supported in JSON".to_owned()),
    }
}

fn parse_timestamp(text: &str, per_second: i64) -> Option<u64> {
    let timestamp: Timestamp = text.parse().ok()?;
    u64::try_from(timestamp.as_microsecond() / (1_000_000 / per_second)).ok()
}

fn parse_bytes(format: Format, text: &str) -> ParseResult<Vec<u8>> {
    if format == Format::Text {
        // A number or a list would be ambiguous.
        return if text.starts_with(['"', '{']) { text_or_bytes(text) } else { Err("expected a string or an object".to_owned()) };
    }
    let string = serde_json::from_str::<String>(text).map_err(|_| "expected a string")?;
    match format {
        Format::Uuid => {
            uuid::Uuid::try_parse(&string).map(|id| id.into_bytes().to_vec()).map_err(|_| "expected a UUID".to_owned())
        }
        Format::Hex => storage_crypto::hex::decode(&string).map_err(|_| "expected hexadecimal digits".to_owned()),
        _ => STANDARD.decode(&string).map_err(|_| "expected base64".to_owned()),
    }
}

fn parse_nested(descriptor: &MessageDescriptor, text: &str) -> ParseResult<DynamicMessage> {
    let mut inner = DynamicMessage::new(descriptor.clone());
    match descriptor.full_name() {
        VALUE => parse_secret_value(text, &mut inner)?,
        FIELDS => inner.set_field_by_name("json", field_map(parse_object(text)?)),
        name if WRAPPERS.contains(&name) => {
            for field in descriptor.fields() {
                inner.set_field(&field, parse_field(&field, text)?);
            }
        }
        _ => parse_message(text, &mut inner)?,
    }
    Ok(inner)
}

/// Parses a secret value. An object other than a `$base64` wrapper becomes a structured value, and anything else becomes bytes.
fn parse_secret_value(text: &str, target: &mut DynamicMessage) -> ParseResult<()> {
    match members(text) {
        Some(members) if !is_base64_wrapper(&members) => {
            let descriptor = target.descriptor();
            let kind = find_field(&descriptor, "fields")?.kind();
            let fields_type = kind.as_message().ok_or("fields must be an object")?;
            let mut inner = DynamicMessage::new(fields_type.clone());
            inner.set_field_by_name("json", field_map(parse_object(text)?));
            target.set_field_by_name("fields", Value::Message(inner));
        }
        _ => target.set_field_by_name("bytes", Value::Bytes(text_or_bytes(text)?.into())),
    }
    Ok(())
}

fn field_map(members: Vec<(String, &str)>) -> Value {
    let fields = members.into_iter().map(|(name, text)| (MapKey::String(name), Value::String(compact(text))));
    Value::Map(fields.collect())
}

fn is_base64_wrapper(members: &[(String, &str)]) -> bool {
    matches!(members, [(name, text)] if name == BASE64_KEY && text.starts_with('"'))
}

fn text_or_bytes(text: &str) -> ParseResult<Vec<u8>> {
    match members(text) {
        Some(members) if is_base64_wrapper(&members) => parse_bytes(Format::Base64, members[0].1),
        None if text.starts_with('"') => Ok(serde_json::from_str::<String>(text).map_err(|_| "expected a string")?.into_bytes()),
        _ => Ok(compact(text).into_bytes()),
    }
}
