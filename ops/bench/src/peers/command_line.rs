//! `holdfast get` beside `bao kv get`: the time from the start of the process to its end.

use std::time::Instant;

use tokio::process::Command;

use super::{
    PeersPlan,
    report::{Amount, Findings},
    rows::Who,
    testbed::Stage,
};
use crate::{
    error::Fault,
    results::summary::{Goal, Ratio, median},
    say,
    testbed::{Processes, VALUE_BYTES, read_path},
};

const TIME_TO_OPENBAO: f64 = 0.12;
/// Runs of each command per round.
const RUNS: u64 = 5;

pub(super) async fn measure(plan: &PeersPlan, processes: &mut Processes) -> Result<Findings, Fault> {
    say("measuring the command line");
    let stage = Stage::set_up(plan, processes).await?;
    let path = read_path(0);
    let mut own = Command::from(stage.holdfast.read_command(&path)?);
    let mut other = Command::from(stage.openbao.read_command(&plan.bao, &path).await?);
    let mut pairs = Vec::new();
    for _ in 0..=RUNS * plan.rounds {
        pairs.push([run_ms("holdfast get", &mut own).await?, run_ms("bao kv get", &mut other).await?]);
    }
    // The first runs read the programs from the disk.
    pairs.remove(0);
    plan.clear(processes).await;

    let name = "a read by the command line, whole process";
    let ratio =
        Ratio::of(format!("{name} ÷ OpenBao"), Some(Goal::AtMost(TIME_TO_OPENBAO)), &pairs, &|[own, other]| Some(own / other));
    let amount = |(at, system): (usize, Who)| Amount {
        name: name.to_owned(),
        system,
        value: median(pairs.iter().map(|pair| pair[at])),
        unit: "ms",
        goal_max: None,
    };
    let amounts = [Who::Holdfast, Who::OpenBao].into_iter().enumerate().map(amount).collect();
    Ok(Findings { stage: stage.description(), ratios: Vec::from_iter(ratio), amounts })
}

/// Fails unless the command prints the value.
async fn run_ms(what: &str, command: &mut Command) -> Result<f64, Fault> {
    let failed = |why: String| Fault::Process { what: what.to_owned(), why };
    let began = Instant::now();
    let output = command.kill_on_drop(true).output().await.map_err(|error| failed(error.to_string()))?;
    let took = began.elapsed();
    if !output.status.success() || output.stdout.len() < VALUE_BYTES {
        return Err(failed(format!("it printed no value ({}): {}", output.status, String::from_utf8_lossy(&output.stderr))));
    }
    Ok(took.as_secs_f64() * 1000.0)
}
