//! The CPU time of a start, and the disk space of the Raft log that a start reads.

use std::{path::Path, time::Duration};

use proto_client::v1;

use super::{CostsPlan, Figure, Node};
use crate::{
    error::Fault,
    measure::{paced::ENVIRONMENT, seconds_of},
    testbed::{Processes, numbered_value, sow_many},
};

const SECRETS: u64 = 1_000_000;
const VALUE_BYTES: usize = 64;
/// A node has settled once it has been nearly idle for this long. It is longer than the pause before an idle snapshot.
const SETTLED: Duration = Duration::from_secs(10);
/// The share of a core that counts as nearly idle. The scrub takes less.
const SETTLED_CPU_SHARE: f64 = 0.3;

const LARGE_SECRETS: u64 = 10;
const LARGE_VALUE_BYTES: usize = 64 << 10;
const REWRITES: u64 = 1000;
const LOG_BYTES_MAX: u64 = 256 << 20;

/// Kills a node right after loading it, and again once it has settled. The baseline is killed only once it has settled.
pub(super) async fn start(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Figure>, Fault> {
    let secrets = plan.scaled(SECRETS);
    let mut node = loaded(plan, &plan.server().await?, processes).await?;
    let busy = restart_seconds(&mut node, secrets, processes).await?;
    settle(&node).await?;
    let settled = restart_seconds(&mut node, secrets, processes).await?;
    let mut figures = vec![
        Figure::new(format!("CPU until the first answer, {secrets} secrets"), settled, "s"),
        Figure::new("the same, killed right after loading", busy, "s"),
    ];
    if let Some(server) = &plan.baseline {
        let mut node = loaded(plan, server, processes).await?;
        settle(&node).await?;
        let baseline = restart_seconds(&mut node, secrets, processes).await?;
        figures.push(Figure::new("CPU until the baseline's first answer", baseline, "s"));
        figures.push(Figure::new("CPU until the first answer ÷ the baseline's", settled / baseline, "").at_most(0.4));
    }
    Ok(figures)
}

/// Rewrites a few large secrets, and measures the log's directory after each round.
pub(super) async fn log(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Figure>, Fault> {
    let setting = format!("replication.log_bytes_max={LOG_BYTES_MAX}");
    let node = Node::start(plan, &plan.server().await?, &[setting.as_str()], processes).await?;
    let directory = node.home.join("data/wal");
    let rewrites = plan.scaled(REWRITES);
    let mut peak = 0;
    for _ in 0..rewrites {
        sow_many(&node.client, ENVIRONMENT, LARGE_SECRETS, LARGE_VALUE_BYTES, path).await?;
        peak = directory_bytes(&directory)?.max(peak);
    }
    let mib = |bytes: u64| bytes as f64 / f64::from(1 << 20);
    let name = format!("Raft log after rewriting ten 64 KiB secrets {rewrites} times");
    Ok(vec![
        Figure::new(name, mib(directory_bytes(&directory)?), "MiB"),
        Figure::new("its peak, against replication.log_bytes_max", mib(peak), "MiB").at_most(mib(LOG_BYTES_MAX)),
    ])
}

fn path(number: u64) -> String {
    format!("start/{:03}/{number:07}", number % 1000)
}

async fn loaded(plan: &CostsPlan, server: &Path, processes: &mut Processes) -> Result<Node, Fault> {
    let node = Node::start(plan, server, &[], processes).await?;
    sow_many(&node.client, ENVIRONMENT, plan.scaled(SECRETS), VALUE_BYTES, path).await?;
    Ok(node)
}

/// CPU time of a new process until it has returned the last secret.
async fn restart_seconds(node: &mut Node, secrets: u64, processes: &mut Processes) -> Result<f64, Fault> {
    node.restart(processes).await?;
    let request = v1::GetRequest { environment: ENVIRONMENT.into(), path: path(secrets - 1), ..v1::GetRequest::default() };
    let answer = node.client.secrets().get(request).await.map_err(Fault::cluster("read a secret"))?;
    if answer.value != Some(numbered_value(secrets - 1, VALUE_BYTES)) {
        return Err(Fault::Unexpected("a secret has another value after the restart".into()));
    }
    seconds_of(&[node.pid])
}

/// A snapshot first waits for the databases, so its file alone does not show that one is under way.
async fn settle(node: &Node) -> Result<(), Fault> {
    let directory = node.home.join("data/snapshots");
    loop {
        let bytes = directory_bytes(&directory)?;
        let seconds = seconds_of(&[node.pid])?;
        tokio::time::sleep(SETTLED).await;
        let cpu_share = (seconds_of(&[node.pid])? - seconds) / SETTLED.as_secs_f64();
        if directory_bytes(&directory)? == bytes && cpu_share < SETTLED_CPU_SHARE {
            return Ok(());
        }
    }
}

fn directory_bytes(directory: &Path) -> Result<u64, Fault> {
    let files = std::fs::read_dir(directory).map_err(Fault::io("read", directory))?;
    // The node may remove a file meanwhile.
    Ok(files.flatten().filter_map(|file| file.metadata().ok()).map(|file| file.len()).sum())
}
