//! Protective measures, and how their denials are recognized.

use super::{Action, RuleKind};
use crate::ids::{EnvironmentName, PrincipalName, Stamp};
use serde::{Deserialize, Serialize};

/// One action of a rule, applied to one principal or environment. It expires at `ends`, whether or not that is recorded yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measure {
    /// The number of the record that imposed it.
    pub id: u64,
    /// What it does.
    pub action: Action,
    /// The rule that imposed it.
    pub rule: RuleKind,
    /// The principal that triggered it.
    pub principal: PrincipalName,
    /// Invariant: set for [`Action::Seal`] alone.
    pub environment: Option<EnvironmentName>,
    /// The explanation of its finding.
    pub text: String,
    /// The id of its alert.
    pub alert: u64,
    /// When it was imposed.
    pub begins: Stamp,
    /// When it expires.
    pub ends: Stamp,
    /// The limit of [`Action::RateLimit`]; otherwise 0.
    pub reads_per_minute: u32,
    /// When the current minute of that limit began, and the reads since.
    pub minute: (Stamp, u32),
    /// Secrets whose rotation it has started.
    pub rotated: u32,
    /// Secrets that it could not rotate.
    pub not_rotated: u32,
    /// Set once its end is recorded.
    pub closure: Option<Closure>,
}

/// The recorded end of a measure.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct Closure {
    pub at: Stamp,
    pub lifted_by: Option<PrincipalName>,
}

impl Measure {
    /// Whether it applies at `now`.
    #[must_use]
    pub fn is_active(&self, now: Stamp) -> bool {
        self.closure.is_none() && now < self.ends
    }
}
