//! Cubbyholes: what the holder of a token keeps under it. Nobody else reads it, and it goes with the token.

use super::table::{Table, row};
use crate::ids::{Accessor, SecretPath, Stamp};
use crate::record::Digest;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One value in the cubbyhole of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CubbyholeEntry {
    /// Whose.
    pub token: Accessor,
    /// Under which path.
    pub path: SecretPath,
    /// The value, sealed; empty in a journal leaf.
    pub payload: Bytes,
    /// BLAKE3 of the sealed value.
    pub digest: [u8; 32],
    /// When it was written.
    pub written: Stamp,
}

/// All cubbyholes.
#[derive(Clone, Debug)]
pub(super) struct Cubbyholes {
    entries: Table<(Accessor, String), CubbyholeEntry>,
    /// Invariant: the sum of all payloads in `kept`.
    bytes: usize,
}

impl Default for Cubbyholes {
    fn default() -> Cubbyholes {
        Cubbyholes { entries: Table::new(row::CUBBYHOLE), bytes: 0 }
    }
}

impl Cubbyholes {
    pub(super) fn find(&self, token: Accessor, path: &SecretPath) -> Option<&CubbyholeEntry> {
        self.entries.find(&key(token, path)).map(|entry| &**entry)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<CubbyholeEntry>> {
        self.entries.values()
    }

    /// What the holder of this token keeps, by path.
    pub(super) fn list(&self, token: Accessor) -> impl Iterator<Item = &CubbyholeEntry> {
        let entries = self.entries.values_from(&(token, String::new())).map(|entry| &**entry);
        entries.take_while(move |entry| entry.token == token)
    }

    /// Values, and their bytes.
    pub(super) fn counts(&self) -> (usize, usize) {
        (self.entries.len(), self.bytes)
    }

    pub(super) fn write(&mut self, entry: CubbyholeEntry, digest: &mut Digest) {
        let key = key(entry.token, &entry.path);
        self.bytes -= self.entries.find(&key).map_or(0, |before| before.payload.len());
        self.bytes += entry.payload.len();
        self.entries.put(key, entry, digest);
    }

    pub(super) fn delete(&mut self, token: Accessor, path: &SecretPath, digest: &mut Digest) -> Result<(), &'static str> {
        let removed = self.entries.remove(&key(token, path), digest)?;
        self.bytes -= removed.payload.len();
        Ok(())
    }

    /// Takes away all that the holder of this token keeps.
    pub(super) fn clear(&mut self, token: Accessor, digest: &mut Digest) -> Result<(), &'static str> {
        if self.entries.len() == 0 {
            return Ok(());
        }
        let paths: Vec<SecretPath> = self.list(token).map(|entry| entry.path.clone()).collect();
        paths.iter().try_for_each(|path| self.delete(token, path, digest))
    }

    /// Takes in a row that the digest knows already.
    pub(super) fn load_row(&mut self, entry: Arc<CubbyholeEntry>) {
        self.bytes += entry.payload.len();
        self.entries.load_row(key(entry.token, &entry.path), entry);
    }

    pub(super) fn add_rows(&self, digest: &mut Digest) {
        self.entries.add_rows(digest);
    }
}

fn key(token: Accessor, path: &SecretPath) -> (Accessor, String) {
    (token, path.to_string())
}
