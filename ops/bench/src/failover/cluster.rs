//! The cluster under test: three servers from a new kit, each of which can be killed, paused and restarted.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use chaos_rig::{Server, Signal, kit, node_arguments};
use futures::{TryStreamExt, stream};
use proto_client::{Client, ClientConfig, ClientError, v1};
use tokio::time::Instant;

use super::{FailoverPlan, NetworkMode, network::Network, traffic::ENVIRONMENT};
use crate::{
    error::BenchError,
    log_progress,
    testbed::{Processes, settings},
};

const NODES: usize = 3;
const SERVER: &str = "holdfastd";
/// How long the cluster may take to elect a leader and respond on every node.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The number of concurrent writes while seeding.
const SEED_CONCURRENCY: usize = 128;
const VALUE_BYTES: usize = 128;

/// The current leader and its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Leader {
    /// The node's index, from 0.
    pub(super) node: usize,
    pub(super) term: u64,
}

/// A running cluster. Its servers are killed when it is dropped.
pub(super) struct Cluster {
    pub(super) network: Network,
    server: PathBuf,
    directory: PathBuf,
    config: ClientConfig,
    /// Indexed by node. `None` while the node is down.
    servers: Vec<Option<Server>>,
    /// One client for each node.
    clients: Vec<Client>,
    /// A client that may use any node.
    client: Client,
}

impl Cluster {
    /// Starts a new cluster and seeds it.
    pub(super) async fn set_up(plan: &FailoverPlan, processes: &mut Processes) -> Result<Cluster, BenchError> {
        let directory = processes.directory_in(plan.directory.as_deref())?;
        let server = server_binary(plan.server.as_deref())?;
        let network = match plan.network {
            NetworkMode::Namespaces => Network::with_namespaces(NODES).await?,
            NetworkMode::Loopback => Network::on_loopback(NODES)?,
        };
        let addresses: Vec<_> = (0..NODES).map(|node| network.addresses(node)).collect();
        kit::create(&server, &directory.join("kit"), &[], (1..).zip(addresses)).await?;
        let config = settings::read(&directory.join("kit/client.toml"))?;
        let client = connect(config.clone()).await?;
        let mut clients = Vec::new();
        for (_, node_client) in client.each_node() {
            clients.push(node_client);
        }
        let servers = (0..NODES).map(|_| None).collect();
        let mut cluster = Cluster { network, server, directory, config, servers, clients, client };
        for node in 0..NODES {
            cluster.start(node)?;
        }
        cluster.wait_until_settled().await?;
        log_progress(&format!("putting {} secrets", plan.secrets));
        cluster.put_secrets(plan.secrets).await?;
        Ok(cluster)
    }

    pub(super) fn nodes(&self) -> usize {
        NODES
    }

    pub(super) fn description(&self) -> String {
        let network = match self.network {
            Network::Namespaces { .. } => "each in a network namespace of its own",
            Network::Loopback { .. } => "all on loopback",
        };
        let cores = std::thread::available_parallelism().map_or(0, usize::from);
        format!("{NODES} servers, {network}, {cores} cores, data in {}", self.directory.display())
    }

    /// A new client for all nodes that tries node `first` (modulo the cluster size) first.
    pub(super) async fn client_starting_at(&self, first: usize) -> Result<Client, BenchError> {
        let mut config = self.config.clone();
        let count = config.endpoints.len();
        config.endpoints.rotate_left(first % count);
        connect(config).await
    }

    /// A new client for one node, with its own connections.
    pub(super) async fn client_for_node(&self, node: usize) -> Result<Client, BenchError> {
        connect(ClientConfig { endpoints: vec![self.config.endpoints[node].clone()], ..self.config.clone() }).await
    }

    /// A client for all nodes, for requests that are not measured.
    pub(super) fn client(&self) -> &Client {
        &self.client
    }

    /// One client for each node, for requests that are not measured.
    pub(super) fn node_clients(&self) -> &[Client] {
        &self.clients
    }

