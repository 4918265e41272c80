//! `identity/entity-alias/` and `identity/group-alias/`: the names that entities and groups have in auth methods.

use super::context::{IdentityContext, Plan, format_id, new_id};
use super::response::{self, Mounts};
use super::scope::Scope;
use crate::vault::auth::{alias_principals, warning_for_alias};
use crate::vault::call::Verb;
use crate::vault::reply::{Refusal, Reply};
use node_domain::areas::entities::{
    Alias, Change, ENTITIES_FOLDER, Entities, Entity, EntityId, Entry, EntryAndBody, EntryBody, GROUPS_FOLDER, Group,
};
use node_domain::ids::PrincipalName;
use node_domain::limits::ALIAS_PRINCIPALS_MAX;
use node_domain::operation::Operation;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) async fn route(ctx: &IdentityContext<'_>, rest: &[&str], is_group: bool) -> Result<Reply, Refusal> {
    match (rest, ctx.call.verb) {
        ([], Verb::Write) => write(ctx, &ctx.call.text("id")?.unwrap_or_default(), is_group).await,
        (["id", id], Verb::Write) => write(ctx, id, is_group).await,
        (["id"], Verb::List) => {
            let include = |entry: &Entry| entry.alias().is_some_and(|alias| alias.is_of_group == is_group);
            response::list(ctx, read_operation(is_group), &ctx.folder(is_group), include, false).await
        }
        (["id", id], Verb::Read) => {
            let find_owner = |entities: &Entities| find(entities, &ctx.scope, id, is_group).map(|(_, alias)| alias.of);
            let view = ctx.authorize_read(read_operation(is_group), &ctx.folder(is_group), find_owner).await?;
            let found = find(&view.state.areas().entities, &ctx.scope, id, is_group);
            let (entry, alias) = found.ok_or_else(Refusal::not_found)?;
            Ok(Reply::data(response::with_namespace(response::alias(&Mounts::new(ctx), entry, alias))))
        }
        (["id", id], Verb::Delete) => delete(ctx, id, is_group).await,
        (["id", ..] | [], _) => Err(Refusal::unsupported_operation()),
        _ => Err(Refusal::unsupported_path()),
    }
}

fn read_operation(is_group: bool) -> Operation {
    if is_group { Operation::GroupRead } else { Operation::EntityRead }
}

fn write_operation(is_group: bool) -> Operation {
    if is_group { Operation::GroupPut } else { Operation::EntityPut }
}

/// Returns the policy path of the entity or group that owns an alias.
fn subject(entities: &Entities, is_group: bool, owner: EntityId) -> Option<String> {
    Some(format!("{}{}", if is_group { GROUPS_FOLDER } else { ENTITIES_FOLDER }, entities.entry(owner)?.name()))
}

fn find<'a>(entities: &'a Entities, scope: &Scope, id: &str, is_group: bool) -> Option<EntryAndBody<'a, Alias>> {
    entities.alias(scope.entry(entities, id)?.id).filter(|(_, alias)| alias.is_of_group == is_group)
}

async fn delete(ctx: &IdentityContext<'_>, id: &str, is_group: bool) -> Result<Reply, Refusal> {
    let plan = |entities: &Entities| {
        let Some((entry, alias)) = find(entities, &ctx.scope, id, is_group) else { return Ok(Plan::empty()) };
        let subject = subject(entities, is_group, alias.of).unwrap_or_default();
        Ok(Plan { subject, changes: vec![Change::Drop(entry.id)], reply: Reply::NoContent })
    };
    ctx.change(write_operation(is_group), &ctx.folder(is_group), plan).await
}

/// The alias fields of a write request.
struct AliasSpec {
    id: String,
    is_group: bool,
    /// The policy path to use for an owner that does not exist yet.
    default_subject: String,
    /// The id of the owning entity or group.
    owner: Option<String>,
    mount: Option<String>,
    name: Option<String>,
    metadata: Option<BTreeMap<String, String>>,
    /// Ids for a new alias, and for a new entity or group if the client names none.
    new_ids: [EntityId; 2],
}

