//! Templates for additional claims: JSON objects with placeholders such as `{{identity.entity.name}}`.

use crate::vault::identity::context::format_id;
use crate::vault::times;
use node_domain::areas::entities::{Entities, Entry};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// Claims that a template must not set.
const RESERVED: [&str; 10] = ["iat", "aud", "exp", "iss", "sub", "namespace", "nonce", "auth_time", "at_hash", "c_hash"];

/// Validates an identity token template.
///
/// # Errors
/// If the template is malformed or sets a reserved claim.
pub fn check(template: &str) -> Result<(), String> {
    let claims = render(template, &Entities::default(), None, 0)?;
    match claims.keys().find(|name| RESERVED.contains(&name.as_str())) {
        Some(name) => Err(format!("top level key {name:?} not allowed. Restricted keys: {}", RESERVED.join(", "))),
        None => Ok(()),
    }
}

/// Renders the claims for an entity. Without one, entity placeholders get empty values.
///
/// # Errors
/// If the template is invalid. The message is meant for its author.
pub(super) fn render(
    template: &str,
    entities: &Entities,
    entity: Option<&Entry>,
    now: u64,
) -> Result<Map<String, Value>, String> {
    if template.is_empty() {
        return Ok(Map::new());
    }
    let unbalanced = || "error parsing template: unbalanced templating characters".to_owned();
    let mut parts = template.split("{{");
    let mut text = parts.next().unwrap_or_default().to_owned();
    if text.contains("}}") {
        return Err(unbalanced());
    }
    for part in parts {
        let (name, rest) = part.split_once("}}").filter(|(_, rest)| !rest.contains("}}")).ok_or_else(unbalanced)?;
        let value = resolve(name.trim(), entities, entity, now);
        text += &value.ok_or_else(|| format!("error parsing template: there is no {}", name.trim()))?.to_string();
        text += rest;
    }
    serde_json::from_str(&text).map_err(|error| {
        let line = error.line();
        let column = error.column();
        format!("error parsing template JSON: expected an object (line {line}, column {column} after substitution)")
    })
}

/// Resolves a placeholder. Returns `None` if it is unknown.
fn resolve(name: &str, entities: &Entities, entity: Option<&Entry>, now: u64) -> Option<Value> {
    if let Some(offset) = name.strip_prefix("time.now") {
        return resolve_time(offset, now);
    }
    let name = name.strip_prefix("identity.entity.")?;
    match name.strip_prefix("aliases.") {
        Some(name) => resolve_alias(name, entities, entity),
        None => resolve_entity(name, entities, entity),
    }
}

/// Returns `now` in seconds, with an optional offset (`.plus.1h`, `.minus.1h`).
fn resolve_time(offset: &str, now: u64) -> Option<Value> {
    let seconds = |span: &str| times::parse_ms(span).and_then(|ms| u64::try_from(ms / 1000).ok());
    match (offset, offset.strip_prefix(".plus."), offset.strip_prefix(".minus.")) {
        ("", ..) => Some(now.into()),
        (_, Some(span), _) => Some(now.saturating_add(seconds(span)?).into()),
        (_, _, Some(span)) => Some(now.saturating_sub(seconds(span)?).into()),
        _ => None,
    }
}

fn resolve_entity(name: &str, entities: &Entities, entity: Option<&Entry>) -> Option<Value> {
    let groups = || entity.map(|entity| entities.ancestor_groups(entity.id)).unwrap_or_default();
    match name {
        "id" => Some(entity.map(|entity| format_id(entity.id)).unwrap_or_default().into()),
        "name" => Some(entity.map_or("", |entity| entity.name()).into()),
        "groups.ids" => Some(groups().into_iter().map(format_id).collect::<Vec<_>>().into()),
        "groups.names" => Some(json!(groups().iter().filter_map(|id| Some(entities.entry(*id)?.name())).collect::<Vec<_>>())),
        _ => resolve_metadata(name, "metadata", entity.and_then(|entry| entry.entity()).map(|entity| &entity.metadata)),
    }
}

/// Resolves placeholders such as `ACCESSOR.name` from the entity's alias at the mount with that accessor.
fn resolve_alias(name: &str, entities: &Entities, entity: Option<&Entry>) -> Option<Value> {
    let (mount, field) = name.split_once('.')?;
    let mut aliases = entity.into_iter().flat_map(|entity| entities.aliases_of(entity.id));
    let alias = aliases.find(|(_, alias)| alias.mount == mount);
    match field {
        "id" => Some(alias.map(|(entry, _)| format_id(entry.id)).unwrap_or_default().into()),
        "name" => Some(alias.map_or("", |(_, alias)| &alias.name).into()),
        // Aliases have only custom metadata.
        _ => resolve_metadata(field, "custom_metadata", alias.map(|(_, alias)| &alias.metadata))
            .or_else(|| resolve_metadata(field, "metadata", None)),
    }
}

/// Resolves `prefix` to the whole metadata map, and `prefix.KEY` to one value, which is empty if it is missing.
fn resolve_metadata(name: &str, prefix: &str, metadata: Option<&BTreeMap<String, String>>) -> Option<Value> {
    match name.strip_prefix(prefix)? {
        "" => Some(metadata.map_or(json!({}), |map| json!(map))),
        rest => {
            let key = rest.strip_prefix('.')?;
            Some(metadata.and_then(|map| map.get(key)).map_or("", String::as_str).into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::areas::entities::{Entity, EntityId, EntryBody};

    #[test]
    fn a_template_says_what_is_known_of_the_entity() {
        let metadata = [("team".to_owned(), "shop \"1\"".to_owned())].into();
        let entity =
            Entry::new(EntityId([7; 16]), EntryBody::Entity(Entity { name: "ana".into(), metadata, ..Entity::default() }));
        let template = r#"{"who": {{identity.entity.name}}, "team": {{ identity.entity.metadata.team }}, "city": {{identity.entity.metadata.city}},
                           "groups": {{identity.entity.groups.names}}, "nbf": {{time.now.minus.1m}}}"#;
        let claims = render(template, &Entities::default(), Some(&entity), 100).unwrap();
        assert_eq!(Value::Object(claims), json!({ "who": "ana", "team": "shop \"1\"", "city": "", "groups": [], "nbf": 40 }));
    }

    #[test]
    fn a_template_that_could_not_be_signed_is_refused() {
        for (template, why) in [
            ("{", "expected an object"),
            ("[]", "expected an object"),
            (r#"{"a": {{identity.entity.name}"#, "unbalanced"),
            (r#"{"a": {{identity.entity.shoe}}}"#, "there is no identity.entity.shoe"),
            (r#"{"sub": "root"}"#, "\"sub\" not allowed"),
        ] {
            let refused = check(template).unwrap_err();
            assert!(refused.contains(why), "{template}: {refused}");
        }
        assert_eq!(check(""), Ok(()));
    }
}
