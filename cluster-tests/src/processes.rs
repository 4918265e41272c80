//! Three `holdfastd server` processes from a fresh kit, and ways to end them.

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

/// How long a cluster may take to be ready, on a busy machine.
pub const READY: Duration = Duration::from_secs(60);

/// The settings that all test kits give their nodes, so that a busy machine fails no test.
const BUSY_MACHINE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/testkit/busy-machine.conf");

/// For tests that stall nodes for seconds on purpose, and need the leader to outlast that.
pub const PATIENT: [&str; 2] = ["replication.election_min_ms=4000", "replication.election_max_ms=6000"];

/// A node fills segments with zeros before it needs them, and reads the newest whenever it starts. The usual ones have 16 MiB.
const SHORT_SEGMENTS: &str = "storage.segment_bytes=1048576";

/// What runs a node where nothing else is said.
const SERVER: [&str; 2] = ["holdfastd", "server"];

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
    variables: Vec<(String, String)>,
    /// How many files a node may have open: what it begins with, and what it may raise that to.
    open_files: Option<(u32, u32)>,
}

/// The server binary of the profile that the tests run in.
///
/// # Panics
/// When it has not been built: `cargo build --workspace` does.
#[must_use]
pub fn binary(name: &str) -> PathBuf {
    let mut directory = std::env::current_exe().expect("a running program has a path");
    directory.pop();
    if directory.ends_with("deps") {
        directory.pop();
    }
    let path = directory.join(name);
    assert!(path.exists(), "{} is missing: run `cargo build --workspace` first", path.display());
    path
}

impl ProcessCluster {
    /// Lays out a kit for `count` nodes in `directory`; starts nothing yet.
    ///
    /// # Panics
    /// When the kit cannot be made.
    #[must_use]
    pub fn prepare(directory: &Path, count: u64) -> ProcessCluster {
        let plans = crate::ports::plans(count);
        let kit = directory.join("kit");
        kit::create(&kit, &plans).expect("a fresh directory takes a kit");
        ProcessCluster::of(kit, plans)
    }

    /// As [`prepare`](ProcessCluster::prepare), without keys: somebody has to make them.
    ///
    /// # Panics
    /// When the kit cannot be made.
    #[must_use]
    pub fn prepare_without_keys(directory: &Path, count: u64) -> ProcessCluster {
        let plans = crate::ports::plans(count);
        let kit = directory.join("kit");
        kit::create_without_keys(&kit, &plans).expect("a fresh directory takes a kit");
        ProcessCluster::of(kit, plans)
    }

