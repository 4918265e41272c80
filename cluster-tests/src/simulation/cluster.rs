//! The simulated cluster: its nodes, with their disks, clocks and processes.
//!
//! An [`Incarnation`] is one run of a node's process, from a start to the next exit.

use super::disk::{CorruptionKind, DiskLatency, LogCorruption, NodeDisk, write_durably};
use super::network::{Incarnation, Network};
use super::rng::SimulatorEntropy;
use futures::FutureExt;
use node::boot::{BootError, Node, Platform};
use node::clock::Clock;
use node::config::Config;
use node::kit::{self, NodePlan};
use node::rotation_targets::TargetConnector;
use node_adapters::fake::FakeTarget;
use node_adapters::{Endpoint, HttpContext, Login, RotationTarget};
use node_domain::ids::ClockTime;
use node_domain::members::Build;
use parking_lot::Mutex;
use proto::v1;
use raft::Role;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use storage::disk::memory::Faults;
use storage::{Disk, MemoryDisk};
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tonic::service::Routes;

/// The start of simulated time, in microseconds since the Unix epoch. Certificates are validated against the real clock.
const START_TIME_US: u64 = 1_790_000_000_000_000;
/// Small segments and frequent snapshots, so that events that are rare in production are common here.
const SETTINGS: [&str; 5] = [
    "listen.client=127.0.0.1:0",
    "storage.segment_bytes=262144",
    "replication.snapshot_entries=60",
    "replication.entries_kept=10",
    "storage.value_cache_bytes=1048576",
];
/// The file from which the first node bootstraps the cluster.
const BOOTSTRAP_FILE: &str = "bootstrap.sealed";
/// Node addresses are derived from this port. They exist only in the simulated network.
const BASE_PORT: u16 = 7000;
/// The feature level that the initial builds support.
pub(super) const FIRST_FEATURE_LEVEL: u32 = node_domain::migration::LEVEL_MIN;
/// How long a node may take to shut down. This also bounds the remaining tasks of a crashed node.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(120);

/// The gRPC services and the current incarnation of each running node, by node id.
pub(super) type Endpoints = Arc<Mutex<BTreeMap<u64, (Routes, Incarnation)>>>;

/// All simulated nodes and the network between them.
pub(super) struct Cluster {
    temp_dir: tempfile::TempDir,
    pub(super) network: Network,
    pub(super) endpoints: Endpoints,
    pub(super) token: String,
    /// The fake database behind every rotation connection.
    pub(super) database: FakeTarget,
    hosts: BTreeMap<u64, Host>,
    /// The highest node id so far. Ids are never reused.
    highest_id: u64,
    /// The feature level that the newest build supports.
    latest_feature_level: u32,
}

/// The simulated machine of one node. It outlives the node's process.
struct Host {
    disk: MemoryDisk,
    /// The current incarnation's handle to the disk.
    disk_handle: MemoryDisk,
    latency: DiskLatency,
    /// Whether a disk fault was injected that allows the node to exit or fail to start.
    has_disk_fault: bool,
    /// Whether the node is being removed from the cluster. A removed node may exit.
    is_leaving: bool,
    corruption: Option<LogCorruption>,
    clock_offset_ms: Arc<AtomicI64>,
    /// The feature level that the node's build supports from its next start on.
    feature_level: u32,
    start_count: u64,
    incarnation: Incarnation,
    state: State,
}

enum State {
    Down,
    Starting(JoinHandle<Result<Node, BootError>>),
    Up(Box<Node>),
}

fn setup_error(error: std::io::Error) -> String {
    format!("create the nodes' files: {error}")
}

fn replication_stop_reason(node: &Node) -> Option<String> {
    match &*node.replica().watch_role().borrow() {
        Role::Stopped { reason } => Some(reason.clone()),
        _ => None,
    }
}

/// A node that exited without being killed or stopped.
pub(super) struct NodeExit {
    pub(super) node: u64,
    pub(super) reason: String,
    /// Whether a disk fault, a power cut or the node's removal explains the exit.
    pub(super) is_expected: bool,
    pub(super) lost_power: bool,
}

struct FakeConnector(FakeTarget);

impl TargetConnector for FakeConnector {
    fn connect(&self, _: Endpoint, administrator: Login, _: HttpContext) -> Box<dyn RotationTarget> {
        self.0.connect(administrator)
    }
}

/// A node's wall clock: simulated time plus an offset.
struct NodeClock {
    started_at: Instant,
    offset_ms: Arc<AtomicI64>,
}

