//! The client side of the Raft gRPC transport.

use std::{future::Future, io, time::Duration};

use futures::{Stream, StreamExt, stream};
use openraft::{
    OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    base::{BoxFuture, BoxStream},
    errors::{RPCError, ReplicationClosed, StreamingError},
    network::{RPCOption, stream_append_sequential},
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
        VoteRequest, VoteResponse,
    },
};
use proto::peer::v1::{RaftMessage, RaftSnapshotHeader, RaftSnapshotPart, raft_snapshot_part::Part};
use proto_record::codec::{self, Kind};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{task::JoinSet, time};
use tonic::{Code, Request, Response, Status, service::Interceptor};

use super::{
    PeerChannels,
    compat::{WireAppendResponse, WireStreamResponse, WireVoteRequest},
    message::{NEXT_INDEX, decode, encode, encode_append},
    urgent::{Client, UrgentClient, client},
};
use crate::{
    config::{SNAPSHOT_CHUNK_BYTES, STREAM_SETUP_TIMEOUT},
    epoch::Epoch,
    snapshot_file::SnapshotFile,
    state_machine::blocking,
    transport::{
        ack_tracker::{AckSession, AckTracker},
        coalesce::{AwaitedCommits, Coalescer},
        network_error, unreachable,
    },
    types::{Member, Snapshot, SnapshotMeta, TypeConfig, Vote},
};

/// The minimum heartbeat timeout. A member in another region needs longer than the heartbeat interval to respond.
const HEARTBEAT_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Makes links to other nodes. Appends and snapshots have a connection each, so that neither delays the other, or a heartbeat.
#[derive(Clone)]
pub struct GrpcTransport {
    channels: PeerChannels,
    acks: AckTracker,
    awaited: AwaitedCommits,
    epoch: Epoch,
}

impl GrpcTransport {
    /// Creates a transport that connects through `channels` and sends `epoch` with every request.
    #[must_use]
    pub fn new(channels: PeerChannels, epoch: Epoch) -> GrpcTransport {
        GrpcTransport { channels, epoch, acks: AckTracker::default(), awaited: AwaitedCommits::default() }
    }

    /// What the other nodes have acknowledged, and which of them have lost it.
    #[must_use]
    pub fn ack_tracker(&self) -> &AckTracker {
        &self.acks
    }

    /// Tracks which commits other nodes must learn of without delay.
    #[must_use]
    pub fn awaited_commits(&self) -> &AwaitedCommits {
        &self.awaited
    }

    fn link(&self, target: u64, member: &Member, heartbeats: bool) -> Link {
        let address = &member.peer_address;
        let client = client(self.channels.connect_bulk(target, address), &self.epoch);
        let urgent = UrgentClient::new(&self.channels, &self.epoch, target, address);
        let session = self.acks.session(target);
        Link { target, client, urgent, heartbeats, session, awaited: self.awaited.clone(), is_down: false, upload: None }
    }
}

impl RaftNetworkFactory<TypeConfig> for GrpcTransport {
    type Network = Link;

    async fn new_client(&mut self, target: u64, member: &Member) -> Link {
        self.link(target, member, false)
    }

    async fn new_heartbeat_client(&mut self, target: u64, member: &Member) -> Link {
        self.link(target, member, true)
    }
}

/// The header with the epoch of the sender's data.
pub(super) const EPOCH_HEADER: &str = "x-holdfast-epoch";

impl Interceptor for Epoch {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        request.metadata_mut().insert(EPOCH_HEADER, self.get().into());
        Ok(request)
    }
}

/// A link to one node.
pub struct Link {
    target: u64,
    /// A dedicated connection for appends and snapshots.
    client: Client,
    /// For everything else.
    urgent: UrgentClient,
    /// Whether this link is for heartbeats. They are sent one at a time, so unary calls are cheaper than streams.
    heartbeats: bool,
    session: AckSession,
    awaited: AwaitedCommits,
    /// The last stream could not be opened. An outage is logged once.
    is_down: bool,
    /// The snapshot that is being sent.
    upload: Option<Upload>,
}

/// A snapshot transfer on its own task, which ends when this is dropped.
///
/// openraft cancels and repeats its call whenever the leader's lease expires, which the transfer itself can cause: it fills the network, and a
/// node answers no heartbeat while it installs. Started again each time, a large snapshot would never arrive.
struct Upload {
    position: (Vote, SnapshotMeta),
    task: JoinSet<Result<SnapshotResponse<TypeConfig>, RPCError<TypeConfig>>>,
}

