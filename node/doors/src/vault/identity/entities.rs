//! `identity/entity/`.

use super::context::{Book, Planned, new_id, shown};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Verb;
use crate::vault::reply::{Answer, Refusal};
use node_domain::areas::entities::{About, Change, ENTITIES_FOLDER, Entities, Entity, EntityId, Entry};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use node_services::api::leavers;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How rules name the entity that is stored under this name.
pub(super) fn subject(name: &str) -> String {
    format!("{ENTITIES_FOLDER}{name}")
}

/// Which entity a client names.
enum Named<'a> {
    Id(&'a str),
    Name(&'a str),
}

impl Named<'_> {
    fn find<'a>(&self, known: &'a Entities, scope: &Scope) -> Option<&'a Arc<Entry>> {
        match self {
            Named::Id(text) => scope.by_id(known, false, text),
            Named::Name(name) => scope.by_name(known, false, name),
        }
    }
}

pub(super) async fn answer(book: &Book<'_>, rest: &[&str]) -> Result<Answer, Refusal> {
    match (rest, book.call.verb) {
        ([], Verb::Write) => {
            let (id, name) = (book.call.text("id")?.unwrap_or_default(), book.call.text("name")?);
            write(book, &id, name).await
        }
        (["id", id], Verb::Write) => write(book, id, book.call.text("name")?).await,
        (["name", name], Verb::Write) => write(book, "", Some((*name).to_owned())).await,
        ([by @ ("id" | "name")], Verb::List) => {
            response::list(book, Operation::EntityRead, &book.all(false), |entry| entry.entity().is_some(), *by == "name").await
        }
        (["id", id], Verb::Read) => read(book, &Named::Id(id)).await,
        (["name", name], Verb::Read) => read(book, &Named::Name(name)).await,
        (["id", id], Verb::Delete) => delete(book, &[Named::Id(id)]).await,
        (["name", name], Verb::Delete) => delete(book, &[Named::Name(name)]).await,
        (["id" | "name", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// What a client says of an entity; what it leaves out stays.
struct Wish {
    name: Option<String>,
    policies: Option<Vec<PolicyName>>,
    disabled: Option<bool>,
    metadata: Option<BTreeMap<String, String>>,
}

impl Wish {
    fn over(&self, before: Entity) -> Entity {
        Entity {
            name: self.name.clone().unwrap_or(before.name),
            policies: self.policies.clone().unwrap_or(before.policies),
            disabled: self.disabled.unwrap_or(before.disabled),
            metadata: self.metadata.clone().unwrap_or(before.metadata),
            merged: before.merged,
        }
    }
}

async fn write(book: &Book<'_>, id: &str, name: Option<String>) -> Result<Answer, Refusal> {
    let name = name.filter(|name| !name.is_empty());
    let (disabled, metadata) = (book.call.flag("disabled")?, book.pairs("metadata")?);
    let about = book.subject(false, name.as_deref().unwrap_or_default());
    let name = name.map(|name| book.scope.stored(&name));
    let wish = Wish { name, policies: book.policies().await?, disabled, metadata };
    let new = new_id();
    let answer = book.change(Operation::EntityPut, &about, |known| written(known, &book.scope, id, &wish, new)).await?;
    if disabled == Some(true) {
        let view = book.vault.door.view();
        let by_id = book.scope.by_id(&view.state.areas().entities, false, id).map(|entry| entry.name());
        // A Vault policy does not say which of the items its holder may know, so they are only counted.
        book.call
            .warn_all(by_id.or(wish.name.as_deref()).and_then(|name| leavers::remaining_of_entity(&view.state, name, |_| false)));
    }
    Ok(answer)
}

fn written(known: &Entities, scope: &Scope, id: &str, wish: &Wish, new: EntityId) -> Result<Planned, Refusal> {
    let by_id = match id {
        "" => None,
        id => Some(scope.by_id(known, false, id).ok_or_else(|| Refusal::bad("entity not found from id"))?),
    };
    let by_name = wish.name.as_deref().and_then(|name| known.named(false, name));
    let entry = match (by_id, by_name) {
        (Some(one), Some(other)) if one.id != other.id => return Err(Refusal::bad("entity name is already in use")),
        (None, Some(other)) if !scope.has(known, other) => return Err(Refusal::bad("entity name is already in use")),
        (one, other) => one.or(other),
    };
    if let Some(entry) = entry {
        let after = wish.over(entry.entity().cloned().unwrap_or_default());
        let subject = subject(&after.name);
        let changes = vec![Change::Put(Arc::new(entry.next(About::Entity(after))))];
        return Ok(Planned { subject, changes, answer: Answer::Nothing });
    }
    let mut entity = wish.over(Entity::default());
    if entity.name.is_empty() {
        entity.name = scope.stored(&format!("entity_{}", shown(new)));
    }
    let answer = Answer::data(json!({ "id": shown(new), "name": scope.local(&entity.name), "aliases": null }));
    let subject = subject(&entity.name);
    Ok(Planned { subject, changes: vec![Change::Put(Arc::new(Entry::new(new, About::Entity(entity))))], answer })
}

async fn read(book: &Book<'_>, named: &Named<'_>) -> Result<Answer, Refusal> {
    let about = match named {
        Named::Name(name) => book.subject(false, name),
        Named::Id(_) => book.all(false),
    };
    let view = book.look(Operation::EntityRead, &about, |known| named.find(known, &book.scope).map(|entry| entry.id)).await?;
    let known = &view.state.areas().entities;
    let entry = named.find(known, &book.scope).ok_or_else(Refusal::missing)?;
    let entity = entry.entity().ok_or_else(Refusal::missing)?;
    Ok(Answer::data(response::entity(known, &Mounts::of(book), entry, entity)))
}

async fn delete(book: &Book<'_>, named: &[Named<'_>]) -> Result<Answer, Refusal> {
    let about = match named {
        [Named::Name(name)] => book.subject(false, name),
        _ => book.all(false),
    };
    let plan = |known: &Entities| {
        let gone: Vec<&Arc<Entry>> = named.iter().filter_map(|named| named.find(known, &book.scope)).collect();
        let Some(first) = gone.first() else { return Ok(Planned::nothing()) };
        let subject = if gone.len() == 1 { subject(first.name()) } else { book.all(false) };
        let ids: Vec<EntityId> = gone.iter().map(|entry| entry.id).collect();
        Ok(Planned { subject, changes: known.plan_entity_deletion(&ids), answer: Answer::Nothing })
    };
    book.change(Operation::EntityDelete, &about, plan).await
}

pub(super) async fn delete_all(book: &Book<'_>) -> Result<Answer, Refusal> {
    let ids = book.call.texts("entity_ids")?.filter(|ids| !ids.is_empty());
    let mut ids = ids.ok_or_else(|| Refusal::bad("missing entity ids to delete"))?;
    ids.sort();
    ids.dedup();
    delete(book, &ids.iter().map(|id| Named::Id(id)).collect::<Vec<_>>()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(name: &str) -> Wish {
        Wish { name: Some(name.to_owned()), policies: None, disabled: None, metadata: None }
    }

    #[test]
    fn a_name_that_is_known_changes_that_entity_and_an_unknown_id_none() {
        let known = Entities::default();
        let id = new_id();
        let made = written(&known, &Scope::default(), "", &named("ana"), id).unwrap_or_else(|refusal| panic!("{refusal:?}"));
        let Change::Put(entry) = &made.changes[0] else { panic!("it is put") };
        assert_eq!((made.subject.as_str(), entry.id, entry.version), ("entity/ana", id, 1));
        let refused = written(&known, &Scope::default(), &shown(id), &named("ana"), new_id()).err().unwrap();
        assert_eq!(refused.errors, ["entity not found from id"]);
        let nameless = Wish { name: None, ..named("") };
        let made = written(&known, &Scope::default(), "", &nameless, id).unwrap_or_else(|refusal| panic!("{refusal:?}"));
        assert!(made.subject.starts_with("entity/entity_"), "{}", made.subject);
    }
}
