//! Detection rules that track the accesses to one secret.

use proto_time::duration::single_unit;

use super::access::AccessKind;
use super::alarm::{Alarm, Evaluation};
use super::counter::Counter;
use super::replicas::Repetition;
use crate::areas::protection::RuleKind;

/// The recent accesses to one path.
#[derive(Default)]
pub(super) struct SecretActivity {
    failures: Tally,
    /// Reads, excluding those that repeat another replica's.
    reads: Tally,
    /// All reads, including repeats by replicas. Allocated at the first such repeat.
    with_replicas: Option<Box<(Counter, Alarm)>>,
}

/// A count, and which principal dominates it (by Boyer and Moore's majority vote).
#[derive(Default)]
struct Tally {
    counter: Counter,
    alarm: Alarm,
    leader: u64,
    /// By how many accesses `leader` is ahead of all others together. Never more than the count.
    lead: u32,
}

impl SecretActivity {
    /// `principal` is the key of the record's actor.
    pub(super) fn observe(&mut self, evaluation: &mut Evaluation<'_>, principal: u64, repetition: Repetition) {
        let access = evaluation.access;
        let kind = RuleKind::SecretReads;
        let before = evaluation.findings.len();
        if repetition == Repetition::ByReplica {
            self.with_replicas.get_or_insert_with(|| Box::new((self.reads.counter, Alarm::default())));
        } else {
            self.count(evaluation, principal);
        }
        let Some((counter, alarm)) = self.with_replicas.as_deref_mut() else { return };
        if access.kind != AccessKind::Read || evaluation.is_silenced(kind) {
            return;
        }
        let rule = evaluation.rule(kind);
        let count = counter.add(access.now, rule.window_ms);
        // A record can have at most one finding per rule.
        if count <= rule.threshold || evaluation.findings.len() > before {
            return;
        }
        let (environment, path) = access.target();
        let raised = evaluation.raise(kind, alarm, |rule| {
            let window = single_unit(rule.window_ms);
            let threshold = rule.threshold;
            format!("counting every replica, {count} reads within {window} exceed the threshold of {threshold} for {environment}:{path}")
        });
        if let Some(finding) = raised {
            finding.subject = format!("{environment}:{path}");
            finding.principal = None;
            finding.counts_replicas = true;
        }
    }

    fn count(&mut self, evaluation: &mut Evaluation<'_>, principal: u64) {
        let access = evaluation.access;
        let (kind, tally, what) = match access.kind {
            AccessKind::Read => (RuleKind::SecretReads, &mut self.reads, "reads"),
            _ => (RuleKind::SecretFailures, &mut self.failures, "failed accesses"),
        };
        let rule = evaluation.rule(kind);
        // What a silenced principal does must not bring another one over the threshold.
        if evaluation.is_silenced(kind) {
            return;
        }
        let count = tally.counter.add(access.now, rule.window_ms);
        if tally.lead == 0 {
            tally.leader = principal;
        }
        tally.lead = count.min(if tally.leader == principal { tally.lead + 1 } else { tally.lead - 1 });
        if count <= rule.threshold {
            return;
        }
        // The last caller is not responsible for the accesses of the others.
        let is_to_blame = tally.leader == principal && tally.lead > count / 2;
        let who = access.leaf.actor;
        let (environment, path) = access.target();
        let raised = evaluation.raise(kind, &mut tally.alarm, |rule| {
            let by = if is_to_blame { format!("mostly by {who}") } else { format!("by several principals, the last by {who}") };
            let window = single_unit(rule.window_ms);
            let threshold = rule.threshold;
            format!("{count} {what} within {window}, {by}, exceed the threshold of {threshold} for {environment}:{path}")
        });
        if let Some(finding) = raised {
            finding.subject = format!("{environment}:{path}");
            finding.principal = finding.principal.take().filter(|_| is_to_blame);
        }
    }
}
