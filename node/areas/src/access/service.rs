//! The gRPC service `AccessInventory`: reads the records for a replay, and streams progress and entries.

use super::baseline::{ALL_QUERIES, PastState};
use super::query::{Query, When};
use super::records::{self, SelectedRecords};
use super::replay::Replay;
use super::selection::{SecretsAtPath, Selection, is_setting};
use bytes::Bytes;
use futures::SinkExt;
use futures::channel::mpsc;
use node_core::archive::Baseline;
use node_core::status::Refused;
use node_domain::ids::{PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State};
use node_services::api::audit::coverage::{self, SearchDepth};
use node_services::api::audit::{check_response_allowed, offload_read};
use node_services::api::people;
use node_services::request::{Call, Caller, Committed, Reply, ServiceContext, served};
use proto::v1;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;

/// Maximum concurrent queries per node, separately for the present and the past. Others wait. Each uses a core.
const RUNNING_MAX: usize = 2;
/// Messages that wait for a slow client.
const QUEUE_MAX: usize = 16;
/// The query is aborted if its client reads nothing for this long.
const STALL_MAX: Duration = Duration::from_secs(60);
/// Margin around the queried time. The records of one command are stamped one microsecond apart, so they may extend up to this
/// far past it.
const DECISION_MS: u64 = 100;

type Responses = mpsc::Receiver<Reply<v1::ListAccessResponse>>;

#[derive(Clone)]
pub(super) struct AccessService {
    pub(super) services: Arc<ServiceContext>,
    present_permits: Arc<Semaphore>,
    past_permits: Arc<Semaphore>,
}

served! {
    access_inventory_server::AccessInventory for AccessService
    streams {
        list(v1::ListAccessRequest) -> ListStream = Responses;
    }
}

impl AccessService {
    pub(super) fn new(services: Arc<ServiceContext>) -> AccessService {
        AccessService {
            services,
            present_permits: Arc::new(Semaphore::new(RUNNING_MAX)),
            past_permits: Arc::new(Semaphore::new(RUNNING_MAX)),
        }
    }

    async fn list(&self, call: Call<v1::ListAccessRequest>) -> Reply<Responses> {
        let (caller, message) = self.services.receive(call, Operation::AuditAccess);
        let parsed =
            Query::parse(&message).and_then(|query| Ok((query, self.services.streams.open(&self.services.view(), &caller)?)));
        let command = parsed.as_ref().map_err(Clone::clone).map(|(query, _)| {
            let subject = query.target.as_ref().map(|target| format!("{}:{}", target.environment, target.path));
            Command::Audit { operation: Operation::AuditAccess, subject: subject.unwrap_or_default() }
        });
        let committed = self.services.submit(&caller, &message, command).await?;
        let (mut query, stream_guard) = parsed?;
        let span = query.span(committed.view.state.stamp())?;
        if let Some(target) = &query.target
            && (query.when == When::Now || !committed.view.state.keys().was_deleted(&target.environment))
        {
            committed.view.state.environment(&target.environment)?;
        }
        let mut duplicates = Vec::new();
        let mut unresolved = None;
        if !message.name.is_empty() {
            match people::resolve_logins(&self.services, &caller, &committed.view.state, &message.name, SearchDepth::Disk).await {
                Ok(logins) => {
                    duplicates = people::duplicate_gaps(&committed.view.state, &logins);
                    query.add_person(&committed.view.state, logins);
                }
                Err(why) => unresolved = Some(why),
            }
        }
        let permits = if query.when == When::Now { self.present_permits.clone() } else { self.past_permits.clone() };
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        let mut task = QueryTask {
            services: self.services.clone(),
            caller,
            committed,
            query,
            span,
            duplicates,
            unresolved,
            baseline_seq: 0,
            sender,
        };
        tokio::spawn(async move {
            let _held = (stream_guard, permits.acquire_owned().await);
            if let Err(refused) = task.run().await {
                // A new sender always has capacity for one message.
                let _ = task.sender.clone().try_send(Err(refused));
            }
        });
        Ok(receiver)
    }
}

