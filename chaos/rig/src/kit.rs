//! Kits: the certificates, keys and settings of a cluster, as `holdfastd kit` lays them out.

use std::{
    path::{Path, PathBuf},
    process::Stdio,
};

use proto_client::{ClientConfig, Token};
use tokio::process::Command;

use crate::RigError;

/// The zone of a node: each has one of its own.
#[must_use]
pub fn zone(id: u64) -> String {
    format!("zone-{id}")
}

/// The directory of a node.
#[must_use]
pub fn home(kit: &Path, id: u64) -> PathBuf {
    kit.join(format!("node{id}"))
}

/// Has `server` lay out these nodes: the id of each, and its `address:port` for clients and for other nodes. `options` are more of `holdfastd kit`, such as `--add`.
///
/// # Errors
/// When it refuses.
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
    let doing = format!("{} kit", server.display());
    let made = command.stdin(Stdio::null()).kill_on_drop(true).output().await.map_err(|error| RigError::new(&doing, error))?;
    if made.status.success() { Ok(()) } else { Err(RigError::new(doing, String::from_utf8_lossy(&made.stderr).trim())) }
}

/// The first token of a kit.
///
/// # Errors
/// When the kit has none.
pub fn root_token(kit: &Path) -> Result<Token, RigError> {
    let text = String::from_utf8_lossy(&read(kit, "root-token")?).into_owned();
    Token::parse(text).map_err(|error| RigError::new("read the first token of the kit", error))
}

/// How to talk to the nodes at these addresses, with the first token.
///
/// # Errors
/// When the kit is not whole.
pub fn client_config(kit: &Path, addresses: impl IntoIterator<Item = String>) -> Result<ClientConfig, RigError> {
    let endpoints = addresses.into_iter().map(|address| format!("https://{address}"));
    Ok(ClientConfig { ca_pem: Some(read(kit, "ca.pem")?), token: Some(root_token(kit)?), ..ClientConfig::new(endpoints) })
}

fn read(kit: &Path, name: &str) -> Result<Vec<u8>, RigError> {
    let path = kit.join(name);
    std::fs::read(&path).map_err(|error| RigError::new(format!("read {}", path.display()), error))
}
