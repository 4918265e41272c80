//! One node's Raft replica: starts Raft over a log, a state machine and a transport, and provides the handle to it.

use std::{
    future::Future,
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::{
    Instant, LinearizerOption, RaftNetworkFactory, ReadPolicy,
    async_runtime::watch::WatchReceiver,
    errors::{ForwardToLeader, LinearizableReadError, RaftError},
    network::NetSnapshot,
    raft::AppendEntriesRequest,
};
use parking_lot::Mutex;
use proto_record::codec::{self, Kind};
use storage::wal::Wal;
use tokio::{
    sync::{mpsc, oneshot, watch},
    task::JoinSet,
};

use crate::{
    compaction::{Compaction, Request},
    config::ReplicaConfig,
    disk_watch::DiskWatch,
    handle::Raft,
    log_store::LogStore,
    machine::Machine,
    proposal::{Proposal, Proposer},
    role::{self, Leader, Role},
    snapshot_file::SnapshotFile,
    state_machine::{StateMachine, encode_position},
    status::{self, ReplicaStatus},
    transport::{Inbox, LastAppend, LostLog, grpc::GrpcTransport},
    types::{LogId, SnapshotMeta, StoredMembership, TypeConfig, Vote},
};

/// How long the log may take to be purged.
const PURGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The handle to this node's replica. Clones share it.
#[derive(Clone)]
pub struct Replica {
    inner: Arc<Inner>,
}

struct Inner {
    id: u64,
    config: ReplicaConfig,
    raft: Raft,
    proposer: Proposer,
    machine: Arc<dyn Machine>,
    wal: Wal,
    role: watch::Receiver<Role>,
    applied: watch::Receiver<Option<u64>>,
    last_applied: Arc<Mutex<Option<LogId>>>,
    snapshots: mpsc::Sender<Request>,
    lost_log: Arc<watch::Sender<Option<LostLog>>>,
    stalled: watch::Receiver<bool>,
    held: Arc<AtomicU64>,
    last_append: Arc<LastAppend>,
    tasks: Mutex<JoinSet<()>>,
}

/// Why a replica did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The settings are inconsistent.
    #[error("replication settings: {0}")]
    Config(#[from] openraft::ConfigError),
    /// The machine's snapshot cannot be used.
    #[error("cannot read the position of the newest snapshot: {0}")]
    Snapshot(#[source] io::Error),
    /// Raft failed to start from the stored log and state.
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

/// Why this node cannot serve a linearizable read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// Only the leader can confirm a read.
    #[error("this node is not the leader")]
    NotLeader {
        /// The leader, where one is known.
        leader: Option<u64>,
    },
    /// No quorum confirmed in time that this node still leads.
    #[error("no quorum answers: {0}")]
    NoQuorum(String),
    /// The node has stopped.
    #[error("this node has stopped: {0}")]
    Stopped(String),
}

impl Replica {
    /// [`start`](Replica::start) with the transport that servers use.
    ///
    /// It is not generic, so openraft is compiled with this crate and its optimization level, and not again with each caller.
    pub fn start_grpc(
        id: u64,
        config: ReplicaConfig,
        wal: Wal,
        machine: Arc<dyn Machine>,
        transport: GrpcTransport,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        Box::pin(Replica::start(id, config, wal, machine, transport))
    }

    /// Starts the replica of node `id`. Returns once every entry known to be committed has been reapplied. The role is determined
    /// later: see [`watch_role`](Replica::watch_role).
    ///
    /// `machine` must hold the state of its newest snapshot. A replica without a cluster waits for
    /// [`initialize`](Replica::initialize), or for a leader that has added it.
    ///
    /// # Errors
    /// If the settings are inconsistent, or the log and the snapshot do not match.
    pub async fn start<T>(
        id: u64,
        config: ReplicaConfig,
        wal: Wal,
        machine: Arc<dyn Machine>,
        transport: T,
    ) -> Result<Replica, StartError>
    where
        T: RaftNetworkFactory<TypeConfig>,
        T::Network: NetSnapshot<TypeConfig, SnapshotData = SnapshotFile>,
    {
        let settings = config.to_openraft()?;
        let state_machine = StateMachine::new(Arc::clone(&machine)).map_err(StartError::Snapshot)?;
        let applied = state_machine.watch_applied();
        let last_applied = state_machine.last_applied();
        let log = LogStore::new(wal.clone());
        let raft = Raft::new(id, settings, transport, log, state_machine).await;
        let raft = raft.map_err(|fatal| StartError::Raft(fatal.to_string()))?;
        // Wait for Raft's initial metrics, which it publishes before it answers any request.
        raft.with_raft_state(|_| ()).await.map_err(|fatal| StartError::Raft(fatal.to_string()))?;

        let (role_sender, role) = watch::channel(role::from_metrics(&raft.server_metrics().borrow_watched()));
        let (snapshots, requests) = mpsc::channel(1);
        let held = Arc::new(AtomicU64::new(u64::MAX));
        let compaction = Compaction::new(raft.clone(), wal.clone(), Arc::clone(&machine), config.clone(), held.clone());
        let mut tasks = JoinSet::new();
        tasks.spawn(role::track(raft.clone(), role_sender));
        tasks.spawn(compaction.run(requests, role.clone(), applied.clone()));
        let (stall_sender, stalled) = watch::channel(false);
        let disk_watch = DiskWatch { raft: raft.clone(), wal: wal.clone(), limit: config.disk_stall, stalled: stall_sender };
        tasks.spawn(disk_watch.run(role.clone()));
        let proposer = Proposer::new(raft.clone());
        let tasks = Mutex::new(tasks);
        let lost_log = Arc::default();
        let inner = Inner {
            id,
            config,
            raft,
            proposer,
            machine,
            wal,
            role,
            applied,
            last_applied,
            snapshots,
            lost_log,
            stalled,
            held,
            last_append: Arc::default(),
            tasks,
        };
        Ok(Replica { inner: Arc::new(inner) })
    }

    /// This node's id.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.inner.id
    }

    /// The replication settings.
    #[must_use]
    pub fn config(&self) -> &ReplicaConfig {
        &self.inner.config
    }

    /// Proposes `payload`. It is queued before this returns, so successive calls are appended in order, and many may be in
    /// flight. The proposal resolves to the index and reply once the entry is committed, applied and published.
    ///
    /// There is no timeout: on a leader that has lost its quorum, it waits until the quorum returns or another leader overwrites
    /// the entry.
    ///
    /// # Errors
    /// Through the proposal: see [`ProposeError`](crate::ProposeError).
    pub fn propose(&self, payload: Bytes) -> Proposal {
        self.inner.proposer.propose(payload, None)
    }

    /// As [`propose`](Replica::propose), but the payload enters the log only if this node still leads in `term`.
    pub fn propose_in_term(&self, term: u64, payload: Bytes) -> Proposal {
        self.inner.proposer.propose(payload, Some(Vote::new_committed(term, self.id())))
    }

    /// The current leader, as far as this node knows.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        role::leader(&self.raft().metrics().borrow_watched())
    }

    /// Watches this node's role. The last value is [`Role::Stopped`].
    #[must_use]
    pub fn watch_role(&self) -> watch::Receiver<Role> {
        self.inner.role.clone()
    }

    /// Whether this node leads, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.inner.role.borrow().is_leader()
    }

    /// Confirms this node's leadership with a quorum, and waits until every entry that was committed at the time of the call is
    /// applied. Returns the read index.
    ///
    /// # Errors
    /// If this node is not the leader, or no quorum responds within [`ReplicaConfig::barrier_timeout`].
    pub async fn read_barrier(&self) -> Result<u64, ReadError> {
        let option = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(self.inner.config.barrier_timeout);
        match self.raft().ensure_linearizable(option).await {
            Ok(read) => Ok(read.index()),
            Err(RaftError::Fatal(fatal)) => Err(ReadError::Stopped(fatal.to_string())),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(ForwardToLeader { leader_id, .. }))) => {
                Err(ReadError::NotLeader { leader: leader_id })
            }
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(error))) => {
                Err(ReadError::NoQuorum(error.to_string()))
            }
        }
    }

    /// The index of the last applied and published entry, if any.
    #[must_use]
    pub fn applied_index(&self) -> Option<u64> {
        *self.inner.applied.borrow()
    }

    /// Watches [`applied_index`](Replica::applied_index).
    #[must_use]
    pub fn watch_applied(&self) -> watch::Receiver<Option<u64>> {
        self.inner.applied.clone()
    }

    /// Encodes a commit notice for other nodes: the last applied log id, or nothing if there is none.
    ///
    /// A receiver treats it as a heartbeat and postpones elections. So only a leader that has just heard from a quorum may send
    /// it, and not while its disk is stalled or it is transferring leadership.
    #[must_use]
    pub fn commit_notice(&self) -> Bytes {
        let log_id = *self.inner.last_applied.lock();
        log_id.map_or_else(Bytes::new, |log_id| codec::encode(Kind::RaftLogId, &log_id).into())
    }

    /// Processes a [`commit_notice`](Replica::commit_notice) from `leader`, which saves a separate Raft message. A malformed
    /// notice, or one for another leader's entry, is ignored. That is safe, because Raft also sends the commit index shortly
    /// afterwards.
    pub fn apply_commit_notice(&self, leader: u64, notice: &[u8]) {
        let committed = codec::decode::<LogId>(Kind::RaftLogId, notice).ok();
        let Some(committed) = committed.filter(|committed| committed.leader_id.node_id == leader) else { return };
        if self.inner.lost_log.borrow().is_some() || role::is_stopped(self.raft()) {
            return;
        }
        // An empty append, like a heartbeat.
        let vote = Vote::new_committed(committed.leader_id.term, leader);
        let request = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: Some(committed) };
        let raft = self.raft().clone();
        tokio::spawn(async move { raft.append_entries(request).await });
    }

    /// Protects the log from entry `first` on against purging, within [`ReplicaConfig::log_bytes_max`]. `None` releases the hold.
    pub fn hold_log(&self, first: Option<u64>) {
        self.inner.held.store(first.unwrap_or(u64::MAX), Ordering::Release);
    }

    /// Disk space of the entries after `index`.
    #[must_use]
    pub fn log_bytes_after(&self, index: u64) -> u64 {
        self.inner.wal.bytes_after(index)
    }

    /// Takes a snapshot now, which allows purging the log. Returns its last index, or `None` if nothing has been applied.
    ///
    /// # Errors
    /// If the snapshot cannot be written. The node continues with its longer log.
    pub async fn trigger_snapshot(&self) -> io::Result<Option<u64>> {
        let (sender, receiver) = oneshot::channel();
        let stopped = || io::Error::other("this node has stopped");
        self.inner.snapshots.send(sender).await.map_err(|_| stopped())?;
        receiver.await.map_err(|_| stopped())?
    }

    /// Purges the log through `index`, which the newest snapshot must cover, and waits until that is done. Nodes that still need
    /// those entries get the snapshot.
    ///
    /// # Errors
    /// If the node stops, or the purge times out.
    pub async fn purge_through(&self, index: u64) -> Result<(), String> {
        let raft = self.raft();
        raft.trigger().purge_log(index).await.map_err(|fatal| fatal.to_string())?;
        let is_purged = |metrics: &openraft::RaftMetrics<TypeConfig>| metrics.purged.is_some_and(|purged| purged.index >= index);
        raft.wait(Some(PURGE_TIMEOUT)).metrics(is_purged, "purged").await.map(drop).map_err(|error| error.to_string())
    }

    /// This node's current position, encoded as in a snapshot header.
    #[must_use]
    pub fn position(&self) -> Vec<u8> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        encode_position(&SnapshotMeta {
            last_log_id: metrics.last_applied,
            last_membership: StoredMembership::clone(&metrics.membership_config),
        })
    }

    /// The current replication status.
    #[must_use]
    pub fn status(&self) -> ReplicaStatus {
        status::from_metrics(&self.raft().metrics().borrow_watched())
    }

    /// The time since a quorum last acknowledged this leader, or since this follower was last reached by its leader. `None` if no
    /// leader is known, it has not reached this node since its start, or the node has stopped.
    pub async fn since_last_contact(&self) -> Option<Duration> {
        let status = self.status();
        if status.leader == Some(self.id()) {
            return if self.voters().len() == 1 { Some(Duration::ZERO) } else { status.quorum_acknowledged };
        }
        // Raft also dates loading its vote, and a commit notice on this node's own connection, like a message from the leader.
        let reached = self.inner.last_append.elapsed_from(status.leader?)?;
        let accepted = self.raft().with_raft_state(|state| state.vote_last_modified()).await.ok()??;
        Some(reached.max(accepted.elapsed()))
    }

    /// Waits until the status satisfies `predicate`, and returns it.
    ///
    /// # Errors
    /// When the node stops first.
    pub async fn wait_for_status(&self, predicate: impl Fn(&ReplicaStatus) -> bool + Send) -> Result<ReplicaStatus, String> {
        let reached = self.raft().wait(None).metrics(move |metrics| predicate(&status::from_metrics(metrics)), "a status").await;
        reached.map(|metrics| status::from_metrics(&metrics)).map_err(|_| role::stop_reason(self.raft()))
    }

    /// The receiving half, to which a transport delivers messages.
    #[must_use]
    pub fn inbox(&self) -> Inbox {
        let Inner { id, machine, wal, lost_log, stalled, last_append, .. } = &*self.inner;
        Inbox::new(
            *id,
            self.raft().clone(),
            Arc::clone(machine),
            wal.clone(),
            Arc::clone(lost_log),
            stalled.clone(),
            Arc::clone(last_append),
        )
    }

    /// Watches for the discovery that this node has lost log entries that it had acknowledged. It then rejects Raft requests, and
    /// must stop permanently.
    #[must_use]
    pub fn watch_lost_log(&self) -> watch::Receiver<Option<LostLog>> {
        self.inner.lost_log.subscribe()
    }

    /// The first error of the write-ahead log, after which nothing is acknowledged any more.
    #[must_use]
    pub fn log_failure(&self) -> Option<String> {
        self.inner.wal.failure()
    }

    /// Watches whether the log's disk is stalled. A leader should then stop deciding requests.
    #[must_use]
    pub fn watch_stalled(&self) -> watch::Receiver<bool> {
        self.inner.stalled.clone()
    }

    /// Stops Raft and its tasks. The caller remains responsible for closing the log.
    pub async fn shutdown(&self) {
        if let Err(reason) = self.raft().try_shutdown().await {
            tracing::warn!(%reason, "raft did not stop cleanly");
        }
        let mut tasks = std::mem::take(&mut *self.inner.tasks.lock());
        while let Some(result) = tasks.join_next().await {
            if let Err(error) = result {
                tracing::warn!(%error, "a task of the replica did not end cleanly");
            }
        }
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.inner.raft
    }

    /// Finishes an operation of several steps even if the caller goes away. A cancelled change of voters would stay in joint consensus.
    pub(crate) async fn run_to_completion<T: Send + 'static>(
        &self,
        call: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, String> {
        tokio::spawn(call).await.map_err(|_| role::stop_reason(self.raft()))
    }
}
