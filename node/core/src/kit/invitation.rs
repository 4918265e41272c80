//! Adds a node that has the running cluster's settings, certificate names and seal, instead of those from the day on which
//! the kit was created.

use super::names::InheritedNames;
use super::public_certificate::read_settings;
use super::{KitError, NodePlan, SealCopies, node_directory, read, set_common, write_added_node, write_seal, write_setup_code};
use crate::backups::SettingsExport;
use crate::certificates::{ClusterNames, NodeGroup};
use crate::seal::Unsealed;
use serde::Deserialize;
use std::path::Path;
use storage_crypto::{SealKind, hex};

/// The response of `Cluster.ExportSettings`. Releases up to 0.5.0 send only the settings.
#[derive(Deserialize)]
struct Invitation {
    #[serde(flatten)]
    export: SettingsExport,
    certificate_names: Option<ClusterNames>,
    /// The CLI adds it for a standby.
    group: Option<NodeGroup>,
}

/// Adds a node using `export`, a file with the response of `Cluster.ExportSettings`. Returns notes for the operator.
///
/// # Errors
/// If the kit is incomplete or another cluster's, or its keys are too old for the node to join.
pub fn add_invited_node(kit: &Path, node: &NodePlan, export: &Path) -> Result<Vec<String>, KitError> {
    let Invitation { export, certificate_names, group } = serde_json::from_slice(&read(export.to_owned())?)
        .map_err(|_| KitError::Plan("cannot read the cluster's settings: use the release that the cluster runs".into()))?;
    let id = node.id;
    let mut notes = Vec::new();
    let seal = usable_seal(kit, &export, &mut notes)?;
    let saved: Option<crate::backups::SavedSettings> = seal.as_ref().and_then(|seal| export.record.settings(&seal.keyring));
    // An earlier seal may still decrypt the settings, but would let the node start without the shares, the passphrase or the KMS.
    let seal = seal.filter(|_| export.seal_kind == SealKind::KeyFile);
    if export.seal_kind != SealKind::KeyFile {
        notes.push(
            "gets no key, because the cluster's seal is not a key file: once it runs, use `holdfast operator adopt` with --setup-code".into(),
        );
    }
    if saved.is_none() && !export.withheld.is_empty() {
        let withheld = export.withheld.join(", ");
        notes.push(format!("did not get the cluster's {withheld}, which may hold a credential: set that on its machine"));
    }
    let health = saved.as_ref().and_then(|saved| saved.endpoints.get("listen.health").cloned());
    let common = saved.map_or(export.plain, |saved| saved.common);
    let node_dir = node_directory(kit, id);
    let names = InheritedNames::find(kit, node, group.unwrap_or(NodeGroup::Primary), certificate_names);
    write_added_node(kit, node, &names)?;
    if !names.omitted.is_empty() {
        let omitted = Vec::from_iter(names.omitted).join(", ");
        notes.push(format!(
            "gets no certificate for {omitted}, which the members do not share: see `holdfastd kit --renew --name`"
        ));
    }
    let from_kit = read_settings(&node_dir)?;
    let health = health.filter(|_| from_kit.listen.health.is_none());
    notes.extend(health.map(|address| format!("gets listen.health only from --set; the leader has {address}")));
    let changed = from_kit.common().differences(&common);
    if !changed.is_empty() {
        notes.push(format!("starts from the running cluster's {}; the kit has other values", changed.join(", ")));
    }
    set_common(&node_dir, &common)?;
    notes.extend(common.files().map(|(name, path)| format!("needs {name} on its machine; the leader has it in {path}")));
    seal.map_or_else(|| write_setup_code(kit, node), |seal| write_seal(kit, node, &seal))?;
    Ok(notes.iter().map(|note| format!("Node {id} {note}.")).collect())
}

/// Returns the current seal if the kit has its key. Otherwise returns an earlier seal with which the node can still join; the
/// node then receives the current one.
fn usable_seal(kit: &Path, export: &SettingsExport, notes: &mut Vec<String>) -> Result<Option<Unsealed>, KitError> {
    let copies = SealCopies::read(kit);
    if copies.files.first().is_some_and(|file| hex::encode(&file.cluster()) != export.record.cluster) {
        return Err(KitError::Plan("the kit belongs to another cluster: name this cluster's kit".into()));
    }
    let open = |file: &_| copies.open_key_file_seal(file);
    if let Some(current) = copies.keys.iter().find_map(|key| open(&export.record.seal_file(key)?)) {
        return Ok(Some(current));
    }
    let can_join = |seal: &Unsealed| seal.keyring.versions().any(|version| export.root_versions.contains(&version));
    let earlier = copies.files.iter().filter_map(open).find(can_join);
    if export.seal_kind == SealKind::KeyFile && !copies.keys.is_empty() {
        let advice = format!("the kit lacks the current seal key. Copy a running node's seal.key to {}", kit.display());
        if earlier.is_none() {
            return Err(KitError::Plan(format!("the node could not join, because {advice}")));
        }
        notes.push(format!("starts with an earlier seal, because {advice}, or a restore may fail"));
    }
    Ok(earlier)
}
