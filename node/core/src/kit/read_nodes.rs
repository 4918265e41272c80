//! The directory that all read nodes share: settings, certificates and the seal, but no identity and no CA key.

use super::issue::{add_names, load_issuer};
use super::public_certificate::copy_certificates;
use super::{KitError, NodePlan, newest_seal, node_directory, read, settings, shared_settings, write_node_with, write_private};
use crate::config::{AdvertiseConfig, Config, ListenConfig, NodeConfig, ScalingConfig};
use std::path::{Path, PathBuf};
use zeroize::Zeroizing;

/// Adds `read-nodes` to an existing kit, and returns its path. Clients reach read nodes by `names`.
///
/// # Errors
/// When the kit is incomplete, or the directory exists.
pub fn add_read_nodes(directory: &Path, names: &[String]) -> Result<PathBuf, KitError> {
    let (issuer, ca_pem) = load_issuer(directory)?;
    let nodes = shared_settings::all_settings(directory);
    let first = nodes.first().ok_or_else(|| KitError::Plan(format!("{} has no node with settings", directory.display())))?;
    let addresses: Vec<String> = nodes.iter().map(|node| node.member().client_address).collect();
    let plan = NodePlan {
        id: raft::READ_NODE_IDS.start,
        zone: String::new(),
        client: "localhost:7100".into(),
        peer: "localhost:7200".into(),
    };
    let base = shared_settings::inherit(settings(&plan), first.clone());
    let config = Config {
        node: NodeConfig { id: 0, ..base.node.clone() },
        listen: ListenConfig { health: Some("[::]:7300".into()), ..base.listen.clone() },
        advertise: AdvertiseConfig::default(),
        scaling: ScalingConfig { join: Some(addresses.join(",")), token_file: Some("token".into()), ..ScalingConfig::default() },
        ..base
    };
    write_node_with(directory, &plan, &issuer, &ca_pem, &config)?;
    add_names(directory, &[plan.id], names)?;
    let node_dir = node_directory(directory, plan.id);
    copy_certificates(directory, first, &node_dir)?;
    if let Some(seal_dir) = newest_seal(directory)? {
        for name in ["seal.json", "seal.key"] {
            write_private(&node_dir.join(name), &Zeroizing::new(read(seal_dir.join(name))?))?;
        }
    }
    Ok(node_dir)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::{create, renew};

    #[test]
    fn the_files_of_read_nodes_are_valid_settings_and_are_renewed_with_the_others() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        create(&kit, &NodePlan::local(2, 7000)).unwrap();
        let home = add_read_nodes(&kit, &["read.example.com".into()]).unwrap();
        let config = Config::load(&home.join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
        assert_eq!(config.scaling.addresses().collect::<Vec<_>>(), ["127.0.0.1:7001", "127.0.0.1:7002"]);
        assert!(config.seal.key_file.exists() && config.seal.file.exists());
        let before = std::fs::read(&config.tls.peer_certificate).unwrap();
        renew(&kit, &[]).unwrap();
        assert_ne!(std::fs::read(&config.tls.peer_certificate).unwrap(), before);
        assert!(add_read_nodes(&kit, &[]).is_err(), "a kit never overwrites");
    }
}
