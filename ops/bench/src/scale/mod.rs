//! `ops-bench scale`: compares the memory, startup time and p99 latency of a large cluster with those of one a quarter of its
//! size.
//!
//! Each cluster is filled with secrets, policies, tokens and open connections. Then clients send requests at a fixed rate, and
//! finally all nodes are killed and restarted.

mod populate;
mod report;

use std::{
    path::PathBuf,
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::Args;
use proto_client::Client;

use crate::{
    error::BenchError,
    log_progress,
    measure::{
        memory::MemoryMonitor,
        paced::{self, ENVIRONMENT},
    },
    testbed::{CONNECTIONS, Nodes, Processes, cluster, seed},
};
use report::{ClusterResults, Report};

/// The size of the large cluster divided by that of the small one.
const GROWTH: u64 = 4;

/// The options of `ops-bench scale`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ScalePlan {
    #[command(flatten)]
    size: Size,
    /// Seconds of load on each cluster
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the clusters' data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
}

/// The number of objects and connections in a cluster.
#[derive(Args, Clone, Copy, Debug, serde::Serialize)]
struct Size {
    /// Secrets of 64 bytes in the large cluster
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(GROWTH..=10_000_000))]
    secrets: u64,
    /// Its policies, of 20 rules each
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u64).range(GROWTH..=9000))]
    policies: u64,
    /// Its tokens, each with one of these policies
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(GROWTH..=900_000))]
    tokens: u64,
    /// Its open connections, to all three nodes together
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u64).range(GROWTH..=27_000))]
    connections: u64,
}

/// Runs the benchmark. Fails if a request fails, or a measurement grows faster than linearly with the size.
pub(crate) async fn run(plan: &ScalePlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let Size { secrets, policies, tokens, connections } = plan.size;
    let quarter = Size {
        secrets: secrets / GROWTH,
        policies: policies / GROWTH,
        tokens: tokens / GROWTH,
        connections: connections / GROWTH,
    };
    let load_time = Duration::from_secs(plan.seconds);
    let small = measure_cluster(quarter, load_time, directory.join("small"), processes).await?;
    let large = measure_cluster(plan.size, load_time, directory.join("large"), processes).await?;
    let report = Report { small, large };
    report.show(plan.json.as_deref())?;
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Starts a cluster of this size, measures it, and kills it.
async fn measure_cluster(
    size: Size,
    load_time: Duration,
    directory: PathBuf,
    processes: &mut Processes,
) -> Result<ClusterResults, BenchError> {
    std::fs::create_dir(&directory).map_err(BenchError::io("create", &directory))?;
    let server = cluster::binary().await?;
    let root = cluster::start_with(&server, &directory, processes).await?;
    let monitor = MemoryMonitor::new(&processes.servers())?;
    let config = seed::create_caller(root.clone(), 0).await?;
    seed::put_secrets(&config, ENVIRONMENT).await?;

    log_progress(&format!("putting {} secrets, {} policies and {} tokens", size.secrets, size.policies, size.tokens));
    populate::store(&Client::connect(root.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?, size).await?;
    log_progress(&format!("opening {} connections", size.connections));
    let open = populate::connections(&config, size.connections).await?;
    log_progress("sending requests");
    let stats = paced::run(&Nodes::of_cluster(&config, CONNECTIONS).await?, load_time).await?;
    let running_mib = monitor.largest()?.now;
    drop(open);

    log_progress("killing and restarting all nodes");
    processes.check_running()?;
    processes.kill_servers().await;
    let started = Instant::now();
    cluster::restart(&server, &directory, processes).await?;
    let start_s = started.elapsed().as_secs_f64();
    let started_mib = MemoryMonitor::new(&processes.servers())?.largest()?.now;
    processes.kill_servers().await;
    let p99_ms = stats.all().quantile_us(0.99) / 1000.0;
    Ok(ClusterResults { size, running_mib, started_mib, start_s, p99_ms, failed: stats.failed })
}
