//! Builds the request that writes a stored object back with some fields changed.

use crate::edit_reports::{fields, schema::Schema};
use crate::rest::from_json;
use node_domain::Rejection;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, ReflectMessage, Value};
use proto::v1;
use std::collections::BTreeSet;

/// Maximum total number of values in the updates of one request.
const VALUES_MAX: usize = 4096;

/// Why one update cannot be made. No variant quotes a value that could be a credential.
#[derive(Debug, thiserror::Error)]
enum UpdateError {
    #[error("there is no such field; expected one of: {0}")]
    UnknownField(String),
    #[error("it identifies the object, and cannot be changed")]
    Key,
    #[error("the action must be set or unset, or for a list add or remove")]
    Action,
    #[error("expected {0}")]
    Value(&'static str),
    #[error("{0}")]
    Json(String),
    #[error("it does not contain {item}; it has: {present}")]
    NoSuchItem { item: String, present: String },
    #[error("it is not set")]
    NoSuchEntry,
    #[error("this kind of object cannot clear it: set another value")]
    NotClearable,
}

/// Fills `request`, which initially has only the object's key, from the stored settings and `updates`.
pub(super) fn merge(
    schema: &Schema,
    stored: &DynamicMessage,
    updates: &[v1::FieldUpdate],
    request: &mut DynamicMessage,
) -> Result<(), Rejection> {
    if updates.is_empty() || updates.iter().map(|update| update.values.len()).sum::<usize>() > VALUES_MAX {
        return Err(Rejection::invalid(format!("an update needs at least one field, and has at most {VALUES_MAX} values")));
    }
    let body = schema.body_mut(request);
    let is_updated = |name: &str| updates.iter().any(|update| top_field(update) == name);
    for (field, value) in stored.fields().filter(|(field, _)| fields::is_setting(field) && !schema.key.contains(&field.name())) {
        if let Some(target) =
            body.descriptor().get_field_by_name(field.name()).filter(|target| !schema.is_partial || is_updated(target.name()))
        {
            body.try_set_field(&target, value.clone())
                .map_err(|_| Rejection::NodeFault(format!("cannot copy {}", target.name())))?;
        }
    }
    for update in updates {
        apply(schema, body, update).map_err(|error| Rejection::invalid(format!("{:.100}: {error}", update.field)))?;
    }
    check_credentials(schema, stored, body, updates)
}

fn top_field(update: &v1::FieldUpdate) -> &str {
    update.field.split('.').next().unwrap_or_default()
}

fn apply(schema: &Schema, body: &mut DynamicMessage, update: &v1::FieldUpdate) -> Result<(), UpdateError> {
    if schema.key.contains(&top_field(update)) {
        return Err(UpdateError::Key);
    }
    change(body, &update.field, update)?;
    // The method would treat the empty field as omitted.
    if schema.is_partial && !body.has_field_by_name(top_field(update)) { Err(UpdateError::NotClearable) } else { Ok(()) }
}

fn change(message: &mut DynamicMessage, path: &str, update: &v1::FieldUpdate) -> Result<(), UpdateError> {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let descriptor = message.descriptor();
    let unknown = || {
        let names: Vec<_> = descriptor.fields().filter(fields::is_setting).map(|field| field.name().to_owned()).collect();
        UpdateError::UnknownField(names.join(", "))
    };
    let field = descriptor.get_field_by_name(name).filter(fields::is_setting).ok_or_else(unknown)?;
    let action = if update.action.is_empty() { Some(v1::FieldAction::Set) } else { update.action() };
    if action == Some(v1::FieldAction::Unset) && !update.values.is_empty() {
        return Err(UpdateError::Value("no value with unset"));
    }
    let single_value = || match update.values.as_slice() {
        [value] => Ok(value),
        _ => Err(UpdateError::Value("exactly one value")),
    };
    if action == Some(v1::FieldAction::Unset) && rest.is_empty() {
        message.clear_field(&field);
        return Ok(());
    }
    let key = || MapKey::String(rest.to_owned());
    match (message.get_field_mut(&field), rest, action) {
        (Value::Map(_), "", _) => return Err(UpdateError::Value("the name of an entry after a dot")),
        (Value::Map(entries), _, Some(v1::FieldAction::Set)) => {
            drop(entries.insert(key(), Value::String(single_value()?.clone())))
        }
        (Value::Map(entries), _, Some(v1::FieldAction::Unset)) => drop(entries.remove(&key()).ok_or(UpdateError::NoSuchEntry)?),
        (Value::List(items), "", _) => change_list(items, &field, action, &update.values)?,
        (value, "", Some(v1::FieldAction::Set)) => *value = parse(&field, single_value()?)?,
        (Value::Map(_), ..) | (_, "", _) => return Err(UpdateError::Action),
        (Value::Message(inner), ..) => change(inner, rest, update)?,
        _ => return Err(unknown()),
    }
    Ok(())
}

fn change_list(
    items: &mut Vec<Value>,
    field: &FieldDescriptor,
    action: Option<v1::FieldAction>,
    values: &[String],
) -> Result<(), UpdateError> {
    let given = values.iter().map(|text| parse(field, text)).collect::<Result<Vec<_>, _>>()?;
    let present: Vec<String> = items.iter().map(identity).collect();
    let position = |item: &Value| {
        let wanted = identity(item);
        present.iter().position(|known| *known == wanted)
    };
    // An item that is given by its name alone keeps its other fields, as an approver keeps their keys.
    let complete = |item: &Value| match position(item) {
        Some(at) if fields::text("", item) == present[at] => items[at].clone(),
        _ => item.clone(),
    };
    let given: Vec<Value> = given.iter().map(complete).collect();
    match action {
        Some(v1::FieldAction::Set) => *items = given,
        Some(v1::FieldAction::Add) => {
            for item in given {
                match position(&item) {
                    Some(at) => items[at] = item,
                    None => items.push(item),
                }
            }
        }
        Some(v1::FieldAction::Remove) => {
            let mut removed = BTreeSet::new();
            for item in &given {
                // A rule can be named without its conditions.
                let conditional = format!("{} when ", identity(item));
                let mut similar = present.iter().filter(|known| item.as_message().is_some() && known.starts_with(&conditional));
                let found = position(item).map(|at| &present[at]).or_else(|| similar.next().filter(|_| similar.next().is_none()));
                let listed = || if present.is_empty() { "nothing".to_owned() } else { present.join("; ") };
                removed.insert(found.ok_or_else(|| UpdateError::NoSuchItem { item: identity(item), present: listed() })?.clone());
            }
            items.retain(|item| !removed.contains(&identity(item)));
        }
        _ => return Err(UpdateError::Action),
    }
    Ok(())
}

/// Returns the key by which list items are compared: the item's name if it has one, otherwise its text.
fn identity(item: &Value) -> String {
    let name = item.as_message().and_then(|message| message.get_field_by_name("name"));
    fields::text("", name.as_deref().unwrap_or(item))
}

fn parse(field: &FieldDescriptor, text: &str) -> Result<Value, UpdateError> {
    match field.kind() {
        Kind::String => Ok(Value::String(text.to_owned())),
        Kind::Bool => text.parse().map(Value::Bool).map_err(|_| UpdateError::Value("true or false")),
        Kind::Uint32 => text.parse().map(Value::U32).map_err(|_| UpdateError::Value("a whole number")),
        Kind::Uint64 => text.parse().map(Value::U64).map_err(|_| UpdateError::Value("a whole number")),
        Kind::Message(descriptor) => {
            let mut message = DynamicMessage::new(descriptor);
            from_json::parse_document(text, &mut message).map_err(UpdateError::Json)?;
            Ok(Value::Message(message))
        }
        _ => Err(UpdateError::Value("a field of another type")),
    }
}

/// Refuses to send a stored credential to a new address, because that would be a way to read it.
fn check_credentials(
    schema: &Schema,
    stored: &DynamicMessage,
    merged: &DynamicMessage,
    updates: &[v1::FieldUpdate],
) -> Result<(), Rejection> {
    let old = fields::flatten(stored);
    let new = fields::flatten(merged);
    let has_changed = |path: &str| old.get(path).map(|field| &field.items) != new.get(path).map(|field| &field.items);
    let is_given =
        |path: &str| updates.iter().any(|update| update.field == path || path.starts_with(&format!("{}.", update.field)));
    let kept = schema.credentials.iter().find(|path| new.contains_key(**path) && !is_given(path));
    match schema.destinations.iter().find(|path| has_changed(path)).zip(kept) {
        Some((destination, credential)) => Err(Rejection::invalid(format!(
            "{destination} changes, and the stored {credential} is not sent to a new address: give it again, or unset it"
        ))),
        None => Ok(()),
    }
}
