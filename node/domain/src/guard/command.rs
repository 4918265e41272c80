//! Commands for alerts, sinks, environment settings, promotions and value rules.

use super::{AlertKind, AlertMessage, EnvironmentChange, PromotionItem, Severity, SinkSpec, ValueRule};
use crate::ids::{EnvironmentName, RuleName, SinkName};
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// A command from an authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum GuardCommand {
    /// The receiving node builds the list from its own view of the state.
    ListAlerts,
    /// 0 acknowledges all.
    Acknowledge {
        alert: u64,
    },
    TestAlert {
        severity: Severity,
        text: String,
    },
    ListSinks,
    PutSink(SinkSpec),
    DeleteSink {
        name: SinkName,
    },
    SetEnvironment {
        environment: EnvironmentName,
        change: EnvironmentChange,
    },
    PlanPromotion {
        from: EnvironmentName,
        to: EnvironmentName,
        items: Vec<PromotionItem>,
    },
    ReadPromotion {
        id: u64,
    },
    ListPromotions,
    ApprovePromotion {
        id: u64,
    },
    RejectPromotion {
        id: u64,
        reason: String,
    },
    CancelPromotion {
        id: u64,
    },
    /// `sealed` has one value for each item that the plan writes, in order, encrypted for the target environment.
    ApplyPromotion {
        id: u64,
        sealed: Vec<Sealed>,
    },
    PutRule(Box<ValueRule>),
    DeleteRule {
        name: RuleName,
    },
    ListRules,
    CheckRules {
        environment: Option<EnvironmentName>,
    },
    /// Like `PutSink`, for a sink that receives only alerts of these kinds.
    PutRoutedSink {
        sink: SinkSpec,
        kinds: Vec<AlertKind>,
    },
}

/// A command that the cluster issues itself, without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum GuardSystemCommand {
    /// An alert was delivered.
    Delivered { alert: u64, sink: SinkName },
    /// A delivery attempt failed.
    Attempted { alert: u64, sink: SinkName, error: String },
    /// A node raises an alert.
    Raise { kind: AlertKind, severity: Severity, subject: String, text: String },
    /// Like `Raise`, with typed facts. It needs [`State::has_typed_facts`](crate::State::has_typed_facts).
    RaiseWithFacts { kind: AlertKind, severity: Severity, subject: String, message: AlertMessage },
}

/// The data that a successful command returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GuardReply {}

impl GuardCommand {
    /// Whether the reply is a list of numbers: a plan's id, the versions that it wrote, or a rule's version.
    pub(crate) fn returns_versions(&self) -> bool {
        use GuardCommand::{ApplyPromotion, PlanPromotion, PutRule};
        matches!(self, PlanPromotion { .. } | ApplyPromotion { .. } | PutRule(_))
    }

    /// The id of the existing promotion that the command changes, if any.
    pub(crate) fn changed_promotion(&self) -> Option<u64> {
        use GuardCommand::{ApplyPromotion, ApprovePromotion, CancelPromotion, RejectPromotion};
        match self {
            ApprovePromotion { id } | RejectPromotion { id, .. } | CancelPromotion { id } | ApplyPromotion { id, .. } => {
                Some(*id)
            }
            _ => None,
        }
    }

    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let system = |operation, subject: String| (operation, String::new(), subject);
        match self {
            GuardCommand::ListAlerts => system(Operation::AlertList, String::new()),
            GuardCommand::Acknowledge { alert } => system(Operation::AlertAcknowledge, format!("alert-{alert}")),
            GuardCommand::TestAlert { .. } => system(Operation::AlertTest, String::new()),
            GuardCommand::ListSinks => system(Operation::SinkList, String::new()),
            GuardCommand::PutSink(sink) | GuardCommand::PutRoutedSink { sink, .. } => {
                system(Operation::SinkPut, sink.name.to_string())
            }
            GuardCommand::DeleteSink { name } => system(Operation::SinkDelete, name.to_string()),
            GuardCommand::SetEnvironment { environment, .. } => {
                (Operation::EnvironmentSet, environment.to_string(), String::new())
            }
            GuardCommand::PlanPromotion { to, items, .. } => {
                let first = items.first().map(|item| item.to.to_string()).unwrap_or_default();
                (Operation::PromotionPlan, to.to_string(), first)
            }
            GuardCommand::ReadPromotion { id } => system(Operation::PromotionRead, format!("promotion-{id}")),
            GuardCommand::ListPromotions => system(Operation::PromotionRead, String::new()),
            GuardCommand::ApprovePromotion { id } => system(Operation::PromotionApprove, format!("promotion-{id}")),
            GuardCommand::RejectPromotion { id, .. } => system(Operation::PromotionReject, format!("promotion-{id}")),
            GuardCommand::CancelPromotion { id } => system(Operation::PromotionCancel, format!("promotion-{id}")),
            GuardCommand::ApplyPromotion { id, .. } => system(Operation::PromotionApply, format!("promotion-{id}")),
            GuardCommand::PutRule(rule) => system(Operation::RulePut, rule.name.to_string()),
            GuardCommand::DeleteRule { name } => system(Operation::RuleDelete, name.to_string()),
            GuardCommand::ListRules => system(Operation::RuleList, String::new()),
            GuardCommand::CheckRules { environment } => {
                let environment = environment.as_ref().map(ToString::to_string).unwrap_or_default();
                (Operation::RuleCheck, environment, String::new())
            }
        }
    }
}

impl GuardSystemCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        match self {
            GuardSystemCommand::Delivered { sink, .. } | GuardSystemCommand::Attempted { sink, .. } => {
                (Operation::AlertDeliver, String::new(), sink.to_string())
            }
            GuardSystemCommand::Raise { subject, .. } | GuardSystemCommand::RaiseWithFacts { subject, .. } => {
                (Operation::AlertRaise, String::new(), subject.clone())
            }
        }
    }
}
