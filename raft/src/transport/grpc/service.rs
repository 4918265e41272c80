//! The server side of the Raft gRPC transport: decodes messages, verifies their sender, and passes them to the inbox.

use std::{io, pin::Pin, sync::Arc};

use futures::{Stream, StreamExt, future, stream};
use openraft::raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest};
use parking_lot::Mutex;
use proto::peer::v1::{
    RaftAppend, RaftMessage, RaftSnapshotHeader, RaftSnapshotPart,
    raft_server::{self, RaftServer},
    raft_snapshot_part::Part,
};
use proto_record::codec::{self, Kind};
use serde::Serialize;
use tonic::{Request, Response, Status, Streaming};

use super::{
    PeerIdentity,
    client::EPOCH_HEADER,
    compat::{WireAppendResponse, WireStreamResponse, WireVoteRequest},
    message::{NEXT_INDEX, decode, decode_append, encode, malformed},
};
use crate::{
    config::MESSAGE_BYTES_MAX,
    epoch::Epoch,
    transport::{Inbox, IncomingSnapshot, LostLog},
    types::{SnapshotMeta, TypeConfig, Vote},
};

/// The service that replicas call, for [`serve_peer`](super::serve_peer).
#[must_use]
pub fn raft_service(inbox: Inbox, epoch: Epoch) -> RaftServer<RaftService> {
    RaftServer::new(RaftService { inbox, epoch })
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// Raft's service over an inbox.
pub struct RaftService {
    inbox: Inbox,
    epoch: Epoch,
}

type ResponseStream = Pin<Box<dyn Stream<Item = Result<RaftMessage, Status>> + Send>>;

#[tonic::async_trait]
impl raft_server::Raft for RaftService {
    type StreamAppendStream = ResponseStream;

    async fn append(&self, request: Request<RaftAppend>) -> Result<Response<RaftMessage>, Status> {
        let peer = self.check_request(&request)?;
        let append = read_append(&self.inbox, peer, Ok(request.into_inner()))?;
        respond(self.inbox.append(append).await.map(WireAppendResponse::from))
    }

    async fn stream_append(&self, request: Request<Streaming<RaftAppend>>) -> Result<Response<ResponseStream>, Status> {
        let peer = self.check_request(&request)?;
        // The first bad message ends the stream: to skip it would leave a gap.
        let refusal = Arc::new(Mutex::new(None));
        let refusal_slot = Arc::clone(&refusal);
        let inbox = self.inbox.clone();
        let requests = request
            .into_inner()
            .map(move |message| read_append(&inbox, peer, message))
            .scan((), move |(), read| future::ready(read.map_err(|status| *refusal_slot.lock() = Some(status)).ok()));
        let responses = self.inbox.stream_append(requests).map(|result| match result {
            Ok(result) => Ok(encode::<WireStreamResponse>(&result.map_err(Into::into))),
            Err(fatal) => Err(Status::unavailable(fatal.to_string())),
        });
        let last = stream::once(async move { refusal.lock().take() }).filter_map(|status| future::ready(status.map(Err)));
        Ok(Response::new(Box::pin(responses.chain(last))))
    }

    async fn vote(&self, request: Request<RaftMessage>) -> Result<Response<RaftMessage>, Status> {
        let vote = self.read_vote(&request).await?;
        respond(self.inbox.vote(vote).await)
    }

    async fn pre_vote(&self, request: Request<RaftMessage>) -> Result<Response<RaftMessage>, Status> {
        let vote = self.read_vote(&request).await?;
        respond(self.inbox.pre_vote(vote).await)
    }

    async fn transfer_leader(&self, request: Request<RaftMessage>) -> Result<Response<RaftMessage>, Status> {
        let peer = self.check_request(&request)?;
        let transfer: TransferLeaderRequest<TypeConfig> = decode(request.get_ref()).map_err(malformed)?;
        verify_sender(peer, transfer.from_leader())?;
        respond(self.inbox.transfer_leader(transfer).await)
    }

    async fn install_snapshot(&self, request: Request<Streaming<RaftSnapshotPart>>) -> Result<Response<RaftMessage>, Status> {
        let peer = self.check_request(&request)?;
        let mut parts = request.into_inner();
        let header = read_header(&mut parts).await?;
        let (vote, meta): (Vote, SnapshotMeta) = codec::decode(Kind::RaftMessage, &header.body).map_err(malformed)?;
        verify_sender(peer, &vote)?;
        let mut incoming = self.inbox.receive_snapshot().await.map_err(to_status)?;
        receive(&mut incoming, header.length, parts).await?;
        respond(self.inbox.install(vote, meta, incoming).await)
    }
}

impl RaftService {
    async fn read_vote(&self, request: &Request<RaftMessage>) -> Result<VoteRequest<TypeConfig>, Status> {
        let peer = self.check_request(request)?;
        let WireVoteRequest { vote, last_log_id, is_transfer } = decode(request.get_ref()).map_err(malformed)?;
        verify_sender(peer, &vote)?;
        // The message does not name the transferring leader, so the current leader's lease is overridden. That is safe, because
        // no read relies on a lease.
        let leadership_transfer_from = if is_transfer { Some(self.inbox.current_vote().await.map_err(to_status)?) } else { None };
        Ok(VoteRequest { vote, last_log_id, leadership_transfer_from })
    }

    /// Returns the sender's identity, provided that the epochs are compatible and this node's log is intact.
    fn check_request<T>(&self, request: &Request<T>) -> Result<PeerIdentity, Status> {
        let PeerIdentity(peer) = peer(request)?;
        let theirs = request.metadata().get(EPOCH_HEADER).and_then(|epoch| epoch.to_str().ok()?.parse().ok()).unwrap_or(0);
        self.epoch.check_peer(peer, theirs).map_err(|why| {
            tracing::warn!(peer, theirs, why, "refused a message from another epoch of the cluster");
            Status::failed_precondition(why)
        })?;
        self.inbox.check_log_intact().map_err(|lost| lost_log(&lost))?;
        Ok(PeerIdentity(peer))
    }
}

/// The sender's identity. Only [`serve_peer`](super::serve_peer) sets it, from the certificate.
fn peer<T>(request: &Request<T>) -> Result<PeerIdentity, Status> {
    let identity = request.extensions().get().copied();
    identity.ok_or_else(|| Status::unauthenticated("Raft requests require a node certificate"))
}

/// Verifies that the sender is the leader or candidate named in `vote`, as it must be for every Raft message.
fn verify_sender(PeerIdentity(peer): PeerIdentity, vote: &Vote) -> Result<(), Status> {
    let claimed = vote.leader_id.node_id;
    if claimed == peer {
        return Ok(());
    }
    tracing::warn!(peer, claimed, "refused a message that one node sent in the name of another");
    Err(Status::permission_denied(format!("node {peer} cannot send messages as node {claimed}")))
}

fn read_append(
    inbox: &Inbox,
    peer: PeerIdentity,
    message: Result<RaftAppend, Status>,
) -> Result<AppendEntriesRequest<TypeConfig>, Status> {
    let message = message?;
    let acknowledged_to = message.acknowledged_to;
    let append = decode_append(message).map_err(malformed)?;
    verify_sender(peer, &append.vote)?;
    inbox.check_acknowledged(&append.vote, acknowledged_to).map_err(|lost| lost_log(&lost))?;
    Ok(append)
}

/// Tells the sender that this node has lost what it had acknowledged.
fn lost_log(lost: &LostLog) -> Status {
    let mut status = Status::data_loss(lost.to_string());
    status.metadata_mut().insert(NEXT_INDEX, lost.next_index.into());
    status
}

async fn read_header(parts: &mut Streaming<RaftSnapshotPart>) -> Result<RaftSnapshotHeader, Status> {
    match parts.message().await?.and_then(|first| first.part) {
        Some(Part::Header(header)) => Ok(header),
        _ => Err(malformed("a snapshot must start with its header")),
    }
}

/// Writes the snapshot's chunks to disk, checks the total length, and syncs.
async fn receive(incoming: &mut IncomingSnapshot, length: u64, mut parts: Streaming<RaftSnapshotPart>) -> Result<(), Status> {
    while let Some(part) = parts.message().await? {
        let Some(Part::Chunk(chunk)) = part.part else { return Err(malformed("a snapshot must have only one header")) };
        incoming.write(chunk).await.map_err(to_status)?;
        if incoming.length() > length {
            return Err(malformed(format!("snapshot is longer than the {length} bytes announced")));
        }
    }
    if incoming.length() < length {
        return Err(malformed(format!("snapshot ended after {} of {length} bytes", incoming.length())));
    }
    incoming.sync().await.map_err(to_status)
}

fn respond<T: Serialize>(result: io::Result<T>) -> Result<Response<RaftMessage>, Status> {
    result.map(|reply| Response::new(encode(&reply))).map_err(to_status)
}

fn to_status(error: io::Error) -> Status {
    match error.kind() {
        io::ErrorKind::InvalidData => malformed(error),
        _ => Status::unavailable(error.to_string()),
    }
}
