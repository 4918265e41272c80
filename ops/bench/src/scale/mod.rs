//! `ops-bench scale`: memory, the time of a start, and p99 of a large cluster, beside those of one with a quarter of everything.
//!
//! Each cluster gets secrets, policies, tokens and open connections. Then callers ask at a steady pace, and all nodes are killed and started.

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
    error::Fault,
    measure::{
        memory::Watched,
        paced::{self, ENVIRONMENT},
    },
    say,
    testbed::{CONNECTIONS, Nodes, Processes, cluster, seed},
};
use report::{Figures, Report};

/// How many times as much the large cluster has as the small one.
const GROWTH: u64 = 4;

/// A run.
#[derive(Args, Clone, Debug)]
pub(crate) struct ScalePlan {
    #[command(flatten)]
    size: Size,
    /// Seconds that callers ask each cluster
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Write the figures to this file as well
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where the clusters are put; a real disk, or the figures mean nothing
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
}

/// What a cluster has.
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

/// Runs it. Fails when a call fails, or a figure grows faster than the cluster.
pub(crate) async fn run(plan: &ScalePlan, processes: &mut Processes) -> Result<ExitCode, Fault> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let Size { secrets, policies, tokens, connections } = plan.size;
    let quarter = Size {
        secrets: secrets / GROWTH,
        policies: policies / GROWTH,
        tokens: tokens / GROWTH,
        connections: connections / GROWTH,
    };
    let asking = Duration::from_secs(plan.seconds);
    let small = measured(quarter, asking, directory.join("small"), processes).await?;
    let large = measured(plan.size, asking, directory.join("large"), processes).await?;
    let report = Report { small, large };
    report.show(plan.json.as_deref())?;
    Ok(if report.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Makes a cluster of this size, measures it, and ends it.
async fn measured(size: Size, asking: Duration, directory: PathBuf, processes: &mut Processes) -> Result<Figures, Fault> {
    std::fs::create_dir(&directory).map_err(Fault::io("make", &directory))?;
    let server = cluster::binary().await?;
    let root = cluster::start_with(&server, &directory, processes).await?;
    let watched = Watched::start(&processes.servers())?;
    let config = seed::caller(root.clone(), 0).await?;
    seed::sow(&config, ENVIRONMENT).await?;

    say(&format!("putting {} secrets, {} policies and {} tokens", size.secrets, size.policies, size.tokens));
    populate::store(&Client::connect(root.clone()).await.map_err(Fault::cluster("connect to the cluster"))?, size).await?;
    say(&format!("opening {} connections", size.connections));
    let open = populate::connections(&config, size.connections).await?;
    say("callers ask");
    let answers = paced::ask(&Nodes::of_cluster(&config, CONNECTIONS).await?, asking).await?;
    let running_mib = watched.largest()?.now;
    drop(open);

    say("all nodes are killed, and started");
    processes.all_run()?;
    processes.end_servers().await;
    let began = Instant::now();
    cluster::run(&server, &directory, processes).await?;
    let start_s = began.elapsed().as_secs_f64();
    let started_mib = Watched::start(&processes.servers())?.largest()?.now;
    processes.end_servers().await;
    let p99_ms = answers.all().quantile_us(0.99) / 1000.0;
    Ok(Figures { size, running_mib, started_mib, start_s, p99_ms, failed: answers.failed })
}
