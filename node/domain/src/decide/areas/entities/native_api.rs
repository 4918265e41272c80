//! Turns a command of the native API into changes. These then pass the same checks as changes from the Vault API.

use super::{changed_event, decide_changes, read};
use crate::areas::entities::{
    Action, Alias, AliasRef, Change, ENTITIES_FOLDER, Entities, Entity, EntityId, EntitySettings, Entry, EntryAndBody, EntryBody,
    GROUPS_FOLDER, Group, GroupSettings, NamedCommand, Provider,
};
use crate::decide::{CommandReply, DecideResult, RequestContext};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Reason, Rejection};
use crate::state::{State, has_groups};
use std::collections::BTreeSet;
use std::sync::Arc;

type Plan = Result<Vec<Change>, Rejection>;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &NamedCommand) -> DecideResult {
    let state = ctx.state;
    let subject = command.subject();
    let name = command.name.as_str();
    let entities = &state.areas.entities;
    let found = entities.find(command.is_about_group(), name);
    let missing = || Rejection::missing(if command.is_about_group() { ObjectKind::Group } else { ObjectKind::Entity }, name);
    if matches!(command.action, Action::ReadEntity | Action::ReadGroup) {
        let decided = read(ctx, command.operation(), &subject, found.map(|entry| entry.id))?;
        return found.map(|_| decided).ok_or_else(missing);
    }
    if let (Action::Link(login), Some(entry)) = (&command.action, found)
        && let Some(accepted) = ctx.accept_link(&entities.principals_below(vec![entry.id]), login)
    {
        let unchanged = changed_event(command.operation(), &super::subject_of(entities, &[], entry), Vec::new());
        return Ok((std::iter::once(unchanged).chain(accepted?).collect(), CommandReply::Done));
    }
    ctx.permit_system(Capability::Identities, &subject)?;
    let entity = || found.and_then(|entry| entities.entity(entry.id)).ok_or_else(missing);
    let changes = match &command.action {
        Action::ReadEntity | Action::ReadGroup => Vec::new(),
        Action::PutEntity(settings) => put_entity(found, command, settings)?,
        Action::DeleteEntity => entities.plan_entity_deletion(&[entity()?.0.id]),
        Action::Link(principal) => link(ctx, entity()?.0, principal, command.ids[1])?,
        Action::Unlink(alias) => unlink(entities, entity()?.0, alias)?,
        Action::Merge(sources) => merge(ctx, entity()?, sources)?,
        Action::PutGroup(settings) => put_group(ctx, found, command, settings)?,
        Action::DeleteGroup => entities.plan_group_deletion(found.ok_or_else(missing)?.id),
    };
    // Use the stored name, so that the journal always spells it the same way.
    let subject = found.map_or(subject, |entry| super::subject_of(entities, &[], entry));
    decide_changes(ctx, command.operation(), &subject, &changes)
}

fn put_entity(found: Option<&Arc<Entry>>, command: &NamedCommand, settings: &EntitySettings) -> Plan {
    check_version(command, found, settings.if_version)?;
    let new = || Entity { name: command.name.clone(), ..Entity::default() };
    let entity = Entity {
        policies: distinct(&settings.policies),
        disabled: settings.disabled,
        metadata: settings.metadata.clone(),
        ..found.and_then(|entry| entry.entity()).cloned().unwrap_or_else(new)
    };
    Ok(vec![put(found, command.ids[0], EntryBody::Entity(entity))])
}

