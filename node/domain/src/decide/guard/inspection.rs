//! Looking into a value by a rule: whoever has rules look into a value that he did not bring learns of it, a bit at a time, so he
//! has to be somebody who may read it, and it stands in the journal as a read.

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

/// A value that stands already, and what it is to stand as.
pub(crate) struct Inspection<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) secret: &'a Secret,
    pub(crate) version: u64,
    pub(crate) to: &'a SecretPath,
    pub(crate) kind: SecretType,
}

impl RequestContext<'_> {
    /// The read that a change of what stands amounts to, where a rule looks into the value.
    ///
    /// # Errors
    /// When the caller may not read it.
    pub(crate) fn inspect(&self, inspection: &Inspection<'_>) -> Result<Option<Event>, Rejection> {
        let Inspection { environment, secret, version, to, kind } = *inspection;
        let mut rules = self.state.guard.rules.rules_for(environment, to, kind);
        let Some(rule) = rules.find(|rule| rule.checks_content()) else { return Ok(None) };
        let reason = format!(", and the value rule {} inspects the value stored there", rule.name);
        let admitted = self.gate().admit(environment, &secret.path).map_err(|rejection| rejection.with_detail(&reason))?;
        Ok(Some(admitted.record(version)))
    }
}

/// What was looked into by a command that a rule refused: the refusal tells something of it.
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

/// The same for the commands that the items of a change request stand for.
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

/// All of a plan up to the one that is refused: that those before it were not tells something of them, too.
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
