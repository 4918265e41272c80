//! What a rule has found.

use super::{Rule, RuleKind};
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use crate::stored::alert_texts;
use proto_time::duration::single_unit;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One match of a rule.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// Its rule.
    pub rule: RuleKind,
    /// The record at which it matched.
    pub record: u64,
    /// The time of that record.
    pub at: Stamp,
    /// The principal, or `ENVIRONMENT:PATH`.
    pub subject: String,
    /// The explanation, with its numbers.
    pub text: String,
    /// The authenticated principal that caused it. `None` if several did, or a break-glass grant: then no measure is imposed.
    pub principal: Option<PrincipalName>,
    /// Where that principal had permission to read.
    pub environment: Option<EnvironmentName>,
    /// The threshold is exceeded only by all of a client's replicas together. Only the decision about the report needs this, so it
    /// is not stored, and travels as [`ReportReplicas`](super::ProtectionSystemCommand::ReportReplicas).
    #[serde(skip)]
    pub counts_replicas: bool,
}

/// An alert that is escalated unless it is acknowledged in time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Escalation {
    pub alert: u64,
    pub due: Stamp,
    pub finding: Arc<Finding>,
}

impl Finding {
    /// Whether the finding only reports that a secret has many readers, which requires no action.
    #[must_use]
    pub fn is_informational(&self) -> bool {
        self.counts_replicas || (self.rule == RuleKind::SecretReads && alert_texts::counts_replicas(&self.text))
    }

    /// Findings on the journal are reported in this order.
    #[must_use]
    pub fn position(&self) -> (u64, RuleKind) {
        (self.record, self.rule)
    }

    pub(crate) fn canary_text(principal: &str, environment: &str, path: &str, from: &str) -> String {
        format!("{principal} read the canary {environment}:{path} from {from}; no legitimate client reads it")
    }

    pub(crate) fn canary_use_text(principal: &str, environment: &str, path: &str, from: &str) -> String {
        format!("{principal} used the canary {environment}:{path} through a proxy, from {from}")
    }

    pub(crate) fn limit_text(principal: &str, environment: &str, rule: &Rule) -> String {
        let limit = rule.threshold;
        let window = single_unit(rule.window_ms);
        format!("{principal} reached the limit of {limit} distinct secrets in {window}, and asked for one more in {environment}")
    }
}
