//! The detection rules and their defaults. No default does more than raise an alert.

use super::limits::{HOUR_MS, MINUTE_MS};
use crate::ids::Stamp;
use crate::rejection::Rejection;
use crate::words::words;
use proto_time::duration::single_unit;
use serde::{Deserialize, Serialize};

words! {
    /// What a rule looks for. New kinds are added at the end.
    RuleKind, "the name of a detection rule" {
        /// Many denied requests of one principal.
        Denials "denials",
        /// Repeated attempts of one principal on environments that it has no access to.
        Violations "violations",
        /// A network that is new to the principal and not shared with others.
        NewNetwork "new-network",
        /// Far more reads than the principal's own peak.
        Volume "volume",
        /// Reads at an hour of the day at which the principal is not active.
        UnusualHours "unusual-hours",
        /// Many secrets that the principal has never read before.
        NewSecrets "new-secrets",
        /// Many failed accesses to one secret.
        SecretFailures "secret-failures",
        /// Many reads of one secret.
        SecretReads "secret-reads",
        /// Any read of a canary.
        Canary "canary",
        /// A hard limit on the distinct secrets that one principal reads.
        DistinctSecrets "distinct-secrets",
    }
}

words! {
    /// What a rule does besides its alert. New kinds are added at the end.
    Action, "an action other than alert" {
        /// The principal reads only a few secrets a minute.
        RateLimit "rate-limit",
        /// The principal's requests are denied.
        Suspend "suspend",
        /// What the principal has read is rotated.
        Rotate "rotate",
        /// The environment is closed to everyone but break-glass.
        Seal "seal",
    }
}

/// The settings of one rule. Those that its kind does not use are 0.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// What it looks for.
    pub kind: RuleKind,
    /// Whether it is on.
    pub enabled: bool,
    /// It matches above this count.
    pub threshold: u32,
    /// The window over which events are counted.
    pub window_ms: u64,
    /// How many times a principal's own peak is still normal.
    pub factor: u32,
    /// How long a principal is observed before its baseline applies.
    pub learning_ms: u64,
    /// Sorted, without repetitions.
    pub actions: Vec<Action>,
    /// How long its measures last.
    pub duration_ms: u64,
    /// The limit of [`Action::RateLimit`].
    pub reads_per_minute: u32,
    /// How long its alert may stay unacknowledged; 0 for ever.
    pub escalate_after_ms: u64,
    /// What an escalation does besides its alert.
    pub escalate_actions: Vec<Action>,
    /// When it was last changed; 0 if never.
    pub updated: Stamp,
}

impl RuleKind {
    /// Its settings until an operator changes them.
    #[must_use]
    pub fn defaults(self) -> Rule {
        use RuleKind as K;
        let ten_minutes = 10 * MINUTE_MS;
        let week = 7 * 24 * HOUR_MS;
        let (threshold, window_ms, factor, learning_ms) = match self {
            K::Denials => (10, ten_minutes, 0, 0),
            K::Violations => (1, HOUR_MS, 0, 0),
            K::NewNetwork => (2, 0, 0, week),
            K::Volume => (300, ten_minutes, 4, week),
            K::UnusualHours => (30, ten_minutes, 0, week),
            K::NewSecrets => (50, ten_minutes, 4, week),
            K::SecretFailures => (10, HOUR_MS, 0, 0),
            K::SecretReads | K::DistinctSecrets => (1_000, HOUR_MS, 0, 0),
            K::Canary => (0, 0, 0, 0),
        };
        Rule {
            kind: self,
            // Each violation has an alert already, and only an operator knows a safe limit on distinct secrets.
            enabled: !matches!(self, K::Violations | K::DistinctSecrets),
            threshold,
            window_ms,
            factor,
            learning_ms,
            actions: if self == K::DistinctSecrets { vec![Action::Suspend] } else { Vec::new() },
            duration_ms: HOUR_MS,
            reads_per_minute: 60,
            escalate_after_ms: if self.is_decided_with_read() { 30 * MINUTE_MS } else { 0 },
            escalate_actions: Vec::new(),
            updated: Stamp(0),
        }
    }

    /// Whether it is evaluated together with each read, and not later on the journal.
    #[must_use]
    pub fn is_decided_with_read(self) -> bool {
        matches!(self, RuleKind::Canary | RuleKind::DistinctSecrets)
    }

    /// Whether a silence can name secrets for it.
    #[must_use]
    pub fn is_about_secrets(self) -> bool {
        self.is_decided_with_read() || matches!(self, RuleKind::SecretFailures | RuleKind::SecretReads)
    }

    /// The actions that a rule of this kind may take. Only rules that count permitted reads can seal: otherwise any token could
    /// seal an environment by provoking denials in it.
    #[must_use]
    pub fn allowed_actions(self) -> &'static [Action] {
        use RuleKind as K;
        match self {
            K::Denials | K::Violations | K::NewNetwork | K::SecretFailures => {
                &[Action::RateLimit, Action::Suspend, Action::Rotate]
            }
            K::Volume | K::UnusualHours | K::NewSecrets | K::SecretReads | K::Canary | K::DistinctSecrets => Action::ALL,
        }
    }
}

impl Rule {
    /// When it matches, as a sentence.
    #[must_use]
    pub fn description(&self) -> String {
        use RuleKind as K;
        let threshold = self.threshold;
        let factor = self.factor;
        let window = single_unit(self.window_ms);
        let learning = single_unit(self.learning_ms);
        match self.kind {
            K::Denials => format!("a principal is denied more than {threshold} times in {window}"),
            K::Violations => format!("the violations of a principal exceed {threshold} in {window}"),
            K::NewNetwork => {
                format!(
                    "a principal uses a new network that at most {threshold} others have used, its first in {learning} per known network"
                )
            }
            K::Volume => {
                format!("a principal reads more than {threshold} times in {window}, and more than {factor} times its own peak")
            }
            K::UnusualHours => format!("a principal reads more than {threshold} times in {window} outside its usual hours"),
            K::NewSecrets => format!(
                "a principal reads more than {threshold} secrets for the first time in {window}, and more than {factor} times its own peak"
            ),
            K::SecretFailures => format!("more than {threshold} accesses to one secret fail in {window}"),
            K::SecretReads => format!("one secret is read more than {threshold} times in {window}"),
            K::Canary => "a canary is read".to_owned(),
            K::DistinctSecrets => {
                format!("a principal asks for more than {threshold} distinct secrets in {window}, which is denied")
            }
        }
    }
}
