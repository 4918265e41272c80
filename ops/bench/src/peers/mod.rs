//! `ops-bench peers`: Holdfast beside OpenBao and etcd at the same work, three nodes of each on this machine.
//!
//! Each row of throughput gets new servers, so that no row slows a system down for the next. One system works at a time. What a call of each system does, and what it leaves behind, is in the
//! figures' page of the manual.

mod command_line;
mod distance;
mod etcd;
mod footprint;
mod holdfast;
mod kubernetes;
mod latency;
mod openbao;
mod program;
mod report;
mod rounds;
mod rows;
mod tasks;
mod testbed;

use std::{path::PathBuf, process::ExitCode};

use clap::Args;

use crate::{
    error::Fault,
    results::output::show,
    say,
    testbed::{Ports, Processes, delays::Delays},
};
pub(crate) use etcd::Etcd;
pub(crate) use openbao::{Api, VaultClient};
use report::Report;
use rows::Part;

/// A run.
#[derive(Args, Clone, Debug)]
pub(crate) struct PeersPlan {
    /// Seconds that each system works on a row, over all rounds
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Rounds that the seconds are divided into; the median of them is told
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u64).range(1..=99))]
    rounds: u64,
    /// Measure only this work
    #[arg(long, value_enum, value_delimiter = ',', value_name = "WORK")]
    only: Vec<Part>,
    /// Secrets of 1 KiB that each system stores when its footprint is measured
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    secrets: u64,
    /// Percent of the machine that other processes may take in a round that counts
    #[arg(long, default_value_t = 5, value_name = "PERCENT", value_parser = clap::value_parser!(u64).range(0..=100))]
    foreign_max: u64,
    /// Write the figures to this file as well
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where the data of all servers is put; a real disk, or the figures mean nothing
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// Holdfast's server; the one beside this program where nothing is said
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// OpenBao's program
    #[arg(long, value_name = "PROGRAM", default_value = "bao")]
    bao: PathBuf,
    /// etcd's program
    #[arg(long, value_name = "PROGRAM", default_value = "etcd")]
    etcd: PathBuf,
    /// The program of ops/bench/delay.c, which `delays` and `tasks` need
    #[arg(long, env = "BENCH_DELAY", value_name = "PROGRAM")]
    delay: Option<PathBuf>,
    /// The absolute path of the api.json of `python3 -m testkit token-reviews`, which `tasks` needs
    #[arg(long, env = "BENCH_KUBERNETES", value_name = "FILE")]
    kubernetes: Option<PathBuf>,
    /// The first of 19 ports (26 with `tasks`) that the servers listen at; free ones where nothing is said
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Keep the directory with the servers' data and logs
    #[arg(long)]
    keep: bool,
}

impl PeersPlan {
    fn measures(&self, part: Part) -> bool {
        let is_default = match part {
            Part::Delays => self.delay.is_some(),
            Part::Tasks => self.delay.is_some() && self.kubernetes.is_some(),
            _ => true,
        };
        (self.only.is_empty() && is_default) || self.only.contains(&part)
    }

    /// Stops all servers, and deletes their data unless it is to be kept.
    async fn clear(&self, processes: &mut Processes) {
        if self.keep {
            say(&format!("kept {}", processes.keep_directory().display()));
        }
        std::mem::take(processes).clear().await;
    }
}

/// Runs it. Fails when a row could not be measured, or Holdfast did not answer a call.
pub(crate) async fn run(plan: &PeersPlan, processes: &mut Processes) -> Result<ExitCode, Fault> {
    let mut report = Report::new(plan, &rounds::all(plan, processes).await?);
    if plan.measures(Part::Footprint) {
        report.add(footprint::measure(plan, processes).await?);
    }
    if plan.measures(Part::Command) {
        report.add(command_line::measure(plan, processes).await?);
    }
    if plan.measures(Part::Delays) || plan.measures(Part::Tasks) {
        measure_delayed(plan, processes, &mut report).await?;
    }
    show(&report, Report::write, plan.json.as_deref())?;
    Ok(if report.is_good() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Both parts share their servers: one caller leaves too little data to slow the tasks down.
async fn measure_delayed(plan: &PeersPlan, processes: &mut Processes, report: &mut Report) -> Result<(), Fault> {
    let missing = |flag: &str| Fault::Unexpected(format!("{flag} is missing. Run ops/bench/compare-peers.sh, which provides it"));
    let program = plan.delay.as_deref().ok_or_else(|| missing("--delay"))?;
    let api = if plan.measures(Part::Tasks) {
        Some(kubernetes::KubernetesApi::read(plan.kubernetes.as_deref().ok_or_else(|| missing("--kubernetes"))?)?)
    } else {
        None
    };
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let delays = Delays::new(program, &directory)?;
    let mut ports = Ports::from(plan.port);
    let stage = testbed::Stage::start(plan, &directory, Some(&delays), &mut ports, processes).await?;
    if plan.measures(Part::Delays) {
        latency::measure(plan, &stage, &delays, processes, report).await?;
    }
    if let Some(api) = api {
        let distance = distance::Distance::set_up(&stage, &delays, api, &mut ports, processes).await?;
        distance.measure(plan, processes, report).await?;
    }
    plan.clear(processes).await;
    Ok(())
}
