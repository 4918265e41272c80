//! Uploads snapshots to the configured backup store, prunes them, and records both in the journal.

use super::continuous::Tail;
use super::create::{Backups, StagedSnapshot};
use super::{BackupError, BackupLocation, IncrementBase, SettingsBackup};
use crate::alert::NodeAlert;
use crate::engine::Engine;
use futures::future::BoxFuture;
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Revision;
use node_domain::recovery::{RecoverySystemCommand, SavedSnapshot};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use storage_backup::{BackupSet, Entry, EntryKind, Restorable, RestoreTarget, RetentionPolicy, Store, StoreError};
use storage_crypto::hex;
use tokio::sync::Mutex;

/// The destination that the journal records for a snapshot that was sent to the caller.
pub const TO_CALLER: &str = "the caller";
/// How long recording a snapshot in the journal may take.
const RECORD_TIMEOUT: Duration = Duration::from_secs(30);
/// How soon a new seal or a new leader's settings are saved.
const SETTINGS_POLL: Duration = Duration::from_millis(500);
const SETTINGS_RETRY: Duration = Duration::from_secs(5);

/// The copy of the audit log that belongs to every snapshot. It is a trait because the archive, which makes it, depends on this module.
pub trait AuditBackup: Send + Sync {
    /// Verifies some of the copies up to the record `newest`, and replaces lost ones. Returns the fault that remains.
    fn check(&self, newest: u64) -> BoxFuture<'_, Option<String>>;

    /// Copies all records up to `through` to the backup store.
    fn copy_through(&self, through: u64) -> BoxFuture<'_, Result<(), String>>;

    /// Like `copy_through`, but reuses the cached listing. For the leader, which knows what it has copied.
    fn copy_new(&self, through: u64) -> BoxFuture<'_, Result<(), String>>;

    /// Number and chain hash of this epoch's newest copied record, if it can be read.
    fn newest_copied<'a>(&'a self, store: &'a Store) -> BoxFuture<'a, Option<(u64, String)>>;

    /// The paths of this epoch's files that have a record after `revision`.
    fn paths_after<'a>(&'a self, store: &'a Store, revision: u64) -> BoxFuture<'a, Result<Vec<String>, StoreError>>;
}

/// Saves and deletes snapshots in this node's store, one operation at a time.
pub struct BackupManager {
    pub backups: Arc<Backups>,
    pub engine: Arc<Engine>,
    pub settings: Arc<SettingsBackup>,
    pub(super) location: Arc<BackupLocation>,
    pub(super) audit: Arc<dyn AuditBackup>,
    operation_lock: Mutex<()>,
    /// It has its own lock, so that a long snapshot does not hold up the continuous backup.
    pub(super) tail: Mutex<Option<Tail>>,
    /// The regular check lists the continuous backup from this record on.
    pub(super) listed_from: AtomicU64,
}

impl BackupManager {
    pub fn new(
        backups: Arc<Backups>,
        engine: Arc<Engine>,
        location: Arc<BackupLocation>,
        audit: Arc<dyn AuditBackup>,
        settings: Arc<SettingsBackup>,
    ) -> BackupManager {
        BackupManager {
            backups,
            engine,
            settings,
            location,
            audit,
            operation_lock: Mutex::new(()),
            tail: Mutex::new(None),
            listed_from: AtomicU64::new(0),
        }
    }

    /// The configured backup location, without credentials.
    pub fn location(&self) -> Option<&str> {
        self.location.setting()
    }

    /// The location's name as the journal records it.
    pub async fn location_name(&self) -> Result<String, BackupError> {
        self.location.name().await
    }

    pub async fn store(&self) -> Result<Store, BackupError> {
        self.location.store().await
    }

    pub(super) async fn writable_store(&self) -> Result<Store, BackupError> {
        self.location.writable_store(&self.engine, &*self.audit).await
    }

