//! `ops-bench`: benchmarks a cluster against two baselines, the raw disk and a bare gRPC echo server, in one run.
//!
//! It starts three servers from a new kit in a temporary directory, or attaches to a running cluster. Each workload is measured
//! in a short trial, and the trials are repeated in rounds, so that a temporary disturbance of the machine affects all
//! workloads alike. Ratios are computed within a round, and the median of the rounds is reported. Ratios are comparable between
//! machines; absolute numbers are not.
//!
//! Measured requests are never retried: an error is counted and reported, and fails the run. Only end-to-end tasks use the
//! shipped clients with their retries. The program never kills a process that it did not start.

mod arguments;
mod costs;
mod error;
mod failover;
mod measure;
mod peers;
mod plan;
mod protocols;
mod read_nodes;
mod restore;
mod results;
mod scale;
mod testbed;
mod unauthenticated;

use std::{io::Write, path::Path, process::ExitCode};

use clap::Parser;
use tokio::signal::unix::{SignalKind, signal};

use crate::{
    arguments::{Arguments, Benchmark},
    error::BenchError,
    plan::Plan,
    results::{output::show, report, summary::Summary},
    testbed::{Processes, Testbed, echo},
};

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let result = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(BenchError::io("start the runtime", Path::new("/")))
        .and_then(|runtime| runtime.block_on(dispatch(arguments)));
    match result {
        Ok(code) => code,
        Err(error) => {
            let _ = writeln!(std::io::stderr(), "error: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn dispatch(arguments: Arguments) -> Result<ExitCode, BenchError> {
    match arguments.benchmark {
        Some(Benchmark::Echo { port }) => echo::serve(port).await.map(|()| ExitCode::SUCCESS),
        Some(Benchmark::Flood) => unauthenticated::flood::run_clients().await.map(|()| ExitCode::SUCCESS),
        Some(Benchmark::Restore(plan)) => with_cleanup(async |processes| restore::run(&plan, processes).await).await,
        Some(Benchmark::Costs(plan)) => with_cleanup(async |processes| costs::run(&plan, processes).await).await,
        Some(Benchmark::Scale(plan)) => with_cleanup(async |processes| scale::run(&plan, processes).await).await,
        Some(Benchmark::ReadNodes(plan)) => with_cleanup(async |processes| read_nodes::run(&plan, processes).await).await,
        Some(Benchmark::Failover(plan)) => with_cleanup(async |processes| failover::run(&plan, processes).await).await,
        Some(Benchmark::Unauthenticated(plan)) => {
            with_cleanup(async |processes| unauthenticated::run(&plan, processes).await).await
        }
        Some(Benchmark::Protocols(plan)) => with_cleanup(async |processes| protocols::run(&plan, processes).await).await,
        Some(Benchmark::Peers(plan)) => with_cleanup(async |processes| peers::run(&plan, processes).await).await,
        None => with_cleanup(async |processes| run(&arguments.plan, processes).await).await,
    }
}

/// Runs a benchmark, and then cleans up its processes and files, even after an error or a signal.
async fn with_cleanup(run: impl AsyncFnOnce(&mut Processes) -> Result<ExitCode, BenchError>) -> Result<ExitCode, BenchError> {
    let mut processes = Processes::default();
    let result = tokio::select! {
        result = run(&mut processes) => result,
        () = interrupted() => Err(BenchError::Interrupted),
    };
    processes.clean_up().await;
    result
}

async fn run(plan: &Plan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let testbed = Testbed::set_up(plan, processes).await?;
    log_progress(&format!("measuring {}", testbed.description));
    let mut leaders = Vec::from_iter(testbed.leader().await);
    let rounds = measure::run_rounds(plan, &testbed).await?;
    leaders.extend(testbed.leader().await);
    leaders.dedup();
    let summary = Summary::of(plan, &testbed, leaders, &rounds);
    show(&summary, |summary, out| report::write(out, summary), plan.json.as_deref())?;
    Ok(if summary.errors() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Prints a progress message to standard error, separately from the report.
fn log_progress(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

async fn interrupted() {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
    let Ok(mut signals) = kinds.into_iter().map(signal).collect::<Result<Vec<_>, _>>() else {
        // If the signal handlers cannot be installed, there is nothing to wait for.
        return std::future::pending().await;
    };
    futures::future::select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
}
