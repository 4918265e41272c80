//! A cluster of real `holdfastd server` processes, created from a new kit (the generated keys, certificates and configuration).
//!
//! Methods identify a node by its index, which starts at 0, rather than by its id.

mod copy;
mod resource_usage;

pub use copy::copy_directory;

use chaos_rig::{Server, Signal, last_lines, node_arguments};
use futures::future::join_all;
use node::kit::{self, NodePlan};
use proto::v1;
use proto_client::testing::connect_with_long_ping_timeout;
use proto_client::{Client, ClientConfig, Token};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::time::timeout;

/// How long a cluster may take to become ready on a busy machine.
pub const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// The settings that all test kits give their nodes, so that a busy machine fails no test.
const BUSY_MACHINE_SETTINGS_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/testkit/busy-machine.conf");

/// Long election timeouts, for tests that stall nodes for seconds and need the leader to stay in place.
pub const LONG_ELECTION_TIMEOUTS: [&str; 2] = ["replication.election_min_ms=4000", "replication.election_max_ms=6000"];

/// A node preallocates segments with zeros, and reads the newest at every start. The default size of 16 MiB would slow tests
/// down.
const SHORT_SEGMENTS: &str = "storage.segment_bytes=1048576";

const DEFAULT_PROGRAM: [&str; 2] = ["holdfastd", "server"];

/// A cluster of processes. They are killed when it is dropped.
pub struct ProcessCluster {
    kit: PathBuf,
    plans: Vec<NodePlan>,
    homes: Vec<PathBuf>,
    children: Vec<Option<Server>>,
    /// Given to every node, before its own `settings`.
    base_settings: Vec<String>,
    settings: Vec<Vec<String>>,
    programs: Vec<Vec<String>>,
    env_vars: Vec<(String, String)>,
    /// The soft and hard limits on open files.
    open_files: Option<(u32, u32)>,
}

/// The path of a workspace binary, in the build profile of the running test.
///
/// # Panics
/// When it has not been built: `cargo build --workspace` does.
#[must_use]
pub fn binary(name: &str) -> PathBuf {
    let program = std::env::current_exe().expect("a running program has a path");
    // Cargo puts test programs below the folder of the profile, at a depth that it does not promise.
    let found = program.ancestors().map(|directory| directory.join(name)).find(|path| path.is_file());
    found.unwrap_or_else(|| panic!("{name} is in no folder above {}: run `cargo build --workspace` first", program.display()))
}

impl ProcessCluster {
    /// Creates a kit for `count` nodes in `directory`, without starting them.
    ///
    /// # Panics
    /// When the kit cannot be created.
    #[must_use]
    pub fn prepare(directory: &Path, count: u64) -> ProcessCluster {
        let plans = crate::ports::plans(count);
        let kit = directory.join("kit");
        kit::create(&kit, &plans).expect("the kit can be created");
        ProcessCluster::new(kit, plans)
    }

    /// Like [`prepare`](ProcessCluster::prepare), but without keys: the test has to initialize the cluster.
    ///
    /// # Panics
    /// When the kit cannot be created.
    #[must_use]
    pub fn prepare_without_keys(directory: &Path, count: u64) -> ProcessCluster {
        let plans = crate::ports::plans(count);
        let kit = directory.join("kit");
        kit::create_without_keys(&kit, &plans).expect("the kit can be created");
        ProcessCluster::new(kit, plans)
    }

    fn new(kit: PathBuf, plans: Vec<NodePlan>) -> ProcessCluster {
        let settings = plans.iter().map(|_| Vec::new()).collect();
        let children = plans.iter().map(|_| None).collect();
        let programs = plans.iter().map(|_| DEFAULT_PROGRAM.map(str::to_owned).to_vec()).collect();
        let homes = plans.iter().map(|plan| kit::node_directory(&kit, plan.id)).collect();
        let base = std::fs::read_to_string(BUSY_MACHINE_SETTINGS_FILE).expect("the test kit has its settings");
        let base_settings = base.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect();
        ProcessCluster { kit, plans, homes, children, base_settings, settings, programs, env_vars: Vec::new(), open_files: None }
    }

    /// Keeps the shipped election timeouts, client ping timeout and password hash cost, for tests of timing and failover.
    #[must_use]
    pub fn with_shipped_defaults(mut self) -> ProcessCluster {
        self.base_settings.clear();
        self
    }

    /// Sets or removes an environment variable for nodes that start from now on.
    pub fn set_env_var(&mut self, name: &str, value: Option<&str>) {
        self.env_vars.retain(|(known, _)| known != name);
        self.env_vars.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }

