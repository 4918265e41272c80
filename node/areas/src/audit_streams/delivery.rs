//! The leader's delivery task for each audit stream. It reads committed records, so no request ever waits for it.
//!
//! A round sends records for a few seconds, confirms their receipt, and saves the cursor in the Raft log. After an error, the
//! task resumes from the last confirmed record. A new leader resumes from the saved cursor. So a receiver may see duplicates, but
//! never a gap.

use super::receiver::Receiver;
use crate::feature::FeatureContext;
use node_domain::Command;
use node_domain::areas::AreaSystemCommand;
use node_domain::areas::audit_streams::{AuditStreamsSystemCommand, Stream};
use node_domain::command::SystemCommand;
use node_domain::ids::Revision;
use node_services::api::audit::Feed;
use node_services::request::ServiceContext;
use node_services::tasks::change_watcher::ChangeWatcher;
use proto_time::Backoff;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

/// How often tasks are started and stopped.
const SUPERVISE_PERIOD: Duration = Duration::from_millis(250);
/// How long a stream that has caught up collects new records.
const POLL_PERIOD: Duration = Duration::from_millis(200);
const ROUND: Duration = Duration::from_secs(5);
const RETRY: Backoff = Backoff::from_millis(500, 15_000);
/// Consecutive failures that are tolerated without an audit record. A failure record must itself be delivered, so a receiver that
/// drops every other connection would otherwise keep an idle cluster writing.
const FAILURES_UNRECORDED: u32 = 2;
/// Maximum errors that one leader records about one outage.
const ERRORS_RECORDED_MAX: u32 = 3;
const SUBMIT_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs one task for each version of a stream, while this node leads.
pub(super) async fn supervise(FeatureContext { services, replica, .. }: FeatureContext) {
    let mut tasks = JoinSet::new();
    let mut running = BTreeMap::<Revision, AbortHandle>::new();
    let mut changes = ChangeWatcher::new(&services, &replica);
    loop {
        sleep(SUPERVISE_PERIOD).await;
        let view = services.view();
        let is_leader = replica.is_leader();
        let wanted: Vec<&Stream> = view.state.areas().audit_streams.all().filter(|_| is_leader).collect();
        running.retain(|version, task| {
            let is_wanted = wanted.iter().any(|stream| stream.version == *version);
            if !is_wanted {
                task.abort();
            }
            is_wanted && !task.is_finished()
        });
        while tasks.try_join_next().is_some() {}
        for stream in wanted {
            running.entry(stream.version).or_insert_with(|| tasks.spawn(Delivery::new(services.clone(), stream.clone()).run()));
        }
        drop(view);
        if running.is_empty() {
            changes.next().await;
        }
    }
}

struct Delivery {
    services: Arc<ServiceContext>,
    stream: Stream,
    /// The receiver has all records up to this one.
    confirmed: u64,
    failures: u32,
    errors_recorded: u32,
}

impl Delivery {
    fn new(services: Arc<ServiceContext>, stream: Stream) -> Delivery {
        Delivery { services, confirmed: stream.delivered.0, stream, failures: 0, errors_recorded: 0 }
    }

    async fn run(mut self) {
        loop {
            let Err(error) = self.deliver().await;
            self.save_cursor().await;
            self.failures = self.failures.saturating_add(1);
            if self.failures > FAILURES_UNRECORDED {
                self.record_failure(error).await;
            }
            sleep(RETRY.delay(self.failures - 1)).await;
        }
    }

    async fn deliver(&mut self) -> Result<Infallible, String> {
        let mut receiver = Receiver::new(&self.services, &self.stream)?;
        let mut feed = Feed::new(self.services.clone());
        loop {
            while self.newest() <= self.confirmed {
                sleep(POLL_PERIOD).await;
            }
            self.round(&mut feed, &mut receiver).await?;
            self.save_cursor().await;
        }
    }

    async fn round(&mut self, feed: &mut Feed, receiver: &mut Receiver) -> Result<(), String> {
        let began = Instant::now();
        let mut sent = self.confirmed;
        while began.elapsed() < ROUND {
            let newest = self.newest();
            if sent < newest {
                self.check_available(sent + 1)?;
                let records =
                    feed.read(sent + 1, self.services.barrier.cluster()).await.map_err(|refused| refused.to_string())?;
                if let Some(last) = records.last() {
                    let is_confirmed = receiver.send(&records).await?;
                    let kind = self.stream.destination.kind.word();
                    ::metrics::counter!("holdfast_audit_stream_records_total", "kind" => kind).increment(records.len() as u64);
                    sent = last.seq;
                    if is_confirmed {
                        self.confirm(sent);
                    }
                    if sent < newest {
                        continue;
                    }
                }
            }
            sleep(POLL_PERIOD).await;
        }
        receiver.confirm().await?;
        self.confirm(sent);
        Ok(())
    }

    fn newest(&self) -> u64 {
        self.services.view().state.revision().0
    }

    fn confirm(&mut self, through: u64) {
        self.confirmed = through;
        self.failures = 0;
        self.errors_recorded = 0;
    }

    /// Fails if record `next` precedes this node's journal. Skipping records is left to the operator.
    fn check_available(&self, next: u64) -> Result<(), String> {
        let first = self.services.archive.first_seq();
        if next >= first {
            return Ok(());
        }
        Err(format!(
            "the leader does not have record {next} yet, as its journal starts at {first}. If the earlier records are lost, write the \
             stream again with --from-seq {first}"
        ))
    }

    async fn save_cursor(&self) {
        let view = self.services.view();
        let through = Revision(self.confirmed);
        let streams = &view.state.areas().audit_streams;
        let current = streams.get(self.stream.name.as_str()).filter(|current| current.version == self.stream.version);
        if current.is_some_and(|current| streams.pending(current, through) > 0) {
            self.submit(AuditStreamsSystemCommand::Delivered {
                name: self.stream.name.clone(),
                version: self.stream.version,
                through,
            })
            .await;
        }
    }

    async fn record_failure(&mut self, error: String) {
        let view = self.services.view();
        let Some(current) = view.state.areas().audit_streams.get(self.stream.name.as_str()) else { return };
        let is_new =
            current.failure.as_ref().is_none_or(|recorded| recorded.error != error && self.errors_recorded < ERRORS_RECORDED_MAX);
        if is_new && current.version == self.stream.version {
            self.errors_recorded += 1;
            tracing::warn!(stream = %current.name, error, "an audit stream cannot deliver; it will be retried");
            self.submit(AuditStreamsSystemCommand::Failed { name: current.name.clone(), version: current.version, error }).await;
        }
    }

    /// Commits the stream's cursor or failure. Errors are only logged, because the next round or the next leader reports the
    /// state again.
    async fn submit(&self, report: AuditStreamsSystemCommand) {
        let command = Command::System(Box::new(SystemCommand::Area(AreaSystemCommand::AuditStreams(report))));
        if let Err(lost) = self.services.submit_local("audit-streams", command, SUBMIT_TIMEOUT).await {
            tracing::debug!(stream = %self.stream.name, %lost, "the state of an audit stream was not saved");
        }
    }
}
