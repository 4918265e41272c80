//! The leader checks what the backup location restores, has lost files replaced by a full snapshot, and deletes merged ones.

use super::divergence::{has_foreign_file, snapshot_revision};
use super::{BackupError, BackupManager};
use crate::alert::NodeAlert;
use crate::engine::backup_tracker::CHECK_EVERY;
use node_domain::guard::{AlertKind, Severity};
use node_domain::recovery::BOOTSTRAP_EPOCH;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use storage_backup::{BackupSet, Entry, Probes, Restorable, RestoreTarget};
use storage_crypto::hex;
use tokio::time::{Instant, timeout};

const RETRY: Duration = Duration::from_secs(3);
/// A failure raises an alert once it has lasted for this many retries.
const ALERT_AFTER_RETRIES: u32 = 3;
/// How soon a new leader or a new root key leads to a check.
const TICK: Duration = Duration::from_secs(1);
/// Bounds the checks that requests can cause.
const PAUSE: Duration = Duration::from_millis(100);
/// A merged file stays for this many upload periods, because a restore or a copy may just have listed it.
const GRACE_PERIODS: u32 = 10;
/// One request lists this many snapshots with their manifests. Larger sets are checked less often, so that the cost stays the
/// same.
const SNAPSHOTS_PER_PAGE: usize = 500;

/// One check of the location.
pub(super) struct LocationCheck {
    /// The files of this epoch, with their faults.
    pub(super) set: BackupSet,
    pub(super) restorable: Restorable,
    /// Records that were saved there can no longer be restored.
    pub(super) has_lost: bool,
    /// The requests that listing the snapshots took.
    pages: u32,
}

impl LocationCheck {
    /// The oldest root key version that the newest snapshot needs.
    pub(super) fn key_version(&self) -> Option<u32> {
        self.set.filtered(|entry| !entry.is_continuous).usable_plan(RestoreTarget::Newest).ok().map(|plan| plan.full.key_version)
    }

    /// Files of the continuous backup whose records are in other, verified files.
    fn merged_files(&self) -> Vec<Entry> {
        let Ok(plan) = self.set.usable_plan(RestoreTarget::Newest) else { return Vec::new() };
        let is_merged =
            |entry: &&Entry| entry.is_continuous && entry.revision <= plan.last().revision && !plan.increments.contains(entry);
        self.set.entries.iter().filter(is_merged).cloned().collect()
    }
}