fn link(ctx: &RequestContext<'_>, entity: &Entry, principal: &PrincipalName, id: EntityId) -> Plan {
    let state = ctx.state;
    let entities = &ctx.state.areas.entities;
    let (found, alias) = match entities.alias_for(principal) {
        Some((entry, alias)) => (Some(entry), Alias { of: entity.id, ..alias.clone() }),
        None => {
            let Some((mount, name)) = state.alias_for(principal) else {
                ctx.permit_system(Capability::Identities, super::identity_of(principal))?;
                return Err(Rejection::not_found("login", principal));
            };
            match entities.alias_at(false, &mount, &name).filter(|(_, alias)| alias.of == entity.id) {
                Some((entry, alias)) => {
                    let principals = alias.principals.iter().chain([principal]).cloned().collect();
                    (Some(entry), Alias { principals, ..alias.clone() })
                }
                None => (None, Alias { principals: vec![principal.clone()], ..Alias::new(entity.id, false, mount, name) }),
            }
        }
    };
    let is_other = |(other, _): &EntryAndBody<'_, Alias>| found.is_none_or(|found| found.id != other.id);
    let mut changes = Vec::new();
    let (found, alias) = match entities.aliases_of(entity.id).filter(is_other).find(|(_, other)| other.mount == alias.mount) {
        None => (found, alias),
        // The person's OIDC provider has given them a new subject, so add it to their existing alias.
        Some((entry, own)) if state.issuer_of(principal).is_some_and(Issuer::is_oidc_only) => {
            changes.extend(found.map(|found| Change::Drop(found.id)));
            (Some(entry), Alias { principals: [own.principals.clone(), alias.principals].concat(), ..own.clone() })
        }
        Some(_) => {
            let name = entity.name();
            return Err(Rejection::invalid(format!(
                "{name} already has a login at the auth mount of {principal}: unlink that first"
            )));
        }
    };
    if alias.principals.len() > limits::ALIAS_PRINCIPALS_MAX {
        return Err(Rejection::Limit(format!("an alias can have at most {} principals", limits::ALIAS_PRINCIPALS_MAX)));
    }
    changes.push(put(found, id, EntryBody::Alias(alias)));
    Ok(changes)
}

fn unlink(entities: &Entities, entity: &Entry, wanted: &AliasRef) -> Plan {
    let found = entities.aliases_of(entity.id).find(|(entry, alias)| match wanted {
        AliasRef::Id(id) => entry.id == *id,
        AliasRef::Principal(principal) => alias.principals.contains(principal),
    });
    let (alias, _) = found.ok_or_else(|| Rejection::not_found("that alias of", entity.name()))?;
    Ok(vec![Change::Drop(alias.id)])
}

fn merge(ctx: &RequestContext<'_>, target: EntryAndBody<'_, Entity>, sources: &[String]) -> Plan {
    let entities = &ctx.state.areas.entities;
    let ids = resolve(ctx, false, sources)?;
    if ids.is_empty() || ids.contains(&target.0.id) {
        return Err(Rejection::invalid(format!("name one or more other entities to merge into {}", target.1.name)));
    }
    let sources: Vec<_> = ids.into_iter().filter_map(|id| entities.entity(id)).collect();
    entities.plan_merge(target.0, target.1, &sources, &[]).map_err(|_| {
        Rejection::invalid("two of these entities have a login at the same auth mount: unlink one of these logins first")
    })
}

fn put_group(ctx: &RequestContext<'_>, found: Option<&Arc<Entry>>, command: &NamedCommand, settings: &GroupSettings) -> Plan {
    check_version(command, found, settings.if_version)?;
    let is_external = settings.is_external || settings.alias.is_some();
    let new = || Group { name: command.name.clone(), is_external, ..Group::default() };
    let before = found.and_then(|entry| entry.group()).cloned().unwrap_or_else(new);
    if before.is_external != is_external {
        let kind = if before.is_external { "external" } else { "internal" };
        return Err(Rejection::invalid(format!("{} is an {kind} group, and its type cannot be changed", before.name)));
    }
    if is_external && !(settings.members.is_empty() && settings.subgroups.is_empty()) {
        return Err(Rejection::invalid("an external group gets its members from its identity provider: name none"));
    }
    let group = Group {
        policies: distinct(&settings.policies),
        metadata: settings.metadata.clone(),
        entities: if is_external { before.entities } else { resolve(ctx, false, &settings.members)? },
        groups: resolve(ctx, true, &settings.subgroups)?,
        ..before
    };
    let id = found.map_or(command.ids[0], |entry| entry.id);
    let mut changes = vec![put(found, id, EntryBody::Group(group))];
    changes.extend(set_alias(ctx.state, id, settings.alias.as_ref(), command.ids[1])?);
    Ok(changes)
}

