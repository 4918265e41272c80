//! `identity/entity/merge`: merges several entities into one.

use super::context::{IdentityContext, Plan, format_id, parse_id};
use super::entities::subject;
use super::scope::Scope;
use crate::vault::reply::{Refusal, Reply};
use node_domain::areas::entities::{AliasClash, Entities, EntityId};
use node_domain::operation::Operation;

pub(super) async fn merge(ctx: &IdentityContext<'_>) -> Result<Reply, Refusal> {
    let into = ctx.call.nonempty_text("to_entity_id")?;
    let into = into.ok_or_else(|| Refusal::invalid("missing entity id to merge to"))?;
    let from = ctx.call.texts("from_entity_ids")?.filter(|ids| !ids.is_empty());
    let from = from.ok_or_else(|| Refusal::invalid("missing entity ids to merge from"))?;
    let keep_aliases = ctx.call.texts("conflicting_alias_ids_to_keep")?.unwrap_or_default();
    let keep_aliases: Vec<EntityId> = keep_aliases.iter().filter_map(|id| parse_id(id)).collect();
    ctx.change(Operation::EntityMerge, &ctx.folder(false), |entities| {
        plan_merge(entities, &ctx.scope, &into, &from, &keep_aliases)
    })
    .await
}

fn plan_merge(
    entities: &Entities,
    scope: &Scope,
    into: &str,
    from: &[String],
    keep_aliases: &[EntityId],
) -> Result<Plan, Refusal> {
    let find = |id: &str, why: &'static str| {
        scope.entry(entities, id).and_then(|entry| entities.entity(entry.id)).ok_or_else(|| Refusal::invalid(why))
    };
    let (target, entity) = find(into, "entity id to merge to is invalid")?;
    let sources = from.iter().map(|id| find(id, "entity id to merge from is invalid")).collect::<Result<Vec<_>, _>>()?;
    if sources.iter().any(|(source, _)| source.id == target.id) {
        return Err(Refusal::invalid("to_entity_id should not be present in from_entity_ids"));
    }
    let changes = entities.plan_merge(target, entity, &sources, keep_aliases).map_err(|AliasClash { mount, aliases }| {
        let [own, other] = aliases.map(format_id);
        Refusal::invalid(format!(
            "both entities have an alias at the mount {mount}: name the one to keep in conflicting_alias_ids_to_keep, {own} or {other}"
        ))
    })?;
    Ok(Plan { subject: subject(&entity.name), changes, reply: Reply::NoContent })
}
