//! The stage: a new cluster of real processes, each with an address and a disk of its own, and everything needed to take it down again.

pub(crate) mod capabilities;
pub(crate) mod cpu;
pub(crate) mod disk;
pub(crate) mod network;
pub(crate) mod node;
pub(crate) mod throttle;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use chaos_rig::{Signal, kit, ports};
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

/// How long a cluster may take until every node answers, on a busy machine.
pub(crate) const READY: Duration = Duration::from_secs(90);
/// One question whether a node answers, and the wait before the next.
const ASKED: Duration = Duration::from_secs(2);
const ASKED_AGAIN: Duration = Duration::from_millis(50);
/// Size of a node's disk.
const DISK_MEBIBYTES: u64 = 2_048;
/// Where nodes listen in their own network.
const CLIENT_PORT: u16 = 7100;
const PEER_PORT: u16 = 7200;
/// Our side of the switch.
const HOST: Port = 0;
const HOST_ADDRESS: u8 = 254;

/// A node that one fault at a time may touch.
pub(crate) type SharedNode = Arc<tokio::sync::Mutex<Node>>;

/// The cluster of one run.
#[derive(Debug)]
pub(crate) struct LocalCluster {
    directory: PathBuf,
    kit: PathBuf,
    pub(crate) binary: PathBuf,
    nodes: Mutex<BTreeMap<u64, SharedNode>>,
    /// CPU time of nodes that were taken away.
    cpu_of_gone: Mutex<Duration>,
    /// The network, where nodes have one of their own.
    pub(crate) wire: OnceLock<Network>,
    /// What was made in the system so far, and is to be undone however far the run came.
    made: Mutex<Made>,
    capabilities: Capabilities,
    settings: Vec<String>,
    /// Begins the names of everything that we make in the system.
    name: String,
    /// The third byte of the addresses.
    subnet: u8,
}

/// Things in the system that outlive a process.
#[derive(Debug, Default)]
struct Made {
    namespaces: Vec<String>,
    disks: Vec<LoopDisk>,
}

impl LocalCluster {
    /// A stage in `directory` on which nothing stands yet.
    pub(crate) fn empty(directory: &Path, binary: &Path, capabilities: &Capabilities, settings: &[String]) -> LocalCluster {
        let process = std::process::id();
        LocalCluster {
            directory: directory.to_owned(),
            kit: directory.join("kit"),
            binary: binary.to_owned(),
            nodes: Mutex::default(),
            cpu_of_gone: Mutex::default(),
            wire: OnceLock::new(),
            made: Mutex::default(),
            capabilities: capabilities.clone(),
            settings: settings.to_vec(),
            name: format!("hfc{process}"),
            subnet: u8::try_from(process % 250).unwrap_or(0) + 1,
        }
    }

    /// Lays everything out for so many nodes, and starts none yet.
    pub(crate) async fn set_up(&self, count: u64, seed: u64) -> Result<(), RunError> {
        if self.capabilities.meets(Requirement::Network) {
            let wire = self.wire.get_or_init(|| Network::new(seed));
            let tap = format!("{}h", self.name);
            wire.plug(HOST, &tap)?;
            let address = self.address(HOST_ADDRESS);
            shell::words(&format!("ip link set {tap} address {} mtu {}", network::mac(HOST), network::MTU)).await?;
            shell::words(&format!("ip addr add {address}/24 dev {tap}")).await?;
            shell::words(&format!("ip link set {tap} up")).await?;
        }
        let mut places = Vec::new();
        for id in 1..=count {
            places.push(self.place(id).await?);
        }
        self.make_kit(&places, &[]).await?;
        for place in places {
            self.furnish(place).await?;
        }
        Ok(())
    }

    fn made(&self) -> MutexGuard<'_, Made> {
        self.made.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn address(&self, host: u8) -> String {
        format!("10.213.{}.{host}", self.subnet)
    }

    /// The address of this machine at which the nodes reach it.
    pub(crate) fn host(&self) -> String {
        if self.wire.get().is_some() { self.address(HOST_ADDRESS) } else { "127.0.0.1".to_owned() }
    }

    async fn place(&self, id: u64) -> Result<NodeSpec, RunError> {
        let port = Port::try_from(id).ok().filter(|port| *port < HOST_ADDRESS);
        let port = port.ok_or_else(|| RunError::invalid("a node", "this network is full"))?;
        let (namespace, client, peer) = match self.wire.get() {
            Some(wire) => {
                let address = self.address(port);
                let namespace = self.lay_cable(wire, port, &address).await?;
                (Some(namespace), format!("{address}:{CLIENT_PORT}"), format!("{address}:{PEER_PORT}"))
            }
            None => (None, free_address()?, free_address()?),
        };
        Ok(NodeSpec {
            id,
            zone: kit::zone(id),
            client,
            peer,
            home: kit::home(&self.kit, id),
            log: self.directory.join(format!("node{id}.log")),
            namespace,
            binary: self.binary.clone(),
        })
    }

