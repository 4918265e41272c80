//! Every node checks that the archived segments are still in the backup store, a few at a time.

use super::{Archive, ArchiveError, files_per_check};
use crate::backups::BackupError;
use node_domain::areas::archive::ArchivedSegment;
use node_domain::ids::Revision;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::{ObjectVersion, Store};

const PERIOD: Duration = Duration::from_secs(15);
/// Most unusable segments that are remembered.
const FAULTS_MAX: usize = 1_000;

#[derive(Default)]
struct Progress {
    /// The last record of the segment that was checked last.
    checked: u64,
    /// Damaged files, which are not downloaded again until they change.
    damaged: BTreeMap<u64, ObjectVersion>,
}

/// Checks names and sizes for as long as the node runs. Contents are checked whenever a segment is read.
pub async fn run_segment_checks(archive: Arc<Archive>) {
    let mut progress = Progress::default();
    while archive.has_location() {
        tokio::time::sleep(PERIOD).await;
        // The indicator `backup` reports a store that does not answer.
        if let Err(error) = archive.check_segments(&mut progress).await {
            tracing::debug!(%error, "archived segments could not be checked");
        }
    }
}

impl Archive {
    /// How many segments are known to be missing or damaged, and what is wrong with the oldest.
    pub fn faults(&self) -> Option<(usize, String)> {
        let faults = self.faults.lock();
        faults.first_key_value().map(|(_, why)| (faults.len(), why.clone()))
    }

    /// The records from the oldest to the newest archived segment that the location lacks. Empty if it has all.
    ///
    /// # Errors
    /// If the location cannot be listed.
    pub async fn missing_range(&self) -> Result<Range<u64>, BackupError> {
        let segments = self.engine.view().state.areas().archive.clone();
        let listed: BTreeMap<String, u64> =
            self.location.store().await?.list_folder(Some("journal")).await?.into_iter().collect();
        let is_stored =
            |segment: &ArchivedSegment| listed.get(segment.file().trim_start_matches("journal/")) == Some(&segment.bytes);
        let missing = segments.after(Revision(0)).filter(|segment| !is_stored(segment));
        let ranges = missing.map(|segment| segment.first.0..segment.last.0 + 1);
        Ok(ranges.reduce(|older, newer| older.start..newer.end).unwrap_or_default())
    }

    /// Remembers the result of an attempt to use a segment.
    pub(super) fn note_fault(&self, segment: &ArchivedSegment, fault: Option<&ArchiveError>) {
        let mut faults = self.faults.lock();
        match fault {
            None => drop(faults.remove(&segment.last.0)),
            Some(why @ (ArchiveError::Missing(_) | ArchiveError::Changed { .. })) if faults.len() < FAULTS_MAX => {
                faults.insert(segment.last.0, why.to_string());
            }
            Some(_) => {}
        }
        metrics::gauge!("holdfast_journal_archive_faults").set(faults.len() as f64);
    }

    async fn check_segments(&self, progress: &mut Progress) -> Result<(), BackupError> {
        let segments = self.engine.view().state.areas().archive.clone();
        if segments.count() == 0 {
            return Ok(());
        }
        let store = self.location.store().await?;
        // Recheck known faults first, so that a restored file is noticed without waiting for a full pass.
        let faulty: Vec<u64> = self.faults.lock().keys().copied().take(files_per_check(&store)).collect();
        for last in faulty {
            let Ok(segment) = self.segment(last) else { continue };
            self.check_segment(&store, segment, progress).await?;
        }
        let after = Revision(if progress.checked < segments.newest().0 { progress.checked } else { 0 });
        let next: Vec<ArchivedSegment> = segments.after(after).take(files_per_check(&store)).copied().collect();
        for segment in next {
            progress.checked = segment.last.0;
            self.check_segment(&store, segment, progress).await?;
        }
        Ok(())
    }

    async fn check_segment(&self, store: &Store, segment: ArchivedSegment, progress: &mut Progress) -> Result<(), BackupError> {
        let Some(found) = store.object_version(&segment.file()).await? else {
            self.note_fault(&segment, Some(&ArchiveError::Missing(segment)));
            return Ok(());
        };
        let was_faulty = self.faults.lock().contains_key(&segment.last.0);
        if found.bytes != segment.bytes {
            let why = format!("it has {} bytes instead of {}", found.bytes, segment.bytes);
            self.note_fault(&segment, Some(&ArchiveError::Changed { segment: Box::new(segment), why }));
        } else if was_faulty
            && progress.damaged.get(&segment.last.0) != Some(&found)
            && matches!(self.open(segment).await, Err(ArchiveError::Changed { .. }))
        {
            progress.damaged.insert(segment.last.0, found);
        }
        Ok(())
    }
}
