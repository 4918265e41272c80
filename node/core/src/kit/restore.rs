//! A kit for new nodes of a cluster that is restored: new certificates and the old seal, and optionally the old CA and settings.

use super::ca::NEXT_KEY_FILE;
use super::issue::{days_to_cover, load_issuer, names_in, renew_for, replace};
use super::node_config::settings;
use super::public_certificate::{copy_certificates, read_settings};
use super::shared_settings::{all_settings, inherit};
use super::{
    Keys, KitError, NodePlan, check, client_settings, create_empty_dir, node_directory, read, set_common, write_ca, write_keys,
    write_node, write_node_with, write_private, write_public, write_seal,
};
use crate::config::{CommonSettings, LimitsConfig, SealConfig};
use crate::seal::Unsealed;
use std::path::Path;
use storage_crypto::entropy::Entropy;
use storage_crypto::seal_file::{SealFile, SealFileError};
use storage_crypto::seal_key::SealKey;
use zeroize::Zeroizing;

/// Creates a kit for `nodes` from the `seal.json` in `seal`, and its `seal.key` if there is one. The kit has no bootstrap file:
/// one node is restored, and the others follow it. They get the CA and settings of the kit `like`, if given.
///
/// # Errors
/// If the directory is not empty, the plan is invalid, or the seal cannot be opened.
pub fn create_from_seal(
    directory: &Path,
    nodes: &[NodePlan],
    seal: &Path,
    like: Option<&Path>,
    entropy: &dyn Entropy,
) -> Result<(), KitError> {
    check(nodes)?;
    let seal_file = read(seal.join("seal.json"))?;
    let seal_error = |error: SealFileError| KitError::Plan(format!("the seal in {}: {error}", seal.display()));
    let file = SealFile::parse(&seal_file).map_err(seal_error)?;
    // A rekey to another kind leaves the old key file behind.
    let has_key_file = file.kind() == storage_crypto::SealKind::KeyFile && seal.join("seal.key").exists();
    let seal_text = has_key_file.then(|| read(seal.join("seal.key")).map(Zeroizing::new)).transpose()?;
    let keyring = seal_text
        .as_ref()
        .map(|text| {
            let key = SealKey::from_key_file(&String::from_utf8_lossy(text)).map_err(seal_error)?;
            file.open(&key).map_err(seal_error)
        })
        .transpose()?;
    write_nodes(directory, nodes, like)?;
    for node in nodes {
        match (&seal_text, &keyring) {
            (Some(seal_text), Some(keyring)) => {
                let cluster = file.cluster();
                let identity_key = keyring.identity();
                let keys = Keys { cluster, seal_text, identity_key, seal_file: &seal_file, entropy };
                write_keys(directory, node, &keys)?;
            }
            // The node's identity is created when it is first unsealed.
            _ => {
                let node_dir = node_directory(directory, node.id);
                write_private(&node_dir.join("seal.json"), &seal_file)?;
                write_private(&node_dir.join("data").join(crate::seal::manager::FIRST_START), b"")?;
            }
        }
    }
    Ok(())
}

/// Like [`create_from_seal`] for one node, with the settings from the backup. The seal is still missing.
pub(crate) fn create_restored<'a>(
    directory: &'a Path,
    node: &'a NodePlan,
    like: Option<&Path>,
    common: Option<&CommonSettings>,
) -> Result<KitWithoutSeal<'a>, KitError> {
    let nodes = std::slice::from_ref(node);
    check(nodes)?;
    write_nodes(directory, nodes, like)?;
    common.map_or(Ok(()), |common| set_common(&node_directory(directory, node.id), common))?;
    Ok(KitWithoutSeal { directory, node })
}

/// The new kit of a restore, before it has a seal.
pub(crate) struct KitWithoutSeal<'a> {
    directory: &'a Path,
    node: &'a NodePlan,
}