    async fn lay_cable(&self, wire: &Network, port: Port, address: &str) -> Result<String, RunError> {
        let namespace = format!("{}-n{port}", self.name);
        let tap = format!("{}n{port}", self.name);
        wire.plug(port, &tap)?;
        self.made().namespaces.push(namespace.clone());
        shell::words(&format!("ip netns add {namespace}")).await?;
        shell::words(&format!("ip link set {tap} netns {namespace}")).await?;
        let within = format!("ip -n {namespace}");
        shell::words(&format!("{within} link set {tap} address {} mtu {}", network::mac(port), network::MTU)).await?;
        shell::words(&format!("{within} addr add {address}/24 dev {tap}")).await?;
        shell::words(&format!("{within} link set {tap} up")).await?;
        shell::words(&format!("{within} link set lo up")).await?;
        Ok(namespace)
    }

    async fn make_kit(&self, places: &[NodeSpec], options: &[&str]) -> Result<(), RunError> {
        let nodes: Vec<_> = places.iter().map(|place| (place.id, (place.client.clone(), place.peer.clone()))).collect();
        Ok(kit::create(&self.binary, &self.kit, options, nodes).await?)
    }

    /// Gives a node its disk, with what the kit laid out for it.
    async fn furnish(&self, place: NodeSpec) -> Result<SharedNode, RunError> {
        let mut settings = vec!["log.level=info".to_owned()];
        settings.extend(self.settings.iter().cloned());
        let mut disk = None;
        if self.capabilities.meets(Requirement::Disks) {
            let made = LoopDisk::new(&self.directory, &format!("disk{}", place.id));
            self.made().disks.push(made.clone());
            made.create(DISK_MEBIBYTES).await?;
            let data = made.path().join("data");
            shell::run("cp", ["-a".as_ref(), place.home.join("data").as_os_str(), data.as_os_str()]).await?;
            // An operator who moves a directory would not cut the power meanwhile.
            shell::run("sync", ["-f".as_ref(), data.as_os_str()]).await?;
            settings.push(format!("node.data={}", data.display()));
            disk = Some(made);
        }
        let throttle = match self.capabilities.meets(Requirement::Throttle) {
            true => Some(Throttle::create(&format!("{}-n{}", self.name, place.id))?),
            false => None,
        };
        let id = place.id;
        let node = Arc::new(tokio::sync::Mutex::new(Node::new(place, disk, throttle, settings)));
        self.nodes.lock().unwrap_or_else(PoisonError::into_inner).insert(id, node.clone());
        Ok(node)
    }

    /// Lays out and starts one more node, which the cluster still has to be told of. Ids are never used twice.
    /// It can take over the `client` address of a node that is gone.
    pub(crate) async fn add_node(&self, id: u64, client: Option<String>) -> Result<(SharedNode, NodeSpec), RunError> {
        let mut place = self.place(id).await?;
        self.make_kit(std::slice::from_ref(&place), &["--add"]).await?;
        place.client = client.unwrap_or(place.client);
        let node = self.furnish(place.clone()).await?;
        node.lock().await.settings.push(format!("listen.client={}", place.client));
        node.lock().await.start()?;
        Ok((node, place))
    }

    /// A node that is taken out of the cluster may end by itself.
    pub(crate) async fn expect_end(&self, id: u64) {
        let node = self.nodes().into_iter().find(|(known, _)| *known == id);
        if let Some((_, node)) = node {
            node.lock().await.should_run = false;
        }
    }

    /// Takes a node away that the cluster has let go of.
    pub(crate) async fn remove_node(&self, id: u64) -> Result<(), RunError> {
        let node = self.nodes.lock().unwrap_or_else(PoisonError::into_inner).remove(&id);
        let Some(node) = node else { return Ok(()) };
        let mut node = node.lock().await;
        node.kill().await?;
        *self.cpu_of_gone.lock().unwrap_or_else(PoisonError::into_inner) += node.cpu();
        if let Some(disk) = &node.disk {
            disk.unmount().await?;
            self.made().disks.retain(|made| made.path() != disk.path());
        }
        if let Some(namespace) = &node.spec.namespace {
            shell::words(&format!("ip netns del {namespace}")).await?;
            self.made().namespaces.retain(|made| made != namespace);
        }
        Ok(())
    }

    /// All nodes, by id.
    pub(crate) fn nodes(&self) -> Vec<(u64, SharedNode)> {
        let nodes = self.nodes.lock().unwrap_or_else(PoisonError::into_inner);
        nodes.iter().map(|(id, node)| (*id, node.clone())).collect()
    }

    /// New certificates for a node, by the kit's authority, in place of those that it shows.
    pub(crate) async fn renew_certificates(&self, id: u64) -> Result<(), RunError> {
        let kit = self.kit.display().to_string();
        let id = id.to_string();
        shell::run(&self.binary.display().to_string(), ["kit", "--out", &kit, "--renew", "--id", &id]).await.map(drop)
    }

    /// The directory with the cluster's seal, and what opens it.
    pub(crate) fn seal(&self) -> PathBuf {
        kit::home(&self.kit, 1)
    }

