//! Alerts, with their kinds and severities.

use crate::ids::{PrincipalName, SinkName, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use serde::{Deserialize, Serialize};

words! {
    /// What an alert is about. New kinds are added at the end.
    AlertKind, "the kind of an alert" {
        /// A caller tried to access an environment in which it has no permissions.
        Violation "violation",
        /// Many denials in a short time.
        Refusals "refusals",
        /// A login was locked after too many failures.
        Lockout "lockout",
        /// An already unwrapped token was presented again, so it may have been intercepted.
        UnwrapTwice "unwrap-twice",
        /// An approved promotion copied values to another environment.
        Promotion "promotion",
        /// An environment or a node was sealed or unsealed.
        Seal "seal",
        /// A key was rotated, or could not be.
        Key "key",
        /// A value violates a value rule.
        Governance "governance",
        /// A caller exceeded a rate limit.
        Throttled "throttled",
        /// A principal connected from a new address.
        NewAddress "new-address",
        /// A test of alert delivery.
        Test "test",
        /// Something is wrong with a node: its disk, its clock, its certificate.
        Node "node",
        /// A scheduled snapshot or a restore drill failed.
        Snapshot "snapshot",
        /// The cluster was restored from a snapshot, or recovered from quorum loss.
        Recovery "recovery",
        /// A node found damage on its disk, or could not repair it.
        Damage "damage",
        /// A rotation failed, or an emergency rotation was needed.
        Rotation "rotation",
        /// A lease is over, but its user still exists in the external system.
        Lease "lease",
        /// Emergency access was requested, approved, activated or ended, or a profile for it was changed.
        BreakGlass "break-glass",
        /// The review of emergency access is due, overdue or signed off.
        BreakGlassReview "break-glass-review",
        /// A scan found the value of a secret.
        Leak "leak",
        /// Secrets that a person has to replace are expiring or overdue.
        Expiry "expiry",
        /// A PDCA cycle left something that it could not fix.
        Pdca "pdca",
        /// Maintenance was announced or cancelled.
        Maintenance "maintenance",
        /// A detection rule has matched.
        Anomaly "anomaly",
        /// A canary secret was read.
        Canary "canary",
        /// The alert of a detection rule was not acknowledged in time.
        Escalation "escalation",
        /// A protective measure has ended or was lifted.
        Protection "protection",
        /// An external store is down or back, or a secret in it has drifted or cannot be synced.
        Store "store",
        /// A request awaits approval. Emergency requests use other kinds, because they are urgent.
        Approval "approval",
        /// A request was approved, rejected or applied, or has expired.
        ApprovalOutcome "approval-outcome",
        /// A person's access has ended without an administrator's action, and their offboarding is open.
        Offboarding "offboarding",
        /// The upstream server of a proxy sent the key back in a response.
        ProxyEcho "proxy-echo",
    }
}

words! {
    /// The severity of an alert.
    Severity, "severity" {
        /// Informational.
        Note "note",
        /// Needs attention today.
        Warning "warning",
        /// Needs attention immediately.
        Critical "critical",
    }
}

/// One alert.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Number of the record that raised it.
    pub id: u64,
    /// What it is about.
    pub kind: AlertKind,
    /// The highest severity among its occurrences.
    pub severity: Severity,
    /// The affected principal or object. Alerts are deduplicated by kind and subject.
    pub subject: String,
    /// The message of the first occurrence.
    pub text: String,
    /// When it was raised.
    pub first: Stamp,
    /// When it was last raised again.
    pub last: Stamp,
    /// The number of occurrences, at least 1.
    pub count: u64,
    /// The sinks to which delivery is pending. Invariant: sorted, and all of them exist.
    pub owed: Vec<SinkName>,
    /// Deliveries that failed.
    pub attempts: u32,
    /// Who acknowledged it, and when.
    pub acknowledged: Option<(PrincipalName, Stamp)>,
}

impl Alert {
    /// Whether it is a warning or critical, and not a test.
    #[must_use]
    pub fn needs_response(&self) -> bool {
        self.severity >= Severity::Warning && self.kind != AlertKind::Test
    }

    /// Whether no delivery is pending.
    #[must_use]
    pub fn is_delivered(&self) -> bool {
        self.owed.is_empty()
    }

    /// Alerts whose subjects differ only in numbers, such as the ids of requests, are one series.
    pub(super) fn series(&self) -> (AlertKind, u64) {
        let letters: Vec<u8> = self.subject.bytes().filter(|byte| !byte.is_ascii_digit()).collect();
        let hash = blake3::hash(&letters);
        (self.kind, u64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index])))
    }
}
