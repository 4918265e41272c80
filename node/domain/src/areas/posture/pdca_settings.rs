//! The schedule of the PDCA cycle, and what it may do.

use super::Action;
use super::limits::{CYCLE_EVERY_MS_MIN, PERIOD_MS_MAX, PERIOD_MS_MIN, UNUSED_AFTER_MS_DEFAULT};
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The system path of the settings.
pub const PDCA_SETTINGS_PATH: &str = "pdca/settings";

/// By default there is no schedule, and no action is allowed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PdcaSettings {
    /// The time between scheduled cycles; 0 for none.
    pub every_ms: u64,
    /// Whether scheduled cycles take actions.
    pub apply: bool,
    /// Actions that an operator has allowed until further notice.
    pub allowed: BTreeSet<Action>,
    /// The standing rules: actions that have helped and stay allowed until they fail, each with the id of the cycle that added
    /// it.
    pub standing: BTreeMap<Action, u64>,
    /// How long a secret or token may go unused, if that was set.
    pub unused_after_ms: Option<u64>,
}

/// A partial update of the settings. `None` leaves a setting unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct PdcaChange {
    pub every_ms: Option<u64>,
    pub apply: Option<bool>,
    pub allow: BTreeSet<Action>,
    /// Actions to remove from both the allowed actions and the standing rules.
    pub disallow: BTreeSet<Action>,
    pub unused_after_ms: Option<u64>,
}

impl PdcaSettings {
    /// Whether every cycle other than a dry run may take this action.
    #[must_use]
    pub fn allows(&self, action: Action) -> bool {
        self.allowed.contains(&action) || self.standing.contains_key(&action)
    }

    /// How long a secret or token may go unused.
    #[must_use]
    pub fn idle_ms_max(&self) -> u64 {
        self.unused_after_ms.unwrap_or(UNUSED_AFTER_MS_DEFAULT)
    }

    /// The settings after a change.
    pub(crate) fn with_change(&self, change: &PdcaChange) -> Result<PdcaSettings, Rejection> {
        if *change == PdcaChange::default() {
            return Err(Rejection::invalid("name at least one setting to change"));
        }
        if let Some(action) = change.allow.intersection(&change.disallow).next() {
            return Err(Rejection::invalid(format!("{} cannot be both allowed and disallowed", action.word())));
        }
        if change.every_ms.is_some_and(|ms| ms != 0 && !(CYCLE_EVERY_MS_MIN..=PERIOD_MS_MAX).contains(&ms)) {
            return Err(Rejection::invalid("the time between cycles must be between one minute and ten years, or 0 for none"));
        }
        if change.unused_after_ms.is_some_and(|ms| !(PERIOD_MS_MIN..=PERIOD_MS_MAX).contains(&ms)) {
            return Err(Rejection::invalid("the time after which something is unused must be between one second and ten years"));
        }
        let mut standing = self.standing.clone();
        standing.retain(|action, _| !change.disallow.contains(action));
        Ok(PdcaSettings {
            every_ms: change.every_ms.unwrap_or(self.every_ms),
            apply: change.apply.unwrap_or(self.apply),
            allowed: &(&self.allowed | &change.allow) - &change.disallow,
            standing,
            unused_after_ms: change.unused_after_ms.or(self.unused_after_ms),
        })
    }
}
