//! Authorizes and validates changes to entities, groups and aliases.
//!
//! Policy rules address an entity as `entity/ana` and a group as `group/ops`. Changing an alias needs permission on its entity or
//! group. To prevent privilege escalation, the policies that an entity gains, directly or through groups, are checked like those
//! of a new token.

mod disabling;
mod external_groups;
mod idle;
mod issuers;
mod logins;
mod native_api;
mod provider_logins;

pub(in crate::decide) use disabling::disable_entities;
pub(in crate::decide) use provider_logins::AuthenticatedUser;

use crate::areas::administration::Grantee;
use crate::areas::entities::{
    Change, ENTITIES_FOLDER, Entities, EntitiesCommand, EntitiesEvent, EntitiesSystemCommand, EntityId, Entry, EntryBody,
};
use crate::areas::{AreaEvent, Described as _};
use crate::decide::policies::{DELEGATE, PROPOSE};
use crate::decide::{CommandReply, Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::IdentityState;
use crate::ids::{PolicyName, PrincipalName};
use crate::limits;
use crate::operation::Operation;
use crate::policy::{Capability, ROOT};
use crate::record::Digest;
use crate::redaction::contains_token;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

pub(super) fn decide(ctx: &RequestContext<'_>, command: &EntitiesCommand) -> DecideResult {
    use Operation as O;
    let (operation, _, subject) = command.describe();
    if !matches!(
        operation,
        O::EntityPut | O::EntityDelete | O::EntityMerge | O::EntityRead | O::GroupPut | O::GroupDelete | O::GroupRead
    ) {
        return Err(Rejection::invalid("this operation does not apply to entities"));
    }
    if subject.len() > limits::ENTITY_NAME_BYTES_MAX + "entity/".len() {
        return Err(invalid_name());
    }
    match command {
        EntitiesCommand::Change { changes, .. } => decide_changes(ctx, operation, &subject, changes),
        EntitiesCommand::Look { entry, .. } => read(ctx, operation, &subject, *entry),
        EntitiesCommand::Named(command) => native_api::decide(ctx, command),
    }
}

pub(super) fn system_command(state: &State, context: &Context, system_command: &EntitiesSystemCommand) -> DecideResult {
    match system_command {
        EntitiesSystemCommand::Meet(login) => logins::system_command(state, context, login),
        EntitiesSystemCommand::Reserved => Err(Rejection::invalid("this command does not exist")),
        EntitiesSystemCommand::RemoveIdleMembers { group, members } => idle::remove_members(state, context, *group, members),
        EntitiesSystemCommand::DeleteIdle(entities) => idle::delete(state, context, entities),
    }
}

fn read(ctx: &RequestContext<'_>, operation: Operation, subject: &str, entry: Option<EntityId>) -> DecideResult {
    let own = ctx.state.entity_of(ctx.token).map(|(own, _)| own.id);
    // Policy rules and the journal use the entity's stored name, even if the caller gave an id, an alias, or the name in another
    // case.
    let entities = &ctx.state.areas.entities;
    let named = entry.and_then(|id| entities.entry(id)).map(|entry| subject_of(entities, &[], entry));
    let subject = named.unwrap_or_else(|| subject.to_owned());
    if own.is_none() || own != entry {
        ctx.permit_system(Capability::Identities, &subject)?;
    }
    Ok((vec![Event::Observed { operation, environment: None, subject }], CommandReply::Done))
}

fn changed_result(operation: Operation, subject: &str, changes: Vec<Change>) -> DecideResult {
    Ok((vec![changed_event(operation, subject, changes)], CommandReply::Done))
}

fn changed_event(operation: Operation, subject: &str, changes: Vec<Change>) -> Event {
    Event::Area(AreaEvent::Entities(EntitiesEvent::Changed { operation, subject: subject.to_owned(), changes }))
}

fn decide_changes(ctx: &RequestContext<'_>, operation: Operation, subject: &str, changes: &[Change]) -> DecideResult {
    let before = &ctx.state.areas.entities;
    ctx.permit_system(Capability::Identities, subject)?;
    for change in changes {
        let (old, new) = match change {
            Change::Put(entry) => (before.entry(entry.id), Some(entry)),
            Change::Drop(id) => (before.entry(*id), None),
        };
        for entry in old.into_iter().chain(new) {
            ctx.permit_system(Capability::Identities, &subject_of(before, changes, entry))?;
        }
        if let Some(entry) = new {
            permit_binding(ctx, changes, entry)?;
            if ctx.state.adds_foreign_login(entry) {
                // An issuer or the settings of the mount have changed since.
                return Err(conflict(entry.name(), "changed", "unchanged since it was read"));
            }
        }
    }
    let after = apply_changes(before, changes, ctx.context)?;
    let emptied = external_groups::remove_stale_members(before, &after, changes);
    let after = apply_changes(&after, &emptied, ctx.context)?;
    let changes = &[changes, &emptied].concat();
    let mut granted = BTreeSet::new();
    let mut grantees = BTreeSet::new();
    let mut flags = PROPOSE;
    for change in changes {
        match change {
            Change::Put(entry) if after.entry(entry.id).is_some() => {
                check_references(&after, entry)?;
                let added = gained_policies(before, &after, entry);
                let owner = after.entry(entry.alias().map_or(entry.id, |alias| alias.of)).filter(|_| !added.is_empty());
                // Use the owner's name from before the change, so that renaming a group does not give it another group's
                // delegation.
                grantees.extend(owner.map(|owner| Grantee::from_entry(before.entry(owner.id).unwrap_or(owner))));
                if owner.is_some() && before.entry(entry.id).is_none_or(|old| old.policies() == entry.policies()) {
                    flags = DELEGATE;
                }
                granted.extend(added);
            }
            Change::Put(_) => {}
            Change::Drop(id) => {
                if let Some(dependent) = after.referrers(*id).next() {
                    return Err(conflict(dependent.name(), "changed", "unchanged since it was read"));
                }
            }
        }
    }
    if !granted.is_empty() {
        ctx.check_grants_to(grantees.first().filter(|_| grantees.len() == 1), &Vec::from_iter(granted), &[], flags)?;
    }
    ctx.check_entities_keep_caller_disabled(&after)?;
    check_no_readmission(before, &after, changes)?;
    ctx.check_policy_removal(&lost_policies(ctx.state, &after, changes))
        .map_err(|denial| denial.with_detail(&removal_hint(ctx, &after, changes)))?;
    changed_result(operation, subject, changes.clone())
}

/// Refuses a link or merge that would take a login out of a disabled entity. Neither says that it admits someone.
fn check_no_readmission(before: &Entities, after: &Entities, changes: &[Change]) -> Result<(), Rejection> {
    for change in changes {
        let Change::Put(entry) = change else { continue };
        for login in entry.alias().into_iter().flat_map(|alias| &alias.principals) {
            if let (Some((old, was)), Some((new, is))) = (before.entity_for(login), after.entity_for(login))
                && old.id != new.id
                && was.disabled
                && !is.disabled
            {
                return Err(Rejection::invalid(format!(
                    "{login} is disabled, and this would admit it again: if that is right, run `holdfast entity enable {}` first",
                    was.name
                )));
            }
        }
    }
    Ok(())
}

/// How to propose the removal of the deny rules that these changes take from an entity or group.
fn removal_hint(ctx: &RequestContext<'_>, after: &Entities, changes: &[Change]) -> String {
    let mut texts = changes.iter().filter_map(|change| ctx.state.areas.entities.entry(change.id())).map(|old| {
        let kept = after.entry(old.id).map(|new| new.policies()).unwrap_or_default();
        ctx.removal_hint(&Grantee::from_entry(old), old.policies(), kept)
    });
    texts.find(|text| !text.is_empty()).unwrap_or_default()
}

/// Requires permission over each new group member, and over each principal that an alias binds, because an entity or group can
/// disable them or impose deny rules. If the principals are not known in advance, requires permission over all entities.
fn permit_binding(ctx: &RequestContext<'_>, changes: &[Change], entry: &Entry) -> Result<(), Rejection> {
    let before = &ctx.state.areas.entities;
    let existing = before.entry(entry.id);
    let permit = |subject: &str| ctx.permit_system(Capability::Identities, subject).map(drop);
    match &entry.about {
        EntryBody::Entity(_) => Ok(()),
        EntryBody::Group(_) => {
            let old = existing.map(|existing| existing.references()).unwrap_or_default();
            let new = entry.references().into_iter().filter(|id| !old.contains(id)).filter_map(|id| before.entry(id));
            new.map(|member| subject_of(before, changes, member)).try_for_each(|member| permit(&member))
        }
        EntryBody::Alias(alias) if alias.is_of_group || permit(ENTITIES_FOLDER).is_ok() => Ok(()),
        EntryBody::Alias(alias) => {
            let old = existing.and_then(|existing| existing.alias());
            let old = old.filter(|old| old.mount == alias.mount && old.name == alias.name);
            if old.is_none() && alias.principals.iter().all(is_federated) {
                return permit(ENTITIES_FOLDER);
            }
            let new = alias.principals.iter().filter(|who| old.is_none_or(|old| !old.principals.contains(who)));
            new.map(identity_of).try_for_each(permit)
        }
    }
}

/// The name by which policy rules address a principal's user, machine, certificate role or issuer.
fn identity_of(principal: &PrincipalName) -> &str {
    let mut parts = principal.as_str().split('/');
    let first = parts.next().unwrap_or_default();
    parts.next().unwrap_or(first)
}

/// Whether the principal is authenticated by an identity provider or a CA.
fn is_federated(principal: &PrincipalName) -> bool {
    ["cert/", "jwt/"].iter().any(|prefix| principal.as_str().starts_with(prefix))
}

/// The path of an entry in policy rules. An alias has the path of its entity or group.
fn subject_of(entities: &Entities, changes: &[Change], entry: &Entry) -> String {
    let put = |id: EntityId| {
        changes.iter().find_map(|change| match change {
            Change::Put(entry) if entry.id == id => Some(&**entry),
            _ => None,
        })
    };
    let owner = entry.alias().and_then(|alias| entities.entry(alias.of).map(|entry| &**entry).or_else(|| put(alias.of)));
    let named = owner.unwrap_or(entry);
    format!("{}/{}", if named.group().is_some() { "group" } else { "entity" }, named.name())
}

/// Applies the changes to a copy of `before`, validating each against the result of the previous ones.
fn apply_changes(before: &Entities, changes: &[Change], context: &Context) -> Result<Entities, Rejection> {
    let bytes: usize = changes.iter().map(Change::varying_bytes).sum();
    if changes.len() > limits::ENTITY_CHANGES_MAX || bytes > limits::TRANSACTION_BYTES_MAX {
        let max = limits::ENTITY_CHANGES_MAX;
        return Err(Rejection::Limit(format!(
            "this request changes more than {max} entries, or entries that are too large: split it into smaller requests"
        )));
    }
    let mut after = before.clone();
    for change in changes {
        match change {
            Change::Put(entry) => check_entry(&after, entry)?,
            Change::Drop(id) => drop(after.entry(*id).ok_or_else(|| conflict("an entry", "gone", "there"))?),
        }
        after.apply(std::slice::from_ref(change), context.stamp, &mut Digest::default()).map_err(Rejection::invalid)?;
    }
    if after.count() > limits::ENTITY_ENTRIES_MAX.max(before.count()) {
        let max = limits::ENTITY_ENTRIES_MAX;
        return Err(Rejection::Limit(format!("the limit of {max} entities, groups and aliases is reached")));
    }
    Ok(after)
}

/// The entry has changed since the caller read it.
fn conflict(path: &str, found: &str, expected: &str) -> Rejection {
    Rejection::Conflict { path: path.to_owned(), found: found.to_owned(), expected: expected.to_owned() }
}

fn is_valid_name(text: &str) -> bool {
    (1..=limits::ENTITY_NAME_BYTES_MAX).contains(&text.len()) && !contains_token(text)
}

fn invalid_name() -> Rejection {
    Rejection::invalid(format!("a name must have 1 to {} bytes and must not contain a token", limits::ENTITY_NAME_BYTES_MAX))
}

/// Validates an entry's fields, its version, and the uniqueness of its name.
fn check_entry(stored: &Entities, entry: &Entry) -> Result<(), Rejection> {
    if !is_valid_name(entry.name()) || entry.alias().is_some_and(|alias| !is_valid_name(&alias.mount)) {
        return Err(invalid_name());
    }
    let is_long = |(name, value): (&String, &String)| {
        name.is_empty()
            || name.len() > limits::TAG_BYTES_MAX
            || value.len() > limits::CUSTOM_VALUE_BYTES_MAX
            || contains_token(name)
    };
    if entry.metadata().len() > limits::CUSTOM_ENTRIES_MAX || entry.metadata().iter().any(is_long) {
        return Err(Rejection::invalid(format!(
            "metadata has at most {} entries, with names of 1 to {} bytes and values of at most {}",
            limits::CUSTOM_ENTRIES_MAX,
            limits::TAG_BYTES_MAX,
            limits::CUSTOM_VALUE_BYTES_MAX
        )));
    }
    if entry.policies().iter().any(|policy| policy.as_str() == ROOT) {
        return Err(Rejection::invalid("policies cannot contain root"));
    }
    if entry.references().len() > limits::GROUP_MEMBERS_MAX || entry.policies().len() > limits::TOKEN_POLICIES_MAX {
        let members = limits::GROUP_MEMBERS_MAX;
        let policies = limits::TOKEN_POLICIES_MAX;
        return Err(Rejection::Limit(format!("a group can have at most {members} members and {policies} policies")));
    }
    let found = stored.entry(entry.id).map_or(0, |stored| stored.version);
    if entry.version != found + 1 {
        return Err(conflict(entry.name(), &format!("v{found}"), &format!("v{}", entry.version.saturating_sub(1))));
    }
    match stored.find_conflict(entry) {
        Some(other) => Err(Rejection::Exists { what: "the name".into(), name: other.name().to_owned() }),
        None => Ok(()),
    }
}

/// Checks that the entries which `entry` refers to exist, and that the references are allowed.
fn check_references(after: &Entities, entry: &Entry) -> Result<(), Rejection> {
    match &entry.about {
        EntryBody::Entity(_) => Ok(()),
        EntryBody::Group(group) => {
            if group.is_external && !group.groups.is_empty() {
                return Err(Rejection::invalid("an external group cannot have subgroups"));
            }
            if group.entities.iter().any(|id| after.entity(*id).is_none())
                || group.groups.iter().any(|id| after.group(*id).is_none())
            {
                return Err(conflict(&group.name, "missing a member", "complete"));
            }
            if after.ancestor_groups(entry.id).contains(&entry.id) {
                return Err(Rejection::invalid(format!("group {:?} would be a member of itself", group.name)));
            }
            Ok(())
        }
        EntryBody::Alias(alias) => {
            let owner =
                after.entry(alias.of).filter(|owner| owner.alias().is_none() && owner.group().is_some() == alias.is_of_group);
            owner.ok_or_else(|| conflict(&alias.name, "without its owner", "whole"))?;
            let others = after.aliases_of(alias.of).filter(|(other, _)| other.id != entry.id);
            match others.map(|(_, other)| other).find(|other| other.mount == alias.mount || alias.is_of_group) {
                Some(other) => Err(Rejection::Exists { what: "an alias at this mount:".into(), name: other.name.clone() }),
                None => Ok(()),
            }
        }
    }
}

/// The policies that this entry newly grants to at least one holder.
fn gained_policies(before: &Entities, after: &Entities, entry: &Entry) -> BTreeSet<PolicyName> {
    let owner = entry.alias().map_or(entry.id, |alias| alias.of);
    let policies = after.policies_of(owner);
    let no_new_holders = before.entry(entry.id).is_some_and(|existing| match (&existing.about, &entry.about) {
        (EntryBody::Entity(old), EntryBody::Entity(_)) => !old.disabled,
        (EntryBody::Group(_), EntryBody::Group(_)) => {
            let old = existing.references();
            entry.references().iter().all(|member| old.contains(member))
        }
        (EntryBody::Alias(old), EntryBody::Alias(new)) => {
            (old.of, &old.mount, &old.name) == (new.of, &new.mount, &new.name)
                && new.principals.iter().all(|principal| old.principals.contains(principal))
        }
        _ => false,
    });
    if no_new_holders { policies.difference(&before.policies_of(owner)).cloned().collect() } else { policies }
}

/// The policies that at least one principal loses through these changes.
fn lost_policies(state: &State, after: &Entities, changes: &[Change]) -> BTreeSet<PolicyName> {
    let before = &state.areas.entities;
    let touched = changes.iter().map(Change::id);
    let policies_of = |entities: &Entities, who: &PrincipalName| {
        entities.entity_for(who).map(|(entry, _)| entities.policies_of(entry.id)).unwrap_or_default()
    };
    let mut lost = BTreeSet::new();
    for who in before.principals_below(touched.collect()).iter().filter(|who| principal_exists(&state.identity, who)) {
        lost.extend(policies_of(before, who).difference(&policies_of(after, who)).cloned());
    }
    lost
}

/// Whether this principal can still be used. That includes disabled users, who can be enabled again, and `token/` principals,
/// which need no login.
fn principal_exists(identity: &IdentityState, principal: &PrincipalName) -> bool {
    principal.as_str().starts_with("token/") || identity.login_source(principal).is_some()
}
