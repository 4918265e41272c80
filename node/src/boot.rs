//! The composition root: assembles a node, and shuts it down in order.
//!
//! The clock, disk and entropy are injected ([`Platform`]), so tests boot through the same code.

mod bootstrap;
mod components;
mod member;
mod self_repair;
mod tasks;

use crate::serve::{self, ClientApi};
use components::BootContext;
use member::{Member, PeerPort};
use node_core::backups::BackupManager;
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::clock::jump_file::JumpFile;
use node_core::config::Config;
use node_core::data_dir::startup_repair::StartupRepair;
use node_core::data_dir::{LocalNode, NodeStores, open_local, open_stores};
use node_core::engine::PublishedView;
use node_core::engine::digests::Digests;
use node_core::engine::materializer::Materializer;
use node_core::engine::snapshots::Snapshots;
use node_core::engine::stores::Stores;
use node_core::failover::{Promoter, Restart};
use node_core::gate::Gate;
use node_core::members::leadership;
use node_core::members::liveness::Outages;
use node_core::members::{KeyringProof, PeerLevels};
use node_core::network;
use node_core::paused_archiver::PausedArchiver;
use node_core::platform::boot_error;
pub use node_core::platform::{BootError, Platform};
use node_core::restore::{promote, undo_promotion};
use node_core::seal::kms::SealKms;
use node_core::seal::manager::read_seal;
use node_core::seal::unseal::auto_unseal;
use node_core::seal::{SealManager, SealStore, Unsealed};
use node_services::api::Services;
use node_services::health::Health;
use node_services::health::endpoints::HealthState;
use node_services::tasks::KeyTaskContext;
use raft::transport::grpc::{PeerChannels, PeerTrust};
use raft::{Replica, Role};
use std::sync::{Arc, Weak};
use std::time::Duration;
use storage::DataDirLock;
use storage::journal::Journal;
use storage::journal_index::Indexer;
use storage::wal::Wal;
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// How long to wait for the client listener to stop. It cancels its remaining calls before that.
const DRAIN_TIMEOUT: Duration = serve::DRAIN_TIMEOUT.saturating_add(Duration::from_secs(1));
/// How long to wait for the last references to the stores to be dropped.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long an exiting process waits for background work, once it has stopped serving clients.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// A running node.
pub struct Node {
    client_address: std::net::SocketAddr,
    routes: tonic::service::Routes,
    replica: Replica,
    published: Arc<PublishedView>,
    gate: Gate,
    health: Arc<Health>,
    backup: Weak<BackupManager>,
    stop_clients: CancellationToken,
    stop_peers: CancellationToken,
    clients: JoinSet<Result<(), String>>,
    tasks: JoinSet<Result<(), String>>,
    writers: Writers,
    stores: Weak<Stores>,
    snapshots: Weak<Snapshots>,
    seal_store: Arc<SealStore>,
    digests: Arc<Digests>,
    promoter: Arc<Promoter>,
    _lock: DataDirLock,
}

/// The components that write to the node's disk.
struct Writers {
    wal: Wal,
    journal: Journal,
    index: Indexer,
    materializer: Arc<Materializer>,
}

/// A node's listeners, TLS material, peer connections, clock and seal manager.
struct Ports {
    peer: PeerPort,
    client_listener: TcpListener,
    certificates: Arc<Certificates>,
    /// The clock for record timestamps.
    clock: Arc<AgreedClock>,
    seal: Arc<SealManager>,
}

impl Node {
    /// Starts a node that unseals automatically. Returns once it has applied the entries that it knows to be committed, without
    /// waiting for a leader.
    ///
    /// # Errors
    /// If something that it needs is missing, corrupt, or belongs to another node or cluster, or if it must be unsealed manually.
    pub async fn boot(config: Config, platform: Platform) -> Result<Node, BootError> {
        let base_error = || BootError::new("unseal", String::new());
        let file = read_seal(&config.seal.file).map_err(|cause| BootError { cause, ..base_error() })?;
        let missing = || BootError { cause: format!("seal file {} is missing", config.seal.file.display()), ..base_error() };
        let file = file.ok_or_else(missing)?;
        let needs_operator = || BootError {
            cause: format!("a seal of kind {} must be unsealed with holdfast operator unseal", file.kind()),
            ..base_error()
        };
        let kms = SealKms::new(&platform, &config.seal);
        let unsealed = auto_unseal(&config, &kms, &file).await.ok_or_else(needs_operator)?.map_err(boot_error("unseal"))?;
        let listener = network::listen(&config.listen.client)
            .map_err(|error| listen_error("listen.client", &config.listen.client, &error))?;
        let seal = SealManager::new(&config, &platform, None).map_err(boot_error("the seal"))?;
        Node::boot_unsealed(config, platform, unsealed, listener, Arc::new(seal)).await
    }

