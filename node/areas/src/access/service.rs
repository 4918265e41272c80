//! The gRPC service `AccessInventory`: reads the records for a replay, and streams progress and entries.

use super::query::{Query, When};
use super::replay::Replay;
use super::selection::Selection;
use bytes::Bytes;
use futures::SinkExt;
use futures::channel::mpsc;
use node_core::archive::Reader;
use node_core::status::Refused;
use node_domain::ids::{Revision, Stamp};
use node_domain::operation::Operation;
use node_domain::{Command, Rejection, State};
use node_services::api::audit::coverage::{self, Reach};
use node_services::api::audit::{check_answer_allowed, offloaded, unreached};
use node_services::api::people;
use node_services::request::{Call, Caller, Done, Reply, ServiceContext, served};
use proto::v1;
use proto_record::codec::{self, Kind};
use proto_record::leaf::Leaf;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;
use storage::journal_index::Search;
use tokio::sync::Semaphore;

/// Answers that a node computes at once, of the present and of the past each. Others wait. Each takes a core.
const RUNNING_MAX: usize = 2;
/// Messages that wait for a slow client.
const QUEUE_MAX: usize = 16;
/// A client that reads nothing for this long loses its turn.
const STALL_MAX: Duration = Duration::from_secs(60);
/// Selected records between two reports of progress.
const PAGE_RECORDS: usize = 512;
/// How far the records of one decision can reach beyond the time in question: they are one microsecond apart.
const DECISION_MS: u64 = 100;

type Responses = mpsc::Receiver<Reply<v1::ListAccessResponse>>;

#[derive(Clone)]
pub(super) struct AccessService {
    pub(super) services: Arc<ServiceContext>,
    of_present: Arc<Semaphore>,
    of_past: Arc<Semaphore>,
}

served! {
    access_inventory_server::AccessInventory for AccessService {}
    streams {
        list(v1::ListAccessRequest) -> ListStream = Responses;
    }
}

impl AccessService {
    pub(super) fn new(services: Arc<ServiceContext>) -> AccessService {
        AccessService {
            services,
            of_present: Arc::new(Semaphore::new(RUNNING_MAX)),
            of_past: Arc::new(Semaphore::new(RUNNING_MAX)),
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
        let done = self.services.submit(&caller, &message, command).await?;
        let (mut query, open) = parsed?;
        let span = query.span(done.view.state.stamp())?;
        if let Some(target) = &query.target
            && (query.when == When::Now || !done.view.state.keys().was_deleted(&target.environment))
        {
            done.view.state.environment(&target.environment)?;
        }
        let (mut duplicates, mut unresolved) = (Vec::new(), None);
        if !message.name.is_empty() {
            match people::logins(&self.services, &caller, &done.view.state, &message.name, Reach::Disk).await {
                Ok(logins) => {
                    duplicates = people::duplicate_gaps(&done.view.state, &logins);
                    query.add_person(&done.view.state, logins);
                }
                Err(why) => unresolved = Some(why),
            }
        }
        let turns = if query.when == When::Now { self.of_present.clone() } else { self.of_past.clone() };
        let (sender, receiver) = mpsc::channel(QUEUE_MAX);
        let mut answer = Answer { services: self.services.clone(), caller, done, query, span, duplicates, unresolved, sender };
        tokio::spawn(async move {
            let _held = (open, turns.acquire_owned().await);
            if let Err(refused) = answer.run().await {
                // A new sender always has room for one message.
                let _ = answer.sender.clone().try_send(Err(refused));
            }
        });
        Ok(receiver)
    }
}

struct Answer {
    services: Arc<ServiceContext>,
    caller: Caller,
    done: Done,
    query: Query,
    span: RangeInclusive<Stamp>,
    /// The likely duplicates of the person who is asked about.
    duplicates: Vec<v1::CoverageGap>,
    /// Why the name is not a person's. It may still be that of a group, or of something that is gone.
    unresolved: Option<Rejection>,
    sender: mpsc::Sender<Reply<v1::ListAccessResponse>>,
}

impl Answer {
    async fn run(&mut self) -> Reply<()> {
        let (from_ms, to_ms, first) = (self.span.start().as_ms(), self.span.end().as_ms(), self.services.archive.first_seq());
        let (replay, mut covered) = if self.query.when == When::Now {
            (
                self.starting_at(self.done.view.state.clone()),
                v1::Coverage { complete: true, from_ms, to_ms, ..Default::default() },
            )
        } else if first > 1 {
            let text = format!(
                "past access is unknown, because the records do not reach back to the creation of the cluster: this node has none before record {first}"
            );
            let gaps = vec![v1::CoverageGap { kind: "missing".to_owned(), from_ms, to_ms, seq: first, text }];
            return self.send_summary(v1::Coverage { from_ms, to_ms, gaps, ..Default::default() }, 0).await;
        } else {
            (self.replay().await?, coverage::of_period(&self.services, from_ms, to_ms, Reach::Archive).await?)
        };
        self.duplicates.drain(..).for_each(|gap| coverage::add_gap(&mut covered, gap));
        let (entries, covered) = offloaded(move || Ok((replay.finish(&mut covered), covered))).await?;
        let count = entries.len() as u64;
        if let Some(why) = self.unresolved.take().filter(|_| count == 0) {
            let (query, view) = (self.query.clone(), self.done.view.clone());
            if !offloaded(move || Ok(query.is_name_listed(&view.state))).await? {
                return Err(why.into());
            }
        }
        for entry in entries {
            self.send(v1::ListAccessResponse { entry: Some(entry), ..Default::default() }).await?;
        }
        self.send_summary(covered, count).await
    }

