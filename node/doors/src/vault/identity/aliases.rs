//! `identity/entity-alias/` and `identity/group-alias/`: the names by which ways to log in know entities and groups.

use super::context::{Book, Planned, new_id, shown};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::auth::{principals_of, warning_for_alias};
use crate::vault::call::Verb;
use crate::vault::reply::{Answer, Refusal};
use node_domain::areas::entities::{
    About, Alias, Change, ENTITIES_FOLDER, Entities, Entity, EntityId, Entry, GROUPS_FOLDER, Group, Owned,
};
use node_domain::ids::PrincipalName;
use node_domain::limits::ALIAS_PRINCIPALS_MAX;
use node_domain::operation::Operation;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) async fn answer(book: &Book<'_>, rest: &[&str], is_of_group: bool) -> Result<Answer, Refusal> {
    match (rest, book.call.verb) {
        ([], Verb::Write) => write(book, &book.call.text("id")?.unwrap_or_default(), is_of_group).await,
        (["id", id], Verb::Write) => write(book, id, is_of_group).await,
        (["id"], Verb::List) => {
            let is_meant = |entry: &Entry| entry.alias().is_some_and(|alias| alias.is_of_group == is_of_group);
            response::list(book, reading(is_of_group), &book.all(is_of_group), is_meant, false).await
        }
        (["id", id], Verb::Read) => {
            let whose = |known: &Entities| find(known, &book.scope, id, is_of_group).map(|(_, alias)| alias.of);
            let view = book.look(reading(is_of_group), &book.all(is_of_group), whose).await?;
            let found = find(&view.state.areas().entities, &book.scope, id, is_of_group);
            let (entry, alias) = found.ok_or_else(Refusal::missing)?;
            Ok(Answer::data(response::by_itself(response::alias(&Mounts::of(book), entry, alias))))
        }
        (["id", id], Verb::Delete) => delete(book, id, is_of_group).await,
        (["id", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn reading(is_of_group: bool) -> Operation {
    if is_of_group { Operation::GroupRead } else { Operation::EntityRead }
}

fn writing(is_of_group: bool) -> Operation {
    if is_of_group { Operation::GroupPut } else { Operation::EntityPut }
}

/// How rules name the entity or group that has an alias.
fn subject(known: &Entities, is_of_group: bool, owner: EntityId) -> Option<String> {
    Some(format!("{}{}", if is_of_group { GROUPS_FOLDER } else { ENTITIES_FOLDER }, known.entry(owner)?.name()))
}

fn find<'a>(known: &'a Entities, scope: &Scope, id: &str, is_of_group: bool) -> Option<Owned<'a, Alias>> {
    known.alias(scope.entry(known, id)?.id).filter(|(_, alias)| alias.is_of_group == is_of_group)
}

async fn delete(book: &Book<'_>, id: &str, is_of_group: bool) -> Result<Answer, Refusal> {
    let plan = |known: &Entities| {
        let Some((entry, alias)) = find(known, &book.scope, id, is_of_group) else { return Ok(Planned::nothing()) };
        let subject = subject(known, is_of_group, alias.of).unwrap_or_default();
        Ok(Planned { subject, changes: vec![Change::Drop(entry.id)], answer: Answer::Nothing })
    };
    book.change(writing(is_of_group), &book.all(is_of_group), plan).await
}

/// What a client says of an alias.
struct Wish {
    id: String,
    is_of_group: bool,
    /// How rules name an owner that is yet to be created.
    all: String,
    /// The id of the entity or group that gets it.
    owner: Option<String>,
    mount: Option<String>,
    name: Option<String>,
    metadata: Option<BTreeMap<String, String>>,
    /// Ids for a new alias, and for a new entity or group if the client names none.
    new: [EntityId; 2],
}

async fn write(book: &Book<'_>, id: &str, is_of_group: bool) -> Result<Answer, Refusal> {
    let text = |name: &str| book.call.nonempty_text(name);
    let wish = Wish {
        id: id.to_owned(),
        is_of_group,
        all: book.all(is_of_group),
        owner: text("canonical_id")?.or(text("entity_id")?),
        mount: text("mount_accessor")?,
        name: text("name")?,
        metadata: book.pairs("custom_metadata")?,
        new: [new_id(), new_id()],
    };
    let mounts = Mounts::of(book);
    let principals = |mount: &str, name: &str| match mounts.find(mount) {
        Some((kind, path)) if !is_of_group => principals_of(book.vault, kind, path, name),
        _ => Vec::new(),
    };
    let plan = |known: &Entities| written(known, &wish, &mounts, &principals);
    let mut answer = book.change(writing(is_of_group), &book.all(is_of_group), plan).await?;
    let mount = wish.mount.as_deref().filter(|_| !is_of_group).and_then(|mount| mounts.find(mount));
    if let (Answer::Enveloped(envelope), Some((kind, path))) = (&mut answer, mount) {
        envelope.warnings.extend(warning_for_alias(book.vault, kind, path));
    }
    Ok(answer)
}

fn written(
    known: &Entities,
    wish: &Wish,
    mounts: &Mounts,
    principals: &dyn Fn(&str, &str) -> Vec<PrincipalName>,
) -> Result<Planned, Refusal> {
    let before = match wish.id.as_str() {
        "" => None,
        id => Some(find(known, &mounts.scope, id, wish.is_of_group).ok_or_else(|| Refusal::bad("invalid alias ID provided"))?),
    };
    let mount = wish.mount.clone().or(before.map(|(_, alias)| alias.mount.clone()));
    let name = wish.name.clone().or(before.map(|(_, alias)| alias.name.clone()));
    let (Some(mount), Some(name)) = (mount, name) else {
        return Err(Refusal::bad("'id' or 'mount_accessor' and 'name' must be provided"));
    };
    if !mounts.has(&mount) {
        return Err(Refusal::bad(format!("invalid mount accessor {mount:?}")));
    }
    let same = known.login(wish.is_of_group, &mount, &name);
    if let (Some((entry, _)), Some((same, _))) = (before, same)
        && entry.id != same.id
    {
        return Err(Refusal::bad("alias with combination of mount accessor and name already exists"));
    }
    // An alias at a mount of the namespace may be one that the cluster's administrator gave to an entity or group outside it.
    if same.is_some_and(|(entry, _)| !mounts.scope.has(known, entry)) {
        return Err(Refusal::bad("alias with combination of mount accessor and name already exists outside this namespace"));
    }
    let before = before.or(same);
    let mut changes = Vec::new();
    let of = owner(known, &mounts.scope, wish, before, &mut changes)?;
    let after = Alias {
        of,
        is_of_group: wish.is_of_group,
        metadata: wish.metadata.clone().or(before.map(|(_, alias)| alias.metadata.clone())).unwrap_or_default(),
        merged_from: before.map(|(_, alias)| alias.merged_from.clone()).unwrap_or_default(),
        principals: holders(known, before, (of, &mount, &name), principals(&mount, &name)),
        mount,
        name,
    };
    if before.is_some_and(|(_, alias)| *alias == after) {
        return Ok(Planned::nothing());
    }
    let others = known.aliases_of(of).filter(|(entry, _)| before.is_none_or(|(before, _)| before.id != entry.id));
    for (entry, other) in others {
        if wish.is_of_group {
            // A group has one, and this is it from now on.
            changes.push(Change::Drop(entry.id));
        } else if other.mount == after.mount {
            return Err(Refusal::bad("Alias already exists for requested entity and mount accessor"));
        }
    }
    let id = before.map_or(wish.new[0], |(entry, _)| entry.id);
    let subject = subject(known, wish.is_of_group, of).unwrap_or_else(|| wish.all.clone());
    let entry =
        before.map_or_else(|| Entry::new(id, About::Alias(after.clone())), |(entry, _)| entry.next(About::Alias(after.clone())));
    changes.push(Change::Put(Arc::new(entry)));
    Ok(Planned { subject, changes, answer: Answer::data(json!({ "id": shown(id), "canonical_id": shown(of) })) })
}

/// Whose the alias is: whom the client names, whose it was, or somebody new.
fn owner(
    known: &Entities,
    scope: &Scope,
    wish: &Wish,
    before: Option<Owned<'_, Alias>>,
    changes: &mut Vec<Change>,
) -> Result<EntityId, Refusal> {
    if let Some(owner) = &wish.owner {
        let id = scope.entry(known, owner).map(|entry| entry.id);
        if !wish.is_of_group {
            return id.filter(|id| known.entity(*id).is_some()).ok_or_else(|| Refusal::bad("invalid canonical ID"));
        }
        let (entry, group) =
            id.and_then(|id| known.group(id)).ok_or_else(|| Refusal::bad("invalid group ID given in 'canonical_id'"))?;
        return if group.is_external { Ok(entry.id) } else { Err(Refusal::bad("alias can't be set on an internal group")) };
    }
    if let Some((_, alias)) = before {
        return Ok(alias.of);
    }
    let id = wish.new[1];
    let digits = shown(id);
    let about = match wish.is_of_group {
        true => About::Group(Group { name: scope.stored(&format!("group_{digits}")), is_external: true, ..Group::default() }),
        false => About::Entity(Entity { name: scope.stored(&format!("entity_{digits}")), ..Entity::default() }),
    };
    changes.push(Change::Put(Arc::new(Entry::new(id, about))));
    Ok(id)
}

/// Who logs in under this name: those who did already, and all others that can be known and have no other alias.
fn holders(
    known: &Entities,
    before: Option<Owned<'_, Alias>>,
    (of, mount, name): (EntityId, &str, &str),
    principals: Vec<PrincipalName>,
) -> Vec<PrincipalName> {
    let same = before.filter(|(_, alias)| (alias.mount.as_str(), alias.name.as_str()) == (mount, name));
    let mut holders = same.map(|(_, alias)| alias.principals.clone()).unwrap_or_default();
    if mount.starts_with("cert_") && !holders.is_empty() && same.is_some_and(|(_, alias)| alias.of == of) {
        // Another role may be about another authority, whose people have the same names. A change of metadata gives them nothing.
        return holders;
    }
    let own = before.map(|(entry, _)| entry.id);
    let is_free = |principal: &PrincipalName| known.login_of(principal).is_none_or(|(entry, _)| Some(entry.id) == own);
    for principal in principals.into_iter().filter(is_free) {
        if !holders.contains(&principal) {
            holders.push(principal);
        }
    }
    holders.truncate(ALIAS_PRINCIPALS_MAX);
    holders
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whoever_writes_an_alias_of_certificates_again_adds_nobody() {
        let principal = |name: &str| PrincipalName::parse(name).unwrap();
        let found = vec![principal("cert/people/ana"), principal("cert/partners/ana")];
        let (ana, bob) = (EntityId([1; 16]), EntityId([2; 16]));
        let after = |mount: &str, of: EntityId| {
            let alias = Alias {
                of: ana,
                is_of_group: false,
                mount: mount.to_owned(),
                name: "ana".to_owned(),
                metadata: BTreeMap::new(),
                merged_from: Vec::new(),
                principals: found[..1].to_vec(),
            };
            let entry = Arc::new(Entry::new(EntityId([3; 16]), About::Alias(alias.clone())));
            holders(&Entities::default(), Some((&entry, &alias)), (of, mount, "ana"), found.clone())
        };
        assert_eq!(after("cert_1", ana), found[..1]);
        assert_eq!(after("cert_1", bob), found, "whose it is now has all of that name");
        assert_eq!(after("jwt_1", ana), found);
    }
}
