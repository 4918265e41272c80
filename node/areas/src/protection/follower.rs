//! The leader feeds new journal records to the detector, and reports its findings. No request waits for this.
//!
//! Baselines are kept in memory only. A new leader rebuilds them from the journal, and reports recent findings that the previous
//! leader did not record.

use crate::feature::FeatureContext;
use node_core::engine::{Engine, View};
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::protection::{Finding, ProtectionSystemCommand, RuleKind};
use node_domain::detection::Detector;
use node_domain::ids::Stamp;
use node_services::periodic::submit;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const PERIOD: Duration = Duration::from_secs(1);
/// A new leader learns from this many of the newest records.
const WARM_UP_RECORDS: u64 = 5_000_000;
/// Findings that are already older than this when the detector starts are not reported.
const REPORT_AGE_MS_MAX: u64 = 15 * 60 * 1000;
/// The learning period of a detector that starts mid-journal, to which every busy service looks new. `Volume` and `NewSecrets`
/// findings in this period are dropped.
const LEARNING_MS: u64 = 60 * 60 * 1000;
/// Approximate number of records read before the findings are reported.
pub(super) const PASS_RECORDS: u64 = 50_000;

struct JournalFollower {
    detector: Detector,
    /// The next record to read.
    next: u64,
    /// Findings at or before this record or this time are not reported.
    cutoff: (u64, Stamp),
    /// The end of the learning period (see `LEARNING_MS`), or `None` until the first record has been read.
    learning_until: Option<Stamp>,
    pending: VecDeque<Finding>,
}

pub(super) async fn follow_journal(FeatureContext { services, replica, clock, .. }: FeatureContext) {
    let engine = services.engine.clone();
    let mut follower = None::<JournalFollower>;
    loop {
        let view = engine.view();
        let mut is_behind = false;
        if replica.is_leader() && Detector::is_needed(&view.state.areas().protection) {
            let now = clock.log_time(&view.state);
            let previous = follower.take().and_then(|current| current.reconfigure(&view));
            follower =
                run_pass(&engine, previous.unwrap_or_else(|| JournalFollower::new(&engine, &view, now)), view.state.revision().0)
                    .await;
        } else {
            follower = None;
        }
        let unread = follower.as_ref().map_or(0, |current| (view.state.revision().0 + 1).saturating_sub(current.next));
        drop(view);
        metrics::gauge!("holdfast_detection_lag_records").set(unread as f64);
        metrics::gauge!("holdfast_detection_memory_bytes")
            .set(follower.as_ref().map_or(0, |current| current.detector.memory_bytes()) as f64);
        if let Some(current) = &mut follower {
            is_behind = current.report(&engine).await && unread > 0 && engine.journal.head().next_seq > current.next;
        }
        if !is_behind {
            tokio::time::sleep(PERIOD).await;
        }
    }
}

/// One pass, off the threads that serve requests.
async fn run_pass(engine: &Arc<Engine>, mut follower: JournalFollower, last: u64) -> Option<JournalFollower> {
    if follower.next > last || !follower.pending.is_empty() {
        return Some(follower);
    }
    let engine = engine.clone();
    let pass = raft::offload(move || {
        let began = Instant::now();
        let first = follower.next;
        follower.read(&engine, last);
        metrics::counter!("holdfast_detection_records_total").increment(follower.next - first);
        metrics::counter!("holdfast_detection_busy_microseconds_total").increment(began.elapsed().as_micros() as u64);
        follower
    });
    pass.await.ok()
}

/// Feeds the records from `next` to `last` on this node's disk to the detector. Returns the time of the first.
pub(super) fn observe_local(
    engine: &Engine,
    detector: &mut Detector,
    next: &mut u64,
    last: u64,
    findings: &mut Vec<Finding>,
) -> Result<Option<Stamp>, String> {
    let mut first = None;
    while *next <= last {
        let Some(block) = engine.journal.block(*next).map_err(|error| error.to_string())? else { break };
        let skipped = (*next - block.first_seq) as usize;
        let wanted = (last + 1 - *next) as usize;
        for leaf in block.leaves.iter().skip(skipped).take(wanted) {
            first = first.or(detector.observe_bytes(leaf, findings));
            *next += 1;
        }
    }
    Ok(first)
}

impl JournalFollower {
    fn new(engine: &Engine, view: &View, now: Stamp) -> JournalFollower {
        let settings = &view.state.areas().protection;
        let next = view.state.revision().0.saturating_sub(WARM_UP_RECORDS).max(engine.journal.first_seq()).max(1);
        JournalFollower {
            detector: Detector::live(settings),
            next,
            cutoff: (settings.progress().configured, Stamp(now.0.saturating_sub(REPORT_AGE_MS_MAX * 1000))),
            learning_until: (next == 1).then_some(Stamp(0)),
            pending: VecDeque::new(),
        }
    }

    fn reconfigure(mut self, view: &View) -> Option<JournalFollower> {
        self.detector.reconfigure(&view.state.areas().protection).then_some(self)
    }

    fn read(&mut self, engine: &Engine, last: u64) {
        let mut findings = Vec::new();
        let until = last.min(self.next + PASS_RECORDS);
        match observe_local(engine, &mut self.detector, &mut self.next, until, &mut findings) {
            Ok(first) => self.learning_until = self.learning_until.or(first.map(|first| first.plus_ms(LEARNING_MS))),
            Err(why) if self.next < engine.journal.first_seq() => {
                tracing::warn!(why, from = self.next, "detection skips audit records that have left the disk");
                self.next = engine.journal.first_seq();
            }
            Err(why) => {
                // Waiting for a repair would leave the newest records unexamined too.
                tracing::warn!(why, from = self.next, to = until, "detection skips audit records that cannot be read");
                self.next = until + 1;
            }
        }
        let is_learning = |finding: &Finding| {
            matches!(finding.rule, RuleKind::Volume | RuleKind::NewSecrets)
                && self.learning_until.is_none_or(|until| finding.at < until)
        };
        findings.retain(|finding| finding.record > self.cutoff.0 && finding.at > self.cutoff.1 && !is_learning(finding));
        self.pending.extend(findings);
    }

    /// Returns whether every pending finding is recorded. A failed one is retried, and the state rejects duplicates.
    async fn report(&mut self, engine: &Engine) -> bool {
        while let Some(finding) = self.pending.front().cloned() {
            let rule = finding.rule.word();
            if engine.view().state.needs_report(&finding) {
                let report = if finding.counts_replicas && engine.view().state.has_typed_facts() {
                    ProtectionSystemCommand::ReportReplicas(Box::new(finding))
                } else {
                    ProtectionSystemCommand::Report(Box::new(finding))
                };
                if let Err(why) = submit(engine, "detection", AreaSystemCommand::Protection(report)).await {
                    tracing::warn!(why, rule, "a finding could not be recorded; it will be retried");
                    return false;
                }
                metrics::counter!("holdfast_detection_findings_total", "rule" => rule).increment(1);
            }
            self.pending.pop_front();
        }
        true
    }
}
