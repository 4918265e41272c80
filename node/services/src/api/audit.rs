//! The `Audit` gRPC service: queries, tails and exports the journal (audit log), and reports on reads. These calls are audited
//! too.

mod application_event;
mod counts;
pub mod coverage;
mod detail;
mod feed;
mod filter;
pub(crate) mod lookup;
mod moves;
mod names;
mod reader;
mod search;

pub use counts::index_error;
pub use feed::{Feed, FeedRecord};
pub use reader::archive_error;

use crate::api::people;
use crate::api::watch::{READ_RECORDS, journal_error};
use crate::request::streams::OpenStream;
use crate::request::{Call, Caller, Reply, ServiceContext, served};
use bytes::Bytes;
use node_core::engine::View;
use node_core::status::Refused;
use node_domain::ids::Accessor;
use node_domain::operation::Operation;
use node_domain::policy::Capability;
use node_domain::token::Token;
use node_domain::{Command, Rejection};
use proto::v1;
use proto_record::leaf::Leaf;
use proto_record::source::Source;
use reader::RecordReader;
use std::sync::Arc;
use storage::journal::{JournalError, StoredRecord};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Maximum number of records buffered for a slow client.
const QUEUE_MAX: usize = 256;

type Records<T> = ReceiverStream<Reply<T>>;

pub(crate) struct AuditService(pub(crate) Arc<ServiceContext>);

impl AuditService {
    fn command(operation: Operation, subject: &str) -> Command {
        Command::Audit { operation, subject: subject.chars().take(node_domain::limits::QUOTE_BYTES_MAX).collect() }
    }
}

served! {
    audit_server::Audit for AuditService
    streams {
        query(v1::QueryRequest) -> QueryStream = Records<v1::AuditRecord>;
        search(v1::QueryRequest) -> SearchStream = Records<v1::AuditSearchEvent>;
        tail(v1::TailRequest) -> TailStream = Records<v1::AuditRecord>;
        export(v1::ExportRequest) -> ExportStream = Records<v1::ExportedRecord>;
    }
}

impl AuditService {
    async fn tail(&self, call: Call<v1::TailRequest>) -> Reply<Records<v1::AuditRecord>> {
        let (caller, message) = self.0.receive(call, Operation::AuditTail);
        let permit = self.0.streams.open(&self.0.view(), &caller);
        let command = permit.as_ref().map(|_| Self::command(caller.operation, "")).map_err(Clone::clone);
        let committed = self.0.submit(&caller, &message, command).await?;
        let permit = permit?;
        let first = self.0.archive.first_seq();
        check_retained(&self.0, message.from_seq, first)?;
        let last = committed.index.saturating_sub(u64::from(message.last)).max(first);
        let from = if message.from_seq == 0 { last } else { message.from_seq };
        Ok(spawn_stream(|sender| tail(self.0.clone(), caller, from, message.end_when_cut_off, sender, permit)))
    }

    async fn export(&self, call: Call<v1::ExportRequest>) -> Reply<Records<v1::ExportedRecord>> {
        let (caller, message) = self.0.receive(call, Operation::AuditExport);
        let permit = self.0.streams.open(&self.0.view(), &caller);
        let command = permit.as_ref().map(|_| Self::command(caller.operation, "")).map_err(Clone::clone);
        let committed = self.0.submit(&caller, &message, command).await?;
        let permit = permit?;
        let first = self.0.archive.first_seq();
        check_retained(&self.0, message.from_seq, first)?;
        let from = message.from_seq.max(first);
        let to = if message.to_seq == 0 { committed.index } else { message.to_seq.min(committed.index) };
        Ok(spawn_stream(|sender| export(self.0.clone(), caller, from..=to, sender, permit)))
    }

    async fn head(&self, call: Call<v1::HeadRequest>) -> Reply<v1::HeadResponse> {
        let (caller, message) = self.0.receive(call, Operation::AuditHead);
        let command = Self::command(caller.operation, "");
        let committed = self.0.submit(&caller, &message, Ok(command)).await?;
        let state = &committed.view.state;
        // Read once, because a batch of older records may arrive at any time.
        let missing = self.0.missing_records();
        Ok(v1::HeadResponse {
            cluster_id: state.cluster().to_vec().into(),
            epoch: state.epoch(),
            seq: state.revision().0,
            chain: committed.view.chain.to_vec().into(),
            first_seq: missing.as_ref().map_or_else(|| self.0.archive.first_seq(), |missing| missing.records.end),
            state_digest: state.digest().to_vec().into(),
            node_id: self.0.node_id,
            held_seq: self.0.journal.first_seq(),
            missing_records: missing.map(|missing| missing.to_proto()),
        })
    }
}

/// Rejects a start record that this node no longer has. 0 means unspecified.
fn check_retained(services: &ServiceContext, from_seq: u64, first: u64) -> Result<(), Refused> {
    if from_seq == 0 || from_seq >= first {
        return Ok(());
    }
    let advice = services.lost_records().map_or_else(|| "ask another node".to_owned(), |lost| lost.to_string());
    Err(Refused::out_of_range(format!("this node's journal starts at record {first}: {advice}")))
}

/// Spawns `work` to fill a response stream. Its error, if any, becomes the last item.
fn spawn_stream<T: Send + 'static, F>(work: impl FnOnce(mpsc::Sender<Reply<T>>) -> F) -> Records<T>
where
    F: Future<Output = Result<(), Refused>> + Send + 'static,
{
    let (sender, receiver) = mpsc::channel(QUEUE_MAX);
    let work = work(sender.clone());
    tokio::spawn(async move {
        if let Err(refused) = work.await {
            let _ = sender.send(Err(refused)).await;
        }
    });
    ReceiverStream::new(receiver)
}

