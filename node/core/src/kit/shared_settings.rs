//! Derives a new node's settings from a kit's existing nodes, and adds its address to `client.toml`.

use super::NodePlan;
use crate::config::{Config, ListenConfig, SealConfig, TlsConfig};
use std::io;
use std::path::{Path, PathBuf};

/// Returns the settings of the kit's first node that has readable ones.
pub(crate) fn first_settings(directory: &Path) -> Option<Config> {
    all_settings(directory).into_iter().next()
}

/// The settings of the kit's nodes that can be read, without those of read nodes.
pub(super) fn all_settings(directory: &Path) -> Vec<Config> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().filter_map(Result::ok);
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.path().join("holdfast.toml")).filter(|file| file.exists()).collect();
    files.sort();
    let all = files.iter().filter_map(|file| toml::from_str::<Config>(&std::fs::read_to_string(file).ok()?).ok());
    all.filter(|config| !config.scaling.is_read_node()).collect()
}

/// Combines a new node's `own` settings with the shared ones of `other`. A file that they name and the new node lacks is reported
/// at startup.
pub(super) fn inherit(own: Config, other: Config) -> Config {
    let host = |config: &Config| config.member().client_address.rsplit_once(':').map(|(host, _)| host.to_owned());
    // Nodes on the same host cannot share a health port, unless the new node replaces the other.
    let is_replacement = own.member().client_address == other.member().client_address;
    let health = other.listen.health.clone().filter(|_| is_replacement || host(&own) != host(&other));
    let client_ca = other.tls.client_ca.clone();
    let client_crl = other.tls.client_crl.clone();
    let seal = SealConfig { file: own.seal.file.clone(), key_file: own.seal.key_file.clone(), ..other.seal.clone() };
    Config {
        node: own.node,
        listen: ListenConfig { health, ..own.listen },
        advertise: own.advertise,
        tls: TlsConfig { client_ca, client_crl, ..own.tls },
        seal,
        ..other
    }
}

/// Adds the node to `addr` in `client.toml`, if that is a list.
pub(super) fn add_address(settings: &Path, node: &NodePlan) -> io::Result<()> {
    let Ok(text) = std::fs::read_to_string(settings) else { return Ok(()) };
    let address = format!("\"https://{}\"", node.client);
    let add = |line: &str| match line.strip_suffix(']').filter(|list| list.starts_with("addr = [") && !list.contains(&address)) {
        Some(list) => format!("{list}, {address}]\n"),
        None => format!("{line}\n"),
    };
    std::fs::write(settings, text.lines().map(add).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::super::{add_node, create, node_directory};
    use super::*;

    #[test]
    fn a_node_that_is_added_has_the_settings_of_the_others_and_is_known_to_the_command_line() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        let plan = NodePlan::local(1, 7000);
        create(&kit, &plan).unwrap();
        let file = node_directory(&kit, 1).join("holdfast.toml");
        let mut first: Config = toml::from_str(&std::fs::read_to_string(&file).unwrap()).unwrap();
        first.backup.to = Some("/mnt/backups".to_owned());
        first.listen.health = Some("0.0.0.0:7300".to_owned());
        std::fs::write(&file, first.to_toml()).unwrap();
        let added = |id, host: &str| {
            let node = NodePlan { id, client: format!("{host}:7109"), peer: format!("{host}:7209"), ..plan[0].clone() };
            add_node(&kit, &node).unwrap();
            let text = std::fs::read_to_string(node_directory(&kit, id).join("holdfast.toml")).unwrap();
            toml::from_str::<Config>(&text).unwrap()
        };
        let here = added(2, "127.0.0.1");
        let remote = added(3, "10.0.0.3");
        assert_eq!((here.node.id, here.listen.client.as_str(), here.backup.to), (2, "127.0.0.1:7109", first.backup.to.clone()));
        assert_eq!((here.listen.health, remote.listen.health), (None, first.listen.health.clone()));
        let replacement = Config { listen: ListenConfig { health: None, ..first.listen.clone() }, ..first.clone() };
        assert_eq!(inherit(replacement, first.clone()).listen.health, first.listen.health);
        let client = std::fs::read_to_string(kit.join("client.toml")).unwrap();
        assert!(
            client.contains("[\"https://127.0.0.1:7001\", \"https://127.0.0.1:7109\", \"https://10.0.0.3:7109\"]\n"),
            "{client}"
        );
    }
}
