//! `identity/group/`: creates, reads, lists, updates and deletes groups.

use super::context::{IdentityContext, Plan, format_id, new_id};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Verb;
use crate::vault::reply::{Refusal, Reply};
use node_domain::areas::entities::{Change, Entities, EntityId, Entry, EntryBody, GROUPS_FOLDER, Group};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the policy path of the group with this stored name.
fn subject(name: &str) -> String {
    format!("{GROUPS_FOLDER}{name}")
}

pub(super) async fn route(ctx: &IdentityContext<'_>, rest: &[&str]) -> Result<Reply, Refusal> {
    match (rest, ctx.call.verb) {
        ([], Verb::Write) => {
            let id = ctx.call.text("id")?.unwrap_or_default();
            let name = ctx.call.text("name")?;
            write(ctx, &id, name).await
        }
        (["id", id], Verb::Write) => write(ctx, id, ctx.call.text("name")?).await,
        (["name", name], Verb::Write) => write(ctx, "", Some((*name).to_owned())).await,
        ([by @ ("id" | "name")], Verb::List) => {
            response::list(ctx, Operation::GroupRead, &ctx.folder(true), |entry| entry.group().is_some(), *by == "name").await
        }
        ([by @ ("id" | "name"), key], Verb::Read) => read(ctx, by, key).await,
        ([by @ ("id" | "name"), key], Verb::Delete) => delete(ctx, by, key).await,
        (["id" | "name", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn find<'a>(entities: &'a Entities, scope: &Scope, by: &str, key: &str) -> Option<&'a Arc<Entry>> {
    if by == "name" { scope.by_name(entities, true, key) } else { scope.by_id(entities, true, key) }
}

/// Returns the policy path of the requested group, or that of all groups if the id is unknown.
fn resolve_subject(ctx: &IdentityContext<'_>, by: &str, key: &str) -> String {
    if by == "name" {
        return ctx.subject(true, key);
    }
    find(&ctx.vault.services.view().state.areas().entities, &ctx.scope, by, key)
        .map_or_else(|| ctx.folder(true), |entry| subject(entry.name()))
}

async fn read(ctx: &IdentityContext<'_>, by: &str, key: &str) -> Result<Reply, Refusal> {
    let view = ctx
        .authorize_read(Operation::GroupRead, &resolve_subject(ctx, by, key), |entities| {
            find(entities, &ctx.scope, by, key).map(|entry| entry.id)
        })
        .await?;
    let entities = &view.state.areas().entities;
    let entry = find(entities, &ctx.scope, by, key).ok_or_else(Refusal::not_found)?;
    let group = entry.group().ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(response::group(entities, &Mounts::new(ctx), entry, group)))
}

async fn delete(ctx: &IdentityContext<'_>, by: &str, key: &str) -> Result<Reply, Refusal> {
    let plan = |entities: &Entities| {
        let Some(entry) = find(entities, &ctx.scope, by, key) else { return Ok(Plan::empty()) };
        let changes = entities.plan_group_deletion(entry.id);
        Ok(Plan { subject: subject(entry.name()), changes, reply: Reply::NoContent })
    };
    ctx.change(Operation::GroupDelete, &resolve_subject(ctx, by, key), plan).await
}

/// The group fields of a write request. Omitted fields keep their values.
struct GroupSpec {
    name: Option<String>,
    type_name: Option<String>,
    policies: Option<Vec<PolicyName>>,
    metadata: Option<BTreeMap<String, String>>,
    entities: Option<Vec<EntityId>>,
    groups: Option<Vec<EntityId>>,
}

async fn write(ctx: &IdentityContext<'_>, id: &str, name: Option<String>) -> Result<Reply, Refusal> {
    let path = ctx.subject(true, name.as_deref().unwrap_or_default());
    let name = name.filter(|name| !name.is_empty()).map(|name| ctx.scope.stored_name(&name));
    let spec = GroupSpec {
        type_name: ctx.call.nonempty_text("type")?,
        metadata: ctx.string_map("metadata")?,
        entities: ctx.ids("member_entity_ids", "invalid entity ID")?,
        groups: ctx.ids("member_group_ids", "invalid member group ID")?,
        policies: ctx.policies().await?,
        name,
    };
    let fresh_id = new_id();
    ctx.change(Operation::GroupPut, &path, |entities| plan_write(entities, &ctx.scope, id, &spec, fresh_id)).await
}

fn plan_write(entities: &Entities, scope: &Scope, id: &str, spec: &GroupSpec, fresh_id: EntityId) -> Result<Plan, Refusal> {
    let by_id = match id {
        "" => None,
        id => Some(scope.by_id(entities, true, id).ok_or_else(|| Refusal::invalid("invalid group ID"))?),
    };
    let by_name = spec.name.as_deref().and_then(|name| entities.find(true, name));
    let entry = match (by_id, by_name) {
        (Some(id_match), Some(name_match)) if id_match.id != name_match.id => {
            return Err(Refusal::invalid("group name is already in use"));
        }
        (None, Some(name_match)) if !scope.contains(entities, name_match) => {
            return Err(Refusal::invalid("group name is already in use"));
        }
        (id_match, name_match) => id_match.or(name_match),
    };
    let before = entry.and_then(|entry| entry.group()).cloned();
    let is_external = is_external(spec, before.as_ref())?;
    check_members(entities, scope, spec, is_external)?;
    let before = before
        .unwrap_or_else(|| Group { name: scope.stored_name(&format!("group_{}", format_id(fresh_id))), ..Group::default() });
    let after = Group {
        name: spec.name.clone().unwrap_or(before.name),
        is_external,
        policies: spec.policies.clone().unwrap_or(before.policies),
        metadata: spec.metadata.clone().unwrap_or(before.metadata),
        entities: spec.entities.clone().unwrap_or(before.entities),
        groups: spec.groups.clone().unwrap_or(before.groups),
    };
    let subject = subject(&after.name);
    let name = scope.local_name(&after.name).to_owned();
    let (entry, reply) = match entry {
        Some(entry) => (entry.next_version(EntryBody::Group(after)), Reply::NoContent),
        None => (Entry::new(fresh_id, EntryBody::Group(after)), Reply::data(json!({ "id": format_id(fresh_id), "name": name }))),
    };
    Ok(Plan { subject, changes: vec![Change::Put(Arc::new(entry))], reply })
}

/// Whether an external identity provider manages the group's members. An existing group cannot change its type.
fn is_external(spec: &GroupSpec, before: Option<&Group>) -> Result<bool, Refusal> {
    let wanted = match spec.type_name.as_deref() {
        None => return Ok(before.is_some_and(|before| before.is_external)),
        Some("internal") => false,
        Some("external") => true,
        Some(other) => return Err(Refusal::invalid(format!("invalid group type {other:?}"))),
    };
    if before.is_some_and(|before| before.is_external != wanted) {
        return Err(Refusal::invalid("group type cannot be changed"));
    }
    Ok(wanted)
}

/// Refuses members that do not exist, and all members of an external group.
fn check_members(entities: &Entities, scope: &Scope, spec: &GroupSpec, is_external: bool) -> Result<(), Refusal> {
    if is_external && spec.entities.is_some() {
        return Err(Refusal::invalid("member entities can't be set manually for external groups"));
    }
    if is_external && spec.groups.is_some() {
        return Err(Refusal::invalid("member groups can't be set for external groups"));
    }
    if let Some(id) =
        spec.entities.iter().flatten().find(|id| entities.entity(**id).is_none_or(|(entry, _)| !scope.contains(entities, entry)))
    {
        return Err(Refusal::invalid(format!("invalid entity ID {:?}", format_id(*id))));
    }
    if let Some(id) =
        spec.groups.iter().flatten().find(|id| entities.group(**id).is_none_or(|(entry, _)| !scope.contains(entities, entry)))
    {
        return Err(Refusal::invalid(format!("invalid member group ID {:?}", format_id(*id))));
    }
    Ok(())
}
