//! `ops-bench`: measures a cluster beside the raw disk and a bare echo, in one run.
//!
//! It starts three servers with a new kit in a directory of its own (or attaches to a running cluster), and measures every kind of work
//! in short slots, one after the other, round after round: what disturbs the machine for a moment disturbs all of them. Ratios are
//! made within a round, and of the rounds the median is told. Absolute figures do not travel from machine to machine; ratios do.
//!
//! # This crate never
//! retries: an error is counted, shown, and makes the run fail. Only whole tasks use the shipped clients with their retries. It ends only processes that it started.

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
    arguments::{Arguments, Other},
    error::Fault,
    plan::Plan,
    results::{output::show, report, summary::Summary},
    testbed::{Processes, Stage, echo},
};

fn main() -> ExitCode {
    let arguments = Arguments::parse();
    let done = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(Fault::io("start the runtime", Path::new("/")))
        .and_then(|runtime| runtime.block_on(act(arguments)));
    match done {
        Ok(code) => code,
        Err(fault) => {
            let _ = writeln!(std::io::stderr(), "error: {fault}");
            ExitCode::FAILURE
        }
    }
}

async fn act(arguments: Arguments) -> Result<ExitCode, Fault> {
    match arguments.other {
        Some(Other::Echo { port }) => echo::serve(port).await.map(|()| ExitCode::SUCCESS),
        Some(Other::Crowd) => unauthenticated::flood::crowd().await.map(|()| ExitCode::SUCCESS),
        Some(Other::Restore(plan)) => clearing_up(async |processes| restore::run(&plan, processes).await).await,
        Some(Other::Costs(plan)) => clearing_up(async |processes| costs::run(&plan, processes).await).await,
        Some(Other::Scale(plan)) => clearing_up(async |processes| scale::run(&plan, processes).await).await,
        Some(Other::ReadNodes(plan)) => clearing_up(async |processes| read_nodes::run(&plan, processes).await).await,
        Some(Other::Failover(plan)) => clearing_up(async |processes| failover::run(&plan, processes).await).await,
        Some(Other::Strangers(plan)) => clearing_up(async |processes| unauthenticated::run(&plan, processes).await).await,
        Some(Other::Protocols(plan)) => clearing_up(async |processes| protocols::run(&plan, processes).await).await,
        Some(Other::Peers(plan)) => clearing_up(async |processes| peers::run(&plan, processes).await).await,
        None => clearing_up(async |processes| run(&arguments.plan, processes).await).await,
    }
}

/// Whatever happens: nothing that was started stays behind.
async fn clearing_up(run: impl AsyncFnOnce(&mut Processes) -> Result<ExitCode, Fault>) -> Result<ExitCode, Fault> {
    let mut processes = Processes::default();
    let outcome = tokio::select! {
        outcome = run(&mut processes) => outcome,
        () = interrupted() => Err(Fault::Interrupted),
    };
    processes.clear().await;
    outcome
}

async fn run(plan: &Plan, processes: &mut Processes) -> Result<ExitCode, Fault> {
    let stage = Stage::set_up(plan, processes).await?;
    say(&format!("measuring {}", stage.description));
    let mut leaders = Vec::from_iter(stage.leader().await);
    let rounds = measure::all(plan, &stage).await?;
    leaders.extend(stage.leader().await);
    leaders.dedup();
    let summary = Summary::of(plan, &stage, leaders, &rounds);
    show(&summary, |summary, out| report::write(out, summary), plan.json.as_deref())?;
    Ok(if summary.errors() == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// What a person who waits wants to know; it goes beside the report.
fn say(text: &str) {
    let _ = writeln!(std::io::stderr(), "{text}");
}

async fn interrupted() {
    let kinds = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()];
    let Ok(mut signals) = kinds.into_iter().map(signal).collect::<Result<Vec<_>, _>>() else {
        // Without signals there is nothing to wait for.
        return std::future::pending().await;
    };
    futures::future::select_all(signals.iter_mut().map(|signal| Box::pin(signal.recv()))).await;
}
