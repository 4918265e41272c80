//! The composition root: puts one node together, and takes it apart in order.
//!
//! What lies around the node is handed to it ([`Ambient`]); tests boot the same function with another.

mod bootstrap;
mod components;
mod self_repair;
mod tasks;

use crate::serve::{self, Serving};
use node_core::backups::Saving;
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::clock::jump_file::JumpFile;
use node_core::config::Config;
use node_core::data_dir::startup_repair::Rescue;
use node_core::data_dir::{Local, Opened, open_local, open_stores};
use node_core::engine::Published;
use node_core::engine::digests::Digests;
use node_core::engine::materializer::Materializer;
use node_core::engine::proposer::{self, Proposer, Submission};
use node_core::engine::stores::Stores;
use node_core::failover::{Promoter, Restart};
use node_core::gate::Gate;
use node_core::leadership;
use node_core::members::RingProof;
use node_core::members::greetings::Greetings;
use node_core::members::liveness::Silence;
use node_core::members::standby::Standbys;
use node_core::network;
use node_core::paused_archiver::PausedArchiver;
use node_core::platform::failed;
pub use node_core::platform::{Ambient, BootError};
use node_core::repair::peers::RepairPeers;
use node_core::restore::{promote, undo_promotion};
use node_core::seal::kms::Keeper;
use node_core::seal::manager::read_seal;
use node_core::seal::peers::Peers;
use node_core::seal::unseal::by_itself;
use node_core::seal::{Custody, Rotation, SealDesk, Unsealed};
use node_services::api::Services;
use node_services::health::Health;
use node_services::health::endpoints::Board;
use node_services::tasks::Managed;
use raft::transport::grpc::{GrpcTransport, PeerChannels, PeerListener, PeerTrust};
use raft::{Replica, Role};
use std::sync::{Arc, Weak};
use std::time::Duration;
use storage::DataDirLock;
use storage::journal::Journal;
use storage::journal_index::IndexKeeper;
use storage::wal::Wal;
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// How long the port for clients may take to end: it cuts calls off before.
const DRAIN: Duration = serve::DRAIN.saturating_add(Duration::from_secs(1));
/// How long whoever still looks into the stores may take to let go of them.
const LETTING_GO: Duration = Duration::from_secs(10);

/// A running node.
pub struct Node {
    client_address: std::net::SocketAddr,
    routes: tonic::service::Routes,
    replica: Replica,
    published: Arc<Published>,
    gate: Gate,
    health: Arc<Health>,
    saving: Weak<Saving>,
    stop_clients: CancellationToken,
    stop_peers: CancellationToken,
    clients: JoinSet<Result<(), String>>,
    others: JoinSet<Result<(), String>>,
    writers: Writers,
    stores: Weak<Stores>,
    custody: Arc<Custody>,
    digests: Arc<Digests>,
    promoter: Arc<Promoter>,
    _lock: DataDirLock,
}

/// What writes to the node's disk.
struct Writers {
    wal: Wal,
    journal: Journal,
    index: IndexKeeper,
    materializer: Arc<Materializer>,
}

/// Where a node listens, how it reaches the others, and the desk of its seal.
struct Ports {
    peer_listener: PeerListener,
    client_listener: TcpListener,
    certificates: Arc<Certificates>,
    trust: PeerTrust,
    channels: PeerChannels,
    /// What the node stamps records with.
    clock: Arc<AgreedClock>,
    desk: Arc<SealDesk>,
}

impl Node {
    /// Starts a node whose seal opens by itself, and returns when it has applied what it knows to be committed; who leads is found out
    /// later.
    ///
    /// # Errors
    /// When something it needs is missing, damaged, or belongs to another node or cluster, or when people are needed to unseal it.
    pub async fn boot(config: Config, ambient: Ambient) -> Result<Node, BootError> {
        let doing = || BootError { doing: "unseal".into(), cause: String::new() };
        let file = read_seal(&config.seal.file).map_err(|cause| BootError { cause, ..doing() })?;
        let missing = || BootError { cause: format!("seal file {} is missing", config.seal.file.display()), ..doing() };
        let file = file.ok_or_else(missing)?;
        let people = || BootError {
            cause: format!("a seal of kind {} must be unsealed with holdfast operator unseal", file.kind()),
            ..doing()
        };
        let keeper = Keeper::new(&ambient, &config.seal);
        let unsealed = by_itself(&config, &keeper, &file).await.ok_or_else(people)?.map_err(failed("unseal"))?;
        let listener = network::listen(&config.listen.client)
            .map_err(failed(format!("setting listen.client: listen on {}", config.listen.client)))?;
        let desk = SealDesk::new(&config, &ambient, None).map_err(failed("the seal"))?;
        Node::boot_unsealed(config, ambient, unsealed, listener, Arc::new(desk)).await
    }

