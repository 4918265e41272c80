//! A data directory's lock, and its `identity.json`: the node's ids, and its storage key wrapped by the keyring's identity key.

use std::{
    fs::{File, OpenOptions, TryLockError},
    io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use storage_crypto::{Binding, Entropy, Key, OpenError, Purpose, hex, sealed};

use crate::{
    disk::{self, Disk},
    segment::Owner,
};

/// The newest format of `identity.json` that this release reads and writes.
pub const FORMAT: u64 = 1;

const FILE: &str = "identity.json";
const LOCK: &str = "lock";
const FILE_BYTES_MAX: u64 = 64 * 1024;
const KEY_VERSION: u32 = 1;

/// Why a data directory was not opened.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The identity file does not exist.
    #[error(
        "{path} is missing: this is not the data directory of a node; copy data/ of the node's kit there if the node is new, or \
         check the path; a node that has lost its data must rejoin under a new node id",
        path = path.display()
    )]
    Missing {
        /// The expected path.
        path: PathBuf,
    },
    /// The identity file already exists.
    #[error("{path} is there already: the directory belongs to a node; use an empty one", path = path.display())]
    Exists {
        /// The file.
        path: PathBuf,
    },
    /// The directory belongs to another cluster.
    #[error("{path} belongs to cluster {found}, expected {expected}: check the configured path", path = path.display())]
    OtherCluster {
        /// The file.
        path: PathBuf,
        /// Its cluster.
        found: String,
        /// The cluster that was expected.
        expected: String,
    },
    /// The file has the format of a newer release.
    #[error("{path} was written by a newer Holdfast (format {format}, this one reads up to {FORMAT})", path = path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its format.
        format: u64,
    },
    /// The identity key is not the one that sealed the storage key.
    #[error("wrong identity key: {path} was encrypted with another seal file; use the seal.json that was created with it", path = path.display())]
    WrongKey {
        /// The file.
        path: PathBuf,
    },
    /// The file is corrupt or was modified.
    #[error("{path} is damaged or was changed ({why}): restore it from a backup of this node", path = path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// A description of the corruption.
        why: String,
    },
    /// Another process has the directory open.
    #[error("data directory {path} is in use by another process: two nodes must never share one", path = path.display())]
    InUse {
        /// The directory.
        path: PathBuf,
    },
    /// An I/O operation failed.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

fn io_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> IdentityError + use<> {
    let path = path.to_owned();
    move |source| IdentityError::Io { action, path, source }
}

/// A node's ids, zone and storage key.
#[derive(Debug)]
pub struct Identity {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// The node's id; never used again, not even after the node is gone.
    pub node: u64,
    /// The node's failure domain.
    pub zone: String,
    /// Encrypts the data that this node writes to its own disk.
    pub storage_key: Key,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct IdentityFile {
    format: u64,
    cluster_id: String,
    node_id: u64,
    zone: String,
    sealed_storage_key: String,
}

impl Identity {
    /// Writes the identity of a new node, with a fresh storage key. Durable on return.
    ///
    /// # Errors
    /// If the directory already has an identity, or on an I/O error.
    pub fn create(
        disk: &dyn Disk,
        dir: &Path,
        owner: Owner,
        zone: &str,
        identity_key: &Key,
        entropy: &dyn Entropy,
    ) -> Result<Identity, IdentityError> {
        let path = dir.join(FILE);
        disk.create_dir_all(dir).map_err(io_error("creating", dir))?;
        if disk.exists(&path).map_err(io_error("looking for", &path))? {
            return Err(IdentityError::Exists { path });
        }
        let storage_key = Key::generate(entropy);
        let mut file = IdentityFile {
            format: FORMAT,
            cluster_id: hex::encode(&owner.cluster),
            node_id: owner.node,
            zone: zone.to_owned(),
            sealed_storage_key: String::new(),
        };
        let blob = sealed::seal(identity_key, KEY_VERSION, &file.binding(), storage_key.expose(), entropy);
        file.sealed_storage_key = hex::encode(&blob);
        let mut json = serde_json::to_vec_pretty(&file).expect("strings and numbers always serialize");
        json.push(b'\n');
        disk::replace(disk, &path, &json).map_err(io_error("writing", &path))?;
        Ok(Identity { cluster: owner.cluster, node: owner.node, zone: zone.to_owned(), storage_key })
    }

    /// Whether a directory has an identity.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn exists(disk: &dyn Disk, dir: &Path) -> Result<bool, IdentityError> {
        let path = dir.join(FILE);
        disk.exists(&path).map_err(io_error("looking for", &path))
    }