    fn starting_at(&self, start: State) -> Replay {
        Replay::new(self.query.clone(), self.span.clone(), start, &self.done.view.state)
    }

    async fn replay(&mut self) -> Reply<Replay> {
        let (index, view, target) = (self.services.index.clone(), self.done.view.clone(), self.query.target.clone());
        let until = self.span.end().plus_ms(DECISION_MS);
        let (selection, mut search) = offloaded(move || {
            let (selection, end) = (Selection::new(&index, &view.state, target.as_ref())?, index.first_since(until.0)?);
            let search = Search::any_of(index, selection.0.clone(), 1..end, true);
            Ok((Arc::new(selection), search))
        })
        .await?;
        let archived = self.archived_until(search.held_from(), until);
        let (mut replay, total) =
            (self.starting_at(State::empty(*self.done.view.state.cluster())), archived + search.remaining());
        // The archive has no index.
        let (mut archive, mut next) = (Reader::new(self.services.archive.clone()), 1);
        while next <= archived {
            self.send_progress(next - 1, total).await?;
            let records = archive.around(next).await.map_err(|why| unreached(&why))?;
            let leaves: Vec<Bytes> =
                records.into_iter().filter(|one| (next..=archived).contains(&one.seq)).map(|one| one.leaf).collect();
            next += leaves.len() as u64;
            replay = fold(replay, selection.clone(), leaves).await?;
        }
        archive.leave();
        loop {
            self.send_progress(total - search.remaining(), total).await?;
            let found;
            (found, search) = offloaded(move || Ok((search.next(PAGE_RECORDS)?, search))).await?;
            let Some(found) = found else { return Ok(replay) };
            replay = fold(replay, selection.clone(), found.into_iter().map(|(_, leaf)| leaf).collect()).await?;
        }
    }

    /// The last archived record that has to be read.
    fn archived_until(&self, held_from: u64, until: Stamp) -> u64 {
        let (view, newest) = (self.services.view(), held_from.saturating_sub(1));
        let archive = &view.state.areas().archive;
        let mut segments =
            std::iter::successors(archive.holding(Revision(1)), |segment| archive.holding(Revision(segment.last.0 + 1)));
        segments.find(|segment| segment.stamp >= until).map_or(newest, |segment| segment.last.0.min(newest))
    }

    async fn send_progress(&mut self, done: u64, total: u64) -> Reply<()> {
        self.send(v1::ListAccessResponse { progress: Some(v1::AccessReplayProgress { done, total }), ..Default::default() }).await
    }

    async fn send_summary(&mut self, coverage: v1::Coverage, entries: u64) -> Reply<()> {
        let summary = v1::AccessSummary { coverage: Some(coverage), entries, index: self.done.index };
        self.send(v1::ListAccessResponse { summary: Some(summary), ..Default::default() }).await
    }

    /// Fails when the caller has gone or has lost the permission, which ends the work.
    async fn send(&mut self, response: v1::ListAccessResponse) -> Reply<()> {
        check_answer_allowed(&self.services, &self.caller)?;
        let sent = tokio::time::timeout(STALL_MAX, self.sender.send(Ok(response))).await;
        sent.ok().and_then(Result::ok).ok_or_else(|| Refused::unavailable("the client stopped reading the answer"))
    }
}

async fn fold(mut replay: Replay, selection: Arc<Selection>, leaves: Vec<Bytes>) -> Reply<Replay> {
    let work = move || -> Reply<Replay> {
        let replayed = metrics::counter!("holdfast_access_replayed_records_total");
        for leaf in &leaves {
            let leaf = Leaf::decode(leaf).map_err(|error| Refused::fault("read the journal", &error))?;
            if selection.contains(&leaf) {
                replay.fold(
                    &leaf,
                    codec::decode(Kind::Event, leaf.detail).map_err(|error| Refused::fault("read the journal", &error))?,
                );
                replayed.increment(1);
            }
        }
        Ok(replay)
    };
    raft::offload(work).await.map_err(|error| Refused::fault("replay the journal", &error))?
}
