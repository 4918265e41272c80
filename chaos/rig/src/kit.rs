//! Creates and reads kits: the directories of certificates, keys and configuration that `holdfastd kit` generates for a cluster.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
};

use proto_client::{ClientConfig, Token};
use tokio::process::Command;

use crate::RigError;

/// The zone of a node. Every node is in its own zone.
#[must_use]
pub fn zone(id: u64) -> String {
    format!("zone-{id}")
}

/// The directory of a node.
#[must_use]
pub fn home(kit: &Path, id: u64) -> PathBuf {
    kit.join(format!("node{id}"))
}

/// Runs `holdfastd kit` with the binary `server`. Each node has an id, a client address and a peer address (`address:port`).
/// `options` are extra arguments, such as `--add`.
///
/// # Errors
/// Fails if the command cannot be run or exits with an error.
pub async fn create(
    server: &Path,
    kit: &Path,
    options: &[&str],
    nodes: impl IntoIterator<Item = (u64, (String, String))>,
) -> Result<(), RigError> {
    let mut command = Command::new(server);
    command.arg("kit").arg("--out").arg(kit).args(options);
    for (id, (client, peer)) in nodes {
        command.arg("--node").arg(format!("id={id},zone={},client={client},peer={peer}", zone(id)));
    }
    let context = format!("{} kit", server.display());
    let output =
        command.stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(|error| RigError::new(&context, error))?;
    if output.status.success() { Ok(()) } else { Err(RigError::new(context, String::from_utf8_lossy(&output.stderr).trim())) }
}

/// Reads the initial root token of a kit.
///
/// # Errors
/// Fails if the token file is unreadable or invalid.
pub fn root_token(kit: &Path) -> Result<Token, RigError> {
    let text = String::from_utf8_lossy(&read(kit, "root-token")?).into_owned();
    Token::parse(text).map_err(|error| RigError::new("parse the kit's root token", error))
}

/// A client configuration for the nodes at these addresses, which authenticates with the root token.
///
/// # Errors
/// Fails if the kit's CA certificate or root token cannot be read.
pub fn client_config(kit: &Path, addresses: impl IntoIterator<Item = String>) -> Result<ClientConfig, RigError> {
    let endpoints = addresses.into_iter().map(|address| format!("https://{address}"));
    Ok(ClientConfig { ca_pem: Some(read(kit, "ca.pem")?), token: Some(root_token(kit)?), ..ClientConfig::new(endpoints) })
}

fn read(kit: &Path, name: &str) -> Result<Vec<u8>, RigError> {
    let path = kit.join(name);
    std::fs::read(&path).map_err(|error| RigError::new(format!("read {}", path.display()), error))
}