async fn write(ctx: &IdentityContext<'_>, id: &str, is_group: bool) -> Result<Reply, Refusal> {
    let text = |name: &str| ctx.call.nonempty_text(name);
    let spec = AliasSpec {
        id: id.to_owned(),
        is_group,
        default_subject: ctx.folder(is_group),
        owner: text("canonical_id")?.or(text("entity_id")?),
        mount: text("mount_accessor")?,
        name: text("name")?,
        metadata: ctx.string_map("custom_metadata")?,
        new_ids: [new_id(), new_id()],
    };
    let mounts = Mounts::new(ctx);
    let principals = |mount: &str, name: &str| match mounts.find(mount) {
        Some((kind, path)) if !is_group => alias_principals(ctx.vault, kind, path, name),
        _ => Vec::new(),
    };
    let plan = |entities: &Entities| plan_write(entities, &spec, &mounts, &principals);
    let mut reply = ctx.change(write_operation(is_group), &ctx.folder(is_group), plan).await?;
    let mount = spec.mount.as_deref().filter(|_| !is_group).and_then(|mount| mounts.find(mount));
    if let (Reply::Enveloped(envelope), Some((kind, path))) = (&mut reply, mount) {
        envelope.warnings.extend(warning_for_alias(ctx.vault, kind, path));
    }
    Ok(reply)
}

fn plan_write(
    entities: &Entities,
    spec: &AliasSpec,
    mounts: &Mounts,
    principals: &dyn Fn(&str, &str) -> Vec<PrincipalName>,
) -> Result<Plan, Refusal> {
    let before = match spec.id.as_str() {
        "" => None,
        id => {
            Some(find(entities, &mounts.scope, id, spec.is_group).ok_or_else(|| Refusal::invalid("invalid alias ID provided"))?)
        }
    };
    let mount = spec.mount.clone().or(before.map(|(_, alias)| alias.mount.clone()));
    let name = spec.name.clone().or(before.map(|(_, alias)| alias.name.clone()));
    let (Some(mount), Some(name)) = (mount, name) else {
        return Err(Refusal::invalid("'id' or 'mount_accessor' and 'name' must be provided"));
    };
    if !mounts.has(&mount) {
        return Err(Refusal::invalid(format!("invalid mount accessor {mount:?}")));
    }
    let by_name = entities.alias_at(spec.is_group, &mount, &name);
    if let (Some((entry, _)), Some((by_name, _))) = (before, by_name)
        && entry.id != by_name.id
    {
        return Err(Refusal::invalid("alias with combination of mount accessor and name already exists"));
    }
    // An alias at a mount of the namespace may be one that the cluster's administrator gave to an entity or group outside it.
    if by_name.is_some_and(|(entry, _)| !mounts.scope.contains(entities, entry)) {
        return Err(Refusal::invalid("alias with combination of mount accessor and name already exists outside this namespace"));
    }
    let before = before.or(by_name);
    let mut changes = Vec::new();
    let owner_id = resolve_owner(entities, &mounts.scope, spec, before, &mut changes)?;
    let after = Alias {
        of: owner_id,
        is_of_group: spec.is_group,
        metadata: spec.metadata.clone().or(before.map(|(_, alias)| alias.metadata.clone())).unwrap_or_default(),
        merged_from: before.map(|(_, alias)| alias.merged_from.clone()).unwrap_or_default(),
        principals: bind_principals(entities, before, owner_id, &mount, &name, principals(&mount, &name)),
        mount,
        name,
    };
    if before.is_some_and(|(_, alias)| *alias == after) {
        return Ok(Plan::empty());
    }
    let others = entities.aliases_of(owner_id).filter(|(entry, _)| before.is_none_or(|(before, _)| before.id != entry.id));
    for (entry, other) in others {
        if spec.is_group {
            // A group has only one alias, so this one replaces it.
            changes.push(Change::Drop(entry.id));
        } else if other.mount == after.mount {
            return Err(Refusal::invalid("Alias already exists for requested entity and mount accessor"));
        }
    }
    let id = before.map_or(spec.new_ids[0], |(entry, _)| entry.id);
    let subject = subject(entities, spec.is_group, owner_id).unwrap_or_else(|| spec.default_subject.clone());
    let entry = before.map_or_else(
        || Entry::new(id, EntryBody::Alias(after.clone())),
        |(entry, _)| entry.next_version(EntryBody::Alias(after.clone())),
    );
    changes.push(Change::Put(Arc::new(entry)));
    Ok(Plan { subject, changes, reply: Reply::data(json!({ "id": format_id(id), "canonical_id": format_id(owner_id) })) })
}

