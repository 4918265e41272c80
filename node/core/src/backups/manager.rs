//! Puts snapshots into the store that this node is set up with, and tells the journal.

use super::continuous::Tail;
use super::create::{Backups, Made};
use super::{After, BackupError, Place, SettingsBackup};
use crate::alert::Concern;
use crate::engine::Engine;
use futures::future::BoxFuture;
use node_domain::Command;
use node_domain::command::Upkeep;
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Revision;
use node_domain::recovery::{RecoveryUpkeep, SavedSnapshot};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;
use storage_backup::{BackupSet, Entry, EntryKind, Keep, Restorable, Store, StoreError, Wanted};
use storage_crypto::hex;
use tokio::sync::Mutex;

/// Where a snapshot went that was made for a caller, as the journal has it.
pub const TO_CALLER: &str = "the caller";
/// How long the journal may take to hear of a snapshot.
const TELLING: Duration = Duration::from_secs(30);
/// How soon a new seal or a new leader's settings are saved.
const SETTINGS_POLL: Duration = Duration::from_millis(500);
const SETTINGS_RETRY: Duration = Duration::from_secs(5);

/// The copy of the audit log that belongs to every snapshot. It is a trait because the archive, which makes it, depends on this module.
pub trait AuditBackup: Send + Sync {
    /// Verifies some of the copies up to the record `newest`, and replaces lost ones. Returns the fault that remains.
    fn check(&self, newest: u64) -> BoxFuture<'_, Option<String>>;

    /// Copies all records up to `through` to the backup store.
    fn copy_through(&self, through: u64) -> BoxFuture<'_, Result<(), String>>;

    /// The same without listing the store again, for the leader, which knows what it has copied.
    fn copy_new(&self, through: u64) -> BoxFuture<'_, Result<(), String>>;

    /// Number and chain hash of this epoch's newest copied record, if it can be read.
    fn newest_copied<'a>(&'a self, store: &'a Store) -> BoxFuture<'a, Option<(u64, String)>>;

    /// The paths of this epoch's files that have a record after `revision`.
    fn paths_after<'a>(&'a self, store: &'a Store, revision: u64) -> BoxFuture<'a, Result<Vec<String>, StoreError>>;
}

/// Saves and deletes snapshots of this node's store, one thing at a time.
pub struct Saving {
    pub backups: Arc<Backups>,
    pub engine: Arc<Engine>,
    pub settings: Arc<SettingsBackup>,
    pub(super) place: Arc<Place>,
    pub(super) audit: Arc<dyn AuditBackup>,
    turn: Mutex<()>,
    /// It has its own lock, so that a long snapshot does not hold up the continuous backup.
    pub(super) tail: Mutex<Option<Tail>>,
    /// The regular check lists the continuous backup from this record on.
    pub(super) listed_from: AtomicU64,
}

impl Saving {
    pub fn new(
        backups: Arc<Backups>,
        engine: Arc<Engine>,
        place: Arc<Place>,
        audit: Arc<dyn AuditBackup>,
        settings: Arc<SettingsBackup>,
    ) -> Saving {
        Saving {
            backups,
            engine,
            settings,
            place,
            audit,
            turn: Mutex::new(()),
            tail: Mutex::new(None),
            listed_from: AtomicU64::new(0),
        }
    }

    /// Where snapshots of this node go, as the setting has it.
    pub fn place(&self) -> Option<&str> {
        self.place.setting()
    }

    /// Its name as the journal has it.
    pub async fn place_name(&self) -> Result<String, BackupError> {
        self.place.name().await
    }

    pub async fn store(&self) -> Result<Store, BackupError> {
        self.place.store().await
    }

    pub(super) async fn writable(&self) -> Result<Store, BackupError> {
        self.place.writable(&self.engine, &*self.audit).await
    }

    /// Makes a snapshot and puts it into the store: the increment after the newest there where that can be and is wanted.
    pub async fn save(&self, incremental: bool) -> Result<(SavedSnapshot, Entry), BackupError> {
        self.engine.check_live()?;
        let _turn = self.turn.lock().await;
        let store = self.writable().await?;
        Box::pin(self.settings.save(&self.engine, &store)).await;
        let recorded = self.engine.view().state.recovery().full().map(|full| full.snapshot.clone());
        let set = self.own(store.set().await?);
        if let Some(recorded) = recorded.filter(|recorded| recorded.to == store.place()) {
            self.report_if_missing(&recorded, &set).await;
        }
        let plan = self.of_this_epoch(&set).usable_plan(Wanted::Newest).ok();
        let newest = plan.and_then(|plan| Some(After { key_version: Some(plan.full.key_version), ..after(plan.last())? }));
        let after = newest.clone().filter(|_| incremental);
        let mut made = self.backups.clone().make(after.clone()).await?;
        if incremental && after.is_none() {
            made.note = "saving a full snapshot instead of an incremental one: there is no full snapshot to build on".to_owned();
        }
        if let Err(why) = self.audit.copy_through(made.entry.revision).await {
            tracing::warn!(why, "a snapshot is saved before all of its audit records");
            let separator = if made.note.is_empty() { "" } else { "; " };
            made.note = format!("{}{separator}its audit records are not all in the backup store yet: {why}", made.note);
        }
        if let (EntryKind::Full, Some(newest)) = (made.entry.kind, newest) {
            self.bridge(&store, newest, &mut made).await?;
        }
        let saved = self.keep(&store, &made).await?;
        if self.engine.backup.progress().failure().is_some() {
            // The location works again, and the caller's next command should see that.
            self.engine.backup.progress.send_modify(|progress| progress.check_error = None);
            self.flush().await;
        }
        Ok((saved, made.entry.clone()))
    }

