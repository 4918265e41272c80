//! Events for alerts, sinks, known addresses, environment settings, promotions and value rules.

use super::{AlertFacts, AlertKind, EnvironmentChange, Promotion, Severity, Sink, ValueRule};
use crate::ids::{EnvironmentName, PrincipalName, RuleName, SinkName};
use crate::operation::Operation;
use crate::record::AuditTarget;
use bytes::Bytes;
use proto_record::codec;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// An event in the replicated log. New variants are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum GuardEvent {
    /// The alert's id is the number of this record, unless it is merged into an earlier duplicate.
    AlertRaised {
        kind: AlertKind,
        severity: Severity,
        subject: String,
        text: String,
    },
    AlertAcknowledged {
        alert: u64,
    },
    AlertDelivered {
        alert: u64,
        sink: SinkName,
    },
    AlertAttempted {
        alert: u64,
        sink: SinkName,
        error: String,
    },
    /// The sink's encrypted configuration is omitted from the journal leaf.
    SinkPut {
        sink: Box<Sink>,
        digest: [u8; 32],
    },
    SinkDeleted {
        name: SinkName,
    },
    /// A principal connected from a new address.
    AddressSeen {
        principal: PrincipalName,
        address: IpAddr,
    },
    EnvironmentSet {
        environment: EnvironmentName,
        change: EnvironmentChange,
    },
    PromotionPlanned {
        plan: Box<Promotion>,
    },
    PromotionApproved {
        promotion: u64,
        to: EnvironmentName,
    },
    PromotionRejected {
        promotion: u64,
        to: EnvironmentName,
        reason: String,
    },
    PromotionCancelled {
        promotion: u64,
        to: EnvironmentName,
    },
    /// Follows the events that add the versions, in the same decision.
    PromotionApplied {
        promotion: u64,
        to: EnvironmentName,
        versions: Vec<u64>,
    },
    RulePut {
        rule: Box<ValueRule>,
    },
    RuleDeleted {
        name: RuleName,
    },
    /// Accompanies a plan. `makers` are the creators of the requester's token, who cannot approve it.
    PromotionMakersNoted {
        promotion: u64,
        to: EnvironmentName,
        makers: Vec<PrincipalName>,
    },
    /// Follows `SinkPut`: the sink receives only alerts of these kinds.
    SinkRouted {
        name: SinkName,
        kinds: Vec<AlertKind>,
    },
    /// Like `AlertRaised`, with typed facts.
    AlertRaisedWithFacts {
        kind: AlertKind,
        severity: Severity,
        subject: String,
        text: String,
        facts: Box<AlertFacts>,
    },
}

impl GuardEvent {
    /// The kind and subject of the alert that it raises. Alerts are deduplicated by them.
    pub(crate) fn alert_key(&self) -> Option<(AlertKind, &str)> {
        match self {
            GuardEvent::AlertRaised { kind, subject, .. } | GuardEvent::AlertRaisedWithFacts { kind, subject, .. } => {
                Some((*kind, subject))
            }
            _ => None,
        }
    }

