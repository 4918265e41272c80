//! The CPU time of a read on each node while one follower or read node answers, and the capacity that is calculated from it.

use std::{
    io::{self, Write},
    time::Duration,
};

use futures::future::try_join_all;
use serde::Serialize;

use super::{ReadNodesPlan, check_round};
use crate::{
    error::BenchError,
    measure::{self, Servers, Window, paced::ENVIRONMENT},
    plan::Workload,
    results::{
        report::write_table,
        summary::{SummaryStats, median},
    },
    testbed::{Nodes, cluster},
};

/// The numbers of answering nodes for which the capacity is calculated.
const ANSWERING_NODES: [u8; 4] = [1, 2, 4, 8];

/// The results of one cluster size.
#[derive(Serialize)]
pub(super) struct RoleResult {
    read_nodes: u8,
    cpu: ReadCost,
    calculated: Vec<Capacity>,
    /// What no number of answering nodes can exceed.
    calculated_ceiling_per_second: f64,
    pub(super) errors: u64,
}

/// CPU time per read, in microseconds.
#[derive(Clone, Copy, Serialize)]
struct ReadCost {
    answering_us: f64,
    leader_us: f64,
    /// The mean of the voters that neither lead nor answer. Every node does this work for every read: it stores the audit record.
    other_voter_us: f64,
}

#[derive(Serialize)]
struct Capacity {
    answering_nodes: u8,
    per_second: f64,
}

impl ReadCost {
    /// Reads per second if `nodes` nodes other than the leader share the answers equally.
    fn capacity(&self, nodes: u8, cores: u16) -> f64 {
        let each_us = self.other_voter_us + (self.answering_us - self.other_voter_us) / f64::from(nodes);
        (f64::from(cores) * 1e6 / each_us).min(self.ceiling(cores))
    }

    fn ceiling(&self, cores: u16) -> f64 {
        f64::from(cores) * 1e6 / self.leader_us.max(self.other_voter_us)
    }
}

/// Sends all reads to a read node, or to a follower if there is none. `process_ids` are in the order of `nodes`, voters first.
pub(super) async fn measure_roles(
    plan: &ReadNodesPlan,
    nodes: &Nodes,
    process_ids: &[u32],
    read_nodes: u8,
) -> Result<RoleResult, BenchError> {
    let processes: Vec<Servers> =
        process_ids.iter().map(|id| Servers { measured: Some(vec![*id]), other_servers: None }).collect();
    let mut rounds = Vec::new();
    let mut errors = 0;
    for _ in 0..plan.rounds {
        let leader = nodes.leader_position().await?;
        let answering = if read_nodes == 0 { (leader + 1) % cluster::NODES } else { cluster::NODES };
        let serving = nodes.only(|node| node == answering);
        let window = Window::after_warmup(Duration::from_secs(plan.seconds) / plan.rounds);
        let workers = measure::start_workers(Workload::Reads, usize::from(plan.in_flight), &serving, ENVIRONMENT, window);
        let (trial, usage) = tokio::try_join!(
            measure::finish((), workers, serving.len(), window, &processes[answering]),
            try_join_all(processes.iter().map(|process| measure::watch_cpu(process, window))),
        )?;
        let reads = trial.stats.operations();
        check_round(nodes, leader, reads).await?;
        let per_read_us = |node: usize| usage[node].servers.unwrap_or_default() * 1e6 / reads as f64;
        let others: Vec<f64> = (0..cluster::NODES).filter(|node| ![leader, answering].contains(node)).map(per_read_us).collect();
        rounds.push(ReadCost {
            answering_us: per_read_us(answering),
            leader_us: per_read_us(leader),
            other_voter_us: others.iter().sum::<f64>() / others.len() as f64,
        });
        errors += SummaryStats::of(&[&trial]).errors;
    }
    let cpu = ReadCost {
        answering_us: median(rounds.iter().map(|round| round.answering_us)),
        leader_us: median(rounds.iter().map(|round| round.leader_us)),
        other_voter_us: median(rounds.iter().map(|round| round.other_voter_us)),
    };
    let calculated =
        ANSWERING_NODES.map(|count| Capacity { answering_nodes: count, per_second: cpu.capacity(count, plan.cores) });
    Ok(RoleResult {
        read_nodes,
        cpu,
        calculated: calculated.into(),
        calculated_ceiling_per_second: cpu.ceiling(plan.cores),
        errors,
    })
}

/// Writes the measured CPU times, and then the calculated capacities.
pub(super) fn write_tables(out: &mut dyn Write, rows: &[RoleResult], callers: u16, cores: u16) -> io::Result<()> {
    writeln!(out, "\nMeasured: CPU time per audited read, with {callers} callers who all call one node.")?;
    let measured = |row: &RoleResult| {
        let node = if row.read_nodes == 0 { "a follower" } else { "a read node" };
        let times = [row.cpu.answering_us, row.cpu.leader_us, row.cpu.other_voter_us].map(|time| format!("{time:.1} µs"));
        [row.read_nodes.to_string(), node.to_owned()].into_iter().chain(times).chain([row.errors.to_string()]).collect()
    };
    let titles = ["READ NODES", "READS GO TO", "ANSWERING NODE", "LEADER", "OTHER VOTER", "ERRORS"];
    write_table(out, &titles, rows.iter().map(measured))?;

    writeln!(out, "\nCalculated from those times, not measured: reads per second of N answering nodes with {cores} cores each.")?;
    let calculated = |row: &RoleResult| {
        let rates = row.calculated.iter().map(|capacity| capacity.per_second).chain([row.calculated_ceiling_per_second]);
        [format!("{} read nodes", row.read_nodes)].into_iter().chain(rates.map(|rate| format!("{rate:.0}"))).collect()
    };
    let counts = ANSWERING_NODES.map(|count| format!("N = {count}"));
    let titles: Vec<&str> = ["TIMES WITH"].into_iter().chain(counts.iter().map(String::as_str)).chain(["CEILING"]).collect();
    write_table(out, &titles, rows.iter().map(calculated))?;
    writeln!(
        out,
        "\nAn answering node spends the other voter's time on every read, and the rest of its own time on one read in N."
    )?;
    writeln!(out, "The ceiling is the cores divided by the time of the leader or of the other voter, whichever is larger.")?;
    writeln!(out, "These are upper bounds: each further member adds to the leader's time.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answering_nodes_add_capacity_until_the_leader_is_the_limit() {
        let cost = ReadCost { answering_us: 100.0, leader_us: 25.0, other_voter_us: 20.0 };
        assert_eq!([1, 4, 16, 32].map(|nodes| cost.capacity(nodes, 2).round() as u64), [20_000, 50_000, 80_000, 80_000]);
    }

    #[test]
    fn the_work_of_every_node_limits_capacity_even_if_the_leader_does_less() {
        let cost = ReadCost { answering_us: 100.0, leader_us: 10.0, other_voter_us: 20.0 };
        assert_eq!(cost.ceiling(2).round() as u64, 100_000);
        assert!(cost.capacity(32, 2) < cost.ceiling(2));
    }
}
