//! The parts that a node consists of, made from its settings and from what was opened.

use node_areas::{Features, NodeParts};
use node_core::archive::Archive;
use node_core::backups::{BackupTracker, Backups, Place, Saving, SettingsBackup, backup_service};
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::config::Config;
use node_core::data_dir::{Local, Opened};
use node_core::engine::contact::Contact;
use node_core::engine::forward_stream::{Forwarder, forward_service};
use node_core::engine::proposer::Submission;
use node_core::engine::rules::RuleChecker;
use node_core::engine::{Conduit, Engine, Published};
use node_core::failover::{Promoter, failover_service};
use node_core::fencing::{Announcer, Fence, revoked_epochs, timelines_service};
use node_core::gate::Gate;
use node_core::members::AdmittedPeers;
use node_core::members::greetings::{Greetings, greetings_service};
use node_core::members::standby::{Standbys, lag_service};
use node_core::platform::{Ambient, BootError, failed};
use node_core::repair::peers::RepairPeers;
use node_core::repair::service::repair_service;
use node_core::repair::values::ValueRepair;
use node_core::seal::SealDesk;
use node_core::seal::kms::Keeper;
use node_core::seal::peers::{Holdings, keys_service};
use node_core::unauthenticated::threads;
use node_services::api::seal::SealService;
use node_services::authn::Authn;
use node_services::health::{Health, Watched};
use node_services::member_list::MemberList;
use node_services::outgoing::Outgoing;
use node_services::pki::Lists;
use node_services::request::ServiceContext;
use node_services::request::UnwrapLocks;
use node_services::request::rate_limit::Throttle;
use node_services::request::refusals::Refusals;
use node_services::request::streams::Streams;
use node_services::traces::Traces;
use raft::Replica;
use raft::timeline::LogPayloads;
use raft::transport::grpc::{PeerChannels, PeerListener, PeerTrust, raft_service, serve_peer};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use tonic::service::interceptor::InterceptedService;

/// What answers other nodes that ask for this node's seal file and the keys in it.
pub(super) fn holdings(local: &Local, opened: &Opened) -> Holdings {
    Holdings {
        custody: local.custody.clone(),
        sealing: local.sealing.clone(),
        snapshots: opened.snapshots.clone(),
        published: opened.published.clone(),
    }
}

/// The directory in which snapshots are made before they are saved elsewhere.
pub(super) fn open_backups(
    config: &Config,
    ambient: &Ambient,
    local: &Local,
    opened: &Opened,
    replica: &Replica,
    channels: &PeerChannels,
) -> Result<Arc<Backups>, BootError> {
    let made_from = (opened.published.clone(), local.sealing.clone(), LogPayloads::new(opened.wal.clone()));
    let place = config.node.data.join("backups");
    let tracker = BackupTracker::new(config.backup.clone(), replica.clone(), channels.clone(), opened.published.clone());
    let backups = Backups::new(ambient, place, replica.clone(), opened.snapshots.clone(), made_from, Arc::new(tracker));
    backups.map(Arc::new).map_err(failed("open the directory of backups"))
}

/// Saves snapshots and settings to the backup location.
pub(super) fn open_saving(config: &Config, local: &Local, backups: Arc<Backups>, door: &ServiceContext) -> Arc<Saving> {
    let settings = Arc::new(SettingsBackup::new(config, local.custody.clone()));
    Arc::new(Saving::new(backups, door.engine.clone(), door.archive.place(), door.archive.clone(), settings))
}

/// What brings commands to the leader.
pub(super) fn open_conduit(
    replica: &Replica,
    channels: &PeerChannels,
    published: &Arc<Published>,
    desk: mpsc::Sender<Submission>,
    contact: Arc<Contact>,
) -> Conduit {
    let forwarder = Forwarder::new(channels.clone(), replica.clone());
    Conduit::new(replica.clone(), published.clone(), desk, forwarder, contact)
}

/// The parts that all services for clients share.
pub(super) fn open_door(
    config: &Config,
    ambient: &Ambient,
    local: &Local,
    opened: &Opened,
    (conduit, peers): (Conduit, RepairPeers),
    gate: &Gate,
    backups: &Backups,
) -> Arc<ServiceContext> {
    let engine = Arc::new(Engine {
        node_id: local.owner.node,
        conduit,
        sealing: local.sealing.clone(),
        values: opened.values.clone(),
        journal: opened.journal.clone(),
        journal_pins: Default::default(),
        index: opened.index.index().clone(),
        backup: backups.tracker.clone(),
    });
    let (place, files) =
        (Arc::new(Place::of_node(config, ambient.clock.clone())), (ambient.disk.clone(), config.node.data.clone()));
    let archive = Archive::new(engine.clone(), place, files, local.identity_key.duplicate(), config);
    Arc::new(ServiceContext {
        archive: Arc::new(archive),
        mending: Arc::new(ValueRepair {
            engine: engine.clone(),
            peers,
            fold: opened.fold.clone(),
            repairs: opened.repairs.clone(),
        }),
        engine,
        authn: Authn::new(&config.login, Outgoing::new(&config.outgoing), ambient.clock.clone()),
        outgoing: Outgoing::new(&config.outgoing).with(ambient.outside.clone()).while_live(opened.published.clone()),
        rotation: Arc::default(),
        rules: RuleChecker::default(),
        throttle: Throttle::new(&config.limits),
        streams: Streams::new(&config.limits),
        refusals: Refusals::default(),
        unwrap_locks: UnwrapLocks::default(),
        traces: Traces::new(&config.telemetry),
        gate: gate.clone(),
        lists: Lists::default(),
        http: config.http.clone(),
        report_access: node_areas::OBJECT_CATALOG.report_access,
    })
}

