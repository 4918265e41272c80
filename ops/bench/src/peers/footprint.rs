//! Memory and CPU time of idle nodes: an empty Holdfast cluster, and all systems with many secrets.

use std::time::{Duration, Instant};

use super::{
    PeersPlan,
    cases::System,
    report::{Metric, PartResults},
    testbed::Testbed,
};
use crate::{
    error::BenchError,
    log_progress,
    measure::{memory::MemoryMonitor, total_cpu_seconds},
    results::summary::{Goal, Ratio},
    testbed::{Ports, Processes, cluster},
};

/// The goal for an empty node. It excludes the binary's pages, which the kernel can evict.
const EMPTY_NODE_MIB: f64 = 30.0;
const MEMORY_RATIO_GOAL: f64 = 0.65;
/// The goal for a node with this many secrets.
const FULL_NODE_MIB: f64 = 180.0;
const FULL_NODE_SECRETS: u64 = 100_000;
const SYSTEMS: [System; 3] = [System::Holdfast, System::OpenBao, System::Etcd];

/// After their snapshots, the nodes idle for twice `--seconds`, so that freed memory is returned to the system. Then CPU time is
/// measured for `--seconds`.
pub(super) async fn measure(plan: &PeersPlan, processes: &mut Processes) -> Result<PartResults, BenchError> {
    let length = Duration::from_secs(plan.seconds);
    let mut metrics = vec![empty_node(plan, 2 * length, processes).await?];

    let testbed = Testbed::set_up(plan, processes).await?;
    log_progress(&format!("putting {} secrets into each system", plan.secrets));
    // Fill the slowest system first, so that Holdfast and etcd have been idle for about equally long.
    testbed.openbao.fill(plan.secrets).await?;
    testbed.etcd.fill(plan.secrets).await?;
    testbed.holdfast.fill(plan.secrets).await?;
    testbed.holdfast.take_snapshots().await?;
    tokio::time::sleep(2 * length).await;

    let pids = SYSTEMS.map(|system| testbed.servers_of(system).measured.unwrap_or_default());
    let cpu_seconds = || pids.iter().map(|pids| total_cpu_seconds(pids)).collect::<Result<Vec<f64>, BenchError>>();
    let started = Instant::now();
    let before = cpu_seconds()?;
    tokio::time::sleep(length).await;
    let percent = |(after, before): (f64, f64)| (after - before) * 100.0 / started.elapsed().as_secs_f64();
    let cpu: Vec<f64> = cpu_seconds()?.into_iter().zip(before).map(percent).collect();
    let memory =
        pids.iter().map(|pids| Ok(MemoryMonitor::new(pids)?.largest()?.now)).collect::<Result<Vec<f64>, BenchError>>()?;
    plan.clean_up(processes).await;

    let mut ratios = Vec::new();
    for (name, values, unit, goal) in [
        (format!("memory of an idle node with {} secrets", plan.secrets), memory, "MiB", Some(Goal::AtMost(MEMORY_RATIO_GOAL))),
        ("CPU of three idle nodes".to_owned(), cpu, "% of a core", None),
    ] {
        ratios.extend(Ratio::of(format!("{name} ÷ etcd"), goal, &[values[0] / values[2]], &|ratio| Some(*ratio)));
        let has_goal = |system: System| goal.is_some() && system == System::Holdfast && plan.secrets == FULL_NODE_SECRETS;
        let metric = |(system, value)| Metric {
            name: name.clone(),
            system,
            value,
            unit,
            goal_max: has_goal(system).then_some(FULL_NODE_MIB),
        };
        metrics.extend(SYSTEMS.into_iter().zip(values).map(metric));
    }
    Ok(PartResults { testbed: testbed.description(), ratios, metrics })
}

async fn empty_node(plan: &PeersPlan, idle_time: Duration, processes: &mut Processes) -> Result<Metric, BenchError> {
    log_progress("measuring an empty cluster");
    let server = cluster::named_or_default(plan.server.as_deref()).await?;
    let directory = processes.directory_in(plan.directory.as_deref())?;
    cluster::start_at(&mut Ports::from(plan.port), &server, &directory, processes).await?;
    tokio::time::sleep(idle_time).await;
    let value = MemoryMonitor::new(&processes.servers())?.largest()?.anonymous;
    plan.clean_up(processes).await;
    Ok(Metric {
        name: "anonymous memory of an empty node".into(),
        system: System::Holdfast,
        value,
        unit: "MiB",
        goal_max: Some(EMPTY_NODE_MIB),
    })
}
