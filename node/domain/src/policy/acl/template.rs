//! Templates in patterns, such as `{{identity.entity.name}}`.

use crate::areas::entities::{Alias, Entities, EntityId, Entry};

/// The alias metadata that follows from the subject of a Kubernetes login, `system:serviceaccount:NAMESPACE:NAME`.
const OF_SERVICE_ACCOUNT: [&str; 2] = ["service_account_namespace", "service_account_name"];

/// Why a pattern could not be filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Unfilled {
    /// The token has no entity, or the entity lacks a value. The rule does not apply.
    Missing,
    /// A value contains `*`, `+` or `/`, and would change what the pattern matches.
    Wildcard,
}

#[derive(Clone, Copy)]
enum Owner<'a> {
    Entity,
    /// The entity's alias at the mount with this accessor.
    Alias(&'a str),
    GroupById(&'a str),
    GroupByName(&'a str),
}

#[derive(Clone, Copy)]
enum Field<'a> {
    Id,
    Name,
    Metadata(&'a str),
    /// What an auth method reported at login.
    LoginMetadata(&'a str),
}

/// Whether the pattern contains a template.
#[must_use]
pub fn is_template(pattern: &str) -> bool {
    pattern.contains("{{")
}

pub(super) fn check(pattern: &str) -> Result<(), String> {
    if is_template(pattern) { parts(pattern).map(drop) } else { Ok(()) }
}

pub(super) fn is_never_filled(pattern: &str) -> bool {
    let is_unknown = |field: &Field<'_>| matches!(field, Field::LoginMetadata(key) if !OF_SERVICE_ACCOUNT.contains(key));
    parts(pattern).is_ok_and(|(_, parts)| parts.iter().any(|(_, field, _)| is_unknown(field)))
}

/// The pattern with the values of this entity.
pub(super) fn fill(pattern: &str, entities: &Entities, entity: Option<EntityId>) -> Result<String, Unfilled> {
    let entity = entity.ok_or(Unfilled::Missing)?;
    let (start, parts) = parts(pattern).map_err(|_| Unfilled::Missing)?;
    let mut filled = start.to_owned();
    for (owner, field, after) in parts {
        let value = value(entities, entity, owner, field).filter(|value| !value.is_empty()).ok_or(Unfilled::Missing)?;
        if value.contains(['*', '+', '/']) {
            return Err(Unfilled::Wildcard);
        }
        filled.extend([value.as_str(), after]);
    }
    Ok(filled)
}

/// A template, with the text up to the next one.
type Part<'a> = (Owner<'a>, Field<'a>, &'a str);

/// The text before the first template, and each template.
fn parts(pattern: &str) -> Result<(&str, Vec<Part<'_>>), String> {
    let unbalanced = || "unbalanced templating characters".to_owned();
    let mut pieces = pattern.split("{{");
    let start = pieces.next().filter(|start| !start.contains("}}")).ok_or_else(unbalanced)?;
    let parts = pieces.map(|piece| {
        let (name, after) = piece.split_once("}}").filter(|(_, after)| !after.contains("}}")).ok_or_else(unbalanced)?;
        let (owner, field) = parameter(name.trim()).ok_or_else(|| format!("unknown template parameter {name:?}"))?;
        Ok((owner, field, after))
    });
    Ok((start, parts.collect::<Result<_, String>>()?))
}

fn parameter(name: &str) -> Option<(Owner<'_>, Field<'_>)> {
    let keyed = |start: &str| name.strip_prefix(start)?.split_once('.');
    let (owner, rest) = keyed("identity.entity.aliases.")
        .map(|(mount, rest)| (Owner::Alias(mount), rest))
        .or_else(|| keyed("identity.groups.ids.").map(|(id, rest)| (Owner::GroupById(id), rest)))
        .or_else(|| keyed("identity.groups.names.").map(|(group, rest)| (Owner::GroupByName(group), rest)))
        .or_else(|| Some((Owner::Entity, name.strip_prefix("identity.entity.")?)))?;
    let field = match (owner, rest.split_once('.')) {
        (_, None) if rest == "id" => Field::Id,
        (_, None) if rest == "name" => Field::Name,
        (Owner::Alias(_), Some(("metadata", key))) => Field::LoginMetadata(key),
        (Owner::Alias(_), Some(("custom_metadata", key))) | (_, Some(("metadata", key))) => Field::Metadata(key),
        _ => return None,
    };
    Some((owner, field))
}

fn value(entities: &Entities, entity: EntityId, owner: Owner<'_>, field: Field<'_>) -> Option<String> {
    let groups = || entities.groups_above(entity).into_iter().filter_map(|id| entities.entry(id));
    let entry: &Entry = match owner {
        Owner::Entity => entities.entry(entity)?,
        Owner::Alias(mount) => entities.aliases_of(entity).find(|(_, alias)| alias.mount == mount)?.0,
        Owner::GroupById(id) => groups().find(|group| uuid(group.id) == id)?,
        Owner::GroupByName(name) => groups().find(|group| group.name() == name)?,
    };
    match field {
        Field::Id => Some(uuid(entry.id)),
        Field::Name => Some(entry.name().to_owned()),
        Field::Metadata(key) => entry.metadata().get(key).cloned(),
        Field::LoginMetadata(key) => service_account(entry.alias()?, key),
    }
}

fn service_account(alias: &Alias, key: &str) -> Option<String> {
    let at = OF_SERVICE_ACCOUNT.iter().position(|known| *known == key).filter(|_| alias.mount.starts_with("kubernetes_"))?;
    let subject = alias.principals.first()?.as_str().splitn(3, '/').nth(2)?;
    subject.strip_prefix("system:serviceaccount:")?.split(':').nth(at).map(str::to_owned)
}

fn uuid(id: EntityId) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(id.0));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
