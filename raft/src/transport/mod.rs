//! How replicas reach each other: over gRPC with mutual TLS, or inside one process in tests.
//!
//! Both deliver to an [`Inbox`], so that whatever is checked on arrival is checked for both.

mod ack_tracker;
pub mod channel;
mod coalesce;
pub mod grpc;
mod last_append;

pub use ack_tracker::{AckTracker, LostLog};
pub use coalesce::{AwaitedCommit, AwaitedCommits, Interest};
pub(crate) use last_append::LastAppend;

use std::{io, path::PathBuf, sync::Arc};

use bytes::Bytes;
use futures::{Stream, StreamExt, stream::BoxStream};
use openraft::{
    errors::{Fatal, NetworkError, RPCError, Unreachable},
    raft::{
        AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
        VoteResponse,
    },
};
use proto_record::codec::{self, Kind};
use storage::{
    disk::{Disk, DiskFile},
    wal::Wal,
};
use tokio::sync::watch;

use crate::{
    handle::Raft,
    machine::Machine,
    snapshot_file::SnapshotFile,
    state_machine::{blocking, decode_position},
    types::{Snapshot, SnapshotMeta, TypeConfig, Vote},
};

/// The receiving half of a replica. A transport delivers messages to it after authenticating the sender.
#[derive(Clone)]
pub struct Inbox {
    id: u64,
    raft: Raft,
    machine: Arc<dyn Machine>,
    wal: Wal,
    lost_log: Arc<watch::Sender<Option<LostLog>>>,
    stalled: watch::Receiver<bool>,
    last_append: Arc<LastAppend>,
}

impl Inbox {
    pub(crate) fn new(
        id: u64,
        raft: Raft,
        machine: Arc<dyn Machine>,
        wal: Wal,
        lost_log: Arc<watch::Sender<Option<LostLog>>>,
        stalled: watch::Receiver<bool>,
        last_append: Arc<LastAppend>,
    ) -> Inbox {
        Inbox { id, raft, machine, wal, lost_log, stalled, last_append }
    }

    /// Keeps a node that has lost acknowledged entries from voting or acknowledging again.
    ///
    /// # Errors
    /// If such a loss has been detected.
    pub(crate) fn check_log_intact(&self) -> Result<(), LostLog> {
        self.lost_log.borrow().clone().map_or(Ok(()), Err)
    }

    /// Verifies that the log still has all entries before `acknowledged_to`, which this node acknowledged to the leader in
    /// `vote`.
    ///
    /// # Errors
    /// If entries are missing. The node must stop: see [`Replica::watch_lost_log`](crate::Replica::watch_lost_log).
    pub(crate) fn check_acknowledged(&self, vote: &Vote, acknowledged_to: u64) -> Result<(), LostLog> {
        let next_index = self.wal.next_index().unwrap_or(0);
        if next_index >= acknowledged_to {
            return Ok(());
        }
        // A late message from a deposed leader proves nothing, since its entries may have been overwritten. The vote is read
        // after the log, because a new leader's vote is saved before its first log change.
        let stored = self.wal.vote().and_then(|stored| codec::decode::<Vote>(Kind::RaftVote, &stored).ok());
        if stored.is_some_and(|stored| stored > *vote) {
            return Ok(());
        }
        let lost = LostLog { node: self.id, acknowledged: acknowledged_to - 1, next_index };
        self.lost_log.send_replace(Some(lost.clone()));
        Err(lost)
    }

    pub(crate) async fn append(&self, request: AppendEntriesRequest<TypeConfig>) -> io::Result<AppendResult<TypeConfig>> {
        self.last_append.record(&request.vote);
        let result = self.raft.append_entries(request).await.map_err(io::Error::other)?;
        // Raft answers a heartbeat without the disk, but health checks and membership guards take an answer to mean that the node can write.
        if result.is_ok() && *self.stalled.borrow() {
            return Err(io::Error::other(format!("the disk of node {} is stalled", self.id)));
        }
        Ok(result)
    }

