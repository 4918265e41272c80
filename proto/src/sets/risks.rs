//! The kinds of risks that a server finds in a change, and how a request accepts them.

use crate::v1;

/// The metadata key, and HTTP header, by which a request accepts risks: their kinds, separated by commas, or `all`.
pub const ACCEPT_RISKS_METADATA: &str = "holdfast-accept-risks";

closed_set! {
    /// Why a change is refused unless its caller accepts the risk.
    RiskKind {
        /// A restriction is dropped or relaxed.
        Restriction "restriction",
        /// A deny rule stops applying to an identity or a secret.
        DenyRule "deny-rule",
        /// A value rule, alert sink, audit stream, rotation schedule or folder protection is removed or stops applying.
        Safeguard "safeguard",
        /// No administrator remains, or all become restricted.
        Administrators "administrators",
        /// Too few approvers remain.
        Approvers "approvers",
        /// Programs lose a credential, or get another value than they expect.
        Consumers "consumers",
        /// Older snapshots can no longer be decrypted.
        Snapshots "snapshots",
        /// There are too many effects to check or list them all.
        Unlisted "unlisted",
    }
}

impl RiskKind {
    /// Parses the value of [`ACCEPT_RISKS_METADATA`]. A word that this release does not know accepts nothing.
    #[must_use]
    pub fn parse_list(text: &str) -> Vec<RiskKind> {
        let is_named = |kind: &RiskKind| text.split(',').map(str::trim).any(|word| word == "all" || word == kind.as_str());
        RiskKind::ALL.iter().copied().filter(is_named).collect()
    }
}

impl v1::EditReport {
    /// Adds a risk with its kind.
    pub fn add_risk(&mut self, kind: RiskKind, text: impl Into<String>) {
        self.risks.push(text.into());
        self.risk_kinds.push(kind.to_string());
    }
}
