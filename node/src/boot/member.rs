//! Starts the components with which a node takes part in its cluster: Raft replication, the gRPC services for other nodes, and
//! the engine that processes commands.

use super::components::{self, BootContext};
use super::{bootstrap, tasks};
use node_core::backups::Backups;
use node_core::engine::proposer::{self, Proposer, Submission};
use node_core::failover::Promoter;
use node_core::gate::Gate;
use node_core::members::PeerLevels;
use node_core::members::greetings::{Greetings, LocalMember};
use node_core::members::standby::Standbys;
use node_core::platform::{BootError, boot_error};
use node_core::repair::peers::RepairPeers;
use node_core::seal::Rotation;
use node_core::seal::peers::Peers;
use node_services::request::ServiceContext;
use node_services::tasks::spawn_until;
use raft::Replica;
use raft::transport::AwaitedCommits;
use raft::transport::grpc::{GrpcTransport, PeerChannels, PeerListener, PeerTrust};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// The listener and trust settings for connections from other nodes, and the channels for connections to them.
pub(super) struct PeerPort {
    pub(super) listener: PeerListener,
    pub(super) trust: PeerTrust,
    pub(super) levels: Arc<PeerLevels>,
    pub(super) channels: PeerChannels,
}

/// The components that `start` returns. At that point the node replicates the log, but does not serve clients yet.
pub(super) struct Member {
    pub(super) replica: Replica,
    pub(super) gate: Gate,
    pub(super) ctx: Arc<ServiceContext>,
    pub(super) greetings: Greetings,
    pub(super) standbys: Arc<Standbys>,
    pub(super) awaited: AwaitedCommits,
    pub(super) promoter: Arc<Promoter>,
    pub(super) backups: Arc<Backups>,
    pub(super) rotation: Arc<Rotation>,
}

/// Starts replication, and serves requests from other nodes until `stop_peers` is cancelled.
///
/// Fails if a component cannot start, or if a restore or standby promotion has replaced this node's cluster.
pub(super) async fn start(
    boot: &BootContext<'_>,
    port: PeerPort,
    jobs: &mut JoinSet<Result<(), String>>,
    stop_peers: &CancellationToken,
) -> Result<Member, BootError> {
    let BootContext { config, platform, local, opened, certificates, clock, seal } = *boot;
    let PeerPort { listener, trust, levels, channels } = port;
    let id = local.owner.node;
    let published = opened.published.clone();
    let replica_config = config.replication.replica(&storage_crypto::hex::encode(&local.owner.cluster));
    let transport = GrpcTransport::new(channels.clone(), opened.epoch.clone());
    let ack_tracker = transport.ack_tracker().clone();
    let awaited = transport.awaited_commits().clone();
    let replica = Replica::start_grpc(id, replica_config, opened.wal.clone(), opened.fold.clone(), transport).await;
    let replica = replica.map_err(boot_error("start replication"))?;
    spawn_until(stop_peers, jobs, levels.track_catch_up(replica.clone()));
    let (queue, submissions) = mpsc::channel::<Submission>(proposer::QUEUE_MAX);
    let gate = Gate::new(id);
    let proposer = Proposer::new(replica.clone(), published.clone(), clock.clone(), awaited.clone(), platform.build.level);
    tasks::start_proposer(proposer, submissions, jobs);
    tasks::watch_storage(jobs, &opened.materializer, &opened.stores);
    let backups = components::open_backups(config, platform, local, opened, &replica, &channels)?;
    let member = LocalMember { config, disk: &platform.disk, barrier: &local.barrier, certificates };
    let greetings = Greetings::new(member, clock, &replica, &channels);
    let keys = components::node_keys(local, opened);
    let standbys = Standbys::new(&replica, &published, &channels);
    let promoter = components::promoter(config, platform, opened, &replica, &channels, &gate);
    let routes = components::peer_routes(boot, &greetings, &standbys, &queue, &keys, &backups, &promoter);
    components::serve_peers(jobs, listener, trust, routes, stop_peers.clone());
    let forwarder = components::forwarder(&replica, &channels, &published, queue);
    let repairers = RepairPeers::new(channels.clone(), replica.clone());
    let ctx = components::service_context(boot, forwarder, repairers, &gate, &backups);
    tasks::monitor_serving(&ctx.engine, &replica, jobs);
    ctx.authn.set_client_tls(certificates.client());
    components::start_fencing(boot, &ctx, &replica, &channels, &promoter, jobs).await?;
    bootstrap::init_if_new(config, platform, local, &replica, &ctx, jobs, stop_peers)?;
    let peers = Peers::new(replica.clone(), channels);
    let engine = ctx.engine.clone();
    let rotation = Arc::new(Rotation::new(keys, peers, replica.clone(), engine.clone(), seal.kms().clone()));
    tasks::watch_logs(config, platform, &replica, ack_tracker, engine, jobs);
    Ok(Member { replica, gate, ctx, greetings, standbys, awaited, promoter, backups, rotation })
}
