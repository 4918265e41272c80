//! The keys of snapshots, out of a seal file and what opens it.

use std::path::Path;

use storage_crypto::{Key, Keyring, PublicKey, hex};

use crate::{commands::seal_copy::UnsealOptions, exit::Failure};

/// An opened seal.
pub(super) struct SnapshotKeys {
    cluster: [u8; 16],
    keyring: Keyring,
}

impl SnapshotKeys {
    /// The cluster, as entries of a set name it.
    pub(super) fn cluster(&self) -> String {
        hex::encode(&self.cluster)
    }

    pub(super) fn identity(&self) -> &Key {
        self.keyring.identity()
    }

    pub(super) fn key(&self, version: u32) -> Option<Key> {
        self.keyring.snapshot_key(version, &self.cluster)
    }

    /// Whose signature snapshots of this cluster bear.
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
    let Some(seal_file) = seal_file else { return Ok(None) };
    let (file, keyring) = options.open(seal_file, key_file, None)?;
    Ok(Some(SnapshotKeys { cluster: file.cluster(), keyring }))
}
