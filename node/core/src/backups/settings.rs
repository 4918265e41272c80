//! Saves the leader's seal file and cluster-wide settings in the backup location, and exports them for new nodes.

use super::settings_record::{FILE_BYTES_MAX, RecordName, SavedSettings, SealParts, SettingsExport, SettingsRecord};
use super::{BackupError, create_error};
use crate::config::{CommonSettings, Config};
use crate::engine::Engine;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::Store;
use storage_crypto::{Entropy, hex};

/// A former backup location may be gone.
const FORMER_TIMEOUT: Duration = Duration::from_secs(5);

/// This node's opened seal. It is a trait because the seal's module depends on this one.
pub trait SealSource: Send + Sync {
    fn generation(&self) -> u64;
    fn parts(&self) -> SealParts;
}

pub struct SettingsBackup {
    settings: SavedSettings,
    seal: Arc<dyn SealSource>,
    saved: tokio::sync::Mutex<Option<Saved>>,
    failure: parking_lot::Mutex<Option<String>>,
}

/// The record that was last found up to date.
struct Saved {
    name: RecordName,
    /// The Raft term and the seal's generation at that time.
    version: (u64, u64),
}

impl SettingsBackup {
    pub fn new(config: &Config, seal: Arc<dyn SealSource>) -> SettingsBackup {
        SettingsBackup {
            settings: SavedSettings::from_config(config),
            seal,
            saved: Default::default(),
            failure: Default::default(),
        }
    }

    /// A [`SettingsExport`] as JSON.
    pub fn export(&self, entropy: &dyn Entropy) -> String {
        let (file, key, keyring) = self.seal.parts();
        let (plain, withheld) = self.settings.common.without_credentials();
        let record = SettingsRecord::new(&file, &key, &keyring, &self.settings, entropy);
        let export =
            SettingsExport { record, plain, withheld, seal_kind: file.kind(), root_versions: keyring.versions().collect() };
        serde_json::to_string(&export).expect("texts and numbers always serialize")
    }

    /// Why this node's last attempt to save failed.
    pub fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    /// Settings change only with a restart, and so with the leader's term.
    pub(super) async fn is_due(&self, engine: &Engine) -> bool {
        self.saved.lock().await.as_ref().is_none_or(|saved| saved.version != self.version(engine))
    }

    /// Reads the saved record back, and writes a new one if it is lost. After a key rotation, a restore needs the seal in it.
    pub(super) async fn check(&self, engine: &Engine, store: &Store) {
        let Some(name) = self.saved.lock().await.as_ref().map(|saved| saved.name.clone()) else { return };
        let (file, key, keyring) = self.seal.parts();
        let is_intact = name.read(store).await.is_ok_and(|record| {
            record.seal_file(key.key()).as_ref() == Some(&file) && record.settings::<SavedSettings>(&keyring).is_some()
        });
        if !is_intact {
            self.save(engine, store).await;
        }
    }

    /// Writes a record unless the newest one is intact and up to date. A failure must not stop a snapshot, so health reports it.
    pub(super) async fn save(&self, engine: &Engine, store: &Store) {
        if engine.backup.replica.is_leader() {
            let mut saved = self.saved.lock().await;
            let version = self.version(engine);
            let result = self.try_save(engine, store).await;
            *saved = result.as_ref().ok().map(|name| Saved { name: name.clone(), version });
            *self.failure.lock() = result.err().map(|error| error.to_string());
        }
    }

    fn version(&self, engine: &Engine) -> (u64, u64) {
        (engine.backup.replica.status().term, self.seal.generation())
    }

    async fn try_save(&self, engine: &Engine, store: &Store) -> Result<RecordName, BackupError> {
        let own = self.settings.clone();
        let seal = self.seal.parts();
        let epoch = engine.view().state.epoch();
        let settings =
            raft::offload(move || SavedSettings { files: public_files(&own.common), ..own }).await.map_err(create_error)?;
        let (file, key, keyring) = &seal;
        let stored = RecordName::list(store).await?;
        let cluster = hex::encode(&file.cluster());
        if let Some(newest) = stored.iter().find(|name| name.cluster == cluster && name.epoch == epoch)
            && let Ok(record) = newest.read(store).await
            && record.seal_file(key.key()).as_ref() == Some(file)
            && record.settings(keyring).as_ref() == Some(&settings)
        {
            return Ok(newest.clone());
        }
        let record = SettingsRecord::new(file, key, keyring, &settings, engine.barrier.entropy());
        let (name, earlier) = record.append(store, epoch, file.generation()).await?;
        let former = engine.view().state.recovery().last_snapshot().map(|saved| saved.snapshot.to.clone());
        if let Some(former) = former.filter(|former| former != store.location()) {
            let _ = tokio::time::timeout(FORMER_TIMEOUT, record_move(former, &record, epoch, file.generation())).await;
        }
        // An earlier seal file would still open for the former key holders.
        for old in earlier.iter().filter(|old| old.epoch == epoch || old.generation < file.generation()) {
            if let Err(error) = store.delete_object(&old.path()).await {
                tracing::debug!(%error, "earlier copies of the settings were not deleted");
                break;
            }
        }
        Ok(name)
    }
}

/// Also writes the record to the former backup location, so that a restore from there finds the new one. Skipped unless this
/// epoch already has a record there: a restored copy must not redirect restores of the original cluster.
async fn record_move(former: String, record: &SettingsRecord, epoch: u32, generation: u64) -> Option<()> {
    let store = raft::offload(move || Store::open_existing(&former)).await.ok()?.ok()?;
    RecordName::list(&store).await.ok()?.iter().find(|name| name.cluster == record.cluster && name.epoch == epoch)?;
    record.append(&store, epoch, generation).await.ok().map(drop)
}

/// Reads the public files that settings refer to. Unreadable or oversized files are omitted, and a restore reports them as
/// missing.
fn public_files(common: &CommonSettings) -> BTreeMap<String, String> {
    let read = |(name, path): (&str, &str)| {
        std::fs::metadata(path).ok().filter(|found| found.len() <= FILE_BYTES_MAX)?;
        Some((name.to_owned(), hex::encode(&std::fs::read(path).ok()?)))
    };
    common.public_files().filter_map(read).collect()
}