    /// Creates and uploads a snapshot. It is an increment on the newest stored one if that is requested and possible.
    pub async fn save(&self, incremental: bool) -> Result<(SavedSnapshot, Entry), BackupError> {
        self.engine.check_live()?;
        let _guard = self.operation_lock.lock().await;
        let store = self.writable_store().await?;
        Box::pin(self.settings.save(&self.engine, &store)).await;
        let recorded = self.engine.view().state.recovery().last_full_snapshot().map(|full| full.snapshot.clone());
        let set = self.filter_own(store.set().await?);
        if let Some(recorded) = recorded.filter(|recorded| recorded.to == store.location()) {
            self.report_if_missing(&recorded, &set).await;
        }
        let plan = self.filter_epoch(&set).usable_plan(RestoreTarget::Newest).ok();
        let newest = plan
            .and_then(|plan| Some(IncrementBase { key_version: Some(plan.full.key_version), ..increment_base(plan.last())? }));
        let base = newest.clone().filter(|_| incremental);
        let mut staged = self.backups.clone().create(base.clone()).await?;
        if incremental && base.is_none() {
            staged.note =
                "saving a full snapshot instead of an incremental one: there is no full snapshot to build on".to_owned();
        }
        if let Err(why) = self.audit.copy_through(staged.entry.revision).await {
            tracing::warn!(why, "a snapshot is saved before all of its audit records");
            let separator = if staged.note.is_empty() { "" } else { "; " };
            staged.note = format!("{}{separator}its audit records are not all in the backup store yet: {why}", staged.note);
        }
        if let (EntryKind::Full, Some(newest)) = (staged.entry.kind, newest) {
            self.save_bridge(&store, newest, &mut staged).await?;
        }
        let saved = self.upload(&store, &staged).await?;
        if self.engine.backup.progress().failure().is_some() {
            // The location works again, and the caller's next command should see that.
            self.engine.backup.progress.send_modify(|progress| progress.check_error = None);
            self.flush().await;
        }
        Ok((saved, staged.entry.clone()))
    }

    /// Saves changed settings and seals while this node leads, without waiting for the next snapshot.
    pub async fn keep_settings_saved(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        while tracker.config.to.is_some() {
            tokio::time::sleep(SETTINGS_POLL).await;
            if !(tracker.replica.is_leader() && tracker.is_active() && self.settings.is_due(&self.engine).await) {
                continue;
            }
            // The regular check reports a location that cannot be used.
            let store = self.writable_store().await;
            if let Ok(store) = &store {
                self.settings.save(&self.engine, store).await;
            }
            if store.is_err() || self.settings.failure().is_some() {
                tokio::time::sleep(SETTINGS_RETRY).await;
            }
        }
    }

    /// Raises an alert if the newest full snapshot is gone. After the next one is saved, nothing would show that any was lost.
    async fn report_if_missing(&self, recorded: &SavedSnapshot, set: &BackupSet) {
        let SavedSnapshot { file, to, .. } = recorded;
        if set.entries.iter().any(|entry| entry.file == *file) {
            return;
        }
        let node = self.engine.node_id;
        let text = format!(
            "node {node} cannot find the earlier snapshot {file} in {to} and starts a new backup set there. Check that the volume is mounted"
        );
        tracing::warn!("{text}");
        let subject = "snapshots that are gone".to_owned();
        let manual = "alerts.md#snapshots-are-gone";
        NodeAlert { kind: AlertKind::Snapshot, severity: Severity::Critical, subject, text, manual }
            .raise(&self.engine, "backup")
            .await;
    }

    /// Uploads a snapshot, and records it in the journal.
    async fn upload(&self, store: &Store, staged: &StagedSnapshot) -> Result<SavedSnapshot, BackupError> {
        self.writable_store().await?;
        store.put(&staged.path, &staged.entry, staged.signed.clone(), |_| ()).await?;
        let saved = describe_snapshot(staged, store.location());
        self.record(RecoverySystemCommand::Saved(saved.clone())).await?;
        tracing::info!(file = saved.file, bytes = saved.bytes, to = store.location(), "saved a snapshot");
        Ok(saved)
    }

    /// Saves the increment from the newest stored snapshot to a new full one. If it cannot be created, the full one's note
    /// reports the gap.
    async fn save_bridge(&self, store: &Store, newest: IncrementBase, full: &mut StagedSnapshot) -> Result<(), BackupError> {
        if newest.epoch != full.entry.epoch || newest.revision >= full.entry.revision {
            return Ok(());
        }
        let from = newest.revision;
        match self.backups.clone().create_bridge(newest, full.path.clone()).await {
            Ok(increment) => self.upload(store, &increment).await.map(drop),
            Err(why) => {
                let revision = full.entry.revision;
                tracing::warn!(%why, from, to = revision, "no incremental snapshot covers the records before the full snapshot");
                let gap = format!("no point between records {from} and {revision} can be restored: {why}");
                full.note = [std::mem::take(&mut full.note), gap]
                    .into_iter()
                    .filter(|note| !note.is_empty())
                    .collect::<Vec<_>>()
                    .join("; ");
                Ok(())
            }
        }
    }

