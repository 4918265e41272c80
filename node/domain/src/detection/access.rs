//! Classifies journal records for the detector.

use super::counter::period;
use super::table::key_of;
use crate::areas::AreaEvent;
use crate::areas::protection::ProtectionEvent;
use crate::decide::SYSTEM_PRINCIPAL;
use crate::event::Event;
use crate::guard::network_of;
use crate::ids::{PrincipalName, Stamp};
use crate::limits;
use crate::operation::{Effect, Operation};
use crate::rejection::{Reason, Rejection, RejectionKind};
use ipnet::IpNet;
use proto_record::codec::{self, Kind};
use proto_record::leaf::{Leaf, Outcome};
use proto_record::source::Source;

/// One record of an authenticated principal.
pub(super) struct Access<'a> {
    pub(super) leaf: &'a Leaf<'a>,
    source: Source<'a>,
    pub(super) kind: AccessKind,
    pub(super) now: Stamp,
    /// Break-glass access is excluded from baselines: it is unusual by nature, and has its own report.
    pub(super) is_break_glass: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum AccessKind {
    Read,
    /// A call through a proxy. It reveals no value, so only a canary treats it like a read.
    Use,
    Write,
    Denial,
    Violation,
    /// A read of a version that is deleted or has expired.
    FailedRead,
    LimitReached,
    /// A measure against this principal was lifted.
    Lift(PrincipalName),
    Other,
}

impl<'a> Access<'a> {
    pub(super) fn from_leaf(leaf: &'a Leaf<'a>) -> Option<Access<'a>> {
        if leaf.actor == "-" || leaf.actor == SYSTEM_PRINCIPAL {
            return None;
        }
        let event = || codec::decode::<Event>(Kind::Event, leaf.detail).ok();
        let kind = match (leaf.outcome, Operation::from_number(leaf.operation)) {
            (Outcome::Done, Some(Operation::SecretRead)) if leaf.secret > 0 => AccessKind::Read,
            (Outcome::Done, Some(Operation::SecretUse)) => AccessKind::Use,
            (Outcome::Done, Some(Operation::SecretPut | Operation::SecretTransact)) if leaf.secret > 0 => AccessKind::Write,
            (Outcome::Done, Some(Operation::ProtectionLift)) => match event() {
                Some(Event::Area(AreaEvent::Protection(ProtectionEvent::Lifted { principal, .. }))) => {
                    AccessKind::Lift(principal)
                }
                _ => AccessKind::Other,
            },
            (Outcome::Done, _) => AccessKind::Other,
            (Outcome::Violation, _) => AccessKind::Violation,
            (Outcome::Denied | Outcome::Refused, operation) => match event()? {
                Event::Refused { rejection, .. } => classify_rejection(&rejection, operation),
                _ => AccessKind::Other,
            },
        };
        let source = Source::parse(leaf.source);
        Some(Access { leaf, source, kind, now: Stamp(leaf.stamp_us), is_break_glass: source.grant.is_some() })
    }

    /// Whether it is a read of one secret, or a failed access to one.
    pub(super) fn is_about_secret(&self) -> bool {
        match self.kind {
            AccessKind::Read | AccessKind::FailedRead => true,
            AccessKind::Denial | AccessKind::Violation => Operation::from_number(self.leaf.operation).is_some_and(|operation| {
                // The subject of a denied transaction or promotion need not be the secret that was denied.
                let is_compound = matches!(operation, Operation::SecretTransact | Operation::PromotionApply);
                operation == Operation::SecretRead || (operation.effect() == Effect::SecretChange && !is_compound)
            }),
            _ => false,
        }
    }

    /// Whether measures and limits apply to its principal. Records without a token are Holdfast's own work, such as a push to a store.
    pub(super) fn is_restrictable(&self) -> bool {
        !self.is_break_glass && self.leaf.accessor != [0; 12]
    }

    /// A key shared by all records of one request. The request id is not enough, since clients choose it. So the key includes the
    /// stamp minus the record number, which is constant within a request.
    pub(super) fn request_key(&self) -> u64 {
        key_of((self.leaf.request, self.leaf.stamp_us.wrapping_sub(self.leaf.seq)))
    }

    /// A key shared by denials that are counted once: those of one request, or all denied writes within a minute, as when an
    /// import targets the wrong folder.
    pub(super) fn denial_key(&self) -> u64 {
        let is_write = self.leaf.operation == Operation::SecretPut as u16;
        if is_write { key_of(period(self.now, limits::BURST_WINDOW_MS)) } else { self.request_key() }
    }

    /// Its environment and subject.
    pub(super) fn target(&self) -> (&'a str, &'a str) {
        (self.leaf.environment, self.leaf.subject)
    }

    pub(super) fn address(&self) -> &'a str {
        self.source.origin
    }

    pub(super) fn network(&self) -> Option<IpNet> {
        self.source.address().map(network_of)
    }
}

fn classify_rejection(rejection: &Rejection, operation: Option<Operation>) -> AccessKind {
    match (rejection.reason(), rejection.kind()) {
        // A suspended service keeps retrying. Counting these denials would renew its suspension forever.
        (Some(Reason::Suspended { .. }), _) => AccessKind::Other,
        (Some(Reason::ReadLimit { .. }), _) => AccessKind::LimitReached,
        (_, RejectionKind::Denied) => AccessKind::Denial,
        (_, RejectionKind::NotReadable) if operation == Some(Operation::SecretRead) => AccessKind::FailedRead,
        _ => AccessKind::Other,
    }
}
