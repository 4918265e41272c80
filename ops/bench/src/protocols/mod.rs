//! `ops-bench protocols`: compares the cost of an audited read over plain HTTP and over gRPC, and times `/metrics`.
//!
//! One three-node cluster is read through one protocol at a time, in short trials whose order changes each round. Connections are
//! reused.

mod clients;
mod report;
mod scrape;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use tokio::time::sleep;

use crate::{
    error::BenchError,
    log_progress,
    measure::{self, Servers, Trial, Window, shuffled},
    results::output::show,
    testbed::{Processes, cluster, file_system, seed},
};
use clients::{Clients, PROTOCOLS, Protocol};
use report::Report;

const ENVIRONMENT: &str = "development";
/// The pause between two trials, so that background writes from one do not slow down the next.
const COOLDOWN: Duration = Duration::from_millis(250);

/// The options of `ops-bench protocols`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ProtocolsPlan {
    /// Seconds that each protocol is measured, over all rounds
    #[arg(long, default_value_t = 18, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// The number of rounds that the time is divided into; the report shows their median
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u64).range(1..=99))]
    rounds: u64,
    /// The number of concurrent reads
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=4096))]
    in_flight: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the cluster's data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The server binary (default: the one next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
}

/// One trial for each protocol.
type Round = Vec<Trial<Protocol>>;

/// Runs the benchmark. Fails if a read fails, or if REST reads or `/metrics` miss their goal.
pub(crate) async fn run(plan: &ProtocolsPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let config = match &plan.server {
        Some(server) => cluster::start_with(server, &directory, processes).await?,
        None => cluster::start(&directory, processes).await?,
    };
    let config = seed::create_caller(config, 0).await?;
    seed::put_text_secrets(&config, ENVIRONMENT).await?;
    let clients = Clients::connect(&config).await?;
    let servers = Servers { measured: Some(processes.servers()), other_servers: Some(Vec::new()) };
    let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
    let in_flight = usize::try_from(plan.in_flight).unwrap_or(usize::MAX);
    let mut rounds = Vec::new();
    for number in 1..=plan.rounds {
        log_progress(&format!("round {number} of {}", plan.rounds));
        let mut round = Round::new();
        for index in shuffled(PROTOCOLS.len(), number) {
            sleep(COOLDOWN).await;
            let window = Window::after_warmup(length);
            let workers = clients.start_load(PROTOCOLS[index], in_flight, ENVIRONMENT, window);
            round.push(measure::finish(PROTOCOLS[index], workers, clients.nodes(), window, &servers).await?);
        }
        processes.check_running()?;
        rounds.push(round);
    }
    let scrapes = scrape::measure(&config, &clients).await?;
    let report = Report::new(plan, file_system(&directory), &rounds, scrapes);
    show(&report, Report::write, plan.json.as_deref())?;
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
