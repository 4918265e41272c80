//! What travels in one Raft entry: decisions that all rest on one revision.

use crate::event::Event;
use crate::ids::{Accessor, ClusterId, PrincipalName, RequestId, Revision, Stamp};
use crate::role_ids;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use serde::{Deserialize, Serialize};

/// Decisions made serially on a head that stood at `based_on`. A machine whose state stands elsewhere drops the whole batch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Batch {
    /// The revision that the first decision was made on.
    pub based_on: Revision,
    /// In order.
    pub decisions: Vec<Decision>,
}

/// What one request led to: who asked, and the events. Each event is one record of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// Stamp of the first record; the i-th record's is `stamp + i`.
    pub stamp: Stamp,
    /// Who asked; `None` when no valid token was shown.
    pub actor: Option<PrincipalName>,
    /// Which token was shown.
    pub accessor: Option<Accessor>,
    /// The record that changed a policy or role last: which rules were in force.
    pub policies: Revision,
    /// The caller's request id.
    pub request: RequestId,
    /// Keyed hash of the request's content, to tell a repeated request from a reused id. From `FINAL_ANSWERS_LEVEL` on, a decision that
    /// leaves no receipt has the key of its final answer here, or 0 if the answer is not final.
    pub fingerprint: u64,
    /// `node/address` of the caller, after a flag if the journal [masks role ids](role_ids) in the events.
    pub source: String,
    /// Invariant: never empty.
    pub events: Vec<Event>,
}

/// Whether these events apply a change that is replayed by request id. A login is not: its token is stored nowhere.
pub(crate) fn leaves_receipt(events: &[Event]) -> bool {
    events.iter().any(|event| event.is_change() && !event.is_accompanying()) && !events.iter().any(Event::is_login)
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

    /// The canonical journal leaf of the event at `at`, which is record `seq`.
    #[must_use]
    pub fn leaf(&self, index: usize, seq: Revision, cluster: &ClusterId, epoch: u32) -> Vec<u8> {
        let unflagged = self.source.strip_prefix(role_ids::FLAG);
        let masked = unflagged.and_then(|_| role_ids::masked(&self.events[index]));
        let event = masked.as_ref().unwrap_or(&self.events[index]);
        let target = event.audit_target();
        let (outcome, reason) = match event {
            Event::Refused { rejection, .. } if rejection.is_violation() => (Outcome::Violation, rejection.to_string()),
            Event::Refused { rejection, .. } if rejection.is_denial() => (Outcome::Denied, rejection.to_string()),
            Event::Refused { rejection, .. } => (Outcome::Refused, rejection.to_string()),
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
