//! The interface of the replicated state machine: applying opaque payloads deterministically, and snapshot files.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use storage::disk::Disk;

/// The state that every node derives from the same log.
///
/// Synchronous and in memory: `apply` runs on the single apply task, so blocking there blocks the whole node.
///
/// At startup the state must equal [`newest_snapshot`](Machine::newest_snapshot), or be empty if there is none. Raft then
/// reapplies every later committed entry.
pub trait Machine: Send + Sync + 'static {
    /// Applies one payload. Called in log order, once per index, by one task.
    ///
    /// # Errors
    /// Only when the payload cannot belong to this state, which no peer and no user can cause: the node stops rather than
    /// diverge from the others.
    fn apply(&self, index: u64, payload: &Bytes) -> Result<Reply, ApplyError>;

    /// Called once after each batch of entries, which ends at `last_index`, to publish views and wake waiters. Proposers get
    /// their replies after it returns.
    fn on_applied(&self, last_index: u64);

    /// Cheaply captures the current state on the apply task. The returned function streams it to a file with `position` in its
    /// header, and returns once the file is durable. It runs on a blocking thread while later entries are applied, and may safely
    /// fail. On [`io::ErrorKind::Interrupted`], the state is captured again.
    ///
    /// `index` is the last applied index. The snapshot with the higher index is the newer one.
    fn capture(&self, index: u64, position: Vec<u8>) -> SnapshotWrite;

    /// Whether now is a good time for a snapshot that the length of the log does not require yet. Called once in each
    /// [`snapshot_check`](crate::ReplicaConfig::snapshot_check).
    ///
    /// Each member gets a different turn, counted from 0, so that they can avoid taking their snapshots at the same time.
    fn wants_snapshot(&self, _turn: u64) -> bool {
        false
    }

    /// The disk that its snapshot files are on.
    fn disk(&self) -> Arc<dyn Disk>;

    /// The newest complete snapshot on this node.
    ///
    /// # Errors
    /// When the directory or a header cannot be read.
    fn newest_snapshot(&self) -> io::Result<Option<StoredSnapshot>>;

    /// Returns a unique path for an incoming snapshot. Such files found at startup are leftovers of a crash and are no longer
    /// needed.
    ///
    /// # Errors
    /// If the location cannot be prepared.
    fn receive_path(&self) -> io::Result<PathBuf>;

    /// Verifies a whole received file and returns the position in its header. Blocking.
    ///
    /// # Errors
    /// If it is corrupt or belongs to another cluster. The file is then discarded and transferred again, and the state is
    /// untouched.
    fn verify_snapshot(&self, file: &Path) -> io::Result<Vec<u8>>;

    /// Installs a verified file: it becomes the newest snapshot and atomically replaces the state. Blocking; nothing is applied
    /// meanwhile.
    ///
    /// # Errors
    /// When the disk fails. The node stops.
    fn install_snapshot(&self, file: &Path) -> io::Result<()>;
}

/// Streams a captured state to a file and returns its path when it is durable.
pub type SnapshotWrite = Box<dyn FnOnce() -> io::Result<PathBuf> + Send>;

/// A complete snapshot file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredSnapshot {
    /// The file's path.
    pub path: PathBuf,
    /// The position that [`Machine::capture`] was given for it.
    pub position: Vec<u8>,
}

/// The result of applying one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The entry was internal to Raft and had no payload.
    Nothing,
    /// The payload was applied, and the state is now at `revision`.
    Accepted {
        /// The state's revision after it.
        revision: u64,
    },
    /// The payload was based on an outdated state and was dropped. The state is still at `revision`.
    Stale {
        /// The state's revision before and after it.
        revision: u64,
    },
}

/// A committed payload cannot be applied, because of a bug or a diverged state.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("entry does not fit the state: {0}")]
pub struct ApplyError(pub String);
