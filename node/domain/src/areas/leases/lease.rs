//! A lease and its life cycle.

use crate::ids::{Accessor, ConnectionName, EnvironmentName, LeaseName, PrincipalName, RequestId, Stamp};
use crate::limits;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

/// Identifies an external system by environment and connection name.
pub type ExternalSystem = (EnvironmentName, ConnectionName);

/// The parameters with which a lease is created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseSpec {
    /// The connection to the external system.
    pub connection: ConnectionName,
    /// The username in that system, chosen by the receiving node.
    pub user: String,
    /// The source of the user's privileges: see [`CredsRole::rights_of`](super::CredsRole::rights_of).
    pub rights_of: String,
    /// The requesting token. The lease does not outlive it.
    pub token: Accessor,
    /// The request id, by which a retry finds this lease.
    pub request: RequestId,
    /// The default renewal increment, in milliseconds.
    pub ttl_ms: u64,
    /// When the lease expires.
    pub expires: Stamp,
    /// The latest expiry that a renewal can set.
    pub latest: Stamp,
}

/// The life cycle phase of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The user is being created. Its password has not been returned yet.
    Making,
    /// Its holder has the password.
    Active,
    /// The user is being removed.
    Ending,
}

/// Tracks a dynamic user of an external system until it is removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The environment in which it was requested.
    pub environment: EnvironmentName,
    /// Its name in that environment.
    pub name: LeaseName,
    /// Its creation parameters. Renewals update their expiry.
    pub beginning: LeaseSpec,
    /// The lease's owner.
    pub principal: PrincipalName,
    /// When it was created.
    pub begun: Stamp,
    /// Its current phase.
    pub phase: Phase,
    /// The number of failed attempts to remove the user.
    pub failures: u32,
    /// The error of the last failed removal.
    pub last_failure: String,
    /// When the next removal attempt is due.
    pub next_try: Stamp,
}

impl Lease {
    pub(super) fn new(
        environment: EnvironmentName,
        name: LeaseName,
        spec: LeaseSpec,
        principal: PrincipalName,
        now: Stamp,
    ) -> Lease {
        let phase = Phase::Making;
        let failures = 0;
        let last_failure = String::new();
        Lease { environment, name, beginning: spec, principal, begun: now, phase, failures, last_failure, next_try: now }
    }

    /// The external system that contains its user.
    #[must_use]
    pub fn system(&self) -> ExternalSystem {
        (self.environment.clone(), self.beginning.connection.clone())
    }

    /// The time by which the creation of the user has either succeeded or failed.
    #[must_use]
    pub fn creation_deadline(&self) -> Stamp {
        self.begun.plus_ms(limits::LEASE_CREATION_MS)
    }

    /// Whether removing its user has failed so often that an operator must intervene.
    #[must_use]
    pub fn is_irrevocable(&self) -> bool {
        self.failures >= limits::LEASE_TRIES_MAX
    }

    /// When its next timed step is due: the creation timeout, the expiry or a removal attempt.
    #[must_use]
    pub fn due(&self) -> Stamp {
        match self.phase {
            Phase::Making => self.creation_deadline().min(self.beginning.expires),
            Phase::Active => self.beginning.expires,
            Phase::Ending => self.next_try,
        }
    }

    /// Schedules the removal of the user. If its creation may still be in flight, the removal waits for the creation deadline.
    pub(super) fn schedule_removal(&mut self, now: Stamp) {
        self.next_try = match self.phase {
            Phase::Making => self.creation_deadline().max(now),
            Phase::Ending if self.failures == 0 => self.next_try,
            Phase::Active | Phase::Ending => now,
        };
        self.phase = Phase::Ending;
        self.failures = 0;
    }

    pub(super) fn record_failure(&mut self, why: &str, now: Stamp) {
        let wait_ms = Backoff::from_millis(limits::LEASE_WAIT_MS_MIN, limits::LEASE_WAIT_MS_MAX).delay_ms(self.failures);
        self.failures = self.failures.saturating_add(1);
        why.clone_into(&mut self.last_failure);
        self.next_try = now.plus_ms(wait_ms);
    }
}