    /// Starts an unsealed node on a client listener that is already bound.
    pub(crate) async fn boot_unsealed(
        config: Config,
        platform: Platform,
        unsealed: Unsealed,
        client_listener: std::net::TcpListener,
        seal: Arc<SealManager>,
    ) -> Result<Node, BootError> {
        node_core::fencing::check_marker(&config.node.data).map_err(boot_error("this node is superseded"))?;
        let address = &config.listen.peer;
        let peer_listener = platform.peers.listen(address).await;
        let peer_listener = peer_listener.map_err(|error| listen_error("listen.peer", address, &error))?;
        let client_listener = TcpListener::from_std(client_listener).map_err(|error| client_port_error(&error))?;
        let certificates = Arc::new(Certificates::load(&config.tls, config.node.id)?);
        let settings = config.clone();
        let clock = Arc::new(AgreedClock::new(platform.clock.clone()));
        let host = platform.clone();
        let tls = certificates.peer();
        let node_clock = clock.clone();
        let levels = PeerLevels::new(platform.build.level);
        let node_levels = levels.clone();
        // Reading the logs blocks, so keep it off the async workers.
        let open_task = raft::offload(move || {
            let local = open_local(&settings, &host, unsealed)?;
            undo_promotion(&*host.disk, &settings.node.data).map_err(boot_error("undo an interrupted promotion"))?;
            let trust = PeerTrust::new(tls, KeyringProof::new(&local.barrier), node_levels.clone());
            let channels = PeerChannels::new(trust.clone(), host.peers.dial());
            let opened = open_stores(&settings, &host, &local, &StartupRepair::new(&settings, &host, channels.clone()))?;
            node_levels.attach(opened.published.clone());
            JumpFile::new(&host.disk, &settings.node.data).load(&node_clock, &opened.journal);
            Ok::<_, BootError>((local, opened, trust, channels))
        });
        let (local, opened, trust, channels) = open_task.await.map_err(boot_error("open the data directory"))??;
        let platform = Platform { clock: clock.clone(), ..platform };
        let peer = PeerPort { listener: peer_listener, trust, levels, channels };
        let ports = Ports { peer, client_listener, certificates, clock, seal };
        let zone = config.node.zone.clone();
        let node = Self::assemble(config, platform, local, opened, ports).await?;
        tracing::info!(node = node.id(), %zone, client = %node.client_address, "node started");
        Ok(node)
    }

