//! Everything that runs: three nodes of each system, the bare echo, and a file on the same disk.

use std::{path::Path, time::Duration};

use super::{
    PeersPlan,
    etcd::Etcd,
    holdfast::Holdfast,
    openbao::OpenBao,
    rows::{Route, Row, Who, Work},
};
use crate::{
    error::Fault,
    measure::{self, Servers, Slot, Window, disk::RawFile},
    plan, say,
    testbed::{Nodes, Ports, Processes, cluster, delays::Delays, echo, file_system},
};

pub(super) struct Stage {
    pub(super) holdfast: Holdfast,
    pub(super) openbao: OpenBao,
    pub(super) etcd: Etcd,
    echo: Nodes,
    raw: RawFile,
    /// The processes of each.
    servers: Vec<(Who, Vec<u32>)>,
    /// Their CPU time is neither a system's nor foreign.
    delay_processes: Vec<u32>,
    file_system: String,
}

impl Stage {
    /// Starts one system after the other. What was started is in `processes`, also after an error.
    pub(super) async fn set_up(plan: &PeersPlan, processes: &mut Processes) -> Result<Stage, Fault> {
        let directory = processes.directory_in(plan.directory.as_deref())?;
        Stage::start(plan, &directory, None, &mut Ports::from(plan.port), processes).await
    }

    /// As [`set_up`](Stage::set_up), with these delays.
    pub(super) async fn start(
        plan: &PeersPlan,
        directory: &Path,
        delays: Option<&Delays>,
        ports: &mut Ports,
        processes: &mut Processes,
    ) -> Result<Stage, Fault> {
        let mut servers = Vec::new();
        let place = |name: &str| {
            say(&format!("starting three nodes of {name}"));
            let place = directory.join(name);
            std::fs::create_dir(&place).map_err(Fault::io("make", &place)).map(|()| place)
        };
        let holdfast = Holdfast::start(plan, &place("holdfast")?, delays, ports, processes).await?;
        servers.push((Who::Holdfast, newest(processes, &servers)));
        let openbao = OpenBao::start(plan, &place("openbao")?, delays, ports, processes).await?;
        servers.push((Who::OpenBao, newest(processes, &servers)));
        let etcd = Etcd::start(&plan.etcd, &place("etcd")?, delays, ports, processes).await?;
        servers.push((Who::Etcd, newest(processes, &servers)));
        let (echo, id) = echo::start(ports, processes).await?;
        servers.push((Who::Echo, vec![id]));
        let raw = RawFile::make(directory)?;
        let file_system = file_system(directory);
        let delay_processes = delays.map(Delays::process_ids).transpose()?.unwrap_or_default();
        Ok(Stage { holdfast, openbao, etcd, echo, raw, servers, delay_processes, file_system })
    }

    /// In a line, for people.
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

    /// The position of the node that gets all calls on this route, if one does.
    pub(super) async fn only_node(&self, who: Who, route: Route) -> Result<Option<usize>, Fault> {
        Ok(match (route, who) {
            (Route::AllNodes, _) | (_, Who::Echo | Who::Disk) => None,
            (Route::Leader, Who::Holdfast) => Some(self.holdfast.leader().await?),
            (Route::Leader, Who::OpenBao) => Some(self.openbao.active().await),
            (Route::Leader, Who::Etcd) => Some(self.etcd.leader().await?),
        })
    }

    /// Has one of them do the work of a row for so long.
    pub(super) async fn measure(&self, row: &Row, who: Who, route: Route, length: Duration) -> Result<Slot<Who>, Fault> {
        let only = self.only_node(who, route).await?;
        let window = Window::after_warming(length);
        let workers = match who {
            Who::Holdfast => self.holdfast.begin(row.work, row.in_flight, window, only),
            Who::OpenBao => self.openbao.client.begin(row.work, row.in_flight, window, only),
            Who::Etcd => self.etcd.begin(row.work, row.in_flight, window, only),
            Who::Echo => measure::begin_calls(plan::Work::Echo, row.in_flight, &self.echo, "", window),
            Who::Disk => self.raw.begin(window),
        };
        let nodes = match who {
            Who::Echo | Who::Disk => 1,
            _ => cluster::NODES,
        };
        let slot = measure::finish(who, workers, nodes, window, &self.servers_of(who)).await?;
        if who == Who::Holdfast && matches!(row.work, Work::Writes | Work::Logins) {
            self.holdfast.take_snapshots().await?;
        }
        Ok(slot)
    }

    pub(super) fn servers_of(&self, whose: Who) -> Servers {
        let ids = |is_measured: bool| {
            let servers = self.servers.iter().filter(|(who, _)| (*who == whose) == is_measured);
            servers.flat_map(|(_, ids)| ids).copied().collect::<Vec<u32>>()
        };
        Servers { measured: Some(ids(true)), waiting: Some([ids(false), self.delay_processes.clone()].concat()) }
    }
}

/// Servers that nobody has been named for yet.
fn newest(processes: &Processes, known: &[(Who, Vec<u32>)]) -> Vec<u32> {
    let is_new = |id: &u32| !known.iter().any(|(_, ids)| ids.contains(id));
    processes.servers().into_iter().filter(is_new).collect()
}
