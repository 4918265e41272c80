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

/// Kills a node right after loading it, and again once it has settled. The baseline is killed only once it has settled.
pub(super) async fn start(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let secrets = plan.scaled(SECRETS);
    let mut node = start_loaded_node(plan, &plan.server().await?, processes).await?;
    let busy = restart_seconds(&mut node, secrets, processes).await?;
    wait_until_settled(&node).await?;
    let settled = restart_seconds(&mut node, secrets, processes).await?;
    let mut metrics = vec![
        Metric::new(format!("CPU until the first answer, {secrets} secrets"), settled, "s"),
        Metric::new("the same, killed right after loading", busy, "s"),
    ];
    if let Some(server) = &plan.baseline {
        let mut node = start_loaded_node(plan, server, processes).await?;
        wait_until_settled(&node).await?;
        let baseline = restart_seconds(&mut node, secrets, processes).await?;
        metrics.push(Metric::new("CPU until the baseline's first answer", baseline, "s"));
        metrics.push(Metric::new("CPU until the first answer ÷ the baseline's", settled / baseline, "").at_most(0.4));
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
    let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    let name = format!("Raft log after rewriting ten 64 KiB secrets {rewrites} times");
    Ok(vec![
        Metric::new(name, mib(directory_bytes(&directory)?), "MiB"),
        Metric::new("its peak, against replication.log_bytes_max", mib(peak), "MiB").at_most(mib(LOG_BYTES_MAX)),
    ])
}

fn path(number: u64) -> String {
    format!("start/{:03}/{number:07}", number % 1000)
}

async fn start_loaded_node(plan: &CostsPlan, server: &Path, processes: &mut Processes) -> Result<Node, BenchError> {
    let node = Node::start(plan, server, &[], processes).await?;
    put_many(&node.client, ENVIRONMENT, plan.scaled(SECRETS), VALUE_BYTES, path).await?;
    Ok(node)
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
