//! Keeps an update that was merged with an older state of its object from overwriting a newer one.
//!
//! Most objects have no version. Their condition is the revision of the state that was read: no object of the same kind may have been
//! written or deleted since. The node that merged the update then merges it again.

use super::describe_briefly;
use crate::command::{Command, Expectation};
use crate::event::Event;
use crate::ids::{PolicyName, Revision, RoleName};
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::state::State;
use std::collections::HashMap;

impl Command {
    /// The same command, which is refused as a conflict if its object may have changed since `read`.
    #[must_use]
    pub fn if_unchanged_since(self, read: &State) -> Command {
        let (operation, _, name) = describe_briefly(&self);
        let version = own_version(read, operation, &name).unwrap_or(read.revision().0);
        Command::Conditional { expect: Expectation::Version(version), command: Box::new(self) }
    }
}

/// The version of a policy or role, which is 0 if it does not exist. `None` for other kinds.
pub(super) fn own_version(state: &State, operation: Operation, name: &str) -> Option<u64> {
    let version = match operation {
        Operation::PolicyPut => PolicyName::parse(name).ok().and_then(|name| Some(state.policies.get(&name)?.version)),
        Operation::RolePut => RoleName::parse(name).ok().and_then(|name| Some(state.roles.get(&name)?.version)),
        _ => return None,
    };
    Some(version.unwrap_or(0))
}

/// Separates a command from its condition on the revision.
pub(crate) fn split_condition(state: &State, command: Command) -> (Option<Revision>, Command) {
    match command {
        Command::Conditional { expect: Expectation::Version(read), command }
            if own_version(state, describe_briefly(&command).0, "").is_none() =>
        {
            (Some(Revision(read)), *command)
        }
        command => (None, command),
    }
}

/// When a leader last decided each operation. It is not part of the replicated state.
#[derive(Clone, Debug)]
pub(crate) struct LastWrites {
    /// Nothing is known about earlier revisions.
    start: Revision,
    by_operation: HashMap<Operation, Revision>,
}

impl LastWrites {
    pub(crate) fn starting_at(start: Revision) -> LastWrites {
        LastWrites { start, by_operation: HashMap::new() }
    }

    pub(crate) fn record(&mut self, events: &[Event], revision: Revision) {
        let writes = events.iter().filter(|event| !matches!(event, Event::SecretRead { .. } | Event::Refused { .. }));
        self.by_operation.extend(writes.map(|event| (event.operation(), revision)));
    }

    /// Checks the condition of a command that has led to `events`.
    pub(crate) fn check(&self, read: Option<Revision>, command: &Command, events: &[Event]) -> Result<(), Rejection> {
        let Some(read) = read.filter(|_| !matches!(events, [Event::AnsweredAgain { .. }])) else { return Ok(()) };
        let (own, _, subject) = describe_briefly(command);
        let kind = own.word().split('.').next();
        let competing =
            self.by_operation.iter().filter(|(other, _)| **other == own || other.word().strip_suffix(".delete") == kind);
        let newest = competing.map(|(_, revision)| revision.0).fold(self.start.0, u64::max);
        if newest <= read.0 {
            return Ok(());
        }
        Err(Rejection::Conflict { path: subject, found: format!("revision {newest}"), expected: format!("revision {}", read.0) })
    }
}
