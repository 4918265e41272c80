//! A local cluster of real processes, each with its own address and disk, and its teardown.

pub(crate) mod capabilities;
pub(crate) mod cpu;
pub(crate) mod disk;
pub(crate) mod host;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod throttle;

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use chaos_rig::{Signal, kit};
use proto_client::{Client, ClientConfig, v1};

use crate::{
    cluster::{
        capabilities::{Capabilities, Requirement},
        disk::LoopDisk,
        network::{Network, Port},
        node::{Node, NodeSpec},
        throttle::Throttle,
    },
    error::RunError,
    shell,
};

/// How long a node may take to respond, on a busy machine.
pub(crate) const READY_TIMEOUT: Duration = Duration::from_secs(90);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The size of a node's disk, before the space for the audit log is added.
const DISK_BASE_MEBIBYTES: u64 = 2_048;
/// A generous estimate of how much one request adds to the audit log and its index. Disk images are sparse.
const DISK_BYTES_PER_REQUEST: u64 = 512;
/// Keeps the images within what common file systems allow.
const DISK_MEBIBYTES_MAX: u64 = 1 << 20;
/// The ports of a node that has its own network namespace.
const CLIENT_PORT: u16 = 7100;
const PEER_PORT: u16 = 7200;
/// The runner's port on the virtual switch, and the last byte of its address.
const HOST_PORT: Port = 0;
const HOST_ADDRESS: u8 = 254;

/// A fault holds this lock for as long as it affects the node.
pub(crate) type SharedNode = Arc<tokio::sync::Mutex<Node>>;

/// The cluster of one run.
#[derive(Debug)]
pub(crate) struct LocalCluster {
    directory: PathBuf,
    kit: PathBuf,
    pub(crate) binary: PathBuf,
    nodes: Mutex<BTreeMap<u64, RegisteredNode>>,
    removed_nodes_cpu: Mutex<Duration>,
    /// Set if the nodes run in their own network namespaces.
    pub(crate) network: OnceLock<Network>,
    resources: Mutex<SystemResources>,
    capabilities: Capabilities,
    settings: Vec<String>,
    disk_mebibytes: u64,
    /// The prefix of the names of this run's namespaces, taps and cgroups.
    name: String,
    /// The third byte of the addresses.
    subnet: u8,
}

#[derive(Debug)]
struct RegisteredNode {
    node: SharedNode,
    /// A copy that can be read while a fault holds the node.
    client_address: String,
}

/// What the run has created that would outlive the process. Teardown removes it, however far the run got.
#[derive(Debug, Default)]
struct SystemResources {
    namespaces: Vec<String>,
    disks: Vec<LoopDisk>,
}

impl LocalCluster {
    /// A cluster in `directory` that has no nodes yet. Its disks will be large enough for `requests_max` requests.
    pub(crate) fn new(
        directory: &Path,
        binary: &Path,
        capabilities: &Capabilities,
        settings: &[String],
        requests_max: u64,
    ) -> LocalCluster {
        let process = std::process::id();
        LocalCluster {
            directory: directory.to_owned(),
            kit: directory.join("kit"),
            binary: binary.to_owned(),
            nodes: Mutex::default(),
            removed_nodes_cpu: Mutex::default(),
            network: OnceLock::new(),
            resources: Mutex::default(),
            capabilities: capabilities.clone(),
            settings: settings.to_vec(),
            disk_mebibytes: (DISK_BASE_MEBIBYTES + (requests_max.saturating_mul(DISK_BYTES_PER_REQUEST) >> 20))
                .min(DISK_MEBIBYTES_MAX),
            name: format!("hfc{process}"),
            subnet: u8::try_from(process % 250).unwrap_or(0) + 1,
        }
    }

