//! What comes next in a rotation: a pure function of the state and of what was seen outside.
//!
//! Two leaders may believe for a moment that they lead, and an outside system may do late what it was asked. So there is one rule: until
//! all that was sent before has arrived or is lost, nothing is set outside but the new value, which is the same for whoever sets it.

use super::issued_keys::{self, KeyAction, KeyFacts, ObservedKeys};
use super::run::{Account, Phase, Run, RunStep};
use crate::ids::Stamp;

/// What the state and the journal say of a secret while it changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SecretFacts {
    /// The version that readers get.
    pub newest: u64,
    /// It was deleted: readers get nothing, and no new value can follow it.
    pub is_deleted: bool,
    /// The user of the outside system that its value names; `None` where it has no value any more.
    pub user: Option<String>,
    /// All who have read the old version have read the new one.
    pub is_read_by_all: bool,
    /// Somebody wants the secret changed in an emergency: no old value goes on then.
    pub is_urgent: bool,
    /// An external store is to get the new value and does not have it yet, so its readers still use the old one.
    pub is_missing_in_store: bool,
    /// Set if the target issues the new value.
    pub keys: Option<KeyFacts>,
}

/// What a leader has seen outside since the last record of a rotation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TargetObservations {
    /// Nothing that an earlier leader, or an earlier try, has sent can arrive any more.
    pub is_quiet: bool,
    /// Whether the password works that the phase is about, where that was asked since it was last set.
    pub works: Option<bool>,
    /// It was set.
    pub was_set: bool,
    /// Users that were shut out.
    pub disabled_users: Vec<String>,
    /// The sessions have ended of a user that stays.
    pub have_sessions_ended: bool,
    /// The outside system did not do what it was asked: what it said, and whether it said no.
    pub failure: Option<(String, bool)>,
    /// What a target that issues keys has answered.
    pub keys: ObservedKeys,
}

/// Whose password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum WhichPassword {
    /// The new value, which readers do not have yet.
    New,
    /// The value that readers get.
    Current,
}

/// What a leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing, for now.
    Wait,
    /// Ask the outside system whether this password works.
    Test(WhichPassword),
    /// Have it accept this password.
    Set(WhichPassword),
    /// Have it accept no password of this user.
    DisableUser(String),
    /// Have it end the sessions of this user, who stays: somebody may be in by the old password.
    EndSessions(String),
    /// Draw another value, and record it.
    Generate,
    /// Give readers the new value.
    Publish,
    /// Record a step.
    Record(RunStep),
    /// Ask a target that issues keys.
    Key(KeyAction),
}

/// What comes next at `now`.
#[must_use]
pub fn next_action(run: &Run, facts: &SecretFacts, observed: &TargetObservations, now: Stamp) -> Action {
    if now < run.retry_at() {
        return Action::Wait;
    }
    if let Some(keys) = &facts.keys {
        return issued_keys::next_action(run, (facts, keys), observed, now);
    }
    let is_superseded = facts.newest != if run.is_published() { run.version } else { run.beginning.from };
    let Some(account) = &run.beginning.account else {
        return match run.phase {
            Phase::Grace if is_grace_over(run, facts, now) => Action::Record(RunStep::Ended),
            Phase::Grace => Action::Wait,
            _ if is_superseded => give_up(facts),
            _ => Action::Generate,
        };
    };
    if run.phase == Phase::Setting {
        return if is_superseded || facts.is_deleted { give_up(facts) } else { set_new(observed) };
    }
    if let Some((why, _)) = &observed.failure {
        return Action::Record(RunStep::Failed { why: why.clone() });
    }
    if !observed.is_quiet {
        return Action::Wait;
    }
    match run.phase {
        Phase::Waiting | Phase::Setting if is_superseded => give_up(facts),
        Phase::Waiting | Phase::Setting => Action::Generate,
        Phase::Undoing => roll_back(run, account, facts, observed, now),
        // With one user a value that somebody brought back has to reach the outside system at once.
        Phase::Grace if is_grace_over(run, facts, now) || (is_superseded && account.other.is_empty()) => {
            Action::Record(RunStep::Ending)
        }
        Phase::Grace => Action::Wait,
        Phase::Ending => revoke_old(run, account, facts, observed),
    }
}

