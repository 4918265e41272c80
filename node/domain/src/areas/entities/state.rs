//! The state of entities, groups and aliases, with its indexes.

use super::command::{Change, EntitiesCommand, EntitiesEvent, EntitiesSystemCommand};
use super::entry::{Alias, Entity, EntityId, Entry, Group, Key};
use crate::areas::Area;
use crate::ids::{EnvironmentName, PolicyName, PrincipalName, Stamp};
use crate::record::{Digest, RecordContext, Table};
use crate::schemas;
use imbl::{OrdMap, OrdSet};
use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

/// Accessor prefixes of the auth mounts at which Holdfast verifies credentials itself. All other mounts trust an external issuer
/// or certificate authority.
const LOCAL_MOUNTS: [&str; 3] = ["approle_", "token_", "userpass_"];

/// All entities, groups and aliases. A persistent data structure, so clones are cheap.
#[derive(Clone, Debug, Default)]
pub struct Entities {
    entries: Table<EntryRows>,
    /// Invariant: the keys of every entry, and no others.
    keys: OrdMap<Key, EntityId>,
    /// For each entry, the entries that refer to it: its aliases and its groups. Invariant: derived from `entries`.
    referrers: OrdMap<EntityId, OrdSet<EntityId>>,
    /// How many entities are disabled.
    disabled: usize,
    /// A new allocation after every change. Unlike a counter, it also tells apart two clones that have changed differently.
    pub(crate) generation: Arc<()>,
}

schemas! {
    kind = Entities::ROWS;
    EntryRows = |_: &EntityId, entry: &Arc<Entry>| entry;
}

/// An entity, group or alias, with the entry that contains it.
pub type EntryAndBody<'a, T> = (&'a Arc<Entry>, &'a T);

impl Entities {
    /// The entry with this id.
    #[must_use]
    pub fn entry(&self, id: EntityId) -> Option<&Arc<Entry>> {
        self.entries.get(&id)
    }

    /// All entries, by id.
    pub fn entries(&self) -> impl Iterator<Item = &Arc<Entry>> {
        self.entries.values()
    }

    /// How many entries there are.
    #[must_use]
    pub fn count(&self) -> usize {
        self.entries.len()
    }

