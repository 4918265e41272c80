//! `ops-bench failover`: fails the leader repeatedly under load, and measures how long writes are unavailable.
//!
//! It runs three servers, each in its own network namespace if possible. The leader is killed, paused, partitioned in both
//! directions, partitioned in one direction, and asked to transfer leadership. Writers and readers use the client library
//! throughout, and record a history. Afterwards, every acknowledged write and every successful read must be in the journal (audit
//! log) of every node.
//!
//! `ops/bench/failover.sh` runs all five faults. For each, it prints the longest time without any acknowledged write, and the
//! longest such time of a single writer. A response that was already in flight does not hide the gap after it. Partitions do not
//! use packet filters, which some kernels lack; see [`network`].

mod checks;
mod cluster;
mod faults;
mod gaps;
mod history;
mod network;
mod report;
mod traffic;

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, ValueEnum};
use serde::Serialize;

use crate::{error::BenchError, log_progress, testbed::Processes};

/// The upper limit of `--writers` and of `--readers`.
const CLIENTS_MAX: u64 = 256;

/// The options of `ops-bench failover`.
#[derive(Args, Clone, Debug)]
pub(crate) struct FailoverPlan {
    /// The number of secrets to store before the first fault
    #[arg(long, default_value_t = 100_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    secrets: u64,
    /// How many times each fault is injected
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..=1000))]
    rounds: u64,
    /// Inject only these faults
    #[arg(long, value_enum, value_delimiter = ',', value_name = "FAULT")]
    only: Vec<FaultKind>,
    /// How the nodes reach each other; namespaces need root and a private mount and network namespace (ops/bench/failover.sh)
    #[arg(long, value_enum, default_value_t = NetworkMode::Loopback)]
    network: NetworkMode,
    /// Clients that write continuously, spread over the nodes
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=CLIENTS_MAX))]
    writers: u64,
    /// Clients that read continuously, each from one node
    #[arg(long, default_value_t = 6, value_parser = clap::value_parser!(u64).range(1..=CLIENTS_MAX))]
    readers: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the cluster's data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The server binary (default: the one next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// Keep the directory with the servers' logs
    #[arg(long)]
    keep: bool,
}

/// How the nodes reach each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
enum NetworkMode {
    /// One network namespace per node, connected by a bridge
    Namespaces,
    /// All nodes on loopback; partitions are not possible
    Loopback,
}

/// A fault that is injected into the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
enum FaultKind {
    /// `kill -9`
    Kill,
    /// `SIGSTOP`
    Pause,
    /// A partition in both directions
    Cut,
    /// A partition that drops only the leader's outgoing traffic
    OneWay,
    /// A planned leadership transfer
    #[serde(rename = "hand-over")]
    #[value(name = "hand-over")]
    LeadershipTransfer,
}

impl FaultKind {
    fn title(self) -> &'static str {
        match self {
            FaultKind::Kill => "leader killed (kill -9)",
            FaultKind::Pause => "leader paused (SIGSTOP)",
            FaultKind::Cut => "leader partitioned, both directions",
            FaultKind::OneWay => "leader partitioned, outgoing only",
            FaultKind::LeadershipTransfer => "planned leadership transfer",
        }
    }

    /// The target for the longest gap between acknowledged writes. It is compared with the p99 of the rounds.
    fn target_ms(self) -> f64 {
        if self == FaultKind::LeadershipTransfer { 50.0 } else { 1000.0 }
    }

    fn needs_namespaces(self) -> bool {
        matches!(self, FaultKind::Cut | FaultKind::OneWay)
    }
}

impl FailoverPlan {
    /// The faults to inject, and those that are skipped because the network mode does not support them.
    fn kinds(&self) -> (Vec<FaultKind>, Vec<FaultKind>) {
        let mut selected: Vec<FaultKind> =
            FaultKind::value_variants().iter().copied().filter(|kind| self.only.is_empty() || self.only.contains(kind)).collect();
        selected.sort_unstable();
        selected.into_iter().partition(|kind| self.network == NetworkMode::Namespaces || !kind.needs_namespaces())
    }
}

/// Runs the benchmark. Fails if an acknowledged operation was lost or a target was missed.
pub(crate) async fn run(plan: &FailoverPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let (kinds, skipped) = plan.kinds();
    for kind in &skipped {
        log_progress(&format!("SKIPPED: {}: it needs network namespaces (ops/bench/failover.sh as root)", kind.title()));
    }
    let mut cluster = cluster::Cluster::set_up(plan, processes).await?;
    log_progress(&format!("{} secrets, {}", plan.secrets, cluster.description()));
    let load = traffic::Load::start(&cluster, plan.writers, plan.readers).await?;
    let mut results = Vec::new();
    for kind in kinds {
        results.push(faults::rounds(kind, plan.rounds, &mut cluster, &load).await?);
    }
    let history = load.finish().await;
    cluster.wait_until_settled().await?;
    let findings = checks::check_all(&cluster, &history).await?;
    let report = report::Report::of(plan, &cluster, skipped, results, &history, findings);
    report.show(plan.json.as_deref())?;
    if plan.keep {
        log_progress(&format!("kept {}", processes.keep_directory().display()));
    }
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