    /// The snapshots that this cluster has saved in its location.
    pub async fn own_set(&self) -> Result<BackupSet, BackupError> {
        Ok(self.filter_own(self.store().await?.set().await?))
    }

    /// The record of this epoch's newest snapshot, leaving the continuous backup aside.
    pub async fn newest_snapshot(&self) -> Result<Option<u64>, BackupError> {
        Ok(self.filter_epoch(&self.own_set().await?).entries.last().map(|entry| entry.revision))
    }

    /// The entries that this cluster signed. Those that its keyring cannot decrypt are marked.
    pub(super) fn filter_own(&self, set: BackupSet) -> BackupSet {
        let barrier = self.backups.barrier();
        let signer = barrier.signer().public().to_string();
        let mut own = set.for_cluster(&hex::encode(&barrier.cluster())).filtered(|entry| entry.signer == signer);
        own.require_keys(|version| barrier.snapshot_key(version).is_some());
        own
    }

    pub(super) fn filter_epoch(&self, set: &BackupSet) -> BackupSet {
        let epoch = self.engine.view().state.epoch();
        set.filtered(|entry| entry.epoch == epoch)
    }

    /// Deletes the snapshots that `keep` does not retain. Returns them, and what the rest restores.
    pub async fn prune(&self, keep: RetentionPolicy, dry_run: bool) -> Result<(Vec<Entry>, Restorable), BackupError> {
        if !dry_run {
            self.engine.check_live()?;
        }
        // Until the continuous backup has moved onto the newest snapshot, it may need the one before.
        self.flush().await;
        let _guard = self.operation_lock.lock().await;
        let store = if dry_run { self.store().await? } else { self.writable_store().await? };
        let epoch = self.engine.view().state.epoch();
        // Snapshots of a later epoch must not count as the ones to keep.
        let mut set = self.filter_own(store.whole_set().await?).filtered(|entry| entry.epoch <= epoch);
        let mut prunable = store.prunable(&mut set, keep).await?;
        if !dry_run {
            for entry in &prunable {
                store.remove(entry).await?;
            }
        }
        let restorable = set
            .filtered(|entry| !prunable.contains(entry))
            .restorable()
            .with_known_revision(self.engine.view().state.revision().0);
        prunable.retain(|entry| !entry.is_continuous);
        if !dry_run && !prunable.is_empty() {
            let count = prunable.len() as u64;
            let bytes = prunable.iter().map(|entry| entry.bytes).sum();
            self.record(RecoverySystemCommand::Pruned { from: store.location().to_owned(), count, bytes }).await?;
        }
        Ok((prunable, restorable))
    }

    /// Records a backup event in the journal.
    pub async fn record(&self, system_command: RecoverySystemCommand) -> Result<(), BackupError> {
        let command = Command::System(Box::new(SystemCommand::Recovery(system_command)));
        let result = self.engine.submit_system("backup", command, RECORD_TIMEOUT).await;
        let (decided, _) = result.map_err(|error| BackupError::Journal(error.to_string()))?;
        decided.answer.map(drop).map_err(|rejection| BackupError::Journal(rejection.to_string()))
    }
}

/// The base for an increment that follows this entry.
pub(super) fn increment_base(newest: &Entry) -> Option<IncrementBase> {
    let chain = hex::decode(&newest.chain).ok()?.try_into().ok()?;
    Some(IncrementBase { epoch: newest.epoch, revision: newest.revision, chain, log_index: newest.log_index, key_version: None })
}

/// Builds the journal's description of a snapshot.
pub fn describe_snapshot(staged: &StagedSnapshot, location: &str) -> SavedSnapshot {
    let entry = &staged.entry;
    SavedSnapshot {
        file: entry.file.clone(),
        to: location.to_owned(),
        after: (entry.kind == EntryKind::Increment).then_some(Revision(entry.after_revision)),
        revision: Revision(entry.revision),
        log_index: entry.log_index,
        digest: hex::decode(&entry.digest).ok().and_then(|digest| digest.try_into().ok()).unwrap_or_default(),
        bytes: entry.bytes,
        secrets: entry.secrets,
        note: staged.note.clone(),
    }
}
