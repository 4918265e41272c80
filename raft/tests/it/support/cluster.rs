//! A cluster in one process, over either transport.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures::future::select_all;
use raft::{
    Epoch, Machine, Member, ProposeError, Replica, ReplicaConfig, ReplicaStatus, Reply, Role,
    transport::{
        channel::Hub,
        grpc::{GrpcTransport, PeerChannels, PeerTls, raft_service, serve_peer},
    },
};
use storage::MemoryDisk;
use tempfile::TempDir;
use tokio::{net::TcpListener, sync::oneshot, task::JoinHandle};
use tonic::service::Routes;

use super::{certificates::TestCa, log::TestLog, machine::MemoryMachine, proxy::Links, trust::trust_certificates, wait_for};

/// The transport of a test cluster.
pub(crate) enum Net {
    Channel(Hub),
    Grpc { authority: Box<TestCa>, links: Links, listeners: Mutex<BTreeMap<u64, std::net::TcpListener>> },
}

impl Net {
    pub(crate) fn channel() -> Net {
        Net::Channel(Hub::default())
    }

    pub(crate) fn grpc() -> Net {
        Net::grpc_over(Links::default())
    }

    pub(crate) fn grpc_over(links: Links) -> Net {
        Net::Grpc { authority: Box::new(TestCa::new()), links, listeners: Mutex::default() }
    }

    /// Drops all requests from `from` to `to`.
    pub(crate) fn cut_one_way(&self, from: u64, to: u64) {
        match self {
            Net::Channel(hub) => hub.cut_one_way(from, to),
            Net::Grpc { links, .. } => links.cut_one_way(from, to),
        }
    }

    pub(crate) fn isolate(&self, id: u64, others: &[u64]) {
        for other in others {
            self.cut_one_way(id, *other);
            self.cut_one_way(*other, id);
        }
    }

    pub(crate) fn heal(&self) {
        match self {
            Net::Channel(hub) => hub.heal(),
            Net::Grpc { links, .. } => links.heal(),
        }
    }

    /// The address of node `id`. The first call binds its listener.
    fn member(&self, id: u64) -> Member {
        let peer_address = match self {
            Net::Channel(_) => format!("node-{id}"),
            Net::Grpc { listeners, .. } => {
                let mut listeners = listeners.lock().unwrap();
                let listener = listeners.entry(id).or_insert_with(|| {
                    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
                    listener.set_nonblocking(true).unwrap();
                    listener
                });
                listener.local_addr().unwrap().to_string()
            }
        };
        Member { peer_address, client_address: String::new(), zone: format!("zone-{id}") }
    }
}

/// One running node.
pub(crate) struct Node {
    pub(crate) replica: Replica,
    pub(crate) memory: Arc<MemoryMachine>,
    server: Option<(oneshot::Sender<()>, JoinHandle<()>)>,
    wal: TestLog,
}

pub(crate) struct TestCluster {
    pub(crate) net: Net,
    pub(crate) nodes: BTreeMap<u64, Node>,
    config: ReplicaConfig,
    dir: TempDir,
    /// The in-memory disks of the logs, or `None` to use the real disk.
    disks: Option<BTreeMap<u64, MemoryDisk>>,
}

/// Longer timeouts than the defaults, so that tests pass on a busy machine.
pub(crate) fn relaxed_config() -> ReplicaConfig {
    ReplicaConfig {
        heartbeat: Duration::from_millis(100),
        election_min: Duration::from_millis(500),
        election_max: Duration::from_millis(1_000),
        snapshot_check: Duration::from_millis(50),
        ..ReplicaConfig::default()
    }
}

impl TestCluster {
    pub(crate) fn empty(net: Net, config: ReplicaConfig) -> TestCluster {
        TestCluster { net, nodes: BTreeMap::new(), config, dir: TempDir::new().unwrap(), disks: None }
    }

    /// Like `with_nodes`, but the logs are on in-memory disks that support fault injection.
    pub(crate) async fn with_memory_disks(net: Net, config: ReplicaConfig, count: u64) -> TestCluster {
        let mut cluster = TestCluster::empty(net, config);
        cluster.disks = Some((1..=count).map(|id| (id, MemoryDisk::new())).collect());
        cluster.bootstrap(count).await;
        cluster
    }

