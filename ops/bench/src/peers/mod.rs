//! `ops-bench peers`: compares Holdfast with OpenBao and etcd on the same workloads, with three nodes of each on this machine.
//!
//! In the names of this module and its subcommand, a "peer" is a competing product, not a Raft peer. Only the `peer` addresses
//! in the code that starts servers are those of Raft peers.
//!
//! Each throughput case gets new servers, so that its data cannot slow a system down in the next case. Only one system is under
//! load at a time. `ops/docs/reference/figures.md` describes what a request does and stores in each system.

mod cases;
mod command_line;
mod end_to_end;
mod etcd;
mod footprint;
mod holdfast;
mod kubernetes;
mod latency;
mod openbao;
mod program;
mod remote_clients;
mod report;
mod rounds;
mod testbed;

use std::{path::PathBuf, process::ExitCode};

use clap::Args;

use crate::{
    error::BenchError,
    log_progress,
    results::output::show,
    testbed::{Ports, Processes, delays::Delays},
};
use cases::Part;
pub(crate) use etcd::Etcd;
pub(crate) use openbao::{Api, VaultClient};
use report::Report;

/// The options of `ops-bench peers`, the comparison with competing products.
#[derive(Args, Clone, Debug)]
pub(crate) struct PeersPlan {
    /// Seconds that each system is measured per case, over all rounds
    #[arg(long, default_value_t = 21, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// The number of rounds that the time is divided into; the report shows their median
    #[arg(long, default_value_t = 7, value_parser = clap::value_parser!(u64).range(1..=99))]
    rounds: u64,
    /// Measure only these workloads
    #[arg(long, value_enum, value_delimiter = ',', value_name = "WORKLOAD")]
    only: Vec<Part>,
    /// Secrets of 1 KiB that each system stores when its footprint is measured
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    secrets: u64,
    /// Discard a round if other processes use more than this percentage of the machine
    #[arg(long = "foreign-max", default_value_t = 5, value_name = "PERCENT", value_parser = clap::value_parser!(u64).range(0..=100))]
    background_max: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for all servers' data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The Holdfast server binary (default: the one next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// The OpenBao binary
    #[arg(long, value_name = "PROGRAM", default_value = "bao")]
    bao: PathBuf,
    /// The etcd binary
    #[arg(long, value_name = "PROGRAM", default_value = "etcd")]
    etcd: PathBuf,
    /// The binary compiled from ops/bench/delay.c, which `delays` and `tasks` need
    #[arg(long, env = "BENCH_DELAY", value_name = "PROGRAM")]
    delay: Option<PathBuf>,
    /// The absolute path of the api.json of `python3 -m testkit token-reviews`, which `tasks` needs
    #[arg(long, env = "BENCH_KUBERNETES", value_name = "FILE")]
    kubernetes: Option<PathBuf>,
    /// The first of 19 ports (26 with `tasks`) that the servers listen on (default: free ports)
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
            Part::EndToEnd => self.delay.is_some() && self.kubernetes.is_some(),
            _ => true,
        };
        (self.only.is_empty() && is_default) || self.only.contains(&part)
    }

    /// Stops all servers, and deletes their data unless `--keep` is given.
    async fn clean_up(&self, processes: &mut Processes) {
        if self.keep {
            log_progress(&format!("kept {}", processes.keep_directory().display()));
        }
        std::mem::take(processes).clean_up().await;
    }
}

/// Runs the benchmark. Fails if a case could not be measured, or a request to Holdfast failed.
pub(crate) async fn run(plan: &PeersPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let mut report = Report::new(plan, &rounds::measure_cases(plan, processes).await?);
    if plan.measures(Part::Footprint) {
        report.add(footprint::measure(plan, processes).await?);
    }
    if plan.measures(Part::CliRead) {
        report.add(command_line::measure(plan, processes).await?);
    }
    if plan.measures(Part::Delays) || plan.measures(Part::EndToEnd) {
        measure_delayed(plan, processes, &mut report).await?;
    }
    show(&report, Report::write, plan.json.as_deref())?;
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Measures `delays` and `tasks`. They share their servers, because the single client of `delays` writes too little to slow the
/// tasks down.
async fn measure_delayed(plan: &PeersPlan, processes: &mut Processes, report: &mut Report) -> Result<(), BenchError> {
    let missing =
        |flag: &str| BenchError::Unexpected(format!("{flag} is missing. Run ops/bench/compare-peers.sh, which provides it"));
    let program = plan.delay.as_deref().ok_or_else(|| missing("--delay"))?;
    let api = if plan.measures(Part::EndToEnd) {
        Some(kubernetes::KubernetesApi::read(plan.kubernetes.as_deref().ok_or_else(|| missing("--kubernetes"))?)?)
    } else {
        None
    };
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let delays = Delays::new(program, &directory)?;
    let mut ports = Ports::from(plan.port);
    let testbed = testbed::Testbed::start(plan, &directory, Some(&delays), &mut ports, processes).await?;
    if plan.measures(Part::Delays) {
        latency::measure(plan, &testbed, &delays, processes, report).await?;
    }
    if let Some(api) = api {
        let remote = remote_clients::RemoteTestbed::set_up(&testbed, &delays, api, &mut ports, processes).await?;
        remote.measure(plan, processes, report).await?;
    }
    plan.clean_up(processes).await;
    Ok(())
}
