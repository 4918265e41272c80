//! Treats a value rule's inspection of a stored value as a read. Each result leaks some information about the value, so the
//! caller needs `read`, and a read is recorded in the journal.

use crate::areas::AreaCommand;
use crate::areas::changes::{Change, ChangesCommand};
use crate::command::Command;
use crate::decide::RequestContext;
use crate::decide::disclosure::read_record;
use crate::event::Event;
use crate::guard::GuardCommand;
use crate::ids::{EnvironmentName, SecretPath};
use crate::rejection::Rejection;
use crate::secret::{Secret, SecretType};
use crate::state::State;

/// A stored version, with the path and type that it is about to get.
pub(crate) struct Inspection<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) secret: &'a Secret,
    pub(crate) version: u64,
    pub(crate) to: &'a SecretPath,
    pub(crate) kind: SecretType,
}

impl RequestContext<'_> {
    /// Returns a read record if a value rule inspects the value at its new path and type.
    ///
    /// # Errors
    /// If a rule does, and the caller may not read the value.
    pub(crate) fn inspect(&self, inspection: &Inspection<'_>) -> Result<Option<Event>, Rejection> {
        let Inspection { environment, secret, version, to, kind } = *inspection;
        let mut rules = self.state.guard.rules.rules_for(environment, to, kind);
        let Some(rule) = rules.find(|rule| rule.checks_content()) else { return Ok(None) };
        let reason = format!(", and the value rule {} inspects the value stored there", rule.name);
        let admitted = self.gate().admit(environment, &secret.path).map_err(|rejection| rejection.with_detail(&reason))?;
        Ok(Some(admitted.record(version)))
    }
}

/// The read records for a command that a value rule rejected: the rejection reveals something about the stored values.
pub(crate) fn inspection_reads(state: &State, command: &Command, rejection: &Rejection) -> Vec<Event> {
    let read = |environment, path, version: Option<u64>| {
        let secret = state.environment(environment).ok()?.secret(path).ok()?;
        Some(read_record(environment, secret, version.unwrap_or(secret.newest)))
    };
    let record = match command {
        Command::Put { environment, path, patch: true, .. } | Command::SetMetadata { environment, path, .. } => {
            read(environment, path, None)
        }
        Command::Copy { environment, from, .. } | Command::Move { environment, from, .. } => read(environment, from, None),
        Command::Rollback { environment, path, to, .. } => read(environment, path, Some(*to)),
        Command::Transfer { commands } => {
            return commands.iter().flat_map(|each| inspection_reads(state, each, rejection)).collect();
        }
        Command::Area(command) => match &**command {
            AreaCommand::Changes(command) => return change_reads(state, command, rejection),
            _ => None,
        },
        Command::Guard(command) => match &**command {
            GuardCommand::ApplyPromotion { id, .. } => return promotion_reads(state, *id, rejection),
            _ => None,
        },
        _ => None,
    };
    record.into_iter().collect()
}

/// Like `inspection_reads`, for the items of a change request.
fn change_reads(state: &State, command: &ChangesCommand, rejection: &Rejection) -> Vec<Event> {
    let (change, prepared) = match command {
        ChangesCommand::Propose { change, prepared, .. } => (Some(change), prepared),
        ChangesCommand::Apply { id, prepared } => (state.areas.changes.request(*id).map(|request| &request.change), prepared),
        _ => return Vec::new(),
    };
    let Some(Change::Secrets { environment, items }) = change else { return Vec::new() };
    let commands = items.iter().zip(prepared).filter_map(|(item, prepared)| item.command(environment, prepared));
    commands.flat_map(|command| inspection_reads(state, &command, rejection)).collect()
}

/// Covers all items up to and including the rejected one: that the earlier ones passed reveals something too.
fn promotion_reads(state: &State, id: u64, rejection: &Rejection) -> Vec<Event> {
    let Rejection::AgainstRule { path, .. } = rejection else { return Vec::new() };
    let Some(plan) = state.guard.promotions.plan(id) else { return Vec::new() };
    let refused = plan.items.iter().position(|item| item.to.as_str() == path).map_or(0, |at| at + 1);
    let reads = plan.items[..refused].iter().filter_map(|item| {
        let secret = state.environment(&plan.from).ok()?.secret(&item.from).ok()?;
        Some(read_record(&plan.from, secret, item.from_version))
    });
    reads.collect()
}
