//! `ops-bench read-nodes`: each node's CPU time per read with and without read nodes, and the capacity that follows.
//!
//! On one machine, more nodes only compete for the same cores. With a machine per node, the limit would be set by the node that
//! uses the most CPU time per read served by the cluster.

mod roles;

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
    process::{Command, ExitCode},
    time::Duration,
};

use chaos_rig::node_arguments;
use clap::Args;
use proto_client::{Client, ClientConfig, v1};
use serde::Serialize;

use self::roles::{RoleResult, measure_roles};
use crate::{
    error::BenchError,
    log_progress,
    measure::{self, Servers, Window, paced::ENVIRONMENT},
    plan::Workload,
    results::{
        output::show,
        report::write_table,
        summary::{SummaryStats, median, per_second},
    },
    testbed::{CONNECTIONS, Nodes, Ports, Processes, cluster, seed},
};

/// The options of `ops-bench read-nodes`.
#[derive(Args, Clone, Debug)]
pub(crate) struct ReadNodesPlan {
    /// Numbers of read nodes; each gets a new cluster
    #[arg(long, value_delimiter = ',', default_value = "0,2,4", value_parser = clap::value_parser!(u8).range(0..=32))]
    read_nodes: Vec<u8>,
    /// Seconds of reading per case, over all rounds
    #[arg(long, default_value_t = 15, value_parser = clap::value_parser!(u64).range(1..=3600))]
    seconds: u64,
    /// Rounds that the seconds are divided into; the report shows their median
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..=99))]
    rounds: u32,
    /// Concurrent reads per node that receives reads
    #[arg(long, default_value_t = 64, value_parser = clap::value_parser!(u16).range(1..=1024))]
    in_flight: u16,
    /// Cores per node that the projection assumes
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..))]
    cores: u16,
    /// Also write the results to this file as JSON
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where the clusters store their data
    #[arg(long, value_name = "DIRECTORY")]
    directory: Option<PathBuf>,
    /// The Holdfast server binary (default: the release build next to this program)
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// The first port that the servers listen on (default: free ports)
    #[arg(long, value_name = "PORT")]
    port: Option<u16>,
}

/// One cluster size and routing. CPU times are in microseconds per read served by any node.
#[derive(Serialize)]
struct CaseResult {
    read_nodes: u8,
    leader_serves: bool,
    measured_per_second: f64,
    leader_cpu_us: f64,
    /// The mean of the other nodes, which all get the same share.
    other_cpu_us: f64,
    projected_per_second: f64,
    errors: u64,
}

#[derive(Serialize)]
struct Report {
    cores_per_node: u16,
    callers_per_node: u16,
    rows: Vec<CaseResult>,
    roles: Vec<RoleResult>,
}

