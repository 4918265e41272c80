//! A cluster for developers: three nodes in three zones in this process, with real sockets, real TLS and real files.

mod rest;
mod sample;

use crate::boot::Node;
use crate::disk_full::DiskSpace;
use crate::run::{ServerError, pause};
use node_core::config::{Config, ReplicationConfig};
use node_core::kit::{self, KitError, NodePlan};
use node_core::platform::{BootError, Platform};
use proto_time::Backoff;
use raft::Replica;
use rest::RestClient;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How many nodes a development cluster has.
pub const NODES: u64 = 3;
/// How long to wait until every node is initialized and knows a leader.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// Delay before the next node starts an election while there is no leader.
const ELECTION_RETRY: Backoff = Backoff::from_millis(250, 64_000);
/// How long the login link for the web UI is valid.
const LINK_TTL_MS: u64 = 60 * 60 * 1000;

/// The flags of `holdfastd dev`.
#[derive(clap::Args)]
pub struct DevOptions {
    /// Keep the data here across restarts
    #[arg(long)]
    pub data: Option<PathBuf>,
    /// Base port: nodes listen for clients from PORT+1 and for each other from PORT+101
    #[arg(long, default_value_t = 7100)]
    pub port: u16,
    /// What to log: error, warn, info, debug, trace
    #[arg(long, default_value = "warn")]
    pub log: String,
    /// Fill a new cluster with example secrets, users, policies and approvals
    #[arg(long)]
    pub sample: bool,
}