impl Clock for NodeClock {
    fn now(&self) -> ClockTime {
        let elapsed_us = u64::try_from(self.started_at.elapsed().as_micros()).unwrap_or(u64::MAX);
        ClockTime((START_TIME_US + elapsed_us).saturating_add_signed(self.offset_ms.load(Ordering::Relaxed) * 1000))
    }
}

impl Host {
    fn new(disk: MemoryDisk, feature_level: u32) -> Host {
        let disk_handle = disk.boot();
        let latency = DiskLatency::default();
        let clock_offset_ms = Arc::default();
        let incarnation = Incarnation::default();
        Host {
            disk,
            disk_handle,
            latency,
            has_disk_fault: false,
            is_leaving: false,
            corruption: None,
            clock_offset_ms,
            feature_level,
            start_count: 0,
            incarnation,
            state: State::Down,
        }
    }
}

impl Cluster {
    /// Creates `nodes` nodes with the initial build. Does not start them.
    pub(super) fn new(nodes: u64) -> Result<Cluster, String> {
        let memory = Path::new("/dev/shm");
        let temp_dir = if memory.is_dir() { tempfile::tempdir_in(memory) } else { tempfile::tempdir() }.map_err(setup_error)?;
        let kit = temp_dir.path().join("kit");
        kit::create(&kit, &NodePlan::local(nodes, BASE_PORT)).map_err(|error| error.to_string())?;
        let token = std::fs::read_to_string(kit.join("root-token")).map_err(setup_error)?.trim().to_owned();
        let network = Network::new();
        let endpoints = Endpoints::default();
        let hosts = BTreeMap::new();
        let mut cluster = Cluster {
            temp_dir,
            network,
            endpoints,
            token,
            database: FakeTarget::default(),
            hosts,
            highest_id: nodes,
            latest_feature_level: FIRST_FEATURE_LEVEL,
        };
        (1..=nodes).try_for_each(|id| cluster.add_host(id, FIRST_FEATURE_LEVEL))?;
        Ok(cluster)
    }

    /// Creates a node's host, and copies the node's files from the kit (the generated keys and configuration) to its disk.
    fn add_host(&mut self, id: u64, feature_level: u32) -> Result<(), String> {
        let disk = MemoryDisk::new();
        let data = kit::node_directory(&self.kit(), id).join("data");
        for entry in std::fs::read_dir(&data).map_err(setup_error)? {
            let path = entry.map_err(setup_error)?.path();
            let contents = std::fs::read(&path).map_err(setup_error)?;
            write_durably(&disk, Path::new(path.file_name().unwrap_or_default()), &contents).map_err(setup_error)?;
        }
        self.hosts.insert(id, Host::new(disk, feature_level));
        Ok(())
    }

    /// Creates a node with a new id and a build that supports `feature_level`, without starting it. Returns the request that
    /// adds it to the cluster.
    pub(super) fn add_node(&mut self, feature_level: u32) -> Result<v1::AddLearnerRequest, String> {
        self.highest_id += 1;
        let plan = NodePlan::local(self.highest_id, BASE_PORT).pop().ok_or("the list of node plans is empty")?;
        kit::add_node(&self.kit(), &plan).map_err(|error| error.to_string())?;
        self.add_host(plan.id, feature_level)?;
        let NodePlan { id, zone, client, peer } = plan;
        Ok(v1::AddLearnerRequest { node_id: id, zone, client_address: client, peer_address: peer, auto_promote: false })
    }

    /// Records that a node is being removed from the cluster, so that it may exit.
    pub(super) fn mark_leaving(&mut self, id: u64) {
        if let Some(host) = self.hosts.get_mut(&id) {
            host.is_leaving = true;
        }
    }

    /// Kills and discards a node that is no longer a member.
    pub(super) fn remove_node(&mut self, id: u64) {
        self.kill(id);
        self.hosts.remove(&id);
    }

    pub(super) fn ids(&self) -> Vec<u64> {
        self.hosts.keys().copied().collect()
    }

    /// Nodes that are up.
    pub(super) fn up(&self) -> Vec<(u64, &Node)> {
        let up = self.hosts.iter().filter_map(|(id, host)| match &host.state {
            State::Up(node) => Some((*id, &**node)),
            _ => None,
        });
        up.collect()
    }

    /// Nodes that are neither running nor starting.
    pub(super) fn down(&self) -> Vec<u64> {
        self.hosts.iter().filter(|(_, host)| matches!(host.state, State::Down)).map(|(id, _)| *id).collect()
    }

    fn kit(&self) -> PathBuf {
        self.temp_dir.path().join("kit")
    }

