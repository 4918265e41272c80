//! Reads files back, so that only intact ones count as restorable.

use super::{Store, StoreError};
use crate::check::{CheckError, check_entry};
use crate::entry::Entry;
use crate::restorable::Restorable;
use crate::retention::{RetentionPolicy, select_expired};
use crate::set::{BackupSet, RestorePlan, RestoreTarget};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use storage::{RealDisk, snapshot::SnapshotError};

/// Increments in an object store that one regular check probes. Each takes two requests.
const PROBED_INCREMENTS_MAX: usize = 3;
/// An unreadable file is tried again after this time, which is before the next regular check.
const UNREADABLE_RETRY: Duration = Duration::from_secs(20);

/// Which files a check reads from, among those that it has verified before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probes {
    /// Every one.
    All,
    /// In an object store, the full snapshot and the few increments that were read longest ago.
    InTurn,
}

/// An intact file on this machine.
#[derive(Clone, Debug)]
pub struct LocalCopy {
    /// The local path.
    pub path: PathBuf,
    /// The position in the Raft log that its header names.
    pub position: Vec<u8>,
}

impl Store {
    /// Verifies a whole file against its signature, after a download to `scratch` if necessary. The inner error says why the file
    /// is unusable.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn checked_copy(&self, entry: &Entry, scratch: &Path) -> Result<Result<LocalCopy, String>, StoreError> {
        // A running cluster deletes the files of its continuous backup soon, so those are always copied.
        let in_place = self.local_path(&entry.file).filter(|_| !entry.is_continuous);
        let path = in_place.clone().unwrap_or_else(|| scratch.join(format!("{}.copy", entry.file.replace('/', "_"))));
        if in_place.is_none() {
            // An earlier attempt may have left a copy. If it cannot be removed, the download fails.
            let _ = tokio::fs::remove_file(&path).await;
            match self.fetch_file(&entry.path(), &path).await {
                Ok(true) => {}
                Ok(false) => return Ok(Err(format!("{} is missing", entry.file))),
                Err(StoreError::Unreadable { what, cause, .. }) => return Ok(Err(self.note_unreadable(entry, &what, &cause))),
                Err(error) => return Err(error),
            }
        }
        let file = path.clone();
        let expected = entry.clone();
        let checked = tokio::task::spawn_blocking(move || check_entry(&RealDisk, &file, &expected, None, None, |_| ())).await;
        let checked = checked.map_err(|error| StoreError::Disk { action: "check", path: path.clone(), cause: error.into() })?;
        if let Err(CheckError::Snapshot(SnapshotError::Io { source, .. })) = &checked
            && source.kind() == ErrorKind::PermissionDenied
        {
            return Ok(Err(self.note_unreadable(entry, &entry.file, &source.to_string())));
        }
        // A failed read may succeed next time.
        let is_final = !matches!(checked, Err(CheckError::Snapshot(SnapshotError::Io { .. })));
        let checked = checked.map_err(|error| error.to_string().replace(&path.display().to_string(), &entry.file));
        if is_final && let Some(cached) = self.cache.lock().get_mut(&entry.name()) {
            cached.verdict = Some(checked.as_ref().map(drop).map_err(String::clone));
            cached.read_at = Some(Instant::now());
        }
        Ok(checked.map(|found| LocalCopy { path, position: found.checked.header.position }))
    }

    /// Reads the files that lead to the newest record of one cluster's set, and notes their faults in it. A file that this store has
    /// checked before is read again only if its size, time or ETag has changed. Otherwise it is only probed.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn verify_newest(&self, set: &mut BackupSet, probes: Probes) -> Result<(), StoreError> {
        let probed_max = if self.directory.is_some() || probes == Probes::All { usize::MAX } else { PROBED_INCREMENTS_MAX };
        self.verify_plan(set, probed_max).await
    }

    async fn verify_plan(&self, set: &mut BackupSet, probed_max: usize) -> Result<(), StoreError> {
        while let Ok(plan) = set.usable_plan(RestoreTarget::Newest) {
            let probed = self.due_for_probe(&plan, probed_max);
            let mut is_intact = true;
            for entry in plan.increments.iter().rev().chain([&plan.full]) {
                is_intact &= self.verify(entry, set, probed.contains(&entry)).await?;
            }
            if is_intact {
                break;
            }
        }
        Ok(())
    }

    /// Verifies the files to be retained in one cluster's set, and returns those that can then be deleted.
    ///
    /// # Errors
    /// If a store request or disk I/O fails.
    pub async fn prunable(&self, set: &mut BackupSet, policy: RetentionPolicy) -> Result<Vec<Entry>, StoreError> {
        let fulls = set.usable().fulls().rev().cloned().collect::<Vec<_>>();
        let mut intact = 0;
        for full in &fulls {
            if intact < policy.fulls.max(1) && self.verify(full, set, true).await? {
                intact += 1;
            }
        }
        self.verify_plan(set, usize::MAX).await?;
        self.without_named(select_expired(set, policy)).await
    }

    /// As [`BackupSet::restorable`], for callers without a cluster to ask: the audit backup shows which later records existed.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn restorable(&self, set: &BackupSet) -> Result<Restorable, StoreError> {
        let restorable = set.restorable();
        let Some(entry) = set.entries.first() else { return Ok(restorable) };
        let cluster = storage_crypto::hex::decode(&entry.cluster).ok().and_then(|bytes| <[u8; 16]>::try_from(bytes).ok());
        let Some(cluster) = cluster else { return Ok(restorable) };
        let copies = self.audit_files(&cluster).await?;
        let epoch = restorable.epoch;
        let last_records = copies.iter().filter(|file| file.epoch == epoch).map(|file| file.last);
        Ok(restorable.with_known_revision(last_records.max().unwrap_or(0)))
    }

    /// The increments that were read longest ago, and always the full snapshot, which a lifecycle rule reaches first.
    fn due_for_probe<'a>(&self, plan: &'a RestorePlan, increments_max: usize) -> Vec<&'a Entry> {
        let mut due: Vec<&Entry> = plan.increments.iter().collect();
        let cache = self.cache.lock();
        due.sort_by_cached_key(|entry| cache.get(&entry.name()).and_then(|cached| cached.read_at).unwrap_or_else(Instant::now));
        due.truncate(increments_max);
        due.push(&plan.full);
        due
    }

    /// Whether a restore could still read an intact file and its manifest. Deleted ones are left to the next listing.
    async fn probe_entry(&self, entry: &Entry) -> Result<Result<(), String>, StoreError> {
        for path in [entry.name(), entry.path()] {
            match self.probe(&path).await {
                Ok(_) => {}
                Err(StoreError::Unreadable { what, cause, .. }) => return Ok(Err(self.note_unreadable(entry, &what, &cause))),
                Err(error) => return Err(error),
            }
        }
        if let Some(cached) = self.cache.lock().get_mut(&entry.name()) {
            cached.read_at = Some(Instant::now());
        }
        Ok(Ok(()))
    }

    /// Returns the fault, and remembers it so that no new increment builds on the file.
    fn note_unreadable(&self, entry: &Entry, path: &str, cause: &str) -> String {
        let why = format!("{path} cannot be read: {cause}");
        if let Some(cached) = self.cache.lock().get_mut(&entry.name()) {
            cached.verdict = Some(Err(why.clone()));
            cached.expires_at = Some(Instant::now() + UNREADABLE_RETRY);
        }
        why
    }

    async fn verify(&self, entry: &Entry, set: &mut BackupSet, is_probed: bool) -> Result<bool, StoreError> {
        let cached = self.cache.lock().get(&entry.name()).and_then(|manifest| manifest.verdict.clone());
        let verdict = match cached {
            Some(Ok(())) if is_probed => self.probe_entry(entry).await?,
            Some(verdict) => verdict,
            None => {
                let scratch = temporary_directory()?;
                self.checked_copy(entry, scratch.path()).await?.map(drop)
            }
        };
        let Err(why) = verdict else { return Ok(true) };
        set.faults.insert(entry.file.clone(), why);
        Ok(false)
    }
}

pub(crate) fn temporary_directory() -> Result<tempfile::TempDir, StoreError> {
    tempfile::tempdir().map_err(|cause| StoreError::Disk {
        action: "create a directory in",
        path: tempfile::env::temp_dir(),
        cause,
    })
}
