//! The changes that delete or merge entries, for both the native API and the Vault API.

use super::{Alias, Change, Entities, Entity, EntityId, Entry, EntryAndBody, EntryBody, Group};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Two aliases at one mount, which one entity cannot have.
#[derive(Debug)]
pub struct AliasClash {
    /// The accessor of the mount.
    pub mount: String,
    /// The ids of the aliases.
    pub aliases: [EntityId; 2],
}

impl Entities {
    /// Deletes entities with their aliases, and removes them from all groups.
    #[must_use]
    pub fn plan_entity_deletion(&self, removed: &[EntityId]) -> Vec<Change> {
        let mut changes = self.replace_members(removed, None);
        let aliases = removed.iter().flat_map(|id| self.aliases_of(*id)).map(|(alias, _)| alias.id);
        changes.extend(aliases.chain(removed.iter().copied()).map(Change::Drop));
        changes
    }

    /// Deletes a group with its alias, and removes it from its parent groups.
    #[must_use]
    pub fn plan_group_deletion(&self, removed: EntityId) -> Vec<Change> {
        let parents = self.groups_of(removed).map(|(entry, group)| {
            let groups = group.groups.iter().copied().filter(|id| *id != removed).collect();
            Change::update(entry, EntryBody::Group(Group { groups, ..group.clone() }))
        });
        let aliases = self.aliases_of(removed).map(|(alias, _)| Change::Drop(alias.id));
        parents.chain(aliases).chain([Change::Drop(removed)]).collect()
    }

    /// Moves the aliases and memberships of `sources` to `target`, and deletes the sources. They must not include the target.
    ///
    /// # Errors
    /// If two aliases are at the same mount, and neither is in `kept`.
    pub fn plan_merge(
        &self,
        target: &Arc<Entry>,
        entity: &Entity,
        sources: &[EntryAndBody<'_, Entity>],
        kept: &[EntityId],
    ) -> Result<Vec<Change>, AliasClash> {
        let mut merged = entity.clone();
        let mut by_mount: BTreeMap<&str, EntryAndBody<'_, Alias>> =
            self.aliases_of(target.id).map(|(entry, alias)| (alias.mount.as_str(), (entry, alias))).collect();
        let mut removed = Vec::new();
        let mut dropped = Vec::new();
        for (source, entity) in sources {
            if removed.contains(&source.id) {
                continue;
            }
            for (other, alias) in self.aliases_of(source.id) {
                match by_mount.get(alias.mount.as_str()).map(|(existing, _)| existing.id) {
                    Some(existing) if kept.contains(&existing) => dropped.push(other.id),
                    Some(existing) if !kept.contains(&other.id) => {
                        return Err(AliasClash { mount: alias.mount.clone(), aliases: [existing, other.id] });
                    }
                    existing => {
                        dropped.extend(existing);
                        by_mount.insert(&alias.mount, (other, alias));
                    }
                }
            }
            merged.merged.extend(entity.merged.iter().copied().chain([source.id]));
            removed.push(source.id);
        }
        let mut changes = self.replace_members(&removed, Some(target.id));
        changes.extend(dropped.into_iter().map(Change::Drop));
        for (entry, alias) in by_mount.into_values().filter(|(_, alias)| alias.of != target.id) {
            let merged_from = alias.merged_from.iter().copied().chain([alias.of]).collect();
            changes.push(Change::update(entry, EntryBody::Alias(Alias { of: target.id, merged_from, ..alias.clone() })));
        }
        changes.extend(removed.into_iter().map(Change::Drop));
        changes.push(Change::update(target, EntryBody::Entity(merged)));
        Ok(changes)
    }

    fn replace_members(&self, removed: &[EntityId], replacement: Option<EntityId>) -> Vec<Change> {
        let groups = removed.iter().flat_map(|id| self.groups_of(*id)).map(|(entry, group)| (entry.id, (entry, group)));
        let replace = |(entry, group): (&Arc<Entry>, &Group)| {
            let mut entities: Vec<EntityId> = group.entities.iter().copied().filter(|id| !removed.contains(id)).collect();
            entities.extend(replacement.filter(|id| !entities.contains(id)));
            Change::update(entry, EntryBody::Group(Group { entities, ..group.clone() }))
        };
        groups.collect::<BTreeMap<_, _>>().into_values().map(replace).collect()
    }
}
