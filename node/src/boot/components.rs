//! Builds a node's components from its configuration and its opened stores.

use node_areas::{Features, NodeParts};
use node_core::archive::Archive;
use node_core::backups::{BackupLocation, BackupManager, BackupSources, BackupTracker, Backups, SettingsBackup, backup_service};
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::config::Config;
use node_core::data_dir::{LocalNode, NodeStores};
use node_core::engine::forward_stream::{LeaderClient, forward_service};
use node_core::engine::proposer::Submission;
use node_core::engine::rules::RuleChecker;
use node_core::engine::{Engine, EngineParts, Forwarder, PublishedView};
use node_core::failover::{Promoter, PromoterStorage, failover_service};
use node_core::fencing::{Announcer, Fence, revoked_epochs, timelines_service};
use node_core::gate::Gate;
use node_core::members::AdmittedPeers;
use node_core::members::greetings::{Greetings, greetings_service};
use node_core::members::standby::{Standbys, lag_service};
use node_core::platform::{BootError, Platform, boot_error};
use node_core::repair::peers::RepairPeers;
use node_core::repair::service::repair_service;
use node_core::repair::values::ValueRepair;
use node_core::seal::SealManager;
use node_core::seal::peers::{NodeKeys, keys_service};
use node_core::stored::promotion_reads::PromotionReadCache;
use node_core::unauthenticated::threads;
use node_services::api::seal::SealService;
use node_services::authn::Authn;
use node_services::health::{Health, HealthSources};
use node_services::member_list::MemberList;
use node_services::outgoing::Outgoing;
use node_services::pki::CrlCache;
use node_services::request::UnwrapLocks;
use node_services::request::rate_limit::Throttle;
use node_services::request::refusals::RefusalLimiter;
use node_services::request::streams::Streams;
use node_services::request::{ServiceContext, ServiceParts};
use node_services::traces::Traces;
use raft::Replica;
use raft::timeline::LogPayloads;
use raft::transport::grpc::{PeerChannels, PeerListener, PeerTrust, raft_service, serve_peer};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::service::interceptor::InterceptedService;

/// What a node has opened before its components start.
pub(super) struct BootContext<'a> {
    pub(super) config: &'a Config,
    pub(super) platform: &'a Platform,
    pub(super) local: &'a LocalNode,
    pub(super) opened: &'a NodeStores,
    pub(super) certificates: &'a Arc<Certificates>,
    pub(super) clock: &'a Arc<AgreedClock>,
    pub(super) seal: &'a Arc<SealManager>,
}

/// The state that serves peers' requests for this node's seal file and keys.
pub(super) fn node_keys(local: &LocalNode, opened: &NodeStores) -> NodeKeys {
    NodeKeys {
        seal_store: local.seal_store.clone(),
        barrier: local.barrier.clone(),
        snapshots: opened.snapshots.clone(),
        published: opened.published.clone(),
    }
}

/// Opens the directory in which snapshots are staged before upload.
pub(super) fn open_backups(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    opened: &NodeStores,
    replica: &Replica,
    channels: &PeerChannels,
) -> Result<Arc<Backups>, BootError> {
    let sources = BackupSources {
        snapshots: opened.snapshots.clone(),
        published: opened.published.clone(),
        barrier: local.barrier.clone(),
        log: LogPayloads::new(opened.wal.clone()),
    };
    let location = config.node.data.join("backups");
    let tracker = BackupTracker::new(config.backup.clone(), replica.clone(), channels.clone(), opened.published.clone());
    let backups = Backups::new(platform, location, replica.clone(), sources, Arc::new(tracker));
    backups.map(Arc::new).map_err(boot_error("open the directory of backups"))
}

/// Builds the component that saves snapshots and settings to the backup location.
pub(super) fn backup_manager(
    config: &Config,
    local: &LocalNode,
    backups: Arc<Backups>,
    services: &ServiceContext,
) -> Arc<BackupManager> {
    let settings = Arc::new(SettingsBackup::new(config, local.seal_store.clone()));
    Arc::new(BackupManager::new(
        backups,
        services.engine.clone(),
        services.archive.location(),
        services.archive.clone(),
        settings,
    ))
}