/// Returns the alias's owner: the requested one, else the current one, else a new one that is added to `changes`.
fn resolve_owner(
    entities: &Entities,
    scope: &Scope,
    spec: &AliasSpec,
    before: Option<EntryAndBody<'_, Alias>>,
    changes: &mut Vec<Change>,
) -> Result<EntityId, Refusal> {
    if let Some(owner) = &spec.owner {
        let id = scope.entry(entities, owner).map(|entry| entry.id);
        if !spec.is_group {
            return id.filter(|id| entities.entity(*id).is_some()).ok_or_else(|| Refusal::invalid("invalid canonical ID"));
        }
        let (entry, group) =
            id.and_then(|id| entities.group(id)).ok_or_else(|| Refusal::invalid("invalid group ID given in 'canonical_id'"))?;
        return if group.is_external { Ok(entry.id) } else { Err(Refusal::invalid("alias can't be set on an internal group")) };
    }
    if let Some((_, alias)) = before {
        return Ok(alias.of);
    }
    let id = spec.new_ids[1];
    let uuid = format_id(id);
    let body = match spec.is_group {
        true => {
            EntryBody::Group(Group { name: scope.stored_name(&format!("group_{uuid}")), is_external: true, ..Group::default() })
        }
        false => EntryBody::Entity(Entity { name: scope.stored_name(&format!("entity_{uuid}")), ..Entity::default() }),
    };
    changes.push(Change::Put(Arc::new(Entry::new(id, body))));
    Ok(id)
}

/// Returns the principals that log in under this alias: the current ones if its mount and name are unchanged, plus those of
/// `principals` that have no other alias.
fn bind_principals(
    entities: &Entities,
    before: Option<EntryAndBody<'_, Alias>>,
    owner_id: EntityId,
    mount: &str,
    name: &str,
    principals: Vec<PrincipalName>,
) -> Vec<PrincipalName> {
    let unchanged = before.filter(|(_, alias)| (alias.mount.as_str(), alias.name.as_str()) == (mount, name));
    let mut bound = unchanged.map(|(_, alias)| alias.principals.clone()).unwrap_or_default();
    if mount.starts_with("cert_") && !bound.is_empty() && unchanged.is_some_and(|(_, alias)| alias.of == owner_id) {
        // Another role may trust another CA that issues the same names. A metadata change must not give those clients the alias.
        return bound;
    }
    let alias_id = before.map(|(entry, _)| entry.id);
    let is_free = |principal: &PrincipalName| entities.alias_for(principal).is_none_or(|(entry, _)| Some(entry.id) == alias_id);
    for principal in principals.into_iter().filter(is_free) {
        if !bound.contains(&principal) {
            bound.push(principal);
        }
    }
    bound.truncate(ALIAS_PRINCIPALS_MAX);
    bound
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewriting_a_certificate_alias_adds_no_principals() {
        let principal = |name: &str| PrincipalName::parse(name).unwrap();
        let found = vec![principal("cert/people/ana"), principal("cert/partners/ana")];
        let ana = EntityId([1; 16]);
        let bob = EntityId([2; 16]);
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
            let entry = Arc::new(Entry::new(EntityId([3; 16]), EntryBody::Alias(alias.clone())));
            bind_principals(&Entities::default(), Some((&entry, &alias)), of, mount, "ana", found.clone())
        };
        assert_eq!(after("cert_1", ana), found[..1]);
        assert_eq!(after("cert_1", bob), found, "whose it is now has all of that name");
        assert_eq!(after("jwt_1", ana), found);
    }
}