    /// Reads a node's identity. With `expected_cluster`, another cluster's is refused.
    ///
    /// # Errors
    /// If the file is missing, damaged, of a newer format or from another cluster, or the key is wrong. See [`IdentityError`].
    pub fn open(
        disk: &dyn Disk,
        dir: &Path,
        identity_key: &Key,
        expected_cluster: Option<&[u8; 16]>,
    ) -> Result<Identity, IdentityError> {
        Identity::parse(&dir.join(FILE), &Identity::read_raw(disk, dir)?, identity_key, expected_cluster)
    }

    /// Reads the identity file without decrypting it. With it and the identity key, another node can decrypt this node's files.
    ///
    /// # Errors
    /// If the file is missing, or on an I/O error.
    pub fn read_raw(disk: &dyn Disk, dir: &Path) -> Result<Vec<u8>, IdentityError> {
        let path = dir.join(FILE);
        if !disk.exists(&path).map_err(io_error("looking for", &path))? {
            return Err(IdentityError::Missing { path });
        }
        let opened = disk.open(&path).map_err(io_error("opening", &path))?;
        disk::read_all(&*opened, FILE_BYTES_MAX).map_err(io_error("reading", &path))
    }

    /// Like [`open`](Identity::open), for bytes that were already read from `path`.
    ///
    /// # Errors
    /// As [`open`](Identity::open).
    pub fn parse(
        path: &Path,
        json: &[u8],
        identity_key: &Key,
        expected_cluster: Option<&[u8; 16]>,
    ) -> Result<Identity, IdentityError> {
        let file = IdentityFile::parse(path, json)?;
        let path = path.to_owned();
        let damaged = |why: &str| IdentityError::Damaged { path: path.clone(), why: why.to_owned() };
        let cluster = hex::decode(&file.cluster_id).ok().and_then(|id| id.try_into().ok());
        let cluster: [u8; 16] = cluster.ok_or_else(|| damaged("its cluster id is not 32 hexadecimal digits"))?;
        if let Some(expected) = expected_cluster.filter(|expected| **expected != cluster) {
            return Err(IdentityError::OtherCluster { path, found: file.cluster_id, expected: hex::encode(expected) });
        }
        let blob = hex::decode(&file.sealed_storage_key).map_err(|_| damaged("its sealed key is not hexadecimal"))?;
        let key = sealed::open(identity_key, &file.binding(), &blob).map_err(|error| match error {
            OpenError::WrongKey => IdentityError::WrongKey { path: path.clone() },
            other => damaged(&other.to_string()),
        })?;
        let storage_key = Key::from_slice(key.expose()).ok_or_else(|| damaged("its storage key has the wrong length"))?;
        Ok(Identity { cluster, node: file.node_id, zone: file.zone, storage_key })
    }

    /// Derives the key that encrypts this node's journal.
    #[must_use]
    pub fn journal_key(&self) -> Key {
        self.storage_key.derive("holdfast/v1/storage/journal", &self.cluster)
    }

    /// The cluster and node ids that this node's encrypted data is bound to.
    #[must_use]
    pub fn owner(&self) -> Owner {
        Owner { cluster: self.cluster, node: self.node }
    }
}

impl IdentityFile {
    /// Checks the format first, so that a file from a newer release is reported as such, whatever its other fields are.
    fn parse(path: &Path, json: &[u8]) -> Result<IdentityFile, IdentityError> {
        let damaged = |why: String| IdentityError::Damaged { path: path.to_owned(), why };
        let value: serde_json::Value = serde_json::from_slice(json).map_err(|error| damaged(error.to_string()))?;
        match value.get("format").and_then(serde_json::Value::as_u64) {
            Some(FORMAT) => serde_json::from_value(value).map_err(|error| damaged(error.to_string())),
            Some(format) if format > FORMAT => Err(IdentityError::Newer { path: path.to_owned(), format }),
            _ => Err(damaged("it names no known format".to_owned())),
        }
    }

    fn binding(&self) -> Binding {
        Binding::new(Purpose::Identity)
            .u64(self.format)
            .bytes(self.cluster_id.as_bytes())
            .u64(self.node_id)
            .bytes(self.zone.as_bytes())
    }
}

/// An exclusive lock on a data directory. Acquire it before opening anything there, and hold it until everything is closed.
#[derive(Debug)]
pub struct DataDirLock {
    _file: File,
}

impl DataDirLock {
    /// Whether a process holds the lock of `dir`. Nothing is changed.
    #[must_use]
    pub fn is_held(dir: &Path) -> bool {
        let file = OpenOptions::new().write(true).open(dir.join(LOCK));
        file.is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
    }