/// Builds the component that forwards commands to the leader.
pub(super) fn forwarder(
    replica: &Replica,
    channels: &PeerChannels,
    published: &Arc<PublishedView>,
    queue: mpsc::Sender<Submission>,
) -> Forwarder {
    let client = LeaderClient::new(channels.clone(), replica.clone());
    Forwarder::new(replica.clone(), published.clone(), queue, client)
}

/// Builds the context that all client services share.
pub(super) fn service_context(
    boot: &BootContext<'_>,
    forwarder: Forwarder,
    peers: RepairPeers,
    gate: &Gate,
    backups: &Backups,
) -> Arc<ServiceContext> {
    let BootContext { config, platform, local, opened, .. } = *boot;
    let engine = Arc::new(Engine::from(EngineParts {
        node_id: local.owner.node,
        forwarder,
        barrier: local.barrier.clone(),
        values: opened.values.clone(),
        journal: opened.journal.clone(),
        journal_pins: Default::default(),
        backfill: opened.repairs.backfill.clone(),
        index: opened.index.index().clone(),
        promotion_reads: Arc::new(PromotionReadCache::new(opened.journal.clone(), opened.index.index().clone())),
        backup: backups.tracker.clone(),
    }));
    let location = Arc::new(BackupLocation::for_node(config, platform.clock.clone()));
    let data = config.node.data.clone();
    let archive = Archive::new(engine.clone(), location, platform.disk.clone(), data, local.identity_key.duplicate(), config);
    Arc::new(ServiceContext::from(ServiceParts {
        archive: Arc::new(archive),
        value_repair: Arc::new(ValueRepair {
            engine: engine.clone(),
            peers,
            fold: opened.fold.clone(),
            repairs: opened.repairs.clone(),
        }),
        engine,
        authn: Authn::new(&config.login, Outgoing::new(&config.outgoing), platform.clock.clone()),
        outgoing: Outgoing::new(&config.outgoing).with_connector(platform.targets.clone()).require_live(opened.published.clone()),
        rotation: Arc::default(),
        rules: RuleChecker::default(),
        throttle: Throttle::new(&config.limits),
        streams: Streams::new(&config.limits),
        refusals: RefusalLimiter::default(),
        unwrap_locks: UnwrapLocks::default(),
        traces: Traces::new(&config.telemetry),
        gate: gate.clone(),
        crls: CrlCache::default(),
        http: config.http.clone(),
        catalog: node_areas::OBJECT_CATALOG,
    }))
}

/// Builds the component that promotes the standbys.
pub(super) fn promoter(
    config: &Config,
    platform: &Platform,
    opened: &NodeStores,
    replica: &Replica,
    channels: &PeerChannels,
    gate: &Gate,
) -> Arc<Promoter> {
    let storage = PromoterStorage {
        wal: opened.wal.clone(),
        journal: opened.journal.clone(),
        disk: platform.disk.clone(),
        data: config.node.data.clone(),
    };
    Arc::new(Promoter::new(replica.clone(), channels.clone(), gate.clone(), opened.published.clone(), storage))
}

/// Fails if this node is superseded, and otherwise watches for that from now on.
pub(super) async fn start_fencing(
    boot: &BootContext<'_>,
    services: &ServiceContext,
    replica: &Replica,
    channels: &PeerChannels,
    promoter: &Arc<Promoter>,
    tasks: &mut JoinSet<Result<(), String>>,
) -> Result<(), BootError> {
    let BootContext { config, platform, opened, .. } = *boot;
    let started_at = platform.clock.log_time(&opened.published.view().state);
    let fence = Fence {
        promoter: promoter.clone(),
        stopped: tokio::sync::OnceCell::new(),
        announcer: Announcer { published: opened.published.clone(), barrier: services.barrier.clone() },
        engine: services.engine.clone(),
        replica: replica.clone(),
        channels: channels.clone(),
        location: services.archive.location(),
        gate: services.gate.clone(),
        disk: platform.disk.clone(),
        data: config.node.data.clone(),
        revoked: revoked_epochs(&config.node.data),
        started_at,
    };
    match fence.start().await {
        Ok(task) => drop(tasks.spawn(task)),
        Err(reason) => {
            replica.shutdown().await;
            return Err(boot_error("this node is superseded")(reason));
        }
    }
    Ok(())
}