    async fn assemble(
        config: Config,
        platform: Platform,
        local: LocalNode,
        opened: NodeStores,
        ports: Ports,
    ) -> Result<Node, BootError> {
        let Ports { peer, client_listener, certificates, clock, seal: seal_mgr } = ports;
        let published = opened.published.clone();
        let outages = Arc::<Outages>::default();
        let stop_clients = CancellationToken::new();
        let stop_peers = CancellationToken::new();
        let mut jobs = JoinSet::new();
        let mut clients = JoinSet::new();
        let boot = BootContext {
            config: &config,
            platform: &platform,
            local: &local,
            opened: &opened,
            certificates: &certificates,
            clock: &clock,
            seal: &seal_mgr,
        };
        let Member { replica, gate, ctx, greetings, standbys, awaited, promoter, backups, rotation } =
            member::start(&boot, peer, &mut jobs, &stop_peers).await?;
        let key_tasks = KeyTaskContext::new(&ctx.engine, &replica, &rotation, &config);
        node_services::tasks::start_key_tasks(key_tasks, &mut jobs, &stop_clients);
        tasks::start_peer_sync(&config, &platform, greetings.clone(), &clock, &mut jobs, &stop_peers);
        let features = tasks::start_features(&config, &platform, &local, &replica, &ctx, &mut jobs, &stop_peers)?;
        let backup = components::backup_manager(&config, &local, backups, &ctx);
        let health = components::health_checks(&boot, &ctx, &features, &greetings, &standbys, &backup);
        tasks::watch_standbys(&standbys, awaited, &ctx.engine, &mut jobs, &stop_peers);
        tasks::start_maintenance(&platform, &replica, &ctx, &health, &outages, &mut jobs, &stop_peers);
        tasks::watch_certificates(&certificates, &platform, &ctx, &mut jobs, &stop_peers);
        self_repair::start(&config, &platform, &opened, &ctx, &replica, &mut jobs, &stop_peers);
        tasks::start_backups(&config, &platform, &backup, &replica, &mut jobs, &stop_clients, &stop_peers);
        tasks::watch_health(&health, &backup, &replica, &mut jobs, &stop_peers);
        features.attach(&components::for_features(&config, &health, &backup, &seal_mgr));
        let client_address = client_listener.local_addr().map_err(|error| client_port_error(&error))?;
        seal_mgr.finish_unseal(local.seal_store.clone(), local.barrier.clone());
        let seal = components::seal_service(&config, &platform, &seal_mgr, &ctx, &replica);
        let to_flush = Arc::downgrade(&backup);
        let services =
            Services { context: ctx, replica: replica.clone(), seal, rotation, backup, health: health.clone(), outages };
        let server = ClientApi::new(services, &promoter, features, &config, HealthState::new(seal_mgr, &config.node.zone));
        let routes = server.routes.clone();
        let NodeStores { wal, journal, index, materializer, stores, snapshots, digests, .. } = opened;
        clients.spawn(serve::clients(client_listener, certificates.client(), server, stop_clients.clone()));
        Ok(Node {
            client_address,
            routes,
            replica,
            published,
            gate,
            health,
            backup: to_flush,
            stop_clients,
            stop_peers,
            clients,
            tasks: jobs,
            writers: Writers { wal, journal, index, materializer },
            stores,
            snapshots: Arc::downgrade(&snapshots),
            seal_store: local.seal_store,
            digests,
            promoter,
            _lock: local.lock,
        })
    }