    /// Starts a node with its opened seal on a port that is bound already.
    pub(crate) async fn boot_unsealed(
        config: Config,
        ambient: Ambient,
        unsealed: Unsealed,
        client_listener: std::net::TcpListener,
        desk: Arc<SealDesk>,
    ) -> Result<Node, BootError> {
        node_core::fencing::check_marker(&config.node.data).map_err(failed("this node is superseded"))?;
        let place = &config.listen.peer;
        let peer_listener = ambient.peers.listen(place).await;
        let peer_listener = peer_listener.map_err(failed(format!("setting listen.peer: listen on {place}")))?;
        let client_listener = TcpListener::from_std(client_listener).map_err(failed("listen.client"))?;
        let certificates = Arc::new(Certificates::load(&config.tls, config.node.id)?);
        let settings = config.clone();
        let clock = Arc::new(AgreedClock::new(ambient.clock.clone()));
        let (around, tls, resumed) = (ambient.clone(), certificates.peer(), clock.clone());
        // Logs are read: that does not belong on the threads that serve.
        let opening = raft::offload(move || {
            let local = open_local(&settings, &around, unsealed)?;
            undo_promotion(&*around.disk, &settings.node.data).map_err(failed("undo an interrupted promotion"))?;
            let proof = RingProof::new(&local.sealing);
            let trust = proof.clone().trust(tls, &around.build);
            let channels = PeerChannels::new(trust.clone(), around.peers.dial());
            let opened = open_stores(&settings, &around, &local, &Rescue::new(&settings, &around, channels.clone()))?;
            proof.follow(opened.published.clone());
            JumpFile::new(&around.disk, &settings.node.data).load(&resumed, &opened.journal);
            Ok::<_, BootError>((local, opened, trust, channels))
        });
        let (local, opened, trust, channels) = opening.await.map_err(failed("open the data directory"))??;
        let ambient = Ambient { clock: clock.clone(), ..ambient };
        let ports = Ports { peer_listener, client_listener, certificates, trust, channels, clock, desk };
        let zone = config.node.zone.clone();
        let node = Self::connect(config, ambient, local, opened, ports).await?;
        tracing::info!(node = node.id(), %zone, client = %node.client_address, "node started");
        Ok(node)
    }

