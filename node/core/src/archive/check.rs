//! Every node checks that the archived segments are still in the backup store, a few at a time.

use super::{Archive, Unreached, files_per_check};
use crate::backups::BackupError;
use node_domain::areas::archive::ArchivedSegment;
use node_domain::ids::Revision;
use std::sync::Arc;
use std::time::Duration;
use storage_backup::Store;

const PERIOD: Duration = Duration::from_secs(15);
/// Most unusable segments that are remembered.
const FAULTS_MAX: usize = 1_000;

/// Checks names and sizes for as long as the node runs. Contents are checked whenever a segment is read.
pub async fn keep_checking(archive: Arc<Archive>) {
    let mut checked = Revision(0);
    while archive.has_place() {
        tokio::time::sleep(PERIOD).await;
        // The indicator `backup` reports a store that does not answer.
        if let Err(error) = archive.check_segments(&mut checked).await {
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

    /// Remembers the result of an attempt to use a segment.
    pub(super) fn note_fault(&self, segment: &ArchivedSegment, fault: Option<&Unreached>) {
        let mut faults = self.faults.lock();
        match fault {
            None => drop(faults.remove(&segment.last.0)),
            Some(why @ (Unreached::Missing(_) | Unreached::Changed { .. })) if faults.len() < FAULTS_MAX => {
                faults.insert(segment.last.0, why.to_string());
            }
            Some(_) => {}
        }
        metrics::gauge!("holdfast_journal_archive_faults").set(faults.len() as f64);
    }

    async fn check_segments(&self, checked: &mut Revision) -> Result<(), BackupError> {
        let segments = self.engine.view().state.areas().archive.clone();
        if segments.count() == 0 {
            return Ok(());
        }
        let store = self.place.store().await?;
        if *checked >= segments.newest() {
            *checked = Revision(0);
        }
        // Files that were put back must not wait for their turn.
        let faulty: Vec<u64> = self.faults.lock().keys().copied().collect();
        for last in faulty {
            let Ok(segment) = self.segment(last) else { continue };
            if !self.has_segment(&store, segment).await? || self.open(segment).await.is_err() {
                break;
            }
        }
        let next: Vec<ArchivedSegment> = segments.after(*checked).take(files_per_check(&store)).copied().collect();
        for segment in next {
            *checked = segment.last;
            self.has_segment(&store, segment).await?;
        }
        Ok(())
    }

    async fn has_segment(&self, store: &Store, segment: ArchivedSegment) -> Result<bool, BackupError> {
        let fault = match store.object_version(&segment.file()).await? {
            Some(found) if found.bytes == segment.bytes => return Ok(true),
            Some(found) => {
                Unreached::Changed { segment, why: format!("it has {} bytes instead of {}", found.bytes, segment.bytes) }
            }
            None => Unreached::Missing(segment),
        };
        self.note_fault(&segment, Some(&fault));
        Ok(false)
    }
}
