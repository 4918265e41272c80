//! One rotation of one secret, from its first record to its last.

use super::ledger::KeyLedger;
use crate::ids::{ConnectionName, PrincipalName, SecretId, Stamp};
use crate::limits;
use crate::sealed::Sealed;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

/// Whose password changes in an outside system.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Account {
    /// Which system.
    pub connection: ConnectionName,
    /// The user that gets the new password.
    pub user: String,
    /// The one that has had its turn, and ends with the grace; empty where one user is all there is.
    pub other: String,
}

/// Who asked for a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RotationCause {
    /// Who.
    pub by: PrincipalName,
    /// Why.
    pub reason: String,
    /// Whether somebody may know the value.
    pub is_emergency: bool,
}

/// What a rotation begins with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStart {
    /// The version that it replaces.
    pub from: u64,
    /// Since when it has been due.
    pub due: Stamp,
    /// Who asked for it; `None`: its schedule did.
    pub asked: Option<RotationCause>,
    /// How long the old value goes on at least and at most, in milliseconds.
    pub grace_ms: (u64, u64),
    /// Where it has to be accepted.
    pub account: Option<Account>,
    /// The new value, until readers have it. Without its bytes in a journal leaf.
    pub candidate: Option<Box<Sealed>>,
}

/// Where a rotation stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// The outside system knows the current value alone, and a new one has to be drawn.
    Waiting,
    /// The outside system may know the new value.
    Setting,
    /// The outside system gets the current value back.
    Undoing,
    /// Readers have the new value, and the old one goes on.
    Grace,
    /// The old user may be shut out.
    Ending,
}

/// A rotation under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Number of its first record.
    pub id: u64,
    /// Of which secret.
    pub secret: SecretId,
    /// What it began with; the new value is there as long as it is needed.
    pub beginning: RunStart,
    /// When it began.
    pub begun: Stamp,
    /// Where it stands …
    pub phase: Phase,
    /// … since when.
    pub since: Stamp,
    /// Counts its records: whoever decides on an older one is refused.
    pub turn: u32,
    /// The version that it made; 0 until then.
    pub version: u64,
    /// It ends when the outside system has the current value back.
    pub is_given_up: bool,
    /// Failures in a row, …
    pub failures: u32,
    /// … what the last one was, …
    pub last_failure: String,
    /// … and when it was.
    pub failed: Stamp,
    /// Nothing is tried before, but see [`tried_from`](Run::tried_from).
    pub next_try: Stamp,
}

/// What happens to a rotation after its first record. That readers get the new value is recorded as a version of the secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStep {
    /// Another value was drawn, and the outside system may know it from here on.
    Drawn {
        /// Whose it is there.
        account: Account,
        /// Without its bytes in a journal leaf.
        candidate: Box<Sealed>,
    },
    /// What was tried did not work. It is tried again later.
    Failed {
        /// What went wrong.
        why: String,
    },
    /// The outside system does not take the new value. It gets the current one back, and then another value is drawn.
    Refused {
        /// What it said.
        why: String,
    },
    /// The current value stays. The outside system gets it back where it may not have it, and then the rotation ends.
    GivenUp {
        /// Why.
        why: String,
    },
    /// The outside system has the current value, and no other.
    Undone,
    /// Whoever logs in by the old value is shut out from here on.
    Ending,
    /// The old value has ended.
    Ended,
    /// Somebody wants it tried again now.
    Resumed,
    /// As `GivenUp`, because somebody wants to keep the current value until its schedule comes round again.
    Cancelled {
        /// Why.
        why: String,
    },
    /// The target is about to be asked for a key, and may have issued one from here on.
    KeyRequested {
        /// The secret's keys as of now.
        ledger: Box<KeyLedger>,
    },
    /// The target has issued a key. Its value follows as `Drawn`, unless it cannot be stored.
    KeyIssued {
        /// The label of the request.
        label: String,
        /// The target's name for the key.
        id: String,
    },
    /// The target no longer lists a key that was revoked.
    KeyRevoked {
        /// The target's name for the key.
        id: String,
    },
    /// These keys may come from a request whose reply was lost. Nothing proves that, so they are left to a person.
    KeysLeft {
        /// The target's names for them.
        ids: Vec<String>,
    },
}

impl Run {
    pub(crate) fn new(id: u64, secret: SecretId, start: RunStart, now: Stamp) -> Run {
        let phase = if start.candidate.is_some() { Phase::Setting } else { Phase::Waiting };
        Run {
            id,
            secret,
            beginning: start,
            begun: now,
            phase,
            since: now,
            turn: 0,
            version: 0,
            is_given_up: false,
            failures: 0,
            last_failure: String::new(),
            failed: now,
            next_try: now,
        }
    }

    /// Whether readers have the new value.
    #[must_use]
    pub fn is_published(&self) -> bool {
        matches!(self.phase, Phase::Grace | Phase::Ending)
    }

    /// Whether somebody may know the old value.
    #[must_use]
    pub fn is_emergency(&self) -> bool {
        self.beginning.asked.as_ref().is_some_and(|cause| cause.is_emergency)
    }

