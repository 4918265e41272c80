//! Obtains the snapshot encryption and signing keys from a seal file.

use std::path::Path;

use serde_json::Value;
use storage_backup::{RecordName, Store};
use storage_crypto::{Key, Keyring, PublicKey, SealFile, SealKey, hex};

use super::store_failure;
use crate::{
    commands::{
        drill::dry_run::{DryRun, dry_run},
        seal_copy::UnsealOptions,
    },
    exit::Failure,
    settings::Session,
};

/// The keyring of an unsealed seal file.
pub(super) struct SnapshotKeys {
    cluster: [u8; 16],
    seal_file: SealFile,
    seal_key: SealKey,
    keyring: Keyring,
    /// The keyrings of the seal files in the backup that the same key opens.
    saved_keyrings: Vec<Keyring>,
    /// The newest generation among these seal files.
    generation: u64,
}

/// What the location's saved seal files mean for a restore with the given key.
#[derive(Default)]
pub(super) struct SavedSeals {
    /// Why a restore would refuse the key.
    pub(super) problem: Option<String>,
    /// Why a restore would lack the cluster's settings.
    pub(super) warning: Option<String>,
}

impl SnapshotKeys {
    /// The cluster id in hex, as in manifest entries.
    pub(super) fn cluster(&self) -> String {
        hex::encode(&self.cluster)
    }

    pub(super) fn identity(&self) -> &Key {
        self.keyring.identity()
    }

    pub(super) fn key(&self, version: u32) -> Option<Key> {
        std::iter::once(&self.keyring)
            .chain(&self.saved_keyrings)
            .find_map(|keyring| keyring.snapshot_key(version, &self.cluster))
    }

    /// Adds the root keys of the seal files that the cluster has saved in the location, as a restore does.
    pub(super) async fn add_saved_seals(&mut self, store: &Store) -> Result<SavedSeals, Failure> {
        let mut names = RecordName::list(store).await.map_err(store_failure)?;
        names.retain(|name| name.cluster == self.cluster());
        // A store that allows no deletion keeps many records of each seal.
        names.dedup_by_key(|name| name.generation);
        let mut found = SavedSeals::default();
        for (index, name) in names.iter().enumerate() {
            let record = name.read(store).await;
            let file = record.as_ref().ok().and_then(|record| record.seal_file(self.seal_key.key()));
            if let Some(file) = file
                && let Ok(keyring) = file.open(&self.seal_key)
            {
                self.generation = self.generation.max(file.generation());
                self.saved_keyrings.push(keyring);
            }
            if index == 0 {
                let mut keyrings = std::iter::once(&self.keyring).chain(&self.saved_keyrings);
                let has_settings = record.is_ok_and(|record| keyrings.any(|keyring| record.settings::<Value>(keyring).is_some()));
                let warning = || format!("{} cannot be read, so a restore would lack the cluster's settings", name.path());
                found.warning = (!has_settings).then(warning);
            }
        }
        if let Some(newest) = names.first().filter(|newest| newest.generation > self.generation) {
            let path = newest.path();
            found.problem =
                Some(format!("the given key does not open the newest seal, {path}: it is retired, or that file is damaged"));
            found.warning = None;
        }
        Ok(found)
    }

    /// Runs the restore with this seal, without writing a node.
    pub(super) async fn dry_run(&self, location: &str, epoch: Option<u32>) -> DryRun {
        dry_run(location, epoch, &self.seal_file, &self.seal_key).await
    }

    /// The public key that verifies this cluster's snapshots.
    pub(super) fn signer(&self) -> PublicKey {
        self.keyring.snapshot_signer(&self.cluster).public()
    }
}

/// Opens the seal file, if one is named.
pub(super) fn open(
    seal_file: Option<&Path>,
    key_file: Option<&Path>,
    options: &UnsealOptions,
) -> Result<Option<SnapshotKeys>, Failure> {
    seal_file.map(|seal_file| unseal(seal_file, key_file, options)).transpose()
}

/// Opens the newest seal that has its key file beside it, if the profile in use is that of a kit.
pub(super) fn open_kit(session: &Session) -> Option<SnapshotKeys> {
    let profile = std::path::absolute(session.profile_file()?).ok()?;
    let nodes = std::fs::read_dir(profile.parent()?).ok()?.flatten();
    let nodes = nodes.filter(|entry| entry.file_name().to_string_lossy().starts_with("node")).map(|entry| entry.path());
    let open = |node: std::path::PathBuf| {
        let key_file = Some(node.join("seal.key")).filter(|file| file.is_file())?;
        unseal(&node.join("seal.json"), Some(&key_file), &UnsealOptions::default()).ok()
    };
    nodes.filter_map(open).max_by_key(|keys| keys.generation)
}

fn unseal(seal_file: &Path, key_file: Option<&Path>, options: &UnsealOptions) -> Result<SnapshotKeys, Failure> {
    let (file, seal_key, keyring) = options.open(seal_file, key_file)?;
    let generation = file.generation();
    Ok(SnapshotKeys { cluster: file.cluster(), seal_file: file, seal_key, keyring, saved_keyrings: Vec::new(), generation })
}
