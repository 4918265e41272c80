//! The encrypted values of a snapshot, kept in an unnamed file until the databases contain them. The file does not outlive the process.
//!
//! This lets a node serve while its databases are rebuilt. Once the whole snapshot has verified, lookups use this file, and the
//! materializer fills the databases from it at low priority. With less than 16 MiB of values, the node waits for the fill.
//!
//! During the fill:
//!
//! - A value is written, rewrapped, repaired or destroyed: the change takes effect in memory, and reaches the databases after the
//!   fill. With 8,192 batches queued, applying waits.
//! - A snapshot is written or installed, or the node stops or is sealed: it waits for the fill.
//! - A restored cluster has a backup location: its first snapshot waits too, so changes are not saved there yet, and health and
//!   an alert say so.
//! - The scrub runs: it checks rows that are not in a database yet in the staged file.
//! - The node crashes: the position markers are still at 0, so the next start rebuilds again.
//! - The fill fails: no marker moves, and the node stops as after any failed write.
//!
//! Until the fill ends, the values take three times their disk space, and their index takes 48 bytes of memory each.
//!
//! # Rejected alternatives
//!
//! Reading values from the snapshot itself needs no extra file, but decrypts a chunk of 1 MiB per lookup. Keeping a promoted
//! standby's databases would not help a restore, and they may hold values that the new epoch lacks.

use crate::engine::values::ValueKey;
use node_domain::ids::EnvironmentName;
use node_domain::sealed::Payload;
use proto_record::codec::{self, Kind};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use storage::materialized::MaterializedError;

/// Rows are written once this many bytes are buffered. A smaller snapshot needs no file.
const BUFFER_BYTES: usize = 4 << 20;

/// Encoded rows, with an index in memory.
pub(crate) struct StagedValues {
    directory: PathBuf,
    file: Option<File>,
    file_bytes: u64,
    /// The rows that follow those in the file.
    buffer: Vec<u8>,
    environments: Vec<EnvironmentName>,
    index: Vec<Entry>,
}

struct Entry {
    key: ValueKey,
    environment: usize,
    offset: u64,
    len: u32,
    checksum: u32,
}

impl StagedValues {
    /// The file will be created in `directory`.
    pub(crate) fn new(directory: PathBuf) -> StagedValues {
        StagedValues { directory, file: None, file_bytes: 0, buffer: Vec::new(), environments: Vec::new(), index: Vec::new() }
    }

    pub(crate) fn add(&mut self, name: EnvironmentName, key: ValueKey, payload: &Payload) -> Result<(), MaterializedError> {
        let known = self.environments.iter().rposition(|known| *known == name);
        let environment = known.unwrap_or_else(|| {
            self.environments.push(name);
            self.environments.len() - 1
        });
        let offset = self.bytes();
        codec::with_encoded(Kind::Row, payload, |row| {
            let len = u32::try_from(row.len()).expect("a snapshot's record is limited to a few mebibytes");
            self.index.push(Entry { key, environment, offset, len, checksum: crc32fast::hash(row) });
            self.buffer.extend_from_slice(row);
        });
        if self.buffer.len() < BUFFER_BYTES {
            return Ok(());
        }
        self.write_buffer().map_err(|source| self.io_error(source))
    }

    /// The size of all rows.
    pub(crate) fn bytes(&self) -> u64 {
        self.file_bytes + self.buffer.len() as u64
    }

    /// Prepares the index for [`row`](StagedValues::row).
    pub(super) fn sorted(mut self) -> StagedValues {
        self.index.sort_unstable_by_key(|entry| entry.key);
        self
    }

    pub(super) fn row(&self, environment: &EnvironmentName, key: ValueKey) -> Result<Option<Vec<u8>>, MaterializedError> {
        let found = self.index.binary_search_by_key(&key, |entry| entry.key).ok().map(|at| &self.index[at]);
        found.filter(|entry| self.environments[entry.environment] == *environment).map(|entry| self.read(entry)).transpose()
    }

    /// Every row, in the order of the file.
    pub(super) fn each_row(
        &self,
        mut visit: impl FnMut(&EnvironmentName, ValueKey, Vec<u8>) -> Result<(), MaterializedError>,
    ) -> Result<(), MaterializedError> {
        let mut entries: Vec<&Entry> = self.index.iter().collect();
        entries.sort_unstable_by_key(|entry| entry.offset);
        entries.into_iter().try_for_each(|entry| visit(&self.environments[entry.environment], entry.key, self.read(entry)?))
    }

    fn write_buffer(&mut self) -> io::Result<()> {
        let file = match self.file.take() {
            Some(file) => file,
            None => {
                storage::disk::create_private_dirs(&self.directory)?;
                tempfile::tempfile_in(&self.directory)?
            }
        };
        self.file.insert(file).write_all_at(&self.buffer, self.file_bytes)?;
        self.file_bytes = self.bytes();
        self.buffer.clear();
        Ok(())
    }

    fn read(&self, entry: &Entry) -> Result<Vec<u8>, MaterializedError> {
        let len = entry.len as usize;
        let Some(file) = self.file.as_ref().filter(|_| entry.offset < self.file_bytes) else {
            let start = (entry.offset - self.file_bytes) as usize;
            return Ok(self.buffer[start..start + len].to_vec());
        };
        let mut row = vec![0; len];
        file.read_exact_at(&mut row, entry.offset).map_err(|source| self.io_error(source))?;
        if crc32fast::hash(&row) != entry.checksum {
            let why = "its temporary copy does not match its checksum".to_owned();
            return Err(MaterializedError::Damaged { path: self.directory.clone(), why });
        }
        Ok(row)
    }

    fn io_error(&self, source: io::Error) -> MaterializedError {
        MaterializedError::Io { action: "using a temporary file in", path: self.directory.clone(), source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::SecretId;

    #[test]
    fn rows_are_found_in_the_file_and_in_the_buffer_and_damage_is_detected() {
        let directory = tempfile::tempdir().unwrap();
        let [own, other] = ["production", "development"].map(|name| EnvironmentName::parse(name).unwrap());
        let payload = |byte: u8| Payload { wrapped_key: vec![byte; 8].into(), ciphertext: vec![byte; BUFFER_BYTES / 2].into() };
        let key = |byte: u8| (SecretId(u64::from(byte)), 1);
        let mut staged = StagedValues::new(directory.path().to_owned());
        for byte in [3, 1, 5, 4, 2] {
            staged.add(own.clone(), key(byte), &payload(byte)).unwrap();
        }
        let staged = staged.sorted();
        for byte in 1..=5 {
            assert!(staged.row(&own, key(byte)).unwrap() == Some(codec::encode(Kind::Row, &payload(byte))), "row {byte}");
        }
        assert!(staged.row(&other, key(1)).unwrap().is_none() && staged.row(&own, key(6)).unwrap().is_none());
        assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 0, "a crash leaves nothing behind");

        staged.file.as_ref().unwrap().write_all_at(&[0], 100).unwrap();
        assert!(matches!(staged.row(&own, key(3)), Err(MaterializedError::Damaged { .. })));
        assert!(staged.each_row(|_, _, _| Ok(())).is_err());
    }
}
