//! Lists, reads and writes the files of the audit backup.
//!
//! A file is `"HFJC"` and one encrypted journal block. Its name has the first and last record and the epoch.

use crate::archive::Archive;
use node_domain::ids::ClusterId;
use storage::journal::Block;
use storage_backup::audit::{BYTES_MAX, folder};
use storage_backup::{Store, StoreError};
use storage_crypto::key::Key;

pub(crate) use storage_backup::audit::{AuditFile, backup_key};

/// The files of one cluster, sorted, without those of an abandoned history.
pub(crate) async fn list(store: &Store, cluster: &ClusterId) -> Result<Vec<AuditFile>, StoreError> {
    store.audit_files(cluster).await
}

/// Lists the files of a node's branch, or else the cluster's, sorted and including abandoned ones.
pub(super) async fn list_branch(store: &Store, cluster: &ClusterId, node: Option<u64>) -> Result<Vec<AuditFile>, StoreError> {
    let objects = store.list_folder(Some(&folder(cluster, node))).await?;
    let mut files: Vec<_> =
        objects.iter().filter_map(|(name, bytes)| Some(AuditFile { node, ..AuditFile::parse(name, *bytes)? })).collect();
    files.sort_unstable();
    Ok(files)
}

impl Archive {
    /// Encrypts a block that is not empty, and writes it to the store.
    pub(super) async fn write_copy(&self, store: &Store, epoch: u32, block: Block) -> Result<AuditFile, String> {
        self.engine.check_live().map_err(|why| why.to_string())?;
        let file = AuditFile { first: block.first_seq, last: block.next_seq() - 1, epoch, node: None, bytes: 0 };
        if let Some(stored) = self.stored_copy(store, file, &block).await {
            return Ok(stored);
        }
        let key = self.copy_key();
        let barrier = self.engine.barrier.clone();
        let encrypt = move || file.encrypt(&key, &block, barrier.entropy());
        let contents = raft::offload(encrypt).await.map_err(|error| error.to_string())?;
        let bytes = contents.len() as u64;
        store.write_object(&file.path(&self.engine.barrier.cluster()), contents).await.map_err(|error| error.to_string())?;
        Ok(AuditFile { bytes, ..file })
    }

    /// The file, if another node or an earlier attempt has already stored this block in it.
    pub(super) async fn stored_copy(&self, store: &Store, file: AuditFile, block: &Block) -> Option<AuditFile> {
        let version = store.object_version(&file.path(&self.engine.barrier.cluster())).await.ok()??;
        let file = AuditFile { bytes: version.bytes, ..file };
        let stored = self.read_copy(store, file).await.ok()?;
        (stored == *block).then_some(file)
    }

    /// Reads a file. A member of this cluster wrote its records, but they may be those of another epoch.
    pub(super) async fn read_copy(&self, store: &Store, file: AuditFile) -> Result<Block, String> {
        read(store, &self.engine.barrier.cluster(), self.copy_key(), file).await
    }

    pub(super) fn copy_key(&self) -> Key {
        backup_key(&self.identity_key, &self.engine.barrier.cluster())
    }
}

/// As [`Archive::read_copy`], without a running node.
pub(crate) async fn read(store: &Store, cluster: &ClusterId, key: Key, file: AuditFile) -> Result<Block, String> {
    let path = file.path(cluster);
    let damaged = |why: &str| format!("{path} in {} was changed or damaged: {why}", store.location());
    if file.bytes > BYTES_MAX {
        return Err(damaged("it is too large"));
    }
    let contents = store.read_object(&path).await.map_err(|error| error.to_string())?;
    let decrypt = move || file.decrypt(&key, &contents);
    raft::offload(decrypt).await.map_err(|error| error.to_string())?.map_err(|why: String| damaged(&why))
}
