//! Holds an unsealed node's seal file, seal key and keyring. Every change to the file is durable before the keyring in memory
//! changes.
//!
//! Three rules keep two leaders from forking the keyring: generations only increase; a root key version never refers to two keys;
//! and no version in use is dropped. See `ops/docs/develop/decisions/0010-keys.md`.

use super::key_file;
use crate::backups::{SealParts, SealSource};
use crate::config::SealConfig;
use crate::engine::Barrier;
use node_domain::keys::SealMetadata;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use storage::Disk;
use storage_crypto::entropy::Entropy;
use storage_crypto::hex;
use storage_crypto::key::Key;
use storage_crypto::root_keyring::{Keyring, KeyringError};
use storage_crypto::seal_file::{SealFile, SealFileError, SealedWith};
use storage_crypto::seal_key::SealKey;
use storage_crypto::sealed::OpenError;

/// An opened seal.
pub struct Unsealed {
    pub file: SealFile,
    pub key: SealKey,
    pub keyring: Keyring,
}

/// Why a seal file was not accepted.
#[derive(Debug, thiserror::Error)]
pub enum SealStoreError {
    /// It cannot be read or opened.
    #[error("the seal file: {0}")]
    File(#[from] SealFileError),
    /// The seal key sent with it cannot be decrypted.
    #[error("the key that came with the seal file: {0}")]
    Handover(OpenError),
    /// The keyring rejects the change.
    #[error("the keyring: {0}")]
    Keyring(#[from] KeyringError),
    /// It belongs to another cluster.
    #[error("the seal file belongs to cluster {found}, but this node belongs to cluster {expected}")]
    OtherCluster { found: String, expected: String },
    /// It is older, or a different file of the same generation.
    #[error("this node has generation {held} of the seal file, and was offered another generation {offered}")]
    NotNewer { held: u64, offered: u64 },
    /// Its keyring conflicts with the current one, or lacks a needed key.
    #[error("the seal file {0}")]
    OtherKeyring(String),
    /// It could not be written; nothing changed.
    #[error("write {path}: {cause}")]
    Write { path: String, cause: std::io::Error },
}

/// Holds and updates the seal of an unsealed node.
pub struct SealStore {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    key_file: PathBuf,
    entropy: Arc<dyn Entropy>,
    barrier: Arc<Barrier>,
    seal: Mutex<Unsealed>,
}

impl SealStore {
    pub fn new(
        disk: Arc<dyn Disk>,
        config: &SealConfig,
        entropy: Arc<dyn Entropy>,
        barrier: Arc<Barrier>,
        seal: Unsealed,
    ) -> SealStore {
        key_file::commit(&*disk, &config.key_file, &seal.file);
        SealStore { disk, path: config.file.clone(), key_file: config.key_file.clone(), entropy, barrier, seal: Mutex::new(seal) }
    }

    /// Returns a copy of the opened seal, as needed for a restart.
    pub fn unsealed(&self) -> Unsealed {
        let seal = self.seal.lock();
        Unsealed { file: seal.file.clone(), key: seal.key.duplicate(), keyring: seal.keyring.duplicate() }
    }

    /// Returns the seal's metadata, as the journal records it.
    pub fn metadata(&self) -> SealMetadata {
        seal_metadata(&self.seal.lock().file)
    }

    pub fn file(&self) -> SealFile {
        self.seal.lock().file.clone()
    }

    pub fn generation(&self) -> u64 {
        self.seal.lock().file.generation()
    }

    pub(crate) fn roots(&self) -> Vec<u32> {
        self.seal.lock().keyring.versions().collect()
    }

    /// The seal file, and the key that opens it in a form that only members of this cluster can read.
    pub(crate) fn offer(&self) -> (Vec<u8>, Vec<u8>) {
        let seal = self.seal.lock();
        let handover = seal.key.wrap_for_peer(&seal.keyring, &seal.file.cluster(), seal.file.generation(), &*self.entropy);
        (seal.file.to_json(), handover)
    }

    /// Adopts a newer seal file from another node. `needed` are the root key versions that this node still uses, and `root` is
    /// the active one. Blocking; durable on return.
    pub fn adopt(&self, json: &[u8], handover: &[u8], needed: &BTreeSet<u32>, root: u32) -> Result<u64, SealStoreError> {
        let file = SealFile::parse(json)?;
        let mut seal = self.seal.lock();
        let expected = seal.file.cluster();
        let found = file.cluster();
        if found != expected {
            return Err(SealStoreError::OtherCluster { found: hex::encode(&found), expected: hex::encode(&expected) });
        }
        if file == seal.file {
            return Ok(file.generation());
        }
        if file.generation() <= seal.file.generation() {
            return Err(SealStoreError::NotNewer { held: seal.file.generation(), offered: file.generation() });
        }
        let key = SealKey::unwrap_from_peer(handover, &seal.keyring, &found, file.generation(), file.sealed_with());
        let key = key.map_err(SealStoreError::Handover)?;
        let keyring = file.open(&key)?;
        check_successor(&seal.keyring, &keyring, needed, root)?;
        self.persist(&mut seal, file, key, keyring)
    }

    /// Adds a root key version, and returns the new generation.
    pub(crate) fn add_root(&self, version: u32, key: Key) -> Result<u64, SealStoreError> {
        self.update_keyring(|keyring| Ok(keyring.add_root(version, key)?))
    }

    /// Removes root key versions, and returns the new generation.
    pub(crate) fn drop_roots(&self, versions: &[u32], current: u32) -> Result<u64, SealStoreError> {
        self.update_keyring(|keyring| {
            keyring.make_current(current)?;
            for version in versions {
                keyring.drop_root(*version);
            }
            Ok(())
        })
    }

    fn update_keyring(&self, change: impl FnOnce(&mut Keyring) -> Result<(), SealStoreError>) -> Result<u64, SealStoreError> {
        let mut seal = self.seal.lock();
        let mut keyring = seal.keyring.duplicate();
        change(&mut keyring)?;
        let file = seal.file.reseal(&seal.key, &keyring, &*self.entropy)?;
        let key = seal.key.duplicate();
        self.persist(&mut seal, file, key, keyring)
    }

    /// Seals the same keyring with another key, and returns the new generation.
    pub fn reseal(&self, key: SealKey) -> Result<u64, SealStoreError> {
        let mut seal = self.seal.lock();
        let keyring = seal.keyring.duplicate();
        let file = seal.file.reseal(&key, &keyring, &*self.entropy)?;
        self.persist(&mut seal, file, key, keyring)
    }

    /// Whether `proof` opens what `key` seals, which shows that the caller has the shares, the passphrase or the key file.
    pub(crate) fn is_same_key(&self, key: &SealKey, proof: &SealKey) -> bool {
        let seal = self.seal.lock();
        let resealed = seal.file.reseal(key, &seal.keyring, &*self.entropy);
        resealed.is_ok_and(|file| file.open(proof).is_ok())
    }

    /// Whether `proof` opens the current seal.
    pub(crate) fn is_opened_by(&self, proof: &SealKey) -> bool {
        self.seal.lock().file.open(proof).is_ok()
    }

    fn persist(&self, seal: &mut Unsealed, file: SealFile, key: SealKey, keyring: Keyring) -> Result<u64, SealStoreError> {
        key_file::stage(&*self.disk, &self.key_file, &seal.file, &key);
        let written = storage::disk::replace(&*self.disk, &self.path, &file.to_json());
        written.map_err(|cause| SealStoreError::Write { path: self.path.display().to_string(), cause })?;
        key_file::commit(&*self.disk, &self.key_file, &file);
        let generation = file.generation();
        tracing::info!(generation, kind = %file.kind(), roots = ?keyring.versions().collect::<Vec<_>>(), "the seal file has a new generation");
        self.barrier.replace_keyring(keyring.duplicate());
        *seal = Unsealed { file, key, keyring };
        Ok(generation)
    }
}

impl SealSource for SealStore {
    fn generation(&self) -> u64 {
        SealStore::generation(self)
    }

    fn parts(&self) -> SealParts {
        let Unsealed { file, key, keyring } = self.unsealed();
        (file, key, keyring)
    }
}

/// Checks that the `offered` keyring changes no existing key, and still has the active `root` and all `needed` versions.
fn check_successor(current: &Keyring, offered: &Keyring, needed: &BTreeSet<u32>, root: u32) -> Result<(), SealStoreError> {
    let refused = |why: String| Err(SealStoreError::OtherKeyring(why));
    if current.identity() != offered.identity() || current.lookup() != offered.lookup() {
        return refused("contains different identity keys: it belongs to another cluster".to_owned());
    }
    for version in current.versions() {
        match (current.root(version), offered.root(version)) {
            (Some(old), Some(new)) if old != new => {
                return refused(format!("contains a different key as version {version} of the root key"));
            }
            (Some(_), None) if version == root || needed.contains(&version) => {
                return refused(format!("lacks version {version} of the root key, which this node needs"));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Returns a seal's metadata, as the journal records it.
pub(crate) fn seal_metadata(file: &SealFile) -> SealMetadata {
    let generation = file.generation();
    let kind = file.kinds().map(storage_crypto::SealKind::name).collect::<Vec<_>>().join("+");
    match file.sealed_with() {
        SealedWith::Shamir(set) => SealMetadata {
            kind,
            shares: set.shares.into(),
            threshold: set.threshold.into(),
            set: hex::encode(&set.set_id),
            generation,
        },
        _ => SealMetadata { kind, generation, ..SealMetadata::default() },
    }
}
