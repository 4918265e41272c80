//! The stored form of entities, groups and aliases.

use crate::ids::{PolicyName, PrincipalName, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The UUID of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EntityId(pub [u8; 16]);

/// The start of the name that an entity gets if nobody chooses one. Its id follows.
pub(crate) const GENERATED_NAME_PREFIX: &str = "entity_";

/// Custom key-value metadata.
pub(crate) type Metadata = BTreeMap<String, String>;

/// A stored entity, group or alias.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its id.
    pub id: EntityId,
    /// Starts at 1 and increases with each write.
    pub version: u64,
    /// The creation time. Set from the record's timestamp; the value in a command is ignored.
    pub created: Stamp,
    /// The time of the last write. Set from the record's timestamp; the value in a command is ignored.
    pub updated: Stamp,
    /// The entity, group or alias itself.
    pub about: EntryBody,
}

/// The kind-specific part of an entry. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntryBody {
    Entity(Entity),
    Group(Group),
    Alias(Alias),
}

/// A person or a program.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entity {
    /// The entity's name.
    pub name: String,
    /// Policies that its tokens have besides their own.
    pub policies: Vec<PolicyName>,
    /// Whether its logins and their tokens are rejected.
    pub disabled: bool,
    /// Custom metadata.
    pub metadata: Metadata,
    /// The entities that were merged into it.
    pub merged: Vec<EntityId>,
}

/// A set of entities and subgroups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// The group's name.
    pub name: String,
    /// Whether an identity provider determines its membership.
    pub is_external: bool,
    /// Policies that tokens of its members have besides their own.
    pub policies: Vec<PolicyName>,
    /// Custom metadata.
    pub metadata: Metadata,
    /// Its member entities.
    pub entities: Vec<EntityId>,
    /// Its subgroups, whose members also belong to it.
    pub groups: Vec<EntityId>,
}

/// The name of an entity or group at one auth method.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alias {
    /// The entity or group that owns the alias (Vault's `canonical_id`).
    pub of: EntityId,
    /// Whether it is a group alias.
    pub is_of_group: bool,
    /// The mount accessor, which starts with the mount's type and `_`. A group alias may name an issuer instead: `issuer/NAME`.
    pub mount: String,
    /// The name at that mount.
    pub name: String,
    /// Custom metadata.
    pub metadata: Metadata,
    /// The entities that owned it before they were merged.
    pub merged_from: Vec<EntityId>,
    /// The principals that log in under this alias. Empty until one is linked to it.
    pub principals: Vec<PrincipalName>,
}

impl Alias {
    /// An alias under which nobody has logged in yet.
    #[must_use]
    pub fn new(owner: EntityId, is_of_group: bool, mount: String, name: String) -> Alias {
        Alias { of: owner, is_of_group, mount, name, metadata: Metadata::new(), merged_from: Vec::new(), principals: Vec::new() }
    }
}

/// A unique index key of an entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Entity(String),
    Group(String),
    Login { is_of_group: bool, mount: String, name: String },
    Principal(PrincipalName),
}

impl Key {
    /// Names are case-insensitive.
    pub(super) fn name(is_group: bool, name: &str) -> Key {
        if is_group { Key::Group(name.to_lowercase()) } else { Key::Entity(name.to_lowercase()) }
    }

    pub(super) fn login(is_of_group: bool, mount: &str, name: &str) -> Key {
        Key::Login { is_of_group, mount: mount.to_owned(), name: name.to_lowercase() }
    }
}

impl Entry {
    /// A new entry.
    #[must_use]
    pub fn new(id: EntityId, body: EntryBody) -> Entry {
        Entry { id, version: 1, created: Stamp(0), updated: Stamp(0), about: body }
    }

    /// The next version of this one.
    #[must_use]
    pub fn next_version(&self, body: EntryBody) -> Entry {
        Entry { version: self.version + 1, about: body, ..*self }
    }

    /// The entry's name.
    #[must_use]
    pub fn name(&self) -> &str {
        match &self.about {
            EntryBody::Entity(entity) => &entity.name,
            EntryBody::Group(group) => &group.name,
            EntryBody::Alias(alias) => &alias.name,
        }
    }

    /// Returns the entity, if the entry is one.
    #[must_use]
    pub fn entity(&self) -> Option<&Entity> {
        if let EntryBody::Entity(entity) = &self.about { Some(entity) } else { None }
    }

    /// Returns the group, if the entry is one.
    #[must_use]
    pub fn group(&self) -> Option<&Group> {
        if let EntryBody::Group(group) = &self.about { Some(group) } else { None }
    }

    /// Returns the alias, if the entry is one.
    #[must_use]
    pub fn alias(&self) -> Option<&Alias> {
        if let EntryBody::Alias(alias) = &self.about { Some(alias) } else { None }
    }

    /// The policies attached directly to it.
    pub(crate) fn policies(&self) -> &[PolicyName] {
        match &self.about {
            EntryBody::Entity(entity) => &entity.policies,
            EntryBody::Group(group) => &group.policies,
            EntryBody::Alias(_) => &[],
        }
    }

    pub(crate) fn metadata(&self) -> &Metadata {
        match &self.about {
            EntryBody::Entity(entity) => &entity.metadata,
            EntryBody::Group(group) => &group.metadata,
            EntryBody::Alias(alias) => &alias.metadata,
        }
    }

    pub(super) fn metadata_mut(&mut self) -> &mut Metadata {
        match &mut self.about {
            EntryBody::Entity(entity) => &mut entity.metadata,
            EntryBody::Group(group) => &mut group.metadata,
            EntryBody::Alias(alias) => &mut alias.metadata,
        }
    }

    /// The entries that it refers to, which must exist: a group's members, or an alias's owner.
    pub(crate) fn references(&self) -> Vec<EntityId> {
        match &self.about {
            EntryBody::Entity(_) => Vec::new(),
            EntryBody::Group(group) => group.entities.iter().chain(&group.groups).copied().collect(),
            EntryBody::Alias(alias) => vec![alias.of],
        }
    }

    pub(super) fn keys(&self) -> Vec<Key> {
        match &self.about {
            EntryBody::Entity(entity) => vec![Key::name(false, &entity.name)],
            EntryBody::Group(group) => vec![Key::name(true, &group.name)],
            EntryBody::Alias(alias) => {
                let login = Key::login(alias.is_of_group, &alias.mount, &alias.name);
                alias.principals.iter().cloned().map(Key::Principal).chain([login]).collect()
            }
        }
    }

    /// Estimates its encoded size in bytes.
    pub(crate) fn varying_bytes(&self) -> usize {
        let metadata_bytes = self.metadata().iter().map(|(name, value)| name.len() + value.len() + 16).sum::<usize>();
        let ids = match &self.about {
            EntryBody::Entity(entity) => entity.merged.len(),
            EntryBody::Group(group) => group.entities.len() + group.groups.len(),
            EntryBody::Alias(alias) => alias.merged_from.len() + alias.principals.len() * 4 + alias.mount.len().div_ceil(16),
        };
        128 + self.name().len() + metadata_bytes + ids * 17 + self.policies().len() * 64
    }
}