    /// Creates the network, the kit (certificates and configuration) and `count` nodes, without starting them.
    pub(crate) async fn set_up(&self, count: u64, seed: u64) -> Result<(), RunError> {
        host::require_free_space(&self.directory)?;
        if self.capabilities.meets(Requirement::Network) {
            let network = self.network.get_or_init(|| Network::new(seed));
            let tap = format!("{}h", self.name);
            network.plug(network::CLIENTS, HOST_PORT, &tap)?;
            let address = self.address(HOST_ADDRESS);
            host::ip(&format!("link set {tap} address {} mtu {}", network::mac(HOST_PORT), network::MTU)).await?;
            host::ip(&format!("addr add {address}/24 dev {tap}")).await?;
            host::ip(&format!("link set {tap} up")).await?;
        }
        let mut specs = Vec::new();
        for id in 1..=count {
            specs.push(self.allocate_node(id, None).await?);
        }
        self.create_kit(&specs, &[]).await?;
        for spec in specs {
            self.create_node(spec).await?;
        }
        Ok(())
    }

    fn resources(&self) -> MutexGuard<'_, SystemResources> {
        self.resources.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn address(&self, host: u8) -> String {
        format!("10.213.{}.{host}", self.subnet)
    }

    /// Each node on the virtual network has a second address, to which `new-address` moves it.
    fn second_address(&self, port: Port) -> String {
        self.address(port + network::PORT_MAX)
    }

    /// A peer address to which the node can move: its other IP address on the virtual network, or else a new loopback port.
    pub(crate) fn other_peer_address(&self, spec: &NodeSpec) -> Result<String, RunError> {
        let Some(port) = spec.switch_port else { return host::free_address() };
        let first = format!("{}:{PEER_PORT}", self.address(port));
        Ok(if spec.peer == first { format!("{}:{PEER_PORT}", self.second_address(port)) } else { first })
    }

    /// The address of this machine at which the nodes reach it.
    pub(crate) fn host(&self) -> String {
        if self.network.get().is_some() { self.address(HOST_ADDRESS) } else { "127.0.0.1".to_owned() }
    }

    /// Allocates a node's addresses and, with a virtual network, its namespace. It takes over the client address of a removed
    /// `predecessor`.
    async fn allocate_node(&self, id: u64, predecessor: Option<&NodeSpec>) -> Result<NodeSpec, RunError> {
        let mut spec = NodeSpec {
            id,
            zone: kit::zone(id),
            client: String::new(),
            peer: String::new(),
            home: kit::home(&self.kit, id),
            log: self.directory.join(format!("node{id}.log")),
            switch_port: None,
            namespace: None,
            binary: self.binary.clone(),
        };
        let Some(network) = self.network.get() else {
            spec.client = predecessor.map_or_else(host::free_address, |predecessor| Ok(predecessor.client.clone()))?;
            spec.peer = host::free_address()?;
            return Ok(spec);
        };
        let port = predecessor.and_then(|predecessor| predecessor.switch_port).or_else(|| network.free_port());
        let port =
            port.ok_or("the virtual switch has no free port").map_err(RunError::harness("Use a plan with fewer nodes."))?;
        spec.switch_port = Some(port);
        spec.namespace = Some(self.create_namespace(network, id, port).await?);
        spec.client = format!("{}:{CLIENT_PORT}", self.address(port));
        spec.peer = format!("{}:{PEER_PORT}", self.address(port));
        Ok(spec)
    }

    async fn create_namespace(&self, network: &Network, id: u64, port: Port) -> Result<String, RunError> {
        let namespace = format!("{}-n{id}", self.name);
        let tap = format!("{}n{port}", self.name);
        network.plug(id, port, &tap)?;
        self.resources().namespaces.push(namespace.clone());
        host::ip(&format!("netns add {namespace}")).await?;
        host::ip(&format!("link set {tap} netns {namespace}")).await?;
        host::ip(&format!("-n {namespace} link set {tap} address {} mtu {}", network::mac(port), network::MTU)).await?;
        host::ip(&format!("-n {namespace} addr add {}/24 dev {tap}", self.address(port))).await?;
        host::ip(&format!("-n {namespace} addr add {}/24 dev {tap}", self.second_address(port))).await?;
        host::ip(&format!("-n {namespace} link set {tap} up")).await?;
        host::ip(&format!("-n {namespace} link set lo up")).await?;
        Ok(namespace)
    }

