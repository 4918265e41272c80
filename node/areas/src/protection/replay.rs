//! Runs a detector over past records, from this node's disk and from the archive. It raises no alerts and imposes no measures.

use super::follower::{PASS_RECORDS, observe_local};
use super::rules::parse_change;
use super::service::{DetectionService, ReplayEvents, action_names, protection};
use futures::SinkExt;
use futures::channel::mpsc;
use node_core::archive::Reader;
use node_core::status::Refused;
use node_domain::areas::protection::{BASELINE_MS, Finding, ProtectionCommand, REPLAY_PATH, Rule, RuleKind};
use node_domain::detection::Detector;
use node_domain::ids::{Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::{Rejection, State};
use node_services::api::audit::coverage::{self, SearchDepth};
use node_services::request::{Call, Caller, Reply, ServiceContext};
use proto::v1;
use std::ops::Range;
use std::sync::Arc;

/// Maximum concurrent replays per node. Each uses a core and the memory of a detector.
pub(super) const REPLAYS_MAX: usize = 2;
/// Events that wait for a slow client.
const QUEUE_MAX: usize = 64;

struct Replay {
    services: Arc<ServiceContext>,
    caller: Caller,
    /// In the order of [`RuleKind::ALL`].
    rules: Vec<Rule>,
    /// Only findings in this period are returned.
    period: Range<Stamp>,
    sender: mpsc::Sender<Reply<v1::ReplayDetectionEvent>>,
}

impl DetectionService {
    pub(super) async fn replay(&self, call: Call<v1::ReplayDetectionRequest>) -> Reply<ReplayEvents> {
        let (caller, message) = self.services.receive(call, Operation::DetectionReplay);
        let command = rules(&self.services.view().state, &message).map(|_| protection(ProtectionCommand::Replay));
        let committed = self.services.submit(&caller, &message, command).await?;
        let busy = || Refused::resource_exhausted(format!("{REPLAYS_MAX} replays are running on this node: try again later"));
        let permit = self.replays.clone().try_acquire_owned().map_err(|_| busy())?;
        let state = &committed.view.state;
        let rules = rules(&committed.view.state, &message)?;
        let detector = Detector::for_replay(&state.areas().protection, &rules);
        let last = committed.index;
        let end = if message.to_ms == 0 { Stamp(u64::MAX) } else { Stamp(0).plus_ms(message.to_ms) };
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        let mut replay =
            Replay { services: self.services.clone(), caller, rules, period: Stamp(0).plus_ms(message.from_ms)..end, sender };
        tokio::spawn(async move {
            if let Err(refused) = replay.run(detector, last).await {
                let _ = replay.sender.send(Err(refused)).await;
            }
            drop(permit);
        });
        Ok(receiver)
    }
}

/// Returns the rules to replay: the stored ones, or, if the request names a rule, that rule with the requested changes and all
/// others disabled.
fn rules(state: &State, message: &v1::ReplayDetectionRequest) -> Result<Vec<Rule>, Rejection> {
    if message.to_ms > 0 && message.to_ms <= message.from_ms {
        return Err(Rejection::invalid("the end of a replay must be later than its start"));
    }
    let stored = RuleKind::ALL.iter().map(|kind| state.areas().protection.rule(*kind));
    let Some((kind, change)) = message.rule.as_ref().map(parse_change).transpose()? else { return Ok(stored.cloned().collect()) };
    if change.enabled == Some(false) {
        return Err(Rejection::invalid("the rule of a replay cannot be off"));
    }
    let changed = Rule { enabled: true, ..change.apply_to(state.areas().protection.rule(kind))? };
    Ok(stored.map(|rule| if rule.kind == kind { changed.clone() } else { Rule { enabled: false, ..rule.clone() } }).collect())
}

impl Replay {
    async fn run(&mut self, mut detector: Detector, newest: u64) -> Result<(), Refused> {
        let first = self.first_since(Stamp(self.period.start.0.saturating_sub(BASELINE_MS * 1000)), false).await?;
        let last = self.first_since(self.period.end, true).await?.saturating_sub(1).min(newest);
        let mut next = first;
        let mut archive = Reader::new(self.services.archive.clone());
        let mut progress = v1::DetectionReplayProgress { records_total: (last + 1).saturating_sub(first), ..Default::default() };
        let covered =
            coverage::for_period(&self.services, self.period.start.as_ms(), self.period.end.as_ms(), SearchDepth::Archive)
                .await?;
        while !progress.done {
            self.check_allowed()?;
            let mut archived = Vec::new();
            let mut pin = Some(self.services.journal_pins.pin().await);
            if next <= last && next < self.services.journal.first_seq() {
                drop(pin.take());
                archived = archive.read_around(next).await.map_err(|why| Refused::RetryLater(why.to_string()))?;
            } else {
                archive.release();
            }
            let engine = self.services.engine.clone();
            let from = next;
            let until = last.min(next + PASS_RECORDS);
            let pass = raft::offload(move || {
                let mut next = from;
                let mut findings = Vec::new();
                let mut first_at = None;
                for record in archived.iter().filter(|record| (from..=last).contains(&record.seq)) {
                    first_at = first_at.or(detector.observe_bytes(&record.leaf, &mut findings));
                    next = record.seq + 1;
                }
                if archived.is_empty() {
                    first_at = observe_local(&engine, &mut detector, &mut next, until, &mut findings)?;
                }
                Ok::<_, String>((detector, next, findings, first_at))
            });
            let passed = pass.await.map_err(|error| Refused::fault("replay the journal", &error))?;
            drop(pin);
            let (findings, first_at);
            (detector, next, findings, first_at) = passed.map_err(|why| Refused::fault("read the journal", &why))?;
            if next == from && next <= last {
                return Err(Refused::unavailable(format!("this node's journal does not have record {next}: ask another node")));
            }
            if progress.first_at_ms == 0 {
                progress.first_at_ms = first_at.map_or(0, Stamp::as_ms);
            }
            progress.records = next - first;
            progress.done = next > last;
            let gaps: Vec<String> = covered.gaps.iter().filter(|_| progress.done).map(|gap| gap.text.clone()).collect();
            if !self.send(findings, progress, gaps).await {
                break;
            }
        }
        Ok(())
    }

    /// Returns the first record at or after a time. The archive resolves only to segment boundaries: `rounds_up` takes the later
    /// one.
    async fn first_since(&self, since: Stamp, rounds_up: bool) -> Result<u64, Refused> {
        let index = self.services.index.clone();
        let found = raft::offload(move || index.first_since(since.0)).await;
        let found = found.map_err(|error| Refused::fault("search the journal", &error))?;
        let mut first = found.map_err(|error| Refused::fault("search the journal", &error))?;
        if first > self.services.journal.first_seq() {
            return Ok(first);
        }
        let view = self.services.view();
        let mut later_boundary = first;
        let archive = &view.state.areas().archive;
        while let Some(segment) = archive.segment_of(Revision(first.saturating_sub(1))).filter(|segment| segment.stamp >= since) {
            later_boundary = first;
            first = segment.first.0;
        }
        Ok(if rounds_up { later_boundary } else { first.max(self.services.archive.first_seq()) })
    }

    /// A replay can take long, and the caller may lose the permission meanwhile.
    fn check_allowed(&self) -> Result<(), Refused> {
        let view = self.services.view();
        let access = self.caller.access(&view, self.caller.token_for_reply(&view)?);
        Ok(view.state.authorize(&access, Capability::Audit, None, REPLAY_PATH).map(drop)?)
    }

    /// Returns whether the client is still there.
    async fn send(&mut self, mut findings: Vec<Finding>, progress: v1::DetectionReplayProgress, gaps: Vec<String>) -> bool {
        findings.retain(|finding| self.period.contains(&finding.at));
        for Finding { rule, record, at, subject, text, .. } in findings {
            let actions = action_names(&self.rules[rule as usize].actions);
            let finding =
                v1::DetectionFinding { rule: rule.word().to_owned(), record, at_ms: at.as_ms(), subject, text, actions };
            if self.sender.send(Ok(v1::ReplayDetectionEvent { finding: Some(finding), ..Default::default() })).await.is_err() {
                return false;
            }
        }
        self.sender.send(Ok(v1::ReplayDetectionEvent { finding: None, progress: Some(progress), gaps })).await.is_ok()
    }
}
