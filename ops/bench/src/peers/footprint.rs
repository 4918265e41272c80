//! Memory and CPU time of idle nodes: an empty Holdfast cluster, and all systems with many secrets.

use std::time::{Duration, Instant};

use super::{
    PeersPlan,
    report::{Amount, Findings},
    rows::Who,
    testbed::Stage,
};
use crate::{
    error::Fault,
    measure::{memory::Watched, seconds_of},
    results::summary::{Goal, Ratio},
    say,
    testbed::{Ports, Processes, cluster},
};

/// Without the pages of the program file, which the kernel can drop.
const EMPTY_NODE_MIB: f64 = 30.0;
const MEMORY_TO_ETCD: f64 = 0.65;
const SYSTEMS: [Who; 3] = [Who::Holdfast, Who::OpenBao, Who::Etcd];

/// After their snapshots, nodes rest for twice the plan's seconds, so that memory is returned. Then CPU time is counted for the plan's seconds.
pub(super) async fn measure(plan: &PeersPlan, processes: &mut Processes) -> Result<Findings, Fault> {
    let length = Duration::from_secs(plan.seconds);
    let mut amounts = vec![empty_node(plan, 2 * length, processes).await?];

    let stage = Stage::set_up(plan, processes).await?;
    say(&format!("putting {} secrets into each system", plan.secrets));
    // The slowest first, so that Holdfast and etcd have rested about equally long.
    stage.openbao.fill(plan.secrets).await?;
    stage.etcd.fill(plan.secrets).await?;
    stage.holdfast.fill(plan.secrets).await?;
    stage.holdfast.take_snapshots().await?;
    tokio::time::sleep(2 * length).await;

    let ids = SYSTEMS.map(|who| stage.servers_of(who).measured.unwrap_or_default());
    let cpu_seconds = || ids.iter().map(|ids| seconds_of(ids)).collect::<Result<Vec<f64>, Fault>>();
    let began = Instant::now();
    let before = cpu_seconds()?;
    tokio::time::sleep(length).await;
    let percent = |(after, before): (f64, f64)| (after - before) * 100.0 / began.elapsed().as_secs_f64();
    let cpu: Vec<f64> = cpu_seconds()?.into_iter().zip(before).map(percent).collect();
    let memory = ids.iter().map(|ids| Ok(Watched::start(ids)?.largest()?.now)).collect::<Result<Vec<f64>, Fault>>()?;
    plan.clear(processes).await;

    let mut ratios = Vec::new();
    for (name, values, unit, goal) in [
        (format!("memory of an idle node with {} secrets", plan.secrets), memory, "MiB", Some(Goal::AtMost(MEMORY_TO_ETCD))),
        ("CPU of three idle nodes".to_owned(), cpu, "% of a core", None),
    ] {
        ratios.extend(Ratio::of(format!("{name} ÷ etcd"), goal, &[values[0] / values[2]], &|ratio| Some(*ratio)));
        let amount = |(system, value)| Amount { name: name.clone(), system, value, unit, goal_max: None };
        amounts.extend(SYSTEMS.into_iter().zip(values).map(amount));
    }
    Ok(Findings { stage: stage.description(), ratios, amounts })
}

async fn empty_node(plan: &PeersPlan, rest: Duration, processes: &mut Processes) -> Result<Amount, Fault> {
    say("measuring an empty cluster");
    let server = cluster::named_or_own(plan.server.as_deref()).await?;
    let directory = processes.directory_in(plan.directory.as_deref())?;
    cluster::start_at(&mut Ports::from(plan.port), &server, &directory, processes).await?;
    tokio::time::sleep(rest).await;
    let value = Watched::start(&processes.servers())?.largest()?.anonymous;
    plan.clear(processes).await;
    Ok(Amount {
        name: "anonymous memory of an empty node".into(),
        system: Who::Holdfast,
        value,
        unit: "MiB",
        goal_max: Some(EMPTY_NODE_MIB),
    })
}
