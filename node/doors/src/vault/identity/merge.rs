//! `identity/entity/merge`: one entity of several.

use super::context::{Book, Planned, id_of, shown};
use super::entities::subject;
use super::scope::Scope;
use crate::vault::reply::{Answer, Refusal};
use node_domain::areas::entities::{AliasClash, Entities, EntityId};
use node_domain::operation::Operation;

pub(super) async fn merge(book: &Book<'_>) -> Result<Answer, Refusal> {
    let into = book.call.nonempty_text("to_entity_id")?;
    let into = into.ok_or_else(|| Refusal::bad("missing entity id to merge to"))?;
    let from = book.call.texts("from_entity_ids")?.filter(|ids| !ids.is_empty());
    let from = from.ok_or_else(|| Refusal::bad("missing entity ids to merge from"))?;
    let kept = book.call.texts("conflicting_alias_ids_to_keep")?.unwrap_or_default();
    let kept: Vec<EntityId> = kept.iter().filter_map(|id| id_of(id)).collect();
    book.change(Operation::EntityMerge, &book.all(false), |known| merged(known, &book.scope, &into, &from, &kept)).await
}

fn merged(known: &Entities, scope: &Scope, into: &str, from: &[String], kept: &[EntityId]) -> Result<Planned, Refusal> {
    let find = |id: &str, why: &'static str| {
        scope.entry(known, id).and_then(|entry| known.entity(entry.id)).ok_or_else(|| Refusal::bad(why))
    };
    let target = find(into, "entity id to merge to is invalid")?;
    let sources = from.iter().map(|id| find(id, "entity id to merge from is invalid")).collect::<Result<Vec<_>, _>>()?;
    if sources.iter().any(|(source, _)| source.id == target.0.id) {
        return Err(Refusal::bad("to_entity_id should not be present in from_entity_ids"));
    }
    let changes = known.plan_merge(target, &sources, kept).map_err(|AliasClash { mount, aliases }| {
        let [own, other] = aliases.map(shown);
        Refusal::bad(format!(
            "both entities have an alias at the mount {mount}: name the one to keep in conflicting_alias_ids_to_keep, {own} or {other}"
        ))
    })?;
    Ok(Planned { subject: subject(&target.1.name), changes, answer: Answer::Nothing })
}