    /// The disk that the log of node `id` is on.
    pub(crate) fn disk(&self, id: u64) -> &MemoryDisk {
        &self.disks.as_ref().unwrap()[&id]
    }

    /// A cluster of nodes 1 to `count` that has elected a leader.
    pub(crate) async fn with_nodes(net: Net, config: ReplicaConfig, count: u64) -> TestCluster {
        let mut cluster = TestCluster::empty(net, config);
        cluster.bootstrap(count).await;
        cluster
    }

    async fn bootstrap(&mut self, count: u64) {
        for id in 1..=count {
            self.start(id).await;
        }
        let members = (1..=count).map(|id| (id, self.net.member(id))).collect();
        self.replica(1).initialize(members).await.unwrap();
        self.leader().await;
    }

    /// Starts node `id` on whatever its directory holds.
    pub(crate) async fn start(&mut self, id: u64) {
        let dir = self.node_dir(id);
        let memory = MemoryMachine::open(&dir.join("state"));
        let wal = match &self.disks {
            Some(disks) => TestLog::open_on(Arc::new(disks[&id].clone()), &dir.join("wal"), id),
            None => TestLog::open(&dir.join("wal"), id),
        };
        let member = self.net.member(id);
        let machine: Arc<dyn Machine> = memory.clone();
        let (replica, server) = match &self.net {
            Net::Channel(hub) => {
                let transport = hub.transport(id);
                let replica = Replica::start(id, self.config.clone(), wal.wal(), machine, transport).await.unwrap();
                hub.join(id, replica.inbox());
                (replica, None)
            }
            Net::Grpc { authority, links, listeners } => {
                let trust = trust_certificates(Arc::new(PeerTls::new(id, &authority.credentials(id)).unwrap()));
                let channels = PeerChannels::new(trust.clone(), Arc::new(links.dial_from(id)));
                let transport = GrpcTransport::new(channels, Epoch::default());
                let replica = Replica::start(id, self.config.clone(), wal.wal(), machine, transport).await.unwrap();
                let kept = listeners.lock().unwrap().get(&id).map(|listener| listener.try_clone().unwrap());
                let listener = TcpListener::from_std(kept.unwrap()).unwrap();
                let (stop, stopped) = oneshot::channel::<()>();
                let routes = Routes::new(raft_service(replica.inbox(), Epoch::default()));
                let serving = tokio::spawn(async move {
                    serve_peer(listener, trust, routes, None, async { drop(stopped.await) }).await.unwrap();
                });
                (replica, Some((stop, serving)))
            }
        };
        assert_eq!(member, self.net.member(id));
        self.nodes.insert(id, Node { replica, memory, server, wal });
    }

    /// Stops node `id`; its directory stays.
    pub(crate) async fn stop(&mut self, id: u64) {
        let node = self.nodes.remove(&id).unwrap();
        if let Net::Channel(hub) = &self.net {
            hub.leave(id);
        }
        if let Some((stop, serving)) = node.server {
            drop(stop);
            wait_for("the peer port to close", serving).await.unwrap();
        }
        wait_for("the replica to stop", node.replica.shutdown()).await;
        drop(node.replica);
        node.wal.close();
    }