    /// Saves changed settings and seals while this node leads, without waiting for the next snapshot.
    pub async fn keep_settings_saved(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        while tracker.config.to.is_some() {
            tokio::time::sleep(SETTINGS_POLL).await;
            if !(tracker.replica.leads() && tracker.is_active() && self.settings.is_due(&self.engine).await) {
                continue;
            }
            // The regular check reports a location that cannot be used.
            let store = self.writable().await;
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
        let (subject, manual) = ("snapshots that are gone".to_owned(), "alerts.md#snapshots-are-gone");
        Concern { kind: AlertKind::Snapshot, severity: Severity::Critical, subject, text, manual }
            .raise(&self.engine, "backup")
            .await;
    }

    /// Puts what was made where it should lie, and tells the journal.
    async fn keep(&self, store: &Store, made: &Made) -> Result<SavedSnapshot, BackupError> {
        self.writable().await?;
        store.put(&made.path, &made.entry, made.signed.clone(), |_| ()).await?;
        let saved = saved(made, store.place());
        self.tell(RecoveryUpkeep::Saved(saved.clone())).await?;
        tracing::info!(file = saved.file, bytes = saved.bytes, to = store.place(), "saved a snapshot");
        Ok(saved)
    }

    /// Saves what leads from the newest snapshot of the set to a full one that follows it; where nothing can, the full one says so.
    async fn bridge(&self, store: &Store, newest: After, full: &mut Made) -> Result<(), BackupError> {
        if newest.epoch != full.entry.epoch || newest.revision >= full.entry.revision {
            return Ok(());
        }
        let from = newest.revision;
        match self.backups.clone().make_bridge(newest, full.path.clone()).await {
            Ok(bridge) => self.keep(store, &bridge).await.map(drop),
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

    /// What this cluster has saved in its place.
    pub async fn own_set(&self) -> Result<BackupSet, BackupError> {
        Ok(self.own(self.store().await?.set().await?))
    }

    /// The record of this epoch's newest snapshot, leaving the continuous backup aside.
    pub async fn newest_snapshot(&self) -> Result<Option<u64>, BackupError> {
        Ok(self.of_this_epoch(&self.own_set().await?).entries.last().map(|entry| entry.revision))
    }

    /// The entries that this cluster signed. Those that its keyring cannot decrypt are marked.
    pub(super) fn own(&self, set: BackupSet) -> BackupSet {
        let sealing = self.backups.sealing();
        let signer = sealing.signer().public().to_string();
        let mut own = set.of_cluster(&hex::encode(&sealing.cluster())).filtered(|entry| entry.signer == signer);
        own.require_keys(|version| sealing.snapshot_key(version).is_some());
        own
    }

    pub(super) fn of_this_epoch(&self, set: &BackupSet) -> BackupSet {
        let epoch = self.engine.view().state.epoch();
        set.filtered(|entry| entry.epoch == epoch)
    }

    /// Deletes what need not stay. Returns the deleted snapshots, and what the rest restores.
    pub async fn prune(&self, keep: Keep, dry_run: bool) -> Result<(Vec<Entry>, Restorable), BackupError> {
        if !dry_run {
            self.engine.check_live()?;
        }
        // Until the continuous backup has moved onto the newest snapshot, it may need the one before.
        self.flush().await;
        let _turn = self.turn.lock().await;
        let store = if dry_run { self.store().await? } else { self.writable().await? };
        let epoch = self.engine.view().state.epoch();
        // Snapshots of a later epoch must not count as the ones to keep.
        let mut set = self.own(store.whole_set().await?).filtered(|entry| entry.epoch <= epoch);
        let mut doomed = store.prunable(&mut set, keep).await?;
        if !dry_run {
            for entry in &doomed {
                store.remove(entry).await?;
            }
        }
        let restorable =
            set.filtered(|entry| !doomed.contains(entry)).restorable().knowing(self.engine.view().state.revision().0);
        doomed.retain(|entry| !entry.is_continuous);
        if !dry_run && !doomed.is_empty() {
            let (count, bytes) = (doomed.len() as u64, doomed.iter().map(|entry| entry.bytes).sum());
            self.tell(RecoveryUpkeep::Pruned { from: store.place().to_owned(), count, bytes }).await?;
        }
        Ok((doomed, restorable))
    }

    /// Tells the journal what became of a snapshot.
    pub async fn tell(&self, upkeep: RecoveryUpkeep) -> Result<(), BackupError> {
        let command = Command::Upkeep(Box::new(Upkeep::Recovery(upkeep)));
        let told = self.engine.submit_own("backup", command, TELLING).await;
        let (decided, _) = told.map_err(|lost| BackupError::Journal(lost.to_string()))?;
        decided.answer.map(drop).map_err(|rejection| BackupError::Journal(rejection.to_string()))
    }
}

/// Where the next increment goes on.
pub(super) fn after(newest: &Entry) -> Option<After> {
    let chain = hex::decode(&newest.chain).ok()?.try_into().ok()?;
    Some(After { epoch: newest.epoch, revision: newest.revision, chain, log_index: newest.log_index, key_version: None })
}

/// What the journal keeps of a snapshot.
pub fn saved(made: &Made, place: &str) -> SavedSnapshot {
    let entry = &made.entry;
    SavedSnapshot {
        file: entry.file.clone(),
        to: place.to_owned(),
        after: (entry.kind == EntryKind::Increment).then_some(Revision(entry.after_revision)),
        revision: Revision(entry.revision),
        log_index: entry.log_index,
        digest: hex::decode(&entry.digest).ok().and_then(|digest| digest.try_into().ok()).unwrap_or_default(),
        bytes: entry.bytes,
        secrets: entry.secrets,
        note: made.note.clone(),
    }
}
