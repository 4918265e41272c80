//! `ops-bench strangers`: what callers without a valid token cost those who have one, and the nodes.
//!
//! Callers with a token ask a new cluster of three at a steady rate. Then they ask another new one for as long, beside strangers who open
//! connections, send half messages and refused calls as fast as the rest of the machine allows. So both clusters grow alike, and take their
//! snapshots at the same age. The strangers' process runs at idle priority, because real ones would use another machine. It connects only
//! to the servers that this run has started.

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
    error::Fault,
    measure::{
        memory::Watched,
        paced::{self, Answers, ENVIRONMENT},
        seconds_of,
    },
    say,
    testbed::{CONNECTIONS, Nodes, Processes, cluster, seed},
};
use flood::Noise;
use report::Report;

/// For how long callers ask before they are measured.
const WARMING: Duration = Duration::from_secs(10);
/// How often it is looked how much memory the servers take.
const LOOK: Duration = Duration::from_millis(500);

/// A run.
#[derive(Args, Clone, Debug)]
pub(crate) struct StrangersPlan {
    /// Seconds that the strangers go on
    #[arg(long, default_value_t = 300, value_parser = clap::value_parser!(u64).range(2..=3600))]
    seconds: u64,
    /// Addresses of loopback that they come from, in turn
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=65_000))]
    addresses: u32,
    /// Write the figures to this file as well
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where the clusters are put; a real disk, or the figures mean nothing
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The server; the one beside this program where nothing is said
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// Keep the directory with the servers' logs
    #[arg(long)]
    keep: bool,
}

/// Runs it. Fails when the strangers cost more than they may.
pub(crate) async fn run(plan: &StrangersPlan, processes: &mut Processes) -> Result<ExitCode, Fault> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let length = Duration::from_secs(plan.seconds);

    say(&format!("callers with a token, alone, for {} s", plan.seconds));
    let (_, nodes) = warmed(plan, &directory.join("alone"), processes).await?;
    let alone = measured(&nodes, &processes.servers(), length).await?;
    processes.all_run()?;
    processes.end_servers().await;

    say(&format!("the same beside strangers from {} addresses", plan.addresses));
    let (config, nodes) = warmed(plan, &directory.join("beside"), processes).await?;
    let client = Client::connect(config.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
    let records = record(&client).await?;
    let noise = Noise::start(&config, plan.addresses).await?;
    let beside = measured(&nodes, &processes.servers(), length).await?;
    let noise = noise.stop().await?;
    let records = record(&client).await?.saturating_sub(records + beside.answers.made());
    processes.all_run()?;

    let report = Report::new(plan, noise, &alone, &beside, records);
    report.show(plan.json.as_deref())?;
    if plan.keep {
        say(&format!("kept {}", processes.keep_directory().display()));
    }
    Ok(if report.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// A new cluster with secrets, which callers have asked for a while.
async fn warmed(plan: &StrangersPlan, directory: &Path, processes: &mut Processes) -> Result<(ClientConfig, Nodes), Fault> {
    std::fs::create_dir(directory).map_err(Fault::io("make", directory))?;
    let config = match &plan.server {
        Some(server) => cluster::start_with(server, directory, processes).await?,
        None => cluster::start(directory, processes).await?,
    };
    let config = seed::caller(config, 0).await?;
    seed::sow(&config, ENVIRONMENT).await?;
    let nodes = Nodes::of_cluster(&config, CONNECTIONS).await?;
    paced::ask(&nodes, WARMING.min(Duration::from_secs(plan.seconds))).await?;
    Ok((config, nodes))
}

/// What callers noticed for a time, and what the servers took meanwhile.
struct Measured {
    answers: Answers,
    /// By how many MiB the memory of one server grew at most.
    grown_mib: f64,
    /// How many processors the servers kept busy.
    busy: f64,
}

/// Has callers ask for so long.
async fn measured(nodes: &Nodes, servers: &[u32], length: Duration) -> Result<Measured, Fault> {
    let watched = Watched::start(servers)?;
    let memory = watched.each()?;
    let worked = seconds_of(servers)?;
    let (answers, grown) = tokio::join!(paced::ask(nodes, length), growth(&watched, &memory, length));
    let busy = (seconds_of(servers)? - worked) / length.as_secs_f64();
    Ok(Measured { answers: answers?, grown_mib: grown?, busy })
}

/// The number of the newest record.
async fn record(client: &Client) -> Result<u64, Fault> {
    let status = client.cluster().status(v1::StatusRequest {}).await.map_err(Fault::cluster("ask for the status"))?;
    Ok(status.seq)
}

/// By how many MiB the memory of one server grew at most.
async fn growth(watched: &Watched, before: &[f64], length: Duration) -> Result<f64, Fault> {
    let until = tokio::time::Instant::now() + length;
    let mut most = 0.0_f64;
    while tokio::time::Instant::now() < until {
        tokio::time::sleep(LOOK).await;
        let grown = watched.each()?.into_iter().zip(before).map(|(now, before)| now - before);
        most = grown.fold(most, f64::max);
    }
    Ok(most)
}