    /// The operation under which the event is recorded.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            GuardEvent::AlertRaised { kind: AlertKind::Test, .. } => Operation::AlertTest,
            GuardEvent::AlertRaised { .. } | GuardEvent::AlertRaisedWithFacts { .. } => Operation::AlertRaise,
            GuardEvent::AlertAcknowledged { .. } => Operation::AlertAcknowledge,
            GuardEvent::AlertDelivered { .. } | GuardEvent::AlertAttempted { .. } => Operation::AlertDeliver,
            GuardEvent::SinkPut { .. } | GuardEvent::SinkRouted { .. } => Operation::SinkPut,
            GuardEvent::SinkDeleted { .. } => Operation::SinkDelete,
            GuardEvent::AddressSeen { .. } => Operation::AddressSeen,
            GuardEvent::EnvironmentSet { .. } => Operation::EnvironmentSet,
            GuardEvent::PromotionPlanned { .. } | GuardEvent::PromotionMakersNoted { .. } => Operation::PromotionPlan,
            GuardEvent::PromotionApproved { .. } => Operation::PromotionApprove,
            GuardEvent::PromotionRejected { .. } => Operation::PromotionReject,
            GuardEvent::PromotionCancelled { .. } => Operation::PromotionCancel,
            GuardEvent::PromotionApplied { .. } => Operation::PromotionApply,
            GuardEvent::RulePut { .. } => Operation::RulePut,
            GuardEvent::RuleDeleted { .. } => Operation::RuleDelete,
        }
    }

    /// Whether the event changes the state, apart from advancing the revision.
    #[must_use]
    pub fn is_change(&self) -> bool {
        true
    }

    /// Whether the event is a side effect of a request, and so not part of the result that a receipt stores.
    #[must_use]
    pub fn is_side_effect(&self) -> bool {
        match self {
            GuardEvent::AlertRaised { kind, .. } | GuardEvent::AlertRaisedWithFacts { kind, .. } => *kind != AlertKind::Test,
            GuardEvent::AddressSeen { .. } | GuardEvent::PromotionMakersNoted { .. } | GuardEvent::SinkRouted { .. } => true,
            _ => false,
        }
    }

    /// Estimates the size of its variable-length fields in the log, never far too low.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        match self {
            GuardEvent::SinkPut { sink, .. } => sink.sealed.len() + sink.place.len(),
            GuardEvent::AlertRaised { subject, text, .. } => subject.len() + text.len(),
            GuardEvent::AlertRaisedWithFacts { subject, text, facts, .. } => {
                subject.len() + text.len() + codec::encoded_bytes(facts)
            }
            GuardEvent::AlertAttempted { error, .. } => error.len(),
            GuardEvent::SinkRouted { kinds, .. } => kinds.len(),
            GuardEvent::PromotionPlanned { plan } => plan.size_hint(),
            GuardEvent::PromotionRejected { reason, .. } => reason.len(),
            GuardEvent::PromotionApplied { versions, .. } => versions.len() * 9,
            GuardEvent::RulePut { rule } => rule.size_hint(),
            GuardEvent::PromotionMakersNoted { makers: creators, .. } => {
                creators.iter().map(|creator| creator.as_str().len() + 4).sum()
            }
            _ => 0,
        }
    }

    /// The event without its encrypted payloads, for the journal leaf. `None` if it is recorded unchanged.
    #[must_use]
    pub fn without_payload(&self) -> Option<GuardEvent> {
        match self {
            GuardEvent::SinkPut { sink, digest } if !sink.sealed.is_empty() => {
                let sink = Box::new(Sink { sealed: Bytes::new(), ..Sink::clone(sink) });
                Some(GuardEvent::SinkPut { sink, digest: *digest })
            }
            _ => None,
        }
    }

    /// The environment, subject, secret and version for the audit record.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            GuardEvent::AlertRaised { subject, .. } | GuardEvent::AlertRaisedWithFacts { subject, .. } => {
                AuditTarget::system(subject)
            }
            GuardEvent::AlertAcknowledged { alert } => AuditTarget { version: *alert, ..AuditTarget::system("") },
            GuardEvent::AlertDelivered { alert, sink } | GuardEvent::AlertAttempted { alert, sink, .. } => {
                AuditTarget { version: *alert, ..AuditTarget::system(sink.as_str()) }
            }
            GuardEvent::SinkPut { sink, .. } => AuditTarget::system(sink.name.as_str()),
            GuardEvent::SinkDeleted { name } | GuardEvent::SinkRouted { name, .. } => AuditTarget::system(name.as_str()),
            GuardEvent::AddressSeen { principal, .. } => AuditTarget::system(principal.as_str()),
            GuardEvent::EnvironmentSet { environment, .. } => {
                AuditTarget { environment: environment.as_str(), ..AuditTarget::system("") }
            }
            GuardEvent::PromotionPlanned { plan } => promotion_target(&plan.to, plan.id),
            GuardEvent::PromotionApproved { promotion: id, to }
            | GuardEvent::PromotionRejected { promotion: id, to, .. }
            | GuardEvent::PromotionCancelled { promotion: id, to }
            | GuardEvent::PromotionMakersNoted { promotion: id, to, .. }
            | GuardEvent::PromotionApplied { promotion: id, to, .. } => promotion_target(to, *id),
            GuardEvent::RulePut { rule } => AuditTarget::system(rule.name.as_str()),
            GuardEvent::RuleDeleted { name } => AuditTarget::system(name.as_str()),
        }
    }
}

/// The record fields for a promotion: its target environment, and its id in the version field.
fn promotion_target(to: &EnvironmentName, id: u64) -> AuditTarget<'_> {
    AuditTarget { environment: to.as_str(), version: id, ..AuditTarget::system("promotion") }
}