/// Runs the benchmark. Fails if a read fails.
pub(crate) async fn run(plan: &ReadNodesPlan, processes: &mut Processes) -> Result<ExitCode, BenchError> {
    let server = cluster::named_or_default(plan.server.as_deref()).await?;
    let mut ports = Ports::from(plan.port);
    let mut rows = Vec::new();
    let mut roles = Vec::new();
    for &count in &plan.read_nodes {
        log_progress(&format!("starting three voters and {count} read nodes"));
        let directory = processes.directory_in(plan.directory.as_deref())?;
        let mut config = seed::create_caller(cluster::start_at(&mut ports, &server, &directory, processes).await?, 0).await?;
        seed::put_secrets(&config, ENVIRONMENT).await?;
        let addresses = ports.addresses(count.into())?;
        start_read_nodes(&server, &directory.join("kit"), &addresses, processes)?;
        config.endpoints.extend(addresses.iter().map(|(client, _)| format!("https://{client}")));
        wait_until_ready(&config, processes).await?;
        let nodes = Nodes::of_cluster(&config, CONNECTIONS / cluster::NODES * config.endpoints.len()).await?;
        for leader_serves in [true, false] {
            rows.push(measure_case(plan, &nodes, &processes.servers(), count, leader_serves).await?);
        }
        roles.push(measure_roles(plan, &nodes, &processes.servers(), count).await?);
        processes.check_running()?;
        std::mem::take(processes).clean_up().await;
    }
    let report = Report { cores_per_node: plan.cores, callers_per_node: plan.in_flight, rows, roles };
    show(&report, Report::write, plan.json.as_deref())?;
    let errors: u64 = report.rows.iter().map(|row| row.errors).chain(report.roles.iter().map(|row| row.errors)).sum();
    Ok(if errors == 0 { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn start_read_nodes(
    server: &Path,
    kit: &Path,
    addresses: &[(String, String)],
    processes: &mut Processes,
) -> Result<(), BenchError> {
    let output =
        Command::new(server).args(["kit", "--read-nodes", "--out"]).arg(kit).output().map_err(BenchError::io("run", server))?;
    if !output.status.success() {
        return Err(BenchError::Process {
            name: "holdfastd kit".into(),
            reason: String::from_utf8_lossy(&output.stderr).into_owned(),
        });
    }
    for (number, (client, peer)) in addresses.iter().enumerate() {
        let per_node = [format!("node.data=data{number}"), format!("listen.client={client}"), format!("listen.peer={peer}")];
        let shared = ["listen.health=", "log.level=warn", "scaling.token_file=../root-token"];
        let mut command = Command::new(server);
        command.arg("server").args(node_arguments(&kit.join("read-nodes"), per_node.iter().map(String::as_str).chain(shared)));
        processes.start_server(format!("read node {number}"), command, &kit.with_file_name(format!("read-node{number}.log")))?;
    }
    Ok(())
}

async fn wait_until_ready(config: &ClientConfig, processes: &mut Processes) -> Result<(), BenchError> {
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    for (address, node) in client.each_node() {
        let is_ready = async || {
            let health = node.cluster().raw().health(v1::HealthRequest {}).await;
            if health.is_ok_and(|health| health.get_ref().ready) { Ok(()) } else { Err(format!("{address} is not ready")) }
        };
        processes.retry_until_ok("wait for the read nodes", is_ready).await?;
    }
    Ok(())
}

/// `process_ids` are in the order of `nodes`.
async fn measure_case(
    plan: &ReadNodesPlan,
    nodes: &Nodes,
    process_ids: &[u32],
    read_nodes: u8,
    leader_serves: bool,
) -> Result<CaseResult, BenchError> {
    let machine_cores = std::thread::available_parallelism().map_or(1, usize::from) as f64;
    let mut rates = Vec::new();
    let mut at_leader = Vec::new();
    let mut at_others = Vec::new();
    let mut errors = 0;
    for _ in 0..plan.rounds {
        let leader = nodes.leader_position().await?;
        let serving = nodes.only(|node| leader_serves || node != leader);
        let mut others = process_ids.to_vec();
        let servers = Servers { measured: Some(vec![others.remove(leader)]), other_servers: Some(others) };
        let window = Window::after_warmup(Duration::from_secs(plan.seconds) / plan.rounds);
        let workers =
            measure::start_workers(Workload::Reads, usize::from(plan.in_flight) * serving.len(), &serving, ENVIRONMENT, window);
        let trial = measure::finish((), workers, serving.len(), window, &servers).await?;
        check_round(nodes, leader, trial.stats.operations()).await?;
        let per_read_us = |seconds: f64| seconds * 1e6 / trial.stats.operations() as f64;
        rates.push(per_second(&trial));
        at_leader.extend(trial.cpu_usage.servers.map(per_read_us));
        at_others.extend(
            trial
                .cpu_usage
                .other_servers
                .map(|share| per_read_us(share * machine_cores * trial.seconds) / (nodes.len() - 1) as f64),
        );
        errors += SummaryStats::of(&[&trial]).errors;
    }
    let leader_cpu_us = median(at_leader);
    let other_cpu_us = median(at_others);
    let projected_per_second = f64::from(plan.cores) * 1e6 / leader_cpu_us.max(other_cpu_us);
    Ok(CaseResult {
        read_nodes,
        leader_serves,
        measured_per_second: median(rates),
        leader_cpu_us,
        other_cpu_us,
        projected_per_second,
        errors,
    })
}

/// Fails if the CPU times of a round cannot be attributed to reads and roles.
async fn check_round(nodes: &Nodes, leader: usize, reads: u64) -> Result<(), BenchError> {
    if reads == 0 || nodes.leader_position().await? != leader {
        return Err(BenchError::Unexpected(
            "no read completed in a round, or the leader changed: the machine is too busy".into(),
        ));
    }
    Ok(())
}

impl Report {
    fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        let cells = |row: &CaseResult| {
            vec![
                row.read_nodes.to_string(),
                if row.leader_serves { "all nodes" } else { "all but the leader" }.to_owned(),
                format!("{:.0}", row.measured_per_second),
                format!("{:.1} µs", row.leader_cpu_us),
                format!("{:.1} µs", row.other_cpu_us),
                format!("{:.0}", row.projected_per_second),
                row.errors.to_string(),
            ]
        };
        let titles =
            ["READ NODES", "READS GO TO", "READS/S HERE", "LEADER CPU", "CPU OF ANOTHER NODE", "PROJECTED READS/S", "ERRORS"];
        write_table(out, &titles, self.rows.iter().map(cells))?;
        writeln!(
            out,
            "\nCPU times are per read of the whole cluster. The projection is not a measurement: it divides {} cores",
            self.cores_per_node
        )?;
        writeln!(out, "per node by the larger CPU time, and assumes that no disk, network or single thread sets a lower limit.")?;
        roles::write_tables(out, &self.roles, self.callers_per_node, self.cores_per_node)
    }
}