    /// The node id.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.replica.id()
    }

    /// The address of the client listener.
    #[must_use]
    pub fn client_address(&self) -> std::net::SocketAddr {
        self.client_address
    }

    /// The gRPC routes, for in-process callers, which bypass the network and TLS.
    #[must_use]
    pub fn routes(&self) -> tonic::service::Routes {
        self.routes.clone()
    }

    /// The Raft replica, for tests and tools that inspect internals.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Whether it can serve requests.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.health.is_serving()
    }

    pub(crate) fn health(&self) -> Arc<Health> {
        self.health.clone()
    }

    /// Revision, chain and digest of its applied state.
    #[must_use]
    pub fn applied_state(&self) -> (u64, [u8; 32], [u8; 32]) {
        let view = self.published.view();
        (view.state.revision().0, view.chain, view.state.digest())
    }

    /// Its applied state, for tests and tools that inspect internals.
    #[must_use]
    pub fn state(&self) -> node_domain::State {
        self.published.view().state.clone()
    }

    /// Its local snapshots, for tests and tools that inspect internals.
    #[must_use]
    pub fn snapshots(&self) -> Option<Arc<Snapshots>> {
        self.snapshots.upgrade()
    }

    /// The feature level of its applied state: what a build must understand to be a member.
    #[must_use]
    pub fn level(&self) -> u32 {
        self.published.view().state.members().level()
    }

    /// Waits until a component fails and returns the reason. The node should then be stopped.
    pub async fn wait_for_failure(&mut self) -> String {
        let mut role = self.replica.watch_role();
        let ended = |ended: Option<Result<Result<(), String>, tokio::task::JoinError>>| match ended {
            Some(Ok(Err(reason))) => reason,
            Some(Err(error)) => error.to_string(),
            Some(Ok(Ok(()))) | None => "a component of the node stopped".to_owned(),
        };
        loop {
            tokio::select! {
                result = self.clients.join_next() => return ended(result),
                result = self.tasks.join_next() => match result {
                    // Background tasks such as the bootstrap may finish normally.
                    Some(Ok(Ok(()))) => {}
                    result => return ended(result),
                },
                changed = role.changed() => {
                    if let Role::Stopped { reason } = &*role.borrow() {
                        return reason.clone();
                    }
                    if changed.is_err() {
                        return "replication stopped".to_owned();
                    }
                }
            }
        }
    }

    /// Returns the keys for a restart if the state has diverged or is corrupt, or a database is unusable. A restart repairs these.
    pub(crate) fn keys_for_repair(&self) -> Option<Unsealed> {
        let lost = self.stores.upgrade().is_some_and(|stores| stores.is_unusable());
        let is_corrupt = self.snapshots.upgrade().is_some_and(|snapshots| snapshots.state_check.mismatch().is_some());
        (lost || is_corrupt || self.digests.has_diverged()).then(|| self.seal_store.unsealed())
    }

    /// Whether the node failed because its disk is full. `reason` comes from [`wait_for_failure`](Node::wait_for_failure), and
    /// may be only a symptom.
    pub(crate) fn ran_out_of_space(&self, reason: &str) -> bool {
        let Writers { wal, journal, materializer, .. } = &self.writers;
        let stores = [wal.failure(), journal.failure(), materializer.watch_failure().borrow().clone()];
        stores.iter().flatten().map(String::as_str).chain([reason]).any(crate::disk_full::is_cause_of)
    }

    /// The archiver that frees space while the node is paused, unless it must not write to the backup location.
    pub(crate) fn archiver(&self, config: &Config, platform: &Platform) -> Option<PausedArchiver> {
        let is_barred = self.published.view().state.recovery().is_test_copy() || self.digests.has_diverged();
        PausedArchiver::new(config, platform, self.writers.journal.clone()).filter(|_| !is_barred)
    }

    /// The keys for a restart.
    pub(crate) fn unsealed(&self) -> Unsealed {
        self.seal_store.unsealed()
    }

    /// The component that promotes the standbys.
    pub(crate) fn promoter(&self) -> Arc<Promoter> {
        self.promoter.clone()
    }

    /// Stops, and rewrites the data directory for a promotion. If that fails, returns the reason, and the node restarts
    /// unchanged.
    ///
    /// # Errors
    /// As [`try_shutdown`](Node::try_shutdown).
    pub(crate) async fn promote(
        mut self,
        config: Config,
        platform: Platform,
        restart: Restart,
    ) -> Result<Option<String>, String> {
        // A last upload would wait for the lost leader. The new epoch begins with a full snapshot.
        self.backup = Weak::new();
        let unsealed = self.unsealed();
        self.try_shutdown().await?;
        let written = raft::offload(move || promote(&config, &platform, unsealed, restart)).await;
        Ok(written.map_err(|error| error.to_string())?.err().map(|error| error.to_string()))
    }

    /// Shuts down in order: transfers leadership, drains in-flight calls, stops replication, and closes the stores.
    pub async fn shutdown(self) {
        let _ = self.try_shutdown().await;
    }

    /// Like [`shutdown`](Node::shutdown), for a process that exits next.
    ///
    /// Snapshots and databases wait for low-priority threads, which a busy machine can delay for minutes. The next start recovers
    /// them from the logs, so they get a limited time.
    pub(crate) async fn shutdown_for_exit(mut self) {
        self.stop_clients().await;
        let journal = self.writers.journal.clone();
        let rest = tokio::spawn(async move {
            self.stop_replication().await;
            self.close().await
        });
        match tokio::time::timeout(EXIT_TIMEOUT, rest).await {
            Ok(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Ok(_) => {}
            Err(_) => {
                tracing::warn!("background work was still running after {EXIT_TIMEOUT:?}; the next start resumes it");
                let _ = raft::offload(move || journal.close()).await;
            }
        }
    }

    /// Like [`shutdown`](Node::shutdown), but reports whether the stores were released, so that this process can reopen them.
    ///
    /// # Errors
    /// If the stores are still in use. The process should then exit.
    pub(crate) async fn try_shutdown(mut self) -> Result<(), String> {
        self.stop_serving().await;
        self.close().await
    }

    /// Stops serving clients and replicating. The stores stay open.
    pub(crate) async fn stop_serving(&mut self) {
        self.stop_clients().await;
        self.stop_replication().await;
    }

    async fn stop_clients(&mut self) {
        leadership::step_down(&self.replica).await;
        // New calls are sent to another node; in-flight calls finish.
        self.gate.close();
        self.stop_clients.cancel();
        if tokio::time::timeout(DRAIN_TIMEOUT, drain(&mut self.clients)).await.is_err() {
            tracing::warn!("requests were still running after {DRAIN_TIMEOUT:?} and were cancelled");
            self.clients.abort_all();
        }
        // A state that has diverged from the others must not be saved.
        if let Some(backup) = self.backup.upgrade().filter(|_| !self.digests.has_diverged()) {
            backup.flush().await;
            backup.release_location().await;
        }
    }

    async fn stop_replication(&mut self) {
        self.stop_peers.cancel();
        self.replica.shutdown().await;
        self.tasks.abort_all();
        drain(&mut self.tasks).await;
    }

    /// Closes the stores after [`stop_serving`](Node::stop_serving).
    ///
    /// # Errors
    /// When something still holds the stores.
    pub(crate) async fn close(self) -> Result<(), String> {
        let Writers { wal, journal, index, materializer } = self.writers;
        // The indexer has a low priority, so the other stores close without waiting for it.
        let index_task = raft::offload(move || drop(index));
        let close_task = raft::offload(move || {
            if let Err(error) = journal.sync_blocking() {
                tracing::warn!(%error, "the journal could not be synced; it will be recovered from the Raft log");
            }
            if let Err(error) = materializer.flush() {
                tracing::warn!(%error, "the state database could not be flushed; it will be recovered from the Raft log");
            }
            drop(materializer);
            journal.close();
            wal.close();
        });
        if let Err(error) = close_task.await.and(index_task.await) {
            tracing::warn!(%error, "the stores did not close cleanly");
        }
        tracing::info!(node = self.replica.id(), "node stopped");
        // The replica references the stores through the state machine, and so do the health checks.
        drop(self.replica);
        drop(self.health);
        drop(self.promoter);
        drop(self.routes);
        let deadline = tokio::time::Instant::now() + RELEASE_TIMEOUT;
        while self.stores.strong_count() > 0 {
            if tokio::time::Instant::now() > deadline {
                return Err("a request is still using the node's storage".to_owned());
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        Ok(())
    }
}

async fn drain(tasks: &mut JoinSet<Result<(), String>>) {
    while tasks.join_next().await.is_some() {}
}

/// The address in `setting` cannot be bound.
pub(crate) fn listen_error(setting: &'static str, address: &str, error: &std::io::Error) -> BootError {
    BootError::new(&format!("setting {setting}: listen on {address}"), error.to_string()).for_setting(setting)
}

/// The client port is bound, but its socket cannot be used.
pub(crate) fn client_port_error(error: &std::io::Error) -> BootError {
    BootError::new("listen.client", error.to_string()).for_setting("listen.client")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::kit::{self, NodePlan};
    use node_services::tasks::spawn_until;

    const DEADLINE: Duration = Duration::from_secs(60);

    async fn panics() {
        panic!("the task has a bug");
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_background_task_that_fails_or_panics_fails_the_node() {
        let folder = tempfile::tempdir().unwrap();
        let directory = folder.path().join("kit");
        let plan = NodePlan::parse("id=1,zone=a,client=127.0.0.1:0,peer=127.0.0.1:0").unwrap();
        kit::create(&directory, &[plan]).unwrap();
        let config = Config::load(&kit::node_directory(&directory, 1).join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
        let mut node = Node::boot(config, Platform::real()).await.unwrap();

        // A task that succeeds, as the initialization of the cluster does, is not a failure.
        node.tasks.spawn(async { Ok(()) });
        node.tasks.spawn(async { Err("the task gave up".to_owned()) });
        assert_eq!(tokio::time::timeout(DEADLINE, node.wait_for_failure()).await.unwrap(), "the task gave up");

        spawn_until(&node.stop_peers, &mut node.tasks, panics());
        let reason = tokio::time::timeout(DEADLINE, node.wait_for_failure()).await.unwrap();
        assert!(reason.contains("the task has a bug"), "{reason}");
        node.shutdown().await;
    }
}
