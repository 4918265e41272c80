//! Resident memory of nodes that were loaded and then left idle.

use std::time::Duration;

use proto_client::{Client, v1};

use super::{CostsPlan, Metric, Node};
use crate::{
    error::BenchError,
    log_progress,
    measure::memory::MemoryMonitor,
    peers::Etcd,
    testbed::{Nodes, Ports, Processes, VALUE_BYTES, cluster, seed},
};

const SECRETS: u64 = 100_000;
const SMALL_VALUE_BYTES: usize = 64;

/// Runs three nodes of each system, with the same keys.
pub(super) async fn compare_with_etcd(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let secrets = plan.scaled(SECRETS);
    let mut ports = Ports::from(plan.port);
    let directory = processes.directory_in(plan.directory.as_deref())?;
    log_progress(&format!("putting {secrets} secrets into etcd"));
    let etcd = Etcd::start(&plan.etcd, &directory, None, &mut ports, processes).await?;
    etcd.fill(secrets).await?;
    let etcd_mib = idle_mib(plan, processes).await?[etcd.leader().await?];
    processes.kill_servers().await;

    let config = cluster::start_at(&mut ports, &plan.server().await?, &directory, processes).await?;
    // `Etcd::start` has written these secrets too.
    seed::put_secrets(&config, "development").await?;
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    fill(&client, 1, secrets, VALUE_BYTES).await?;
    let mut nodes = idle_mib(plan, processes).await?;
    let leader = nodes.remove(Nodes::of_cluster(&config, 1).await?.leader_position().await?);
    Ok(vec![
        Metric::new(format!("leader's memory with {secrets} secrets of 1 KiB"), leader, "MiB"),
        Metric::new("the larger follower's", nodes.into_iter().fold(0.0, f64::max), "MiB"),
        Metric::new(format!("the leader's of etcd {}", etcd.version), etcd_mib, "MiB"),
        Metric::new("leader's memory ÷ etcd's", leader / etcd_mib, "").at_most(0.65),
    ])
}

pub(super) async fn environments(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let secrets = plan.scaled(SECRETS);
    let one = loaded_mib(plan, 1, secrets, VALUE_BYTES, processes).await?;
    let hundred = loaded_mib(plan, 100, secrets, VALUE_BYTES, processes).await?;
    Ok(vec![
        Metric::new(format!("memory with {secrets} secrets of 1 KiB in one environment"), one, "MiB"),
        Metric::new("the same in 100 environments", hundred, "MiB"),
        Metric::new("memory with 100 environments ÷ with one", hundred / one, "").at_most(1.15),
    ])
}

pub(super) async fn million(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let secrets = plan.scaled(1_000_000);
    let idle = loaded_mib(plan, 1, secrets, SMALL_VALUE_BYTES, processes).await?;
    Ok(vec![
        Metric::new(format!("leader's memory with {secrets} secrets of {SMALL_VALUE_BYTES} bytes"), idle, "MiB").at_most(660.0),
        Metric::new("its peak while they were loaded", MemoryMonitor::new(&processes.servers())?.largest()?.peak, "MiB"),
    ])
}

pub(super) async fn stop(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let environments = plan.scaled(250);
    let before = loaded_mib(plan, environments, environments, VALUE_BYTES, processes).await?;
    let monitor = MemoryMonitor::new(&processes.servers())?;
    // The kernel's high-water mark misses nothing, but includes the loading, and only root may reset it for a node.
    let loading = monitor.largest()?.peak;
    let mut peak = before;
    let sample = || {
        let memory = monitor.largest().unwrap_or_default();
        peak = peak.max(if memory.peak > loading { memory.peak } else { memory.now });
    };
    processes.stop_servers(sample).await?;
    Ok(vec![
        Metric::new(format!("memory with {environments} environments of one secret"), before, "MiB"),
        Metric::new("peak memory while stopping ÷ before", peak / before, "").at_most(1.2),
    ])
}

/// Starts a node, loads the secrets, and returns its idle memory. The node keeps running.
async fn loaded_mib(
    plan: &CostsPlan,
    environments: u64,
    secrets: u64,
    value_bytes: usize,
    processes: &mut Processes,
) -> Result<f64, BenchError> {
    let node = Node::start(plan, &plan.server().await?, &[], processes).await?;
    fill(&node.client, environments, secrets, value_bytes).await?;
    Ok(idle_mib(plan, processes).await?[0])
}

/// Divides the secrets among new environments. No two have the same value.
async fn fill(client: &Client, environments: u64, secrets: u64, value_bytes: usize) -> Result<(), BenchError> {
    log_progress(&format!("putting {secrets} secrets into {environments} of Holdfast's environments"));
    let per_environment = secrets / environments;
    for number in 0..environments {
        let name = format!("bench-{number}");
        let request = v1::CreateEnvironmentRequest { name: name.clone(), ..Default::default() };
        client.environments().create(request).await.map_err(BenchError::cluster("create an environment"))?;
        seed::put_range(client, &name, number * per_environment..(number + 1) * per_environment, value_bytes, seed::filler_path)
            .await?;
    }
    Ok(())
}

/// The memory of each server after it has been idle for `--rest` seconds.
async fn idle_mib(plan: &CostsPlan, processes: &Processes) -> Result<Vec<f64>, BenchError> {
    tokio::time::sleep(Duration::from_secs(plan.rest)).await;
    MemoryMonitor::new(&processes.servers())?.each()
}
