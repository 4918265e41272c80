//! Spawns a node's background tasks, which stop with it.

use node_areas::{FeatureContext, Features};
use node_core::archive;
use node_core::backups::BackupManager;
use node_core::certificates::Certificates;
use node_core::clock::agreed::AgreedClock;
use node_core::clock::jump_file::JumpFile;
use node_core::config::Config;
use node_core::data_dir::LocalNode;
use node_core::data_dir::lost_log;
use node_core::engine::Engine;
use node_core::engine::materializer::Materializer;
use node_core::engine::proposer::{Proposer, Submission};
use node_core::engine::stores::Stores;
use node_core::journal_index;
use node_core::members::leadership;
use node_core::members::{self, greetings::Greetings, liveness::Outages, standby::Standbys};
use node_core::platform::Platform;
use node_services::health::Health;
use node_services::prometheus;
use node_services::request::{ServiceContext, refusals};
use node_services::tasks::{AreaTasks, health_alerts, snapshots, spawn_until};
use raft::Replica;
use raft::transport::{AckTracker, AwaitedCommits};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Stops the node when its materialized state cannot be written or read.
pub(super) fn watch_storage(tasks: &mut JoinSet<Result<(), String>>, materializer: &Materializer, stores: &Weak<Stores>) {
    let failures = [Some(materializer.watch_failure()), stores.upgrade().map(|stores| stores.watch_unusable())];
    for mut failure in failures.into_iter().flatten() {
        tasks.spawn(async move {
            let failed = failure.wait_for(Option::is_some).await.map(|reason| reason.clone().unwrap_or_default());
            Err(failed.unwrap_or_else(|_| "the state database writer stopped".to_owned()))
        });
    }
}

/// Stops the node if its Raft log has lost entries, and raises an alert if another member's has.
pub(super) fn watch_logs(
    config: &Config,
    platform: &Platform,
    replica: &Replica,
    ack_tracker: AckTracker,
    engine: Arc<Engine>,
    tasks: &mut JoinSet<Result<(), String>>,
) {
    tasks.spawn(lost_log::watch_own(replica.clone(), platform.disk.clone(), config.node.data.clone()));
    tasks.spawn(async move {
        lost_log::alert_on_peers(ack_tracker, engine).await;
        Ok(())
    });
}

/// Runs the proposer, which processes commands while this node is the leader.
pub(super) fn start_proposer(
    proposer: Proposer,
    submissions: mpsc::Receiver<Submission>,
    tasks: &mut JoinSet<Result<(), String>>,
) {
    tasks.spawn(async move {
        proposer.run(submissions).await;
        Ok(())
    });
}

/// Tracks whether this node can serve requests.
pub(super) fn monitor_serving(engine: &Arc<Engine>, replica: &Replica, tasks: &mut JoinSet<Result<(), String>>) {
    let monitor = engine.clone().monitor_serving(replica.clone());
    tasks.spawn(async move {
        monitor.await;
        Ok(())
    });
}

/// Starts the backup tasks. The leader saves snapshots if a backup location is configured.
pub(super) fn start_backups(
    config: &Config,
    platform: &Platform,
    backup: &Arc<BackupManager>,
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
    stop_last: &CancellationToken,
) {
    // Continuous backup keeps running while the last requests drain.
    spawn_until(stop_last, tasks, backup.clone().back_up_continuously());
    spawn_until(stop, tasks, backup.clone().keep_ownership());
    spawn_until(stop, tasks, backup.clone().keep_settings_saved());
    spawn_until(stop, tasks, backup.clone().alert_on_failure());
    spawn_until(stop, tasks, backup.clone().verify_regularly());
    spawn_until(stop, tasks, backup.engine.backup.clone().run());
    let backup = backup.clone();
    let replica = replica.clone();
    let clock = platform.clock.clone();
    let manager = snapshots::SnapshotTask { backups: backup, replica, clock, config: config.backup.clone() };
    spawn_until(stop, tasks, snapshots::run(manager));
}

/// Announces this node's addresses to its peers, keeps its clock in agreement with theirs, and removes silent read nodes.
pub(super) fn start_peer_sync(
    config: &Config,
    platform: &Platform,
    greetings: Greetings,
    clock: &Arc<AgreedClock>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    spawn_until(stop, tasks, leadership::step_down_on_clock_skew(greetings.replica().clone(), clock.clone()));
    let timeout = Duration::from_millis(config.scaling.remove_after_ms);
    spawn_until(stop, tasks, members::read_nodes::remove_silent(greetings.replica().clone(), timeout));
    spawn_until(stop, tasks, greetings.run());
    spawn_until(stop, tasks, JumpFile::new(&platform.disk, &config.node.data).maintain(clock.clone()));
}