impl BackupManager {
    /// Checks the location while this node leads: regularly, and on request.
    pub async fn verify_regularly(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        let mut due = Instant::now();
        let mut checked_root = None;
        let mut had_lost = false;
        let mut merged_since = BTreeMap::new();
        while tracker.config.to.is_some() {
            let is_requested = timeout(TICK, tracker.check_now.notified()).await.is_ok();
            let root = (tracker.replica.is_leader() && tracker.is_active()).then(|| self.engine.view().state.keys().root());
            let is_new = std::mem::replace(&mut checked_root, root) != root;
            if root.is_none() || !(is_requested || is_new || Instant::now() >= due) {
                continue;
            }
            let mut period = CHECK_EVERY;
            if let Some(verified) = self.verify_and_publish(is_requested).await {
                period *= verified.pages;
                if verified.has_lost && !had_lost {
                    self.report_loss(&verified.restorable).await;
                }
                had_lost = verified.has_lost;
                merged_since = self.delete_merged(&verified, &merged_since).await;
            }
            due = Instant::now() + if tracker.progress().check_error.is_some() { RETRY } else { period };
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Raises one alert for each persistent failure. It is a separate task, because uploads and checks may hang.
    pub async fn alert_on_failure(self: Arc<Self>) {
        let tracker = &self.engine.backup;
        let tolerated = tracker.config.continuous_every().map_or(RETRY, |every| every.clamp(TICK, RETRY)) * ALERT_AFTER_RETRIES;
        let mut working_at = Instant::now();
        let mut is_raised = false;
        while tracker.config.to.is_some() {
            tokio::time::sleep(TICK).await;
            let Some(text) = tracker.progress().failure().filter(|_| tracker.replica.is_leader()) else {
                working_at = Instant::now();
                is_raised = false;
                continue;
            };
            if !is_raised && working_at.elapsed() >= tolerated {
                let subject = "the backup location".to_owned();
                let manual = "alerts.md#snapshots-fail-or-are-late";
                let alert = NodeAlert { kind: AlertKind::Snapshot, severity: Severity::Critical, subject, text, manual };
                is_raised = alert.raise(&self.engine, "backup").await;
            }
        }
    }

    /// A requested check reads from every file that a restore needs. A regular one reads a few in turn, to bound its cost.
    async fn verify_and_publish(&self, is_requested: bool) -> Option<LocationCheck> {
        let tracker = &self.engine.backup;
        let view = self.engine.view();
        let stamp = view.state.stamp();
        let root = view.state.keys().root();
        let full = view.state.recovery().last_full_snapshot().map(|full| full.at);
        drop(view);
        tracker.progress.send_modify(|progress| progress.check_begun += 1);
        let mut verified = self.verify(if is_requested { Probes::All } else { Probes::InTurn }).await;
        if verified.is_ok()
            && let Ok(store) = self.store().await
        {
            Box::pin(self.settings.check(&self.engine, &store)).await;
        }
        if let Ok(LocationCheck { restorable, .. }) = &mut verified
            && restorable.problem.is_none()
        {
            restorable.problem = self.audit.check(restorable.revision).await.or_else(|| self.backups.state_mismatch());
        }
        let now = self.backups.log_time(&self.engine.view().state);
        tracker.progress.send_modify(|progress| {
            progress.check_ended = progress.check_begun;
            progress.checked_at = Some(now);
            progress.is_unconfirmed = false;
            progress.check_error = verified.as_ref().err().map(ToString::to_string);
            // The first snapshot of an epoch is still to come.
            let found = verified.as_ref().ok().filter(|verified| full.is_some() || verified.restorable.revision > 0);
            let entries = found.iter().flat_map(|verified| &verified.set.entries);
            progress.earlier_key_revision = entries.filter(|entry| entry.key_version < root).map(|entry| entry.revision).max();
            progress.restorable = found.map(|verified| verified.restorable.clone());
        });
        let verified = verified.ok()?;
        let mut needed = tracker.full_needed_after.lock();
        if verified.has_lost || verified.key_version() < Some(root) {
            *needed = Some(stamp);
        } else if *needed < full {
            *needed = None;
        }
        Some(verified)
    }

    /// Lists the location, and reads the files that a restore would use unless this node has already done so.
    pub(super) async fn verify(&self, probes: Probes) -> Result<LocationCheck, BackupError> {
        let verified = self.verify_once(probes).await?;
        if self.engine.backup.replica.is_leader() && has_foreign_file(&self.engine, &verified.set).await {
            // Claiming the location again marks that file as abandoned.
            self.location.claim.lock().await.is_checked = false;
            return self.verify_once(probes).await;
        }
        // A listing is not atomic: files that are written or pruned meanwhile can look like a gap.
        if verified.has_lost { self.verify_once(probes).await } else { Ok(verified) }
    }

    async fn verify_once(&self, probes: Probes) -> Result<LocationCheck, BackupError> {
        let store = self.writable_store().await?;
        let view = self.engine.view();
        let recorded = view.state.recovery().last_snapshot().filter(|saved| saved.snapshot.to == store.location());
        let saved = recorded.map_or(0, |saved| saved.snapshot.revision.0).max(self.engine.backup.progress().saved_revision);
        let cluster = hex::encode(view.state.cluster());
        let epoch = view.state.epoch();
        let revision = view.state.revision().0;
        drop(view);
        let listed = store.set_from(&cluster, epoch, self.listed_from.load(Ordering::Relaxed)).await?;
        let pages = 1 + (listed.entries.iter().filter(|entry| !entry.is_continuous).count() / SNAPSHOTS_PER_PAGE) as u32;
        let all = self.filter_own(listed);
        let timelines = store.timelines(&cluster).await?;
        let followed = timelines.follow(&all, None);
        let live = followed.as_ref().ok().filter(|followed| followed.entries.last().is_some_and(|entry| entry.epoch == epoch));
        let mut set = self.filter_epoch(live.unwrap_or(&all));
        store.verify_newest(&mut set, probes).await?;
        let mut restorable = set.restorable().with_known_revision(revision);
        let saved = set.entries.iter().map(|entry| entry.revision).fold(saved, u64::max);
        let has_lost = restorable.revision < saved;
        let newest =
            timelines.successions.iter().find(|record| !record.is_revoked).map_or(BOOTSTRAP_EPOCH, |record| record.epoch);
        if newest != epoch {
            self.location.timelines_changed.notify_one();
        }
        let problem = match followed.map(|followed| followed.entries.last().map(|entry| entry.epoch)) {
            _ if has_lost => Some(format!("the files up to record {saved} were saved, but are missing")),
            Ok(Some(other)) if other != epoch => {
                Some(format!("a restore follows epoch {other} unless it is given --epoch {epoch}"))
            }
            Ok(_) => None,
            Err(ambiguous) => Some(ambiguous.to_string()),
        };
        restorable.problem = restorable.problem.or(problem);
        Ok(LocationCheck { set, restorable, pages, has_lost })
    }

    async fn report_loss(&self, restorable: &Restorable) {
        let text = format!("{}: {restorable}. A new full snapshot will be saved", self.location().unwrap_or_default());
        tracing::warn!("{text}");
        let subject = "backup files that are missing or unusable".to_owned();
        let manual = "alerts.md#snapshots-are-gone";
        NodeAlert { kind: AlertKind::Snapshot, severity: Severity::Critical, subject, text, manual }
            .raise(&self.engine, "backup")
            .await;
    }

    /// Deletes the files whose grace period is over. Returns since when each file is known to be merged.
    async fn delete_merged(&self, verified: &LocationCheck, known: &BTreeMap<String, Instant>) -> BTreeMap<String, Instant> {
        let merged = verified.merged_files();
        let grace = self.engine.backup.config.continuous_every().map_or(CHECK_EVERY, |every| every.saturating_mul(GRACE_PERIODS));
        let since = |entry: &Entry| known.get(&entry.file).copied().unwrap_or_else(Instant::now);
        let expired: Vec<&Entry> = merged.iter().rev().filter(|entry| since(entry).elapsed() >= grace).collect();
        // Deletion is attempted once per expired file. Files that cannot be deleted are no longer listed once a newer snapshot
        // exists.
        let waiting = merged.iter().filter(|entry| !expired.contains(entry)).map(|entry| entry.revision);
        self.listed_from.store(waiting.fold(snapshot_revision(&verified.set), u64::min), Ordering::Relaxed);
        for entry in expired {
            // With credentials that cannot delete, the files stay.
            if let Err(error) = self.delete(entry).await {
                tracing::debug!(%error, "merged files of the continuous backup were not deleted");
                break;
            }
        }
        merged.iter().map(|entry| (entry.file.clone(), since(entry))).collect()
    }

    async fn delete(&self, entry: &Entry) -> Result<(), BackupError> {
        self.engine.check_live()?;
        Ok(self.store().await?.remove(entry).await?)
    }
}
