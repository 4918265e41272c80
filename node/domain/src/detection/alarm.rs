//! Deduplicates findings: a detection rule that keeps matching journal records is reported once per incident.

use super::access::{Access, AccessKind};
use crate::areas::protection::{Finding, Protection, Rule, RuleKind};
use crate::ids::{EnvironmentName, PrincipalName, Stamp};

/// If a rule has not matched for this long, its next match starts a new incident.
const QUIET_SECONDS: u32 = 60 * 60;
/// A rule without actions that keeps matching is reported again after this long. A rule with actions is reported again when
/// they expire, after its `duration_ms`.
const REPEAT_SECONDS: u32 = 24 * 60 * 60;

/// Tracks when a rule was last reported and last matched for one principal or secret. Times are in seconds since 1970.
#[derive(Clone, Copy, Default)]
pub(super) struct Alarm {
    reported: u32,
    matched: u32,
    /// The low 32 bits of the rule's update time. If the rule is edited, this differs, and the next match is reported again.
    rule_version: u32,
}

/// The context for evaluating the detection rules against one journal record. New findings are appended to `findings`.
pub(super) struct Evaluation<'a> {
    pub(super) settings: &'a Protection,
    pub(super) rules: &'a [Rule],
    pub(super) access: &'a Access<'a>,
    pub(super) findings: &'a mut Vec<Finding>,
}

impl<'a> Evaluation<'a> {
    pub(super) fn rule(&self, kind: RuleKind) -> &'a Rule {
        &self.rules[kind as usize]
    }

    pub(super) fn is_on(&self, kind: RuleKind) -> bool {
        self.rule(kind).enabled
    }

    pub(super) fn is_silenced(&self, kind: RuleKind) -> bool {
        let (environment, path) = self.access.target();
        self.settings.is_silenced(kind, self.access.leaf.actor, environment, path, self.access.now)
    }

    /// Records that a rule matches this record, and returns the new finding. `None` if the rule is disabled or silenced, or the
    /// incident was already reported.
    pub(super) fn raise(
        &mut self,
        kind: RuleKind,
        alarm: &mut Alarm,
        text: impl FnOnce(&Rule) -> String,
    ) -> Option<&mut Finding> {
        let rule = self.rule(kind);
        let access = self.access;
        let now = seconds(access.now);
        let rule_version = if rule.updated < access.now { rule.updated.0 as u32 } else { 0 };
        let repeat = if rule.actions.is_empty() { REPEAT_SECONDS } else { (rule.duration_ms / 1000) as u32 };
        let is_same = now < alarm.matched.saturating_add(QUIET_SECONDS) && now < alarm.reported.saturating_add(repeat);
        if alarm.reported > 0 && alarm.rule_version == rule_version && is_same {
            alarm.matched = now;
            return None;
        }
        if !rule.enabled || self.is_silenced(kind) {
            return None;
        }
        *alarm = Alarm { reported: now, matched: now, rule_version };
        let leaf = access.leaf;
        let has_permission = matches!(access.kind, AccessKind::Read | AccessKind::LimitReached);
        self.findings.push(Finding {
            rule: kind,
            record: leaf.seq,
            at: access.now,
            subject: leaf.actor.to_owned(),
            text: text(rule),
            principal: PrincipalName::parse(leaf.actor).ok().filter(|_| access.is_restrictable()),
            environment: EnvironmentName::parse(leaf.environment).ok().filter(|_| has_permission),
            counts_replicas: false,
        });
        self.findings.last_mut()
    }
}

fn seconds(stamp: Stamp) -> u32 {
    u32::try_from(stamp.as_ms() / 1000).unwrap_or(u32::MAX)
}
