//! The layout of rows in sled: the key is hashed and the value encrypted, so only the table is readable.
//!
//! ```text
//! sled key    table u8 | keyed BLAKE3 of the row's key, first 16 bytes        table = first byte of the row's key
//! sled value  sealed( key length u32 | key | value ), bound to cluster, node, database and sled key
//! 0xFE        format u32, in the clear
//! 0xFF        sealed( marker u64 )
//! ```
//! Reserved keys have one byte and row keys have seventeen, so they cannot collide.

use storage_crypto::{Binding, Entropy, Key, OpenError, Purpose, sealed};

use crate::segment::Owner;

pub(crate) const FORMAT_KEY: [u8; 1] = [0xFE];
pub(crate) const MARKER_KEY: [u8; 1] = [0xFF];
pub(crate) const FORMAT: u32 = 1;

const HASH_BYTES: usize = 16;
const KEY_BYTES: usize = 1 + HASH_BYTES;
const KEY_CONTEXT: &str = "holdfast/v1/materialized keys";
const ROW_CONTEXT: &str = "holdfast/v1/materialized rows";

/// The key under which sled stores a row.
pub(crate) type SledKey = [u8; KEY_BYTES];

/// The cryptographic keys of one database, and the identity that its rows are bound to.
pub(crate) struct Keyspace {
    hash_key: Key,
    row_key: Key,
    owner: Owner,
    name: String,
}

impl Keyspace {
    pub(crate) fn new(key: &Key, owner: Owner, name: &str) -> Keyspace {
        let hash_key = key.derive(KEY_CONTEXT, name.as_bytes());
        let row_key = key.derive(ROW_CONTEXT, name.as_bytes());
        Keyspace { hash_key, row_key, owner, name: name.to_owned() }
    }

    /// Derives a row's sled key. The first byte is the table and stays in the clear; an empty key is in table 0.
    pub(crate) fn sled_key(&self, key: &[u8]) -> SledKey {
        let mut sled_key = [0; KEY_BYTES];
        sled_key[0] = key.first().copied().unwrap_or(0);
        sled_key[1..].copy_from_slice(&self.hash_key.keyed_hash(key)[..HASH_BYTES]);
        sled_key
    }

    pub(crate) fn seal_row(&self, sled_key: &[u8], key: &[u8], value: &[u8], entropy: &dyn Entropy) -> Vec<u8> {
        let mut blob = Vec::new();
        self.seal_row_into(sled_key, key, value, entropy, &mut blob);
        blob
    }

    /// Encrypts a row and appends it to `blob`.
    pub(crate) fn seal_row_into(&self, sled_key: &[u8], key: &[u8], value: &[u8], entropy: &dyn Entropy, blob: &mut Vec<u8>) {
        let mut row = Vec::with_capacity(4 + key.len() + value.len());
        row.extend_from_slice(&u32::try_from(key.len()).expect("keys are names, far below 4 GiB").to_be_bytes());
        row.extend_from_slice(key);
        row.extend_from_slice(value);
        sealed::seal_into(&self.row_key, 1, &self.binding(sled_key), &row, entropy, blob);
    }

    /// Decrypts the row stored under `sled_key` into its key and value.
    pub(crate) fn open_row(&self, sled_key: &[u8], blob: &[u8]) -> Result<(Vec<u8>, Vec<u8>), OpenError> {
        let mut key = sealed::open_bulk(&self.row_key, &self.binding(sled_key), blob)?;
        let (len, _) = key.split_first_chunk().ok_or(OpenError::DamagedOrMoved)?;
        let len = u32::from_be_bytes(*len) as usize;
        if key.len() < 4 + len {
            return Err(OpenError::DamagedOrMoved);
        }
        let value = key.split_off(4 + len);
        key.drain(..4);
        Ok((key, value))
    }

    pub(crate) fn seal_marker(&self, marker: u64, entropy: &dyn Entropy) -> Vec<u8> {
        sealed::seal(&self.row_key, 1, &self.binding(&MARKER_KEY), &marker.to_be_bytes(), entropy)
    }

    pub(crate) fn open_marker(&self, blob: &[u8]) -> Result<u64, OpenError> {
        let bytes = sealed::open_bulk(&self.row_key, &self.binding(&MARKER_KEY), blob)?;
        bytes.try_into().map(u64::from_be_bytes).map_err(|_| OpenError::DamagedOrMoved)
    }

    /// Whether a sled key is a row's, and not a reserved one.
    pub(crate) fn is_row(sled_key: &[u8]) -> bool {
        sled_key.len() == KEY_BYTES
    }

    fn binding(&self, sled_key: &[u8]) -> Binding {
        Binding::new(Purpose::Row).bytes(&self.owner.cluster).u64(self.owner.node).bytes(self.name.as_bytes()).bytes(sled_key)
    }
}

#[cfg(test)]
mod tests {
    use storage_crypto::SeededEntropy;

    use super::*;

    fn keyspace(name: &str) -> Keyspace {
        Keyspace::new(&Key::from_bytes([1; 32]), Owner { cluster: [2; 16], node: 3 }, name)
    }

    #[test]
    fn a_row_opens_in_its_place_in_its_database_only() {
        let rows = keyspace("system");
        let entropy = SeededEntropy::new(1);
        let place = rows.sled_key(b"\x01db/password");
        let blob = rows.seal_row(&place, b"\x01db/password", b"value", &entropy);
        assert_eq!(rows.open_row(&place, &blob).unwrap(), (b"\x01db/password".to_vec(), b"value".to_vec()));
        assert!(rows.open_row(&rows.sled_key(b"\x01db/other"), &blob).is_err());
        assert!(keyspace("other").open_row(&place, &blob).is_err());
        assert_ne!(place, keyspace("other").sled_key(b"\x01db/password"));
    }

    #[test]
    fn nothing_readable_is_left_of_a_key_but_its_table() {
        let rows = keyspace("system");
        let place = rows.sled_key(b"\x07production");
        assert_eq!(place[0], 7);
        assert!(!place[1..].windows(4).any(|window| b"production".windows(4).any(|part| part == window)));
    }
}