    /// Waits until there is a leader, and returns it.
    pub(super) async fn wait_for_leader(&self) -> Result<Leader, BenchError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            let reason = match self.client.with_timeout(REQUEST_TIMEOUT).cluster().status(v1::StatusRequest {}).await {
                Ok(status) if (1..=NODES as u64).contains(&status.leader_id) => {
                    return Ok(Leader { node: status.leader_id as usize - 1, term: status.term });
                }
                Ok(status) => format!("node {} does not know a leader", status.node_id),
                Err(error) => error.to_string(),
            };
            if Instant::now() > deadline {
                return Err(BenchError::Cluster { action: "find the leader", reason });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until every node serves a status request, which requires it to have caught up, and all report the same leader and
    /// term.
    pub(super) async fn wait_until_settled(&mut self) -> Result<Leader, BenchError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            self.servers.iter_mut().flatten().try_for_each(Server::check_running)?;
            let mut leaders = Vec::new();
            let mut reason = String::new();
            for client in &self.clients {
                match client.with_timeout(REQUEST_TIMEOUT).cluster().status(v1::StatusRequest {}).await {
                    Ok(status) => leaders.push((status.leader_id, status.term)),
                    Err(error) => reason = format!("{}: {error}", error.endpoint),
                }
            }
            if leaders.len() == NODES && leaders.windows(2).all(|pair| pair[0] == pair[1]) && leaders[0].0 > 0 {
                return Ok(Leader { node: leaders[0].0 as usize - 1, term: leaders[0].1 });
            }
            if Instant::now() > deadline {
                return Err(BenchError::Cluster {
                    action: "wait until all nodes respond",
                    reason: format!("{reason} ({leaders:?})"),
                });
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Starts a node that is not running.
    pub(super) fn start(&mut self, node: usize) -> Result<(), BenchError> {
        let id = node as u64 + 1;
        let mut command = self.network.command(node, &self.server);
        command.arg("server").args(node_arguments(&kit::home(&self.directory.join("kit"), id), ["log.level=info"]));
        self.servers[node] = Some(Server::start(format!("node {id}"), command, &self.directory.join(format!("node{id}.log")))?);
        Ok(())
    }

    /// Sends `SIGKILL`, and waits for the process to exit.
    pub(super) async fn kill(&mut self, node: usize) -> Result<(), BenchError> {
        Ok(self.servers[node].take().ok_or_else(|| not_running_error(node))?.kill().await?)
    }

    /// Sends a signal to a node.
    pub(super) fn signal(&self, node: usize, signal: Signal) -> Result<(), BenchError> {
        self.servers[node].as_ref().filter(|server| server.signal(signal)).map(drop).ok_or_else(|| not_running_error(node))
    }

    async fn put_secrets(&self, secrets: u64) -> Result<(), BenchError> {
        let puts = (0..secrets).map(|number| {
            let value = Some(v1::Value { kind: Some(v1::value::Kind::Bytes(vec![b'x'; VALUE_BYTES].into())) });
            let path = format!("seed/{:03}/{number:07}", number % 1000);
            let put = v1::PutRequest { environment: ENVIRONMENT.to_owned(), path, value, ..v1::PutRequest::default() };
            let client = self.client.clone();
            Ok::<_, ClientError>(async move { client.secrets().put(put).await.map(drop) })
        });
        let result =
            stream::iter(puts).try_buffer_unordered(SEED_CONCURRENCY).try_for_each(|()| futures::future::ready(Ok(()))).await;
        result.map_err(BenchError::cluster("put the secrets"))
    }
}

fn not_running_error(node: usize) -> BenchError {
    BenchError::Unexpected(format!("node {} is not running", node + 1))
}

async fn connect(config: ClientConfig) -> Result<Client, BenchError> {
    Client::connect(config).await.map_err(BenchError::cluster("connect to the cluster"))
}

/// The given server binary, or else the one next to this program.
fn server_binary(path: Option<&Path>) -> Result<PathBuf, BenchError> {
    let executable = std::env::current_exe().map_err(BenchError::io("find", Path::new("this executable")))?;
    let binary = path.map_or_else(|| executable.with_file_name(SERVER), Path::to_owned);
    binary.canonicalize().map_err(BenchError::io("find (cargo build -p node builds it)", &binary))
}
