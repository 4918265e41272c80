//! Rotation due dates by secret type. They are computed on demand, so a changed period applies to existing secrets.

use super::limits::{LEAD_MS_DEFAULT, PERIOD_MS_MAX, PERIOD_MS_MIN};
use crate::ids::Stamp;
use crate::rejection::Rejection;
use crate::secret::{Secret, SecretType, Version};
use crate::words::words;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The system path of the settings.
pub const EXPIRY_PATH: &str = "expiry";

/// The configured expiry settings. Unset values use their defaults.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpirySettings {
    /// Whether earlier releases rotate generated values by type. It is kept for their members and records, and never read.
    pub automatic: Option<bool>,
    /// The periods of each type.
    pub types: BTreeMap<SecretType, TypePeriods>,
}

/// The configured periods of one secret type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TypePeriods {
    /// The age at which a value is due; 0 for never.
    pub period_ms: Option<u64>,
    /// How long before that its owner is notified.
    pub lead_ms: Option<u64>,
}

/// A partial update of the settings. `None` leaves a setting unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct ExpiryChange {
    pub automatic: Option<bool>,
    pub kind: Option<SecretType>,
    pub periods: TypePeriods,
}

words! {
    /// How close a value is to its due date.
    Stage, "the stage of an expiry" {
        /// It is within the lead time.
        Expiring "expiring",
        /// The date has passed.
        Overdue "overdue",
    }
}

impl ExpirySettings {
    /// The age at which a value of this type is due; `None` for never.
    #[must_use]
    pub fn period_ms(&self, kind: SecretType) -> Option<u64> {
        self.custom_period_ms(kind).or(kind.validity_ms()).filter(|ms| *ms > 0)
    }

    /// How long before its due date a value of this type is considered expiring.
    #[must_use]
    pub fn lead_ms(&self, kind: SecretType) -> u64 {
        self.types.get(&kind).and_then(|periods| periods.lead_ms).unwrap_or(LEAD_MS_DEFAULT)
    }

    /// When a version is due for rotation by its secret's type. It stays readable after that.
    #[must_use]
    pub fn due_of(&self, secret: &Secret, version: &Version) -> Option<Stamp> {
        self.due_from(version.value_created(), secret, version)
    }

    fn due_from(&self, start: Stamp, secret: &Secret, version: &Version) -> Option<Stamp> {
        let by_type = || self.period_ms(secret.about.kind).map(|ms| start.plus_ms(ms));
        match stored_due_from(start, secret, version) {
            stored if secret.about.ttl_ms.is_some() => stored,
            Some(stored) if self.custom_period_ms(secret.about.kind).is_none() => Some(stored),
            _ => by_type(),
        }
    }

    /// The date that a schedule with `--before-expiry` counts back from.
    #[must_use]
    pub fn schedule_date_of(&self, secret: &Secret, version: &Version) -> Option<Stamp> {
        let is_set = secret.about.ttl_ms.is_none() && self.custom_period_ms(secret.about.kind).is_some();
        let start = version.in_use_since();
        if is_set {
            self.due_from(start, secret, version)
        } else {
            stored_due_from(start, secret, version).or(secret.expires_at(version))
        }
    }

    /// The stage and due date of a secret's current value. `None` before the lead time, or without a due date.
    #[must_use]
    pub fn stage_of(&self, secret: &Secret, now: Stamp) -> Option<(Stage, Stamp)> {
        let version = secret.live()?;
        let date = self.due_of(secret, version)?;
        Some((self.stage_before(date, secret.about.kind, version.value_created(), now)?, date))
    }

    /// The stage of a value that was written at `created` and has to be replaced by `date`.
    #[must_use]
    pub fn stage_before(&self, date: Stamp, kind: SecretType, created: Stamp, now: Stamp) -> Option<Stage> {
        if now >= date { Some(Stage::Overdue) } else { (now >= self.lead_start(date, kind, created)).then_some(Stage::Expiring) }
    }

    fn lead_start(&self, date: Stamp, kind: SecretType, created: Stamp) -> Stamp {
        // With a lead time as long as the period, each new value would be expiring at once.
        Stamp(date.0 - self.lead_ms(kind).saturating_mul(1000).min(date.0.saturating_sub(created.0) / 2))
    }

    /// The settings after a change.
    pub(crate) fn with_change(&self, change: &ExpiryChange) -> Result<ExpirySettings, Rejection> {
        let TypePeriods { period_ms, lead_ms } = change.periods;
        match (change.kind.is_some(), period_ms.or(lead_ms).is_some()) {
            (false, true) => return Err(Rejection::invalid("a period or lead time needs the type that it applies to")),
            (true, false) => return Err(Rejection::invalid("give the period or the lead time to set for the type")),
            (false, false) => return Err(Rejection::invalid("name at least one setting to change")),
            (true, true) => {}
        }
        if change.automatic.is_some() {
            return Err(Rejection::invalid("a due date replaces no value: create a rotation schedule for the type"));
        }
        if period_ms.is_some_and(|ms| ms != 0 && !(PERIOD_MS_MIN..=PERIOD_MS_MAX).contains(&ms)) {
            return Err(Rejection::invalid("the period must be between one second and ten years, or 0 for never"));
        }
        if lead_ms.is_some_and(|ms| ms > PERIOD_MS_MAX) {
            return Err(Rejection::invalid("the lead time can be at most ten years"));
        }
        let mut changed = self.clone();
        if let Some(kind) = change.kind {
            let old = changed.types.entry(kind).or_default();
            *old = TypePeriods { period_ms: period_ms.or(old.period_ms), lead_ms: lead_ms.or(old.lead_ms) };
        }
        Ok(changed)
    }

    fn custom_period_ms(&self, kind: SecretType) -> Option<u64> {
        self.types.get(&kind)?.period_ms
    }
}

/// The period that applied when the version was written, counted from `start`.
fn stored_due_from(start: Stamp, secret: &Secret, version: &Version) -> Option<Stamp> {
    let due = secret.due_at(version)?;
    Some(if start == version.created { due } else { start.plus_ms(due.0.saturating_sub(version.created.0).div_ceil(1000)) })
}