    async fn create_kit(&self, specs: &[NodeSpec], options: &[&str]) -> Result<(), RunError> {
        let nodes: Vec<_> = specs.iter().map(|spec| (spec.id, (spec.client.clone(), spec.peer.clone()))).collect();
        Ok(kit::create(&self.binary, &self.kit, options, nodes).await?)
    }

    /// Creates a node and its disk, and copies the node's initial data from the kit to that disk.
    async fn create_node(&self, spec: NodeSpec) -> Result<SharedNode, RunError> {
        let mut settings = vec!["log.level=info".to_owned()];
        settings.extend(self.settings.iter().cloned());
        let mut disk = None;
        if self.capabilities.meets(Requirement::Disks) {
            let new_disk = LoopDisk::new(&self.directory, &format!("disk{}", spec.id));
            self.resources().disks.push(new_disk.clone());
            new_disk.create(self.disk_mebibytes).await?;
            let data = new_disk.path().join("data");
            shell::run("cp", ["-a".as_ref(), spec.home.join("data").as_os_str(), data.as_os_str()])
                .await
                .map_err(RunError::harness(host::SPACE_REMEDY))?;
            // The initial data must survive the first power cut.
            shell::run("sync", ["-f".as_ref(), data.as_os_str()]).await.map_err(RunError::harness(host::SPACE_REMEDY))?;
            settings.push(format!("node.data={}", data.display()));
            disk = Some(new_disk);
        }
        let throttle = match self.capabilities.meets(Requirement::Throttle) {
            true => Some(Throttle::create(&format!("{}-n{}", self.name, spec.id))?),
            false => None,
        };
        let id = spec.id;
        let client_address = spec.client.clone();
        let node = Arc::new(tokio::sync::Mutex::new(Node::new(spec, disk, throttle, settings)));
        self.registry().insert(id, RegisteredNode { node: node.clone(), client_address });
        Ok(node)
    }

    /// Creates and starts a node; the caller adds it to the membership. Ids are never reused. The node takes over the client address
    /// of a removed `predecessor`, so that the workload's clients reach it.
    pub(crate) async fn add_node(&self, id: u64, predecessor: Option<&NodeSpec>) -> Result<(SharedNode, NodeSpec), RunError> {
        let spec = self.allocate_node(id, predecessor).await?;
        self.create_kit(std::slice::from_ref(&spec), &["--add"]).await?;
        let node = self.create_node(spec.clone()).await?;
        let mut locked = node.lock().await;
        // A fault that restarts all nodes may have started it already.
        if !locked.is_running() {
            locked.start()?;
        }
        drop(locked);
        Ok((node, spec))
    }

    /// Tells the supervisor and the faults that the node may exit, because it is about to be removed from the membership.
    pub(crate) async fn expect_exit(&self, id: u64) {
        let node = self.nodes().into_iter().find(|(known, _)| *known == id);
        if let Some((_, node)) = node {
            node.lock().await.is_leaving = true;
        }
    }

    /// Kills a node that is no longer a member, and deletes everything of it but its log.
    pub(crate) async fn remove_node(&self, id: u64) -> Result<(), RunError> {
        let Some(RegisteredNode { node, .. }) = self.registry().remove(&id) else { return Ok(()) };
        let mut node = node.lock().await;
        node.is_leaving = true;
        node.kill().await?;
        *self.removed_nodes_cpu.lock().unwrap_or_else(PoisonError::into_inner) += node.cpu();
        if let Some(disk) = &node.disk {
            disk.delete().await?;
            self.resources().disks.retain(|other| other.path() != disk.path());
        }
        if let (Some(namespace), Some(network)) = (&node.spec.namespace, self.network.get()) {
            host::ip(&format!("netns del {namespace}")).await?;
            self.resources().namespaces.retain(|other| other != namespace);
            network.unplug(id);
        }
        self.remove_from_kit(&node.spec)
            .map_err(RunError::io("remove", &node.spec.home))
            .map_err(RunError::harness(host::SPACE_REMEDY))
    }

