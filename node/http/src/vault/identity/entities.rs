//! `identity/entity/`: creates, reads, lists, updates and deletes entities.

use super::context::{IdentityContext, Plan, format_id, new_id};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Verb;
use crate::vault::reply::{Refusal, Reply};
use node_domain::areas::entities::{Change, ENTITIES_FOLDER, Entities, Entity, EntityId, Entry, EntryBody};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use node_services::api::leavers;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Returns the policy path of the entity with this stored name.
pub(super) fn subject(name: &str) -> String {
    format!("{ENTITIES_FOLDER}{name}")
}

/// Selects an entity by id or name.
enum Selector<'a> {
    Id(&'a str),
    Name(&'a str),
}

impl Selector<'_> {
    fn find<'a>(&self, entities: &'a Entities, scope: &Scope) -> Option<&'a Arc<Entry>> {
        match self {
            Selector::Id(text) => scope.by_id(entities, false, text),
            Selector::Name(name) => scope.by_name(entities, false, name),
        }
    }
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
            response::list(ctx, Operation::EntityRead, &ctx.folder(false), |entry| entry.entity().is_some(), *by == "name").await
        }
        (["id", id], Verb::Read) => read(ctx, &Selector::Id(id)).await,
        (["name", name], Verb::Read) => read(ctx, &Selector::Name(name)).await,
        (["id", id], Verb::Delete) => delete(ctx, &[Selector::Id(id)]).await,
        (["name", name], Verb::Delete) => delete(ctx, &[Selector::Name(name)]).await,
        (["id" | "name", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The entity fields of a write request. Omitted fields keep their values.
struct EntitySpec {
    name: Option<String>,
    policies: Option<Vec<PolicyName>>,
    disabled: Option<bool>,
    metadata: Option<BTreeMap<String, String>>,
}

impl EntitySpec {
    fn apply_to(&self, before: Entity) -> Entity {
        Entity {
            name: self.name.clone().unwrap_or(before.name),
            policies: self.policies.clone().unwrap_or(before.policies),
            disabled: self.disabled.unwrap_or(before.disabled),
            metadata: self.metadata.clone().unwrap_or(before.metadata),
            merged: before.merged,
        }
    }
}

async fn write(ctx: &IdentityContext<'_>, id: &str, name: Option<String>) -> Result<Reply, Refusal> {
    let name = name.filter(|name| !name.is_empty());
    let disabled = ctx.call.flag("disabled")?;
    let metadata = ctx.string_map("metadata")?;
    let path = ctx.subject(false, name.as_deref().unwrap_or_default());
    let name = name.map(|name| ctx.scope.stored_name(&name));
    let spec = EntitySpec { name, policies: ctx.policies().await?, disabled, metadata };
    let fresh_id = new_id();
    let reply = ctx.change(Operation::EntityPut, &path, |entities| plan_write(entities, &ctx.scope, id, &spec, fresh_id)).await?;
    if disabled == Some(true) {
        let view = ctx.vault.services.view();
        let by_id = ctx.scope.by_id(&view.state.areas().entities, false, id).map(|entry| entry.name());
        // Vault policies cannot express which of the entity's leftover credentials and settings the caller may see, so the
        // warning gives only their number.
        ctx.call.warn_all(by_id.or(spec.name.as_deref()).and_then(|name| leavers::entity_warning(&view.state, name, |_| false)));
    }
    Ok(reply)
}

fn plan_write(entities: &Entities, scope: &Scope, id: &str, spec: &EntitySpec, fresh_id: EntityId) -> Result<Plan, Refusal> {
    let by_id = match id {
        "" => None,
        id => Some(scope.by_id(entities, false, id).ok_or_else(|| Refusal::invalid("entity not found from id"))?),
    };
    let by_name = spec.name.as_deref().and_then(|name| entities.find(false, name));
    let entry = match (by_id, by_name) {
        (Some(id_match), Some(name_match)) if id_match.id != name_match.id => {
            return Err(Refusal::invalid("entity name is already in use"));
        }
        (None, Some(name_match)) if !scope.contains(entities, name_match) => {
            return Err(Refusal::invalid("entity name is already in use"));
        }
        (id_match, name_match) => id_match.or(name_match),
    };
    if let Some(entry) = entry {
        let after = spec.apply_to(entry.entity().cloned().unwrap_or_default());
        let subject = subject(&after.name);
        let changes = vec![Change::Put(Arc::new(entry.next_version(EntryBody::Entity(after))))];
        return Ok(Plan { subject, changes, reply: Reply::NoContent });
    }
    let mut entity = spec.apply_to(Entity::default());
    if entity.name.is_empty() {
        entity.name = scope.stored_name(&format!("entity_{}", format_id(fresh_id)));
    }
    let reply = Reply::data(json!({ "id": format_id(fresh_id), "name": scope.local_name(&entity.name), "aliases": null }));
    let subject = subject(&entity.name);
    Ok(Plan { subject, changes: vec![Change::Put(Arc::new(Entry::new(fresh_id, EntryBody::Entity(entity))))], reply })
}

async fn read(ctx: &IdentityContext<'_>, selector: &Selector<'_>) -> Result<Reply, Refusal> {
    let path = match selector {
        Selector::Name(name) => ctx.subject(false, name),
        Selector::Id(_) => ctx.folder(false),
    };
    let view = ctx
        .authorize_read(Operation::EntityRead, &path, |entities| selector.find(entities, &ctx.scope).map(|entry| entry.id))
        .await?;
    let entities = &view.state.areas().entities;
    let entry = selector.find(entities, &ctx.scope).ok_or_else(Refusal::not_found)?;
    let entity = entry.entity().ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(response::entity(entities, &Mounts::new(ctx), entry, entity)))
}

async fn delete(ctx: &IdentityContext<'_>, selector: &[Selector<'_>]) -> Result<Reply, Refusal> {
    let path = match selector {
        [Selector::Name(name)] => ctx.subject(false, name),
        _ => ctx.folder(false),
    };
    let plan = |entities: &Entities| {
        let targets: Vec<&Arc<Entry>> = selector.iter().filter_map(|selector| selector.find(entities, &ctx.scope)).collect();
        let Some(first) = targets.first() else { return Ok(Plan::empty()) };
        let subject = if targets.len() == 1 { subject(first.name()) } else { ctx.folder(false) };
        let ids: Vec<EntityId> = targets.iter().map(|entry| entry.id).collect();
        Ok(Plan { subject, changes: entities.plan_entity_deletion(&ids), reply: Reply::NoContent })
    };
    ctx.change(Operation::EntityDelete, &path, plan).await
}

