//! Obtains the snapshot encryption and signing keys from a seal file.

use std::path::Path;

use storage_crypto::{Key, Keyring, PublicKey, hex};

use crate::{commands::seal_copy::UnsealOptions, exit::Failure};

/// The keyring of an unsealed seal file.
pub(super) struct SnapshotKeys {
    cluster: [u8; 16],
    keyring: Keyring,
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
        self.keyring.snapshot_key(version, &self.cluster)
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
    let Some(seal_file) = seal_file else { return Ok(None) };
    let (file, keyring) = options.open(seal_file, key_file, None)?;
    Ok(Some(SnapshotKeys { cluster: file.cluster(), keyring }))
}
