//! Reads the saved settings in a backup location, and compares how recent locations are.

use super::selection::{Trusted, list, open_store};
use crate::backups::{RecordName, SavedSettings, SettingsRecord};
use crate::seal::{Unsealed, unseal_key};
use std::collections::BTreeSet;
use std::time::Duration;
use storage_backup::{Restorable, Store, without_credentials};
use storage_crypto::hex;

/// How long a location that the operator did not name may take for its first answer. It may have been lost with the cluster.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Location {
    /// The directory or URL, as it was given.
    pub(super) url: String,
    pub(super) store: Store,
    /// The newest record of each cluster, epoch and seal generation, newest first.
    pub(super) records: Vec<(RecordName, Result<SettingsRecord, String>)>,
}

impl Location {
    pub(super) async fn open(url: &str) -> Result<Location, String> {
        Location::read(url, open_store(url).await?).await
    }

    pub(super) async fn open_optional(url: &str) -> Result<Location, String> {
        let opened = tokio::time::timeout(TIMEOUT, Location::open(url)).await;
        opened.unwrap_or_else(|_| Err(format!("{} does not answer", without_credentials(url))))
    }

    async fn read(url: &str, store: Store) -> Result<Location, String> {
        let mut seen = BTreeSet::new();
        let mut records = Vec::new();
        for name in RecordName::list(&store).await.map_err(|error| error.to_string())? {
            if seen.insert((name.cluster.clone(), name.epoch, name.generation)) {
                let record = name.read(&store).await;
                records.push((name, record));
            }
        }
        Ok(Location { url: url.to_owned(), store, records })
    }

    /// The newest settings of this cluster, preferably of `epoch`.
    pub(super) fn settings(&self, seals: &[Unsealed], epoch: u32) -> Result<SavedSettings, String> {
        let cluster = hex::encode(&seals[0].file.cluster());
        let own = || self.records.iter().filter(|(name, _)| name.cluster == cluster);
        let newest = own().find(|(name, _)| name.epoch == epoch).or(own().next());
        let record = newest.ok_or("the backup has no settings")?.1.as_ref().map_err(String::clone)?;
        seals
            .iter()
            .find_map(|seal| record.settings(&seal.keyring))
            .ok_or_else(|| "the settings in the backup need a newer seal, or are damaged".to_owned())
    }

    /// The newest saved seal that the key of `given` opens, if it is newer. After a rotation of the root key, only that one decrypts
    /// the newest snapshots.
    pub(super) fn newer_seal(&self, given: &Unsealed) -> Option<Unsealed> {
        let files = self.records.iter().filter_map(|(_, record)| record.as_ref().ok()?.seal_file(given.key.key()));
        let file = files.filter(|file| file.cluster() == given.file.cluster()).max_by_key(|file| file.generation())?;
        let seal = unseal_key::open(&file, file.seal_key(given.key.key().duplicate())).ok()?;
        (seal.file.generation() > given.file.generation()).then_some(seal)
    }

    /// Returns the `backup.to` values in this location's saved settings. They lead from a copy to the original, or to where the
    /// backup has moved.
    pub(super) fn linked_locations(&self, seals: &[Unsealed]) -> BTreeSet<String> {
        let records = self.records.iter().filter_map(|(_, record)| record.as_ref().ok());
        let saved = records.filter_map(|record| seals.iter().find_map(|seal| record.settings::<SavedSettings>(&seal.keyring)));
        saved.filter_map(|saved| Some(saved.common.text("backup.to")?.to_owned())).collect()
    }

    /// The newest record of the live timeline, whichever root key it needs.
    pub(super) async fn newest(&self, seal: &Unsealed, epoch: Option<u32>) -> Result<Restorable, String> {
        let cluster = seal.file.cluster();
        let trusted = Trusted { cluster, signer: seal.keyring.snapshot_signer(&cluster).public(), has_key: &|_| true };
        Ok(list(&self.store, epoch, &trusted).await?.0.restorable())
    }
}

/// Orders histories by time, because record numbers repeat after a disk was reverted.
pub(super) fn recency(history: &Restorable) -> (u32, u64) {
    (history.epoch, history.stamp_us)
}

pub(super) fn later_records_warning(url: &str, history: &Restorable) -> String {
    format!(
        "{} has later records than the location that is restored ({history}). Their changes, revocations and destructions are \
         lost, unless you restore from there",
        without_credentials(url)
    )
}
