//! Builds warnings about the copies of a value that remain after it is rotated or destroyed.

use super::seen_by::SelectedVersion;
use crate::request::{Caller, Committed};
use node_core::status::Refused;
use node_domain::RejectionKind;
use node_domain::State;
use node_domain::areas::stores::CopyState;
use node_domain::decide::{ValueAt, ValueCopy};
use node_domain::ids::EnvironmentName;
use std::collections::BTreeSet;

/// The maximum number of copies named in one response. Further ones are counted.
const NAMED_MAX: usize = 1_000;
/// The maximum number of copies named in an error, whose text must fit in a header.
const NAMED_IN_ERROR_MAX: usize = 3;

/// The secret versions that a principal has read, with the result of the query that found them.
pub(super) struct SeenValues {
    pub(super) query: Committed,
    pub(super) seen: BTreeSet<SelectedVersion>,
    /// Why `seen` may be incomplete.
    pub(super) gaps: Vec<String>,
}

/// The copies of versions that have just been destroyed.
pub(crate) fn for_destroyed(
    caller: &Caller,
    done: &Committed,
    environment: &str,
    path: &str,
    versions: &[u64],
    has_backup: bool,
) -> Vec<String> {
    let state = &done.view.state;
    let env = EnvironmentName::parse(environment).ok().and_then(|name| state.environment(&name).ok());
    let Some((env, secret)) = env.and_then(|env| Some((env, env.secrets.get(path)?))) else { return Vec::new() };
    let values: Vec<_> = versions.iter().map(|&version| ValueAt { environment: &env.metadata.name, secret, version }).collect();
    let mut lines = describe(caller, done, &values, NAMED_MAX);
    let written = versions.iter().filter_map(|number| secret.version(*number)).map(|version| version.created).min();
    if state.recovery().last_snapshot().zip(written).is_some_and(|(saved, written)| saved.at > written) {
        lines.push(format!("snapshots that were saved since {path} was written still contain it"));
    } else if has_backup && written.is_some() {
        // The continuous backup leaves no record, and the next incremental snapshot copies the write from the log.
        lines.push(format!("incremental snapshots in the backup location may contain {path} until they are pruned"));
    }
    lines
}

/// The copies of values that may be compromised: those that are being rotated, and those that a principal has read in any environment.
pub(super) fn for_exposed(caller: &Caller, done: &Committed, rotated: &[ValueAt<'_>], reads: Option<&SeenValues>) -> Vec<String> {
    let state = &done.view.state;
    let values: Vec<_> = rotated.iter().copied().chain(reads.into_iter().flat_map(|reads| reads.values(state))).collect();
    let mut lines = describe(caller, done, &values, NAMED_MAX);
    if !caller.token_for_reply(&done.view).is_ok_and(|token| state.compares_all_values(&caller.access(&done.view, token))) {
        lines.push("only secrets that you may read were searched for copies of these values".to_owned());
    }
    lines
}

/// Other secrets that hold a key which one of these rotations will revoke.
pub(super) fn for_revoked(caller: &Caller, done: &Committed, rotated: &[ValueAt<'_>]) -> Vec<String> {
    let state = &done.view.state;
    let Ok(token) = caller.token_for_reply(&done.view) else { return Vec::new() };
    let mut issued = rotated.to_vec();
    issued.retain(|value| {
        let env = state.rotation().environment(value.environment);
        let target = env.schedule(value.secret).and_then(|schedule| schedule.outside.as_ref());
        target.is_some_and(|target| env.issuer(&target.connection).is_some())
    });
    let mut copies = state.copies_of(&caller.access(&done.view, token), &issued);
    copies.retain(|(value, copy)| matches!(copy, ValueCopy::Secret(other) if other.secret.id != value.secret.id));
    copies
        .iter()
        .take(NAMED_MAX)
        .map(|(value, copy)| format!("{}, which stops working when that key is revoked", describe_copy(value, copy)))
        .collect()
}

impl SeenValues {
    /// Adds the copies to an error that says that there is nothing to rotate, which would otherwise suggest that nothing is exposed.
    pub(super) fn explain(&self, caller: &Caller, refused: Refused) -> Refused {
        let values: Vec<_> = self.values(&self.query.view.state).collect();
        let lines = describe(caller, &self.query, &values, NAMED_IN_ERROR_MAX);
        let text = format!("{refused}; {}", lines.join("; "));
        match &refused {
            Refused::Rejected(rejection) | Refused::Final { rejection, .. } if !lines.is_empty() => match rejection.kind() {
                RejectionKind::Invalid => Refused::invalid_argument(text),
                RejectionKind::NotFound => Refused::not_found(text),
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

fn describe(caller: &Caller, done: &Committed, values: &[ValueAt<'_>], max: usize) -> Vec<String> {
    let Ok(token) = caller.token_for_reply(&done.view) else { return Vec::new() };
    let copies = done.view.state.copies_of(&caller.access(&done.view, token), values);
    let more = (copies.len() > max).then(|| format!("further copies: at least {}", copies.len() - max));
    copies.iter().take(max).map(|(value, copy)| describe_copy(value, copy)).chain(more).collect()
}

fn describe_copy(value: &ValueAt<'_>, copy: &ValueCopy<'_>) -> String {
    let name = |at: &ValueAt<'_>| format!("{}:{}", at.environment, at.secret.path);
    match copy {
        ValueCopy::Secret(other) => {
            format!("{} v{} still has the value of {} v{}", name(other), other.version, name(value), value.version)
        }
        ValueCopy::Store(row, state) => {
            let advice = match state {
                CopyState::Synced | CopyState::Pending => "check that it is synced, and remove earlier versions there",
                CopyState::Drift | CopyState::Failed => "its sync is failing, so change it there",
                CopyState::Kept => "Holdfast no longer changes it, so delete it there",
            };
            format!("store {} has a copy of {} as {} (route {}): {advice}", row.store, name(value), row.name, row.route)
        }
        ValueCopy::UnnamedStore => format!("an external store has a copy of {}", name(value)),
    }
}