pub(super) async fn batch_delete(ctx: &IdentityContext<'_>) -> Result<Reply, Refusal> {
    let ids = ctx.call.texts("entity_ids")?.filter(|ids| !ids.is_empty());
    let mut ids = ids.ok_or_else(|| Refusal::invalid("missing entity ids to delete"))?;
    ids.sort();
    ids.dedup();
    delete(ctx, &ids.iter().map(|id| Selector::Id(id)).collect::<Vec<_>>()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> EntitySpec {
        EntitySpec { name: Some(name.to_owned()), policies: None, disabled: None, metadata: None }
    }

    #[test]
    fn a_name_that_is_known_changes_that_entity_and_an_unknown_id_none() {
        let known = Entities::default();
        let id = new_id();
        let made = plan_write(&known, &Scope::default(), "", &named("ana"), id).unwrap_or_else(|refusal| panic!("{refusal:?}"));
        let Change::Put(entry) = &made.changes[0] else { panic!("it is put") };
        assert_eq!((made.subject.as_str(), entry.id, entry.version), ("entity/ana", id, 1));
        let refused = plan_write(&known, &Scope::default(), &format_id(id), &named("ana"), new_id()).err().unwrap();
        assert_eq!(refused.errors, ["entity not found from id"]);
        let nameless = EntitySpec { name: None, ..named("") };
        let made = plan_write(&known, &Scope::default(), "", &nameless, id).unwrap_or_else(|refusal| panic!("{refusal:?}"));
        assert!(made.subject.starts_with("entity/entity_"), "{}", made.subject);
    }
}
