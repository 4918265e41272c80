//! What is asked of entities, and what happens to them.

use super::entry::{EntityId, Entry, EntryBody};
use super::native_command::NamedCommand;
use crate::areas::{Described, Recorded};
use crate::ids::{Accessor, PrincipalName};
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// What callers ask. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntitiesCommand {
    /// All of these changes, or none. Whoever asks has seen the entries as they are: another version of one is refused.
    Change { operation: Operation, subject: String, changes: Vec<Change> },
    /// A look at one entry, or at all where there is none. Everybody may look at his own.
    Look { operation: Operation, subject: String, entry: Option<EntityId> },
    /// A request of the native API.
    Named(Box<NamedCommand>),
}

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Change {
    Put(Arc<Entry>),
    Drop(EntityId),
}

/// What a node asks that has let somebody in.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntitiesSystemCommand {
    Meet(AliasLogin),
    SyncGroups(GroupSync),
    /// Removes those of these CI identities from an external group that are still idle.
    RemoveIdleMembers {
        group: EntityId,
        members: Vec<EntityId>,
    },
    /// Deletes those of these CI identities that are still idle.
    DeleteIdle(Vec<EntityId>),
}

/// What an identity provider reported at a login.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupSync {
    /// Who has logged in.
    pub principal: PrincipalName,
    /// The token of that login.
    pub token: Accessor,
    /// The user's name at the mount of the role, if it has one.
    pub alias_name: Option<String>,
    /// The names of the user's groups. `None` if the issuer has no groups claim.
    pub groups: Option<Vec<String>>,
    /// Ids for a new entity and its alias.
    pub ids: [EntityId; 2],
}

/// Somebody has logged in under a name by which no entity is known yet, or another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AliasLogin {
    /// What the journal calls him.
    pub principal: PrincipalName,
    /// The accessor of the mount that he came by.
    pub mount: String,
    /// His name there.
    pub name: String,
    /// Ids for a new entity and its alias, where there has to be one.
    pub ids: [EntityId; 2],
}

/// What happens to entities. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntitiesEvent {
    Changed { operation: Operation, subject: String, changes: Vec<Change> },
}

impl Described for EntitiesCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            EntitiesCommand::Change { operation, subject, .. } | EntitiesCommand::Look { operation, subject, .. } => {
                (*operation, String::new(), subject.clone())
            }
            EntitiesCommand::Named(command) => (command.operation(), String::new(), command.subject()),
        }
    }
}

impl Described for EntitiesSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            EntitiesSystemCommand::Meet(login) => (Operation::EntityMet, String::new(), login.principal.to_string()),
            EntitiesSystemCommand::SyncGroups(sync) => (Operation::GroupSync, String::new(), sync.principal.to_string()),
            EntitiesSystemCommand::RemoveIdleMembers { .. } => (Operation::GroupSync, String::new(), String::new()),
            EntitiesSystemCommand::DeleteIdle(_) => (Operation::EntityDelete, String::new(), String::new()),
        }
    }
}

impl Recorded for EntitiesEvent {
    fn operation(&self) -> Operation {
        let EntitiesEvent::Changed { operation, .. } = self;
        *operation
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let EntitiesEvent::Changed { subject, .. } = self;
        AuditTarget::system(subject)
    }

    fn varying_bytes(&self) -> usize {
        let EntitiesEvent::Changed { subject, changes, .. } = self;
        subject.len() + changes.iter().map(Change::varying_bytes).sum::<usize>()
    }

    fn texts(&mut self) -> Vec<&mut String> {
        let EntitiesEvent::Changed { subject, changes, .. } = self;
        let metadata = changes.iter_mut().filter_map(|change| match change {
            Change::Put(entry) => Some(Arc::make_mut(entry).metadata_mut().values_mut()),
            Change::Drop(_) => None,
        });
        // Names have none: they are refused.
        metadata.flatten().chain([subject]).collect()
    }
}

impl Change {
    /// Writes the next version of an entry.
    #[must_use]
    pub fn update(entry: &Entry, body: EntryBody) -> Change {
        Change::Put(Arc::new(entry.next_version(body)))
    }

    pub(crate) fn id(&self) -> EntityId {
        match self {
            Change::Put(entry) => entry.id,
            Change::Drop(id) => *id,
        }
    }

    pub(crate) fn varying_bytes(&self) -> usize {
        match self {
            Change::Put(entry) => entry.varying_bytes(),
            Change::Drop(_) => 32,
        }
    }
}