/// The health checks of this node.
pub(super) fn health_checks(
    boot: &BootContext<'_>,
    services: &ServiceContext,
    features: &Arc<Features>,
    greetings: &Greetings,
    standbys: &Arc<Standbys>,
    backup: &BackupManager,
) -> Arc<Health> {
    let BootContext { config, opened, certificates, clock, .. } = *boot;
    let sources = HealthSources {
        engine: services.engine.clone(),
        replica: greetings.replica().clone(),
        member_settings: greetings.settings.clone(),
        presence: greetings.presence.clone(),
        settings_backup: backup.settings.clone(),
        wal: opened.wal.clone(),
        clock: clock.clone(),
        gate: services.gate.clone(),
        repairs: services.value_repair.repairs.clone(),
        certificates: certificates.clone(),
        rotation: services.rotation.clone(),
        archive: services.archive.clone(),
        standbys: standbys.clone(),
        features: features.clone(),
    };
    Arc::new(Health::new(sources, config))
}

/// The seal's service of an unsealed node.
pub(super) fn seal_service(
    config: &Config,
    platform: &Platform,
    seal: &Arc<SealManager>,
    services: &Arc<ServiceContext>,
    replica: &Replica,
) -> SealService {
    SealService {
        manager: seal.clone(),
        services: Some(services.clone()),
        members: MemberList::new(config, &*platform.disk, Some(replica)),
    }
}

/// The components that features receive once the rest of the node exists.
pub(super) fn for_features(
    config: &Config,
    health: &Arc<Health>,
    backup: &Arc<BackupManager>,
    manager: &Arc<SealManager>,
) -> NodeParts {
    let seal = std::path::absolute(&config.seal.file).unwrap_or_else(|_| config.seal.file.clone());
    let seal_directory = seal.parent().map(ToOwned::to_owned).unwrap_or_default();
    NodeParts {
        health: Arc::downgrade(health),
        snapshots: Arc::downgrade(backup),
        backup: config.backup.clone(),
        seal_directory,
        seal: Arc::downgrade(manager),
    }
}

/// The peer services, including replication, command forwarding, seal files, repair and fencing.
pub(super) fn peer_routes(
    boot: &BootContext<'_>,
    greetings: &Greetings,
    standbys: &Arc<Standbys>,
    queue: &mpsc::Sender<Submission>,
    keys: &NodeKeys,
    backups: &Backups,
    promoter: &Arc<Promoter>,
) -> tonic::service::Routes {
    let BootContext { opened, seal, .. } = *boot;
    let NodeStores { journal, values, snapshots, epoch, digests, published, .. } = opened;
    let replica = greetings.replica();
    let all = AdmittedPeers::for_replication(published);
    let members = AdmittedPeers::members(published, replica);
    let forward = forward_service(queue.clone(), published.clone(), replica.clone());
    let backfill = opened.repairs.backfill.clone();
    let repair = repair_service(journal.clone(), backfill, values.clone(), snapshots.clone(), replica.clone(), digests.clone());
    tonic::service::Routes::new(InterceptedService::new(raft_service(replica.inbox(), epoch.clone()), all))
        .add_service(InterceptedService::new(forward, members.clone()))
        .add_service(InterceptedService::new(keys_service(keys.clone(), seal.kms().clone()), members.clone()))
        .add_service(InterceptedService::new(lag_service(standbys.clone()), members.clone()))
        .add_service(InterceptedService::new(backup_service(backups.tracker.clone()), members.clone()))
        .add_service(InterceptedService::new(repair, members.clone()))
        .add_service(InterceptedService::new(greetings_service(greetings.clone()), members))
        .add_service(failover_service(promoter.clone()))
        .add_service(timelines_service(Announcer { published: published.clone(), barrier: keys.barrier.clone() }))
}

/// Serves other nodes until `stop`.
pub(super) fn serve_peers(
    tasks: &mut JoinSet<Result<(), String>>,
    listener: PeerListener,
    trust: PeerTrust,
    routes: tonic::service::Routes,
    stop: CancellationToken,
) {
    tasks.spawn(async move {
        let result = serve_peer(listener, trust, routes, threads::handle().cloned(), stop.cancelled_owned()).await;
        result.map_err(|error| format!("cannot serve the peer port: {error}"))
    });
}
