//! What a node remembers of the digests of its state, to compare with what most members had. Who compares, and when: `repair/consistency.rs`.

use super::divergence::DivergenceMarker;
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

/// Batches whose digests are remembered: far more than are folded between a check being made and being folded.
const HISTORY_MAX: usize = 16_384;
/// How long a node that is asked for a digest waits until it has come to that record.
pub(crate) const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);

/// The digest of a state.
pub type Digest = [u8; 32];

/// What one node remembers of its own digests, and what came of comparing them.
pub struct Digests {
    history: Mutex<VecDeque<(Revision, Digest)>>,
    newest: watch::Sender<Revision>,
    agreed: watch::Sender<Revision>,
    disk: Arc<dyn Disk>,
    data: PathBuf,
}

impl Digests {
    pub fn new(disk: Arc<dyn Disk>, data: PathBuf) -> Digests {
        let (newest, agreed) = (watch::channel(Revision(0)).0, watch::channel(Revision(0)).0);
        Digests { history: Mutex::default(), newest, agreed, disk, data }
    }

    /// Remembers the digest after a batch.
    pub fn record(&self, revision: Revision, digest: Digest) {
        let mut history = self.history.lock();
        // A batch without records leaves both where they were.
        if history.back().is_some_and(|(last, _)| *last == revision) {
            return;
        }
        if history.len() == HISTORY_MAX {
            history.pop_front();
        }
        history.push_back((revision, digest));
        drop(history);
        self.newest.send_replace(revision);
    }

    /// The state was replaced: what is remembered was of another one.
    pub fn clear(&self) {
        self.history.lock().clear();
    }

    /// The digest after a record, where it is remembered.
    pub fn at(&self, revision: Revision) -> Option<Digest> {
        let history = self.history.lock();
        let at = history.binary_search_by_key(&revision, |(revision, _)| *revision).ok()?;
        Some(history[at].1)
    }

    /// As [`at`](Digests::at), for a record that may have yet to be folded.
    pub(crate) async fn wait_for(&self, revision: Revision) -> Option<Digest> {
        let mut newest = self.newest.subscribe();
        let reached = newest.wait_for(|newest| *newest >= revision);
        // Whoever is too late is not counted.
        let _ = tokio::time::timeout(CATCH_UP_TIMEOUT, reached).await;
        self.at(revision)
    }

    /// Compares what the batch of log entry `index` says of the past with what is remembered of it.
    ///
    /// # Errors
    /// When the state has come apart; the directory is marked then.
    pub fn compare(&self, index: u64, batch: &Batch) -> Result<(), String> {
        for event in batch.decisions.iter().flat_map(|decision| &decision.events) {
            let Event::Repair(RepairEvent::StateChecked { revision, digest }) = event else { continue };
            // Nothing is remembered where the node started, or took a snapshot, after that record.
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

    /// Whether the state here has come apart from the others'.
    pub fn has_diverged(&self) -> bool {
        DivergenceMarker::read(&*self.disk, &self.data).is_ok_and(|mark| mark.is_some())
    }

    /// Told of each record at which this state was found to agree with the others'.
    pub(crate) fn watch_agreed(&self) -> watch::Receiver<Revision> {
        self.agreed.subscribe()
    }

    /// Takes the mark away.
    pub(crate) async fn clear_marker(&self) -> Result<(), String> {
        if !self.has_diverged() {
            return Ok(());
        }
        let (disk, data) = (self.disk.clone(), self.data.clone());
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
