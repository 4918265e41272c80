//! A kit for new nodes of a cluster that is restored: new certificates and the old seal, and optionally the old CA and settings.

use super::ca::NEXT;
use super::issue::{days_to_cover, issuer_of, names_in, renew_for};
use super::node_config::settings;
use super::public_certificate::carry_over;
use super::shared_settings::{alike, all_settings};
use super::{
    Keys, KitError, NodePlan, check, client_settings, give_seal, lay_out, lay_out_with, make_directory, node_directory, read,
    seal_node, take_common, write_authority, write_private, write_public,
};
use crate::config::CommonSettings;
use crate::seal::Unsealed;
use std::path::Path;
use storage_crypto::entropy::Entropy;
use storage_crypto::seal_file::{SealFile, SealFileError};
use storage_crypto::seal_key::SealKey;
use zeroize::Zeroizing;

/// Lays out `directory` for `nodes` around the `seal.json` in `seal`, and the `seal.key` beside it where there is one. Nothing in it founds
/// a cluster: one of the nodes is restored, the others follow it. They get the CA and the settings of the kit `like`, if one is given.
///
/// # Errors
/// When the directory is not empty, the plan does not make sense, or the seal does not open.
pub fn create_around(
    directory: &Path,
    nodes: &[NodePlan],
    seal: &Path,
    like: Option<&Path>,
    entropy: &dyn Entropy,
) -> Result<(), KitError> {
    check(nodes)?;
    let seal_file = read(seal.join("seal.json"))?;
    let unusable = |error: SealFileError| KitError::Plan(format!("the seal in {}: {error}", seal.display()));
    let file = SealFile::parse(&seal_file).map_err(unusable)?;
    // A rekey to another kind leaves the old key file behind.
    let has_key_file = file.kind() == storage_crypto::SealKind::KeyFile && seal.join("seal.key").exists();
    let seal_text = has_key_file.then(|| read(seal.join("seal.key")).map(Zeroizing::new)).transpose()?;
    let ring = seal_text
        .as_ref()
        .map(|text| {
            let key = SealKey::from_key_file(&String::from_utf8_lossy(text)).map_err(unusable)?;
            file.open(&key).map_err(unusable)
        })
        .transpose()?;
    lay_out_all(directory, nodes, like)?;
    for node in nodes {
        match (&seal_text, &ring) {
            (Some(seal_text), Some(ring)) => {
                let (cluster, identity_key) = (file.cluster(), ring.identity());
                let keys = Keys { cluster, seal_text, identity_key, seal_file: &seal_file, entropy };
                seal_node(directory, node, &keys)?;
            }
            // Its identity is made when somebody shows shares or the passphrase.
            _ => {
                let home = node_directory(directory, node.id);
                write_private(&home.join("seal.json"), &seal_file)?;
                write_private(&home.join("data").join(crate::seal::manager::FIRST_START), b"")?;
            }
        }
    }
    Ok(())
}

/// The same for one node, with a seal that is open and the settings from the backup.
pub(crate) fn create_restored(
    directory: &Path,
    node: &NodePlan,
    like: Option<&Path>,
    seal: &Unsealed,
    common: Option<&CommonSettings>,
) -> Result<(), KitError> {
    let (nodes, home) = (std::slice::from_ref(node), node_directory(directory, node.id));
    check(nodes)?;
    lay_out_all(directory, nodes, like)?;
    common.map_or(Ok(()), |common| take_common(&home, common))?;
    if seal.file.kind() == storage_crypto::SealKind::KeyFile {
        return give_seal(directory, node, seal);
    }
    // The restore creates the node's identity.
    write_private(&home.join("seal.json"), &seal.file.to_json())
}

fn lay_out_all(directory: &Path, nodes: &[NodePlan], like: Option<&Path>) -> Result<(), KitError> {
    match like {
        Some(earlier) => lay_out_like(directory, nodes, earlier)?,
        None => lay_out_new(directory, nodes)?,
    }
    write_public(&directory.join("client.toml"), client_settings(nodes, "token_file = \"root-token\"\n").as_bytes())
}

fn lay_out_new(directory: &Path, nodes: &[NodePlan]) -> Result<(), KitError> {
    make_directory(directory)?;
    let authority = write_authority(directory)?;
    nodes.iter().try_for_each(|node| lay_out(directory, node, &authority, &authority.as_ref().pem()))
}

fn lay_out_like(directory: &Path, nodes: &[NodePlan], earlier: &Path) -> Result<(), KitError> {
    let ((issuer, ca_pem), old) = (issuer_of(earlier)?, all_settings(earlier));
    let first = old.first().ok_or_else(|| KitError::Plan(format!("{} has no readable node settings", earlier.display())))?;
    make_directory(directory)?;
    write_public(&directory.join("ca.pem"), ca_pem.as_bytes())?;
    write_private(&directory.join("ca.key"), &Zeroizing::new(read(earlier.join("ca.key"))?))?;
    // A replacement of the CA continues in the new kit.
    if earlier.join(NEXT).exists() {
        write_private(&directory.join(NEXT), &Zeroizing::new(read(earlier.join(NEXT))?))?;
    }
    let is_automatic = days_to_cover(earlier, None)? > 0;
    for node in nodes {
        let model = old.iter().find(|config| config.member().client_address == node.client).unwrap_or(first);
        lay_out_with(directory, node, &issuer, &ca_pem, &alike(settings(node), model.clone()))?;
        // Clients may use a load balancer's name, or that of the old machine.
        let names = names_in(&node_directory(earlier, model.node.id).join("tls/client.pem"))?;
        renew_for(directory, &[node.id], &names, Some(is_automatic))?;
        carry_over(earlier, model, &node_directory(directory, node.id))?;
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
        let (old, new) = (directory.path().join("old"), directory.path().join("new"));
        super::super::create(&old, &NodePlan::local(1, 7000)).unwrap();
        let plan = NodePlan { id: 7, ..NodePlan::local(1, 7000).remove(0) };
        create_around(&new, &[plan], &node_directory(&old, 1), None, &OsEntropy).unwrap();
        let home = node_directory(&new, 7);
        assert_eq!(std::fs::read(home.join("seal.json")).unwrap(), std::fs::read(old.join("node1/seal.json")).unwrap());
        assert!(Identity::exists(&RealDisk, &home.join("data")).unwrap());
        assert!(!home.join("data").join(crate::bootstrap::FILE).exists());
        assert!(!new.join("root-token").exists(), "a restore makes it");
    }
}
