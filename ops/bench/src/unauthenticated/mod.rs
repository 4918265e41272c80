//! `ops-bench strangers`: measures how a flood of unauthenticated clients affects authenticated clients and the nodes.
//!
//! Authenticated clients send requests to a new three-node cluster at a fixed rate. Then they do the same on a second new
//! cluster, while unauthenticated clients open connections and send partial messages and rejected requests as fast as the spare
//! CPU allows. Using two clusters means that both grow equally and take their snapshots at the same age. The flood process runs
//! at idle priority, because a real flood would come from another machine. It connects only to the servers that this run has
//! started.

pub(crate) mod flood;
mod report;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use clap::Args;
use proto_client::{Client, ClientConfig, v1};

use crate::{
    error::BenchError,
    log_progress,
    measure::{
        memory::MemoryMonitor,
        paced::{self, CallStats, ENVIRONMENT},
        total_cpu_seconds,
    },
    testbed::{CONNECTIONS, Nodes, Processes, cluster, seed},
};
use flood::Flood;
use report::Report;

/// How long the load runs before it is measured.
const WARMUP: Duration = Duration::from_secs(10);
/// How often the servers' memory is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(500);

/// The options of `ops-bench strangers`.
#[derive(Args, Clone, Debug)]
pub(crate) struct UnauthenticatedPlan {
    /// The duration of the flood in seconds
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(2..=3600))]
    seconds: u64,
    /// The number of loopback source addresses that the unauthenticated clients use
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=65_000))]
    addresses: u32,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the clusters' data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The server binary (default: the one next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// Keep the directory with the servers' logs
    #[arg(long)]
    keep: bool,
}

/// Runs the benchmark. Fails if the impact of the flood exceeds a limit.
pub(crate) async fn run(plan: &UnauthenticatedPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let length = Duration::from_secs(plan.seconds);

    log_progress(&format!("measuring authenticated clients without a flood, for {} s", plan.seconds));
    let (_, nodes) = start_warm_cluster(plan, &directory.join("alone"), processes).await?;
    let baseline = measure_load(&nodes, &processes.servers(), length).await?;
    processes.check_running()?;
    processes.kill_servers().await;

    log_progress(&format!("measuring them during a flood from {} addresses", plan.addresses));
    let (config, nodes) = start_warm_cluster(plan, &directory.join("beside"), processes).await?;
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    let records = last_sequence_number(&client).await?;
    let flood = Flood::start(&config, plan.addresses).await?;
    let flooded = measure_load(&nodes, &processes.servers(), length).await?;
    let flood = flood.stop().await?;
    let records = last_sequence_number(&client).await?.saturating_sub(records + flooded.stats.requests_sent());
    processes.check_running()?;

    let report = Report::new(plan, flood, &baseline, &flooded, records);
    report.show(plan.json.as_deref())?;
    if plan.keep {
        log_progress(&format!("kept {}", processes.keep_directory().display()));
    }
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Starts and seeds a new cluster, and warms it up with load.
async fn start_warm_cluster(
    plan: &UnauthenticatedPlan,
    directory: &Path,
    processes: &mut Processes,
) -> Result<(ClientConfig, Nodes), BenchError> {
    std::fs::create_dir(directory).map_err(BenchError::io("create", directory))?;
    let config = match &plan.server {
        Some(server) => cluster::start_with(server, directory, processes).await?,
        None => cluster::start(directory, processes).await?,
    };
    let config = seed::create_caller(config, 0).await?;
    seed::put_secrets(&config, ENVIRONMENT).await?;
    let nodes = Nodes::of_cluster(&config, CONNECTIONS).await?;
    paced::run(&nodes, WARMUP.min(Duration::from_secs(plan.seconds))).await?;
    Ok((config, nodes))
}

/// The authenticated clients' latencies, and the servers' resource usage during the same time.
struct Measurement {
    stats: CallStats,
    /// The largest memory growth of any server, in MiB.
    memory_growth_mib: f64,
    /// The average number of cores that the servers used.
    busy_cores: f64,
}

/// Runs the authenticated load for `length`, and measures it.
async fn measure_load(nodes: &Nodes, servers: &[u32], length: Duration) -> Result<Measurement, BenchError> {
    let monitor = MemoryMonitor::new(servers)?;
    let memory = monitor.each()?;
    let cpu_before = total_cpu_seconds(servers)?;
    let (stats, growth) = tokio::join!(paced::run(nodes, length), max_memory_growth_mib(&monitor, &memory, length));
    let busy_cores = (total_cpu_seconds(servers)? - cpu_before) / length.as_secs_f64();
    Ok(Measurement { stats: stats?, memory_growth_mib: growth?, busy_cores })
}

/// The sequence number of the newest journal record.
async fn last_sequence_number(client: &Client) -> Result<u64, BenchError> {
    let status = client.cluster().status(v1::StatusRequest {}).await.map_err(BenchError::cluster("get the cluster status"))?;
    Ok(status.seq)
}

/// The largest memory growth of any server, in MiB.
async fn max_memory_growth_mib(monitor: &MemoryMonitor, before: &[f64], length: Duration) -> Result<f64, BenchError> {
    let deadline = tokio::time::Instant::now() + length;
    let mut largest = 0.0_f64;
    while tokio::time::Instant::now() < deadline {
        tokio::time::sleep(SAMPLE_INTERVAL).await;
        let growth = monitor.each()?.into_iter().zip(before).map(|(now, before)| now - before);
        largest = growth.fold(largest, f64::max);
    }
    Ok(largest)
}