fn set_alias(
    state: &State,
    group: EntityId,
    wanted: Option<&(Provider, String)>,
    id: EntityId,
) -> Result<Option<Change>, Rejection> {
    let entities = &state.areas.entities;
    let before = entities.aliases_of(group).next();
    let Some((provider, name)) = wanted else { return Ok(before.map(|(entry, _)| Change::Drop(entry.id))) };
    let mount = match provider {
        Provider::Issuer(issuer) => Provider::key_of_issuer(issuer),
        Provider::Mount(path) => {
            let found = state.auth_mounts().into_iter().find(|mount| mount.path == path.trim_matches('/'));
            let found = found.ok_or_else(|| Rejection::missing(ObjectKind::AuthMount, path))?;
            if !has_groups(&found.kind) {
                return Err(Rejection::invalid(format!("a {} mount has no groups: name a jwt, oidc or ldap mount", found.kind)));
            }
            found.accessor()
        }
    };
    if before.is_some_and(|(_, alias)| alias.mount == mount && alias.name == *name) {
        return Ok(None);
    }
    if let Provider::Issuer(issuer) = provider {
        state.identity.issuer(issuer).ok_or_else(|| Rejection::missing(ObjectKind::Issuer, issuer))?;
        if state.identity.groups_claim(issuer).is_none() {
            return Err(Rejection::invalid(format!("issuer {issuer} has no groups claim: write it again with --groups-claim")));
        }
    }
    if entities.alias_at(true, &mount, name).is_some_and(|(_, other)| other.of != group) {
        return Err(Rejection::Exists { what: "a group with the alias".into(), name: name.clone() });
    }
    let metadata = before.map(|(_, alias)| alias.metadata.clone()).unwrap_or_default();
    let alias = Alias { metadata, ..Alias::new(group, true, mount, name.clone()) };
    Ok(Some(put(before.map(|(entry, _)| entry), id, EntryBody::Alias(alias))))
}

/// The ids of entities or groups. Only a caller who may read one learns that it does not exist.
fn resolve(ctx: &RequestContext<'_>, is_group: bool, names: &[String]) -> Result<Vec<EntityId>, Rejection> {
    if names.len() > limits::GROUP_MEMBERS_MAX {
        return Err(Rejection::Limit(format!("a request can name at most {} entities or groups", limits::GROUP_MEMBERS_MAX)));
    }
    let (folder, kind) = if is_group { (GROUPS_FOLDER, "group") } else { (ENTITIES_FOLDER, "entity") };
    let id_of = |name: &String| {
        if name.len() > limits::ENTITY_NAME_BYTES_MAX {
            return Err(super::invalid_name());
        }
        if let Some(entry) = ctx.state.areas.entities.find(is_group, name) {
            return Ok(entry.id);
        }
        ctx.permit_system(Capability::Identities, &format!("{folder}{name}"))?;
        Err(Rejection::not_found(kind, name))
    };
    Ok(distinct(&names.iter().map(id_of).collect::<Result<Vec<_>, _>>()?))
}

fn check_version(command: &NamedCommand, found: Option<&Arc<Entry>>, expected: Option<u64>) -> Result<(), Rejection> {
    let found = found.map_or(0, |entry| entry.version);
    let Some(expected) = expected.filter(|expected| *expected != found) else { return Ok(()) };
    Err(Reason::ObjectVersion { object: command.subject(), found, expected }.into())
}

fn put(found: Option<&Arc<Entry>>, id: EntityId, body: EntryBody) -> Change {
    match found {
        Some(entry) => Change::update(entry, body),
        None => Change::Put(Arc::new(Entry::new(id, body))),
    }
}

fn distinct<T: Ord + Clone>(items: &[T]) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.iter().filter(|item| seen.insert(*item)).cloned().collect()
}
