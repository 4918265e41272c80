//! Syncs the members of external groups at each login, from the groups that the identity provider reports.
//!
//! No permission is checked at a login, because the authors of both the group alias and the issuer had to hold the group's
//! policies.

use super::logins::link_login;
use super::{apply_changes, changed_result};
use crate::areas::entities::{AliasLogin, Change, Entities, EntityId, Entry, EntryBody, Group, GroupSync};
use crate::decide::{Context, DecideResult};
use crate::identity::{Issuer, LoginSource};
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::record::Digest;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

pub(super) fn system_command(state: &State, context: &Context, sync: &GroupSync) -> DecideResult {
    state.check_groups_level("an external group")?;
    let changes = state.plan_group_sync(sync)?;
    apply_changes(&state.areas.entities, &changes, context)?;
    changed_result(Operation::GroupSync, sync.principal.as_str(), changes)
}

impl State {
    /// The changes that a login causes in external groups, before `PEOPLE_LEVEL`. From then on they are part of the login's own decision.
    ///
    /// # Errors
    /// If the login was revoked meanwhile, or the user belongs in a group but can get no entity.
    pub fn plan_group_sync(&self, sync: &GroupSync) -> Result<Vec<Change>, Rejection> {
        let is_logged_in = self.token_by_accessor(&sync.token).is_some_and(|token| token.principal == sync.principal);
        let (true, Some(LoginSource::Issuer(issuer))) = (is_logged_in, self.identity.login_source(&sync.principal)) else {
            return Err(Rejection::NotLoggedIn("the token of this login was revoked meanwhile: log in again".into()));
        };
        let entities = &self.areas.entities;
        let providers = self.group_providers(issuer);
        if !providers.iter().any(|provider| entities.group_aliases_at(provider).next().is_some()) {
            return Ok(Vec::new());
        }
        let reported = reported_groups(self, issuer, sync.groups.iter().flatten());
        let mut changes = self.plan_entity(sync, !reported.is_empty())?;
        let mut after = entities.clone();
        after.apply(&changes, self.stamp(), &mut Digest::default()).map_err(Rejection::invalid)?;
        changes.extend(self.plan_memberships(&after, issuer, &sync.principal, &reported, sync.groups.is_some()));
        Ok(changes)
    }

    /// Makes a principal's entity a member of exactly the `reported` groups of its provider. `lists_groups` is whether the
    /// provider sent a group list at all.
    pub(super) fn plan_memberships(
        &self,
        after: &Entities,
        issuer: &Issuer,
        principal: &PrincipalName,
        reported: &BTreeSet<EntityId>,
        lists_groups: bool,
    ) -> Vec<Change> {
        let Some((entity, _)) = after.entity_for(principal) else { return Vec::new() };
        let mut changes = Vec::new();
        let providers = self.group_providers(issuer);
        let is_of_provider = |id: EntityId| after.aliases_of(id).any(|(_, alias)| providers.contains(&alias.mount));
        // Otherwise a user would shed a deny rule by logging in once with a role that has no groups claim.
        let must_stay = |id: EntityId| !lists_groups && after.policies_of(id).iter().any(|name| self.has_denials(name));
        for (entry, group) in after.groups_of(entity.id) {
            if is_of_provider(entry.id) && !reported.contains(&entry.id) && !must_stay(entry.id) {
                changes.push(with_members(entry, group, group.entities.iter().copied().filter(|id| *id != entity.id)));
            }
        }
        for (entry, group) in reported.iter().filter_map(|id| after.group(*id)) {
            if !group.entities.contains(&entity.id) {
                changes.push(with_members(entry, group, group.entities.iter().copied().chain([entity.id])));
            }
        }
        changes
    }

    /// Ties the principal to the entity of its alias name, so that the memberships of the right entity are updated.
    fn plan_entity(&self, sync: &GroupSync, needs_entity: bool) -> Result<Vec<Change>, Rejection> {
        let entities = &self.areas.entities;
        let principal = &sync.principal;
        let Some((mount, fallback)) = self.alias_for(principal) else { return Ok(Vec::new()) };
        let link = |name: &str| {
            let login = AliasLogin { principal: principal.clone(), mount: mount.clone(), name: name.to_owned(), ids: sync.ids };
            link_login(self, &login).and_then(|changes| self.check_link(principal, changes))
        };
        let name = sync.alias_name.as_deref().filter(|name| needs_entity || entities.alias_at(false, &mount, name).is_some());
        match name.map(link) {
            Some(Ok(changes)) => Ok(changes),
            // If the name is taken, link the user under the fallback name. Without an entity, they would escape their groups'
            // deny rules.
            _ if needs_entity && entities.alias_for(principal).is_none() => link(&fallback),
            _ => Ok(Vec::new()),
        }
    }

    pub(super) fn check_link(&self, principal: &PrincipalName, changes: Vec<Change>) -> Result<Vec<Change>, Rejection> {
        let is_unusable = |change: &Change| matches!(change, Change::Put(entry) if !super::is_valid_name(entry.name()) || self.adds_foreign_login(entry));
        if changes.iter().any(is_unusable) {
            return Err(Rejection::invalid(format!("{principal} cannot have an alias with this name")));
        }
        Ok(changes)
    }
}

/// The external groups that have one of these names at an issuer's provider.
pub(super) fn reported_groups<'a>(state: &State, issuer: &Issuer, names: impl Iterator<Item = &'a String>) -> BTreeSet<EntityId> {
    let entities = &state.areas.entities;
    let providers = state.group_providers(issuer);
    let aliased = |name: &'a String| providers.iter().filter_map(move |provider| entities.alias_at(true, provider, name));
    names.flat_map(aliased).map(|(_, alias)| alias.of).collect()
}

/// Empties the external groups whose alias these changes remove or replace: their members were those of another group.
pub(super) fn remove_stale_members(before: &Entities, after: &Entities, changes: &[Change]) -> Vec<Change> {
    let provider_group = |entities: &Entities, group: EntityId| {
        entities.aliases_of(group).next().map(|(_, alias)| (alias.mount.clone(), alias.name.to_lowercase()))
    };
    let aliases = changes.iter().flat_map(|change| before.alias(change.id()).into_iter().chain(after.alias(change.id())));
    let groups: BTreeSet<EntityId> = aliases.filter(|(_, alias)| alias.is_of_group).map(|(_, alias)| alias.of).collect();
    let stale = groups.into_iter().filter(|id| provider_group(before, *id) != provider_group(after, *id));
    stale
        .filter_map(|id| after.group(id))
        .filter(|(_, group)| !group.entities.is_empty())
        .map(|(entry, group)| with_members(entry, group, []))
        .collect()
}

pub(super) fn with_members(entry: &Entry, group: &Group, entities: impl IntoIterator<Item = EntityId>) -> Change {
    Change::update(entry, EntryBody::Group(Group { entities: entities.into_iter().collect(), ..group.clone() }))
}
