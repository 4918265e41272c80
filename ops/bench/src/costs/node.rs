//! A cluster of one node.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use chaos_rig::{kit, node_arguments};
use proto_client::{Client, ClientConfig};

use super::CostsPlan;
use crate::{
    error::BenchError,
    testbed::{Ports, Processes, cluster, settings},
};

pub(super) struct Node {
    /// The client configuration, with the root token.
    pub(super) config: ClientConfig,
    pub(super) client: Client,
    pub(super) pid: u32,
    /// The directory with its settings and `data`.
    pub(super) home: PathBuf,
    server: PathBuf,
    overrides: Vec<String>,
}

impl Node {
    /// Kills earlier servers and deletes their data, then starts a new node and waits until it responds.
    pub(super) async fn start(
        plan: &CostsPlan,
        server: &Path,
        overrides: &[&str],
        processes: &mut Processes,
    ) -> Result<Node, BenchError> {
        std::mem::take(processes).clean_up().await;
        let directory = processes.directory_in(plan.directory.as_deref())?.join("kit");
        kit::create(server, &directory, &[], (1..).zip(Ports::from(plan.port).addresses(1)?)).await?;
        let config = settings::read(&directory.join("client.toml"))?;
        let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the node"))?;
        let overrides = ["log.level=warn"].iter().chain(overrides).map(|setting| (*setting).to_owned()).collect();
        let mut node = Node { config, client, pid: 0, home: kit::home(&directory, 1), server: server.to_owned(), overrides };
        node.restart(processes).await?;
        Ok(node)
    }

    /// Kills the node, starts it again and waits until it responds.
    pub(super) async fn restart(&mut self, processes: &mut Processes) -> Result<(), BenchError> {
        processes.kill_servers().await;
        let mut command = Command::new(&self.server);
        command.arg("server").args(node_arguments(&self.home, &self.overrides));
        processes.start_server("holdfastd".to_owned(), command, &self.home.with_extension("log"))?;
        self.pid = processes.servers()[0];
        cluster::wait_until_ready(&self.config, processes).await
    }
}
