//! Commands and events for entities, aliases and groups.

use super::entry::{EntityId, Entry, EntryBody};
use super::native_command::NamedCommand;
use crate::areas::{Described, Recorded};
use crate::ids::PrincipalName;
use crate::operation::Operation;
use crate::record::AuditTarget;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntitiesCommand {
    /// Applies the changes atomically. Rejected if an entry's version has changed since the caller read it.
    Change { operation: Operation, subject: String, changes: Vec<Change> },
    /// Reads one entry, or lists entries if `entry` is `None`. Any caller may read their own entity.
    Look { operation: Operation, subject: String, entry: Option<EntityId> },
    /// A request of the native API.
    Named(Box<NamedCommand>),
}

/// A write or deletion of one entry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Change {
    Put(Arc<Entry>),
    Drop(EntityId),
}

/// Commands that nodes issue after a login, or to remove idle identities. `Meet` links a login to its entity alias.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum EntitiesSystemCommand {
    Meet(AliasLogin),
    /// Never sent. It keeps the positions of the later variants, by which members encode them.
    Reserved,
    /// Removes those of these CI identities from an external group that are still idle.
    RemoveIdleMembers {
        group: EntityId,
        members: Vec<EntityId>,
    },
    /// Deletes those of these CI identities that are still idle.
    DeleteIdle(Vec<EntityId>),
}

/// A login whose principal is not yet linked to the matching entity alias.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AliasLogin {
    /// The principal, as recorded in the journal.
    pub principal: PrincipalName,
    /// The accessor of the auth mount used for the login.
    pub mount: String,
    /// The alias name at that mount.
    pub name: String,
    /// Ids for a new entity and its alias, if they must be created.
    pub ids: [EntityId; 2],
}

/// Entity events. New kinds are added at the end.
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
            EntitiesSystemCommand::Reserved | EntitiesSystemCommand::RemoveIdleMembers { .. } => {
                (Operation::GroupSync, String::new(), String::new())
            }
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
        // Names need no redaction: those that contain a token are rejected.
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