impl KitWithoutSeal<'_> {
    /// Writes the restored node's seal. `node1` gets a copy, because the manual and operators' scripts read a kit's seal there.
    pub(crate) fn finish(self, seal: &Unsealed) -> Result<(), KitError> {
        let KitWithoutSeal { directory, node } = self;
        let node_dir = node_directory(directory, node.id);
        if seal.file.kind() == storage_crypto::SealKind::KeyFile {
            write_seal(directory, node, seal)?;
        } else {
            // The restore creates the node's identity.
            write_private(&node_dir.join("seal.json"), &seal.file.to_json())?;
        }
        let first = node_directory(directory, 1);
        create_empty_dir(&first)?;
        for name in ["seal.json", "seal.key"].into_iter().filter(|name| node_dir.join(name).exists()) {
            write_private(&first.join(name), &Zeroizing::new(read(node_dir.join(name))?))?;
        }
        Ok(())
    }

    /// Writes the temporary seal of a drill's node without its key, and removes the settings that tie the node to production's
    /// machines. Its only backup location is `location`.
    ///
    /// The node has a new CA, which production does not trust. So the CA of `old_kit`, which a real restore needs, is only checked.
    pub(crate) fn finish_for_drill(self, old_kit: Option<&Path>, seal: &SealFile, location: &str) -> Result<(), KitError> {
        old_kit.map(load_issuer).transpose()?;
        let node_dir = node_directory(self.directory, self.node.id);
        let mut config = read_settings(&node_dir)?;
        config.seal = SealConfig { file: config.seal.file, key_file: config.seal.key_file, ..SealConfig::default() };
        config.backup.to = Some(location.to_owned()).filter(|location| !Path::new(location).is_file());
        config.limits = LimitsConfig::default();
        config.http.proxy_protocol_from.clear();
        config.journal.stream_directory = None;
        config.telemetry.otlp = None;
        replace(&node_dir.join("holdfast.toml"), config.to_toml().as_bytes(), 0o644)?;
        write_private(&node_dir.join("seal.json"), &seal.to_json())
    }
}

fn write_nodes(directory: &Path, nodes: &[NodePlan], like: Option<&Path>) -> Result<(), KitError> {
    match like {
        Some(old_kit) => write_from_kit(directory, nodes, old_kit)?,
        None => write_with_new_ca(directory, nodes)?,
    }
    write_public(&directory.join("client.toml"), client_settings(nodes, "token_file = \"root-token\"\n").as_bytes())
}

fn write_with_new_ca(directory: &Path, nodes: &[NodePlan]) -> Result<(), KitError> {
    create_empty_dir(directory)?;
    let authority = write_ca(directory)?;
    nodes.iter().try_for_each(|node| write_node(directory, node, &authority, &authority.as_ref().pem()))
}

fn write_from_kit(directory: &Path, nodes: &[NodePlan], old_kit: &Path) -> Result<(), KitError> {
    let (issuer, ca_pem) = load_issuer(old_kit)?;
    let old = all_settings(old_kit);
    let first = old.first().ok_or_else(|| KitError::Plan(format!("{} has no readable node settings", old_kit.display())))?;
    create_empty_dir(directory)?;
    write_public(&directory.join("ca.pem"), ca_pem.as_bytes())?;
    write_private(&directory.join("ca.key"), &Zeroizing::new(read(old_kit.join("ca.key"))?))?;
    // A replacement of the CA continues in the new kit.
    if old_kit.join(NEXT_KEY_FILE).exists() {
        write_private(&directory.join(NEXT_KEY_FILE), &Zeroizing::new(read(old_kit.join(NEXT_KEY_FILE))?))?;
    }
    let is_automatic = days_to_cover(old_kit, None)? > 0;
    for node in nodes {
        let template = old.iter().find(|config| config.member().client_address == node.client).unwrap_or(first);
        write_node_with(directory, node, &issuer, &ca_pem, &inherit(settings(node), template.clone()))?;
        // Clients may use a load balancer's name, or that of the old machine.
        let names = names_in(&node_directory(old_kit, template.node.id).join("tls/client.pem"))?;
        renew_for(directory, &[node.id], &names, Some(is_automatic))?;
        copy_certificates(old_kit, template, &node_directory(directory, node.id))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage::{Identity, RealDisk};
    use storage_crypto::entropy::OsEntropy;

    #[test]
    fn a_kit_around_a_seal_is_of_the_same_cluster_and_founds_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let old = directory.path().join("old");
        let new = directory.path().join("new");
        super::super::create(&old, &NodePlan::local(1, 7000)).unwrap();
        let plan = NodePlan { id: 7, ..NodePlan::local(1, 7000).remove(0) };
        create_from_seal(&new, &[plan], &node_directory(&old, 1), None, &OsEntropy).unwrap();
        let home = node_directory(&new, 7);
        assert_eq!(std::fs::read(home.join("seal.json")).unwrap(), std::fs::read(old.join("node1/seal.json")).unwrap());
        assert!(Identity::exists(&RealDisk, &home.join("data")).unwrap());
        assert!(!home.join("data").join(crate::bootstrap::FILE).exists());
        assert!(!new.join("root-token").exists(), "a restore makes it");
    }
}
