//! One file of the audit backup.
//!
//! ```text
//! audit/CLUSTER/FIRST-LAST-EPOCH.records      "HFJC" | encrypted blob of one journal block
//! branches/CLUSTER/NODE/FIRST-LAST-EPOCH.records      the same, also bound to the node
//! ```
//! The epoch is that of the cluster that wrote the file. The blob is bound to the three numbers, so a renamed file does not open.

use storage::journal::Block;
use storage_crypto::sealed::{self, Binding, Purpose};
use storage_crypto::{Entropy, Key, hex};

const MAGIC: &[u8; 4] = b"HFJC";
const EXTENSION: &str = ".records";
/// Limits far above any file that a node writes. They bound the memory needed to read a corrupt or forged file.
pub const BYTES_MAX: u64 = 128 << 20;
pub(super) const RECORDS_MAX: u64 = 1 << 20;
/// Every file has two chain hashes, which do not compress.
pub(super) const BYTES_MIN: u64 = (MAGIC.len() + sealed::OVERHEAD_BYTES + 64) as u64;

/// A file, as its name describes it. Files sort by their first record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AuditFile {
    /// Its first record.
    pub first: u64,
    /// Its last record.
    pub last: u64,
    /// The epoch that wrote it.
    pub epoch: u32,
    /// The old node, if the file belongs to that node's branch of the history.
    pub node: Option<u64>,
    /// Its size.
    pub bytes: u64,
}

impl AuditFile {
    /// The number of its records.
    pub fn records(&self) -> u64 {
        self.last - self.first + 1
    }

    /// Its path in the store.
    pub fn path(&self, cluster: &[u8; 16]) -> String {
        format!("{}/{}", folder(cluster, self.node), self.name())
    }

    /// Its name in its folder.
    pub fn name(&self) -> String {
        format!("{:020}-{:020}-{}{EXTENSION}", self.first, self.last, self.epoch)
    }

    /// Encrypts a block, and returns the contents of the file.
    pub fn encrypt(&self, key: &Key, block: &Block, entropy: &dyn Entropy) -> Vec<u8> {
        [&MAGIC[..], &sealed::seal(key, 0, &self.binding(), &block.encode(), entropy)].concat()
    }

    /// Decrypts the block in the file.
    pub fn decrypt(&self, key: &Key, contents: &[u8]) -> Result<Block, String> {
        let blob = contents.strip_prefix(MAGIC).ok_or("it is not a copy of audit records")?;
        let plain = sealed::open_bulk(key, &self.binding(), blob).map_err(|error| error.to_string())?;
        Block::from_encoded(self.first, self.records() as u32, &plain)
    }

    /// `None` if no file of the audit backup has such a name.
    pub fn parse(name: &str, bytes: u64) -> Option<AuditFile> {
        let (first, rest) = name.strip_suffix(EXTENSION)?.split_once('-')?;
        let (last, epoch) = rest.split_once('-')?;
        let file =
            AuditFile { first: first.parse().ok()?, last: last.parse().ok()?, epoch: epoch.parse().ok()?, node: None, bytes };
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

/// The folder of a cluster's files, or of the branch of one of its nodes.
pub fn folder(cluster: &[u8; 16], node: Option<u64>) -> String {
    let cluster = hex::encode(cluster);
    node.map_or_else(|| format!("audit/{cluster}"), |node| format!("branches/{cluster}/{node}"))
}

/// Derives the key of the audit backup. The identity key never rotates, so every later seal of the cluster opens every file.
pub fn backup_key(identity_key: &Key, cluster: &[u8; 16]) -> Key {
    identity_key.derive("holdfast/v1/audit-backup", cluster)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_reads_back_and_impossible_ones_are_ignored() {
        let file = AuditFile { first: 7, last: 90, epoch: 3, node: None, bytes: 5 };
        let path = file.path(&[1; 16]);
        assert_eq!(path, "audit/01010101010101010101010101010101/00000000000000000007-00000000000000000090-3.records");
        assert_eq!(AuditFile::parse(path.rsplit('/').next().unwrap(), 5), Some(file));
        for name in ["0-1-1.records", "9-8-1.records", "1-99999999-1.records", "1-2.records", "1-2-1.records#1", "notes.txt"] {
            assert_eq!(AuditFile::parse(name, 5), None, "{name}");
        }
    }
}