    async fn connect(config: Config, ambient: Ambient, local: Local, opened: Opened, ports: Ports) -> Result<Node, BootError> {
        let Ports { peer_listener, client_listener, certificates, trust, channels, clock, desk: seal_desk } = ports;
        let (id, published, silence) = (local.owner.node, opened.published.clone(), Arc::<Silence>::default());
        let replica_config = config.replication.replica(&storage_crypto::hex::encode(&local.owner.cluster));
        let transport = GrpcTransport::new(channels.clone(), opened.epoch.clone());
        let (acknowledged, awaited) = (transport.acknowledged().clone(), transport.awaited_commits().clone());
        let replica = Replica::start_grpc(id, replica_config, opened.wal.clone(), opened.fold.clone(), transport).await;
        let replica = replica.map_err(failed("start replication"))?;
        let (desk, submissions) = mpsc::channel::<Submission>(proposer::QUEUE_MAX);
        let (stop_clients, stop_peers) = (CancellationToken::new(), CancellationToken::new());
        let (gate, mut others, mut clients) = (Gate::new(id), JoinSet::new(), JoinSet::new());
        let proposer = Proposer::new(replica.clone(), published.clone(), clock.clone(), awaited.clone());
        tasks::decide_while_leading(proposer, submissions, &mut others);
        tasks::watch(&mut others, &opened.materializer, &opened.stores);
        let backups = components::open_backups(&config, &ambient, &local, &opened, &replica, &channels)?;
        let greetings = Greetings::new((&config, &ambient.disk, &published), &local.sealing, &clock, &replica, &channels);
        let (holdings, standbys) = (components::holdings(&local, &opened), Standbys::new(&replica, &published, &channels));
        let promoter = components::promoter(&config, &ambient, &opened, &replica, &channels, &gate);
        let routes = components::peer_routes(
            (&greetings, &standbys),
            &desk,
            (&holdings, seal_desk.keeper()),
            &opened,
            &backups,
            &promoter,
        );
        components::serve_others(&mut others, peer_listener, trust, routes, stop_peers.clone());
        let conduit = components::open_conduit(&replica, &channels, &published, desk, tasks::keep_contact(&replica, &mut others));
        let helpers = RepairPeers::new(channels.clone(), replica.clone());
        let door = components::open_door(&config, &ambient, &local, &opened, (conduit, helpers), &gate, &backups);
        door.authn.learn_clients(certificates.client());
        components::start_fencing((&config, &ambient), (&opened, &door), (&replica, &channels, &promoter), &mut others).await?;
        bootstrap::found_if_new(&config, &ambient, &local, &replica, &door, &mut others, &stop_peers)?;
        let (peers, engine) = (Peers::new(replica.clone(), channels), door.engine.clone());
        let rotation = Arc::new(Rotation::new(holdings, peers, replica.clone(), engine.clone(), seal_desk.keeper().clone()));
        tasks::watch_logs(&config, &ambient, &replica, (acknowledged, engine.clone()), &mut others);
        node_services::tasks::start(Managed::new(&engine, &replica, &rotation, &config), &mut others, &stop_clients);
        tasks::keep_time_and_places(&config, &ambient, greetings.clone(), &clock, &mut others, &stop_peers);
        let features = tasks::start_features(&config, (&ambient, &local), &replica, &door, &mut others, &stop_peers)?;
        let saving = components::open_saving(&config, &local, backups, &door);
        let health = components::open_health(
            (&config, &clock),
            &opened,
            (&door, &features),
            (&greetings, &standbys, &saving),
            &certificates,
        );
        tasks::watch_standbys(&standbys, awaited, &engine, &mut others, &stop_peers);
        tasks::start_managers(&ambient, &replica, &door, (&health, &silence), &mut others, &stop_peers);
        tasks::keep_certificates(&certificates, &ambient, &door, &mut others, &stop_peers);
        self_repair::start(&config, &ambient, (&opened, &door), &replica, &mut others, &stop_peers);
        tasks::save_by_itself(&config, &ambient, &saving, &replica, &mut others, (&stop_clients, &stop_peers));
        tasks::watch_concerns((&health, &saving), &replica, &mut others, &stop_peers);
        features.attach(&components::for_features(&config, &health, &saving, &seal_desk));
        let client_address = client_listener.local_addr().map_err(failed("listen.client"))?;
        seal_desk.unsealed(local.custody.clone(), local.sealing.clone());
        let (seal, to_flush) =
            (components::seal_service((&config, &ambient), &seal_desk, &door, &replica), Arc::downgrade(&saving));
        let services = Services { door, replica: replica.clone(), seal, rotation, saving, health: health.clone(), silence };
        let serving = Serving::new(services, &promoter, features, &config, Board::new(seal_desk, &config.node.zone));
        let (routes, Opened { wal, journal, index, materializer, stores, digests, .. }) = (serving.routes.clone(), opened);
        clients.spawn(serve::clients(client_listener, certificates.client(), serving, stop_clients.clone()));
        Ok(Node {
            client_address,
            routes,
            replica,
            published,
            gate,
            health,
            saving: to_flush,
            stop_clients,
            stop_peers,
            clients,
            others,
            writers: Writers { wal, journal, index, materializer },
            stores,
            custody: local.custody,
            digests,
            promoter,
            _lock: local.lock,
        })
    }