    /// Takes the lock. The operating system releases it when the process exits or crashes.
    ///
    /// # Errors
    /// [`IdentityError::InUse`] when another process holds it.
    pub fn acquire(dir: &Path) -> Result<DataDirLock, IdentityError> {
        let path = dir.join(LOCK);
        disk::create_private_dirs(dir).map_err(io_error("creating", dir))?;
        let file = OpenOptions::new().create(true).truncate(false).write(true).open(&path).map_err(io_error("opening", &path))?;
        file.try_lock().map_err(|error| lock_error(error, dir))?;
        Ok(DataDirLock { _file: file })
    }
}

fn lock_error(error: TryLockError, dir: &Path) -> IdentityError {
    match error {
        TryLockError::WouldBlock => IdentityError::InUse { path: dir.to_owned() },
        TryLockError::Error(source) => {
            let why = format!("{source}; is it on a network file system? A node needs a disk of its own machine");
            IdentityError::Io { action: "locking", path: dir.join(LOCK), source: io::Error::new(source.kind(), why) }
        }
    }
}

#[cfg(test)]
mod tests {
    use storage_crypto::SeededEntropy;

    use super::*;
    use crate::disk::memory::MemoryDisk;

    const OWNER: Owner = Owner { cluster: [1; 16], node: 3 };

    fn identity_key() -> Key {
        Key::from_bytes([7; 32])
    }

    fn created() -> (MemoryDisk, Identity) {
        let disk = MemoryDisk::new();
        let identity =
            Identity::create(&disk, Path::new("/d"), OWNER, "zone-a", &identity_key(), &SeededEntropy::new(1)).unwrap();
        (disk, identity)
    }

    fn open(disk: &MemoryDisk, key: &Key, cluster: Option<&[u8; 16]>) -> Result<Identity, IdentityError> {
        Identity::open(disk, Path::new("/d"), key, cluster)
    }

    #[test]
    fn an_identity_is_read_back_with_its_identity_key() {
        let (disk, created) = created();
        let opened = open(&disk, &identity_key(), Some(&[1; 16])).unwrap();
        assert_eq!((opened.owner(), opened.zone.as_str()), (OWNER, "zone-a"));
        assert_eq!(opened.storage_key, created.storage_key);
    }

    #[test]
    fn an_identity_survives_a_power_cut_right_after_its_creation() {
        for seed in 0..20 {
            let (disk, _) = created();
            disk.cut_power(&SeededEntropy::new(seed));
            open(&disk, &identity_key(), None).unwrap();
        }
    }

    #[test]
    fn identity_errors_describe_the_problem() {
        let (disk, _) = created();
        let refusal = |result: Result<Identity, IdentityError>| result.unwrap_err().to_string();
        let missing = refusal(Identity::open(&disk, Path::new("/x"), &identity_key(), None));
        assert!(missing.starts_with("/x/identity.json is missing: this is not the data directory of a node"), "{missing}");
        let other = refusal(open(&disk, &identity_key(), Some(&[2; 16])));
        assert!(other.contains("belongs to cluster 01010101") && other.contains("expected 02020202"), "{other}");
        let wrong = refusal(open(&disk, &Key::from_bytes([8; 32]), None));
        assert!(wrong.starts_with("wrong identity key: /d/identity.json"), "{wrong}");
        let twice = Identity::create(&disk, Path::new("/d"), OWNER, "", &identity_key(), &SeededEntropy::new(1));
        assert!(refusal(twice).contains("is there already"));
        disk.tamper(Path::new("/d/identity.json"), |json| *json = br#"{"format": 9}"#.to_vec());
        let newer = refusal(open(&disk, &identity_key(), None));
        assert_eq!(newer, "/d/identity.json was written by a newer Holdfast (format 9, this one reads up to 1)");
    }

    #[test]
    fn a_changed_node_id_or_zone_is_refused() {
        for (from, to) in [("\"node_id\": 3", "\"node_id\": 4"), ("zone-a", "zone-b")] {
            let (disk, _) = created();
            disk.tamper(Path::new("/d/identity.json"), |json| {
                *json = String::from_utf8(json.clone()).unwrap().replace(from, to).into_bytes();
            });
            assert!(matches!(open(&disk, &identity_key(), None), Err(IdentityError::Damaged { .. })), "{from}");
        }
    }

    #[test]
    fn a_data_directory_is_locked_once() {
        let dir = tempfile::tempdir().unwrap();
        let lock = DataDirLock::acquire(dir.path()).unwrap();
        let refusal = DataDirLock::acquire(dir.path()).unwrap_err().to_string();
        assert!(refusal.contains("is in use by another process"), "{refusal}");
        drop(lock);
        DataDirLock::acquire(dir.path()).unwrap();
        let without_locks = lock_error(TryLockError::Error(io::ErrorKind::Unsupported.into()), dir.path()).to_string();
        assert!(without_locks.contains("a disk of its own machine"), "{without_locks}");
    }
}