impl Upload {
    fn start(mut client: Client, position: (Vote, SnapshotMeta), file: SnapshotFile, timeout: Duration) -> Upload {
        let parts = stream::iter([header(&position, &file)]).chain(chunks(file));
        let mut task = JoinSet::new();
        task.spawn(async move { await_response(timeout, client.install_snapshot(parts)).await });
        Upload { position, task }
    }
}

impl Link {
    fn mark_down(&mut self, error: RPCError<TypeConfig>) -> RPCError<TypeConfig> {
        if !std::mem::replace(&mut self.is_down, true) {
            tracing::warn!(node = self.target, %error, "node cannot be reached; retrying");
        }
        error
    }

    fn mark_up(&mut self) {
        if std::mem::take(&mut self.is_down) {
            tracing::info!(node = self.target, "node is reachable again");
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Link {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        let session = self.session.renew();
        let append = encode_append(&request, session.record_request(&request));
        // Only heartbeats use this call, one at a time. A long timeout is safe, because openraft dates an acknowledgement from
        // when the heartbeat was sent.
        let reply = with_timeout(option.hard_ttl().max(HEARTBEAT_TIMEOUT_MIN), self.urgent.client().append(append)).await;
        let reply = reply.map_err(|error| session.record_error(error))?;
        let response: WireAppendResponse = decode(reply.get_ref()).map_err(network_error)?;
        let result = response.into_result(&request).ok_or_else(|| network_error("the response does not fit the request"))?;
        if result.is_err() {
            session.record_response(&result).map_err(unreachable)?;
        }
        Ok(result)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RPCError<TypeConfig>>>, RPCError<TypeConfig>>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self.heartbeats {
            return stream_append_sequential(self, requests, option);
        }
        Box::pin(async move {
            // A stream belongs to a single leader vote, and the link may outlive it.
            let session = self.session.renew();
            let outbound = session.clone();
            let requests = Coalescer::new(requests, self.target, self.awaited.clone());
            let requests = requests.map(move |request| encode_append(&request, outbound.record_request(&request)));
            let responses = match with_timeout(STREAM_SETUP_TIMEOUT, self.client.stream_append(requests)).await {
                Ok(responses) => responses.into_inner(),
                Err(error) => return Err(self.mark_down(session.record_error(error))),
            };
            self.mark_up();
            // On a dead connection the stream ends with an error, because of the keep-alive.
            let responses = responses.map(move |message| -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
                let message = message.map_err(|status| session.record_error(CallError::Status(status)))?;
                let response = decode::<WireStreamResponse>(&message).map_err(network_error)?.map_err(AppendError::from);
                session.record_response(&response).map_err(unreachable)?;
                Ok(response)
            });
            Ok(responses.boxed() as BoxStream<'s, _>)
        })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = option.soft_ttl();
        let call = |mut client: Client, request: RaftMessage| async move { client.vote(request).await };
        await_response(timeout, self.urgent.call_hedged(timeout, encode(&WireVoteRequest::from(request)), call)).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = option.soft_ttl();
        let call = |mut client: Client, request: RaftMessage| async move { client.pre_vote(request).await };
        await_response(timeout, self.urgent.call_hedged(timeout, encode(&WireVoteRequest::from(request)), call)).await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        let timeout = option.soft_ttl();
        let call = |mut client: Client, request: RaftMessage| async move { client.transfer_leader(request).await };
        await_response(timeout, self.urgent.call_hedged(timeout, encode(&request), call)).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let position = (vote, snapshot.meta);
        self.upload.take_if(|upload| upload.position != position);
        if self.upload.is_some() {
            // openraft treats the response as proof that the peer still accepted this leader when this call began, and
            // linearizable reads rely on that. The response to an earlier upload may predate this call, so confirm with a
            // heartbeat.
            let heartbeat = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
            self.append_entries(heartbeat, RPCOption::new(STREAM_SETUP_TIMEOUT)).await?.map_err(unreachable)?;
        }
        let start = || Upload::start(self.client.clone(), position, snapshot.snapshot, option.soft_ttl());
        let upload = self.upload.get_or_insert_with(start);
        let result = tokio::select! {
            Some(result) = upload.task.join_next() => result,
            closed = cancel => return Err(StreamingError::Closed(closed)),
        };
        self.upload = None;
        Ok(result.map_err(unreachable)??)
    }
}

fn header(position: &impl Serialize, file: &SnapshotFile) -> RaftSnapshotPart {
    let body = codec::encode(Kind::RaftMessage, position).into();
    RaftSnapshotPart { part: Some(Part::Header(RaftSnapshotHeader { body, length: file.length() })) }
}

/// Streams the file in chunks. A read error ends the stream early, and the receiver discards the partial file.
fn chunks(file: SnapshotFile) -> impl Stream<Item = RaftSnapshotPart> + Send + 'static {
    stream::unfold((file, 0), |(file, offset)| async move {
        let source = file.clone();
        match blocking(move || source.read(offset, SNAPSHOT_CHUNK_BYTES)).await {
            Ok(chunk) if chunk.is_empty() => None,
            Ok(chunk) => {
                let next = offset + chunk.len() as u64;
                Some((RaftSnapshotPart { part: Some(Part::Chunk(chunk)) }, (file, next)))
            }
            Err(error) => {
                log_unreadable(&file, &error);
                None
            }
        }
    })
}

fn log_unreadable(file: &SnapshotFile, error: &io::Error) {
    tracing::error!(path = %file.path().display(), %error, "a snapshot that is being sent cannot be read");
}

async fn await_response<T: DeserializeOwned>(
    timeout: Duration,
    call: impl Future<Output = Result<Response<RaftMessage>, Status>>,
) -> Result<T, RPCError<TypeConfig>> {
    decode(with_timeout(timeout, call).await?.get_ref()).map_err(network_error)
}

enum CallError {
    Status(Status),
    TimedOut(Duration),
}

async fn with_timeout<T>(timeout: Duration, call: impl Future<Output = Result<T, Status>>) -> Result<T, CallError> {
    match time::timeout(timeout, call).await {
        Ok(result) => result.map_err(CallError::Status),
        Err(_) => Err(CallError::TimedOut(timeout)),
    }
}

impl From<CallError> for RPCError<TypeConfig> {
    fn from(error: CallError) -> RPCError<TypeConfig> {
        match error {
            CallError::Status(status) => to_rpc_error(status),
            CallError::TimedOut(timeout) => unreachable(format!("no answer within {} ms", timeout.as_millis())),
        }
    }
}

impl AckSession {
    /// Converts the error, and records the loss if the peer reports that it has lost acknowledged entries.
    fn record_error(&self, error: CallError) -> RPCError<TypeConfig> {
        if let CallError::Status(status) = &error
            && status.code() == Code::DataLoss
            && let Some(next_index) = status.metadata().get(NEXT_INDEX).and_then(|value| value.to_str().ok()?.parse().ok())
        {
            self.record_loss(next_index);
        }
        error.into()
    }
}

fn to_rpc_error(status: Status) -> RPCError<TypeConfig> {
    unreachable(describe_error(status.message(), std::error::Error::source(&status)))
}

/// Joins a status message with its causes, omitting tonic's generic "transport error" and repeated text.
fn describe_error(message: &str, mut source: Option<&(dyn std::error::Error + 'static)>) -> String {
    let mut reason = if message == "transport error" { String::new() } else { message.to_owned() };
    while let Some(error) = source {
        let text = error.to_string();
        // Strip documentation links.
        let text = text.split(": https://docs.rs/").next().unwrap_or_default();
        if text != "transport error" && !reason.contains(text) {
            reason = if reason.is_empty() { text.to_owned() } else { format!("{reason}: {text}") };
        }
        source = error.source();
    }
    if reason.is_empty() { message.to_owned() } else { reason }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("connect to node 2: {0}")]
    struct Outer(#[source] io::Error);

    #[test]
    fn an_error_description_does_not_repeat_its_cause() {
        let refused = Outer(io::Error::other("refused"));
        assert_eq!(describe_error("transport error", Some(&refused)), "connect to node 2: refused");
        assert_eq!(describe_error("node 2 is stopping", None), "node 2 is stopping");
        assert_eq!(describe_error("transport error", None), "transport error");
        let cut = Outer(io::Error::other("no close_notify: https://docs.rs/rustls/latest"));
        assert_eq!(describe_error("transport error", Some(&cut)), "connect to node 2: no close_notify");
    }
}
