//! One rotation of one secret, from its first record to its last.

use super::ledger::KeyLedger;
use crate::ids::{ConnectionName, PrincipalName, SecretId, Stamp};
use crate::limits;
use crate::sealed::Sealed;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

/// The account in a rotation target that gets a new password.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Account {
    /// The connection to the target.
    pub connection: ConnectionName,
    /// The user that gets the new password.
    pub user: String,
    /// With two alternating users, the previous one, which is disabled after the grace period. Otherwise empty.
    pub other: String,
}

/// Who requested a rotation, and why.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RotationCause {
    /// The requester.
    pub by: PrincipalName,
    /// The reason that they gave.
    pub reason: String,
    /// Whether the current value may be compromised.
    pub is_emergency: bool,
}

/// The initial parameters of a rotation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunStart {
    /// The version that it replaces.
    pub from: u64,
    /// When it became due.
    pub due: Stamp,
    /// The manual request; `None` for a scheduled rotation.
    pub asked: Option<RotationCause>,
    /// The minimum and maximum grace period of the old value, in milliseconds.
    pub grace_ms: (u64, u64),
    /// The account to update, if there is a rotation target.
    pub account: Option<Account>,
    /// The new value, until it is published. Journal leaves omit its bytes.
    pub candidate: Option<Box<Sealed>>,
}

/// The phase of a rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// The target has only the current value, and a new one must be generated.
    Waiting,
    /// The new value is being set, so the target may have it.
    Setting,
    /// The target is being rolled back to the current value.
    Undoing,
    /// The new value is published, and the old one is in its grace period.
    Grace,
    /// The old credential is being revoked.
    Ending,
}

/// A rotation in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Run {
    /// Number of its first record.
    pub id: u64,
    /// The secret being rotated.
    pub secret: SecretId,
    /// Its initial parameters. They hold the new value only while it is needed.
    pub beginning: RunStart,
    /// When it began.
    pub begun: Stamp,
    /// The current phase.
    pub phase: Phase,
    /// When it entered the phase.
    pub since: Stamp,
    /// Incremented by each record, so that a step based on stale state is rejected.
    pub turn: u32,
    /// The version that it published; 0 until then.
    pub version: u64,
    /// Whether it was aborted. It is removed once the target is rolled back.
    pub is_given_up: bool,
    /// The number of consecutive failures.
    pub failures: u32,
    /// The message of the last failure.
    pub last_failure: String,
    /// The time of the last failure.
    pub failed: Stamp,
    /// The earliest time of the next attempt, which `Run::retry_at` may shorten.
    pub next_try: Stamp,
}

/// A step of a rotation after its first record. Publishing the new value is recorded as a version of the secret instead.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunStep {
    /// A new value was generated, and the target may have it from now on.
    Drawn {
        /// The account in the target.
        account: Account,
        /// The new value. Journal leaves omit its bytes.
        candidate: Box<Sealed>,
    },
    /// The attempt failed, and is retried later.
    Failed {
        /// What went wrong.
        why: String,
    },
    /// The target rejected the new value. It is rolled back, and then another value is generated.
    Refused {
        /// The error message.
        why: String,
    },
    /// The rotation is aborted and the current value stays. The target is rolled back first if it may have changed.
    GivenUp {
        /// The reason.
        why: String,
    },
    /// The rollback is complete: the target has only the current value.
    Undone,
    /// Revocation of the old value has started.
    Ending,
    /// The old value is retired, which completes the rotation.
    Ended,
    /// A user requested an immediate retry.
    Resumed,
    /// Like `GivenUp`, but requested by a user, to keep the current value until its schedule is next due.
    Cancelled {
        /// The reason.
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
    /// These keys may come from a request whose response was lost. That cannot be proven, so they are left for manual cleanup.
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

    /// Whether the new value is published.
    #[must_use]
    pub fn is_published(&self) -> bool {
        matches!(self.phase, Phase::Grace | Phase::Ending)
    }

    /// Whether the old value may be compromised.
    #[must_use]
    pub fn is_emergency(&self) -> bool {
        self.beginning.asked.as_ref().is_some_and(|cause| cause.is_emergency)
    }

    /// Returns the earliest time of the next attempt. While the target is being changed, and in an emergency, delay is costly, so
    /// the backoff is capped at one minute.
    #[must_use]
    pub fn retry_at(&self) -> Stamp {
        let is_mid_change = matches!(self.phase, Phase::Setting | Phase::Undoing | Phase::Ending);
        if (is_mid_change || self.is_emergency()) && self.failures > 0 {
            return self.next_try.min(self.failed.plus_ms(limits::HALFWAY_WAIT_MS_MAX));
        }
        self.next_try
    }

    /// The end of the maximum grace period.
    #[must_use]
    pub fn grace_ends(&self) -> Stamp {
        self.since.plus_ms(self.beginning.grace_ms.1)
    }

    /// Whether the step is valid in the current state.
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

    /// Whether the new value can be published in the current phase.
    #[must_use]
    pub fn can_publish(&self) -> bool {
        let has_account = self.beginning.account.is_some();
        self.phase == if has_account { Phase::Setting } else { Phase::Waiting }
    }

    /// Applies a step. Returns `false` if the rotation is over.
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

    /// Records that the new value was published as `version`.
    pub(crate) fn publish(&mut self, version: u64, now: Stamp) {
        self.turn += 1;
        self.version = version;
        self.beginning.candidate = None;
        self.failures = 0;
        self.last_failure = String::new();
        self.enter(Phase::Grace, now);
    }

    /// Retries at once for a manual request. An emergency also drops the grace period.
    pub(crate) fn expedite(&mut self, cause: RotationCause, now: Stamp) {
        self.turn += 1;
        self.next_try = now;
        if cause.is_emergency {
            self.beginning.grace_ms = (0, 0);
        }
        self.beginning.asked = Some(cause);
    }

    fn enter(&mut self, phase: Phase, now: Stamp) {
        self.phase = phase;
        self.since = now;
        self.next_try = now;
    }

    fn fail(&mut self, why: &str, now: Stamp) {
        self.failures = self.failures.saturating_add(1);
        self.failed = now;
        why.clone_into(&mut self.last_failure);
    }

    /// The backoff starts shorter while the target's value is unknown, because readers may have the wrong one.
    fn backoff_ms(&self) -> u64 {
        let is_in_doubt = matches!(self.phase, Phase::Setting | Phase::Undoing);
        let first = if is_in_doubt { limits::IN_DOUBT_WAIT_MS_MIN } else { limits::FAILURE_WAIT_MS_MIN };
        Backoff::from_millis(first, limits::FAILURE_WAIT_MS_MAX).delay_ms(self.failures.saturating_sub(1))
    }
}
