//! One node's replica: starts raft over a log, a machine and a transport, and is the handle to all of it.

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
    transport::{Inbox, LostLog, grpc::GrpcTransport},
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
    tasks: Mutex<JoinSet<()>>,
}

/// Why a replica did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The intervals contradict each other.
    #[error("replication settings: {0}")]
    Config(#[from] openraft::ConfigError),
    /// The machine's snapshot cannot be used.
    #[error("cannot read the position of the newest snapshot: {0}")]
    Snapshot(#[source] io::Error),
    /// The log or the state is not what raft left behind.
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

/// Why a read cannot be linearized here and now.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// Only the leader can say.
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
    #[must_use]
    pub fn start_grpc(
        id: u64,
        config: ReplicaConfig,
        wal: Wal,
        machine: Arc<dyn Machine>,
        transport: GrpcTransport,
    ) -> BoxFuture<'static, Result<Replica, StartError>> {
        Box::pin(Replica::start(id, config, wal, machine, transport))
    }

    /// Starts the replica of node `id`. Returns when every entry known to be committed is applied again; leadership and the
    /// rest arrive later, see [`watch_role`](Replica::watch_role).
    ///
    /// `machine` must stand where its newest snapshot says. A replica without a cluster waits to be founded
    /// ([`initialize`](Replica::initialize)) or to hear from a leader that added it.
    ///
    /// # Errors
    /// When the settings contradict each other, or log and snapshot do not belong together.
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
        let (applied, last_applied) = (state_machine.watch_applied(), state_machine.last_applied());
        let log = LogStore::new(wal.clone());
        let raft = Raft::new(id, settings, transport, log, state_machine).await;
        let raft = raft.map_err(|fatal| StartError::Raft(fatal.to_string()))?;
        // Raft publishes where it stands before it answers anything.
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
        let (proposer, tasks) = (Proposer::new(raft.clone()), Mutex::new(tasks));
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
            tasks,
        };
        Ok(Replica { inner: Arc::new(inner) })
    }

    /// This node.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.inner.id
    }

    /// How it was set up.
    #[must_use]
    pub fn config(&self) -> &ReplicaConfig {
        &self.inner.config
    }

    /// Puts `payload` into the log. It is queued when this returns, so two calls in order enter the log in order, and any
    /// number may be on their way; await the proposal for its index and reply, which come after it was committed, folded
    /// and published.
    ///
    /// There is no timeout: on a leader without a quorum the answer waits until there is one again, or until another
    /// leader's log has replaced the entry.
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

    /// Who leads, as far as this node knows.
    #[must_use]
    pub fn leader(&self) -> Option<Leader> {
        role::leader(&self.raft().metrics().borrow_watched())
    }

    /// What this node is, as it changes. The last value is [`Role::Stopped`].
    #[must_use]
    pub fn watch_role(&self) -> watch::Receiver<Role> {
        self.inner.role.clone()
    }

    /// Whether this node leads, as far as it knows.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        self.inner.role.borrow().is_leader()
    }

    /// Confirms with a quorum that this node leads, and waits until it has applied all that was committed when it asked.
    /// Returns the index that a linearizable read must have seen, and that is applied.
    ///
    /// # Errors
    /// When this node does not lead, or no quorum answers within [`ReplicaConfig::barrier_timeout`].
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

    /// Index of the last entry folded into the state and published; none where there is none.
    #[must_use]
    pub fn applied_index(&self) -> Option<u64> {
        *self.inner.applied.borrow()
    }

    /// The same, as it moves.
    #[must_use]
    pub fn watch_applied(&self) -> watch::Receiver<Option<u64>> {
        self.inner.applied.clone()
    }

    /// News for other nodes of what has committed: all that this node has applied. Empty where it has applied nothing.
    ///
    /// A node that hears it takes it for a heartbeat, and starts no election for a while. So only a leader that has just heard from a quorum may
    /// send it. A leader whose disk stalls, or that hands over, has to be silent.
    #[must_use]
    pub fn commit_notice(&self) -> Bytes {
        let log_id = *self.inner.last_applied.lock();
        log_id.map_or_else(Bytes::new, |log_id| codec::encode(Kind::RaftLogId, &log_id).into())
    }

    /// Takes in [`commit_news`](Replica::commit_news) of node `leader`, so that raft need not send it in a message of its own. News of another
    /// node's lead is ignored, as is what cannot be read. Nothing is lost by that: raft tells what has committed, too, a little later.
    pub fn apply_commit_notice(&self, leader: u64, notice: &[u8]) {
        let committed = codec::decode::<LogId>(Kind::RaftLogId, notice).ok();
        let Some(committed) = committed.filter(|committed| committed.leader_id.node_id == leader) else { return };
        if self.inner.lost_log.borrow().is_some() || role::is_stopped(self.raft()) {
            return;
        }
        // An append of nothing, as heartbeats are.
        let vote = Vote::new_committed(committed.leader_id.term, leader);
        let request = AppendEntriesRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: Some(committed) };
        let raft = self.raft().clone();
        tokio::spawn(async move { raft.append_entries(request).await });
    }

    /// Keeps the log from entry `first` on for somebody who still needs it, within [`ReplicaConfig::log_bytes_max`]; `None` lets go.
    pub fn hold_log(&self, first: Option<u64>) {
        self.inner.held.store(first.unwrap_or(u64::MAX), Ordering::Release);
    }

    /// Disk space of the entries after `index`.
    #[must_use]
    pub fn log_bytes_after(&self, index: u64) -> u64 {
        self.inner.wal.bytes_after(index)
    }

    /// Takes a snapshot now and lets the log be purged to it. Returns the index it holds, none where nothing has been applied.
    ///
    /// # Errors
    /// When it could not be written; the node goes on with its longer log.
    pub async fn trigger_snapshot(&self) -> io::Result<Option<u64>> {
        let (sender, receiver) = oneshot::channel();
        let stopped = || io::Error::other("this node has stopped");
        self.inner.snapshots.send(sender).await.map_err(|_| stopped())?;
        receiver.await.map_err(|_| stopped())?
    }

    /// Removes the log up to an entry that the newest snapshot holds, though others may want it still: they get the snapshot. Returns when
    /// it is gone.
    ///
    /// # Errors
    /// When the node stops, or the entries are not gone in time.
    pub async fn purge_through(&self, index: u64) -> Result<(), String> {
        let raft = self.raft();
        raft.trigger().purge_log(index).await.map_err(|fatal| fatal.to_string())?;
        let is_purged = |metrics: &openraft::RaftMetrics<TypeConfig>| metrics.purged.is_some_and(|purged| purged.index >= index);
        raft.wait(Some(PURGE_TIMEOUT)).metrics(is_purged, "purged").await.map(drop).map_err(|error| error.to_string())
    }

    /// Where this node stands now, as a snapshot of its state would say.
    #[must_use]
    pub fn position(&self) -> Vec<u8> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        encode_position(&SnapshotMeta {
            last_log_id: metrics.last_applied,
            last_membership: StoredMembership::clone(&metrics.membership_config),
        })
    }

    /// Where replication stands.
    #[must_use]
    pub fn status(&self) -> ReplicaStatus {
        status::from_metrics(&self.raft().metrics().borrow_watched())
    }

    /// How long the cluster has been silent for this node: since a quorum answered it, where it leads; since it heard the leader, where it
    /// does not. None where it has heard of no leader yet, or has stopped.
    pub async fn since_last_contact(&self) -> Option<Duration> {
        let status = self.status();
        if status.leader == Some(self.id()) {
            return if self.voters().len() == 1 { Some(Duration::ZERO) } else { status.quorum_acknowledged };
        }
        status.leader?;
        let last_contact = self.raft().with_raft_state(|state| state.vote_last_modified()).await;
        last_contact.ok()?.map(|instant| instant.elapsed())
    }

    /// Waits until replication stands as wanted, and returns where it stands.
    ///
    /// # Errors
    /// When the node stops first.
    pub async fn wait_for_status(&self, predicate: impl Fn(&ReplicaStatus) -> bool + Send) -> Result<ReplicaStatus, String> {
        let reached = self.raft().wait(None).metrics(move |metrics| predicate(&status::from_metrics(metrics)), "a status").await;
        reached.map(|metrics| status::from_metrics(&metrics)).map_err(|_| role::stop_reason(self.raft()))
    }

    /// The receiving half, for a transport to hand messages to.
    #[must_use]
    pub fn inbox(&self) -> Inbox {
        let Inner { id, machine, wal, lost_log, stalled, .. } = &*self.inner;
        Inbox::new(*id, self.raft().clone(), Arc::clone(machine), wal.clone(), Arc::clone(lost_log), stalled.clone())
    }

    /// Whether a leader told this node that its log ends before what it had acknowledged. The node takes nothing from that leader any
    /// more, and is to stop for good.
    #[must_use]
    pub fn watch_lost_log(&self) -> watch::Receiver<Option<LostLog>> {
        self.inner.lost_log.subscribe()
    }

    /// The first error of the write-ahead log, after which nothing is acknowledged any more.
    #[must_use]
    pub fn log_failure(&self) -> Option<String> {
        self.inner.wal.failure()
    }

    /// Whether the disk of its log stalls, as it changes: a node that leads should then decide nothing more.
    #[must_use]
    pub fn watch_stalled(&self) -> watch::Receiver<bool> {
        self.inner.stalled.clone()
    }

    /// Stops raft and everything started with it. The log is left to whoever opened it.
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