    /// Nothing is tried before. Halfway through and in an emergency, where each minute hurts, a rotation waits for a minute at most, however often
    /// it has failed.
    #[must_use]
    pub fn retry_at(&self) -> Stamp {
        let is_mid_change = matches!(self.phase, Phase::Setting | Phase::Undoing | Phase::Ending);
        if (is_mid_change || self.is_emergency()) && self.failures > 0 {
            return self.next_try.min(self.failed.plus_ms(limits::HALFWAY_WAIT_MS_MAX));
        }
        self.next_try
    }

    /// When the old value ends at the latest.
    #[must_use]
    pub fn grace_ends(&self) -> Stamp {
        self.since.plus_ms(self.beginning.grace_ms.1)
    }

    /// Whether it can happen where the rotation stands.
    #[must_use]
    pub fn allows(&self, step: &RunStep) -> bool {
        let has_account = self.beginning.account.is_some();
        let awaits_key = self.phase == Phase::Setting && self.beginning.candidate.is_none();
        match step {
            RunStep::Drawn { .. } => (self.phase == Phase::Waiting || awaits_key) && has_account,
            RunStep::KeyRequested { .. } => self.phase == Phase::Waiting && has_account,
            RunStep::KeyIssued { .. } => awaits_key || self.phase == Phase::Undoing,
            RunStep::KeyRevoked { .. } => matches!(self.phase, Phase::Waiting | Phase::Undoing | Phase::Ending),
            RunStep::Failed { .. } => self.phase != Phase::Grace,
            RunStep::Refused { .. } => self.phase == Phase::Setting,
            RunStep::GivenUp { .. } | RunStep::Cancelled { .. } => !self.is_published() && !self.is_given_up,
            RunStep::Undone | RunStep::KeysLeft { .. } => self.phase == Phase::Undoing,
            RunStep::Ending => self.phase == Phase::Grace && has_account,
            RunStep::Ended => self.phase == Phase::Ending || (self.phase == Phase::Grace && !has_account),
            RunStep::Resumed => self.failures > 0,
        }
    }

    /// Whether the new value can go to readers where the rotation stands.
    #[must_use]
    pub fn can_publish(&self) -> bool {
        let has_account = self.beginning.account.is_some();
        self.phase == if has_account { Phase::Setting } else { Phase::Waiting }
    }

    /// Folds a step; whether the rotation is still there after it.
    pub(crate) fn apply(&mut self, step: &RunStep, now: Stamp) -> bool {
        self.turn += 1;
        match step {
            RunStep::Drawn { account, candidate } => {
                self.beginning.account = Some(account.clone());
                self.beginning.candidate = Some(candidate.clone());
                self.enter(Phase::Setting, now);
            }
            RunStep::Failed { why } => {
                self.fail(why, now);
                self.next_try = now.plus_ms(self.backoff_ms());
            }
            RunStep::Refused { why } => {
                self.fail(why, now);
                self.enter(Phase::Undoing, now);
            }
            RunStep::GivenUp { why } | RunStep::Cancelled { why } => {
                if self.phase == Phase::Waiting {
                    return false;
                }
                self.last_failure.clone_from(why);
                self.is_given_up = true;
                self.enter(Phase::Undoing, now);
            }
            RunStep::Undone => {
                if self.is_given_up {
                    return false;
                }
                self.beginning.candidate = None;
                self.enter(Phase::Waiting, now);
                self.next_try = now.plus_ms(self.backoff_ms());
            }
            RunStep::Ending => self.enter(Phase::Ending, now),
            RunStep::Ended => return false,
            RunStep::Resumed => self.next_try = now,
            RunStep::KeyRequested { .. } => self.enter(Phase::Setting, now),
            RunStep::KeyIssued { .. } | RunStep::KeyRevoked { .. } | RunStep::KeysLeft { .. } => {}
        }
        true
    }

    /// Readers have the new value.
    pub(crate) fn publish(&mut self, version: u64, now: Stamp) {
        self.turn += 1;
        self.version = version;
        self.beginning.candidate = None;
        (self.failures, self.last_failure) = (0, String::new());
        self.enter(Phase::Grace, now);
    }

    /// Somebody cannot wait for it.
    pub(crate) fn expedite(&mut self, cause: RotationCause, now: Stamp) {
        self.turn += 1;
        self.next_try = now;
        if cause.is_emergency {
            self.beginning.grace_ms = (0, 0);
        }
        self.beginning.asked = Some(cause);
    }

    fn enter(&mut self, phase: Phase, now: Stamp) {
        (self.phase, self.since, self.next_try) = (phase, now, now);
    }

    fn fail(&mut self, why: &str, now: Stamp) {
        self.failures = self.failures.saturating_add(1);
        self.failed = now;
        why.clone_into(&mut self.last_failure);
    }

    /// Where nobody can say which value the outside system has, readers may have the wrong one: that does not wait for long.
    fn backoff_ms(&self) -> u64 {
        let is_in_doubt = matches!(self.phase, Phase::Setting | Phase::Undoing);
        let first = if is_in_doubt { limits::IN_DOUBT_WAIT_MS_MIN } else { limits::FAILURE_WAIT_MS_MIN };
        Backoff::from_millis(first, limits::FAILURE_WAIT_MS_MAX).delay_ms(self.failures.saturating_sub(1))
    }
}