    /// Deletes a node's directory, and removes its address from the CLI's configuration.
    fn remove_from_kit(&self, spec: &NodeSpec) -> io::Result<()> {
        if spec.home == self.seal() {
            // The seal and the cluster's identity are still needed. The bulk of the data is in subdirectories.
            for entry in std::fs::read_dir(spec.home.join("data"))? {
                let path = entry?.path();
                if path.is_dir() {
                    std::fs::remove_dir_all(path)?;
                }
            }
        } else {
            std::fs::remove_dir_all(&spec.home)?;
        }
        let mut config: toml::Table = std::fs::read_to_string(self.client_toml())?.parse().map_err(io::Error::other)?;
        let addresses: Vec<String> = self.registry().values().map(|node| format!("https://{}", node.client_address)).collect();
        config.insert("addr".to_owned(), addresses.into());
        // Another fault may be running the CLI, so the file is replaced atomically.
        let temporary = self.scratch_path("client.toml.new");
        std::fs::write(&temporary, config.to_string())?;
        std::fs::rename(temporary, self.client_toml())
    }

    fn registry(&self) -> MutexGuard<'_, BTreeMap<u64, RegisteredNode>> {
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All nodes, by id.
    pub(crate) fn nodes(&self) -> Vec<(u64, SharedNode)> {
        self.registry().iter().map(|(id, registered)| (*id, registered.node.clone())).collect()
    }

    /// The id of the node with this `address:port` for clients.
    pub(crate) fn node_at(&self, client_address: &str) -> Option<u64> {
        self.registry().iter().find(|(_, node)| node.client_address == client_address).map(|(id, _)| *id)
    }

    /// Replaces a node's certificate files with new ones from the kit's certificate authority.
    pub(crate) async fn renew_certificates(&self, id: u64) -> Result<(), RunError> {
        let kit = self.kit.display().to_string();
        let id = id.to_string();
        shell::run(&self.binary.display().to_string(), ["kit", "--out", &kit, "--renew", "--id", &id]).await.map(drop)
    }

    /// The directory that contains the cluster's seal file and seal key.
    pub(crate) fn seal(&self) -> PathBuf {
        kit::home(&self.kit, 1)
    }

    /// The directory that contains the kit, the disks and the nodes' logs.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// A path for temporary files, which is removed at teardown.
    pub(crate) fn scratch_path(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// The total CPU time of all nodes so far, including removed ones.
    pub(crate) async fn cpu(&self) -> Duration {
        let mut total = *self.removed_nodes_cpu.lock().unwrap_or_else(PoisonError::into_inner);
        for (_, node) in self.nodes() {
            total += node.lock().await.cpu();
        }
        total
    }

    /// The client configuration for all nodes, or `only` for one. It does not wait for the nodes' locks.
    pub(crate) async fn client_config(&self, only: Option<u64>) -> Result<ClientConfig, RunError> {
        let registry = self.registry();
        let selected = registry.iter().filter(|(id, _)| only.is_none_or(|only| only == **id));
        self.client_config_for(selected.map(|(_, node)| node.client_address.clone()))
    }

    pub(crate) fn client_config_for(&self, addresses: impl IntoIterator<Item = String>) -> Result<ClientConfig, RunError> {
        Ok(kit::client_config(&self.kit, addresses)?)
    }

    /// A client of all nodes, or of one.
    pub(crate) async fn client(&self, only: Option<u64>) -> Result<Client, RunError> {
        Client::connect(self.client_config(only).await?).await.map_err(RunError::cluster("connect to the cluster"))
    }

    /// The CLI's configuration file for this cluster.
    pub(crate) fn client_toml(&self) -> PathBuf {
        self.kit.join("client.toml")
    }

    /// The `holdfast` command, configured for the cluster's current nodes.
    pub(crate) async fn cli(&self) -> Result<tokio::process::Command, RunError> {
        let mut command = tokio::process::Command::new(capabilities::cli_path(&self.binary));
        command.env("HOLDFAST_CONFIG", self.client_toml()).env("XDG_STATE_HOME", self.scratch_path("state"));
        command.env("HOLDFAST_ADDR", self.client_config(None).await?.endpoints.join(",")).stdin(std::process::Stdio::null());
        Ok(command)
    }

    /// Undoes whatever faults left behind: heals the network and the disks, resumes paused nodes, and starts stopped ones.
    pub(crate) async fn heal(&self) -> Result<(), RunError> {
        if let Some(network) = self.network.get() {
            network.heal();
        }
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            node.signal(Signal::CONT);
            if let Some(disk) = node.disk.clone() {
                heal_disk(&mut node, &disk).await?;
            }
            if !node.is_running() {
                node.start()?;
            }
        }
        Ok(())
    }