/// Runs a blocking journal read off the async workers.
pub async fn offload_read<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, JournalError> + Send + 'static,
) -> Result<T, Refused> {
    let result = raft::offload(work).await.map_err(|error| Refused::fault("read the journal", &error))?;
    result.map_err(|error| journal_error(&error))
}

/// Reads the records `from..=to`, but at most `READ_RECORDS` of them.
async fn read_range(reader: &mut RecordReader, from: u64, to: u64) -> Result<Vec<StoredRecord>, Refused> {
    let wanted = usize::try_from(to + 1 - from).unwrap_or(usize::MAX).min(READ_RECORDS);
    let mut records: Vec<StoredRecord> = Vec::with_capacity(wanted);
    while records.len() < wanted {
        let next = records.last().map_or(from, |record| record.seq + 1);
        let more = reader.read(next, wanted - records.len()).await?;
        if more.is_empty() {
            break;
        }
        records.extend(more);
    }
    records.retain(|record| record.seq <= to);
    Ok(records)
}

async fn tail(
    services: Arc<ServiceContext>,
    caller: Caller,
    from: u64,
    end_when_cut_off: bool,
    sender: mpsc::Sender<Reply<v1::AuditRecord>>,
    _permit: OpenStream,
) -> Result<(), Refused> {
    let mut next = from;
    let mut reader = RecordReader::new(services.clone());
    let mut revision = services.forwarder.published().watch();
    loop {
        let applied = *revision.borrow_and_update();
        while next <= applied {
            check_still_allowed(&services, &caller)?;
            let records = reader.read(next, READ_RECORDS).await?;
            let Some(last) = records.last() else { break };
            next = last.seq + 1;
            for record in &records {
                if sender.send(Ok(to_proto_with_name(&services, &record.leaf)?)).await.is_err() {
                    return Ok(());
                }
            }
        }
        tokio::select! {
            changed = revision.changed() => if changed.is_err() { return Ok(()) },
            () = sender.closed() => return Ok(()),
            () = services.gate.clone().closed() => return Err(services.gate.refusal()),
            why = services.forwarder.serving().interrupted(), if end_when_cut_off => return Err(Refused::unavailable(why.to_string())),
        }
    }
}

fn check_still_allowed(services: &ServiceContext, caller: &Caller) -> Result<(), Refused> {
    let view = services.view();
    check_allowed(&view, caller, caller.token(&view))
}

/// Like `check_still_allowed`, for a finite response: the token use that started it covers the whole response.
pub fn check_response_allowed(services: &ServiceContext, caller: &Caller) -> Result<(), Refused> {
    let view = services.view();
    check_allowed(&view, caller, caller.token_for_reply(&view))
}

fn check_allowed(view: &View, caller: &Caller, token: Result<&Token, Rejection>) -> Result<(), Refused> {
    let authorize = |token| view.state.authorize(&caller.access(view, token), Capability::Audit, None, String::new());
    token.and_then(authorize).map(drop).map_err(Refused::from)
}

async fn export(
    services: Arc<ServiceContext>,
    caller: Caller,
    range: std::ops::RangeInclusive<u64>,
    sender: mpsc::Sender<Reply<v1::ExportedRecord>>,
    _permit: OpenStream,
) -> Result<(), Refused> {
    let (mut next, to) = range.into_inner();
    let mut reader = RecordReader::new(services.clone());
    while next <= to {
        check_response_allowed(&services, &caller)?;
        let records = read_range(&mut reader, next, to).await?;
        let Some(last) = records.last() else { break };
        next = last.seq + 1;
        for StoredRecord { seq, leaf, chain } in records {
            let exported = v1::ExportedRecord { seq, leaf, chain: chain.to_vec().into() };
            if sender.send(Ok(exported)).await.is_err() {
                return Ok(());
            }
        }
    }
    Ok(())
}

/// Converts a record and adds the current names of its actor and subject, so that records older than a person's profile get them too.
fn to_proto_with_name(services: &ServiceContext, leaf: &Bytes) -> Reply<v1::AuditRecord> {
    let record = to_proto(leaf)?;
    let view = services.view();
    // In an environment, the subject is a path.
    let label = record.environment.is_empty().then(|| view.state.label_text(&record.subject));
    let subject_name = label.filter(|label| *label != record.subject).unwrap_or_default();
    Ok(v1::AuditRecord { actor_name: people::display_name(&view.state, &record.actor), subject_name, ..record })
}

fn to_proto(leaf: &Bytes) -> Reply<v1::AuditRecord> {
    let leaf = Leaf::decode(leaf).map_err(|error| Refused::fault("read the journal", &error))?;
    let source = Source::parse(leaf.source);
    Ok(v1::AuditRecord {
        seq: leaf.seq,
        stamp_ms: leaf.stamp_us / 1000,
        actor: leaf.actor.to_owned(),
        actor_name: String::new(),
        subject_name: String::new(),
        source: Source { program: "", ..source }.to_string(),
        program: source.program.to_owned(),
        epoch: leaf.epoch,
        operation: operation_name(leaf.operation).to_owned(),
        environment: leaf.environment.to_owned(),
        subject: leaf.subject.to_owned(),
        version: leaf.version,
        outcome: leaf.outcome.word().to_owned(),
        reason: leaf.reason.to_owned(),
        reason_code: detail::reason_code(&leaf),
        request_id: leaf.request.to_vec().into(),
        secret_id: leaf.secret,
        accessor: if leaf.accessor == [0; 12] { String::new() } else { Accessor(leaf.accessor).to_string() },
        policies: leaf.policies,
        archived: false,
        detail: detail::to_json(&leaf),
    })
}

fn operation_name(operation: u16) -> &'static str {
    Operation::from_number(operation).map_or("unknown", Operation::word)
}
