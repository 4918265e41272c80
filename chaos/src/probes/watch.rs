//! Watches the workload's secrets on one node, and resumes the watch there after every failure.
//!
//! The events must be exactly the journal's changes. They must also be timely: a node that cannot deliver an acknowledged change has
//! to end the stream or send a heartbeat with `cut_off`.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use chaos_history::{ChangeLog, CheckResult, WatchLog};
use futures::StreamExt;
use proto_client::{Client, v1};
use tonic::Code;

use super::{PROBE_INTERVAL, declare, readiness::ReadinessProbe};
use crate::nemesis::FaultContext;

const TIMELY: &str = "a watcher learns of each change within 20 s, or is told that it is cut off";
/// A node sends a heartbeat every 10 s, and first waits up to 5 s for a majority. The rest is a margin for a busy machine.
const DELAY_MS_MAX: u64 = 20_000;
const OPEN_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) struct WatchProbe {
    context: Arc<FaultContext>,
    client: Client,
    changes: Arc<Mutex<ChangeLog>>,
    /// `None` until the node has said where a new watch starts.
    log: Option<WatchLog>,
    forks_applied: usize,
}

impl WatchProbe {
    pub(super) fn new(context: &Arc<FaultContext>, client: &Client, changes: &Arc<Mutex<ChangeLog>>) -> WatchProbe {
        declare(context, WatchLog::INVARIANT, "changes");
        declare(context, TIMELY, "changes");
        WatchProbe { context: context.clone(), client: client.clone(), changes: changes.clone(), log: None, forks_applied: 0 }
    }

    /// Never returns.
    pub(super) async fn run(&mut self, node: &ReadinessProbe) {
        loop {
            if let Some(epoch) = self.context.recorder.epoch() {
                self.apply_forks().await;
                self.follow(node, epoch).await;
            }
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    }

    pub(super) fn compare_with_journal(&mut self, node: &ReadinessProbe) {
        if let Some(log) = &mut self.log {
            self.context.results.add(log.check(&self.changes.lock().unwrap_or_else(PoisonError::into_inner), &node.name()));
        }
    }

    async fn apply_forks(&mut self) {
        let forks = self.context.forks.lock().await;
        if let Some(log) = &mut self.log {
            forks[self.forks_applied..].iter().for_each(|fork| log.truncate(fork.record));
        }
        self.forks_applied = forks.len();
    }

    /// Opens a stream and follows it until it ends. It is also abandoned when all disks or a whole region fail, because the cluster
    /// may forget what it sends then.
    async fn follow(&mut self, node: &ReadinessProbe, epoch: u64) {
        let environment = self.context.secrets.environment.clone();
        let after_index = self.log.as_ref().map_or(0, WatchLog::reached);
        let request = v1::WatchRequest { environment, prefix: self.context.secrets.prefix.clone(), after_index };
        let mut events = match self.client.with_timeout(OPEN_TIMEOUT).secrets().watch(request).await {
            Ok(events) => events,
            Err(error) => {
                // A node that started from a snapshot says that it cannot resume. The next watch starts at the present.
                self.log = self.log.take().filter(|_| error.code != Code::OutOfRange);
                return;
            }
        };
        let mut expectations = Expectations::default();
        let mut ticks = tokio::time::interval(PROBE_INTERVAL);
        loop {
            let event = tokio::select! {
                event = events.next() => Some(event),
                _ = ticks.tick() => None,
            };
            match event {
                _ if self.context.recorder.epoch() != Some(epoch) => return,
                Some(Some(Ok(event))) => self.add_event(&event, &mut expectations),
                Some(_) => return,
                None => {
                    self.check_timeliness(node, &mut expectations);
                    self.compare_with_journal(node);
                }
            }
        }
    }

    fn add_event(&mut self, event: &v1::WatchEvent, expectations: &mut Expectations) {
        let is_change = matches!(event.change(), Some(v1::WatchChange::Put | v1::WatchChange::Delete));
        self.log.get_or_insert_with(|| WatchLog::new(event.index)).add(event.index, is_change);
        if event.progress {
            expectations.is_cut_off = event.cut_off;
        }
    }

    fn check_timeliness(&self, node: &ReadinessProbe, expectations: &mut Expectations) {
        let Some(log) = &self.log else { return };
        let now_ms = self.context.recorder.now_ms();
        expectations.add(now_ms, self.context.recorder.last_acknowledged_change());
        let examined = expectations.settle(log.reached(), node.responsive_since());
        let violation = expectations.take_overdue(now_ms).map(|record| {
            format!(
                "silent watch: the change at record {record} was acknowledged {} s ago. {} responds to health checks, but its watch \
                 is still at record {}, and has neither ended nor sent a heartbeat with the flag `cut_off`",
                DELAY_MS_MAX / 1_000,
                node.name(),
                log.reached()
            )
        });
        self.context
            .results
            .add_excusable(CheckResult::new(TIMELY, examined + violation.iter().len(), "changes").with_violations(violation));
    }
}

/// A sample of acknowledged changes that one stream has yet to deliver.
#[derive(Debug, Default)]
struct Expectations {
    /// Oldest first.
    changes: VecDeque<AcknowledgedChange>,
    last_record: u64,
    /// Whether the last heartbeat said that the node is cut off.
    is_cut_off: bool,
}

#[derive(Debug)]
struct AcknowledgedChange {
    record: u64,
    at_ms: u64,
}

impl Expectations {
    fn add(&mut self, now_ms: u64, record: u64) {
        if std::mem::replace(&mut self.last_record, record) != record {
            self.changes.push_back(AcknowledgedChange { record, at_ms: now_ms });
        }
    }

    /// Removes the changes that were delivered or reported as cut off, and returns their number. Nothing is expected of a node for
    /// the time in which the client could not reach it.
    fn settle(&mut self, reached: u64, responsive_since: Option<u64>) -> usize {
        self.changes.retain(|change| responsive_since.is_some_and(|since| since <= change.at_ms));
        let before = self.changes.len();
        self.changes.retain(|change| change.record > reached && !self.is_cut_off);
        before - self.changes.len()
    }

    /// The record of the oldest change, if it has waited too long.
    fn take_overdue(&mut self, now_ms: u64) -> Option<u64> {
        let record = self.changes.front().filter(|change| change.at_ms + DELAY_MS_MAX < now_ms)?.record;
        self.changes.clear();
        Some(record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Record 7 is acknowledged after one second. Returns the overdue record half a minute later.
    fn overdue(reached: u64, is_cut_off: bool, responsive_since: Option<u64>) -> Option<u64> {
        let mut expectations = Expectations { is_cut_off, ..Expectations::default() };
        expectations.add(1_000, 7);
        expectations.settle(reached, responsive_since);
        assert_eq!(expectations.take_overdue(20_000), None);
        expectations.take_overdue(31_000)
    }

    #[test]
    fn a_reachable_node_that_neither_delivers_a_change_nor_warns_is_a_violation() {
        assert_eq!(overdue(6, false, Some(0)), Some(7));
    }

    #[test]
    fn a_delivery_a_warning_or_an_unreachable_node_is_no_violation() {
        assert_eq!(overdue(7, false, Some(0)), None);
        assert_eq!(overdue(6, true, Some(0)), None);
        assert_eq!(overdue(6, false, None), None);
        assert_eq!(overdue(6, false, Some(25_000)), None);
    }
}
