//! `identity/entity/merge`: one entity of several.

use super::book::{Book, Planned, id_of, shown};
use super::entities::{ALL, in_groups, subject};
use crate::vault::answer::{Answer, Refusal};
use node_domain::areas::entities::{About, Alias, Change, Entities, Entity, EntityId, Entry};
use node_domain::operation::Operation;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) async fn merge(book: &Book<'_>) -> Result<Answer, Refusal> {
    let into = book.call.nonempty_text("to_entity_id")?;
    let into = into.ok_or_else(|| Refusal::bad("missing entity id to merge to"))?;
    let from = book.call.texts("from_entity_ids")?.filter(|ids| !ids.is_empty());
    let from = from.ok_or_else(|| Refusal::bad("missing entity ids to merge from"))?;
    let kept = book.call.texts("conflicting_alias_ids_to_keep")?.unwrap_or_default();
    let kept: Vec<EntityId> = kept.iter().filter_map(|id| id_of(id)).collect();
    book.change(Operation::EntityMerge, ALL, |known| merged(known, &into, &from, &kept)).await
}

fn merged(known: &Entities, into: &str, from: &[String], kept: &[EntityId]) -> Result<Planned, Refusal> {
    let find = |id: &str, why: &'static str| id_of(id).and_then(|id| known.entity(id)).ok_or_else(|| Refusal::bad(why));
    let (to, whole) = find(into, "entity id to merge to is invalid")?;
    let mut whole: Entity = whole.clone();
    let mut gone: Vec<EntityId> = Vec::new();
    // By mount: an entity has one at each.
    let mut aliases: BTreeMap<&str, &Arc<Entry>> =
        known.aliases_of(to.id).map(|(entry, alias)| (alias.mount.as_str(), entry)).collect();
    let mut dropped = Vec::new();
    for id in from {
        let (entry, entity) = find(id, "entity id to merge from is invalid")?;
        if entry.id == to.id {
            return Err(Refusal::bad("to_entity_id should not be present in from_entity_ids"));
        }
        if gone.contains(&entry.id) {
            continue;
        }
        for (other, alias) in known.aliases_of(entry.id) {
            match aliases.get(alias.mount.as_str()) {
                Some(own) if kept.contains(&own.id) => dropped.push(other.id),
                Some(own) if kept.contains(&other.id) => {
                    dropped.push(own.id);
                    aliases.insert(&alias.mount, other);
                }
                Some(own) => return Err(Refusal::bad(clash(&alias.mount, own, other))),
                None => drop(aliases.insert(&alias.mount, other)),
            }
        }
        whole.merged.extend(entity.merged.iter().copied().chain([entry.id]));
        gone.push(entry.id);
    }
    let mut changes = in_groups(known, &gone, Some(to.id));
    changes.extend(dropped.into_iter().map(Change::Drop));
    let moved = aliases.into_values().filter_map(|entry| Some((entry, entry.alias().filter(|alias| alias.of != to.id)?)));
    changes.extend(moved.map(|(entry, alias)| Change::Put(Arc::new(entry.next(About::Alias(moved_to(to.id, alias)))))));
    changes.extend(gone.into_iter().map(Change::Drop));
    let subject = subject(&whole.name);
    changes.push(Change::Put(Arc::new(to.next(About::Entity(whole)))));
    Ok(Planned { subject, changes, answer: Answer::Nothing })
}

fn moved_to(entity: EntityId, alias: &Alias) -> Alias {
    let merged_from = alias.merged_from.iter().copied().chain([alias.of]).collect();
    Alias { of: entity, merged_from, ..alias.clone() }
}

fn clash(mount: &str, own: &Entry, other: &Entry) -> String {
    format!(
        "both entities have an alias at the mount {mount}: name the one to keep in conflicting_alias_ids_to_keep, {} or {}",
        shown(own.id),
        shown(other.id)
    )
}