struct QueryTask {
    services: Arc<ServiceContext>,
    caller: Caller,
    committed: Committed,
    query: Query,
    span: RangeInclusive<Stamp>,
    /// One coverage gap for each unlinked login that probably belongs to the queried person.
    duplicates: Vec<v1::CoverageGap>,
    /// The error from resolving the queried name to a person. It is deferred, because the name may belong to a group or a deleted
    /// identity.
    unresolved: Option<Rejection>,
    /// The last record included in the baseline (the saved state at which the replay starts), or 0 without a baseline.
    baseline_seq: u64,
    sender: mpsc::Sender<Reply<v1::ListAccessResponse>>,
}

impl QueryTask {
    async fn run(&mut self) -> Reply<()> {
        let from_ms = self.span.start().as_ms();
        let to_ms = self.span.end().as_ms();
        let first = self.services.archive.first_seq();
        let (replay, mut covered) = if self.query.when == When::Now {
            (
                self.new_replay(self.committed.view.state.clone()),
                v1::Coverage { complete: true, from_ms, to_ms, ..Default::default() },
            )
        } else if first > 1 {
            let text = format!(
                "past access is unknown, because the records do not reach back to the creation of the cluster: this node has none before record {first}"
            );
            let gaps = vec![v1::CoverageGap { kind: v1::GapKind::Missing.to_string(), from_ms, to_ms, seq: first, text }];
            return self.send_summary(v1::Coverage { from_ms, to_ms, gaps, ..Default::default() }, 0).await;
        } else {
            (self.replay().await?, coverage::for_period(&self.services, from_ms, to_ms, SearchDepth::Archive).await?)
        };
        self.duplicates.drain(..).for_each(|gap| coverage::add_gap(&mut covered, gap));
        let (entries, covered) = offload_read(move || Ok((replay.finish(&mut covered), covered))).await?;
        let count = entries.len() as u64;
        if let Some(why) = self.unresolved.take().filter(|_| count == 0) {
            let query = self.query.clone();
            let view = self.committed.view.clone();
            if !offload_read(move || Ok(query.is_name_listed(&view.state))).await? {
                return Err(why.into());
            }
        }
        for entry in entries {
            let entry = v1::AccessEntry { last_active_at_ms: self.last_active_ms(&entry), ..entry };
            self.send(v1::ListAccessResponse { entry: Some(entry), ..Default::default() }).await?;
        }
        self.send_summary(covered, count).await
    }

    /// A replay skips most requests, so only the present state knows the last activity.
    fn last_active_ms(&self, entry: &v1::AccessEntry) -> u64 {
        let is_login = matches!(entry.kind(), Some(v1::AccessKind::User | v1::AccessKind::Machine | v1::AccessKind::Entity));
        let login = PrincipalName::parse(&entry.name).ok().filter(|_| is_login && self.query.wants_activity);
        login.and_then(|login| self.committed.view.state.last_activity(&login)).map_or(0, Stamp::as_ms)
    }

    fn new_replay(&self, start: State) -> Replay {
        Replay::new(self.query.clone(), self.span.clone(), start, &self.committed.view.state)
    }

    async fn replay(&mut self) -> Reply<Replay> {
        // A baseline may end between the records of one command. The margin ensures that the rest are replayed before the queried
        // time.
        let before = Stamp(self.span.start().0.saturating_sub(DECISION_MS * 1000));
        let baseline = if self.query.is_full_replay { None } else { self.services.archive.baseline_before(before).await };
        self.baseline_seq = baseline.as_ref().map_or(0, |baseline| baseline.id.record);
        let baseline = baseline.map(Arc::new);
        let range = self.baseline_seq + 1..self.end_seq().await?;
        let mut secrets = SecretsAtPath::new(self.query.target.clone(), &self.committed.view.state);
        let mut total = 0;
        // The first pass finds every secret that has had the path. If it finds a new one, a second pass replays its records too.
        loop {
            let mut pass = self.load(baseline.clone(), secrets).await?;
            let searched = pass.secrets.widen(&pass.replayed);
            let mut selected = SelectedRecords::new(&self.services, Arc::new(searched), range.clone()).await?;
            total += selected.remaining();
            loop {
                self.send_progress(total - selected.remaining(), total).await?;
                let Some(leaves) = selected.next().await? else { break };
                pass = pass.fold(leaves).await?;
            }
            if pass.has_all_secrets() {
                return Ok(pass.replay);
            }
            secrets = pass.secrets;
        }
    }

