//! The testbed of a run: a cluster, a bare echo server and a file on the same disk, and the cleanup of their processes and files.

mod certificate;
pub(crate) mod cluster;
pub(crate) mod delays;
pub(crate) mod echo;
pub(crate) mod http;
mod nodes;
mod ports;
mod processes;
pub(crate) mod seed;
pub(crate) mod settings;

use std::path::{Path, PathBuf};

pub(crate) use self::{
    certificate::SelfSignedCertificate,
    nodes::{Connection, Nodes, spread},
    ports::Ports,
    processes::Processes,
    seed::{Rng, SECRETS, VALUE_BYTES, numbered_value, put_many, read_path, value, write_path},
};
use crate::{
    error::BenchError,
    plan::{Plan, RULES_PER_TEAM_POLICY, Workload},
};

/// The number of connections to the cluster, and to the echo server. Each HTTP/2 connection has a lock, so a single one would be
/// the bottleneck instead of the server.
pub(crate) const CONNECTIONS: usize = 12;

/// The systems that the default benchmark measures.
pub(crate) struct Testbed {
    /// A one-line description for the report.
    pub(crate) description: String,
    /// Connections to the cluster, if it is measured.
    pub(crate) cluster: Option<Nodes>,
    /// The servers' process IDs. Empty when attached to a running cluster.
    pub(crate) servers: Vec<u32>,
    /// Connections to the echo server and its process ID, if it is measured.
    pub(crate) echo: Option<(Nodes, u32)>,
    /// A directory on the disk that the servers write to.
    pub(crate) directory: PathBuf,
    /// The type and device of that directory's file system.
    pub(crate) file_system: String,
    /// The environment of the secrets.
    pub(crate) environment: String,
}

impl Testbed {
    /// Starts what `plan` needs. Every started process is in `processes`, even after an error.
    pub(crate) async fn set_up(plan: &Plan, processes: &mut Processes) -> Result<Testbed, BenchError> {
        let directory = processes.directory_in(plan.directory.as_deref())?;
        let cases = plan.cases();
        let mut testbed = Testbed {
            description: String::new(),
            cluster: None,
            servers: Vec::new(),
            echo: None,
            file_system: file_system(&directory),
            directory,
            environment: plan.environment.clone(),
        };
        if cases.iter().any(|case| case.workload.needs_cluster()) {
            let config = match &plan.attach {
                Some(file) => settings::read(file)?,
                None => cluster::start(&testbed.directory, processes).await?,
            };
            testbed.servers = processes.servers();
            let config = if plan.attach.is_none() { seed::create_caller(config, plan.policies).await? } else { config };
            seed::put_secrets(&config, &testbed.environment).await?;
            testbed.cluster = Some(Nodes::of_cluster(&config, CONNECTIONS).await?);
        }
        if cases.iter().any(|case| case.workload == Workload::Echo) {
            testbed.echo = Some(echo::start(&mut Ports::free(), processes).await?);
        }
        testbed.description = testbed.describe(plan);
        Ok(testbed)
    }

    /// The name of the leader, if a cluster is measured.
    pub(crate) async fn leader(&self) -> Option<String> {
        match &self.cluster {
            Some(nodes) => Some(nodes.leader().await),
            None => None,
        }
    }

    fn describe(&self, plan: &Plan) -> String {
        let cluster = match (&self.cluster, &plan.attach) {
            (None, _) => "no cluster".to_owned(),
            (Some(nodes), Some(_)) => format!("the running cluster of {}", nodes.len()),
            (Some(nodes), None) => {
                format!("a new cluster of {}, {} policies of {RULES_PER_TEAM_POLICY} rules held", nodes.len(), plan.policies)
            }
        };
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        format!("{cluster}, {cores} cores, data on {} ({})", self.directory.display(), self.file_system)
    }
}

/// The type and device of the file system under `directory`.
pub(crate) fn file_system(directory: &Path) -> String {
    let mounts = std::fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let mounts = mounts.lines().filter_map(|line| {
        let mut fields = line.split(' ');
        Some((fields.next()?, fields.next()?, fields.next()?))
    });
    // A later mount hides an earlier one at the same mount point.
    let mount = mounts
        .filter(|(_, mount_point, _)| directory.starts_with(mount_point))
        .max_by_key(|(_, mount_point, _)| mount_point.len());
    mount.map_or_else(|| "unknown file system".to_owned(), |(device, _, kind)| format!("{kind} on {device}"))
}
