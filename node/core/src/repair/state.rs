//! Rebuilds a state that does not match its digest.
//!
//! No snapshot is written from such a state, so the newest one still loads and the log after it is kept. The node restarts in
//! process and replays that log. If its snapshots are damaged too, the start fetches one from another member.
//!
//! A node restarts only once. If the replay gives the same mismatch, the cause is a bug that every member shares, and further
//! restarts would only cause an outage. The node then keeps serving, and reports a failed repair.

use super::Repairs;
use crate::alert::NodeAlert;
use crate::engine::Engine;
use crate::engine::snapshots::Snapshots;
use crate::engine::state_check::StateMismatch;
use node_domain::guard::{AlertKind, Severity};
use node_domain::repair::RepairPart;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::disk::{read_all, replace};

/// A file in the data directory, from the restart until the rebuilt state has been saved. It contains the mismatching revision.
const MARKER: &str = "rebuilding-state";
const MARKER_BYTES_MAX: u64 = 64;
const ALERT_RETRY: Duration = Duration::from_millis(500);

/// Whether this start may be rebuilding the state.
pub(crate) fn is_rebuilding(disk: &dyn storage::Disk, data: &Path) -> bool {
    disk.exists(&data.join(MARKER)).unwrap_or(true)
}

/// Checks and rebuilds the state of one node.
pub struct StateRepair {
    pub engine: Arc<Engine>,
    pub snapshots: Arc<Snapshots>,
    pub repairs: Arc<Repairs>,
    /// The node's data directory.
    pub data: PathBuf,
}

impl StateRepair {
    /// Checks the state regularly, because snapshots can be days apart. Never returns.
    pub async fn check_regularly(self: Arc<Self>, period: Duration) {
        loop {
            tokio::time::sleep(period).await;
            let state = self.engine.view().state.clone();
            if let Ok(checked) = raft::offload(move || StateMismatch::check(&state)).await {
                self.snapshots.state_check.publish(checked.err());
            }
        }
    }

    /// Completes a rebuild that the previous run began, and then waits for a mismatch. Returns why the node must restart.
    pub async fn run(self: Arc<Self>) -> String {
        match self.on_disk(StateRepair::read_marker).await {
            Ok(Some(mismatch)) => self.confirm(&mismatch).await,
            Ok(None) => {}
            Err(error) => tracing::error!(%error, "the marker file of a rebuilt state could not be read"),
        }
        loop {
            let mismatch = self.snapshots.state_check.found().await;
            let revision = mismatch.revision.to_string();
            let write = move |repair: &Self| replace(&*repair.snapshots.disk(), &repair.data.join(MARKER), revision.as_bytes());
            match self.on_disk(write).await {
                Ok(()) => return format!("{mismatch}: it is rebuilt from the last snapshot and the log"),
                // Without the marker, a bug would restart the node again and again.
                Err(error) => {
                    self.repairs.begin(RepairPart::Snapshot, mismatch.to_string());
                    self.repairs.fail(RepairPart::Snapshot, format!("the node cannot prepare its restart: {error}"));
                    tokio::time::sleep(ALERT_RETRY).await;
                }
            }
        }
    }

    /// Reports the rebuild, and waits until a snapshot of the rebuilt state has been written.
    async fn confirm(self: &Arc<Self>, mismatch: &StateMismatch) {
        let node = self.engine.node_id;
        let alert = NodeAlert {
            kind: AlertKind::Damage,
            severity: Severity::Critical,
            subject: format!("node-{node} state in memory"),
            text: format!(
                "on node {node}, {mismatch}. No snapshot was written from it, and the node has restarted to rebuild it from its \
                 log. Check that machine's memory"
            ),
            manual: "self-repair.md#a-state-does-not-match-its-checksum",
        };
        // Once this node has applied the alert, it has also replayed the record at which the state mismatched.
        while !alert.clone().raise(&self.engine, "repair").await {
            tokio::time::sleep(ALERT_RETRY).await;
        }
        let mut changed = self.repairs.watch();
        // `snapshots::renew` writes the snapshot, and reports a failure.
        self.repairs.begin(RepairPart::Snapshot, mismatch.to_string());
        while self.repairs.is_active(RepairPart::Snapshot) && changed.changed().await.is_ok() {}
        if let Err(error) = self.on_disk(StateRepair::remove_marker).await {
            tracing::error!(%error, "the marker file of a rebuilt state could not be removed");
        }
    }

    fn read_marker(&self) -> io::Result<Option<StateMismatch>> {
        let disk = self.snapshots.disk();
        let path = self.data.join(MARKER);
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let bytes = read_all(&*disk.open(&path)?, MARKER_BYTES_MAX)?;
        Ok(Some(StateMismatch { revision: String::from_utf8_lossy(&bytes).trim().parse().unwrap_or(0) }))
    }

    fn remove_marker(&self) -> io::Result<()> {
        let disk = self.snapshots.disk();
        disk.remove(&self.data.join(MARKER))?;
        disk.sync_dir(&self.data)
    }

    async fn on_disk<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&StateRepair) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let repair = self.clone();
        raft::offload(move || work(&repair)).await.map_err(io::Error::other)?
    }
}
