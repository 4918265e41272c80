//! Finds files of this epoch that belong to a diverged history, and marks them as abandoned.
//!
//! Reverted disks and cloned machines give the same record numbers to other records, so only the chain hash tells the two apart.

use super::BackupError;
use super::ownership::LocationWriter;
use crate::alert::NodeAlert;
use crate::engine::Engine;
use node_domain::guard::{AlertKind, Severity};
use std::collections::BTreeSet;
use std::time::Duration;
use storage_backup::{BackupSet, Entry, Owner, RestoreTarget};
use storage_crypto::hex;

/// A restore ends in the newest file, whose hash covers all earlier records. The others are compared in case it is damaged.
const NEWEST_COMPARED: usize = 4;
/// Lets another writer finish the upload that it began before it lost the location.
const SETTLE: Duration = Duration::from_secs(1);

impl Engine {
    /// Whether this node has applied the record with this number and chain hash. `None` if its journal cannot tell any more.
    pub async fn has_record(&self, revision: u64, chain: &str) -> Option<bool> {
        let view = self.view();
        if revision >= view.state.revision().0 {
            return Some(revision == view.state.revision().0 && hex::encode(&view.chain) == chain);
        }
        let journal = self.journal.clone();
        let link = raft::offload(move || journal.chain_before(revision + 1)).await.ok()?.ok()?;
        Some(hex::encode(&link) == chain)
    }
}

/// Whether one of the newest files of this epoch's set has a record that this node has not applied.
pub(super) async fn has_foreign_file(engine: &Engine, set: &BackupSet) -> bool {
    for entry in set.entries.iter().rev().take(NEWEST_COMPARED) {
        if engine.has_record(entry.revision, &entry.chain).await == Some(false) {
            return true;
        }
    }
    false
}

/// The record of the newest usable snapshot. The continuous backup before it is not needed.
pub(super) fn snapshot_revision(set: &BackupSet) -> u64 {
    set.filtered(|entry| !entry.is_continuous).usable_plan(RestoreTarget::Newest).map_or(0, |plan| plan.last().revision)
}

impl LocationWriter<'_> {
    /// Compares the owner object, the newest files and the newest audit record with the journal.
    pub(super) async fn has_diverged(&self, owner: Option<&Owner>) -> Result<bool, BackupError> {
        let audit = self.audit.newest_copied(&self.store).await;
        let set = self.recent_files().await?;
        for (revision, chain) in [audit, owner.map(|owner| (owner.revision, owner.chain.clone()))].into_iter().flatten() {
            if self.engine.has_record(revision, &chain).await == Some(false) {
                return Ok(true);
            }
        }
        Ok(has_foreign_file(self.engine, &set).await)
    }

    /// Marks the other history's files as abandoned, and raises an alert. Nothing is deleted or overwritten.
    pub(super) async fn abandon_diverged(&self) -> Result<(), BackupError> {
        tokio::time::sleep(SETTLE).await;
        let set = self.recent_files().await?;
        let mut foreign = BTreeSet::<String>::new();
        let mut shared = self.engine.journal.first_seq().saturating_sub(1);
        for entry in &set.entries {
            if self.engine.has_record(entry.revision, &entry.chain).await == Some(false) {
                foreign.insert(entry.path());
            } else if foreign.is_empty() {
                shared = shared.max(entry.revision);
            }
        }
        let mut paths = self.store.continuous_after(&self.cluster, self.epoch, shared).await?;
        for entry in &set.entries {
            paths.remove(&entry.path());
        }
        paths.extend(foreign.iter().cloned());
        // Audit backup files after the fork are all abandoned. Any valid records in them are copied again from the journal.
        paths.extend(self.audit.paths_after(&self.store, shared).await?);
        let name = self.random_name();
        let paths = Vec::from_iter(paths);
        let foreign_plan =
            set.filtered(|entry| entry.revision <= shared || foreign.contains(&entry.path())).usable_plan(RestoreTarget::Newest);
        let restore_hint = match foreign_plan.ok().filter(|plan| plan.last().revision > shared) {
            Some(plan) => match self.store.copy_abandoned(&name, &plan).await {
                Ok(location) => format!("Its last state, record {}, can be restored from {location}", plan.last().revision),
                Err(error) => {
                    tracing::warn!(%error, "the last state of the abandoned history could not be copied");
                    format!("Its files are kept, and are listed in {name}.0.abandoned")
                }
            },
            None => "It saved no restorable change".to_owned(),
        };
        // The alert comes first, because nothing shows the divergence afterwards.
        self.report_divergence(shared, &restore_hint).await;
        self.store.abandon(&name, &self.cluster, &paths, &self.engine.barrier.signer()).await?;
        *self.engine.backup.full_needed_after.lock() = Some(self.engine.view().state.stamp());
        Ok(())
    }

    async fn report_divergence(&self, shared: u64, restore_hint: &str) {
        let text = format!(
            "the backup location has another history after record {shared}: this cluster's disks were reverted, or a clone of it has \
             run. Backups and restores now follow this cluster, and not the other history. {restore_hint}"
        );
        tracing::warn!("{text}");
        let subject = "a diverged history in the backup location".to_owned();
        let manual = "timelines.md#a-diverged-history";
        NodeAlert { kind: AlertKind::Recovery, severity: Severity::Critical, subject, text, manual }
            .raise(self.engine, "backup")
            .await;
    }

    /// This epoch's snapshots and what follows them. On return, this node has applied all that its own cluster wrote there.
    async fn recent_files(&self) -> Result<BackupSet, BackupError> {
        let from = snapshot_revision(&self.store.set().await?.filtered(|entry| self.is_own_epoch(entry)));
        let set = self.store.set_from(&self.cluster, self.epoch, from).await?.filtered(|entry| self.is_own_epoch(entry));
        let confirmed = self.engine.backup.replica.read_barrier().await;
        confirmed.map_err(|error| {
            BackupError::OwnerUnknown(format!("only a leader with a quorum can claim the backup location: {error}"))
        })?;
        Ok(set)
    }

    fn is_own_epoch(&self, entry: &Entry) -> bool {
        entry.cluster == self.cluster && entry.signer == self.signer && entry.epoch == self.epoch
    }
}
