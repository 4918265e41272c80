//! A change request.

use super::{ChangeItem, ChangeRule, Step};
use crate::areas::administration::AdminChange;
use crate::ids::{Accessor, EnvironmentName, PrincipalName, Stamp};
use crate::rejection::Rejection;
use crate::words::words;
use crate::{limits, quantity};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A change that needs approval, open or closed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeRequest {
    /// The number of the record that created it.
    pub id: u64,
    /// What is to change.
    pub change: Change,
    /// Why.
    pub reason: String,
    /// Who proposed it.
    pub requested_by: PrincipalName,
    /// Who created the requester's token or login. None of them can approve.
    pub makers: Vec<PrincipalName>,
    /// When it was proposed.
    pub created: Stamp,
    /// Everyone who approved it, whether or not that is still valid.
    pub approved_by: Vec<PrincipalName>,
    /// How it ended.
    pub closure: Option<Closure>,
}

/// What a request changes. New kinds are added at the end, with their rules in `decide/areas/changes/kinds.rs`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Change {
    Secrets {
        environment: EnvironmentName,
        items: Vec<ChangeItem>,
    },
    /// Without `after`, the rule is removed. In a command, `before` only names the folder.
    Rule {
        before: ChangeRule,
        after: Option<ChangeRule>,
    },
    Admin(AdminChange),
}

/// The login from which a request was proposed. The request is applied with it, if its rules have the option `auto_apply`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProposingLogin {
    /// The requester's token.
    pub accessor: Accessor,
    /// The requester's address, for the conditions of their token and policies.
    pub address: Option<IpAddr>,
}

/// The end of a request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Closure {
    pub by: Option<PrincipalName>,
    pub outcome: Outcome,
}

/// How a request ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Outcome {
    /// `approvers` were valid at that time. `versions` has the new version of each item, or 0.
    Applied {
        approvers: Vec<PrincipalName>,
        needed: u32,
        versions: Vec<u64>,
    },
    Rejected {
        reason: String,
    },
    Cancelled,
    Expired,
}

impl ChangeRequest {
    /// When it can no longer be approved or applied.
    #[must_use]
    pub fn expires(&self) -> Stamp {
        self.created.plus_ms(limits::CHANGE_AGE_MS)
    }

    /// Whether it is neither closed nor expired.
    #[must_use]
    pub fn is_open(&self, now: Stamp) -> bool {
        self.closed_as(now).is_none()
    }

    /// Its final status, or `None` while it is open.
    #[must_use]
    pub fn closed_as(&self, now: Stamp) -> Option<ChangeStatus> {
        match self.closure.as_ref().map(|closure| &closure.outcome) {
            Some(Outcome::Applied { .. }) => Some(ChangeStatus::Applied),
            Some(Outcome::Rejected { .. }) => Some(ChangeStatus::Rejected),
            Some(Outcome::Cancelled) => Some(ChangeStatus::Cancelled),
            Some(Outcome::Expired) => Some(ChangeStatus::Expired),
            None => (now >= self.expires()).then_some(ChangeStatus::Expired),
        }
    }

    /// Its name in messages.
    pub(crate) fn name(&self) -> String {
        format!("change request {}", self.id)
    }
}

impl Change {
    /// Its kind in the API.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Change::Secrets { .. } => "secrets",
            Change::Admin(change) => change.kind(),
            Change::Rule { .. } => "rule",
        }
    }

    /// The environment that it concerns, if any.
    #[must_use]
    pub fn environment(&self) -> Option<&EnvironmentName> {
        match self {
            Change::Secrets { environment, .. } => Some(environment),
            Change::Admin(_) => None,
            Change::Rule { before, .. } => Some(&before.environment),
        }
    }

    /// The change as one line.
    #[must_use]
    pub fn summary(&self) -> String {
        match self {
            Change::Secrets { environment, items } => match items.as_slice() {
                [ChangeItem { path, step, .. }] => match step {
                    Step::Copy { from } => format!("copy {from} to {path} in {environment}"),
                    Step::Move { to } => format!("move {path} to {to} in {environment}"),
                    Step::Rollback { to } => format!("roll {path} back to v{to} in {environment}"),
                    Step::Metadata(_) => format!("change the metadata of {path} in {environment}"),
                    step => format!("{} {path} in {environment}", step.word()),
                },
                items => format!("change {} in {environment}", quantity::count(items.len(), "secret", "secrets")),
            },
            Change::Admin(change) => change.summary(),
            Change::Rule { before, after: None } => format!("stop protecting {}", before.location()),
            Change::Rule { before, after: Some(_) } => format!("change the approval rule of {}", before.location()),
        }
    }

    /// About how many bytes it takes.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        match self {
            Change::Secrets { items, .. } => items.iter().map(ChangeItem::size_hint).sum(),
            Change::Admin(change) => change.size_hint(),
            Change::Rule { before, after } => before.size_hint() + after.as_ref().map_or(0, ChangeRule::size_hint),
        }
    }

    /// The secrets that it changes.
    #[must_use]
    pub fn items(&self) -> &[ChangeItem] {
        if let Change::Secrets { items, .. } = self { items } else { &[] }
    }
}

words! {
    /// The status of a change request. It is derived, not stored.
    ChangeStatus, "the status" {
        /// It waits for approvals.
        Open "open",
        /// It can be applied.
        Approved "approved",
        /// What was reviewed has changed.
        Stale "stale",
        /// It was applied.
        Applied "applied",
        /// An approver rejected it.
        Rejected "rejected",
        /// It was cancelled.
        Cancelled "cancelled",
        /// It was not applied in time.
        Expired "expired",
    }
}

words! {
    /// What a caller can do with an open change request.
    RequestStep, "the step" {
        /// Approve it.
        Approve "approve",
        /// Reject it.
        Reject "reject",
        /// Cancel it.
        Cancel "cancel",
        /// Apply it.
        Apply "apply",
    }
}
