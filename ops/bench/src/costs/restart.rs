//! The CPU time of a restart, and the size of the Raft log that a restart reads.

use std::{path::Path, time::Duration};

use proto_client::v1;

use super::{CostsPlan, Metric, Node};
use crate::{
    error::BenchError,
    measure::{paced::ENVIRONMENT, total_cpu_seconds},
    testbed::{Processes, numbered_value, put_many},
};

const SECRETS: u64 = 1_000_000;
const VALUE_BYTES: usize = 64;
/// A node has settled once it has been nearly idle for this long. It is longer than the pause before an idle snapshot.
const SETTLE_TIME: Duration = Duration::from_secs(10);
/// The share of a core that counts as nearly idle. The scrub takes less.
const SETTLED_CPU_SHARE: f64 = 0.3;

const LARGE_SECRETS: u64 = 10;
const LARGE_VALUE_BYTES: usize = 64 << 10;
const REWRITES: u64 = 1000;
const LOG_BYTES_MAX: u64 = 256 << 20;

/// What the two restarts of one server cost.
struct Restarts {
    /// CPU time after a kill right after loading.
    busy_seconds: f64,
    /// The newest complete snapshot at that kill. It decides how much is replayed, and depends on timing.
    busy_snapshot_bytes: u64,
    /// CPU time after a kill once the node has settled.
    settled_seconds: f64,
}

/// Kills a node right after loading it, and again once it has settled. Does the same with the baseline.
pub(super) async fn start(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let secrets = plan.scaled(SECRETS);
    let own = measure_restarts(plan, &plan.server().await?, processes).await?;
    let mut metrics = vec![
        Metric::new(format!("CPU until the first answer, {secrets} secrets"), own.settled_seconds, "s"),
        Metric::new("the same, killed right after loading", own.busy_seconds, "s"),
        Metric::new("its newest snapshot at that kill", mib(own.busy_snapshot_bytes), "MiB"),
    ];
    if let Some(server) = &plan.baseline {
        let baseline = measure_restarts(plan, server, processes).await?;
        let settled = own.settled_seconds / baseline.settled_seconds;
        let busy = own.busy_seconds / baseline.busy_seconds;
        metrics.extend([
            Metric::new("CPU until the baseline's first answer", baseline.settled_seconds, "s"),
            Metric::new("the baseline, killed right after loading", baseline.busy_seconds, "s"),
            Metric::new("the baseline's newest snapshot at that kill", mib(baseline.busy_snapshot_bytes), "MiB"),
            Metric::new("CPU until the first answer ÷ the baseline's", settled, "").at_most(0.4),
            Metric::new("killed right after loading ÷ the baseline's", busy, "").at_most(0.5),
        ]);
    }
    Ok(metrics)
}

/// Rewrites a few large secrets, and measures the log's directory after each round.
pub(super) async fn log(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let setting = format!("replication.log_bytes_max={LOG_BYTES_MAX}");
    let node = Node::start(plan, &plan.server().await?, &[setting.as_str()], processes).await?;
    let directory = node.home.join("data/wal");
    let rewrites = plan.scaled(REWRITES);
    let mut peak = 0;
    for _ in 0..rewrites {
        put_many(&node.client, ENVIRONMENT, LARGE_SECRETS, LARGE_VALUE_BYTES, path).await?;
        peak = directory_bytes(&directory)?.max(peak);
    }
    let name = format!("Raft log after rewriting ten 64 KiB secrets {rewrites} times");
    Ok(vec![
        Metric::new(name, mib(directory_bytes(&directory)?), "MiB"),
        Metric::new("its peak, against replication.log_bytes_max", mib(peak), "MiB").at_most(mib(LOG_BYTES_MAX)),
    ])
}

fn path(number: u64) -> String {
    format!("start/{:03}/{number:07}", number % 1000)
}

fn mib(bytes: u64) -> f64 {
    bytes as f64 / f64::from(1 << 20)
}

async fn measure_restarts(plan: &CostsPlan, server: &Path, processes: &mut Processes) -> Result<Restarts, BenchError> {
    let secrets = plan.scaled(SECRETS);
    let mut node = Node::start(plan, server, &[], processes).await?;
    put_many(&node.client, ENVIRONMENT, secrets, VALUE_BYTES, path).await?;
    processes.kill_servers().await;
    let busy_snapshot_bytes = newest_snapshot_bytes(&node)?;
    let busy_seconds = restart_seconds(&mut node, secrets, processes).await?;
    wait_until_settled(&node).await?;
    let settled_seconds = restart_seconds(&mut node, secrets, processes).await?;
    Ok(Restarts { busy_seconds, busy_snapshot_bytes, settled_seconds })
}

/// The size of a stopped node's newest complete snapshot, or 0 without one.
fn newest_snapshot_bytes(node: &Node) -> Result<u64, BenchError> {
    let directory = node.home.join("data/snapshots");
    let files = std::fs::read_dir(&directory).map_err(BenchError::io("read", &directory))?;
    let paths = files.flatten().map(|file| file.path());
    let Some(newest) = paths.filter(|path| path.extension().is_some_and(|extension| extension == "snapshot")).max() else {
        return Ok(0);
    };
    Ok(std::fs::metadata(&newest).map_err(BenchError::io("read", &newest))?.len())
}

/// Restarts the node, and returns the CPU time that it used until it had served the last secret.
async fn restart_seconds(node: &mut Node, secrets: u64, processes: &mut Processes) -> Result<f64, BenchError> {
    node.restart(processes).await?;
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(secrets - 1), ..v1::GetRequest::default() };
    let response = node.client.secrets().get(request).await.map_err(BenchError::cluster("read a secret"))?;
    if response.value != Some(numbered_value(secrets - 1, VALUE_BYTES)) {
        return Err(BenchError::Unexpected("a secret has a different value after the restart".into()));
    }
    total_cpu_seconds(&[node.pid])
}

/// Waits until the snapshot directory is unchanged and the node is nearly idle. A snapshot first waits for the databases, so its
/// file alone does not show that one is in progress.
async fn wait_until_settled(node: &Node) -> Result<(), BenchError> {
    let directory = node.home.join("data/snapshots");
    loop {
        let bytes = directory_bytes(&directory)?;
        let seconds = total_cpu_seconds(&[node.pid])?;
        tokio::time::sleep(SETTLE_TIME).await;
        let cpu_share = (total_cpu_seconds(&[node.pid])? - seconds) / SETTLE_TIME.as_secs_f64();
        if directory_bytes(&directory)? == bytes && cpu_share < SETTLED_CPU_SHARE {
            return Ok(());
        }
    }
}

fn directory_bytes(directory: &Path) -> Result<u64, BenchError> {
    let files = std::fs::read_dir(directory).map_err(BenchError::io("read", directory))?;
    // The node may delete a file while the directory is being listed.
    Ok(files.flatten().filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum())
}