    /// Where everything of it lies, the logs of all its nodes among it.
    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// A place for the files of one fault; it goes with the stage.
    pub(crate) fn aside(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    /// CPU time that all nodes took so far, over all their lives.
    pub(crate) async fn cpu(&self) -> Duration {
        let mut total = *self.cpu_of_gone.lock().unwrap_or_else(PoisonError::into_inner);
        for (_, node) in self.nodes() {
            total += node.lock().await.cpu();
        }
        total
    }

    /// How to talk to the cluster, or to one of its nodes.
    pub(crate) async fn settings(&self, only: Option<u64>) -> Result<ClientConfig, RunError> {
        let mut addresses = Vec::new();
        for (id, node) in self.nodes() {
            if only.is_none_or(|only| only == id) {
                addresses.push(node.lock().await.spec.client.clone());
            }
        }
        self.settings_for(addresses)
    }

    /// How to talk to the nodes at these addresses.
    pub(crate) fn settings_for(&self, addresses: impl IntoIterator<Item = String>) -> Result<ClientConfig, RunError> {
        Ok(kit::client_config(&self.kit, addresses)?)
    }

    /// A client of all nodes, or of one.
    pub(crate) async fn client(&self, only: Option<u64>) -> Result<Client, RunError> {
        Client::connect(self.settings(only).await?).await.map_err(RunError::cluster("connect to the cluster"))
    }

    /// Where the command line finds the cluster.
    pub(crate) fn client_toml(&self) -> PathBuf {
        self.kit.join("client.toml")
    }

    /// Undoes whatever a fault may have left behind: links, frozen, full, slow and unmounted disks, processes that stand still or
    /// do not run.
    pub(crate) async fn heal(&self) -> Result<(), RunError> {
        if let Some(wire) = self.wire.get() {
            wire.heal();
        }
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            node.signal(Signal::CONT);
            if let Some(disk) = node.disk.clone() {
                mend(&mut node, &disk).await?;
            }
            if !node.is_running() {
                node.start()?;
            }
        }
        Ok(())
    }

    /// Starts what does not run, and waits until every node answers.
    pub(crate) async fn wait_until_ready(&self) -> Result<(), RunError> {
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            if !node.is_running() {
                node.start()?;
            }
        }
        for (id, node) in self.nodes() {
            let client = self.client(Some(id)).await?.with_timeout(ASKED);
            self.answers(id, &node, &client).await?;
        }
        Ok(())
    }

    async fn answers(&self, id: u64, node: &SharedNode, client: &Client) -> Result<(), RunError> {
        let deadline = Instant::now() + READY;
        while let Err(error) = client.tokens().lookup_self(v1::LookupSelfRequest {}).await {
            let mut node = node.lock().await;
            let running = node.is_running();
            if !running || Instant::now() > deadline {
                let state = if running { "does not answer" } else { "has ended" };
                let why = format!("node {id} {state}: {error}\n{}", node.log_tail(8));
                return Err(RunError::Cluster { doing: "wait for the cluster", why });
            }
            drop(node);
            tokio::time::sleep(ASKED_AGAIN).await;
        }
        Ok(())
    }

    /// Ends every process, unmounts every disk and removes every namespace. What cannot be undone is told.
    pub(crate) async fn tear_down(&mut self, keep: bool) -> Vec<String> {
        let mut left = Vec::new();
        for (_, node) in self.nodes() {
            let mut node = node.lock().await;
            if let Some(disk) = &node.disk {
                // A disk that hangs would keep its process from ending; one that does not hang says so here.
                let _ = disk.thaw().await;
            }
            node.begin_to_kill();
        }
        for (_, node) in self.nodes() {
            left.extend(node.lock().await.kill().await.err().map(|error| error.to_string()));
        }
        let made = std::mem::take(&mut *self.made());
        for disk in made.disks {
            if disk.device().await.is_ok() {
                left.extend(disk.unmount().await.err().map(|error| error.to_string()));
            }
        }
        for namespace in made.namespaces.iter().filter(|name| Path::new("/var/run/netns").join(name).exists()) {
            left.extend(shell::words(&format!("ip netns del {namespace}")).await.err().map(|error| error.to_string()));
        }
        self.wire = OnceLock::new();
        self.nodes = Mutex::default();
        if !keep && let Err(error) = std::fs::remove_dir_all(&self.directory) {
            left.push(format!("remove {}: {error}", self.directory.display()));
        }
        left
    }
}

/// Undoes what a fault may have done to a disk.
pub(crate) async fn mend(node: &mut Node, disk: &LoopDisk) -> Result<(), RunError> {
    // What is not frozen cannot be thawed, and says so.
    let _ = disk.thaw().await;
    match disk.device().await {
        Ok(device) => node.throttle.iter().try_for_each(|throttle| throttle.writes_per_second(&device, 0))?,
        Err(_) => disk.mount().await?,
    }
    disk.empty()?;
    if disk.is_dead() {
        node.kill().await?;
        disk.unmount().await?;
        disk.mount().await?;
    }
    Ok(())
}

fn free_address() -> Result<String, RunError> {
    Ok(format!("127.0.0.1:{}", ports::free()?))
}