    /// Starts a node in the background, if it is down. [`poll_starts`](Self::poll_starts) reports the result.
    pub(super) fn start(&mut self, id: u64, started_at: Instant) -> Result<(), String> {
        let node_dir = kit::node_directory(&self.kit(), id);
        let network = self.network.clone();
        let Some(host) = self.hosts.get_mut(&id).filter(|host| matches!(host.state, State::Down)) else { return Ok(()) };
        host.start_count += 1;
        host.incarnation = Incarnation::default();
        host.disk.set_faults(Faults::default());
        host.has_disk_fault = false;
        host.disk_handle = host.disk.boot();
        let data = node_dir.join(format!("boot{}", host.start_count));
        let failed = |error: std::io::Error| format!("create the data directory of node {id}: {error}");
        std::fs::create_dir_all(&data).map_err(failed)?;
        // The node reads the bootstrap file from the real directory, but deletes it from the simulated disk.
        if host.disk.exists(Path::new(BOOTSTRAP_FILE)).map_err(failed)? {
            std::fs::copy(node_dir.join("data").join(BOOTSTRAP_FILE), data.join(BOOTSTRAP_FILE)).map_err(failed)?;
        }
        let mut settings: Vec<String> = SETTINGS.iter().map(|setting| (*setting).to_owned()).collect();
        settings.push(format!("node.data={}", data.display()));
        let config =
            Config::load(&node_dir.join("holdfast.toml"), std::iter::empty(), &settings).map_err(|error| error.to_string())?;
        let platform = Platform {
            disk: Arc::new(NodeDisk::new(host.disk_handle.clone(), &data, host.latency.clone())),
            clock: Arc::new(NodeClock { started_at, offset_ms: host.clock_offset_ms.clone() }),
            build: Build { level: host.feature_level, version: format!("simulated {}", host.feature_level) },
            peers: network.for_node(id, &host.incarnation),
            targets: Arc::new(FakeConnector(self.database.clone())),
            ..Platform::real()
        };
        host.state = State::Starting(tokio::spawn(Node::boot(config, platform)));
        Ok(())
    }

    /// Returns the result of each start that has finished since the last call, and marks the successful nodes as up.
    pub(super) async fn poll_starts(&mut self) -> Vec<(u64, Result<(), String>)> {
        let mut results = Vec::new();
        for (id, host) in &mut self.hosts {
            let State::Starting(starting) = &mut host.state else { continue };
            if !starting.is_finished() {
                continue;
            }
            let outcome = match starting.await {
                Ok(Ok(node)) => {
                    self.endpoints.lock().insert(*id, (node.routes(), host.incarnation.clone()));
                    host.state = State::Up(Box::new(node));
                    Ok(())
                }
                failed => {
                    host.state = State::Down;
                    host.incarnation.kill();
                    Err(failed.map_or_else(
                        |error| error.to_string(),
                        |started| started.err().map_or(String::new(), |reason| reason.to_string()),
                    ))
                }
            };
            results.push((*id, outcome));
        }
        results
    }

    /// Simulates `kill -9`: the process is gone, but all its writes survive.
    pub(super) fn kill(&mut self, id: u64) {
        self.terminate(id, |host| {
            host.incarnation.kill();
            host.disk.kill();
        });
    }

    /// Simulates a power cut: each unsynced sector is randomly kept or lost.
    pub(super) fn cut_power(&mut self, id: u64) {
        self.terminate(id, |host| {
            host.incarnation.power_off();
            host.disk.cut_power(&SimulatorEntropy);
        });
    }

    fn terminate(&mut self, id: u64, crash: impl FnOnce(&Host)) {
        let Some(host) = self.hosts.get_mut(&id) else { return };
        self.endpoints.lock().remove(&id);
        crash(host);
        match std::mem::replace(&mut host.state, State::Down) {
            // The node has lost its disk and network, so it can have no further effect. Shut it down in the background.
            State::Up(node) => {
                drop(tokio::spawn(async move { drop(tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await) }));
            }
            State::Starting(starting) => starting.abort(),
            State::Down => {}
        }
    }

    /// Shuts a node down gracefully. Returns false if it was not running, or if it timed out although it has no disk fault and is
    /// not being removed.
    pub(super) async fn stop(&mut self, id: u64) -> bool {
        let Some(host) = self.hosts.get_mut(&id) else { return false };
        let State::Up(node) = std::mem::replace(&mut host.state, State::Down) else { return false };
        let may_hang = host.has_disk_fault || host.is_leaving;
        self.endpoints.lock().remove(&id);
        let stopped = tokio::time::timeout(SHUTDOWN_TIMEOUT, node.shutdown()).await.is_ok();
        host.incarnation.kill();
        host.disk.kill();
        stopped || may_hang
    }

