//! Looking into a value by a rule: whoever has rules look into a value that he did not bring learns of it, a bit at a time, so he
//! has to be somebody who may read it, and it stands in the journal as a read.

use crate::areas::AreaCommand;
use crate::areas::changes::{Change, ChangesCommand};
use crate::command::Command;
use crate::decide::Desk;
use crate::decide::disclosure::read_record;
use crate::event::Event;
use crate::guard::GuardCommand;
use crate::ids::{EnvironmentName, SecretPath};
use crate::rejection::Rejection;
use crate::secret::{Secret, SecretType};
use crate::state::State;

/// A value that stands already, and what it is to stand as.
pub(crate) struct Look<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) secret: &'a Secret,
    pub(crate) version: u64,
    pub(crate) to: &'a SecretPath,
    pub(crate) kind: SecretType,
}

impl Desk<'_> {
    /// The read that a change of what stands amounts to, where a rule looks into the value.
    ///
    /// # Errors
    /// When the caller may not read it.
    pub(crate) fn look(&self, look: &Look<'_>) -> Result<Option<Event>, Rejection> {
        let Look { environment, secret, version, to, kind } = *look;
        let mut rules = self.state.guard.rules.about(environment, to, kind);
        let Some(rule) = rules.find(|rule| rule.looks_into_values()) else { return Ok(None) };
        let told = format!(", and the value rule {} inspects the value stored there", rule.name);
        let admitted = self.gate().admit(environment, &secret.path).map_err(|rejection| rejection.because(&told))?;
        Ok(Some(admitted.record(version)))
    }
}

/// What was looked into by a command that a rule refused: the refusal tells something of it.
pub(crate) fn looked_into(state: &State, command: &Command, rejection: &Rejection) -> Vec<Event> {
    let one = |environment, path, version: Option<u64>| {
        let secret = state.environment(environment).ok()?.secret(path).ok()?;
        Some(read_record(environment, secret, version.unwrap_or(secret.newest)))
    };
    let looked = match command {
        Command::Put { environment, path, patch: true, .. } | Command::SetMetadata { environment, path, .. } => {
            one(environment, path, None)
        }
        Command::Copy { environment, from, .. } | Command::Move { environment, from, .. } => one(environment, from, None),
        Command::Rollback { environment, path, to, .. } => one(environment, path, Some(*to)),
        Command::Transfer { commands } => return commands.iter().flat_map(|each| looked_into(state, each, rejection)).collect(),
        Command::Area(command) => match &**command {
            AreaCommand::Changes(command) => return looked_into_by_change(state, command, rejection),
            _ => None,
        },
        Command::Guard(command) => match &**command {
            GuardCommand::ApplyPromotion { id, .. } => return looked_into_by_plan(state, *id, rejection),
            _ => None,
        },
        _ => None,
    };
    looked.into_iter().collect()
}

/// The same for the commands that the items of a change request stand for.
fn looked_into_by_change(state: &State, command: &ChangesCommand, rejection: &Rejection) -> Vec<Event> {
    let (change, prepared) = match command {
        ChangesCommand::Propose { change, prepared, .. } => (Some(change), prepared),
        ChangesCommand::Apply { id, prepared } => (state.areas.changes.request(*id).map(|request| &request.change), prepared),
        _ => return Vec::new(),
    };
    let Some(Change::Secrets { environment, items }) = change else { return Vec::new() };
    let commands = items.iter().zip(prepared).filter_map(|(item, prepared)| item.command(environment, prepared));
    commands.flat_map(|command| looked_into(state, &command, rejection)).collect()
}

/// All of a plan up to the one that is refused: that those before it were not tells something of them, too.
fn looked_into_by_plan(state: &State, id: u64, rejection: &Rejection) -> Vec<Event> {
    let Rejection::AgainstRule { path, .. } = rejection else { return Vec::new() };
    let Some(plan) = state.guard.promotions.plan(id) else { return Vec::new() };
    let refused = plan.items.iter().position(|item| item.to.as_str() == path).map_or(0, |at| at + 1);
    let looked = plan.items[..refused].iter().filter_map(|item| {
        let secret = state.environment(&plan.from).ok()?.secret(&item.from).ok()?;
        Some(read_record(&plan.from, secret, item.from_version))
    });
    looked.collect()
}
