//! The network between the nodes: one network namespace per node on a shared bridge, or loopback for all.
//!
//! Partitions need no packet filters. For a full partition, the node's veth interface is detached from the bridge, which silently
//! drops traffic in both directions. For a one-way partition, the node gets a wrong MAC address for every peer: its outgoing
//! packets are lost, but incoming ones still arrive.

use std::{path::Path, process::Stdio};

use tokio::process::Command;

use crate::{error::BenchError, testbed::Ports};

const BRIDGE: &str = "hfdrill";
/// A MAC address that no interface has.
const UNUSED_MAC: &str = "02:00:00:00:00:ff";
const CLIENT_PORT: u16 = 7100;
const PEER_PORT: u16 = 7200;
/// The last octet of this program's IP address.
const CLIENT_OCTET: usize = 254;

/// How the nodes reach each other and this program.
pub(super) enum Network {
    Namespaces { nodes: usize },
    Loopback { ports: Vec<(u16, u16)> },
}

impl Network {
    /// Creates a bridge, and a namespace for each node. They disappear with the private namespaces that this process was started
    /// in.
    pub(super) async fn with_namespaces(nodes: usize) -> Result<Network, BenchError> {
        check_private_namespace()?;
        ip("link set lo up").await?;
        ip(&format!("link add {BRIDGE} type bridge")).await?;
        ip(&format!("addr add {}/24 dev {BRIDGE}", address(CLIENT_OCTET))).await?;
        ip(&format!("link set {BRIDGE} up")).await?;
        for node in 0..nodes {
            let namespace = namespace(node);
            let veth = veth(node);
            ip(&format!("netns add {namespace}")).await?;
            ip(&format!("link add {veth} type veth peer name eth0 netns {namespace}")).await?;
            ip(&format!("link set {veth} master {BRIDGE} up")).await?;
            ip(&format!("-n {namespace} addr add {}/24 dev eth0", address(node + 1))).await?;
            ip(&format!("-n {namespace} link set eth0 up")).await?;
            ip(&format!("-n {namespace} link set lo up")).await?;
        }
        Ok(Network::Namespaces { nodes })
    }

    pub(super) fn on_loopback(nodes: usize) -> Result<Network, BenchError> {
        let ports = Ports::free().take(2 * nodes)?;
        Ok(Network::Loopback { ports: ports.chunks(2).map(|pair| (pair[0], pair[1])).collect() })
    }

    /// A node's client address and peer address.
    pub(super) fn addresses(&self, node: usize) -> (String, String) {
        match self {
            Network::Namespaces { .. } => {
                let host = address(node + 1);
                (format!("{host}:{CLIENT_PORT}"), format!("{host}:{PEER_PORT}"))
            }
            Network::Loopback { ports } => {
                let (client, peer) = ports[node];
                (format!("127.0.0.1:{client}"), format!("127.0.0.1:{peer}"))
            }
        }
    }

    /// The command that runs `program` in the node's namespace. `ip` execs the program, so the process ID stays the same.
    pub(super) fn command(&self, node: usize, program: &Path) -> std::process::Command {
        match self {
            Network::Namespaces { .. } => {
                let mut command = std::process::Command::new("ip");
                command.args(["netns", "exec", &namespace(node)]).arg(program);
                command
            }
            Network::Loopback { .. } => std::process::Command::new(program),
        }
    }

    /// Drops all traffic to and from the node.
    pub(super) async fn partition(&self, node: usize) -> Result<(), BenchError> {
        ip(&format!("link set {} nomaster", veth(node))).await
    }

    /// Drops all traffic from the node.
    pub(super) async fn partition_outgoing(&self, node: usize) -> Result<(), BenchError> {
        for other in self.peer_octets(node) {
            ip(&format!("-n {} neigh replace {} lladdr {UNUSED_MAC} dev eth0 nud permanent", namespace(node), address(other)))
                .await?;
        }
        Ok(())
    }

    /// Undoes [`partition`](Network::partition).
    pub(super) async fn heal(&self, node: usize) -> Result<(), BenchError> {
        ip(&format!("link set {} master {BRIDGE}", veth(node))).await
    }

    /// Undoes [`partition_outgoing`](Network::partition_outgoing).
    pub(super) async fn heal_outgoing(&self, node: usize) -> Result<(), BenchError> {
        for other in self.peer_octets(node) {
            ip(&format!("-n {} neigh del {} dev eth0", namespace(node), address(other))).await?;
        }
        Ok(())
    }

    fn peer_octets(&self, node: usize) -> Vec<usize> {
        match self {
            Network::Namespaces { nodes } => (1..=*nodes).filter(|other| *other != node + 1).chain([CLIENT_OCTET]).collect(),
            Network::Loopback { .. } => Vec::new(),
        }
    }
}

fn address(last_octet: usize) -> String {
    format!("10.77.0.{last_octet}")
}

fn namespace(node: usize) -> String {
    format!("hfdrill{}", node + 1)
}

fn veth(node: usize) -> String {
    format!("hfdrill-v{}", node + 1)
}

/// Refuses to run in the host's network namespace, where the bridge and the interfaces would outlive the run. A new namespace is
/// recognized by its empty routing table.
fn check_private_namespace() -> Result<(), BenchError> {
    let path = Path::new("/proc/self/net/route");
    let routes = std::fs::read_to_string(path).map_err(BenchError::io("read", path))?;
    if routes.lines().count() <= 1 {
        return Ok(());
    }
    Err(BenchError::Process {
        name: "network namespaces".to_owned(),
        reason: "this process is in the host's network namespace. Start it with ops/bench/failover.sh as root".to_owned(),
    })
}

async fn ip(arguments: &str) -> Result<(), BenchError> {
    let mut command = Command::new("ip");
    command.args(arguments.split(' ')).stdin(Stdio::null()).kill_on_drop(true);
    let output = command.output().await.map_err(BenchError::io("run", Path::new("ip")))?;
    if output.status.success() {
        return Ok(());
    }
    Err(BenchError::Process {
        name: format!("ip {arguments}"),
        reason: String::from_utf8_lossy(&output.stderr).trim().to_owned(),
    })
}