    /// Its id.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.replica.id()
    }

    /// Where clients reach it.
    #[must_use]
    pub fn client_address(&self) -> std::net::SocketAddr {
        self.client_address
    }

    /// What clients are served with, for callers in this process: all but their connection, with its TLS, is as it is for others.
    #[must_use]
    pub fn routes(&self) -> tonic::service::Routes {
        self.routes.clone()
    }

    /// Its replica, for tests and tools that look deeper than a client may.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Whether it has applied the founding of its cluster and knows a leader.
    #[must_use]
    pub fn is_ready(&self) -> bool {
        self.published.view().state.is_founded() && self.replica.leader().is_some()
    }

    /// How it is.
    pub(crate) fn health(&self) -> Arc<Health> {
        self.health.clone()
    }

    /// Revision, chain and digest of its applied state.
    #[must_use]
    pub fn standing(&self) -> (u64, [u8; 32], [u8; 32]) {
        let view = self.published.view();
        (view.state.revision().0, view.chain, view.state.digest())
    }

    /// The feature level of its applied state: what a build must understand to be a member.
    #[must_use]
    pub fn level(&self) -> u32 {
        self.published.view().state.members().level()
    }

    /// Waits until a part of the node ends by itself, and says why: the node should then be stopped.
    pub async fn failed(&mut self) -> String {
        let mut role = self.replica.watch_role();
        let ended = |ended: Option<Result<Result<(), String>, tokio::task::JoinError>>| match ended {
            Some(Ok(Err(reason))) => reason,
            Some(Err(error)) => error.to_string(),
            Some(Ok(Ok(()))) | None => "a component of the node stopped".to_owned(),
        };
        loop {
            tokio::select! {
                done = self.clients.join_next() => return ended(done),
                done = self.others.join_next() => match done {
                    // Founding ends well once; everything else goes on for as long as the node.
                    Some(Ok(Ok(()))) => {}
                    done => return ended(done),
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

    /// Where it ended over a state that had come apart, or a database that is unusable, which starting again mends: what it is started
    /// again with.
    pub(crate) fn to_start_again(&self) -> Option<Unsealed> {
        let lost = self.stores.upgrade().is_some_and(|stores| stores.is_lost());
        (lost || self.digests.came_apart()).then(|| self.custody.unsealed())
    }

    /// Whether the node failed because its disk is full. `reason` is what [`failed`](Node::failed) returned: it may be a consequence only.
    pub(crate) fn ran_out_of_space(&self, reason: &str) -> bool {
        let Writers { wal, journal, materializer, .. } = &self.writers;
        let stores = [wal.failed(), journal.failed(), materializer.watch_failure().borrow().clone()];
        stores.iter().flatten().map(String::as_str).chain([reason]).any(crate::disk_full::is_cause_of)
    }

    /// What frees space while it is paused, unless it must not write to the backup location.
    pub(crate) fn archiver(&self, config: &Config, ambient: &Ambient) -> Option<PausedArchiver> {
        let is_barred = self.published.view().state.recovery().is_test_copy() || self.digests.came_apart();
        PausedArchiver::new(config, ambient, self.writers.journal.clone()).filter(|_| !is_barred)
    }

    /// The keys to start it again with.
    pub(crate) fn unsealed(&self) -> Unsealed {
        self.custody.unsealed()
    }

    /// Its part in a promotion of the standbys.
    pub(crate) fn promoter(&self) -> Arc<Promoter> {
        self.promoter.clone()
    }

    /// Stops, and rewrites the data directory for a promotion. Returns why that failed, if it did: the node then starts as it was.
    ///
    /// # Errors
    /// As [`let_go`](Node::let_go).
    pub(crate) async fn promote(mut self, config: Config, ambient: Ambient, restart: Restart) -> Result<Option<String>, String> {
        // A last upload would wait for the lost leader. The new epoch begins with a full snapshot.
        self.saving = Weak::new();
        let unsealed = self.unsealed();
        self.let_go().await?;
        let written = raft::offload(move || promote(&config, &ambient, unsealed, restart)).await;
        Ok(written.map_err(|error| error.to_string())?.err().map(|error| error.to_string()))
    }

    /// Stops in order: hands leadership over, answers the calls under way, then replication, then the stores.
    pub async fn shutdown(self) {
        let _ = self.let_go().await;
    }

    /// As [`shutdown`](Node::shutdown), and says whether everything was let go of, so that the node can be opened again in this process.
    ///
    /// # Errors
    /// When something still holds the stores; the process should then end.
    pub(crate) async fn let_go(mut self) -> Result<(), String> {
        self.withdraw().await;
        self.close().await
    }

    /// Stops serving clients and replicating. The stores stay open.
    pub(crate) async fn withdraw(&mut self) {
        leadership::let_go(&self.replica).await;
        // Calls that come now are sent to another node; those under way are answered.
        self.gate.close();
        self.stop_clients.cancel();
        if tokio::time::timeout(DRAIN, drain(&mut self.clients)).await.is_err() {
            tracing::warn!("requests were still running after {DRAIN:?} and were cancelled");
            self.clients.abort_all();
        }
        // A state that has diverged from the others must not be saved.
        if let Some(saving) = self.saving.upgrade().filter(|_| !self.digests.came_apart()) {
            saving.flush().await;
            saving.release_location().await;
        }
        self.stop_peers.cancel();
        self.replica.shutdown().await;
        self.others.abort_all();
        drain(&mut self.others).await;
    }

    /// Closes the stores of a node that has [withdrawn](Node::withdraw).
    ///
    /// # Errors
    /// When something still holds the stores.
    pub(crate) async fn close(self) -> Result<(), String> {
        let Writers { wal, journal, index, materializer } = self.writers;
        let closing = raft::offload(move || {
            drop(index);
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
        if let Err(error) = closing.await {
            tracing::warn!(%error, "the stores did not close cleanly");
        }
        tracing::info!(node = self.replica.id(), "node stopped");
        // The replica holds the machine, and the machine the stores; the door of the health report holds them, too.
        drop(self.replica);
        drop(self.health);
        drop(self.promoter);
        drop(self.routes);
        let deadline = tokio::time::Instant::now() + LETTING_GO;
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

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::kit::{self, NodePlan};
    use node_services::tasks::until;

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
        let mut node = Node::boot(config, Ambient::real()).await.unwrap();

        // A task that succeeds, as the initialization of the cluster does, is not a failure.
        node.others.spawn(async { Ok(()) });
        node.others.spawn(async { Err("the task gave up".to_owned()) });
        assert_eq!(tokio::time::timeout(DEADLINE, node.failed()).await.unwrap(), "the task gave up");

        until(&node.stop_peers, &mut node.others, panics());
        let reason = tokio::time::timeout(DEADLINE, node.failed()).await.unwrap();
        assert!(reason.contains("the task has a bug"), "{reason}");
        node.shutdown().await;
    }
}
