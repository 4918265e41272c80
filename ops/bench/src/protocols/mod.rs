//! `ops-bench protocols`: what an audited read costs over plain HTTP beside the same read over gRPC, and how long `/metrics` takes.
//!
//! One cluster of three, asked in one protocol at a time, in short slots and in another order each round. Connections are kept.

mod clients;
mod report;
mod scrape;

use std::{path::PathBuf, process::ExitCode, time::Duration};

use clap::Args;
use tokio::time::sleep;

use crate::{
    error::Fault,
    measure::{self, Servers, Slot, Window, shuffled},
    results::output::show,
    say,
    testbed::{Processes, cluster, file_system, seed},
};
use clients::{WAYS, Way, Ways};
use report::Report;

const ENVIRONMENT: &str = "development";
/// Between two slots: what one still writes is not to slow the next one down.
const REST: Duration = Duration::from_millis(250);

/// A run.
#[derive(Args, Clone, Debug)]
pub(crate) struct ProtocolsPlan {
    /// Seconds that each protocol is measured, over all rounds
    #[arg(long, default_value_t = 18, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Rounds that the seconds are divided into; the median of them is told
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u64).range(1..=99))]
    rounds: u64,
    /// Reads under way at once
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(1..=4096))]
    in_flight: u64,
    /// Write the figures to this file as well
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where the cluster is put; a real disk, or the figures mean nothing
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The server; the one beside this program where nothing is said
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
}

/// One slot for each way.
type Round = Vec<Slot<Way>>;

/// Runs it. Fails when a read fails, or one over HTTP costs more than it may.
pub(crate) async fn run(plan: &ProtocolsPlan, processes: &mut Processes) -> Result<ExitCode, Fault> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let config = match &plan.server {
        Some(server) => cluster::start_with(server, &directory, processes).await?,
        None => cluster::start(&directory, processes).await?,
    };
    let config = seed::caller(config, 0).await?;
    seed::sow_texts(&config, ENVIRONMENT).await?;
    let ways = Ways::connect(&config).await?;
    let servers = Servers { measured: Some(processes.servers()), waiting: Some(Vec::new()) };
    let length = Duration::from_secs(plan.seconds).div_f64(plan.rounds as f64);
    let in_flight = usize::try_from(plan.in_flight).unwrap_or(usize::MAX);
    let mut rounds = Vec::new();
    for number in 1..=plan.rounds {
        say(&format!("round {number} of {}", plan.rounds));
        let mut round = Round::new();
        for at in shuffled(WAYS.len(), number) {
            sleep(REST).await;
            let window = Window::after_warming(length);
            let workers = ways.begin(WAYS[at], in_flight, ENVIRONMENT, window);
            round.push(measure::finish(WAYS[at], workers, ways.nodes(), window, &servers).await?);
        }
        processes.all_run()?;
        rounds.push(round);
    }
    let scrapes = scrape::measure(&config, &ways).await?;
    let report = Report::new(plan, file_system(&directory), &rounds, scrapes);
    show(&report, Report::write, plan.json.as_deref())?;
    Ok(if report.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
