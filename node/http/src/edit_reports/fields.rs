//! An object as a flat list of fields, such as `grants.networks`, each with its values as text.

use crate::descriptors;
use node_services::request::StoredObject;
use prost_reflect::{DynamicMessage, FieldDescriptor, ReflectMessage, Value};
use proto::v1;
use std::collections::BTreeMap;

/// Fields that the server sets, and conditions of a request. They are not compared, copied or updated.
const NOT_SETTINGS: [&str; 13] = [
    "id",
    "index",
    "version",
    "created_at_ms",
    "updated_at_ms",
    "updated_by",
    "owner",
    "owner_state",
    "is_paused",
    "warning",
    "warnings",
    "expect",
    "if_version",
];

/// A field that is not empty.
#[derive(Default)]
pub(crate) struct Field {
    pub(crate) items: Vec<String>,
    pub(crate) is_list: bool,
    pub(crate) number: u64,
}

pub(crate) fn decode(stored: StoredObject) -> Option<DynamicMessage> {
    DynamicMessage::decode(descriptors::message(stored.message_name)?, stored.bytes.as_slice()).ok()
}

pub(crate) fn is_setting(field: &FieldDescriptor) -> bool {
    !NOT_SETTINGS.contains(&field.name())
}

pub(crate) fn flatten(message: &DynamicMessage) -> BTreeMap<String, Field> {
    let mut all = BTreeMap::new();
    for (field, value) in message.fields().filter(|(field, _)| is_setting(field)) {
        let name = field.name();
        let single = |value: &Value| {
            let number = value.as_u64().or(value.as_u32().map(u64::from)).unwrap_or(0);
            Field { items: vec![text(name, value)], is_list: false, number }
        };
        match value {
            Value::Message(inner) if inner.descriptor().fields().len() > 0 => {
                all.extend(flatten(inner).into_iter().map(|(path, field)| (format!("{name}.{path}"), field)));
            }
            Value::Map(entries) => {
                all.extend(
                    entries.iter().map(|(key, value)| (format!("{name}.{}", key.as_str().unwrap_or_default()), single(value))),
                );
            }
            Value::List(items) => {
                let items = items.iter().map(|item| text(name, item)).collect();
                all.insert(name.to_owned(), Field { items, is_list: true, number: 0 });
            }
            value => drop(all.insert(name.to_owned(), single(value))),
        }
    }
    all
}

/// Formats one value of the field `name`. Equivalent values produce the same text.
pub(crate) fn text(name: &str, value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(flag) => flag.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(ms) if name.contains("_ms") && *ms > 0 => proto_time::duration::exact(*ms),
        Value::U64(number) => number.to_string(),
        Value::Message(rule) if rule.descriptor().name() == "Rule" => {
            let v1::Rule { environment, path, mut capabilities, deny, conditions } = rule.transcode_to().unwrap_or_default();
            capabilities.sort();
            let conditions = conditions.map(conditions_text).unwrap_or_default();
            let effect = if deny { "deny" } else { "allow" };
            let when = if conditions.is_empty() { "" } else { " when " };
            format!("{effect} {environment}:{path}:{}{when}{conditions}", capabilities.join(","))
        }
        Value::Message(marker) if marker.descriptor().fields().len() == 0 => "true".to_owned(),
        Value::Message(inner) => format_pairs(inner),
        other => format!("{other:?}"),
    }
}

/// Formats conditions in command-line syntax.
fn conditions_text(v1::Conditions { addresses, hours, mfa, token_age_ms_max }: v1::Conditions) -> String {
    let mut words = Vec::from_iter(mfa.then(|| "mfa".to_owned()));
    words.extend(addresses.iter().map(|network| format!("address={network}")));
    words.extend((!hours.is_empty()).then(|| format!("hours={hours}")));
    words.extend((token_age_ms_max > 0).then(|| format!("token-age={}", proto_time::duration::exact(token_age_ms_max))));
    words.join(",")
}

fn format_pairs(message: &DynamicMessage) -> String {
    let mut fields = flatten(message);
    let name = fields.remove("name").map(|name| name.items.concat());
    let others = fields.iter().map(|(path, field)| format!("{path}={}", field.items.join(",")));
    name.into_iter().chain(others).collect::<Vec<_>>().join(" ")
}
