//! A cluster of three on this machine: a new kit, three `holdfastd server` processes, and waiting until all of them answer.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use chaos_rig::{kit, node_arguments};
use proto_client::{Client, ClientConfig, v1};
use tokio::process::Command;

use crate::{
    error::Fault,
    say,
    testbed::{
        Ports, Processes,
        delays::{self, Delays},
        settings,
    },
};

pub(crate) const NODES: usize = 3;
const BINARY: &str = "holdfastd";
const LOG_LEVEL: &str = "log.level=warn";
/// One question whether a node answers.
const ASKED: Duration = Duration::from_secs(2);

/// Starts a new cluster in `directory`, and says how to talk to it.
pub(crate) async fn start(directory: &Path, processes: &mut Processes) -> Result<ClientConfig, Fault> {
    start_with(&binary().await?, directory, processes).await
}

/// As [`start`], with this server.
pub(crate) async fn start_with(binary: &Path, directory: &Path, processes: &mut Processes) -> Result<ClientConfig, Fault> {
    start_at(&mut Ports::free(), binary, directory, processes).await
}

/// As [`start_with`], at these ports.
pub(crate) async fn start_at(
    ports: &mut Ports,
    binary: &Path,
    directory: &Path,
    processes: &mut Processes,
) -> Result<ClientConfig, Fault> {
    start_delayed(ports, binary, directory, None, processes).await
}

/// As [`start_at`], with these delays.
pub(crate) async fn start_delayed(
    ports: &mut Ports,
    binary: &Path,
    directory: &Path,
    delays: Option<&Delays>,
    processes: &mut Processes,
) -> Result<ClientConfig, Fault> {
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

/// Starts the nodes of the cluster that was made in `directory`, and waits until each has answered.
pub(crate) async fn run(binary: &Path, directory: &Path, processes: &mut Processes) -> Result<ClientConfig, Fault> {
    let kit = directory.join("kit");
    start_nodes(binary, &kit, 1, LOG_LEVEL, processes)?;
    connect(&kit, processes).await
}

async fn connect(kit: &Path, processes: &mut Processes) -> Result<ClientConfig, Fault> {
    let config = settings::read(&kit.join("client.toml"))?;
    ready(&config, processes).await?;
    Ok(config)
}

/// Starts the nodes of a kit, whose ids count from `first`, with one setting. Their logs lie beside the kit.
pub(crate) fn start_nodes(binary: &Path, kit: &Path, first: u64, setting: &str, processes: &mut Processes) -> Result<(), Fault> {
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
) -> Result<(), Fault> {
    command.arg("server").args(node_arguments(&kit::home(kit, id), settings));
    processes.start_server(format!("{BINARY} of node {id}"), command, &kit.with_file_name(format!("node{id}.log")))
}

/// The server that an option names, or else [`binary`].
pub(crate) async fn named_or_own(named: Option<&Path>) -> Result<PathBuf, Fault> {
    match named {
        Some(server) => Ok(server.to_owned()),
        None => binary().await,
    }
}

/// The server of the same build, beside this executable; made if it is not there.
pub(crate) async fn binary() -> Result<PathBuf, Fault> {
    let own = std::env::current_exe().map_err(Fault::io("find", Path::new("this executable")))?;
    let beside = own.with_file_name(BINARY);
    // Of a build without optimizations only this program would be measured, so the server is the release's in any case.
    let wanted = if cfg!(debug_assertions) { own.with_file_name("..").join("release").join(BINARY) } else { beside };
    if !wanted.exists() {
        build(&wanted).await?;
    }
    wanted
        .canonicalize()
        .map_err(Fault::io("find (is this program in cargo's own directory? then holdfastd must be beside it)", &wanted))
}

async fn build(wanted: &Path) -> Result<(), Fault> {
    say(&format!("{} is not there: building it (cargo build --release -p node)", wanted.display()));
    let workspace = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--release", "--package", "node"]).current_dir(&workspace).kill_on_drop(true);
    let status = command.status().await.map_err(Fault::io("run cargo in", &workspace))?;
    if status.success() { Ok(()) } else { Err(Fault::Process { what: "cargo build".into(), why: status.to_string() }) }
}

/// Asks every node for a record until it is made.
pub(crate) async fn ready(config: &ClientConfig, processes: &mut Processes) -> Result<(), Fault> {
    let client = Client::connect(config.clone()).await.map_err(Fault::cluster("connect to the cluster"))?;
    for (address, node) in client.each_node() {
        let node = node.with_timeout(ASKED);
        let ask = async || {
            let answer = node.tokens().lookup_self(v1::LookupSelfRequest {}).await;
            answer.map_err(|error| format!("{address} does not answer: {error}"))
        };
        processes.answered("wait for the cluster", ask).await?;
    }
    Ok(())
}
