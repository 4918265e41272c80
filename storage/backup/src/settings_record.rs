//! The seal file and the common settings, as backups and invitations carry them.
//!
//! The seal file is encrypted with the seal key. So a backup gives nobody a passphrase to guess or a KMS ciphertext to decrypt,
//! and operators who can unseal need no copy of each new root key. The settings are encrypted with the root key, like the
//! snapshots.
//!
//! ```text
//! settings/CLUSTER-SEQUENCE-EPOCH-GENERATION      a `SettingsRecord` as JSON
//! ```

use crate::store::{Store, StoreError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use storage_crypto::{Binding, Entropy, Key, Keyring, Purpose, SealFile, SealKey, ShareSet, hex};

const FOLDER: &str = "settings";
const KEY_CONTEXT: &str = "holdfast/v1/settings record";
/// Enough for five public files of 512 KiB, hex-encoded twice.
const BYTES_MAX: u64 = 11 << 20;

/// An opened seal.
pub type SealParts = (SealFile, SealKey, Keyring);

/// The encrypted seal file and settings of a cluster. Unknown fields are ignored when it is read.
#[derive(Serialize, Deserialize)]
pub struct SettingsRecord {
    /// In hexadecimal, as are the encrypted parts.
    pub cluster: String,
    /// What is needed to combine unseal shares. It is not secret.
    pub shares: Option<ShareSet>,
    seal: String,
    settings: String,
}

impl SettingsRecord {
    /// Encrypts a seal file and the `settings`, whose type only the server knows.
    ///
    /// # Panics
    /// If the settings do not serialize as JSON.
    pub fn new(
        file: &SealFile,
        key: &SealKey,
        keyring: &Keyring,
        settings: &impl Serialize,
        entropy: &dyn Entropy,
    ) -> SettingsRecord {
        let encrypt = |key: &Key, version: u32, plaintext: &[u8]| {
            let key = key.derive(KEY_CONTEXT, &file.cluster());
            hex::encode(&storage_crypto::seal(&key, version, &Binding::new(Purpose::Bootstrap), plaintext, entropy))
        };
        let (version, root) =
            keyring.versions().last().and_then(|newest| Some((newest, keyring.root(newest)?))).unwrap_or(keyring.current());
        SettingsRecord {
            cluster: hex::encode(&file.cluster()),
            shares: file.shamir().cloned(),
            seal: encrypt(key.key(), 1, &file.to_json()),
            settings: encrypt(root, version, &serde_json::to_vec(settings).expect("texts and numbers always serialize")),
        }
    }

    /// Stores it as the cluster's newest record, and returns its name and the names of the earlier ones.
    ///
    /// # Errors
    /// If a store request fails.
    #[allow(clippy::missing_panics_doc)]
    pub async fn append(&self, store: &Store, epoch: u32, generation: u64) -> Result<(RecordName, Vec<RecordName>), StoreError> {
        let mut earlier = RecordName::list(store).await?;
        earlier.retain(|name| name.cluster == self.cluster);
        let sequence = earlier.first().map_or(1, |newest| newest.sequence.saturating_add(1));
        let name = RecordName { sequence, cluster: self.cluster.clone(), epoch, generation };
        store.write_object(&name.path(), serde_json::to_vec(self).expect("texts and numbers always serialize")).await?;
        Ok((name, earlier))
    }

    /// Decrypts the seal file. `None` unless `key` is the seal key.
    #[must_use]
    pub fn seal_file(&self, key: &Key) -> Option<SealFile> {
        SealFile::parse(&self.decrypt(key, &hex::decode(&self.seal).ok()?)?).ok()
    }

    /// Decrypts the settings. `None` unless the keyring has the root key version that encrypted them.
    #[must_use]
    pub fn settings<Settings: DeserializeOwned>(&self, keyring: &Keyring) -> Option<Settings> {
        let blob = hex::decode(&self.settings).ok()?;
        serde_json::from_slice(&self.decrypt(keyring.root(storage_crypto::key_version(&blob).ok()?)?, &blob)?).ok()
    }

    fn decrypt(&self, key: &Key, blob: &[u8]) -> Option<Vec<u8>> {
        let key = key.derive(KEY_CONTEXT, &hex::decode(&self.cluster).ok()?);
        storage_crypto::open_bulk(&key, &Binding::new(Purpose::Bootstrap), blob).ok()
    }
}

/// Where a record is stored.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordName {
    /// One more than the cluster's newest in this location.
    sequence: u64,
    /// The cluster id in hexadecimal.
    pub cluster: String,
    /// The epoch of the node that wrote it.
    pub epoch: u32,
    /// The generation of the seal file.
    pub generation: u64,
}

impl RecordName {
    /// The records of all clusters, newest first.
    ///
    /// # Errors
    /// If a store request fails.
    pub async fn list(store: &Store) -> Result<Vec<RecordName>, StoreError> {
        let listed = store.list_folder(Some(FOLDER)).await?;
        let mut names: Vec<RecordName> =
            listed.iter().filter(|(_, bytes)| *bytes <= BYTES_MAX).filter_map(|(name, _)| RecordName::parse(name)).collect();
        names.sort_by(|one, other| other.cmp(one));
        Ok(names)
    }

    /// Reads the record.
    ///
    /// # Errors
    /// If it cannot be read, or is damaged.
    pub async fn read(&self, store: &Store) -> Result<SettingsRecord, String> {
        let bytes = store.read_object(&self.path()).await.map_err(|error| error.to_string())?;
        serde_json::from_slice(&bytes).map_err(|_| format!("{} in {} is damaged", self.path(), store.location()))
    }

    /// Its path in the location.
    #[must_use]
    pub fn path(&self) -> String {
        let RecordName { sequence, cluster, epoch, generation } = self;
        format!("{FOLDER}/{cluster}-{sequence}-{epoch}-{generation}")
    }

    fn parse(name: &str) -> Option<RecordName> {
        let [cluster, sequence, epoch, generation] = name.split('-').collect::<Vec<_>>()[..] else { return None };
        let sequence = sequence.parse().ok()?;
        let epoch = epoch.parse().ok()?;
        let generation = generation.parse().ok()?;
        Some(RecordName { sequence, cluster: cluster.to_owned(), epoch, generation })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use storage_crypto::OsEntropy;

    fn seal() -> SealParts {
        let key = SealKey::from_key_file(&SealKey::generate_key_file(&OsEntropy)).unwrap();
        let ring = Keyring::generate(&OsEntropy);
        (SealFile::create(&key, &[7; 16], &ring, 1, &OsEntropy).unwrap(), key, ring)
    }

    #[test]
    fn only_the_seal_key_yields_the_seal_file_and_only_the_root_key_the_settings() {
        let saved = serde_json::json!({ "common": { "limits.burst": 3 } });
        let own = seal();
        let other = seal();
        let record = SettingsRecord::new(&own.0, &own.1, &own.2, &saved, &OsEntropy);
        assert_eq!((record.seal_file(own.1.key()), record.seal_file(other.1.key())), (Some(own.0), None));
        assert!(record.settings(&own.2) == Some(saved) && record.settings::<serde_json::Value>(&other.2).is_none());
    }
}
