//! The testbed of the comparison: three nodes of each system, the bare echo server, and a file on the same disk.

use std::{path::Path, time::Duration};

use super::{
    PeersPlan,
    cases::{Case, Route, System, Workload},
    etcd::Etcd,
    holdfast::Holdfast,
    openbao::OpenBao,
};
use crate::{
    error::BenchError,
    log_progress,
    measure::{self, Servers, Trial, Window, disk::RawFile},
    plan,
    testbed::{Nodes, Ports, Processes, cluster, delays::Delays, echo, file_system},
};

pub(super) struct Testbed {
    pub(super) holdfast: Holdfast,
    pub(super) openbao: OpenBao,
    pub(super) etcd: Etcd,
    echo: Nodes,
    raw: RawFile,
    /// The process IDs of each system.
    servers: Vec<(System, Vec<u32>)>,
    /// The processes that inject delays. Their CPU time is attributed neither to a system nor to unrelated processes.
    delay_processes: Vec<u32>,
    file_system: String,
}

impl Testbed {
    /// Starts the systems one after another. Every started process is in `processes`, even after an error.
    pub(super) async fn set_up(plan: &PeersPlan, processes: &mut Processes) -> Result<Testbed, BenchError> {
        let directory = processes.directory_in(plan.directory.as_deref())?;
        Testbed::start(plan, &directory, None, &mut Ports::from(plan.port), processes).await
    }

    /// Like [`set_up`](Testbed::set_up), with a given directory, delays and ports.
    pub(super) async fn start(
        plan: &PeersPlan,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Testbed, BenchError> {
        let mut servers = Vec::new();
        let create_directory = |name: &str| {
            log_progress(&format!("starting three nodes of {name}"));
            let path = directory.join(name);
            std::fs::create_dir(&path).map_err(BenchError::io("create", &path)).map(|()| path)
        };
        let holdfast = Holdfast::start(plan, &create_directory("holdfast")?, delays, ports, processes).await?;
        servers.push((System::Holdfast, unassigned_pids(processes, &servers)));
        let openbao = OpenBao::start(plan, &create_directory("openbao")?, delays, ports, processes).await?;
        servers.push((System::OpenBao, unassigned_pids(processes, &servers)));
        let etcd = Etcd::start(&plan.etcd, &create_directory("etcd")?, delays, ports, processes).await?;
        servers.push((System::Etcd, unassigned_pids(processes, &servers)));
        let (echo, id) = echo::start(ports, processes).await?;
        servers.push((System::Echo, vec![id]));
        let raw = RawFile::create(directory)?;
        let file_system = file_system(directory);
        let delay_processes = delays.map(Delays::process_ids).transpose()?.unwrap_or_default();
        Ok(Testbed { holdfast, openbao, etcd, echo, raw, servers, delay_processes, file_system })
    }

    /// A one-line description for the report.
    pub(super) fn description(&self) -> String {
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        let openbao = &self.openbao.version;
        let protocol = self.openbao.protocol();
        let etcd = &self.etcd.version;
        format!(
            "three nodes each of Holdfast, OpenBao {openbao} ({protocol}) and etcd {etcd}, {cores} cores, data on {}",
            self.file_system
        )
    }

    /// The index of the node that receives all requests on this route, or `None` if they go to all nodes.
    pub(super) async fn target_node(&self, system: System, route: Route) -> Result<Option<usize>, BenchError> {
        Ok(match (route, system) {
            (Route::AllNodes, _) | (_, System::Echo | System::Disk) => None,
            (Route::Leader, System::Holdfast) => Some(self.holdfast.leader().await?),
            (Route::Leader, System::OpenBao) => Some(self.openbao.active().await),
            (Route::Leader, System::Etcd) => Some(self.etcd.leader().await?),
        })
    }

    /// Runs a case's workload against one system for `length`.
    pub(super) async fn measure(
        &self,
        case: &Case,
        system: System,
        route: Route,
        length: Duration,
    ) -> Result<Trial<System>, BenchError> {
        let only = self.target_node(system, route).await?;
        let window = Window::after_warmup(length);
        let workers = match system {
            System::Holdfast => self.holdfast.start_load(case.workload, case.in_flight, window, only),
            System::OpenBao => self.openbao.client.start_load(case.workload, case.in_flight, window, only),
            System::Etcd => self.etcd.start_load(case.workload, case.in_flight, window, only),
            System::Echo => measure::start_workers(plan::Workload::Echo, case.in_flight, &self.echo, "", window),
            System::Disk => self.raw.start_load(window),
        };
        let nodes = match system {
            System::Echo | System::Disk => 1,
            _ => cluster::NODES,
        };
        let trial = measure::finish(system, workers, nodes, window, &self.servers_of(system)).await?;
        if system == System::Holdfast && matches!(case.workload, Workload::Writes | Workload::Logins) {
            self.holdfast.take_snapshots().await?;
        }
        Ok(trial)
    }

    pub(super) fn servers_of(&self, measured: System) -> Servers {
        let pids = |is_measured: bool| {
            let servers = self.servers.iter().filter(|(system, _)| (*system == measured) == is_measured);
            servers.flat_map(|(_, pids)| pids).copied().collect::<Vec<u32>>()
        };
        Servers { measured: Some(pids(true)), other_servers: Some([pids(false), self.delay_processes.clone()].concat()) }
    }
}

/// The process IDs of the servers that are not yet assigned to a system.
fn unassigned_pids(processes: &Processes, known: &[(System, Vec<u32>)]) -> Vec<u32> {
    let is_new = |id: &u32| !known.iter().any(|(_, pids)| pids.contains(id));
    processes.servers().into_iter().filter(is_new).collect()
}
