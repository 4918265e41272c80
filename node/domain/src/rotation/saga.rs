//! Chooses the next action of a rotation, as a pure function of the state and of what was observed in the target.
//!
//! Two nodes may briefly both act as leader, and a target may execute a request late. So while earlier requests may be in flight,
//! only the new value is set in the target, because it is the same for every leader.
//!
//! To bound that time, an effect is sent only within a second of a quorum's answer, and each call has a timeout.
//! `node/domain/tests/it/spec/rotation/model_check.rs` explores every order of two leaders, late effects, refusals and manual changes.

use super::issued_keys::{self, KeyAction, KeyFacts, ObservedKeys};
use super::run::{Account, Phase, Run, RunStep};
use crate::ids::Stamp;

/// What the state and the journal contain about a secret being rotated.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct SecretFacts {
    /// The version that readers get.
    pub newest: u64,
    /// It was deleted: readers get nothing, and no new value can follow it.
    pub is_deleted: bool,
    /// The target's user that the current value names; `None` if there is no value any more.
    pub user: Option<String>,
    /// Every reader of the old version has read the new one.
    pub is_read_by_all: bool,
    /// An emergency rotation is queued, which cuts any grace period short.
    pub is_urgent: bool,
    /// An external store is to get the new value and does not have it yet, so its readers still use the old one.
    pub is_missing_in_store: bool,
    /// Set if the target issues the new value.
    pub keys: Option<KeyFacts>,
}

/// What a leader has observed in the target since the rotation's last record.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TargetObservations {
    /// No request of an earlier leader or attempt is still in flight.
    pub is_quiet: bool,
    /// Whether this phase's password works, if it was tested since it was last set.
    pub works: Option<bool>,
    /// The password was set.
    pub was_set: bool,
    /// Users that were disabled.
    pub disabled_users: Vec<String>,
    /// The sessions of a user that stays enabled were terminated.
    pub have_sessions_ended: bool,
    /// A request to the target failed: the message, and whether it was an explicit rejection.
    pub failure: Option<(String, bool)>,
    /// What a target that issues keys has answered.
    pub keys: ObservedKeys,
}

/// Selects the password to test or set.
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
    /// Test whether this password works in the target.
    Test(WhichPassword),
    /// Set this password in the target.
    Set(WhichPassword),
    /// Disable this user's login.
    DisableUser(String),
    /// Terminate the sessions of a user that stays enabled, because they may have been opened with the old password.
    EndSessions(String),
    /// Generate a new value, and record it.
    Generate,
    /// Publish the new value to readers.
    Publish,
    /// Record a step.
    Record(RunStep),
    /// Ask a target that issues keys.
    Key(KeyAction),
}

/// Returns the action to take at `now`.
#[must_use]
pub fn next_action(run: &Run, facts: &SecretFacts, observed: &TargetObservations, now: Stamp) -> Action {
    if now < run.retry_at() {
        return Action::Wait;
    }
    if let Some(keys) = &facts.keys {
        return issued_keys::next_action(run, facts, keys, observed, now);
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
        // With a single user, a value that was restored meanwhile must reach the target at once.
        Phase::Grace if is_grace_over(run, facts, now) || (is_superseded && account.other.is_empty()) => {
            Action::Record(RunStep::Ending)
        }
        Phase::Grace => Action::Wait,
        Phase::Ending => revoke_old(run, account, facts, observed),
    }
}

pub(super) fn is_grace_over(run: &Run, facts: &SecretFacts, now: Stamp) -> bool {
    let is_due = now >= run.since.plus_ms(run.beginning.grace_ms.0);
    // While an external store lacks the new value, the grace period extends beyond its maximum, unless the rotation has no grace
    // period at all.
    let is_extended = facts.is_missing_in_store && run.beginning.grace_ms.1 > 0;
    facts.is_urgent || (!is_extended && (now >= run.grace_ends() || (is_due && facts.is_read_by_all)))
}

pub(super) fn give_up(facts: &SecretFacts) -> Action {
    let verb = if facts.is_deleted { "deleted" } else { "put" };
    Action::Record(RunStep::GivenUp { why: format!("somebody {verb} v{} meanwhile", facts.newest) })
}

/// Tests before it sets, because an earlier leader may have set the password already.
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

/// Rolls the target back to the current value, replacing the unpublished one.
///
/// A value for the incoming user may have been written manually. Applications still use the other user then, so it stays enabled
/// for the minimum grace period.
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

/// Leaves only the current value valid in the target. An emergency with a single user also terminates its sessions.
fn revoke_old(run: &Run, account: &Account, facts: &SecretFacts, observed: &TargetObservations) -> Action {
    let must_end_sessions = run.is_emergency() && account.other.is_empty() && !observed.have_sessions_ended;
    reconcile([&account.other, &account.user], facts, observed).unwrap_or_else(|| {
        if must_end_sessions { Action::EndSessions(account.user.clone()) } else { Action::Record(RunStep::Ended) }
    })
}

/// Returns the next action needed to make the current value work and to disable those `users` that it does not name.
fn reconcile<const N: usize>(users: [&String; N], facts: &SecretFacts, observed: &TargetObservations) -> Option<Action> {
    let restore = facts.user.as_ref().and_then(|_| restore_current(observed));
    restore.or_else(|| {
        let is_stale =
            |user: &&&String| !user.is_empty() && facts.user.as_ref() != Some(**user) && !observed.disabled_users.contains(user);
        users.iter().find(is_stale).map(|user| Action::DisableUser((*user).clone()))
    })
}

/// Returns the next action needed to make the current value work.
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
