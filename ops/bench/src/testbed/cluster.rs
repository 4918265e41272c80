//! Starts a local three-node cluster: creates a kit, runs three `holdfastd server` processes, and waits until all respond.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use chaos_rig::{kit, node_arguments};
use proto_client::{Client, ClientConfig, v1};
use tokio::process::Command;

use crate::{
    error::BenchError,
    log_progress,
    testbed::{
        Ports, Processes,
        delays::{self, Delays},
        settings,
    },
};

pub(crate) const NODES: usize = 3;
const BINARY: &str = "holdfastd";
const LOG_LEVEL: &str = "log.level=warn";
/// The timeout of one readiness probe.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts a new cluster in `directory`, and returns its client configuration.
pub(crate) async fn start(directory: &Path, processes: &mut Processes) -> Result<ClientConfig, BenchError> {
    start_with(&binary().await?, directory, processes).await
}

/// Like [`start`], with the given server binary.
pub(crate) async fn start_with(binary: &Path, directory: &Path, processes: &mut Processes) -> Result<ClientConfig, BenchError> {
    start_at(&mut Ports::free(), binary, directory, processes).await
}

/// Like [`start_with`], on the given ports.
pub(crate) async fn start_at(
    ports: &mut Ports,
    binary: &Path,
    directory: &Path,
    processes: &mut Processes,
) -> Result<ClientConfig, BenchError> {
    start_delayed(ports, binary, directory, None, processes).await
}

/// Like [`start_at`], with the given delays.
pub(crate) async fn start_delayed(
    ports: &mut Ports,
    binary: &Path,
    directory: &Path,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<ClientConfig, BenchError> {
    let kit = directory.join("kit");
    let addresses = ports.addresses(NODES)?;
    kit::create(binary, &kit, &[], (1..).zip(addresses.clone())).await?;
    for (id, (_, peer)) in (1..).zip(&addresses) {
        let listen = delays::listen_address(delays, peer);
        let settings = [LOG_LEVEL.to_owned(), format!("listen.peer={listen}"), format!("advertise.peer={peer}")];
        start_node(delays::wrap(delays, peer, std::process::Command::new(binary)), &kit, id, &settings, processes)?;
    }
    connect(&kit, processes).await
}

/// Restarts the existing cluster in `directory`, and waits until each node responds.
pub(crate) async fn restart(binary: &Path, directory: &Path, processes: &mut Processes) -> Result<ClientConfig, BenchError> {
    let kit = directory.join("kit");
    start_nodes(binary, &kit, 1, LOG_LEVEL, processes)?;
    connect(&kit, processes).await
}

async fn connect(kit: &Path, processes: &mut Processes) -> Result<ClientConfig, BenchError> {
    let config = settings::read(&kit.join("client.toml"))?;
    wait_until_ready(&config, processes).await?;
    Ok(config)
}

/// Starts the nodes of a kit, whose IDs begin at `first`, with one setting overridden. Their logs are written next to the kit.
pub(crate) fn start_nodes(
    binary: &Path,
    kit: &Path,
    first: u64,
    setting: &str,
    processes: &mut Processes,
) -> Result<(), BenchError> {
    for id in (first..).take(NODES) {
        start_node(std::process::Command::new(binary), kit, id, &[setting.to_owned()], processes)?;
    }
    Ok(())
}

fn start_node(
    mut command: std::process::Command,
    kit: &Path,
    id: u64,
    settings: &[String],
    processes: &mut Processes,
) -> Result<(), BenchError> {
    command.arg("server").args(node_arguments(&kit::home(kit, id), settings));
    processes.start_server(format!("{BINARY} of node {id}"), command, &kit.with_file_name(format!("node{id}.log")))
}

/// The given server binary, or else [`binary`].
pub(crate) async fn named_or_default(named: Option<&Path>) -> Result<PathBuf, BenchError> {
    match named {
        Some(server) => Ok(server.to_owned()),
        None => binary().await,
    }
}

/// The server binary next to this executable. It is built if it is missing.
pub(crate) async fn binary() -> Result<PathBuf, BenchError> {
    let executable = std::env::current_exe().map_err(BenchError::io("find", Path::new("this executable")))?;
    let sibling = executable.with_file_name(BINARY);
    // A debug build of this program also uses the release server, because measuring an unoptimized server is pointless.
    let path = if cfg!(debug_assertions) { executable.with_file_name("..").join("release").join(BINARY) } else { sibling };
    if !path.exists() {
        build(&path).await?;
    }
    path.canonicalize()
        .map_err(BenchError::io("find (is this program in cargo's own directory? then holdfastd must be next to it)", &path))
}

async fn build(path: &Path) -> Result<(), BenchError> {
    log_progress(&format!("{} is missing: building it (cargo build --release -p node)", path.display()));
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--release", "--package", "node"]).current_dir(&workspace).kill_on_drop(true);
    let status = command.status().await.map_err(BenchError::io("run cargo in", &workspace))?;
    if status.success() { Ok(()) } else { Err(BenchError::Process { name: "cargo build".into(), reason: status.to_string() }) }
}

/// Waits until every node serves an audited request, which requires a committed journal record.
pub(crate) async fn wait_until_ready(config: &ClientConfig, processes: &mut Processes) -> Result<(), BenchError> {
    let client = Client::connect(config.clone()).await.map_err(BenchError::cluster("connect to the cluster"))?;
    for (address, node) in client.each_node() {
        let node = node.with_timeout(REQUEST_TIMEOUT);
        let probe = async || {
            let response = node.tokens().lookup_self(v1::LookupSelfRequest {}).await;
            response.map_err(|error| format!("{address} does not respond: {error}"))
        };
        processes.retry_until_ok("wait for the cluster", probe).await?;
    }
    Ok(())
}
