//! Tells the caller where a value remains after it is rotated or destroyed.

use super::seen_by::Selected;
use crate::request::{Caller, Done};
use node_core::status::Refused;
use node_domain::Rejection;
use node_domain::State;
use node_domain::areas::stores::CopyState;
use node_domain::decide::{ValueAt, ValueCopy};
use node_domain::ids::EnvironmentName;
use std::collections::BTreeSet;

/// Copies that one answer names. Further ones are counted.
const NAMED_MAX: usize = 1_000;
/// The same for an error, whose text travels in a header.
const NAMED_IN_ERROR_MAX: usize = 3;

/// What a principal has read, with the state in which that was looked up.
pub(super) struct Reads {
    pub(super) asked: Done,
    pub(super) seen: BTreeSet<Selected>,
    /// Why `seen` may be incomplete.
    pub(super) gaps: Vec<String>,
}

/// The copies of versions that have just been destroyed.
pub(crate) fn of_destroyed(
    caller: &Caller,
    done: &Done,
    (environment, path): (&str, &str),
    versions: &[u64],
    has_backup: bool,
) -> Vec<String> {
    let state = &done.view.state;
    let home = EnvironmentName::parse(environment).ok().and_then(|name| state.environment(&name).ok());
    let Some((home, secret)) = home.and_then(|home| Some((home, home.secrets.get(path)?))) else { return Vec::new() };
    let values: Vec<_> = versions.iter().map(|&version| ValueAt { environment: &home.about.name, secret, version }).collect();
    let mut lines = describe(caller, done, &values, NAMED_MAX);
    let written = versions.iter().filter_map(|number| secret.version(*number)).map(|version| version.created).min();
    if state.recovery().saved().zip(written).is_some_and(|(saved, written)| saved.at > written) {
        lines.push(format!("snapshots that were saved since {path} was written still contain it"));
    } else if has_backup && written.is_some() {
        // The continuous backup leaves no record, and the next incremental snapshot copies the write from the log.
        lines.push(format!("incremental snapshots in the backup location may contain {path} until they are pruned"));
    }
    lines
}

/// The copies of values that may be compromised: those that are being rotated, and those that a principal has read in any environment.
pub(super) fn of_exposed(caller: &Caller, done: &Done, rotated: &[ValueAt<'_>], reads: Option<&Reads>) -> Vec<String> {
    let state = &done.view.state;
    let values: Vec<_> = rotated.iter().copied().chain(reads.into_iter().flat_map(|reads| reads.values(state))).collect();
    let mut lines = describe(caller, done, &values, NAMED_MAX);
    if !caller.token_of_answer(&done.view).is_ok_and(|token| state.compares_all_values(&caller.asking(&done.view, token))) {
        lines.push("only secrets that you may read were searched for copies of these values".to_owned());
    }
    lines
}

/// Other secrets that hold a key which one of these rotations will revoke.
pub(super) fn of_revoked(caller: &Caller, done: &Done, rotated: &[ValueAt<'_>]) -> Vec<String> {
    let state = &done.view.state;
    let Ok(token) = caller.token_of_answer(&done.view) else { return Vec::new() };
    let mut issued = rotated.to_vec();
    issued.retain(|value| {
        let home = state.rotation().of(value.environment);
        let outside = home.schedule(value.secret).and_then(|schedule| schedule.outside.as_ref());
        outside.is_some_and(|outside| home.issuer(&outside.connection).is_some())
    });
    let mut copies = state.copies_of(&caller.asking(&done.view, token), &issued);
    copies.retain(|(value, copy)| matches!(copy, ValueCopy::Secret(other) if other.secret.id != value.secret.id));
    copies
        .iter()
        .take(NAMED_MAX)
        .map(|(value, copy)| format!("{}, which stops working when that key is revoked", sentence(value, copy)))
        .collect()
}

impl Reads {
    /// Adds the copies to an error that says that there is nothing to rotate, which would otherwise suggest that nothing is exposed.
    pub(super) fn explain(&self, caller: &Caller, refused: Refused) -> Refused {
        let values: Vec<_> = self.values(&self.asked.view.state).collect();
        let lines = describe(caller, &self.asked, &values, NAMED_IN_ERROR_MAX);
        let text = format!("{refused}; {}", lines.join("; "));
        match &refused {
            Refused::Rejected(rejection) | Refused::Final { rejection, .. } if !lines.is_empty() => match **rejection {
                Rejection::Invalid { .. } => Refused::invalid_argument(text),
                Rejection::NotFound { .. } => Refused::not_found(text),
                _ => refused,
            },
            _ => refused,
        }
    }

    fn values<'a>(&'a self, state: &'a State) -> impl Iterator<Item = ValueAt<'a>> {
        self.seen.iter().filter_map(|(environment, secret, version)| {
            let secret = state.environment(environment).ok()?.secret_by_id(*secret)?;
            Some(ValueAt { environment, secret, version: *version })
        })
    }
}

fn describe(caller: &Caller, done: &Done, values: &[ValueAt<'_>], most: usize) -> Vec<String> {
    let Ok(token) = caller.token_of_answer(&done.view) else { return Vec::new() };
    let copies = done.view.state.copies_of(&caller.asking(&done.view, token), values);
    let more = (copies.len() > most).then(|| format!("further copies: at least {}", copies.len() - most));
    copies.iter().take(most).map(|(value, copy)| sentence(value, copy)).chain(more).collect()
}

fn sentence(value: &ValueAt<'_>, copy: &ValueCopy<'_>) -> String {
    let name = |at: &ValueAt<'_>| format!("{}:{}", at.environment, at.secret.path);
    match copy {
        ValueCopy::Secret(other) => {
            format!("{} v{} still has the value of {} v{}", name(other), other.version, name(value), value.version)
        }
        ValueCopy::Store(row, state) => {
            let outlook = match state {
                CopyState::Synced | CopyState::Pending => "check that it is synced, and remove earlier versions there",
                CopyState::Drift | CopyState::Failed => "its sync is failing, so change it there",
                CopyState::Kept => "Holdfast no longer changes it, so delete it there",
            };
            format!("store {} has a copy of {} as {} (route {}): {outlook}", row.store, name(value), row.name, row.route)
        }
        ValueCopy::UnnamedStore => format!("an external store has a copy of {}", name(value)),
    }
}
