//! One lease, from its first record to its last.

use crate::ids::{Accessor, ConnectionName, EnvironmentName, LeaseName, PrincipalName, RequestId, Stamp};
use crate::limits;
use proto_time::Backoff;
use serde::{Deserialize, Serialize};

/// An outside system: its environment, and the name of its connection there.
pub type ExternalSystem = (EnvironmentName, ConnectionName);

/// What a lease begins with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseSpec {
    /// The outside system.
    pub connection: ConnectionName,
    /// The user there, whom the node that took the request has named.
    pub user: String,
    /// Whose rights the user gets there.
    pub rights_of: String,
    /// The token that asked: the lease ends with it.
    pub token: Accessor,
    /// The request: asked again, it is found by this.
    pub request: RequestId,
    /// How long a renewal lasts where nothing else is said, in milliseconds.
    pub ttl_ms: u64,
    /// When it ends.
    pub expires: Stamp,
    /// No renewal goes beyond this.
    pub latest: Stamp,
}

/// Where a lease stands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Phase {
    /// The user is being made. Nobody knows its password yet.
    Making,
    /// Its holder has the password.
    Active,
    /// The user is being removed.
    Ending,
}

/// A user of an outside system, for as long as it is there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// Where it was asked for.
    pub environment: EnvironmentName,
    /// Its name in that environment.
    pub name: LeaseName,
    /// What it began with; its end moves.
    pub beginning: LeaseSpec,
    /// Whose it is.
    pub principal: PrincipalName,
    /// Since when.
    pub begun: Stamp,
    /// Where it stands.
    pub phase: Phase,
    /// Removals that failed, …
    pub failures: u32,
    /// … what the last one said, …
    pub last_failure: String,
    /// … and when the next one is.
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
        let (phase, failures, last_failure) = (Phase::Making, 0, String::new());
        Lease { environment, name, beginning: spec, principal, begun: now, phase, failures, last_failure, next_try: now }
    }

    /// The outside system that has its user.
    #[must_use]
    pub fn system(&self) -> ExternalSystem {
        (self.environment.clone(), self.beginning.connection.clone())
    }

    /// When it is clear whether the user was made.
    #[must_use]
    pub fn creation_deadline(&self) -> Stamp {
        self.begun.plus_ms(limits::LEASE_CREATION_MS)
    }

    /// Whether its user could not be removed so often that people have to look.
    #[must_use]
    pub fn is_irrevocable(&self) -> bool {
        self.failures >= limits::LEASE_TRIES_MAX
    }

    /// When something is to be done about it, as far as time says.
    #[must_use]
    pub fn due(&self) -> Stamp {
        match self.phase {
            Phase::Making => self.creation_deadline().min(self.beginning.expires),
            Phase::Active => self.beginning.expires,
            Phase::Ending => self.next_try,
        }
    }

    /// Its user goes. What makes it may still be on the way to the outside system: then the removal waits until that has arrived.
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
