//! `ops-bench restore`: destroys a three-node cluster, restores it from a snapshot on three new nodes, and measures time and
//! memory.
//!
//! It writes the secrets, saves a snapshot, and deletes everything except the snapshot and the seal. Then it restores one new
//! node and starts all three. The new cluster must have the same number of secrets, the values that were written, and the same
//! state on all nodes.

mod checks;
mod report;
mod testbed;

use std::{path::PathBuf, process::ExitCode, time::Instant};

use clap::Args;
use proto_client::Client;

use crate::{error::BenchError, log_progress, measure::memory::MemoryMonitor, testbed::Processes};
use report::{Phase, Report};
use testbed::Testbed;

/// The options of `ops-bench restore`.
#[derive(Args, Clone, Debug)]
pub(crate) struct RestorePlan {
    /// The number of secrets to back up and restore
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u64).range(1..=10_000_000))]
    secrets: u64,
    /// The size of each value in bytes; values are incompressible
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u64).range(8..=65_536))]
    value_bytes: u64,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// The directory for the cluster's data. It must be on a real disk, or the results are meaningless
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The directory with holdfastd and holdfast (default: this program's directory)
    #[arg(long, value_name = "DIRECTORY")]
    programs: Option<PathBuf>,
    /// Keep the directory with the nodes, the snapshot and the logs
    #[arg(long)]
    keep: bool,
}

/// Runs the benchmark. Fails if any data was lost.
pub(crate) async fn run(plan: &RestorePlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let directory = processes.directory_in(plan.directory.as_deref())?;
    let testbed = Testbed::new(directory, plan)?;
    let mut report = Report::new(plan, &testbed);

    let old = testbed.start_old_cluster(processes).await?;
    let monitor = MemoryMonitor::new(&processes.servers())?;
    let started = Instant::now();
    log_progress(&format!("putting {} secrets", plan.secrets));
    testbed.put_secrets(&old).await?;
    report.add(Phase::new("put", started).with_node_memory(&monitor)?);

    monitor.reset_peaks()?;
    let started = Instant::now();
    let (bytes, peak) = testbed.save().await?;
    report.set_snapshot_bytes(bytes);
    report.add(Phase::new("save a snapshot", started).with_node_memory(&monitor)?.with_program_memory(peak));

    let started = Instant::now();
    let peak = testbed.verify().await?;
    report.add(Phase::new("verify it without keys", started).with_program_memory(peak));

    processes.kill_servers().await;
    testbed.wipe()?;
    let started = Instant::now();
    testbed.create_new_kit().await?;
    let (restored, peak) = testbed.restore().await?;
    report.add(Phase::new("restore one node", started).with_program_memory(peak));

    let nodes_started = Instant::now();
    testbed.start_new_cluster(processes)?;
    let monitor = MemoryMonitor::new(&processes.servers())?;
    let client = testbed.connect_to_new_cluster().await?;
    testbed.wait_for_first_read(&client, processes).await?;
    report.add(Phase::new("start three nodes, until a secret is answered", nodes_started).with_node_memory(&monitor)?);
    report.set_first_read_time(started.elapsed());
    let nodes: Vec<Client> = client.each_node().into_iter().map(|(_, node)| node).collect();
    checks::wait_until_caught_up(&nodes, restored.revision, processes).await?;
    report.add(Phase::new("start three nodes, until all hold everything", nodes_started).with_node_memory(&monitor)?);
    report.set_recovery_time(started.elapsed());

    report.set_findings(checks::check_all(plan, &nodes, &restored).await?);
    report.show(plan.json.as_deref())?;
    if plan.keep {
        log_progress(&format!("kept {}", processes.keep_directory().display()));
    }
    Ok(if report.has_passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}