    /// Sets the limits on open files for nodes that start from now on.
    pub fn set_open_file_limits(&mut self, soft_limit: u32, hard_limit: u32) {
        self.open_files = Some((soft_limit, hard_limit));
    }

    /// The process id of a node.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn process_id(&self, node: usize) -> u32 {
        self.children[node].as_ref().expect("only a running node has a process").id()
    }

    /// Saves the root token where a kit with keys would have it.
    ///
    /// # Panics
    /// When the kit cannot be written to.
    pub fn save_root_token(&self, text: &str) {
        write_private(self.kit.join("root-token"), text);
    }

    /// The setup code that initializing a cluster without keys requires.
    ///
    /// # Panics
    /// When the kit has keys.
    #[must_use]
    pub fn setup_code(&self) -> String {
        std::fs::read_to_string(self.kit.join("setup-code")).expect("a kit without keys has a setup code")
    }

    /// Returns the nodes that have exited on their own since the last call. They can be started again.
    pub fn take_exited(&mut self) -> Vec<usize> {
        let mut exited = Vec::new();
        for (node, slot) in self.children.iter_mut().enumerate() {
            if slot.as_mut().is_some_and(|child| child.exit_status().is_some()) {
                *slot = None;
                exited.push(node);
            }
        }
        exited
    }

    /// Adds a setting to every node, such as `storage.segment_bytes=1048576`.
    pub fn set(&mut self, setting: &str) {
        self.settings.iter_mut().for_each(|settings| settings.push(setting.to_owned()));
    }

    /// Runs a node with another binary of the workspace. `program` is its name and the arguments that come before `--config`.
    pub fn set_program(&mut self, node: usize, program: &[&str]) {
        self.programs[node] = program.iter().map(|&part| part.to_owned()).collect();
    }

    /// Moves one node's data directory to another place, such as a disk of its own.
    ///
    /// # Panics
    /// When it cannot be copied.
    pub fn move_data(&mut self, node: usize, to: &Path) {
        let from = self.home(node).join("data");
        copy_directory(&from, to);
        self.settings[node].push(format!("node.data={}", to.display()));
    }

    /// Gives a stopped node new client and peer addresses.
    pub fn move_to_new_addresses(&mut self, node: usize) {
        let NodePlan { client, peer, .. } = crate::ports::plans(1).remove(0);
        self.settings[node].extend([format!("listen.client={client}"), format!("listen.peer={peer}")]);
        self.plans[node].client = client;
        self.plans[node].peer = peer;
    }

    /// Creates and starts another node. The caller still has to add it to the membership.
    ///
    /// # Panics
    /// When the kit cannot be extended.
    pub fn add_node(&mut self) -> NodePlan {
        let plan = self.prepare_node();
        self.start(self.plans.len() - 1);
        plan
    }

    /// Creates another node without starting it.
    ///
    /// # Panics
    /// When the kit cannot be extended.
    pub fn prepare_node(&mut self) -> NodePlan {
        let id = self.plans.iter().map(|plan| plan.id).max().unwrap_or(0) + 1;
        let plan = NodePlan { id, ..crate::ports::plans(1).remove(0) };
        kit::add_node(&self.kit, &plan).expect("the node can be added to the kit");
        self.homes.push(kit::node_directory(&self.kit, id));
        self.plans.push(plan.clone());
        self.children.push(None);
        self.settings.push(Vec::new());
        self.programs.push(DEFAULT_PROGRAM.map(str::to_owned).to_vec());
        plan
    }

    /// Creates a read node with its own ports and data, and returns its index. All read nodes share the kit's `read-nodes`
    /// directory.
    ///
    /// # Panics
    /// When the kit cannot be extended.
    pub fn prepare_read_node(&mut self, token: &str) -> usize {
        let home = self.kit.join("read-nodes");
        if !home.exists() {
            kit::add_read_nodes(&self.kit, &[]).expect("read nodes can be added to the kit");
        }
        // This id is only used in file names: a read node chooses its real id itself.
        let plan = NodePlan { id: 1000 + self.plans.len() as u64, ..crate::ports::plans(1).remove(0) };
        std::fs::write(home.join(format!("token{}", plan.id)), token).expect("the token file can be written");
        self.settings.push(vec![
            format!("node.data=data{}", plan.id),
            format!("scaling.token_file=token{}", plan.id),
            format!("listen.client={}", plan.client),
            format!("listen.peer={}", plan.peer),
            "listen.health=".to_owned(),
        ]);
        self.homes.push(home);
        self.plans.push(plan);
        self.children.push(None);
        self.programs.push(DEFAULT_PROGRAM.map(str::to_owned).to_vec());
        self.plans.len() - 1
    }

    /// A node's directory. It is inside the kit unless it was moved.
    #[must_use]
    pub fn home(&self, node: usize) -> PathBuf {
        self.homes[node].clone()
    }

    /// Uses `to` as a node's directory from now on. Does not move any files.
    pub fn set_home(&mut self, node: usize, to: PathBuf) {
        self.homes[node] = to;
    }

    /// Where clients reach a node.
    #[must_use]
    pub fn client_address(&self, node: usize) -> String {
        self.plans[node].client.clone()
    }

    /// Where other nodes reach a node.
    #[must_use]
    pub fn peer_address(&self, node: usize) -> String {
        self.plans[node].peer.clone()
    }

    /// The kit's directory.
    #[must_use]
    pub fn kit(&self) -> &Path {
        &self.kit
    }

    /// The file that collects a node's standard error across restarts.
    #[must_use]
    pub fn log(&self, node: usize) -> PathBuf {
        self.kit.join(format!("node{}.log", self.plans[node].id))
    }

    /// How many nodes there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.plans.len()
    }

    /// Whether there are no nodes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.plans.is_empty()
    }

    /// Starts one node.
    ///
    /// # Panics
    /// When the program cannot be run.
    pub fn start(&mut self, node: usize) {
        let (program, arguments) = self.programs[node].split_first().expect("a node has a program");
        let mut command = match self.open_files {
            None => Command::new(binary(program)),
            Some((soft_limit, hard_limit)) => {
                let mut shell = Command::new("sh");
                shell
                    .args(["-c", &format!("ulimit -Sn {soft_limit}; ulimit -Hn {hard_limit}; exec \"$0\" \"$@\"")])
                    .arg(binary(program));
                shell
            }
        };
        // The test's own settings come last, so that they take precedence.
        let settings =
            [SHORT_SEGMENTS].into_iter().chain(self.base_settings.iter().chain(&self.settings[node]).map(String::as_str));
        command.current_dir(self.home(node)).args(arguments).args(node_arguments(&self.home(node), settings));
        // Parsing the system's trust store takes long in a debug build, and no test reaches a public server.
        command.env("SSL_CERT_FILE", concat!(env!("CARGO_MANIFEST_DIR"), "/testkit/trust-store.crt")).env_remove("SSL_CERT_DIR");
        command.envs(self.env_vars.iter().map(|(name, value)| (name, value)));
        let server = Server::start(format!("node {}", node + 1), command, &self.log(node));
        self.children[node] = Some(server.expect("the server can be run"));
    }

    /// Starts all nodes that are not running.
    pub fn start_all(&mut self) {
        for node in 0..self.plans.len() {
            if self.children[node].is_none() {
                self.start(node);
            }
        }
    }

    /// Kills a node with `SIGKILL` and waits for it to exit.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn kill(&mut self, node: usize) {
        let mut child = self.children[node].take().expect("only a running node is killed");
        child.blocking_kill().expect("a killed process exits");
    }

    /// Kills all running nodes with `SIGKILL`. Sends every signal before waiting for any node.
    ///
    /// # Panics
    /// When a child cannot be waited for.
    pub fn kill_all(&mut self) {
        for child in self.children.iter().flatten() {
            child.signal(Signal::KILL);
        }
        for mut child in self.children.iter_mut().filter_map(Option::take) {
            child.blocking_kill().expect("a killed process exits");
        }
    }

    /// Sends a signal to one node: `libc::SIGTERM`, `libc::SIGSTOP` …
    ///
    /// # Panics
    /// When the node is not running.
    pub fn signal(&self, node: usize, signal: i32) {
        let child = self.children[node].as_ref().expect("only a running node is sent a signal");
        child.signal(Signal::from_named_raw(signal).expect("the signal has a name"));
    }

    /// Waits for a node to exit, and returns its exit code.
    ///
    /// # Panics
    /// When the node is not running, or does not exit within `timeout`.
    pub fn wait_for_exit(&mut self, node: usize, timeout: Duration) -> Option<i32> {
        let exit = self.children[node].as_mut().expect("the node is running").blocking_wait_for_exit(timeout);
        let status = exit.unwrap_or_else(|error| panic!("{error}{}", self.log_tails()));
        self.children[node] = None;
        status.code()
    }

    /// A client with the root token, connected to all nodes or only to one.
    ///
    /// # Panics
    /// When the kit is incomplete.
    pub async fn client(&self, only: Option<usize>) -> Client {
        self.connect(self.plans_of(only)).await
    }

    /// Like [`client`](Self::client), but it outlasts a stalled node even with the shipped defaults. For streams and raw calls
    /// that check the result of a failover.
    ///
    /// # Panics
    /// When the kit is incomplete.
    pub async fn checking_client(&self, only: Option<usize>) -> Client {
        let config = self.client_config(self.plans_of(only));
        connect_with_long_ping_timeout(config).await.expect("a kit's settings can be used")
    }

    /// A client for all nodes that tries node `first` first.
    ///
    /// # Panics
    /// When the kit is incomplete.
    pub async fn client_starting_at(&self, first: usize) -> Client {
        let (before, from) = self.plans.split_at(first);
        self.connect(from.iter().chain(before).collect()).await
    }

    fn plans_of(&self, only: Option<usize>) -> Vec<&NodePlan> {
        only.map_or_else(|| self.plans.iter().collect(), |node| vec![&self.plans[node]])
    }

    async fn connect(&self, plans: Vec<&NodePlan>) -> Client {
        let config = self.client_config(plans);
        let has_shipped_defaults = self.base_settings.is_empty();
        let client =
            if has_shipped_defaults { Client::connect(config).await } else { connect_with_long_ping_timeout(config).await };
        client.expect("a kit's settings can be used")
    }

    fn client_config(&self, plans: Vec<&NodePlan>) -> ClientConfig {
        let addresses = plans.into_iter().map(|plan| plan.client.clone());
        let mut config = chaos_rig::kit::client_config(&self.kit, addresses).expect("the kit is complete");
        config.timeout = Duration::from_secs(20);
        config
    }

    /// The root token.
    ///
    /// # Panics
    /// When the kit is incomplete.
    #[must_use]
    pub fn root_token(&self) -> Token {
        chaos_rig::kit::root_token(&self.kit).expect("the kit has a root token")
    }

    /// Waits until all running nodes respond and agree on the leader, and returns the leader's index.
    ///
    /// # Panics
    /// When that takes longer than [`READY_TIMEOUT`]. The message includes the end of each node's log.
    pub async fn ready(&self) -> usize {
        let deadline = Instant::now() + READY_TIMEOUT;
        let running = (0..self.plans.len()).filter(|node| self.children[*node].is_some());
        let nodes = join_all(running.map(|node| self.client(Some(node)))).await;
        loop {
            if let Some(leader) = self.agreed_leader(&nodes).await {
                return leader;
            }
            assert!(Instant::now() < deadline, "the cluster was not ready within {READY_TIMEOUT:?}: {}", self.log_tails());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Queries all nodes concurrently and without retries, because the client's own retry would wait up to half a second.
    async fn agreed_leader(&self, nodes: &[Client]) -> Option<usize> {
        let leader_ids = nodes.iter().map(|node| async move {
            let status = timeout(Duration::from_secs(2), node.cluster().raw().status(v1::StatusRequest {})).await;
            Some(status.ok()?.ok()?.into_inner().leader_id)
        });
        let leaders: Vec<u64> = join_all(leader_ids).await.into_iter().collect::<Option<_>>()?;
        let position = self.plans.iter().position(|plan| leaders.first() == Some(&plan.id))?;
        leaders.iter().all(|leader| *leader == self.plans[position].id).then_some(position)
    }

    /// The last lines that every node logged, for a test that fails.
    #[must_use]
    pub fn log_tails(&self) -> String {
        let tail = |node| format!("\n--- node {}\n{}", node + 1, last_lines(&self.log(node), 30));
        (0..self.plans.len()).map(tail).collect()
    }
}

impl Drop for ProcessCluster {
    fn drop(&mut self) {
        // Kill all nodes at once. Dropping each child then waits for it, and does not panic while a failed test unwinds.
        for child in self.children.iter().flatten() {
            child.signal(Signal::KILL);
        }
    }
}

/// The request that adds a prepared node to the cluster as a learner.
#[must_use]
pub fn add_learner_request(plan: &NodePlan) -> v1::AddLearnerRequest {
    v1::AddLearnerRequest {
        node_id: plan.id,
        zone: plan.zone.clone(),
        peer_address: plan.peer.clone(),
        client_address: plan.client.clone(),
        auto_promote: false,
    }
}

/// Writes a file that only this user can read, as the CLI demands of a token file.
///
/// # Panics
/// When the file cannot be written.
pub fn write_private(path: impl AsRef<std::path::Path>, contents: impl AsRef<[u8]>) {
    std::fs::write(&path, contents).expect("the file can be written");
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    std::fs::set_permissions(&path, private).expect("the file is ours");
}
