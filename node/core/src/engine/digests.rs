//! Keeps a node's recent state digests, for comparison with the majority's. `repair/consistency.rs` schedules the consistency
//! checks.

use super::divergence::DivergenceMarker;
use super::view::send_if_watched;
use node_domain::Batch;
use node_domain::event::Event;
use node_domain::ids::Revision;
use node_domain::repair::RepairEvent;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use tokio::sync::watch;

/// Number of batches whose digests are kept: far more than are applied between starting a check and applying its record.
const HISTORY_MAX: usize = 16_384;
/// How long a digest request waits for this node to apply the requested record.
pub(crate) const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// The digest of a state.
pub type Digest = [u8; 32];

/// A node's recent state digests, and the result of comparing them.
pub struct Digests {
    history: Mutex<VecDeque<(Revision, Digest)>>,
    newest: watch::Sender<Revision>,
    agreed: watch::Sender<Revision>,
    disk: Arc<dyn Disk>,
    data: PathBuf,
}

impl Digests {
    pub fn new(disk: Arc<dyn Disk>, data: PathBuf) -> Digests {
        let newest = watch::channel(Revision(0)).0;
        let agreed = watch::channel(Revision(0)).0;
        Digests { history: Mutex::default(), newest, agreed, disk, data }
    }

    /// Records the digest after a batch.
    pub fn record(&self, revision: Revision, digest: Digest) {
        let mut history = self.history.lock();
        // A batch without records changes neither the revision nor the digest.
        if history.back().is_some_and(|(last, _)| *last == revision) {
            return;
        }
        if history.len() == HISTORY_MAX {
            history.pop_front();
        }
        history.push_back((revision, digest));
        drop(history);
        send_if_watched(&self.newest, revision);
    }

    /// Clears the history, after the state was replaced.
    pub fn clear(&self) {
        self.history.lock().clear();
    }

    /// Returns the digest at a revision, if it is in the history.
    pub fn at(&self, revision: Revision) -> Option<Digest> {
        let history = self.history.lock();
        let at = history.binary_search_by_key(&revision, |(revision, _)| *revision).ok()?;
        Some(history[at].1)
    }

    /// Like [`at`](Digests::at), but waits briefly for the revision to be applied.
    pub(crate) async fn wait_for(&self, revision: Revision) -> Option<Digest> {
        let mut newest = self.newest.subscribe();
        let reached = newest.wait_for(|newest| *newest >= revision);
        // A node that lags too far reports no digest.
        let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, reached).await;
        self.at(revision)
    }

    /// Compares the digests recorded in the batch at log `index` with the local history.
    ///
    /// # Errors
    /// If the state has diverged. The data directory is then marked.
    pub fn compare(&self, index: u64, batch: &Batch) -> Result<(), String> {
        for event in batch.decisions.iter().flat_map(|decision| &decision.events) {
            let Event::Repair(RepairEvent::StateChecked { revision, digest }) = event else { continue };
            // There is no digest if the node started, or installed a snapshot, after that record.
            let Some(own) = self.at(*revision) else { continue };
            if own != *digest {
                let why = format!(
                    "the state at record {} differs from that of most members: this node's copy has diverged",
                    revision.0
                );
                tracing::error!(why, "this node stops applying log entries");
                if let Err(error) = DivergenceMarker::mark(&*self.disk, &self.data, index, &why) {
                    tracing::error!(%error, "the data directory could not be marked as diverged; the next check will detect the divergence again");
                }
                return Err(why);
            }
            self.agreed.send_replace(*revision);
        }
        Ok(())
    }

    /// Whether this node is marked as diverged.
    pub fn has_diverged(&self) -> bool {
        DivergenceMarker::read(&*self.disk, &self.data).is_ok_and(|mark| mark.is_some())
    }

    /// Watches the last revision at which this state matched the majority's.
    pub(crate) fn watch_agreed(&self) -> watch::Receiver<Revision> {
        self.agreed.subscribe()
    }

    /// Removes the divergence marker.
    pub(crate) async fn clear_marker(&self) -> Result<(), String> {
        if !self.has_diverged() {
            return Ok(());
        }
        let disk = self.disk.clone();
        let data = self.data.clone();
        let cleared = raft::offload(move || DivergenceMarker::clear(&*disk, &data)).await;
        cleared.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::system_decision;
    use node_domain::ids::Stamp;
    use std::path::Path;
    use storage::MemoryDisk;

    fn digests() -> Digests {
        let disk = MemoryDisk::new();
        disk.create_dir_all(Path::new("/d")).unwrap();
        Digests::new(Arc::new(disk), PathBuf::from("/d"))
    }

    fn check_of(revision: u64, digest: Digest) -> Batch {
        let event = Event::Repair(RepairEvent::StateChecked { revision: Revision(revision), digest });
        Batch { based_on: Revision(9), decisions: vec![system_decision(Stamp(1), event)] }
    }

    #[test]
    fn a_digest_that_differs_marks_the_directory_and_one_that_agrees_does_not() {
        let digests = digests();
        digests.record(Revision(5), [5; 32]);
        digests.record(Revision(7), [7; 32]);
        digests.compare(20, &check_of(7, [7; 32])).unwrap();
        digests.compare(21, &check_of(6, [9; 32])).unwrap();
        assert!(!digests.has_diverged());
        let why = digests.compare(22, &check_of(5, [6; 32])).unwrap_err();
        assert!(why.contains("record 5 differs from that of most members: this"), "{why}");
        let mark = DivergenceMarker::read(&*digests.disk, &digests.data).unwrap().unwrap();
        assert_eq!((mark.index, mark.times), (22, 1));
    }

    #[test]
    fn only_so_much_is_remembered_and_nothing_of_another_state() {
        let digests = digests();
        for revision in 0..HISTORY_MAX as u64 + 100 {
            digests.record(Revision(revision), [1; 32]);
        }
        assert_eq!(digests.history.lock().len(), HISTORY_MAX);
        assert_eq!((digests.at(Revision(99)), digests.at(Revision(100))), (None, Some([1; 32])));
        digests.clear();
        assert_eq!(digests.at(Revision(100)), None);
    }
}