    /// The entity with this id.
    #[must_use]
    pub fn entity(&self, id: EntityId) -> Option<EntryAndBody<'_, Entity>> {
        let entry = self.entry(id)?;
        Some((entry, entry.entity()?))
    }

    /// The group with this id.
    #[must_use]
    pub fn group(&self, id: EntityId) -> Option<EntryAndBody<'_, Group>> {
        let entry = self.entry(id)?;
        Some((entry, entry.group()?))
    }

    /// The alias with this id.
    #[must_use]
    pub fn alias(&self, id: EntityId) -> Option<EntryAndBody<'_, Alias>> {
        let entry = self.entry(id)?;
        Some((entry, entry.alias()?))
    }

    /// The entity or group of this name.
    #[must_use]
    pub fn find(&self, is_group: bool, name: &str) -> Option<&Arc<Entry>> {
        self.lookup(&Key::name(is_group, name))
    }

    /// The entities or groups whose names begin with `prefix` and come after `after`, sorted by their names in lower case.
    pub fn by_name<'a>(&'a self, is_group: bool, prefix: &str, after: &str) -> impl Iterator<Item = &'a Arc<Entry>> + use<'a> {
        let prefix = prefix.to_lowercase();
        let after = Key::name(is_group, after);
        let from = Key::name(is_group, &prefix).max(after.clone());
        let has_prefix = move |key: &Key| match key {
            Key::Entity(name) => !is_group && name.starts_with(&prefix),
            Key::Group(name) => is_group && name.starts_with(&prefix),
            Key::Login { .. } | Key::Principal(_) => false,
        };
        let found = self.keys.range(from..).take_while(move |(key, _)| has_prefix(key));
        found.filter(move |(key, _)| **key != after).filter_map(|(_, id)| self.entry(*id))
    }

    /// Whether any group has an alias.
    #[must_use]
    pub fn has_group_aliases(&self) -> bool {
        matches!(self.keys.get_next(&Key::login(true, "", "")), Some((Key::Login { .. }, _)))
    }

    /// The aliases of groups at this mount or issuer.
    pub(crate) fn group_aliases_at<'a>(&'a self, provider: &'a str) -> impl Iterator<Item = &'a Alias> {
        let range = self.keys.range(Key::login(true, provider, "")..);
        let matching = range.take_while(move |(key, _)| matches!(key, Key::Login { mount, .. } if mount == provider));
        matching.filter_map(|(_, id)| Some(self.alias(*id)?.1))
    }

    /// The alias of this name at a mount.
    #[must_use]
    pub fn alias_at(&self, is_of_group: bool, mount: &str, name: &str) -> Option<EntryAndBody<'_, Alias>> {
        let entry = self.lookup(&Key::login(is_of_group, mount, name))?;
        Some((entry, entry.alias()?))
    }

    /// The alias under which this principal logs in.
    #[must_use]
    pub fn alias_for(&self, principal: &PrincipalName) -> Option<EntryAndBody<'_, Alias>> {
        // Fast path: most clusters have no entities.
        if self.entries.is_empty() {
            return None;
        }
        let entry = self.lookup(&Key::Principal(principal.clone()))?;
        Some((entry, entry.alias()?))
    }

    /// The entity that logs in as this principal.
    #[must_use]
    pub fn entity_for(&self, principal: &PrincipalName) -> Option<EntryAndBody<'_, Entity>> {
        self.entity(self.alias_for(principal)?.1.of)
    }

    /// All principals of the person who logs in as this one: this principal, and all others of the same entity.
    pub(crate) fn all_logins_of(&self, principal: &PrincipalName) -> BTreeSet<PrincipalName> {
        let entity = self.entity_for(principal).map(|(entry, _)| entry.id);
        let aliases = entity.into_iter().flat_map(|id| self.aliases_of(id));
        aliases.flat_map(|(_, alias)| &alias.principals).chain([principal]).cloned().collect()
    }

    /// The linked principals whose names start with `prefix`.
    pub(crate) fn principals_with_prefix(&self, prefix: &PrincipalName) -> Vec<PrincipalName> {
        let keys = self.keys.range(Key::Principal(prefix.clone())..);
        let matching = keys.map_while(|(key, _)| match key {
            Key::Principal(name) if name.as_str().starts_with(prefix.as_str()) => Some(name.clone()),
            _ => None,
        });
        matching.collect()
    }

    /// The linked principals that come after `after`, in order.
    pub(crate) fn principals_after(&self, after: Option<&PrincipalName>) -> impl Iterator<Item = &PrincipalName> + use<'_> {
        // Principals are the last kind of key. The default start comes after the accessor of every mount.
        let start = after.map_or_else(|| Key::login(true, "\u{10ffff}", ""), |after| Key::Principal(after.clone()));
        let keys = self.keys.range((Bound::Excluded(start), Bound::Unbounded));
        keys.filter_map(|(key, _)| if let Key::Principal(principal) = key { Some(principal) } else { None })
    }

    /// The aliases of an entity or group.
    pub fn aliases_of(&self, id: EntityId) -> impl Iterator<Item = EntryAndBody<'_, Alias>> {
        self.referrers(id).filter_map(|entry| Some((entry, entry.alias()?)))
    }

    /// The groups that name an entity or a group as a member.
    pub fn groups_of(&self, id: EntityId) -> impl Iterator<Item = EntryAndBody<'_, Group>> {
        self.referrers(id).filter_map(|entry| Some((entry, entry.group()?)))
    }

    /// All ancestor groups of an entity or group, each once, direct parents first.
    #[must_use]
    pub fn ancestor_groups(&self, id: EntityId) -> Vec<EntityId> {
        let mut ancestors: Vec<EntityId> = self.groups_of(id).map(|(group, _)| group.id).collect();
        let mut seen: BTreeSet<EntityId> = ancestors.iter().copied().collect();
        let mut next = 0;
        while let Some(group) = ancestors.get(next).copied() {
            ancestors.extend(self.groups_of(group).map(|(group, _)| group.id).filter(|id| seen.insert(*id)));
            next += 1;
        }
        ancestors
    }

    /// The policies of an entity or group, including those of its ancestor groups.
    #[must_use]
    pub fn policies_of(&self, id: EntityId) -> BTreeSet<PolicyName> {
        let all = std::iter::once(id).chain(self.ancestor_groups(id));
        all.filter_map(|id| self.entry(id)).flat_map(|entry| entry.policies()).cloned().collect()
    }

    /// The policies that a principal gets from its entity by logging in.
    pub(crate) fn login_policies(&self, principal: &PrincipalName) -> BTreeSet<PolicyName> {
        self.entity_for(principal).map(|(entry, _)| self.policies_of(entry.id)).unwrap_or_default()
    }

    /// The distinct sets of policies that aliases at external auth methods (issuers and certificate authorities) grant.
    pub(crate) fn external_policy_sets(&self) -> BTreeSet<BTreeSet<PolicyName>> {
        let is_external = |alias: &&Alias| !LOCAL_MOUNTS.iter().any(|prefix| alias.mount.starts_with(prefix));
        let external = self.entries().filter_map(|entry| entry.alias()).filter(is_external);
        external.map(|alias| self.policies_of(alias.of)).collect()
    }

    /// The principals that get this policy from their entity or its groups.
    pub(crate) fn principals_with(&self, policy: &PolicyName) -> BTreeSet<PrincipalName> {
        let holders = self.entries().filter(|entry| entry.policies().contains(policy)).map(|entry| entry.id);
        self.principals_below(holders.collect())
    }

    /// The principals of these aliases and entities, and of the direct and indirect members of these groups.
    pub(crate) fn principals_below(&self, mut pending: Vec<EntityId>) -> BTreeSet<PrincipalName> {
        let mut seen = BTreeSet::new();
        while let Some(id) = pending.pop() {
            if seen.insert(id) {
                pending.extend(self.group(id).iter().flat_map(|(entry, _)| entry.references()));
            }
        }
        let aliases = seen.into_iter().flat_map(|id| self.alias(id).into_iter().chain(self.aliases_of(id)));
        aliases.flat_map(|(_, alias)| alias.principals.iter().cloned()).collect()
    }

    /// Whether this principal belongs to a disabled entity.
    #[must_use]
    pub fn is_disabled(&self, principal: &PrincipalName) -> bool {
        self.entity_for(principal).is_some_and(|(_, entity)| entity.disabled)
    }

    /// Whether any entity is disabled.
    pub(crate) fn has_disabled(&self) -> bool {
        self.disabled > 0
    }

    /// Returns another entry that already has one of this entry's unique keys.
    pub(crate) fn find_conflict(&self, entry: &Entry) -> Option<&Arc<Entry>> {
        entry.keys().iter().find_map(|key| self.lookup(key).filter(|other| other.id != entry.id))
    }

    pub(crate) fn referrers(&self, id: EntityId) -> impl Iterator<Item = &Arc<Entry>> {
        self.referrers.get(&id).into_iter().flatten().filter_map(|id| self.entry(*id))
    }

    fn lookup(&self, key: &Key) -> Option<&Arc<Entry>> {
        self.entry(*self.keys.get(key)?)
    }

    /// Applies the changes in order.
    ///
    /// # Errors
    /// If an entry to delete does not exist, a version is not the next one, or a unique key is in use.
    pub(crate) fn apply(&mut self, changes: &[Change], stamp: Stamp, digest: &mut Digest) -> Result<(), &'static str> {
        changes.iter().try_for_each(|change| match change {
            Change::Drop(id) => self.remove(*id, 0, digest).map(drop).ok_or("its entry does not exist"),
            Change::Put(entry) => {
                // A login may append one member to a group of thousands. Avoid reindexing the existing members in that case.
                let old = self.entry(entry.id).map(|existing| existing.references()).unwrap_or_default();
                let kept = if entry.references().starts_with(&old) { old.len() } else { 0 };
                let existing = self.remove(entry.id, kept, digest);
                if entry.version != existing.as_ref().map_or(1, |existing| existing.version + 1) {
                    return Err("its entry is of another version");
                }
                if self.find_conflict(entry).is_some() {
                    return Err("another entry has its name");
                }
                let created = existing.map_or(stamp, |existing| existing.created);
                let entry = Arc::new(Entry { created, updated: stamp, ..Entry::clone(entry) });
                self.index(&entry, kept);
                self.entries.put(entry.id, entry, digest);
                Ok(())
            }
        })
    }

    /// Indexes an entry whose first `kept` references are already indexed.
    fn index(&mut self, entry: &Entry, kept: usize) {
        self.keys.extend(entry.keys().into_iter().map(|key| (key, entry.id)));
        for target in entry.references().into_iter().skip(kept) {
            self.referrers.entry(target).or_default().insert(entry.id);
        }
        self.disabled += usize::from(entry.entity().is_some_and(|entity| entity.disabled));
        self.generation = Arc::new(());
    }

    /// Removes an entry, but leaves its first `kept` references indexed.
    fn remove(&mut self, id: EntityId, kept: usize, digest: &mut Digest) -> Option<Arc<Entry>> {
        let entry = self.entries.remove(&id, digest)?;
        self.generation = Arc::new(());
        for key in entry.keys() {
            self.keys.remove(&key);
        }
        for target in entry.references().into_iter().skip(kept) {
            if let Some(referrers) = self.referrers.get_mut(&target) {
                referrers.remove(&id);
                if referrers.is_empty() {
                    self.referrers.remove(&target);
                }
            }
        }
        self.disabled -= usize::from(entry.entity().is_some_and(|entity| entity.disabled));
        Some(entry)
    }
}

impl Area for Entities {
    type Command = EntitiesCommand;
    type SystemCommand = EntitiesSystemCommand;
    type Event = EntitiesEvent;
    type Row = Arc<Entry>;

    const ROWS: u8 = 216;

    fn fold(&mut self, event: &EntitiesEvent, ctx: &RecordContext<'_>, digest: &mut Digest) -> Result<(), &'static str> {
        let EntitiesEvent::Changed { changes, .. } = event;
        self.apply(changes, ctx.stamp, digest)
    }

    fn rows(&self) -> impl Iterator<Item = Arc<Entry>> + '_ {
        self.entries.values().cloned()
    }

    fn load_row(&mut self, row: Arc<Entry>) {
        self.index(&row, 0);
        self.entries.load(row.id, row);
    }

    fn new_names<'a>(&self, _event: &'a EntitiesEvent) -> Vec<&'a str> {
        // Entity validation already rejects a token in any name, new or not.
        Vec::new()
    }

    fn sealed_by(&self, _environment: &EnvironmentName, _version: u32) -> Option<&'static str> {
        None
    }
}