    /// Starts the nodes that are not running, and waits until every node responds.
    pub(crate) async fn wait_until_ready(&self) -> Result<(), RunError> {
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            if !node.is_running() {
                node.start()?;
            }
        }
        for (id, node) in self.nodes() {
            let client = self.client(Some(id)).await?.with_timeout(REQUEST_TIMEOUT);
            self.wait_for_node(id, &node, &client).await?;
        }
        Ok(())
    }

    async fn wait_for_node(&self, id: u64, node: &SharedNode, client: &Client) -> Result<(), RunError> {
        let deadline = Instant::now() + READY_TIMEOUT;
        while let Err(error) = client.tokens().lookup_self(v1::LookupSelfRequest {}).await {
            let mut node = node.lock().await;
            let running = node.is_running();
            if !running || Instant::now() > deadline {
                if !running {
                    node.rule_out_harness_failure()?;
                }
                let state = if running { "does not respond" } else { "has exited" };
                let reason = format!("node {id} {state}: {error}\n{}", node.log_tail(8));
                return Err(RunError::Cluster { action: "wait for the cluster", reason });
            }
            drop(node);
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    /// Kills every node, unmounts every disk and removes every namespace. Returns a message for each step that failed.
    pub(crate) async fn tear_down(&mut self, keep: bool) -> Vec<String> {
        let mut failures = Vec::new();
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            if let Some(disk) = &node.disk {
                // A frozen disk would keep the process from exiting. Thawing fails harmlessly if the disk is not frozen.
                let _ = disk.thaw().await;
            }
            node.send_kill();
        }
        for (_, node) in self.nodes() {
            failures.extend(node.lock().await.kill().await.err().map(|error| error.to_string()));
        }
        let resources = std::mem::take(&mut *self.resources());
        for disk in resources.disks {
            if disk.is_mounted() {
                failures.extend(disk.unmount().await.err().map(|error| error.to_string()));
            }
        }
        for namespace in resources.namespaces.iter().filter(|name| Path::new("/var/run/netns").join(name).exists()) {
            failures.extend(host::ip(&format!("netns del {namespace}")).await.err().map(|error| error.to_string()));
        }
        self.network = OnceLock::new();
        self.nodes = Mutex::default();
        if !keep && let Err(error) = std::fs::remove_dir_all(&self.directory) {
            failures.push(format!("remove {}: {error}", self.directory.display()));
        }
        failures
    }
}

/// Undoes what a fault may have done to a disk.
async fn heal_disk(node: &mut Node, disk: &LoopDisk) -> Result<(), RunError> {
    // Thawing fails harmlessly if the disk is not frozen.
    let _ = disk.thaw().await;
    if disk.is_mounted() {
        let device = disk.device().await?;
        node.throttle.iter().try_for_each(|throttle| throttle.limit_writes_per_second(&device, 0))?;
    } else {
        disk.mount().await?;
    }
    disk.remove_filler()?;
    if disk.rejects_writes() {
        node.kill().await?;
        disk.unmount().await?;
        disk.mount().await?;
    }
    Ok(())
}
