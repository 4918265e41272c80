//! Syncs the members of external groups at each login, from the groups that the identity provider reports.
//!
//! No permission is checked at a login, because the authors of both the group alias and the issuer had to hold the group's
//! policies.

use crate::areas::entities::{Change, Entities, EntityId, Entry, EntryBody, Group};
use crate::identity::Issuer;
use crate::ids::PrincipalName;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::BTreeSet;

impl State {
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