/// Why a development cluster did not start, or stopped.
#[derive(Debug, thiserror::Error)]
pub enum DevError {
    /// Its kit could not be created.
    #[error(transparent)]
    Kit(#[from] KitError),
    /// A node's settings could not be read.
    #[error(transparent)]
    Config(#[from] node_core::config::ConfigError),
    /// A node did not start.
    #[error("node {id}: {cause}")]
    Boot {
        /// Which node.
        id: u64,
        /// Why.
        cause: BootError,
    },
    /// The nodes started, but did not become ready in time.
    #[error("the nodes found no leader within {READY_TIMEOUT:?}")]
    NoLeader,
    /// A request of the example data failed.
    #[error("cannot add the example data: {0}")]
    Sample(String),
    /// A node failed while the cluster ran.
    #[error(transparent)]
    Server(#[from] ServerError),
}

/// A running development cluster.
pub struct DevCluster {
    directory: PathBuf,
    port: u16,
    nodes: Vec<Node>,
    /// Whether this start created it.
    is_new: bool,
    /// Whether the first node serves the web UI.
    has_ui: bool,
}

impl DevCluster {
    /// Starts the cluster in `directory`. Reuses the data of an earlier run, or else creates a kit.
    ///
    /// # Errors
    /// If the kit cannot be created, a port is in use, or no leader is elected.
    pub async fn start(directory: &Path, port: u16) -> Result<DevCluster, DevError> {
        let is_new = !directory.join("client.toml").exists();
        if is_new {
            kit::create(directory, &NodePlan::local(NODES, port))?;
        }
        // Low-priority threads would starve on a busy machine, and a development cluster has no untrusted clients.
        node_core::unauthenticated::threads::keep_normal_priority();
        let mut nodes = Vec::new();
        let mut has_ui = false;
        for id in 1..=NODES {
            let mut config = load_config(directory, id)?;
            // A development cluster holds nothing that needs a strong password.
            config.login.weak_passwords = true;
            config.replication = with_long_timeouts(config.replication);
            has_ui |= id == 1 && config.ui.enabled;
            nodes.push(Node::boot(config, Platform::real()).await.map_err(|cause| DevError::Boot { id, cause })?);
        }
        let cluster = DevCluster { directory: directory.to_owned(), port, nodes, is_new, has_ui };
        cluster.wait_until_ready().await?;
        Ok(cluster)
    }

    async fn wait_until_ready(&self) -> Result<(), DevError> {
        let deadline = tokio::time::Instant::now() + READY_TIMEOUT;
        let mut next_election = tokio::time::Instant::now();
        let mut backoff = ELECTION_RETRY;
        let mut candidates = Vec::new();
        for node in &self.nodes {
            while !node.is_ready() {
                // The start does not wait for the long election timeout.
                let has_leader = self.nodes.iter().any(|node| node.replica().is_leader());
                if !has_leader && tokio::time::Instant::now() >= next_election {
                    if candidates.is_empty() {
                        candidates = self.election_candidates();
                    }
                    if let Some(candidate) = candidates.pop() {
                        candidate.start_election().await;
                        next_election = tokio::time::Instant::now() + backoff.next_delay();
                    }
                }
                if tokio::time::Instant::now() > deadline {
                    return Err(DevError::NoLeader);
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        }
        Ok(())
    }

    /// The voters, with the most promising candidate last. The former leader follows no other node, and its request ends the leases
    /// that keep the others from voting. It can still lose, if it was killed before it had stored its newest entries.
    fn election_candidates(&self) -> Vec<&Replica> {
        let replicas = self.nodes.iter().map(Node::replica);
        let mut voters: Vec<&Replica> = replicas.filter(|replica| replica.voters().contains(&replica.id())).collect();
        voters.sort_by_cached_key(|replica| (replica.leader().is_none(), replica.status().last_log));
        voters
    }

    /// Its nodes, in the order of their ids.
    #[must_use]
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// The startup message, with addresses and example commands.
    #[must_use]
    pub fn banner(&self) -> String {
        let directory = self.directory.display();
        let addresses: Vec<String> = self.nodes.iter().map(|node| format!("https://{}", node.client_address())).collect();
        format!(
            "Three nodes are running, each in a zone of its own:\n  {}\n\nIn another terminal:\n\n  \
             export HOLDFAST_CONFIG={directory}/client.toml\n  \
             holdfast cluster status\n  \
             holdfast secret put db/password -e development --generate 32\n  \
             holdfast secret get db/password -e development --reveal\n  \
             holdfast audit verify --all-nodes\n\nThe first token, which may do everything, is in {directory}/root-token.\n",
            addresses.join("\n  ")
        )
    }

    /// Fills a new cluster with example data, and says what was done.
    ///
    /// # Errors
    /// When one of its requests fails.
    pub async fn add_sample(&self) -> Result<String, DevError> {
        if !self.is_new {
            return Ok("No example data was added: --sample only fills a new cluster, and this one existed before.\n".to_owned());
        }
        sample::load(&self.client().map_err(DevError::Sample)?).await.map_err(DevError::Sample)
    }

    /// The startup message on how to open the web UI.
    pub async fn web_banner(&self) -> String {
        if !self.has_ui {
            return "The web UI is disabled (setting ui.enabled).\n".to_owned();
        }
        match self.login_link().await {
            Ok(link) => format!(
                "Open the web UI with this link, which logs in once, within an hour:\n\n  {link}\n\n\
                 The browser warns of the certificate unless it trusts {}/ca.pem.\n",
                self.directory.display()
            ),
            Err(cause) => {
                format!("The web UI is at https://{}/ui/. There is no login link: {cause}\n", self.nodes[0].client_address())
            }
        }
    }

    /// The link carries a wrapping token in its fragment, which browsers do not send. The page unwraps it to get the root token.
    async fn login_link(&self) -> Result<String, String> {
        let client = self.client()?;
        let body =
            serde_json::json!({ "about": "web UI login link", "contents": client.root_token.as_str(), "ttl_ms": LINK_TTL_MS });
        let (_, response) = client.send(&client.root_token, "POST /wrappings", Some(body.to_string())).await?;
        let token = response["token"].as_str().ok_or_else(|| response["detail"].to_string())?;
        Ok(format!("{}/ui/#/login?link={token}", client.origin))
    }

    fn client(&self) -> Result<RestClient, String> {
        RestClient::new(&self.directory, format!("https://{}", self.nodes[0].client_address()))
    }

    /// Runs until `stop`. While the disk is full, all nodes pause, which is reported through `notify`.
    ///
    /// # Errors
    /// When a node fails for another reason, or cannot be opened again.
    pub async fn run(mut self, stop: impl Future<Output = ()>, notify: impl Fn(&str)) -> Result<(), DevError> {
        let mut stop = std::pin::pin!(stop);
        let mut disk = DiskSpace::new(&load_config(&self.directory, 1)?).shared_by(NODES);
        loop {
            let failure = tokio::select! {
                () = &mut stop => None,
                reason = self.wait_for_failure() => Some(reason),
            };
            if !failure.as_ref().is_some_and(|reason| self.nodes.iter().any(|node| node.ran_out_of_space(reason))) {
                self.shutdown().await;
                return failure.map_or(Ok(()), |reason| Err(ServerError::Stopped(reason).into()));
            }
            let message = format!("the cluster is {}", disk.pause_message());
            tracing::error!(reason = failure.as_deref(), "{message}");
            notify(&message);
            let DevCluster { directory, port, nodes, .. } = self;
            if !pause(None, nodes, &mut disk, &mut stop).await? {
                return Ok(());
            }
            self = tokio::select! {
                () = &mut stop => return Ok(()),
                started = DevCluster::start(&directory, port) => started?,
            };
            notify("the disk has space again: the cluster has resumed");
        }
    }

    /// Waits until a node fails, and returns its id and the reason.
    async fn wait_for_failure(&mut self) -> String {
        let waits = self.nodes.iter_mut().map(|node| {
            let id = node.id();
            Box::pin(async move { format!("node {id}: {}", node.wait_for_failure().await) })
        });
        futures::future::select_all(waits).await.0
    }

    /// Stops all nodes in order.
    async fn shutdown(self) {
        for node in self.nodes {
            node.shutdown().await;
        }
    }
}

fn load_config(directory: &Path, id: u64) -> Result<Config, DevError> {
    Ok(Config::load(&kit::node_directory(directory, id).join("holdfast.toml"), std::iter::empty(), &[])?)
}

/// Lengthens the Raft timeouts, unless the settings file changes them. All nodes share one process, so a silent leader is only
/// waiting for CPU time, and an election would add to the load.
fn with_long_timeouts(config: ReplicationConfig) -> ReplicationConfig {
    let timeouts = |config: &ReplicationConfig| (config.heartbeat_ms, config.election_min_ms, config.election_max_ms);
    if timeouts(&config) != timeouts(&ReplicationConfig::default()) {
        return config;
    }
    ReplicationConfig { heartbeat_ms: 1_000, election_min_ms: 5_000, election_max_ms: 10_000, ..config }
}
