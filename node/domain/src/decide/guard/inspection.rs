//! Records a value rule's inspection of a stored value. Each result leaks some information about the value, so the caller needs
//! `read`. The record is a read if the result can confirm the value, as that of an expression, a schema or a refusal of reuse can.
//! Otherwise it is a comparison.

use crate::areas::AreaCommand;
use crate::areas::changes::{Change, ChangesCommand};
use crate::command::{Command, TransactChange, TransactItem};
use crate::decide::RequestContext;
use crate::decide::comparisons::{ValueUse, use_record};
use crate::event::Event;
use crate::guard::{GuardCommand, Reuse, ValueRule};
use crate::ids::{EnvironmentName, SecretPath};
use crate::rejection::Rejection;
use crate::sealed::Sealed;
use crate::secret::{Secret, SecretType};
use crate::state::State;

/// The most secrets that a refusal of reuse records as confirmed. Exposures find further copies by their fingerprints.
const CONFIRMED_COPIES_MAX: usize = 8;

/// A stored version, with the path and type that it is about to get.
pub(crate) struct Inspection<'a> {
    pub(crate) environment: &'a EnvironmentName,
    pub(crate) secret: &'a Secret,
    pub(crate) version: u64,
    pub(crate) to: &'a SecretPath,
    pub(crate) kind: SecretType,
}

impl RequestContext<'_> {
    /// Returns a record if a value rule inspects the value at its new path and type.
    ///
    /// # Errors
    /// If a rule does, and the caller may not read the value.
    pub(crate) fn inspect(&self, inspection: &Inspection<'_>) -> Result<Option<Event>, Rejection> {
        let Inspection { environment, secret, version, to, kind } = *inspection;
        let mut rules = self.state.guard.rules.rules_for(environment, to, kind);
        let Some(rule) = rules.find(|rule| rule.checks_content()) else { return Ok(None) };
        let reason = format!(", and the value rule {} inspects the value stored there", rule.name);
        let admitted = self.gate().admit(environment, &secret.path).map_err(|rejection| rejection.with_detail(&reason))?;
        let can_confirm = self.state.guard.rules.rules_for(environment, to, kind).any(|rule| matches_content(rule));
        Ok(Some(use_record(environment, admitted.secret, version, ValueUse::of_comparison(can_confirm))))
    }
}

/// Whether the rule can be written to accept only one value.
fn matches_content(rule: &ValueRule) -> bool {
    rule.regex.is_some() || rule.json_schema.is_some()
}

/// Whether passing or failing the value rules of this environment can confirm a value.
pub(in crate::decide) fn rules_can_confirm(state: &State, environment: &str) -> bool {
    let applies = |rule: &ValueRule| rule.environment.as_ref().is_none_or(|name| name.as_str() == environment);
    state.guard.rules.rules().any(|rule| applies(rule) && matches_content(rule))
}

/// Whether the rejection is by a rule that refuses reused values.
fn refuses_reuse(state: &State, rejection: &Rejection) -> bool {
    let Rejection::AgainstRule { rule: name, .. } = rejection else { return false };
    state.guard.rules.rules().any(|rule| rule.name.as_str() == name && rule.reuse == Reuse::Refuse)
}

fn refused_use(state: &State, rejection: &Rejection) -> ValueUse {
    let is_matched = matches!(rejection, Rejection::AgainstRule { environment, .. } if rules_can_confirm(state, environment));
    ValueUse::of_comparison(is_matched || refuses_reuse(state, rejection))
}

/// The reads of the secrets whose value the caller has confirmed, if this value was refused for being equal to theirs.
fn confirmed_copies(
    state: &State,
    environment: &EnvironmentName,
    path: &SecretPath,
    sealed: &Sealed,
    rejection: &Rejection,
) -> Vec<Event> {
    let is_confirmed = matches!(rejection, Rejection::AgainstRule { path: refused, .. } if refused == path.as_str())
        && refuses_reuse(state, rejection)
        && sealed.checked.as_ref().is_none_or(|checked| checked.broken.is_none());
    let Some(fingerprint) = sealed.reuse.whole().filter(|_| is_confirmed) else { return Vec::new() };
    let copies = state.copies_in_other_environments(fingerprint, environment).take(CONFIRMED_COPIES_MAX);
    copies.map(|(name, secret)| use_record(name, secret, secret.newest, ValueUse::Confirmed)).collect()
}

/// Like `confirmed_copies`, for the writes of a transaction.
fn confirmed_in_transaction(
    state: &State,
    environment: &EnvironmentName,
    items: &[TransactItem],
    rejection: &Rejection,
) -> Vec<Event> {
    let confirmed = items.iter().flat_map(|item| match &item.change {
        TransactChange::Put { sealed, .. } => confirmed_copies(state, environment, &item.path, sealed, rejection),
        TransactChange::Delete | TransactChange::Check => Vec::new(),
    });
    confirmed.collect()
}

/// The records for a command that a value rule rejected: the rejection reveals something about the stored values.
pub(crate) fn inspection_reads(state: &State, command: &Command, rejection: &Rejection) -> Vec<Event> {
    let read = |environment, path, version: Option<u64>| {
        let secret = state.environment(environment).ok()?.secret(path).ok()?;
        Some(use_record(environment, secret, version.unwrap_or(secret.newest), refused_use(state, rejection)))
    };
    let record = match command {
        Command::Put { environment, path, sealed, patch, .. } => {
            let merged = read(environment, path, None).filter(|_| *patch);
            return merged.into_iter().chain(confirmed_copies(state, environment, path, sealed, rejection)).collect();
        }
        Command::Transact { environment, items } => return confirmed_in_transaction(state, environment, items, rejection),
        Command::TransactMany { parts } => {
            return parts
                .iter()
                .flat_map(|(environment, items)| confirmed_in_transaction(state, environment, items, rejection))
                .collect();
        }
        Command::Conditional { command, .. } => return inspection_reads(state, command, rejection),
        Command::SetMetadata { environment, path, .. } => read(environment, path, None),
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
        Some(use_record(&plan.from, secret, item.from_version, refused_use(state, rejection)))
    });
    reads.collect()
}
