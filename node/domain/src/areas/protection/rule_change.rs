//! A change of a rule's settings. One that would have no effect is refused.

use super::limits::{DISTINCT_SECRETS_MAX, DURATION_MS, LEARNING_MS_MAX, WINDOW_MS};
use super::{Action, Rule, RuleKind};
use crate::rejection::Rejection;
use proto_time::duration::single_unit;
use serde::{Deserialize, Serialize};
use std::ops::RangeInclusive;

/// A partial update of a [`Rule`]. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct RuleChange {
    /// Start from the rule's defaults.
    pub reset: bool,
    pub enabled: Option<bool>,
    pub threshold: Option<u32>,
    pub window_ms: Option<u64>,
    pub factor: Option<u32>,
    pub learning_ms: Option<u64>,
    pub actions: Option<Vec<Action>>,
    pub duration_ms: Option<u64>,
    pub reads_per_minute: Option<u32>,
    pub escalate_after_ms: Option<u64>,
    pub escalate_actions: Option<Vec<Action>>,
}

impl RuleChange {
    /// The rule after this change.
    ///
    /// # Errors
    /// If a setting is out of range, or would have no effect.
    pub fn apply_to(&self, old: &Rule) -> Result<Rule, Rejection> {
        let old = if self.reset { Rule { updated: old.updated, ..old.kind.defaults() } } else { old.clone() };
        let sorted = |new: &Option<Vec<Action>>, old: Vec<Action>| match new {
            Some(new) => Action::ALL.iter().copied().filter(|action| new.contains(action)).collect(),
            None => old,
        };
        let rule = Rule {
            kind: old.kind,
            enabled: self.enabled.unwrap_or(old.enabled),
            threshold: self.threshold.unwrap_or(old.threshold),
            window_ms: self.window_ms.unwrap_or(old.window_ms),
            factor: self.factor.unwrap_or(old.factor),
            learning_ms: self.learning_ms.unwrap_or(old.learning_ms),
            actions: sorted(&self.actions, old.actions),
            duration_ms: self.duration_ms.unwrap_or(old.duration_ms),
            reads_per_minute: self.reads_per_minute.unwrap_or(old.reads_per_minute),
            escalate_after_ms: self.escalate_after_ms.unwrap_or(old.escalate_after_ms),
            escalate_actions: sorted(&self.escalate_actions, old.escalate_actions),
            updated: old.updated,
        };
        self.check_effect(&rule)?;
        self.check_ranges(rule.kind)?;
        Ok(rule)
    }

    fn check_effect(&self, rule: &Rule) -> Result<(), Rejection> {
        let defaults = rule.kind.defaults();
        let name = rule.kind.word();
        let actions: Vec<_> = rule.actions.iter().chain(&rule.escalate_actions).copied().collect();
        let is_timed = actions.iter().any(|action| *action != Action::Rotate);
        let problems = [
            (self.threshold.is_some() && defaults.threshold == 0, "has no threshold"),
            (self.window_ms.is_some() && defaults.window_ms == 0, "has no window"),
            (self.factor.is_some() && defaults.factor == 0, "has no factor"),
            (self.learning_ms.is_some() && defaults.learning_ms == 0, "has no learning time"),
            (self.duration_ms.is_some() && !is_timed, "needs the action rate-limit, suspend or seal for a duration to apply"),
            (
                self.reads_per_minute.is_some() && !actions.contains(&Action::RateLimit),
                "needs the action rate-limit for reads per minute to apply",
            ),
            (
                rule.escalate_after_ms == 0 && !rule.escalate_actions.is_empty(),
                "needs a time after which it escalates, or no escalation actions",
            ),
            (
                actions.iter().any(|action| !rule.kind.allowed_actions().contains(action)),
                "cannot seal, because a token without any access to an environment could then close it",
            ),
        ];
        match problems.into_iter().find(|(applies, _)| *applies) {
            Some((_, problem)) => Err(Rejection::invalid(format!("the rule {name} {problem}"))),
            None => Ok(()),
        }
    }

    fn check_ranges(&self, kind: RuleKind) -> Result<(), Rejection> {
        let thresholds = if kind == RuleKind::DistinctSecrets { 1..=DISTINCT_SECRETS_MAX } else { 0..=1_000_000_000 };
        check_count("threshold", self.threshold, thresholds)?;
        check_count("factor", self.factor, 1..=1_000)?;
        check_count("number of reads per minute", self.reads_per_minute, 1..=100_000)?;
        check_time("window", self.window_ms, WINDOW_MS)?;
        check_time("learning time", self.learning_ms, 1000..=LEARNING_MS_MAX)?;
        check_time("duration", self.duration_ms, DURATION_MS)?;
        check_time("time until an escalation", self.escalate_after_ms.filter(|ms| *ms > 0), DURATION_MS)
    }
}

fn check_count(name: &str, count: Option<u32>, range: RangeInclusive<u32>) -> Result<(), Rejection> {
    if count.is_none_or(|count| range.contains(&count)) {
        return Ok(());
    }
    Err(Rejection::invalid(format!("the {name} must be between {} and {}", range.start(), range.end())))
}

fn check_time(name: &str, ms: Option<u64>, range: RangeInclusive<u64>) -> Result<(), Rejection> {
    if ms.is_none_or(|ms| range.contains(&ms)) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "the {name} must be between {} and {}",
        single_unit(*range.start()),
        single_unit(*range.end())
    )))
}