    fn of(kit: PathBuf, plans: Vec<NodePlan>) -> ProcessCluster {
        let settings = plans.iter().map(|_| Vec::new()).collect();
        let children = plans.iter().map(|_| None).collect();
        let programs = plans.iter().map(|_| SERVER.map(str::to_owned).to_vec()).collect();
        let homes = plans.iter().map(|plan| kit::node_directory(&kit, plan.id)).collect();
        let base = std::fs::read_to_string(BUSY_MACHINE).expect("the test kit has its settings");
        let base_settings = base.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).map(str::to_owned).collect();
        ProcessCluster { kit, plans, homes, children, base_settings, settings, programs, variables: Vec::new(), open_files: None }
    }

    /// Keeps the shipped election timeouts, client ping timeout and password hash cost, for tests of timing and failover.
    #[must_use]
    pub fn with_shipped_defaults(mut self) -> ProcessCluster {
        self.base_settings.clear();
        self
    }

    /// A variable in the environment of every node that is started from now on, or none.
    pub fn set_variable(&mut self, name: &str, value: Option<&str>) {
        self.variables.retain(|(known, _)| known != name);
        self.variables.extend(value.map(|value| (name.to_owned(), value.to_owned())));
    }

    /// Every node that is started from now on may have so many files open, and raise that to `most`.
    pub fn set_open_files(&mut self, first: u32, most: u32) {
        self.open_files = Some((first, most));
    }

    /// The id of its process.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn process_id(&self, node: usize) -> u32 {
        self.children[node].as_ref().expect("only a running node has a process").id()
    }

    /// Keeps the first token where a kit with keys has it.
    ///
    /// # Panics
    /// When the kit cannot be written to.
    pub fn keep_root_token(&self, text: &str) {
        std::fs::write(self.kit.join("root-token"), text).expect("the kit takes a token");
    }

    /// What nodes of a kit without keys ask for.
    ///
    /// # Panics
    /// When the kit has keys.
    #[must_use]
    pub fn setup_code(&self) -> String {
        std::fs::read_to_string(self.kit.join("setup-code")).expect("a kit without keys has a setup code")
    }

    /// Which of the nodes have ended by themselves; they can be started again.
    pub fn ended(&mut self) -> Vec<usize> {
        let mut ended = Vec::new();
        for (node, slot) in self.children.iter_mut().enumerate() {
            if slot.as_mut().is_some_and(|child| child.exit_status().is_some()) {
                *slot = None;
                ended.push(node);
            }
        }
        ended
    }

    /// Adds a setting to every node, such as `storage.segment_bytes=1048576`.
    pub fn set(&mut self, setting: &str) {
        self.settings.iter_mut().for_each(|settings| settings.push(setting.to_owned()));
    }

    /// Runs one node by another program of ours, with these arguments before `--config`.
    pub fn run_by(&mut self, node: usize, program: &[&str]) {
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

    /// Has a node that does not run listen elsewhere from now on.
    pub fn move_to_new_addresses(&mut self, node: usize) {
        let NodePlan { client, peer, .. } = crate::ports::plans(1).remove(0);
        self.settings[node].extend([format!("listen.client={client}"), format!("listen.peer={peer}")]);
        self.plans[node].client = client;
        self.plans[node].peer = peer;
    }

    /// Lays out one more node and starts it; the cluster still has to be told.
    ///
    /// # Panics
    /// When the kit cannot be added to.
    pub fn add_node(&mut self) -> NodePlan {
        let plan = self.lay_out_node();
        self.start(self.plans.len() - 1);
        plan
    }

    /// Lays out one more node, and starts nothing.
    ///
    /// # Panics
    /// When the kit cannot be added to.
    pub fn lay_out_node(&mut self) -> NodePlan {
        let id = self.plans.iter().map(|plan| plan.id).max().unwrap_or(0) + 1;
        let plan = NodePlan { id, ..crate::ports::plans(1).remove(0) };
        kit::add_node(&self.kit, &plan).expect("a kit takes one more node");
        self.homes.push(kit::node_directory(&self.kit, id));
        self.plans.push(plan.clone());
        self.children.push(None);
        self.settings.push(Vec::new());
        self.programs.push(SERVER.map(str::to_owned).to_vec());
        plan
    }

    /// Lays out a read node with its own ports and data, and returns its position. All share the kit's `read-nodes` directory.
    ///
    /// # Panics
    /// When the kit cannot be added to.
    pub fn lay_out_read_node(&mut self, token: &str) -> usize {
        let home = self.kit.join("read-nodes");
        if !home.exists() {
            kit::add_read_nodes(&self.kit, &[]).expect("a kit takes read nodes");
        }
        // The id names only its files: a read node chooses its own.
        let plan = NodePlan { id: 1000 + self.plans.len() as u64, ..crate::ports::plans(1).remove(0) };
        std::fs::write(home.join(format!("token{}", plan.id)), token).expect("the kit takes a token");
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
        self.programs.push(SERVER.map(str::to_owned).to_vec());
        self.plans.len() - 1
    }

    /// Directory of a node, by position: its kit's, where it was not moved.
    #[must_use]
    pub fn home(&self, node: usize) -> PathBuf {
        self.homes[node].clone()
    }

    /// A node's files are elsewhere from now on.
    pub fn move_home(&mut self, node: usize, to: PathBuf) {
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

    /// The kit.
    #[must_use]
    pub fn kit(&self) -> &Path {
        &self.kit
    }

    /// What a node writes on standard error, over all its lives.
    #[must_use]
    pub fn log(&self, node: usize) -> PathBuf {
        self.kit.join(format!("node{}.log", self.plans[node].id))
    }

    /// How many nodes there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.plans.len()
    }

    /// Whether there is none.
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
            Some((first, most)) => {
                let mut shell = Command::new("sh");
                shell.args(["-c", &format!("ulimit -Sn {first}; ulimit -Hn {most}; exec \"$0\" \"$@\"")]).arg(binary(program));
                shell
            }
        };
        // What a test sets comes later, and counts.
        let settings =
            [SHORT_SEGMENTS].into_iter().chain(self.base_settings.iter().chain(&self.settings[node]).map(String::as_str));
        command.current_dir(self.home(node)).args(arguments).args(node_arguments(&self.home(node), settings));
        // Parsing the system's trust store takes long in a debug build, and no test reaches a public server.
        command.env("SSL_CERT_FILE", concat!(env!("CARGO_MANIFEST_DIR"), "/testkit/trust-store.crt")).env_remove("SSL_CERT_DIR");
        command.envs(self.variables.iter().map(|(name, value)| (name, value)));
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

    /// `kill -9`, and waits until it is gone.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn kill(&mut self, node: usize) {
        let mut child = self.children[node].take().expect("only a running node is killed");
        child.blocking_kill().expect("a killed child ends");
    }

    /// `kill -9` of every running node, all signals before the first wait.
    ///
    /// # Panics
    /// When a child cannot be waited for.
    pub fn kill_all(&mut self) {
        for child in self.children.iter().flatten() {
            child.signal(Signal::KILL);
        }
        for mut child in self.children.iter_mut().filter_map(Option::take) {
            child.blocking_kill().expect("a killed child ends");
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

    /// Waits until a node ended by itself; its exit code.
    ///
    /// # Panics
    /// When it is not running or runs on.
    pub fn wait_ended(&mut self, node: usize, patience: Duration) -> Option<i32> {
        let ended = self.children[node].as_mut().expect("only a running node ends").blocking_wait_for_exit(patience);
        let status = ended.unwrap_or_else(|error| panic!("{error}{}", self.log_tails()));
        self.children[node] = None;
        status.code()
    }

    /// A client of all nodes, or of one, with the first token.
    ///
    /// # Panics
    /// When the kit is not whole.
    pub async fn client(&self, only: Option<usize>) -> Client {
        self.client_of(self.plans_of(only)).await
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

    /// A client of all nodes that begins with one of them.
    ///
    /// # Panics
    /// When the kit is not whole.
    pub async fn client_from(&self, first: usize) -> Client {
        let (before, from) = self.plans.split_at(first);
        self.client_of(from.iter().chain(before).collect()).await
    }

    fn plans_of(&self, only: Option<usize>) -> Vec<&NodePlan> {
        only.map_or_else(|| self.plans.iter().collect(), |node| vec![&self.plans[node]])
    }

    async fn client_of(&self, plans: Vec<&NodePlan>) -> Client {
        let config = self.client_config(plans);
        let has_shipped_defaults = self.base_settings.is_empty();
        let client =
            if has_shipped_defaults { Client::connect(config).await } else { connect_with_long_ping_timeout(config).await };
        client.expect("a kit's settings can be used")
    }

    fn client_config(&self, plans: Vec<&NodePlan>) -> ClientConfig {
        let addresses = plans.into_iter().map(|plan| plan.client.clone());
        let mut config = chaos_rig::kit::client_config(&self.kit, addresses).expect("the kit is whole");
        config.timeout = Duration::from_secs(20);
        config
    }

    /// The first token.
    ///
    /// # Panics
    /// When the kit is not whole.
    #[must_use]
    pub fn root_token(&self) -> Token {
        chaos_rig::kit::root_token(&self.kit).expect("a kit has a first token")
    }

    /// Waits until every running node answers and knows the same leader; that leader's position.
    ///
    /// # Panics
    /// When that takes longer than [`READY`]; the end of the logs is shown.
    pub async fn ready(&self) -> usize {
        let deadline = Instant::now() + READY;
        let running = (0..self.plans.len()).filter(|node| self.children[*node].is_some());
        let nodes = join_all(running.map(|node| self.client(Some(node)))).await;
        loop {
            if let Some(leader) = self.agreed_leader(&nodes).await {
                return leader;
            }
            assert!(Instant::now() < deadline, "no cluster within {READY:?}: {}", self.log_tails());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Asks all of them at once, and each once: a client that asks again by itself waits up to half a second before it does.
    async fn agreed_leader(&self, nodes: &[Client]) -> Option<usize> {
        let asked = nodes.iter().map(|node| async move {
            let status = timeout(Duration::from_secs(2), node.cluster().raw().status(v1::StatusRequest {})).await;
            Some(status.ok()?.ok()?.into_inner().leader_id)
        });
        let leaders: Vec<u64> = join_all(asked).await.into_iter().collect::<Option<_>>()?;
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
        // All end at once. Each is waited for when it is dropped, and none panics while a failed test unwinds.
        for child in self.children.iter().flatten() {
            child.signal(Signal::KILL);
        }
    }
}

/// What a cluster is asked, so that it takes in a laid out node as a learner.
#[must_use]
pub fn learner(plan: &NodePlan) -> v1::AddLearnerRequest {
    v1::AddLearnerRequest {
        node_id: plan.id,
        zone: plan.zone.clone(),
        peer_address: plan.peer.clone(),
        client_address: plan.client.clone(),
        auto_promote: false,
    }
}