pub(super) fn is_grace_over(run: &Run, facts: &SecretFacts, now: Stamp) -> bool {
    let is_due = now >= run.since.plus_ms(run.beginning.grace_ms.0);
    // A store extends even the longest grace period, but gives none to a rotation that has none.
    let is_extended = facts.is_missing_in_store && run.beginning.grace_ms.1 > 0;
    facts.is_urgent || (!is_extended && (now >= run.grace_ends() || (is_due && facts.is_read_by_all)))
}

pub(super) fn give_up(facts: &SecretFacts) -> Action {
    let verb = if facts.is_deleted { "deleted" } else { "put" };
    Action::Record(RunStep::GivenUp { why: format!("somebody {verb} v{} meanwhile", facts.newest) })
}

/// Looks before it sets: an earlier leader may have come so far.
fn set_new(observed: &TargetObservations) -> Action {
    match (&observed.failure, observed.works) {
        (Some((why, true)), _) => Action::Record(RunStep::Refused { why: why.clone() }),
        (Some((why, false)), _) => Action::Record(RunStep::Failed { why: why.clone() }),
        (None, None) => Action::Test(WhichPassword::New),
        (None, Some(true)) => Action::Publish,
        (None, Some(false)) if !observed.was_set => Action::Set(WhichPassword::New),
        (None, Some(false)) => {
            Action::Record(RunStep::Refused { why: "the new password was accepted, but logging in with it fails".to_owned() })
        }
    }
}

/// The outside system has the current value, and not the one that readers never got.
///
/// Somebody may have put a value of the user whose turn it is. Programs have that of the other one still, which goes on for the minimum of the grace.
fn roll_back(run: &Run, account: &Account, facts: &SecretFacts, observed: &TargetObservations, now: Stamp) -> Action {
    let disables_other = !account.other.is_empty() && facts.user.as_ref() == Some(&account.user);
    let is_in_grace = !facts.is_urgent && now < run.since.plus_ms(run.beginning.grace_ms.0);
    match reconcile([&account.user], facts, observed) {
        Some(action) => action,
        None if !disables_other => Action::Record(RunStep::Undone),
        None if is_in_grace => Action::Wait,
        None => reconcile([&account.other], facts, observed).unwrap_or(Action::Record(RunStep::Undone)),
    }
}

/// The outside system has the current value, and no other. In an emergency nobody stays who came by another one.
fn revoke_old(run: &Run, account: &Account, facts: &SecretFacts, observed: &TargetObservations) -> Action {
    let must_end_sessions = run.is_emergency() && account.other.is_empty() && !observed.have_sessions_ended;
    reconcile([&account.other, &account.user], facts, observed).unwrap_or_else(|| {
        if must_end_sessions { Action::EndSessions(account.user.clone()) } else { Action::Record(RunStep::Ended) }
    })
}

/// What it still takes until the value works that readers get, and none of these users but its own logs in.
fn reconcile<const N: usize>(users: [&String; N], facts: &SecretFacts, observed: &TargetObservations) -> Option<Action> {
    let restore = facts.user.as_ref().and_then(|_| restore_current(observed));
    restore.or_else(|| {
        let is_stale =
            |user: &&&String| !user.is_empty() && facts.user.as_ref() != Some(**user) && !observed.disabled_users.contains(user);
        users.iter().find(is_stale).map(|user| Action::DisableUser((*user).clone()))
    })
}

/// What it still takes until the value works that readers get.
fn restore_current(observed: &TargetObservations) -> Option<Action> {
    match observed.works {
        None => Some(Action::Test(WhichPassword::Current)),
        Some(true) => None,
        Some(false) if !observed.was_set => Some(Action::Set(WhichPassword::Current)),
        Some(false) => Some(Action::Record(RunStep::Failed {
            why: "the current password was accepted, but logging in with it fails".to_owned(),
        })),
    }
}
