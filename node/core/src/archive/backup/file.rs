//! One file of the audit backup.
//!
//! ```text
//! audit/CLUSTER/FIRST-LAST-EPOCH.records      "HFJC" | encrypted blob of one journal block
//! branches/CLUSTER/NODE/FIRST-LAST-EPOCH.records      the same, also bound to the node
//! ```
//! The epoch is that of the cluster that wrote the file. The blob is bound to the three numbers, so a renamed file does not open.

use crate::archive::Archive;
use node_domain::ids::ClusterId;
use storage::journal::Block;
use storage_backup::{Store, StoreError};
use storage_crypto::key::Key;
use storage_crypto::sealed::{self, Binding, Purpose};
use storage_crypto::{Entropy, hex};

const MAGIC: &[u8; 4] = b"HFJC";
const EXTENSION: &str = ".records";
/// No file that a node writes comes near these. They bound the memory that a foreign file can ask for.
const BYTES_MAX: u64 = 128 << 20;
const RECORDS_MAX: u64 = 1 << 20;

/// A file, as its name describes it. Files sort by their first record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CopyFile {
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) epoch: u32,
    /// The old node whose branch it belongs to.
    pub(super) node: Option<u64>,
    pub(super) bytes: u64,
}

impl CopyFile {
    pub(super) fn records(&self) -> u64 {
        self.last - self.first + 1
    }

    pub(super) fn path(&self, cluster: &ClusterId) -> String {
        format!("{}/{}", folder(cluster, self.node), self.name())
    }

    pub(super) fn name(&self) -> String {
        format!("{:020}-{:020}-{}{EXTENSION}", self.first, self.last, self.epoch)
    }

    pub(super) fn encrypt(&self, key: &Key, block: &Block, entropy: &dyn Entropy) -> Vec<u8> {
        [&MAGIC[..], &sealed::seal(key, 0, &self.binding(), &block.encode(), entropy)].concat()
    }

    pub(super) fn decrypt(&self, key: &Key, contents: &[u8]) -> Result<Block, String> {
        let blob = contents.strip_prefix(MAGIC).ok_or("it is not a copy of audit records")?;
        let plain = sealed::open_bulk(key, &self.binding(), blob).map_err(|error| error.to_string())?;
        Block::from_encoded(self.first, self.records() as u32, &plain)
    }

    pub(super) fn parse(name: &str, bytes: u64) -> Option<CopyFile> {
        let (first, rest) = name.strip_suffix(EXTENSION)?.split_once('-')?;
        let (last, epoch) = rest.split_once('-')?;
        let file =
            CopyFile { first: first.parse().ok()?, last: last.parse().ok()?, epoch: epoch.parse().ok()?, node: None, bytes };
        let is_possible = file.first > 0 && file.last < u64::MAX && file.last.checked_sub(file.first)? < RECORDS_MAX;
        is_possible.then_some(file)
    }

    fn binding(&self) -> Binding {
        let binding = Binding::new(Purpose::JournalBlock).bytes(MAGIC).u64(self.first).u64(self.last).u64(self.epoch.into());
        match self.node {
            Some(node) => binding.u64(node),
            None => binding,
        }
    }
}

/// The files of one cluster, sorted.
pub(crate) async fn list(store: &Store, cluster: &ClusterId) -> Result<Vec<CopyFile>, StoreError> {
    list_of(store, cluster, None).await
}

/// The same for the branch of a node.
pub(super) async fn list_of(store: &Store, cluster: &ClusterId, node: Option<u64>) -> Result<Vec<CopyFile>, StoreError> {
    let objects = store.list_folder(Some(&folder(cluster, node))).await?;
    let mut files: Vec<_> =
        objects.iter().filter_map(|(name, bytes)| Some(CopyFile { node, ..CopyFile::parse(name, *bytes)? })).collect();
    files.sort_unstable();
    Ok(files)
}

fn folder(cluster: &ClusterId, node: Option<u64>) -> String {
    let cluster = hex::encode(cluster);
    node.map_or_else(|| format!("audit/{cluster}"), |node| format!("branches/{cluster}/{node}"))
}

impl Archive {
    /// Encrypts a block that is not empty, and writes it to the store.
    pub(super) async fn write_copy(&self, store: &Store, epoch: u32, block: Block) -> Result<CopyFile, String> {
        self.engine.check_live().map_err(|why| why.to_string())?;
        let file = CopyFile { first: block.first_seq, last: block.next_seq() - 1, epoch, node: None, bytes: 0 };
        let (key, sealing) = (self.copy_key(), self.engine.sealing.clone());
        let encrypt = move || file.encrypt(&key, &block, sealing.entropy());
        let contents = raft::offload(encrypt).await.map_err(|error| error.to_string())?;
        let bytes = contents.len() as u64;
        store.write_object(&file.path(&self.engine.sealing.cluster()), contents).await.map_err(|error| error.to_string())?;
        Ok(CopyFile { bytes, ..file })
    }

    /// Reads a file. A member of this cluster wrote its records, but they may be those of another epoch.
    pub(super) async fn read_copy(&self, store: &Store, file: CopyFile) -> Result<Block, String> {
        read(store, &self.engine.sealing.cluster(), self.copy_key(), file).await
    }

    pub(super) fn copy_key(&self) -> Key {
        copy_key(&self.identity_key, &self.engine.sealing.cluster())
    }
}

/// As [`Archive::read_copy`], without a running node.
pub(crate) async fn read(store: &Store, cluster: &ClusterId, key: Key, file: CopyFile) -> Result<Block, String> {
    let path = file.path(cluster);
    let damaged = |why: &str| format!("{path} in {} was changed or damaged: {why}", store.place());
    if file.bytes > BYTES_MAX {
        return Err(damaged("it is too large"));
    }
    let contents = store.read_object(&path).await.map_err(|error| error.to_string())?;
    let decrypt = move || file.decrypt(&key, &contents);
    raft::offload(decrypt).await.map_err(|error| error.to_string())?.map_err(|why: String| damaged(&why))
}

/// The identity key never rotates, so every later seal of the cluster opens every copy.
pub(crate) fn copy_key(identity_key: &Key, cluster: &ClusterId) -> Key {
    identity_key.derive("holdfast/v1/audit-backup", cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_reads_back_and_impossible_ones_are_ignored() {
        let file = CopyFile { first: 7, last: 90, epoch: 3, node: None, bytes: 5 };
        let path = file.path(&[1; 16]);
        assert_eq!(path, "audit/01010101010101010101010101010101/00000000000000000007-00000000000000000090-3.records");
        assert_eq!(CopyFile::parse(path.rsplit('/').next().unwrap(), 5), Some(file));
        for name in ["0-1-1.records", "9-8-1.records", "1-99999999-1.records", "1-2.records", "1-2-1.records#1", "notes.txt"] {
            assert_eq!(CopyFile::parse(name, 5), None, "{name}");
        }
    }
}