    pub(crate) fn stream_append(
        &self,
        requests: impl Stream<Item = AppendEntriesRequest<TypeConfig>> + Send + 'static,
    ) -> BoxStream<'static, Result<AppendResult<TypeConfig>, Fatal<TypeConfig>>> {
        let last_append = Arc::clone(&self.last_append);
        self.raft.stream_append(requests.inspect(move |request| last_append.record(&request.vote))).boxed()
    }

    pub(crate) async fn current_vote(&self) -> io::Result<Vote> {
        self.raft.with_raft_state(|state| *state.vote_ref()).await.map_err(io::Error::other)
    }

    pub(crate) async fn vote(&self, request: VoteRequest<TypeConfig>) -> io::Result<VoteResponse<TypeConfig>> {
        self.raft.vote(request).await.map_err(io::Error::other)
    }

    pub(crate) async fn pre_vote(&self, request: VoteRequest<TypeConfig>) -> io::Result<VoteResponse<TypeConfig>> {
        self.release_startup_lease(&request.vote).await?;
        self.raft.pre_vote(request).await.map_err(io::Error::other)
    }

    /// A restarted node assumes that its former leader still holds a lease, and refuses every pre-vote until that expires. If this
    /// leader itself asks for a pre-vote in a later term, it no longer leads, so the lease protects nothing.
    ///
    /// A lease that the leader has renewed since the start is kept, because the request may have been delayed.
    async fn release_startup_lease(&self, candidate: &Vote) -> io::Result<()> {
        let sender = candidate.leader_id.node_id;
        if sender == self.id || self.last_append.elapsed_from(sender).is_some() {
            return Ok(());
        }
        let vote = self.current_vote().await?;
        if vote.committed && vote.leader_id.node_id == sender && vote.leader_id.term < candidate.leader_id.term {
            // A transfer to another node only ends the lease, and Raft ignores it if the vote has changed meanwhile.
            self.transfer_leader(TransferLeaderRequest::new(vote, sender, None)).await?.map_err(io::Error::other)?;
        }
        Ok(())
    }

    pub(crate) async fn transfer_leader(
        &self,
        request: TransferLeaderRequest<TypeConfig>,
    ) -> io::Result<TransferLeaderResponse<TypeConfig>> {
        self.raft.handle_transfer_leader(request).await.map_err(io::Error::other)
    }

    /// Creates a file for an incoming snapshot.
    pub(crate) async fn receive_snapshot(&self) -> io::Result<IncomingSnapshot> {
        let machine = Arc::clone(&self.machine);
        blocking(move || {
            let disk = machine.disk();
            let path = machine.receive_path()?;
            let file = disk.create_new(&path)?;
            Ok(IncomingSnapshot { disk, path, file, length: 0 })
        })
        .await
    }

    /// Verifies and installs a fully received snapshot. An invalid one never reaches Raft, which would stop the node.
    pub(crate) async fn install(
        &self,
        vote: Vote,
        meta: SnapshotMeta,
        incoming: IncomingSnapshot,
    ) -> io::Result<SnapshotResponse<TypeConfig>> {
        let machine = Arc::clone(&self.machine);
        let path = incoming.path.clone();
        let (position, snapshot) = blocking(move || {
            let position = decode_position(&machine.verify_snapshot(&path)?)?;
            Ok((position, SnapshotFile::open(&*machine.disk(), path)?))
        })
        .await?;
        if position != meta {
            let message = format!("snapshot was announced at {meta}, but its header says {position}");
            return Err(io::Error::new(io::ErrorKind::InvalidData, message));
        }
        let raft = self.raft.clone();
        // On its own task, so that the file is not removed under Raft when the sender disconnects.
        tokio::spawn(async move {
            let response = raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
            // Removes the file if Raft did not use it.
            drop(incoming);
            response.map_err(io::Error::other)
        })
        .await?
    }
}

/// A snapshot file that is being received. It is removed on drop unless it was installed.
pub(crate) struct IncomingSnapshot {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Arc<dyn DiskFile>,
    length: u64,
}

impl IncomingSnapshot {
    pub(crate) fn length(&self) -> u64 {
        self.length
    }

    /// Appends the next chunk.
    pub(crate) async fn write(&mut self, chunk: Bytes) -> io::Result<()> {
        let file = Arc::clone(&self.file);
        let offset = self.length;
        self.length += chunk.len() as u64;
        blocking(move || file.write_all_at(&chunk, offset)).await
    }

    /// Syncs the contents. The directory entry need not be durable until the snapshot is installed.
    pub(crate) async fn sync(&self) -> io::Result<()> {
        let file = Arc::clone(&self.file);
        blocking(move || file.sync_data()).await
    }
}

impl Drop for IncomingSnapshot {
    fn drop(&mut self) {
        // An installed snapshot has been moved away from here.
        if let Err(error) = self.disk.remove(&self.path)
            && error.kind() != io::ErrorKind::NotFound
        {
            tracing::warn!(path = %self.path.display(), %error, "could not remove a snapshot that was not installed");
        }
    }
}

/// The peer cannot be reached now: raft waits before it tries again.
fn unreachable(reason: impl ToString) -> RPCError<TypeConfig> {
    RPCError::Unreachable(Unreachable::from_string(reason))
}

/// One message was lost or unreadable: raft tries again at once.
fn network_error(reason: impl ToString) -> RPCError<TypeConfig> {
    RPCError::Network(NetworkError::from_string(reason))
}
