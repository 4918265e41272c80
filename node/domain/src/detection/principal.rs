//! Detection rules that track the behaviour of one principal.

use proto_time::duration::single_unit;

use super::access::AccessKind;
use super::alarm::{Alarm, Evaluation};
use super::counter::{Baseline, Counter};
use super::habits::{Hours, Networks, hour_of};
use super::replicas::Repetition;
use super::table::{Table, key_of};
use crate::areas::protection::{Rule, RuleKind};
use crate::ids::Stamp;

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

/// The counters and baselines of one principal.
#[derive(Default)]
pub(super) struct Profile {
    /// 0 until its first record.
    first_seen: Stamp,
    /// The keys of its last denial and its last read.
    last_denial: u64,
    last_read: u64,
    denials: Counter,
    violations: Counter,
    reads: Baseline,
    first_reads: Baseline,
    hours: Hours,
    unusual_reads: Counter,
    networks: Networks,
    /// When it last used a network that was new to it and not shared.
    last_moved: Stamp,
    alarms: [Alarm; RuleKind::ALL.len()],
}

impl Profile {
    /// `is_first`: the principal has neither read nor written this secret before. `users` has the number of principals of each network.
    pub(super) fn observe(
        &mut self,
        evaluation: &mut Evaluation<'_>,
        is_first: bool,
        repetition: Repetition,
        users: &mut Table<u32>,
    ) {
        let access = evaluation.access;
        if self.first_seen == Stamp(0) {
            self.first_seen = access.now;
            self.last_moved = access.now;
        }
        if matches!(access.kind, AccessKind::Denial | AccessKind::Violation) && self.last_denial != access.denial_key() {
            self.last_denial = access.denial_key();
            self.count_denial(evaluation);
        }
        self.check_network(evaluation, users);
        if access.kind == AccessKind::Read {
            let request = access.request_key();
            let is_new_request = std::mem::replace(&mut self.last_read, request) != request;
            // Replicas with one token behind one address look like one client, so a repeated bulk read counts once.
            if repetition == Repetition::No || (repetition == Repetition::BySameClient && is_new_request) {
                self.check_baseline(evaluation, RuleKind::Volume);
                self.check_hour(evaluation);
            }
            if is_first {
                self.check_baseline(evaluation, RuleKind::NewSecrets);
            }
        }
    }

    /// Resets the counters after a protective measure was lifted. Otherwise the next request would trigger it again.
    pub(super) fn restart(&mut self) {
        for counter in [&mut self.denials, &mut self.violations, &mut self.unusual_reads] {
            *counter = Counter::default();
        }
        (self.reads.counter, self.first_reads.counter) = Default::default();
        self.alarms = Default::default();
    }

    pub(super) fn alarm(&mut self, kind: RuleKind) -> &mut Alarm {
        &mut self.alarms[kind as usize]
    }

    fn count_denial(&mut self, evaluation: &mut Evaluation<'_>) {
        let access = evaluation.access;
        let violations =
            (access.kind == AccessKind::Violation).then_some((RuleKind::Violations, &mut self.violations, "violations"));
        for (kind, counter, what) in std::iter::once((RuleKind::Denials, &mut self.denials, "denied requests")).chain(violations)
        {
            let rule = evaluation.rule(kind);
            let count = counter.add(access.now, rule.window_ms);
            if count > rule.threshold {
                evaluation.raise(kind, &mut self.alarms[kind as usize], |rule| {
                    let who = access.leaf.actor;
                    let window = single_unit(rule.window_ms);
                    let from = access.address();
                    format!("{who} had {count} {what} within {window}, the last from {from}; the threshold is {}", rule.threshold)
                });
            }
        }
    }

    fn check_network(&mut self, evaluation: &mut Evaluation<'_>, users: &mut Table<u32>) {
        let access = evaluation.access;
        let rule = evaluation.rule(RuleKind::NewNetwork);
        let Some(network) = access.network() else { return };
        let key = key_of(network);
        let Some(known) = self.networks.observe(key) else { return };
        let count = users.entry(key);
        let others = std::mem::replace(count, count.saturating_add(1));
        if others > rule.threshold {
            return;
        }
        let stable_ms = access.now.as_ms().saturating_sub(std::mem::replace(&mut self.last_moved, access.now).as_ms());
        // A new network is less suspicious for a principal that has used many, so the required stable period grows with their
        // number.
        if known > 0 && stable_ms >= rule.learning_ms.saturating_mul(known as u64) {
            evaluation.raise(rule.kind, self.alarm(rule.kind), |_| {
                format!(
                    "{} connected from {} in the new network {network}, after {} days without a new one. Networks that it used before: \
                     {known}. Other principals that have used this one: {others}",
                    access.leaf.actor,
                    access.address(),
                    stable_ms / DAY_MS
                )
            });
        }
    }

    /// Raises a finding if the count exceeds both the rule's threshold and the previous peak times the rule's factor. A new
    /// principal's peak is unreliable, so its threshold is multiplied by the factor too.
    fn check_baseline(&mut self, evaluation: &mut Evaluation<'_>, kind: RuleKind) {
        let access = evaluation.access;
        let rule = evaluation.rule(kind);
        let (baseline, what) = match kind {
            RuleKind::Volume => (&mut self.reads, "reads"),
            _ => (&mut self.first_reads, "first reads of a secret"),
        };
        let (count, peak) = baseline.add(access.now, rule.window_ms);
        let is_learning = self.is_learning(rule, access.now);
        let floor = if is_learning { rule.threshold.saturating_mul(rule.factor) } else { rule.threshold };
        let limit = floor.max(peak.saturating_mul(rule.factor));
        if count > limit {
            evaluation.raise(kind, self.alarm(kind), |rule| {
                let who = access.leaf.actor;
                let window = single_unit(rule.window_ms);
                let from = access.address();
                let note = if is_learning { " while it is new" } else { "" };
                format!(
                    "{who} made {count} {what} within {window}, the last in {} from {from}; its previous peak is {peak}, and its threshold \
                     is {limit}{note}",
                    access.leaf.environment
                )
            });
        }
    }

    fn check_hour(&mut self, evaluation: &mut Evaluation<'_>) {
        let access = evaluation.access;
        let rule = evaluation.rule(RuleKind::UnusualHours);
        if !self.hours.observe(access.now) || self.is_learning(rule, access.now) {
            return;
        }
        let count = self.unusual_reads.add(access.now, rule.window_ms);
        let hours = self.hours;
        if count > rule.threshold {
            evaluation.raise(rule.kind, self.alarm(rule.kind), |rule| {
                format!(
                    "{} made {count} reads within {} in the hour from {:02}:00 UTC; its usual hours are {} UTC, and the threshold is {}",
                    access.leaf.actor,
                    single_unit(rule.window_ms),
                    hour_of(access.now),
                    hours.describe(),
                    rule.threshold
                )
            });
        }
    }

    fn is_learning(&self, rule: &Rule, now: Stamp) -> bool {
        now < self.first_seen.plus_ms(rule.learning_ms)
    }
}