    /// Starts a pass at the baseline.
    async fn load(&mut self, baseline: Option<Arc<Baseline>>, mut secrets: SecretsAtPath) -> Reply<Pass> {
        let cluster = *self.committed.view.state.cluster();
        let (past, secrets) = offload_read(move || {
            let past = PastState::load(cluster, baseline.as_deref(), |environment, secret| {
                secrets.observe(environment.as_str(), secret.path.as_str(), secret.id.0);
                secrets.ids.contains(&secret.id.0) || is_setting(environment.as_str(), secret.path.as_str())
            });
            Ok((past, secrets))
        })
        .await?;
        let PastState { state, errors } = past.map_err(|error| Refused::fault("read the access baseline", &error))?;
        let mut replay = self.new_replay(state);
        if let Some((_, text)) = errors.into_iter().find(|(secret, _)| *secret == ALL_QUERIES || secrets.ids.contains(secret)) {
            replay.add_gap(v1::GapKind::Replay, text);
        }
        Ok(Pass {
            replay,
            replayed: Selection::new(&secrets.ids),
            initial_count: secrets.ids.len(),
            secrets,
            until: self.until(),
        })
    }

    /// Returns the time after which records cannot affect the result.
    fn until(&self) -> Stamp {
        self.span.end().plus_ms(DECISION_MS)
    }

    /// Returns the exclusive end of the range of records to replay.
    async fn end_seq(&mut self) -> Reply<u64> {
        let index = self.services.index.clone();
        let until = self.until();
        let on_disk = offload_read(move || index.first_since(until.0)).await?;
        let view = self.services.view();
        let archive = &view.state.areas().archive;
        let segment = archive.after(archive.last_before(until)).next();
        Ok(segment.map_or(on_disk, |segment| on_disk.min(segment.last.0 + 1)))
    }

    async fn send_progress(&mut self, done: u64, total: u64) -> Reply<()> {
        self.send(v1::ListAccessResponse { progress: Some(v1::AccessReplayProgress { done, total }), ..Default::default() }).await
    }

    async fn send_summary(&mut self, coverage: v1::Coverage, entries: u64) -> Reply<()> {
        let summary =
            v1::AccessSummary { coverage: Some(coverage), entries, index: self.committed.index, baseline_seq: self.baseline_seq };
        self.send(v1::ListAccessResponse { summary: Some(summary), ..Default::default() }).await
    }

    /// Sends one message. Fails, which aborts the query, if the client has disconnected, stalled or lost its permission.
    async fn send(&mut self, response: v1::ListAccessResponse) -> Reply<()> {
        check_response_allowed(&self.services, &self.caller)?;
        let sent = tokio::time::timeout(STALL_MAX, self.sender.send(Ok(response))).await;
        sent.ok().and_then(Result::ok).ok_or_else(|| Refused::unavailable("the client stopped reading the answer"))
    }
}

/// One pass over the records after the baseline.
struct Pass {
    replay: Replay,
    replayed: Selection,
    /// The number of ids in `secrets` when the pass started. If it grows, another pass is needed.
    initial_count: usize,
    secrets: SecretsAtPath,
    until: Stamp,
}

impl Pass {
    fn has_all_secrets(&self) -> bool {
        self.secrets.ids.len() == self.initial_count
    }

    async fn fold(mut self, leaves: Vec<Bytes>) -> Reply<Pass> {
        let work = move || -> Reply<Pass> {
            let counter = metrics::counter!("holdfast_access_replayed_records_total");
            for leaf in &leaves {
                let leaf = records::decode_leaf(leaf)?;
                let event = records::decode_event(&leaf)?;
                if leaf.stamp_us <= self.until.0 {
                    self.secrets.observe_record(&leaf, &event);
                }
                if self.has_all_secrets() && self.replayed.contains(&leaf) {
                    self.replay.fold(&leaf, event);
                    counter.increment(1);
                }
            }
            Ok(self)
        };
        raft::offload(work).await.map_err(|error| Refused::fault("replay the journal", &error))?
    }
}
