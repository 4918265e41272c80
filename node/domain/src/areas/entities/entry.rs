//! What is kept of an entity, a group, and a name under which somebody logs in.

use crate::ids::{PolicyName, PrincipalName, Stamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The UUID of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EntityId(pub [u8; 16]);

/// Named texts about an entry.
pub(crate) type Metadata = BTreeMap<String, String>;

/// One entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its id.
    pub id: EntityId,
    /// How often it was written, from 1.
    pub version: u64,
    /// The stamp of the record that made it. Whatever is sent here is ignored.
    pub created: Stamp,
    /// When it was written last; whatever is sent, it is the stamp of the record.
    pub updated: Stamp,
    /// What it is.
    pub about: EntryBody,
}

/// What an entry is. New kinds are added at the end.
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
    /// What it is called.
    pub name: String,
    /// Policies that its tokens have besides their own.
    pub policies: Vec<PolicyName>,
    /// Its logins are refused, and their tokens do not count.
    pub disabled: bool,
    /// What is known of it.
    pub metadata: Metadata,
    /// Entities that it was made of.
    pub merged: Vec<EntityId>,
}

/// Entities, and groups of them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// What it is called.
    pub name: String,
    /// Whether another service says who is in it.
    pub is_external: bool,
    /// Policies that tokens of its members have besides their own.
    pub policies: Vec<PolicyName>,
    /// What is known of it.
    pub metadata: Metadata,
    /// Entities in it.
    pub entities: Vec<EntityId>,
    /// Groups whose members are in it, too.
    pub groups: Vec<EntityId>,
}

/// A name that a way to log in knows an entity or a group by.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alias {
    /// Whose it is.
    pub of: EntityId,
    /// Whether that is a group.
    pub is_of_group: bool,
    /// The accessor of the mount: its type, `_`, and more. The alias of a group may name an issuer instead: `issuer/NAME`.
    pub mount: String,
    /// The name there.
    pub name: String,
    /// What is known of it.
    pub metadata: Metadata,
    /// Entities that had it before.
    pub merged_from: Vec<EntityId>,
    /// Who logs in under that name, as the journal calls him: nobody, before somebody has.
    pub principals: Vec<PrincipalName>,
}

impl Alias {
    /// An alias under which nobody has logged in yet.
    #[must_use]
    pub fn new(owner: EntityId, is_of_group: bool, mount: String, name: String) -> Alias {
        Alias { of: owner, is_of_group, mount, name, metadata: Metadata::new(), merged_from: Vec::new(), principals: Vec::new() }
    }
}

/// A key that belongs to one entry at most.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    Entity(String),
    Group(String),
    Login { is_of_group: bool, mount: String, name: String },
    Principal(PrincipalName),
}

impl Key {
    /// Names are the same in any case.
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

    /// What it is called.
    #[must_use]
    pub fn name(&self) -> &str {
        match &self.about {
            EntryBody::Entity(entity) => &entity.name,
            EntryBody::Group(group) => &group.name,
            EntryBody::Alias(alias) => &alias.name,
        }
    }

    /// The entity, where it is one.
    #[must_use]
    pub fn entity(&self) -> Option<&Entity> {
        if let EntryBody::Entity(entity) = &self.about { Some(entity) } else { None }
    }

    /// The group, where it is one.
    #[must_use]
    pub fn group(&self) -> Option<&Group> {
        if let EntryBody::Group(group) = &self.about { Some(group) } else { None }
    }

    /// The alias, where it is one.
    #[must_use]
    pub fn alias(&self) -> Option<&Alias> {
        if let EntryBody::Alias(alias) = &self.about { Some(alias) } else { None }
    }

    /// The policies that it gives by itself.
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

    /// Entries that have to be there for this one: members, or whose alias it is.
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

    /// About how many bytes of varying size it takes.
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
