//! Spills the encrypted values of increments and log entries to disk, with an index in memory.

use crate::engine::values::ValueKey;
use node_domain::Event;
use node_domain::ids::EnvironmentName;
use node_domain::keys::KeysEvent;
use node_domain::sealed::Payload;
use proto_record::codec::{self, Kind};
use std::collections::HashMap;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::os::unix::fs::FileExt;

/// Values in a temporary file, which is deleted on drop.
pub(super) struct SpillFile {
    file: BufWriter<File>,
    bytes: u64,
    index: HashMap<ValueKey, IndexEntry>,
}

struct IndexEntry {
    environment: EnvironmentName,
    offset: u64,
    len: usize,
}

impl SpillFile {
    pub(super) fn new() -> io::Result<SpillFile> {
        Ok(SpillFile { file: BufWriter::new(tempfile::tempfile()?), bytes: 0, index: HashMap::new() })
    }

    /// Stores an event's values. A later payload of the same version replaces an earlier one.
    pub(super) fn add_event(&mut self, event: &Event) -> io::Result<()> {
        match event {
            Event::SecretVersionAdded { environment, secret, version, sealed, .. } => {
                sealed.payload.as_ref().map_or(Ok(()), |payload| self.add(environment, (*secret, *version), payload))
            }
            Event::Keys(KeysEvent::Rewrapped { environment, items }) => items.iter().try_for_each(|item| {
                let payload = item.sealed.payload.as_ref();
                payload.map_or(Ok(()), |payload| self.add(environment, (item.secret, item.version), payload))
            }),
            _ => Ok(()),
        }
    }

    fn add(&mut self, environment: &EnvironmentName, key: ValueKey, payload: &Payload) -> io::Result<()> {
        let bytes = codec::encode(Kind::Row, payload);
        self.file.write_all(&bytes)?;
        let entry = IndexEntry { environment: environment.clone(), offset: self.bytes, len: bytes.len() };
        self.index.insert(key, entry);
        self.bytes += bytes.len() as u64;
        Ok(())
    }

    pub(super) fn contains(&self, key: ValueKey) -> bool {
        self.index.contains_key(&key)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.index.is_empty()
    }

    /// Visits every value, in arbitrary order.
    pub(super) fn for_each(
        &mut self,
        mut visit: impl FnMut(&EnvironmentName, ValueKey, Payload) -> io::Result<()>,
    ) -> io::Result<()> {
        self.file.flush()?;
        for (key, entry) in &self.index {
            let mut bytes = vec![0; entry.len];
            self.file.get_ref().read_exact_at(&mut bytes, entry.offset)?;
            visit(&entry.environment, *key, codec::decode(Kind::Row, &bytes)?)?;
        }
        Ok(())
    }
}
