//! CPU time of a Vault API read with many mounts or rules that it does not use.

use std::time::Duration;

use serde_json::json;

use super::{CostsPlan, Metric, Node};
use crate::{
    error::BenchError,
    measure::{self, Servers, Window},
    peers::{Api, VaultClient},
    results::summary::median,
    testbed::{Processes, http::Http, seed},
};

const MOUNTS: u64 = 1_000;
const RULES: u64 = 2_000;
const RULES_PER_POLICY: usize = 100;
const IN_FLIGHT: usize = 64;
/// The two sides of a ratio take turns, because the speed of a shared machine drifts.
const ROUNDS: u64 = 7;
const TRIAL_LENGTH: Duration = Duration::from_secs(1);

/// One side of a comparison: a client, and the process ID of its node.
type Side = (VaultClient, u32);

pub(super) async fn mounts(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let (many, root) = start(plan, processes).await?;
    let count = plan.scaled(MOUNTS);
    let root = &root;
    let settings = &json!({ "type": "kv", "options": { "version": "2" } });
    let enabled = (0..count).map(|number| async move { root.set(&format!("sys/mounts/team-{number}"), settings).await });
    seed::run_concurrently(8, enabled).await.map_err(BenchError::cluster("enable mounts"))?;

    let second_plan = CostsPlan { port: plan.port.map(|port| port + 2), ..plan.clone() };
    let mut second = Processes::default();
    let metrics = match start(&second_plan, &mut second).await {
        Ok((few, _)) => compare([few, many], ["without more mounts", &format!("with {count} mounts")], 1.2).await,
        Err(error) => Err(error),
    };
    second.clean_up().await;
    metrics
}

pub(super) async fn rules(plan: &CostsPlan, processes: &mut Processes) -> Result<Vec<Metric>, BenchError> {
    let ((client, pid), root) = start(plan, processes).await?;
    let count = plan.scaled(RULES);
    let mut policies = vec![seed::NAME.to_owned()];
    let one = client.with_policies(&root, &policies).await?;
    let unused: Vec<String> = (1..count).map(unused_rule).collect();
    for (number, rules) in unused.chunks(RULES_PER_POLICY).enumerate() {
        let name = format!("team-{number}");
        let written = root.set(&format!("sys/policies/acl/{name}"), &json!({ "policy": rules.concat() })).await;
        written.map_err(BenchError::cluster("write a policy"))?;
        policies.push(name);
    }
    let many = client.with_policies(&root, &policies).await?;
    compare([(one, pid), (many, pid)], ["with one rule", &format!("with {count} rules")], 1.3).await
}

/// A rule that matches no read. The rules use every kind of pattern, in the mount that is read.
fn unused_rule(number: u64) -> String {
    let pattern = match number % 4 {
        0 => format!("secret/data/bench/team-{number}"),
        1 => format!("secret/data/team-{number}/*"),
        2 => format!("secret/+/team-{number}/*"),
        _ => format!("secret/data/{{{{identity.entity.name}}}}/team-{number}/*"),
    };
    format!("path {pattern:?} {{ capabilities = [\"read\"] }}\n")
}

async fn start(plan: &CostsPlan, processes: &mut Processes) -> Result<(Side, Api), BenchError> {
    let node = Node::start(plan, &plan.server().await?, &[], processes).await?;
    let (client, root) = VaultClient::for_holdfast(&node.config, Http::One, processes).await?;
    Ok(((client, node.pid), root))
}

/// Returns each side's median, and the median of the per-round ratios of the second side to the first.
async fn compare(sides: [Side; 2], [few, many]: [&str; 2], goal: f64) -> Result<Vec<Metric>, BenchError> {
    let mut rounds = Vec::new();
    for number in 0..ROUNDS {
        let mut round = [0.0; 2];
        for index in if number % 2 == 0 { [0, 1] } else { [1, 0] } {
            let (client, pid) = &sides[index];
            round[index] = cpu_per_read_us(client, *pid).await?;
        }
        rounds.push(round);
    }
    let median_of = |metric: fn(&[f64; 2]) -> f64| median(rounds.iter().map(metric));
    Ok(vec![
        Metric::new(format!("CPU of a Vault API read {few}"), median_of(|round| round[0]), "µs"),
        Metric::new(format!("CPU of a Vault API read {many}"), median_of(|round| round[1]), "µs"),
        Metric::new(format!("{many} ÷ {few}"), median_of(|round| round[1] / round[0]), "").at_most(goal),
    ])
}

async fn cpu_per_read_us(client: &VaultClient, pid: u32) -> Result<f64, BenchError> {
    let window = Window::after_warmup(TRIAL_LENGTH);
    let servers = Servers { measured: Some(vec![pid]), other_servers: None };
    let trial = measure::finish((), client.start_reads(IN_FLIGHT, window), 1, window, &servers).await?;
    match (trial.stats.operations(), trial.cpu_usage.servers, trial.stats.first_error) {
        (_, _, Some(reason)) => Err(BenchError::Cluster { action: "read through the Vault API", reason }),
        (reads @ 1.., Some(seconds), None) => Ok(seconds * 1e6 / reads as f64),
        _ => Err(BenchError::Unexpected(format!("no read completed within {TRIAL_LENGTH:?}"))),
    }
}
