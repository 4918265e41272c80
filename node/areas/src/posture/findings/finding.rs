//! One finding.

use node_domain::Rejection;
use node_domain::areas::posture::{Action, Target};
use node_domain::guard::Severity;
use node_domain::ids::{EnvironmentName, Stamp};

/// What a finding is about, in the order of a report.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::posture) enum Kind {
    Exposed,
    RotationStuck,
    Overdue,
    Expiring,
    RuleViolation,
    Reused,
    NoRotation,
    Unused,
    RootToken,
    RootLogin,
    NoBackup,
    NoDrill,
    WidePolicy,
    SharedApprover,
    LikelyDuplicate,
    NoSecondFactor,
    LongLivedToken,
    LongLivedSecretId,
    UnusedToken,
}

const WORDS: [(Kind, &str); 19] = [
    (Kind::Exposed, "exposed"),
    (Kind::RotationStuck, "rotation-stuck"),
    (Kind::Overdue, "overdue"),
    (Kind::Expiring, "expiring"),
    (Kind::RuleViolation, "rule-violation"),
    (Kind::Reused, "reused"),
    (Kind::NoRotation, "no-rotation"),
    (Kind::Unused, "unused"),
    (Kind::RootToken, "root-token"),
    (Kind::RootLogin, "root-login"),
    (Kind::NoBackup, "no-backup"),
    (Kind::NoDrill, "no-drill"),
    (Kind::WidePolicy, "wide-policy"),
    (Kind::SharedApprover, "shared-approver"),
    (Kind::LikelyDuplicate, "likely-duplicate"),
    (Kind::NoSecondFactor, "no-second-factor"),
    (Kind::LongLivedToken, "long-lived-token"),
    (Kind::LongLivedSecretId, "long-lived-secret-id"),
    (Kind::UnusedToken, "unused-token"),
];

/// The fields are those of `PostureFinding` in the contract.
pub(in crate::posture) struct Finding {
    pub(in crate::posture) kind: Kind,
    pub(in crate::posture) severity: Severity,
    pub(in crate::posture) environment: Option<EnvironmentName>,
    pub(in crate::posture) subject: String,
    pub(in crate::posture) owner: String,
    pub(in crate::posture) detail: String,
    pub(in crate::posture) fix: String,
    /// What a PDCA cycle can do about it.
    pub(in crate::posture) task: Option<(Action, Target)>,
}

impl Kind {
    pub(in crate::posture) fn all() -> impl Iterator<Item = Kind> {
        WORDS.into_iter().map(|(kind, _)| kind)
    }

    pub(in crate::posture) fn word(self) -> &'static str {
        WORDS.iter().find(|(kind, _)| *kind == self).map_or("", |(_, word)| word)
    }

    pub(in crate::posture) fn parse(word: &str) -> Result<Kind, Rejection> {
        Kind::all().find(|kind| kind.word() == word).ok_or_else(|| {
            Rejection::invalid(format!("the kind of a finding must be one of {}", WORDS.map(|(_, word)| word).join(", ")))
        })
    }

    pub(super) fn is_of_secret(self) -> bool {
        self <= Kind::Unused
    }
}

impl Finding {
    /// A finding about something that belongs to no environment.
    pub(super) fn new(kind: Kind, severity: Severity, subject: &str, detail: String, fix: String) -> Finding {
        Finding { kind, severity, environment: None, subject: subject.to_owned(), owner: String::new(), detail, fix, task: None }
    }
}

/// The approximate time between two moments.
pub(super) fn between(one: Stamp, other: Stamp) -> String {
    proto_time::duration::approximate(one.0.abs_diff(other.0) / 1000)
}
