//! What comes next in a rotation: a pure function of the state and of what was seen outside.
//!
//! Two leaders may believe for a moment that they lead, and an outside system may do late what it was asked. So there is one rule: until
//! all that was sent before has arrived or is lost, nothing is set outside but the new value, which is the same for whoever sets it.

use super::issued_keys::{self, KeyAction, KeyFacts, KeysSeen};
use super::run::{Account, Phase, Run, RunStep};
use crate::ids::Stamp;

/// What the state and the journal say of a secret while it changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Facts {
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
pub struct Seen {
    /// Nothing that an earlier leader, or an earlier try, has sent can arrive any more.
    pub is_quiet: bool,
    /// Whether the password works that the phase is about, where that was asked since it was last set.
    pub works: Option<bool>,
    /// It was set.
    pub was_set: bool,
    /// Users that were shut out.
    pub shut_out: Vec<String>,
    /// The sessions have ended of a user that stays.
    pub have_sessions_ended: bool,
    /// The outside system did not do what it was asked: what it said, and whether it said no.
    pub trouble: Option<(String, bool)>,
    /// What a target that issues keys has answered.
    pub keys: KeysSeen,
}

/// Whose password.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Whose {
    /// The new value, which readers do not have yet.
    New,
    /// The value that readers get.
    Current,
}

/// What a leader does next.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Nothing, for now.
    Rest,
    /// Ask the outside system whether this password works.
    Test(Whose),
    /// Have it accept this password.
    Set(Whose),
    /// Have it accept no password of this user.
    ShutOut(String),
    /// Have it end the sessions of this user, who stays: somebody may be in by the old password.
    EndSessions(String),
    /// Draw another value, and record it.
    Draw,
    /// Give readers the new value.
    Finish,
    /// Record a step.
    Record(RunStep),
    /// Ask a target that issues keys.
    Key(KeyAction),
}

/// What comes next at `now`.
#[must_use]
pub fn next(run: &Run, facts: &Facts, seen: &Seen, now: Stamp) -> Action {
    if now < run.tried_from() {
        return Action::Rest;
    }
    if let Some(keys) = &facts.keys {
        return issued_keys::next(run, (facts, keys), seen, now);
    }
    let is_overtaken = facts.newest != if run.is_finished() { run.version } else { run.beginning.from };
    let Some(account) = &run.beginning.account else {
        return match run.phase {
            Phase::Grace if is_over(run, facts, now) => Action::Record(RunStep::Ended),
            Phase::Grace => Action::Rest,
            _ if is_overtaken => give_up(facts),
            _ => Action::Draw,
        };
    };
    if run.phase == Phase::Setting {
        return if is_overtaken || facts.is_deleted { give_up(facts) } else { set(seen) };
    }
    if let Some((why, _)) = &seen.trouble {
        return Action::Record(RunStep::Failed { why: why.clone() });
    }
    if !seen.is_quiet {
        return Action::Rest;
    }
    match run.phase {
        Phase::Waiting | Phase::Setting if is_overtaken => give_up(facts),
        Phase::Waiting | Phase::Setting => Action::Draw,
        Phase::Undoing => undo(run, account, facts, seen, now),
        // With one user a value that somebody brought back has to reach the outside system at once.
        Phase::Grace if is_over(run, facts, now) || (is_overtaken && account.other.is_empty()) => Action::Record(RunStep::Ending),
        Phase::Grace => Action::Rest,
        Phase::Ending => end(run, account, facts, seen),
    }
}

pub(super) fn is_over(run: &Run, facts: &Facts, now: Stamp) -> bool {
    let is_due = now >= run.since.plus_ms(run.beginning.grace_ms.0);
    // A store extends even the longest grace period, but gives none to a rotation that has none.
    let is_extended = facts.is_missing_in_store && run.beginning.grace_ms.1 > 0;
    facts.is_urgent || (!is_extended && (now >= run.grace_ends() || (is_due && facts.is_read_by_all)))
}

pub(super) fn give_up(facts: &Facts) -> Action {
    let did = if facts.is_deleted { "deleted" } else { "put" };
    Action::Record(RunStep::GivenUp { why: format!("somebody {did} v{} meanwhile", facts.newest) })
}

/// Looks before it sets: an earlier leader may have come so far.
fn set(seen: &Seen) -> Action {
    match (&seen.trouble, seen.works) {
        (Some((why, true)), _) => Action::Record(RunStep::Refused { why: why.clone() }),
        (Some((why, false)), _) => Action::Record(RunStep::Failed { why: why.clone() }),
        (None, None) => Action::Test(Whose::New),
        (None, Some(true)) => Action::Finish,
        (None, Some(false)) if !seen.was_set => Action::Set(Whose::New),
        (None, Some(false)) => {
            Action::Record(RunStep::Refused { why: "the new password was accepted, but logging in with it fails".to_owned() })
        }
    }
}

/// The outside system has the current value, and not the one that readers never got.
///
/// Somebody may have put a value of the user whose turn it is. Programs have that of the other one still, which goes on for the minimum of the grace.
fn undo(run: &Run, account: &Account, facts: &Facts, seen: &Seen, now: Stamp) -> Action {
    let is_others_end = !account.other.is_empty() && facts.user.as_ref() == Some(&account.user);
    let is_kept = !facts.is_urgent && now < run.since.plus_ms(run.beginning.grace_ms.0);
    match settle([&account.user], facts, seen) {
        Some(action) => action,
        None if !is_others_end => Action::Record(RunStep::Undone),
        None if is_kept => Action::Rest,
        None => settle([&account.other], facts, seen).unwrap_or(Action::Record(RunStep::Undone)),
    }
}

/// The outside system has the current value, and no other. In an emergency nobody stays who came by another one.
fn end(run: &Run, account: &Account, facts: &Facts, seen: &Seen) -> Action {
    let is_left = run.is_emergency() && account.other.is_empty() && !seen.have_sessions_ended;
    settle([&account.other, &account.user], facts, seen)
        .unwrap_or_else(|| if is_left { Action::EndSessions(account.user.clone()) } else { Action::Record(RunStep::Ended) })
}

/// What it still takes until the value works that readers get, and none of these users but its own logs in.
fn settle<const N: usize>(users: [&String; N], facts: &Facts, seen: &Seen) -> Option<Action> {
    let back = facts.user.as_ref().and_then(|_| bring_back(seen));
    back.or_else(|| {
        let is_over = |user: &&&String| !user.is_empty() && facts.user.as_ref() != Some(**user) && !seen.shut_out.contains(user);
        users.iter().find(is_over).map(|user| Action::ShutOut((*user).clone()))
    })
}

/// What it still takes until the value works that readers get.
fn bring_back(seen: &Seen) -> Option<Action> {
    match seen.works {
        None => Some(Action::Test(Whose::Current)),
        Some(true) => None,
        Some(false) if !seen.was_set => Some(Action::Set(Whose::Current)),
        Some(false) => Some(Action::Record(RunStep::Failed {
            why: "the current password was accepted, but logging in with it fails".to_owned(),
        })),
    }
}
