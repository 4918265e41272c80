//! Entities, groups and aliases as Vault tells them.

use super::context::{Book, shown};
use super::scope::Scope;
use crate::vault::mounts::accessor;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::times::moment;
use node_domain::areas::entities::{Alias, Entities, Entity, EntityId, Entry, Group};
use node_domain::operation::Operation;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The auth mounts of a namespace.
pub(super) struct Mounts {
    /// Type and stored path, by accessor.
    known: BTreeMap<String, (String, String)>,
    pub(super) scope: Scope,
}

impl Mounts {
    pub(super) fn of(book: &Book<'_>) -> Mounts {
        let own = book.vault.logins().into_iter().filter(|(path, _)| book.scope.strip(path).is_some());
        let known = own.map(|(path, about)| {
            let kind = about.get("type").cloned().unwrap_or_default();
            (accessor(&kind, &format!("auth/{path}/")), (kind, path))
        });
        Mounts { known: known.collect(), scope: book.scope.clone() }
    }

    pub(super) fn has(&self, accessor: &str) -> bool {
        self.known.contains_key(accessor)
    }

    /// Type, and path below `auth/`.
    pub(super) fn find(&self, accessor: &str) -> Option<(&str, &str)> {
        let (kind, path) = self.known.get(accessor)?;
        Some((kind, path))
    }

    fn add_to(&self, shown: &mut Value, accessor: &str) {
        if let Some((kind, path)) = self.known.get(accessor) {
            shown["mount_type"] = kind.as_str().into();
            shown["mount_path"] = format!("auth/{}/", self.scope.local(path)).into();
        }
    }
}

fn ids(ids: impl IntoIterator<Item = EntityId>) -> Vec<String> {
    ids.into_iter().map(shown).collect()
}

/// None at all is null, as in Vault.
fn or_null(ids: Vec<String>) -> Value {
    if ids.is_empty() { Value::Null } else { ids.into() }
}

fn texts(metadata: &BTreeMap<String, String>) -> Value {
    if metadata.is_empty() { Value::Null } else { json!(metadata) }
}

fn with_times(mut shown: Value, entry: &Entry) -> Value {
    shown["id"] = self::shown(entry.id).into();
    shown["creation_time"] = moment(Some(entry.created)).into();
    shown["last_update_time"] = moment(Some(entry.updated)).into();
    shown
}

/// An entry that is read by itself says to which namespace it belongs.
pub(super) fn by_itself(mut shown: Value) -> Value {
    shown["namespace_id"] = "root".into();
    shown
}

pub(super) fn entity(known: &Entities, mounts: &Mounts, entry: &Entry, entity: &Entity) -> Value {
    let aliases = known.aliases_of(entry.id).map(|(entry, found)| alias(mounts, entry, found));
    let direct = ids(known.groups_of(entry.id).map(|(group, _)| group.id));
    let all = ids(known.groups_above(entry.id));
    let shown = json!({
        "name": mounts.scope.local(&entity.name),
        "metadata": texts(&entity.metadata),
        "policies": mounts.scope.local_policies(&entity.policies),
        "disabled": entity.disabled,
        "merged_entity_ids": or_null(ids(entity.merged.iter().copied())),
        "aliases": aliases.collect::<Vec<_>>(),
        "inherited_group_ids": all[direct.len()..],
        "direct_group_ids": direct,
        "group_ids": all,
    });
    by_itself(with_times(shown, entry))
}

pub(super) fn group(known: &Entities, mounts: &Mounts, entry: &Entry, group: &Group) -> Value {
    let own = known.aliases_of(entry.id).next().map(|(entry, found)| alias(mounts, entry, found));
    let shown = json!({
        "name": mounts.scope.local(&group.name),
        "type": if group.is_external { "external" } else { "internal" },
        "policies": if group.policies.is_empty() { Value::Null } else { json!(mounts.scope.local_policies(&group.policies)) },
        "metadata": texts(&group.metadata),
        "member_entity_ids": or_null(ids(group.entities.iter().copied())),
        "member_group_ids": or_null(ids(group.groups.iter().copied())),
        "parent_group_ids": or_null(ids(known.groups_of(entry.id).map(|(above, _)| above.id))),
        "modify_index": entry.version,
        "alias": own.unwrap_or_else(|| json!({})),
    });
    by_itself(with_times(shown, entry))
}

pub(super) fn alias(mounts: &Mounts, entry: &Entry, alias: &Alias) -> Value {
    let mut shown = json!({
        "canonical_id": shown(alias.of),
        "mount_accessor": alias.mount,
        "name": alias.name,
        "metadata": null,
        "custom_metadata": texts(&alias.metadata),
        "merged_from_canonical_ids": or_null(ids(alias.merged_from.iter().copied())),
        "local": false,
    });
    mounts.add_to(&mut shown, &alias.mount);
    with_times(shown, entry)
}

/// Lists the entries for which `is_meant` holds: by their names, or else by their ids with what is told of each. `about` is how
/// rules name all of them.
pub(super) async fn list(
    book: &Book<'_>,
    operation: Operation,
    about: &str,
    is_meant: impl Fn(&Entry) -> bool,
    by_name: bool,
) -> Result<Answer, Refusal> {
    let view = book.look(operation, about, |_| None).await?;
    let known = &view.state.areas().entities;
    let all: Vec<&Entry> =
        known.entries().map(|entry| &**entry).filter(|entry| is_meant(entry) && book.scope.has(known, entry)).collect();
    if by_name || all.is_empty() {
        // An empty list becomes a refusal.
        return Answer::keys(all.iter().map(|entry| book.scope.local(entry.name()).to_owned()).collect());
    }
    let mounts = Mounts::of(book);
    let keys: Vec<String> = all.iter().map(|entry| shown(entry.id)).collect();
    let infos = all.iter().map(|entry| (shown(entry.id), info(known, &mounts, entry)));
    Ok(Answer::data(json!({ "keys": keys, "key_info": infos.collect::<Map<_, _>>() })))
}

fn info(known: &Entities, mounts: &Mounts, entry: &Entry) -> Value {
    let of_alias = |entry: &Entry, alias: &Alias| {
        let mut told = json!({ "id": shown(entry.id), "name": alias.name, "mount_accessor": alias.mount });
        mounts.add_to(&mut told, &alias.mount);
        told
    };
    if let Some(alias) = entry.alias() {
        let mut told = json!({
            "name": alias.name,
            "canonical_id": shown(alias.of),
            "mount_accessor": alias.mount,
            "custom_metadata": texts(&alias.metadata),
            "metadata": null,
            "local": false,
        });
        mounts.add_to(&mut told, &alias.mount);
        return told;
    }
    let mut aliases = known.aliases_of(entry.id).map(|(entry, alias)| of_alias(entry, alias));
    let mut told = json!({ "name": mounts.scope.local(entry.name()) });
    if let Some(group) = entry.group() {
        told["num_member_entities"] = group.entities.len().into();
        told["num_parent_groups"] = known.groups_of(entry.id).count().into();
        if let Some(alias) = aliases.next() {
            told["alias"] = alias;
        }
        return told;
    }
    let aliases: Vec<Value> = aliases.collect();
    if !aliases.is_empty() {
        told["aliases"] = aliases.into();
    }
    told
}
