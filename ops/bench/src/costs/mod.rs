//! `ops-bench costs`: what secrets, environments, mounts and rules cost a node in memory, CPU time and disk space.
//!
//! Each case gets new servers. Only `import` measures elapsed time, so other work on the machine matters little to the rest.

mod import;
mod memory;
mod node;
mod report;
mod restart;
mod vault;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, ValueEnum};

use self::{
    node::Node,
    report::{Metric, Report},
};
use crate::{
    error::BenchError,
    results::output::show,
    testbed::{Processes, cluster},
};

/// The options of `ops-bench costs`.
#[derive(Args, Clone, Debug)]
pub(crate) struct CostsPlan {
    /// Measure only these cases
    #[arg(long, value_enum, value_delimiter = ',', value_name = "CASE")]
    only: Vec<Case>,
    /// Scale the workloads down to this percentage. Goals are checked only at 100
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u64).range(1..=100))]
    percent: u64,
    /// Seconds that a server is idle before its memory is measured
    #[arg(long, default_value_t = 25, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(0..=3600))]
    rest: u64,
    /// The Holdfast server binary (default: the one next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// An older server binary to compare the `start` case with
    #[arg(long, value_name = "PROGRAM")]
    baseline: Option<PathBuf>,
    /// The etcd binary
    #[arg(long, value_name = "PROGRAM", default_value = "etcd")]
    etcd: PathBuf,
    /// The first of 12 ports that the servers listen on (default: free ones)
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the servers' data
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Case {
    /// The leader's memory with 100,000 secrets, compared with etcd's
    Etcd,
    /// Memory with the same secrets in 100 environments and in one
    Environments,
    /// The leader's memory with a million secrets
    Million,
    /// Peak memory while a node with 250 environments stops
    Stop,
    /// CPU time of a Vault API read with 1,000 mounts
    Mounts,
    /// CPU time of a Vault API read with 2,000 rules
    Rules,
    /// CPU time from startup to the first response, with a million secrets
    Start,
    /// Size of the Raft log after rewriting large secrets
    Log,
    /// Values imported per second, compared with concurrent single writes. Runs the `holdfast` next to the server binary
    Import,
}

impl CostsPlan {
    fn scaled(&self, count: u64) -> u64 {
        (count * self.percent).div_ceil(100)
    }

    async fn server(&self) -> Result<PathBuf, BenchError> {
        cluster::named_or_default(self.server.as_deref()).await
    }
}

/// Runs the benchmark. Fails if a case cannot be measured or misses its goal.
pub(crate) async fn run(plan: &CostsPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let mut report = Report { percent: plan.percent, metrics: Vec::new() };
    for case in Case::value_variants().iter().filter(|case| plan.only.is_empty() || plan.only.contains(case)) {
        report.metrics.extend(match case {
            Case::Etcd => memory::compare_with_etcd(plan, processes).await?,
            Case::Environments => memory::environments(plan, processes).await?,
            Case::Million => memory::million(plan, processes).await?,
            Case::Stop => memory::stop(plan, processes).await?,
            Case::Mounts => vault::mounts(plan, processes).await?,
            Case::Rules => vault::rules(plan, processes).await?,
            Case::Start => restart::start(plan, processes).await?,
            Case::Log => restart::log(plan, processes).await?,
            Case::Import => import::compare_with_writes(plan, processes).await?,
        });
        std::mem::take(processes).clean_up().await;
    }
    show(&report, Report::write, plan.json.as_deref())?;
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
