//! Reads the saved settings in a backup location, and compares how recent locations are.

use super::selection::{Selection, Trusted, list, open_store};
use crate::backups::{RecordName, SavedSettings, SettingsRecord};
use crate::config::Config;
use crate::seal::Unsealed;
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

/// Warnings for a node whose settings the operator has prepared: they may be outdated, and so may the chosen location.
pub(super) async fn compare_with_node(config: &Config, seal: &Unsealed, selection: &Selection) -> Vec<String> {
    let mut warnings = Vec::new();
    if let Some(url) = &config.backup.to {
        let history = async { Location::open_optional(url).await?.newest(seal, None).await }.await.unwrap_or_default();
        let redacted = without_credentials(url);
        let from = &selection.location;
        if recency(&history) > recency(&selection.restorable) && redacted != *from {
            warnings.push(later_records_warning(url, &history));
        } else if recency(&history) < recency(&selection.restorable) && redacted != *from {
            warnings
                .push(format!("this node saves its backups to {redacted}, not to {from}: check backup.to before you start it"));
        }
    }
    let source = Location::read(&selection.location, selection.store.clone()).await;
    let saved = source.and_then(|source| source.settings(std::slice::from_ref(seal), selection.restorable.epoch));
    let mut differing = saved.map(|saved| saved.common.differences(&config.common())).unwrap_or_default();
    // Timeouts and hashing costs decide neither access nor backups, and often come from flags that this command does not see.
    differing.retain(|name| !name.starts_with("replication.") && !name.starts_with("login.password"));
    if !differing.is_empty() {
        let names = differing.join(", ");
        warnings
            .push(format!("this node differs from the old cluster in {names}; `holdfast install --restore` keeps the settings"));
    }
    warnings
}