/// This node's part in a promotion of the standbys.
pub(super) fn promoter(
    config: &Config,
    ambient: &Ambient,
    opened: &Opened,
    replica: &Replica,
    channels: &PeerChannels,
    gate: &Gate,
) -> Arc<Promoter> {
    let files = (ambient.disk.clone(), config.node.data.clone());
    Arc::new(Promoter::new(
        (replica.clone(), channels.clone(), gate.clone()),
        opened.published.clone(),
        (opened.wal.clone(), opened.journal.clone()),
        files,
    ))
}

/// Fails if this node is superseded, and otherwise watches for that from now on.
pub(super) async fn start_fencing(
    (config, ambient): (&Config, &Ambient),
    (opened, door): (&Opened, &ServiceContext),
    (replica, channels, promoter): (&Replica, &PeerChannels, &Arc<Promoter>),
    tasks: &mut JoinSet<Result<(), String>>,
) -> Result<(), BootError> {
    let started_at = ambient.clock.log_time(&opened.published.view().state);
    let fence = Fence {
        promoter: promoter.clone(),
        stopped: tokio::sync::OnceCell::new(),
        announcer: Announcer { published: opened.published.clone(), sealing: door.sealing.clone() },
        engine: door.engine.clone(),
        replica: replica.clone(),
        channels: channels.clone(),
        place: door.archive.place(),
        gate: door.gate.clone(),
        disk: ambient.disk.clone(),
        data: config.node.data.clone(),
        revoked: revoked_epochs(&config.node.data),
        started_at,
    };
    match fence.start().await {
        Ok(watching) => drop(tasks.spawn(watching)),
        Err(reason) => {
            replica.shutdown().await;
            return Err(failed("this node is superseded")(reason));
        }
    }
    Ok(())
}

/// The health checks of this node.
pub(super) fn open_health(
    (config, clock): (&Config, &Arc<AgreedClock>),
    opened: &Opened,
    (door, features): (&ServiceContext, &Arc<Features>),
    (greetings, standbys, saving): (&Greetings, &Arc<Standbys>, &Saving),
    certificates: &Arc<Certificates>,
) -> Arc<Health> {
    let watched = Watched {
        engine: door.engine.clone(),
        replica: greetings.replica().clone(),
        member_settings: greetings.settings.clone(),
        settings_backup: saving.settings.clone(),
        wal: opened.wal.clone(),
        clock: clock.clone(),
        gate: door.gate.clone(),
        repairs: door.mending.repairs.clone(),
        certificates: certificates.clone(),
        rotation: door.rotation.clone(),
        archive: door.archive.clone(),
        standbys: standbys.clone(),
        features: features.clone(),
    };
    Arc::new(Health::new(watched, config))
}

/// The seal's service of an unsealed node.
pub(super) fn seal_service(
    (config, ambient): (&Config, &Ambient),
    desk: &Arc<SealDesk>,
    door: &Arc<ServiceContext>,
    replica: &Replica,
) -> SealService {
    SealService { desk: desk.clone(), door: Some(door.clone()), members: MemberList::new(config, &*ambient.disk, Some(replica)) }
}

/// What features get once the rest of the node exists.
pub(super) fn for_features(config: &Config, health: &Arc<Health>, saving: &Arc<Saving>, desk: &Arc<SealDesk>) -> NodeParts {
    let seal = std::path::absolute(&config.seal.file).unwrap_or_else(|_| config.seal.file.clone());
    let seal_directory = seal.parent().map(ToOwned::to_owned).unwrap_or_default();
    NodeParts {
        health: Arc::downgrade(health),
        saving: Arc::downgrade(saving),
        backup: config.backup.clone(),
        seal_directory,
        seal: Arc::downgrade(desk),
    }
}

/// The services for other nodes: replication, commands for the leader, seal files, repair, greetings and fencing.
pub(super) fn peer_routes(
    (greetings, standbys): (&Greetings, &Arc<Standbys>),
    desk: &mpsc::Sender<Submission>,
    (holdings, keeper): (&Holdings, &Keeper),
    opened: &Opened,
    backups: &Backups,
    promoter: &Arc<Promoter>,
) -> tonic::service::Routes {
    let Opened { journal, values, snapshots, epoch, digests, published, .. } = opened;
    let replica = greetings.replica();
    let (all, members) = (AdmittedPeers::all_but_gone(published), AdmittedPeers::members(published, replica));
    let forward = forward_service(desk.clone(), published.clone(), replica.clone());
    let repair = repair_service(journal.clone(), values.clone(), snapshots.clone(), replica.clone(), digests.clone());
    tonic::service::Routes::new(InterceptedService::new(raft_service(replica.inbox(), epoch.clone()), all))
        .add_service(InterceptedService::new(forward, members.clone()))
        .add_service(InterceptedService::new(keys_service(holdings.clone(), keeper.clone()), members.clone()))
        .add_service(InterceptedService::new(lag_service(standbys.clone()), members.clone()))
        .add_service(InterceptedService::new(backup_service(backups.tracker.clone()), members.clone()))
        .add_service(InterceptedService::new(repair, members.clone()))
        .add_service(InterceptedService::new(greetings_service(greetings.clone()), members))
        .add_service(failover_service(promoter.clone()))
        .add_service(timelines_service(Announcer { published: published.clone(), sealing: holdings.sealing.clone() }))
}

/// Serves other nodes until `stop`.
pub(super) fn serve_others(
    others: &mut JoinSet<Result<(), String>>,
    listener: PeerListener,
    trust: PeerTrust,
    routes: tonic::service::Routes,
    stop: CancellationToken,
) {
    others.spawn(async move {
        let served = serve_peer(listener, trust, routes, threads::handle().cloned(), stop.cancelled_owned()).await;
        served.map_err(|error| format!("cannot serve the peer port: {error}"))
    });
}
