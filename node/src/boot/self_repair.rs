//! Starts the background tasks for integrity checks and self-repair.

use node_core::caches::CacheTask;
use node_core::config::Config;
use node_core::data_dir::NodeStores;
use node_core::platform::Platform;
use node_core::repair::records::RecordRepair;
use node_core::repair::scrub::{self, ScrubTargets};
use node_core::repair::state::StateRepair;
use node_core::repair::{self, address_book, consistency};
use node_services::request::ServiceContext;
use node_services::tasks::spawn_until;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Spawns the tasks, which run until `stop`.
pub(super) fn start(
    config: &Config,
    platform: &Platform,
    opened: &NodeStores,
    services: &ServiceContext,
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    let value_repair = &services.value_repair;
    let repairs = services.value_repair.repairs.clone();
    let records = Arc::new(RecordRepair::new(value_repair, services.archive.clone()));
    spawn_until(stop, tasks, records.clone().run());
    let wal = opened.wal.clone();
    let snapshots = opened.snapshots.clone();
    let targets = ScrubTargets { repair: value_repair.clone(), replica: replica.clone(), wal, snapshots, records };
    scrub::start(targets, platform.disk.clone(), config.scrub, tasks, stop);
    let state_repair = Arc::new(StateRepair {
        engine: value_repair.engine.clone(),
        snapshots: opened.snapshots.clone(),
        repairs: repairs.clone(),
        data: config.node.data.clone(),
    });
    let rebuild = stop.clone().run_until_cancelled_owned(state_repair.clone().run());
    tasks.spawn(async move { rebuild.await.map_or(Ok(()), Err) });
    if config.scrub.state_check_ms > 0 {
        let period = Duration::from_millis(config.scrub.state_check_ms);
        spawn_until(stop, tasks, state_repair.check_regularly(period));
        spawn_until(stop, tasks, consistency::check(value_repair.clone(), replica.clone(), opened.digests.clone(), period));
    }
    spawn_until(stop, tasks, consistency::confirm_repair(opened.digests.clone(), repairs.clone()));
    spawn_until(stop, tasks, repair::snapshots::renew(replica.clone(), repairs.clone()));
    spawn_until(stop, tasks, address_book::save_changes(platform.disk.clone(), config.node.data.clone(), replica.clone()));
    spawn_until(stop, tasks, CacheTask::new(config, opened).run());
    let engine = value_repair.engine.clone();
    spawn_until(stop, tasks, async move { repairs.submit_reports(&engine).await });
}
