//! The kinds of findings, and how each reaches health and alerts.

use crate::posture::indicators::{ROLE_IDS, ROOT_TOKEN};
use node_domain::Rejection;
use node_domain::guard::AlertKind;

macro_rules! kinds {
    ($($kind:ident $word:literal $indicator:expr, $alert:expr;)*) => {
        /// What a finding is about, in the order of a report.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub(in crate::posture) enum Kind { $($kind),* }

        const ROWS: &[Row] = &[$(Row { kind: Kind::$kind, word: $word, indicator: $indicator, alert: $alert }),*];
    };
}

struct Row {
    kind: Kind,
    word: &'static str,
    indicator: Option<&'static str>,
    alert: Option<AlertKind>,
}

// The kinds up to `Unused` are about secrets. A kind has no alert here if the event that causes it raises one.
kinds! {
    Exposed "exposed" Some("exposures"), None;
    RotationStuck "rotation-stuck" None, None;
    Overdue "overdue" None, None;
    Expiring "expiring" None, None;
    RuleViolation "rule-violation" None, None;
    Reused "reused" None, None;
    NoRotation "no-rotation" None, None;
    Unused "unused" None, None;
    Offboarding "offboarding" Some("exposures"), None;
    Credential "credential" Some("deadlines"), Some(AlertKind::Expiry);
    CaExpiring "ca-expiring" Some("deadlines"), Some(AlertKind::Expiry);
    TokenExpiring "token-expiring" Some("deadlines"), Some(AlertKind::Expiry);
    SecretIdExpiring "secret-id-expiring" Some("deadlines"), Some(AlertKind::Expiry);
    Capacity "capacity" Some("capacity"), Some(AlertKind::Throttled);
    Health "health" None, None;
    RootToken "root-token" Some(ROOT_TOKEN), None;
    RoleId "role-id" Some(ROLE_IDS), None;
    RootLogin "root-login" None, None;
    NoBackup "no-backup" None, None;
    NoDrill "no-drill" None, None;
    OutdatedPolicy "outdated-policy" None, None;
    WidePolicy "wide-policy" None, None;
    SharedApprover "shared-approver" None, None;
    TooFewApprovers "too-few-approvers" None, None;
    LikelyDuplicate "likely-duplicate" None, None;
    UnownedLogin "unowned-login" None, None;
    NoSecondFactor "no-second-factor" None, None;
    LongLivedToken "long-lived-token" None, None;
    LongLivedSecretId "long-lived-secret-id" None, None;
    UnusedToken "unused-token" None, None;
    LongLivedLogin "long-lived-login" None, None;
    DormantPerson "dormant-person" None, None;
}

impl Kind {
    pub(in crate::posture) fn all() -> impl Iterator<Item = Kind> {
        ROWS.iter().map(|row| row.kind)
    }

    pub(in crate::posture) fn word(self) -> &'static str {
        ROWS[self as usize].word
    }

    /// The health indicator that warns while such a finding is open.
    pub(in crate::posture) fn indicator(self) -> Option<&'static str> {
        ROWS[self as usize].indicator
    }

    /// Whether nodes look for it in the background. The other kinds are advice, or cost a search of the audit log.
    pub(in crate::posture) fn is_monitored(self) -> bool {
        self.indicator().is_some()
            || matches!(self, Kind::RotationStuck | Kind::Overdue | Kind::Expiring | Kind::NoBackup | Kind::NoDrill)
    }

    /// The alert that the leader raises for such a finding.
    pub(super) fn alert(self) -> Option<AlertKind> {
        ROWS[self as usize].alert
    }

    pub(in crate::posture) fn parse(word: &str) -> Result<Kind, Rejection> {
        Kind::all().find(|kind| kind.word() == word).ok_or_else(|| {
            let words: Vec<_> = Kind::all().map(Kind::word).collect();
            Rejection::invalid(format!("the kind of a finding must be one of {}", words.join(", ")))
        })
    }

    pub(super) fn is_about_secret(self) -> bool {
        self <= Kind::Unused
    }
}
