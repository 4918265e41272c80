//! `identity/group/`.

use super::context::{Book, Planned, new_id, shown};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::call::Verb;
use crate::vault::reply::{Answer, Refusal};
use node_domain::areas::entities::{About, Change, Entities, EntityId, Entry, GROUPS_FOLDER, Group};
use node_domain::ids::PolicyName;
use node_domain::operation::Operation;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// How rules name the group that is stored under this name.
fn subject(name: &str) -> String {
    format!("{GROUPS_FOLDER}{name}")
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
            response::list(book, Operation::GroupRead, &book.all(true), |entry| entry.group().is_some(), *by == "name").await
        }
        ([by @ ("id" | "name"), named], Verb::Read) => read(book, by, named).await,
        ([by @ ("id" | "name"), named], Verb::Delete) => delete(book, by, named).await,
        (["id" | "name", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn find<'a>(known: &'a Entities, scope: &Scope, by: &str, named: &str) -> Option<&'a Arc<Entry>> {
    if by == "name" { scope.by_name(known, true, named) } else { scope.by_id(known, true, named) }
}

/// How rules name the group that a client names.
fn about(book: &Book<'_>, by: &str, named: &str) -> String {
    if by == "name" {
        return book.subject(true, named);
    }
    find(&book.vault.door.view().state.areas().entities, &book.scope, by, named)
        .map_or_else(|| book.all(true), |entry| subject(entry.name()))
}

async fn read(book: &Book<'_>, by: &str, named: &str) -> Result<Answer, Refusal> {
    let view = book
        .look(Operation::GroupRead, &about(book, by, named), |known| find(known, &book.scope, by, named).map(|entry| entry.id))
        .await?;
    let known = &view.state.areas().entities;
    let entry = find(known, &book.scope, by, named).ok_or_else(Refusal::missing)?;
    let group = entry.group().ok_or_else(Refusal::missing)?;
    Ok(Answer::data(response::group(known, &Mounts::of(book), entry, group)))
}

async fn delete(book: &Book<'_>, by: &str, named: &str) -> Result<Answer, Refusal> {
    let plan = |known: &Entities| {
        let Some(entry) = find(known, &book.scope, by, named) else { return Ok(Planned::nothing()) };
        let changes = known.plan_group_deletion(entry.id);
        Ok(Planned { subject: subject(entry.name()), changes, answer: Answer::Nothing })
    };
    book.change(Operation::GroupDelete, &about(book, by, named), plan).await
}

/// What a client says of a group; what it leaves out stays.
struct Wish {
    name: Option<String>,
    kind: Option<String>,
    policies: Option<Vec<PolicyName>>,
    metadata: Option<BTreeMap<String, String>>,
    entities: Option<Vec<EntityId>>,
    groups: Option<Vec<EntityId>>,
}

async fn write(book: &Book<'_>, id: &str, name: Option<String>) -> Result<Answer, Refusal> {
    let about = book.subject(true, name.as_deref().unwrap_or_default());
    let name = name.filter(|name| !name.is_empty()).map(|name| book.scope.stored(&name));
    let wish = Wish {
        kind: book.call.nonempty_text("type")?,
        metadata: book.pairs("metadata")?,
        entities: book.ids("member_entity_ids", "invalid entity ID")?,
        groups: book.ids("member_group_ids", "invalid member group ID")?,
        policies: book.policies().await?,
        name,
    };
    let new = new_id();
    book.change(Operation::GroupPut, &about, |known| written(known, &book.scope, id, &wish, new)).await
}

fn written(known: &Entities, scope: &Scope, id: &str, wish: &Wish, new: EntityId) -> Result<Planned, Refusal> {
    let by_id = match id {
        "" => None,
        id => Some(scope.by_id(known, true, id).ok_or_else(|| Refusal::bad("invalid group ID"))?),
    };
    let by_name = wish.name.as_deref().and_then(|name| known.named(true, name));
    let entry = match (by_id, by_name) {
        (Some(one), Some(other)) if one.id != other.id => return Err(Refusal::bad("group name is already in use")),
        (None, Some(other)) if !scope.has(known, other) => return Err(Refusal::bad("group name is already in use")),
        (one, other) => one.or(other),
    };
    let before = entry.and_then(|entry| entry.group()).cloned();
    let is_external = is_external(wish, before.as_ref())?;
    check_members(known, scope, wish, is_external)?;
    let before = before.unwrap_or_else(|| Group { name: scope.stored(&format!("group_{}", shown(new))), ..Group::default() });
    let after = Group {
        name: wish.name.clone().unwrap_or(before.name),
        is_external,
        policies: wish.policies.clone().unwrap_or(before.policies),
        metadata: wish.metadata.clone().unwrap_or(before.metadata),
        entities: wish.entities.clone().unwrap_or(before.entities),
        groups: wish.groups.clone().unwrap_or(before.groups),
    };
    let (subject, name) = (subject(&after.name), scope.local(&after.name).to_owned());
    let (entry, answer) = match entry {
        Some(entry) => (entry.next(About::Group(after)), Answer::Nothing),
        None => (Entry::new(new, About::Group(after)), Answer::data(json!({ "id": shown(new), "name": name }))),
    };
    Ok(Planned { subject, changes: vec![Change::Put(Arc::new(entry))], answer })
}

/// Whether another service says who is in the group. A group that exists keeps its type.
fn is_external(wish: &Wish, before: Option<&Group>) -> Result<bool, Refusal> {
    let wanted = match wish.kind.as_deref() {
        None => return Ok(before.is_some_and(|before| before.is_external)),
        Some("internal") => false,
        Some("external") => true,
        Some(other) => return Err(Refusal::bad(format!("invalid group type {other:?}"))),
    };
    if before.is_some_and(|before| before.is_external != wanted) {
        return Err(Refusal::bad("group type cannot be changed"));
    }
    Ok(wanted)
}

/// Refuses members that do not exist, and all members of an external group.
fn check_members(known: &Entities, scope: &Scope, wish: &Wish, is_external: bool) -> Result<(), Refusal> {
    if is_external && wish.entities.is_some() {
        return Err(Refusal::bad("member entities can't be set manually for external groups"));
    }
    if is_external && wish.groups.is_some() {
        return Err(Refusal::bad("member groups can't be set for external groups"));
    }
    if let Some(id) =
        wish.entities.iter().flatten().find(|id| known.entity(**id).is_none_or(|(entry, _)| !scope.has(known, entry)))
    {
        return Err(Refusal::bad(format!("invalid entity ID {:?}", shown(*id))));
    }
    if let Some(id) = wish.groups.iter().flatten().find(|id| known.group(**id).is_none_or(|(entry, _)| !scope.has(known, entry)))
    {
        return Err(Refusal::bad(format!("invalid member group ID {:?}", shown(*id))));
    }
    Ok(())
}