    /// Returns the nodes that have exited since the last call, and marks them as down.
    pub(super) fn reap_exited(&mut self) -> Vec<NodeExit> {
        let mut exits = Vec::new();
        for (id, host) in &mut self.hosts {
            let lost_power = !matches!(host.state, State::Down) && !host.disk_handle.has_power();
            let reason = match &mut host.state {
                _ if lost_power => Some("its power was cut during a write".to_owned()),
                State::Up(node) => match replication_stop_reason(node) {
                    Some(reason) => Some(reason),
                    None => node.wait_for_failure().now_or_never(),
                },
                _ => None,
            };
            if let Some(reason) = reason {
                exits.push(NodeExit {
                    node: *id,
                    reason,
                    is_expected: lost_power || host.has_disk_fault || host.is_leaving,
                    lost_power,
                });
            }
        }
        for NodeExit { node, lost_power, .. } in &exits {
            if *lost_power {
                self.terminate(*node, |host| host.incarnation.power_off());
            } else {
                self.kill(*node);
            }
        }
        exits
    }

    /// Returns a node's disk for fault injection. Until the node's next start, its failures are expected.
    pub(super) fn mark_disk_faulty(&mut self, id: u64) -> Option<MemoryDisk> {
        let host = self.hosts.get_mut(&id)?;
        host.has_disk_fault = true;
        Some(host.disk.clone())
    }

    /// Returns a node's disk, for scheduling a power cut.
    pub(super) fn disk(&self, id: u64) -> Option<&MemoryDisk> {
        self.hosts.get(&id).map(|host| &host.disk)
    }

    /// Makes a node's disk slow.
    pub(super) fn slow_disk(&self, id: u64, extra_ms_max: u64) {
        if let Some(host) = self.hosts.get(&id) {
            host.latency.set_extra_ms(extra_ms_max);
        }
    }

    /// Clears a disk's faults and extra latency. Corrupted bytes stay, and an error that the node has already seen may still make
    /// it exit.
    pub(super) fn heal_disk(&mut self, id: u64) {
        let Some(host) = self.hosts.get(&id) else { return };
        host.latency.set_extra_ms(0);
        host.disk.set_faults(Faults::default());
    }

    /// Corrupts the Raft log of a node that is down. Returns whether that was possible.
    pub(super) fn corrupt_log(&mut self, id: u64, kind: CorruptionKind) -> Result<bool, String> {
        let is_eligible = |host: &&mut Host| host.corruption.is_none() && matches!(host.state, State::Down);
        let Some(host) = self.hosts.get_mut(&id).filter(is_eligible) else { return Ok(false) };
        host.corruption =
            LogCorruption::inject(&host.disk, Path::new("wal"), kind).map_err(|error| format!("corrupt a log: {error}"))?;
        Ok(host.corruption.is_some())
    }

    /// Undoes the log corruption of a node that is down. Returns whether there was any.
    pub(super) fn restore_log(&mut self, id: u64) -> bool {
        let Some(host) = self.hosts.get_mut(&id).filter(|host| matches!(host.state, State::Down)) else { return false };
        host.corruption.take().map(|corruption| corruption.toggle(&host.disk)).is_some()
    }

    /// Removes the temporary directory from a message, because its name differs between runs and would change the trace.
    pub(super) fn strip_temp_dir(&self, text: &str) -> String {
        text.replace(&*self.temp_dir.path().to_string_lossy(), "")
    }

    pub(super) fn has_corrupt_log(&self, id: u64) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.corruption.is_some())
    }

    /// Whether a disk fault, a power cut or its removal allows a node to exit or fail to start.
    pub(super) fn may_fail(&self, id: u64) -> bool {
        self.hosts.get(&id).is_some_and(|host| host.has_disk_fault || host.is_leaving || !host.disk_handle.has_power())
    }

    /// The feature level that a node's build supports.
    pub(super) fn feature_level(&self, id: u64) -> u32 {
        self.hosts.get(&id).map_or(0, |host| host.feature_level)
    }

    /// Installs a build that supports `feature_level`. It takes effect at the node's next start.
    pub(super) fn set_feature_level(&mut self, id: u64, feature_level: u32) {
        self.latest_feature_level = self.latest_feature_level.max(feature_level);
        if let Some(host) = self.hosts.get_mut(&id) {
            host.feature_level = feature_level;
        }
    }

    /// The feature level that the newest build supports.
    pub(super) fn latest_feature_level(&self) -> u32 {
        self.latest_feature_level
    }

    pub(super) fn set_clock_offset(&self, id: u64, offset_ms: i64) {
        if let Some(host) = self.hosts.get(&id) {
            host.clock_offset_ms.store(offset_ms, Ordering::Relaxed);
        }
    }
}
