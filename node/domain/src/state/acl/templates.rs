//! Fills the templates of a pattern with the values of an entity.

use crate::areas::entities::{Alias, Entities, EntityId, Entry};
use crate::policy::acl::template::{Field, Owner, SERVICE_ACCOUNT_KEYS, parts};

/// Why a pattern could not be filled in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FillError {
    /// The token has no entity, or the entity lacks a value. The rule does not apply.
    Missing,
    /// A value contains `*`, `+` or `/`, and would change what the pattern matches.
    Wildcard,
}

/// The pattern with the values of this entity.
pub(super) fn fill(pattern: &str, entities: &Entities, entity: Option<EntityId>) -> Result<String, FillError> {
    let entity = entity.ok_or(FillError::Missing)?;
    let (start, parts) = parts(pattern).map_err(|_| FillError::Missing)?;
    let mut filled = start.to_owned();
    for (owner, field, after) in parts {
        let value = value(entities, entity, owner, field).filter(|value| !value.is_empty()).ok_or(FillError::Missing)?;
        if value.contains(['*', '+', '/']) {
            return Err(FillError::Wildcard);
        }
        filled.extend([value.as_str(), after]);
    }
    Ok(filled)
}

fn value(entities: &Entities, entity: EntityId, owner: Owner<'_>, field: Field<'_>) -> Option<String> {
    let groups = || entities.ancestor_groups(entity).into_iter().filter_map(|id| entities.entry(id));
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
    let at = SERVICE_ACCOUNT_KEYS.iter().position(|known| *known == key).filter(|_| alias.mount.starts_with("kubernetes_"))?;
    let subject = alias.principals.first()?.as_str().splitn(3, '/').nth(2)?;
    subject.strip_prefix("system:serviceaccount:")?.split(':').nth(at).map(str::to_owned)
}

fn uuid(id: EntityId) -> String {
    let hex = format!("{:032x}", u128::from_be_bytes(id.0));
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}
