//! Removes idle CI identities. CI systems have a subject for each branch or job, which would fill groups and the table of
//! entities.
//!
//! The next login restores a membership, so those are removed freely. It does not restore an entity's id, which policies and
//! other systems may use, so entities are deleted only once the table is half full. People, and anything an administrator has
//! set, are never removed.

use super::external_groups::with_members;
use super::{ENTITIES_FOLDER, apply_changes, changed_result};
use crate::areas::entities::{Change, EntitiesSystemCommand, EntityId, Entry};
use crate::decide::{Context, DecideResult};
use crate::ids::{PrincipalName, Stamp, Times};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use data_encoding::HEXLOWER;
use std::cell::LazyCell;
use std::collections::BTreeSet;

impl State {
    /// The steps that remove idle CI identities. It may look at every entity and token.
    #[must_use]
    pub fn idle_identity_steps(&self, times: Times) -> Vec<EntitiesSystemCommand> {
        let now = times.log;
        let retention = times.retention.as_stamp();
        let table = &self.areas.entities;
        // A token that a login has created can outlive it, and has the policies of its entity too.
        let in_use = LazyCell::new(|| {
            let valid = self.tokens().filter(|token| !token.login.is_auth_method() && token.is_valid_at(now));
            valid.filter_map(|token| self.entity_of(token)).map(|(entry, _)| entry.id).collect::<BTreeSet<_>>()
        });
        let mut steps = Vec::new();
        for group in table.by_name(true, "", "") {
            let members: Vec<_> = idle_members(self, group, now).into_iter().filter(|id| !in_use.contains(id)).collect();
            if !members.is_empty() {
                steps.push(EntitiesSystemCommand::RemoveIdleMembers { group: group.id, members });
            }
        }
        if table.count() >= limits::ENTITY_ENTRIES_MAX / 2 {
            let idle =
                table.entries().map(|entry| entry.id).filter(|id| is_disposable(self, *id, retention) && !in_use.contains(id));
            let idle: Vec<_> = idle.take(limits::ENTITY_CHANGES_MAX / 2).collect();
            if !idle.is_empty() {
                steps.push(EntitiesSystemCommand::DeleteIdle(idle));
            }
        }
        steps
    }
}

/// Rewrites the alias of a CI identity once a day, so that its date tells the last login.
pub(super) fn record_login(state: &State, principal: &PrincipalName, now: Stamp) -> Option<Change> {
    let (entry, _) = state.areas.entities.alias_for(principal)?;
    let is_due = entry.updated.plus_ms(limits::LOGIN_RECORD_INTERVAL_MS) <= now;
    (is_due && is_workload(state, principal)).then(|| Change::update(entry, entry.about.clone()))
}

pub(super) fn remove_members(state: &State, context: &Context, group: EntityId, members: &[EntityId]) -> DecideResult {
    let (entry, group) = state.areas.entities.group(group).ok_or_else(no_longer_idle)?;
    let planned: BTreeSet<_> = members.iter().copied().collect();
    let idle: BTreeSet<_> = idle_members(state, entry, context.stamp).into_iter().filter(|id| planned.contains(id)).collect();
    if idle.is_empty() {
        return Err(no_longer_idle());
    }
    let change = with_members(entry, group, group.entities.iter().copied().filter(|id| !idle.contains(id)));
    changed_result(Operation::GroupSync, &format!("group/{}", group.name), vec![change])
}

pub(super) fn delete(state: &State, context: &Context, entities: &[EntityId]) -> DecideResult {
    let table = &state.areas.entities;
    let idle = entities.iter().copied().filter(|id| is_disposable(state, *id, context.retention.as_stamp()));
    let changes: Vec<_> = idle.flat_map(|id| table.referrers(id).map(|alias| alias.id).chain([id])).map(Change::Drop).collect();
    if changes.is_empty() {
        return Err(no_longer_idle());
    }
    apply_changes(table, &changes, context)?;
    changed_result(Operation::EntityDelete, ENTITIES_FOLDER, changes)
}

fn idle_members(state: &State, entry: &Entry, now: Stamp) -> Vec<EntityId> {
    let Some(group) = entry.group().filter(|group| group.is_external) else { return Vec::new() };
    // Keep the members of a group with deny rules: a login through a role without a groups claim would not restore the
    // membership.
    if state.areas.entities.policies_of(entry.id).iter().any(|name| state.has_denials(name)) {
        return Vec::new();
    }
    // With a subject for each job, a group fills within days.
    let idle_ms = if group.entities.len() >= limits::GROUP_MEMBERS_MAX / 2 { 0 } else { limits::IDENTITY_IDLE_MS };
    group.entities.iter().copied().filter(|id| is_idle(state, *id, idle_ms, now)).collect()
}

/// Whether an idle entity is as its first login created it, and in no group.
fn is_disposable(state: &State, id: EntityId, now: Stamp) -> bool {
    let table = &state.areas.entities;
    let Some((entry, entity)) = table.entity(id) else { return false };
    let is_unchanged = entry.version == 1 && !entity.disabled && entity.policies.is_empty() && entity.metadata.is_empty();
    let is_first_alias = |other: &Entry| other.alias().is_some() && other.created == entry.created && other.metadata().is_empty();
    is_unchanged
        && table.referrers(id).all(|other| is_first_alias(other))
        && is_idle(state, id, limits::IDENTITY_IDLE_MS, now)
        && entity.name.ends_with(&HEXLOWER.encode(&id.0))
}

/// Whether only workloads log in as this entity, and none of them has a valid token or has logged in within `idle_ms`.
fn is_idle(state: &State, entity: EntityId, idle_ms: u64, now: Stamp) -> bool {
    // Earlier releases did not record the last login.
    let upgraded = state.areas.exposures.progress().since;
    let mut aliases = state.areas.entities.aliases_of(entity).peekable();
    aliases.peek().is_some()
        && aliases.all(|(entry, alias)| {
            entry.updated.max(upgraded).plus_ms(idle_ms) <= now
                && !alias.principals.is_empty()
                && alias.principals.iter().all(|principal| is_workload(state, principal) && !state.has_logins(principal, 1, now))
        })
}

fn is_workload(state: &State, principal: &PrincipalName) -> bool {
    principal.as_str().starts_with("jwt/")
        && state.areas.people.profile(principal).is_none()
        && state.issuer_of(principal).is_none_or(|issuer| !state.identifies_people(issuer))
}

fn no_longer_idle() -> Rejection {
    Rejection::invalid("these identities have logged in or were changed meanwhile")
}
