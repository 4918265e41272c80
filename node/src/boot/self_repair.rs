//! What a running node does to keep itself whole.

use node_core::caches::CacheTask;
use node_core::config::Config;
use node_core::data_dir::Opened;
use node_core::platform::Ambient;
use node_core::repair::records::RecordRepair;
use node_core::repair::scrub::{self, Holdings};
use node_core::repair::{self, address_book, consistency};
use node_services::request::ServiceContext;
use node_services::tasks::until;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

/// Starts it; it ends at `stop`.
pub(super) fn start(
    config: &Config,
    ambient: &Ambient,
    (opened, door): (&Opened, &ServiceContext),
    replica: &Replica,
    tasks: &mut JoinSet<Result<(), String>>,
    stop: &CancellationToken,
) {
    let (mending, repairs) = (&door.mending, door.mending.repairs.clone());
    let records = Arc::new(RecordRepair::new(mending, door.archive.clone()));
    until(stop, tasks, records.clone().run());
    let (wal, snapshots) = (opened.wal.clone(), opened.snapshots.clone());
    let read = Holdings { mending: mending.clone(), replica: replica.clone(), wal, snapshots, records };
    scrub::start(read, ambient.disk.clone(), config.scrub, tasks, stop);
    if config.scrub.state_check_ms > 0 {
        let period = Duration::from_millis(config.scrub.state_check_ms);
        until(stop, tasks, consistency::check(mending.clone(), replica.clone(), opened.digests.clone(), period));
    }
    until(stop, tasks, consistency::settle(opened.digests.clone(), repairs.clone()));
    until(stop, tasks, repair::snapshots::renew(replica.clone(), repairs.clone()));
    until(stop, tasks, address_book::keep(ambient.disk.clone(), config.node.data.clone(), replica.clone()));
    until(stop, tasks, CacheTask::new(config, opened).run());
    let engine = mending.engine.clone();
    until(stop, tasks, async move { repairs.tell(&engine).await });
}
