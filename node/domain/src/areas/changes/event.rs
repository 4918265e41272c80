//! The records of protected folders and change requests.

use super::{Change, ChangeRequest, ChangeRule, Outcome, ProposingLogin};
use crate::areas::Recorded;
use crate::areas::exposures::VersionId;
use crate::ids::{EnvironmentName, PrincipalName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// Change rule and change request events. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ChangesEvent {
    RuleSet {
        rule: ChangeRule,
    },
    RuleRemoved {
        environment: EnvironmentName,
        folder: String,
    },
    /// `sealed` has the pending values, each with the position of its item.
    Proposed {
        request: RequestRef,
        proposal: Box<ChangeRequest>,
        sealed: Vec<(u32, Sealed)>,
    },
    Approved {
        request: RequestRef,
    },
    /// The request was closed, and its pending values are dropped. If it was applied, the records of the change precede this one.
    Closed {
        request: RequestRef,
        outcome: Outcome,
    },
    Rewrapped {
        request: RequestRef,
        item: u32,
        sealed: Box<Sealed>,
    },
    /// Accompanies a change to a protected secret that was made without approval: under the break-glass request `grant` or, if
    /// that is `None`, by an exception of the rule.
    Exempted {
        environment: EnvironmentName,
        path: SecretPath,
        grant: Option<u64>,
    },
    /// `viewer` was shown the values of the request `id` for the first time.
    ViewerAdded {
        environment: EnvironmentName,
        id: u64,
        viewer: PrincipalName,
    },
    /// A value that `viewer` saw in the request `id` was stored as `version`. It is recorded at this point because a pending
    /// value has no version to refer to.
    Seen {
        environment: EnvironmentName,
        id: u64,
        viewer: PrincipalName,
        version: VersionId,
    },
    /// Accompanies a proposal that its last approval will apply, with the requester's `login`.
    AutoApplyRequested {
        request: RequestRef,
        login: ProposingLogin,
    },
}

/// Names a request in a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct RequestRef {
    pub id: u64,
    pub environment: String,
    pub subject: String,
}

impl RequestRef {
    /// The reference to this request.
    #[must_use]
    pub fn to(request: &ChangeRequest) -> RequestRef {
        let environment = request.change.environment().map(ToString::to_string).unwrap_or_default();
        RequestRef { id: request.id, environment, subject: subject(request.id) }
    }
}

impl Recorded for ChangesEvent {
    fn operation(&self) -> Operation {
        match self {
            Self::RuleSet { .. } => Operation::ChangeRuleSet,
            Self::RuleRemoved { .. } => Operation::ChangeRuleRemove,
            Self::Proposed { .. } => Operation::ChangePropose,
            Self::Approved { .. } => Operation::ChangeApprove,
            Self::Closed { outcome: Outcome::Applied { .. }, .. } => Operation::ChangeApply,
            Self::Closed { outcome: Outcome::Rejected { .. }, .. } => Operation::ChangeReject,
            Self::Closed { outcome: Outcome::Cancelled, .. } => Operation::ChangeCancel,
            Self::Closed { outcome: Outcome::Expired, .. } => Operation::ChangeExpire,
            Self::Rewrapped { .. } => Operation::ChangeRewrap,
            Self::Exempted { grant: None, .. } => Operation::ChangeException,
            Self::Exempted { grant: Some(_), .. } => Operation::ChangeBypass,
            Self::ViewerAdded { .. } | Self::Seen { .. } => Operation::ChangeSeen,
            Self::AutoApplyRequested { .. } => Operation::ChangeAutoApply,
        }
    }

    /// For a rule or an applied request, the `version` field holds the number of approvals, so that it can be verified without
    /// decoding events.
    fn audit_target(&self) -> AuditTarget<'_> {
        let (environment, subject, version) = match self {
            Self::RuleSet { rule } => (rule.environment.as_str(), rule.folder.as_str(), u64::from(rule.approvals)),
            Self::RuleRemoved { environment, folder } => (environment.as_str(), folder.as_str(), 0),
            Self::Exempted { environment, path, .. } => (environment.as_str(), path.as_str(), 0),
            Self::ViewerAdded { environment, viewer, .. } => (environment.as_str(), viewer.as_str(), 0),
            Self::Seen { environment, viewer, version, .. } => (environment.as_str(), viewer.as_str(), version.number),
            Self::Closed { request, outcome: Outcome::Applied { approvers, .. } } => {
                (request.environment.as_str(), request.subject.as_str(), approvers.len() as u64)
            }
            Self::Proposed { request, .. }
            | Self::Approved { request }
            | Self::Closed { request, .. }
            | Self::AutoApplyRequested { request, .. }
            | Self::Rewrapped { request, .. } => (request.environment.as_str(), request.subject.as_str(), 0),
        };
        let secret = if let Self::Seen { version, .. } = self { version.secret.0 } else { 0 };
        AuditTarget { environment, subject, secret, version }
    }

    fn is_change(&self) -> bool {
        !matches!(self, Self::Exempted { .. })
    }

    fn is_side_effect(&self) -> bool {
        matches!(self, Self::Exempted { .. } | Self::ViewerAdded { .. } | Self::Seen { .. } | Self::AutoApplyRequested { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            Self::RuleSet { rule } => rule.size_hint(),
            Self::Proposed { proposal, sealed, .. } => {
                let values: usize = sealed.iter().map(|(_, value)| value.payload_bytes() + 96).sum();
                let creators: usize = proposal.makers.iter().map(|name| name.as_str().len() + 4).sum();
                proposal.change.size_hint() + proposal.reason.len() + creators + values
            }
            Self::Closed { outcome: Outcome::Applied { approvers, versions, .. }, .. } => {
                approvers.iter().map(|name| name.as_str().len() + 4).sum::<usize>() + versions.len() * 9
            }
            Self::Closed { .. } => limits::TEXT_BYTES_MAX,
            Self::Rewrapped { sealed, .. } => sealed.payload_bytes(),
            Self::RuleRemoved { .. }
            | Self::Approved { .. }
            | Self::Exempted { .. }
            | Self::ViewerAdded { .. }
            | Self::AutoApplyRequested { .. }
            | Self::Seen { .. } => 0,
        }
    }

    fn drop_payload(&mut self) -> bool {
        let values: Vec<&mut Sealed> = match self {
            Self::Proposed { sealed, .. } => sealed.iter_mut().map(|(_, value)| value).collect(),
            Self::Rewrapped { sealed, .. } => vec![&mut **sealed],
            _ => Vec::new(),
        };
        let mut dropped = false;
        for value in values {
            dropped |= value.payload.take().is_some();
            value.reuse = Default::default();
        }
        dropped
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            Self::Proposed { proposal, .. } => {
                let ChangeRequest { reason, change, .. } = &mut **proposal;
                let mut texts = vec![reason];
                let Change::Secrets { items, .. } = change else { return texts };
                for diff in items.iter_mut().filter_map(|item| item.difference.as_mut()) {
                    texts.extend(diff.added.iter_mut().chain(&mut diff.removed).chain(&mut diff.changed));
                }
                texts
            }
            Self::Closed { outcome: Outcome::Rejected { reason }, .. } => vec![reason],
            _ => Vec::new(),
        }
    }
}

pub(super) fn subject(id: u64) -> String {
    format!("change-{id}")
}
