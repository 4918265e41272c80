//! Formats entities, groups and aliases as Vault responses.

use super::context::{IdentityContext, format_id};
use super::scope::Scope;
use crate::vault::mounts::accessor;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::times::rfc3339;
use node_domain::areas::entities::{Alias, Entities, Entity, EntityId, Entry, Group};
use node_domain::operation::Operation;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

/// The auth mounts of a namespace.
pub(super) struct Mounts {
    /// Type and stored path, by accessor.
    by_accessor: BTreeMap<String, (String, String)>,
    pub(super) scope: Scope,
}

impl Mounts {
    pub(super) fn new(ctx: &IdentityContext<'_>) -> Mounts {
        let in_scope = ctx.vault.auth_mounts().into_iter().filter(|(path, _)| ctx.scope.strip(path).is_some());
        let by_accessor = in_scope.map(|(path, entry)| {
            let kind = entry.get("type").cloned().unwrap_or_default();
            (accessor(&kind, &format!("auth/{path}/")), (kind, path))
        });
        Mounts { by_accessor: by_accessor.collect(), scope: ctx.scope.clone() }
    }

    pub(super) fn has(&self, accessor: &str) -> bool {
        self.by_accessor.contains_key(accessor)
    }

    /// Type, and path below `auth/`.
    pub(super) fn find(&self, accessor: &str) -> Option<(&str, &str)> {
        let (kind, path) = self.by_accessor.get(accessor)?;
        Some((kind, path))
    }

    fn add_to(&self, data: &mut Value, accessor: &str) {
        if let Some((kind, path)) = self.by_accessor.get(accessor) {
            data["mount_type"] = kind.as_str().into();
            data["mount_path"] = format!("auth/{}/", self.scope.local_name(path)).into();
        }
    }
}

fn format_ids(ids: impl IntoIterator<Item = EntityId>) -> Vec<String> {
    ids.into_iter().map(format_id).collect()
}

/// An empty list is null, as in Vault.
fn or_null(ids: Vec<String>) -> Value {
    if ids.is_empty() { Value::Null } else { ids.into() }
}

fn map_or_null(metadata: &BTreeMap<String, String>) -> Value {
    if metadata.is_empty() { Value::Null } else { json!(metadata) }
}

fn with_times(mut data: Value, entry: &Entry) -> Value {
    data["id"] = self::format_id(entry.id).into();
    data["creation_time"] = rfc3339(Some(entry.created)).into();
    data["last_update_time"] = rfc3339(Some(entry.updated)).into();
    data
}

/// Adds `namespace_id`, which only the top-level entry of a response has.
pub(super) fn with_namespace(mut data: Value) -> Value {
    data["namespace_id"] = "root".into();
    data
}

pub(super) fn entity(entities: &Entities, mounts: &Mounts, entry: &Entry, entity: &Entity) -> Value {
    let aliases = entities.aliases_of(entry.id).map(|(entry, found)| alias(mounts, entry, found));
    let direct = format_ids(entities.groups_of(entry.id).map(|(group, _)| group.id));
    let all = format_ids(entities.ancestor_groups(entry.id));
    let data = json!({
        "name": mounts.scope.local_name(&entity.name),
        "metadata": map_or_null(&entity.metadata),
        "policies": mounts.scope.local_policies(&entity.policies),
        "disabled": entity.disabled,
        "merged_entity_ids": or_null(format_ids(entity.merged.iter().copied())),
        "aliases": aliases.collect::<Vec<_>>(),
        "inherited_group_ids": all[direct.len()..],
        "direct_group_ids": direct,
        "group_ids": all,
    });
    with_namespace(with_times(data, entry))
}

pub(super) fn group(entities: &Entities, mounts: &Mounts, entry: &Entry, group: &Group) -> Value {
    let group_alias = entities.aliases_of(entry.id).next().map(|(entry, found)| alias(mounts, entry, found));
    let data = json!({
        "name": mounts.scope.local_name(&group.name),
        "type": if group.is_external { "external" } else { "internal" },
        "policies": if group.policies.is_empty() { Value::Null } else { json!(mounts.scope.local_policies(&group.policies)) },
        "metadata": map_or_null(&group.metadata),
        "member_entity_ids": or_null(format_ids(group.entities.iter().copied())),
        "member_group_ids": or_null(format_ids(group.groups.iter().copied())),
        "parent_group_ids": or_null(format_ids(entities.groups_of(entry.id).map(|(parent, _)| parent.id))),
        "modify_index": entry.version,
        "alias": group_alias.unwrap_or_else(|| json!({})),
    });
    with_namespace(with_times(data, entry))
}

pub(super) fn alias(mounts: &Mounts, entry: &Entry, alias: &Alias) -> Value {
    let mut data = json!({
        "canonical_id": format_id(alias.of),
        "mount_accessor": alias.mount,
        "name": alias.name,
        "metadata": null,
        "custom_metadata": map_or_null(&alias.metadata),
        "merged_from_canonical_ids": or_null(format_ids(alias.merged_from.iter().copied())),
        "local": false,
    });
    mounts.add_to(&mut data, &alias.mount);
    with_times(data, entry)
}

/// Lists the entries that match `include`, by name or else by id with `key_info`. `subject` is the policy path that covers them
/// all.
pub(super) async fn list(
    ctx: &IdentityContext<'_>,
    operation: Operation,
    subject: &str,
    include: impl Fn(&Entry) -> bool,
    by_name: bool,
) -> Result<Reply, Refusal> {
    let view = ctx.authorize_read(operation, subject, |_| None).await?;
    let entities = &view.state.areas().entities;
    let all: Vec<&Entry> =
        entities.entries().map(|entry| &**entry).filter(|entry| include(entry) && ctx.scope.contains(entities, entry)).collect();
    if by_name || all.is_empty() {
        // An empty list becomes a 404.
        return Reply::keys(all.iter().map(|entry| ctx.scope.local_name(entry.name()).to_owned()).collect());
    }
    let mounts = Mounts::new(ctx);
    let keys: Vec<String> = all.iter().map(|entry| format_id(entry.id)).collect();
    let infos = all.iter().map(|entry| (format_id(entry.id), key_info(entities, &mounts, entry)));
    Ok(Reply::data(json!({ "keys": keys, "key_info": infos.collect::<Map<_, _>>() })))
}

fn key_info(entities: &Entities, mounts: &Mounts, entry: &Entry) -> Value {
    let summarize = |entry: &Entry, alias: &Alias| {
        let mut data = json!({ "id": format_id(entry.id), "name": alias.name, "mount_accessor": alias.mount });
        mounts.add_to(&mut data, &alias.mount);
        data
    };
    if let Some(alias) = entry.alias() {
        let mut data = json!({
            "name": alias.name,
            "canonical_id": format_id(alias.of),
            "mount_accessor": alias.mount,
            "custom_metadata": map_or_null(&alias.metadata),
            "metadata": null,
            "local": false,
        });
        mounts.add_to(&mut data, &alias.mount);
        return data;
    }
    let mut aliases = entities.aliases_of(entry.id).map(|(entry, alias)| summarize(entry, alias));
    let mut data = json!({ "name": mounts.scope.local_name(entry.name()) });
    if let Some(group) = entry.group() {
        data["num_member_entities"] = group.entities.len().into();
        data["num_parent_groups"] = entities.groups_of(entry.id).count().into();
        if let Some(alias) = aliases.next() {
            data["alias"] = alias;
        }
        return data;
    }
    let aliases: Vec<Value> = aliases.collect();
    if !aliases.is_empty() {
        data["aliases"] = aliases.into();
    }
    data
}