    pub(crate) fn node_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node-{id}"))
    }

    pub(crate) fn member(&self, id: u64) -> Member {
        self.net.member(id)
    }

    pub(crate) fn replica(&self, id: u64) -> &Replica {
        &self.nodes[&id].replica
    }

    pub(crate) fn memory(&self, id: u64) -> &MemoryMachine {
        &self.nodes[&id].memory
    }

    pub(crate) fn ids(&self) -> Vec<u64> {
        self.nodes.keys().copied().collect()
    }

    /// Waits for a leader and returns its id.
    pub(crate) async fn leader(&self) -> u64 {
        self.leader_among(&self.ids()).await
    }

    /// Waits until one of `ids` is a leader with a quorum, and returns its id.
    pub(crate) async fn leader_among(&self, ids: &[u64]) -> u64 {
        let led = async {
            loop {
                let leader = self.elected_among(ids).await;
                if self.replica(leader).read_barrier().await.is_ok() {
                    return leader;
                }
            }
        };
        wait_for("a leader with a quorum", led).await
    }

    async fn elected_among(&self, ids: &[u64]) -> u64 {
        let waits = ids.iter().map(|id| {
            let mut role = self.replica(*id).watch_role();
            Box::pin(async move {
                role.wait_for(Role::is_leader).await.unwrap();
                *id
            })
        });
        select_all(waits).await.0
    }

    pub(crate) fn others(&self, leader: u64) -> Vec<u64> {
        self.ids().into_iter().filter(|id| *id != leader).collect()
    }

    /// Writes through the leader, and returns the index.
    pub(crate) async fn write(&self, payload: &'static str) -> u64 {
        let leader = self.leader().await;
        self.write_starting_at(leader, payload).await
    }

    /// Writes exactly once, even if node `id` has lost its leadership or loses it meanwhile. That can happen at any time after a
    /// restart or a partition, and on a busy machine. Returns an index at or after the entry's.
    pub(crate) async fn write_starting_at(&self, mut id: u64, payload: &'static str) -> u64 {
        let copies = |id: u64| self.memory(id).payloads().iter().filter(|held| **held == payload).count();
        let copies_before = copies(id);
        let written = async {
            loop {
                match self.propose_at(id, payload).await {
                    Err(ProposeError::NotLeader { .. }) => id = self.leader().await,
                    Err(ProposeError::Unknown(_)) if !matches!(*self.replica(id).watch_role().borrow(), Role::Stopped { .. }) => {
                        // Once the next leader has passed a read barrier, the entry is either applied there or lost for good.
                        id = self.leader().await;
                        if copies(id) > copies_before {
                            return self.replica(id).applied_index().unwrap();
                        }
                    }
                    other => return other.unwrap(),
                }
            }
        };
        wait_for(&format!("a leader to commit {payload}"), written).await
    }

    /// Writes through node `id`, which must be the leader and stay it.
    pub(crate) async fn write_at(&self, id: u64, payload: &'static str) -> u64 {
        self.propose_at(id, payload).await.unwrap()
    }

    async fn propose_at(&self, id: u64, payload: &'static str) -> Result<u64, ProposeError> {
        let written = async {
            loop {
                match self.replica(id).propose(Bytes::from_static(payload.as_bytes())).await {
                    // It did not enter the log; on a busy machine answers may be late for a moment.
                    Err(ProposeError::NoQuorum) => drop(self.replica(id).read_barrier().await),
                    other => return other,
                }
            }
        };
        let (index, reply) = wait_for(&format!("{payload} to commit"), written).await?;
        assert!(matches!(reply, Reply::Accepted { .. }), "{reply:?}");
        Ok(index)
    }

    /// Waits until node `id` has applied `index`.
    pub(crate) async fn wait_applied(&self, id: u64, index: u64) {
        let mut applied = self.replica(id).watch_applied();
        let event = applied.wait_for(|applied| *applied >= Some(index));
        wait_for(&format!("node {id} to apply {index}"), event).await.unwrap();
    }

    /// Waits until the status of node `id` is as wanted.
    pub(crate) async fn wait_status(&self, id: u64, what: &str, wanted: impl Fn(&ReplicaStatus) -> bool + Send) {
        wait_for(what, self.replica(id).wait_for_status(wanted)).await.unwrap();
    }

    /// Every node has applied `index`, and all hold exactly `payloads`.
    pub(crate) async fn assert_all_applied(&self, index: u64, payloads: &[&str]) {
        for id in self.ids() {
            self.wait_applied(id, index).await;
            assert_eq!(self.memory(id).payloads(), payloads, "node {id}");
        }
    }

    pub(crate) async fn finish(mut self) {
        for id in self.ids() {
            self.stop(id).await;
        }
    }
}
