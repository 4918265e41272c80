//! The contents of one Raft entry: a batch of decisions based on one revision.

use crate::event::Event;
use crate::ids::{Accessor, ClusterId, PrincipalName, RequestId, Revision, Stamp};
use crate::operation::Operation;
use crate::role_ids;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use serde::{Deserialize, Serialize};

/// Decisions made in sequence, starting at revision `based_on`. A state machine at any other revision drops the whole batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The revision that the first decision was made on.
    pub based_on: Revision,
    /// The decisions, in order.
    pub decisions: Vec<Decision>,
}

/// The outcome of one request: its caller and its events. Each event is one journal record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// Stamp of the first record; the i-th record's is `stamp + i`.
    pub stamp: Stamp,
    /// The caller; `None` if no valid token was presented.
    pub actor: Option<PrincipalName>,
    /// The accessor of the presented token.
    pub accessor: Option<Accessor>,
    /// The last record that changed a policy or role, which identifies the rules in force.
    pub policies: Revision,
    /// The caller's request id.
    pub request: RequestId,
    /// A keyed hash of the request's content, to tell a retry from a reused id. A decision without a receipt (the stored result of a
    /// change) has a different value here: the key under which retries find its outcome, or 0 if a retry is to be decided again.
    pub fingerprint: u64,
    /// The caller's `node/address`. It is prefixed with a flag if the journal [masks role ids](role_ids) in the events.
    pub source: String,
    /// Invariant: never empty.
    pub events: Vec<Event>,
}

/// Whether these events make a change whose result is stored (a receipt), to be replayed to retries with the same request id. A
/// login has no receipt, because its token is not stored. Neither has an SSH certificate: a retry signs another.
pub(crate) fn leaves_receipt(events: &[Event]) -> bool {
    // A failed login follows a refusal, which a receipt would turn into a success for a retry.
    let is_stored = |event: &Event| {
        event.is_change() && !event.is_accompanying() && !matches!(event.operation(), Operation::SshSign | Operation::LoginFailed)
    };
    events.iter().any(is_stored) && !events.iter().any(Event::is_login)
}

impl Batch {
    /// How many records the batch holds.
    #[must_use]
    pub fn record_count(&self) -> u64 {
        self.decisions.iter().map(|decision| decision.events.len() as u64).sum()
    }
}

impl Decision {
    /// How many of the last records only accompany the request: a counted use of the token, a new address, alerts.
    #[must_use]
    pub fn trailing_records(&self) -> u64 {
        self.events.iter().skip(1).rev().take_while(|event| event.is_accompanying()).count() as u64
    }

    /// Encodes the canonical journal leaf of the event at `index`, which is record `seq`.
    #[must_use]
    pub fn leaf(&self, index: usize, seq: Revision, cluster: &ClusterId, epoch: u32) -> Vec<u8> {
        let unflagged = self.source.strip_prefix(role_ids::FLAG);
        let masked = unflagged.and_then(|_| role_ids::masked(&self.events[index]));
        let event = masked.as_ref().unwrap_or(&self.events[index]);
        let target = event.audit_target();
        let (outcome, reason) = match event {
            Event::Refused { rejection, .. } if rejection.is_violation() => (Outcome::Violation, rejection.audit_text()),
            Event::Refused { rejection, .. } if rejection.is_denial() => (Outcome::Denied, rejection.audit_text()),
            Event::Refused { rejection, .. } => (Outcome::Refused, rejection.audit_text()),
            _ => (Outcome::Done, String::new()),
        };
        let leaf = Leaf {
            cluster: *cluster,
            epoch,
            seq: seq.0,
            stamp_us: self.stamp.0 + index as u64,
            operation: event.operation() as u16,
            outcome,
            version: target.version,
            secret: target.secret,
            policies: self.policies.0,
            accessor: self.accessor.map_or([0; 12], |accessor| accessor.0),
            request: self.request,
            actor: self.actor.as_ref().map_or("-", PrincipalName::as_str),
            source: unflagged.unwrap_or(&self.source),
            environment: target.environment,
            subject: target.subject,
            reason: &reason,
            detail: &[],
        };
        codec::with_encoded(Kind::Event, &*event.without_payload(), |detail| Leaf { detail, ..leaf }.encode())
    }
}