/// Measures the lag of the standbys, and finishes interrupted switches.
pub(super) fn watch_standbys(
    standbys: &Arc<Standbys>,
    awaited_commits: AwaitedCommits,
    engine: &Arc<Engine>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    spawn_until(stop, tasks, standbys.clone().monitor(awaited_commits));
    spawn_until(stop, tasks, standbys.clone().check_journals(engine.clone()));
    spawn_until(stop, tasks, standbys.clone().finish_switches(engine.clone()));
    spawn_until(stop, tasks, members::auto_promotion::run(engine.clone(), standbys.clone()));
}

/// Raises early alerts about health and backup problems.
pub(super) fn watch_health(
    health: &Arc<Health>,
    backup: &Arc<BackupManager>,
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    let watch = health_alerts::HealthMonitor { health: health.clone(), backups: backup.clone(), replica: replica.clone() };
    spawn_until(stop, tasks, health_alerts::run(watch));
}

/// Starts the remaining background tasks. Most act only on the leader.
pub(super) fn start_maintenance(
    platform: &Platform,
    replica: &Replica,
    services: &Arc<ServiceContext>,
    health: &Arc<Health>,
    outages: &Arc<Outages>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    // A node that accepts no requests gives up leadership.
    spawn_until(stop, tasks, leadership::step_down_while_closed(replica.clone(), services.gate.clone()));
    spawn_until(stop, tasks, leadership::prefer_healthy_zone(replica.clone()));
    spawn_until(stop, tasks, members::liveness::watch(outages.clone(), services.engine.clone(), replica.clone()));
    spawn_until(stop, tasks, members::record_changes(services.engine.clone(), replica.clone(), platform.build.clone()));
    spawn_until(stop, tasks, health.clone().monitor_disks(platform.disk.clone()));
    spawn_until(stop, tasks, refusals::record_summaries(services.clone()));
    let traced = services.clone();
    spawn_until(stop, tasks, async move { traced.traces.send(traced.outgoing.clone(), traced.node_id).await });
    prometheus::install(&node_areas::metrics());
    spawn_until(stop, tasks, prometheus::run_maintenance());
    spawn_until(stop, tasks, journal_index::report_lag(services.index.clone()));
    spawn_until(stop, tasks, archive::run_archiver(services.archive.clone(), replica.clone()));
    spawn_until(stop, tasks, archive::run_segment_checks(services.archive.clone()));
    spawn_until(stop, tasks, archive::run_scrub(services.archive.clone()));
    spawn_until(stop, tasks, archive::run_audit_backup(services.archive.clone(), replica.clone()));
    let engine = services.engine.clone();
    let clock = platform.clock.clone();
    let areas = AreaTasks {
        engine,
        replica: replica.clone(),
        clock,
        outgoing: services.outgoing.clone(),
        http: services.http.clone(),
        heartbeat: services.rotation.clone(),
    };
    areas.start(tasks, stop);
}

/// Creates the features of `node-areas`, and starts their background tasks.
pub(super) fn start_features(
    config: &Config,
    platform: &Platform,
    local: &LocalNode,
    replica: &Replica,
    services: &Arc<ServiceContext>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) -> Result<Arc<Features>, node_core::platform::BootError> {
    let context = FeatureContext {
        services: services.clone(),
        replica: replica.clone(),
        clock: platform.clock.clone(),
        checkpoints: config.checkpoints.clone(),
        checkpoint_signer: Arc::new(local.checkpoint_signer()),
        witnesses: node_areas::load_witnesses(&config.checkpoints)?,
        ui: config.ui,
        limits: config.limits.clone(),
    };
    let features = Features::new(&context);
    for task in features.tasks() {
        spawn_until(stop, tasks, task);
    }
    Ok(Arc::new(features))
}

/// Reloads changed certificates, and alerts before one expires.
pub(super) fn watch_certificates(
    certificates: &Arc<Certificates>,
    platform: &Platform,
    services: &Arc<ServiceContext>,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    spawn_until(stop, tasks, certificates.clone().watch_files());
    spawn_until(stop, tasks, certificates.clone().watch_expiry(services.engine.clone(), platform.clock.clone()));
}
