//! Compares `holdfast get` with `bao kv get`: the time from process start to exit.

use std::time::Instant;

use tokio::process::Command;

use super::{
    PeersPlan,
    cases::System,
    report::{Metric, PartResults},
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    results::summary::{Goal, Ratio, median},
    testbed::{Processes, VALUE_BYTES, read_path},
};

const TIME_RATIO_GOAL: f64 = 0.12;
/// Runs of each command per round.
const RUNS_PER_ROUND: u64 = 5;

pub(super) async fn measure(plan: &PeersPlan, processes: &mut Processes) -> Result<PartResults, BenchError> {
    log_progress("measuring the command line");
    let testbed = Testbed::set_up(plan, processes).await?;
    let path = read_path(0);
    let mut holdfast = Command::from(testbed.holdfast.read_command(&path)?);
    let mut openbao = Command::from(testbed.openbao.read_command(&plan.bao, &path).await?);
    let mut pairs = Vec::new();
    for _ in 0..=RUNS_PER_ROUND * plan.rounds {
        pairs.push([run_ms("holdfast get", &mut holdfast).await?, run_ms("bao kv get", &mut openbao).await?]);
    }
    // Discard the first pair, which loads the binaries from disk.
    pairs.remove(0);
    plan.clean_up(processes).await;

    let name = "a read by the command line, whole process";
    let ratio = Ratio::of(format!("{name} ÷ OpenBao"), Some(Goal::AtMost(TIME_RATIO_GOAL)), &pairs, &|[holdfast, openbao]| {
        Some(holdfast / openbao)
    });
    let metric = |(index, system): (usize, System)| Metric {
        name: name.to_owned(),
        system,
        value: median(pairs.iter().map(|pair| pair[index])),
        unit: "ms",
        goal_max: None,
    };
    let metrics = [System::Holdfast, System::OpenBao].into_iter().enumerate().map(metric).collect();
    Ok(PartResults { testbed: testbed.description(), ratios: Vec::from_iter(ratio), metrics })
}

/// Fails unless the command prints the value.
async fn run_ms(name: &str, command: &mut Command) -> Result<f64, BenchError> {
    let failed = |reason: String| BenchError::Process { name: name.to_owned(), reason };
    let started = Instant::now();
    let output = command.kill_on_drop(true).output().await.map_err(|error| failed(error.to_string()))?;
    let elapsed = started.elapsed();
    if !output.status.success() || output.stdout.len() < VALUE_BYTES {
        return Err(failed(format!("it printed no value ({}): {}", output.status, String::from_utf8_lossy(&output.stderr))));
    }
    Ok(elapsed.as_secs_f64() * 1000.0)
}
