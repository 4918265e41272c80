//! Handles a node whose disk has lost acknowledged log entries, through a rollback or unreliable syncs.
//!
//! The leader that received the acknowledgements notifies the node, which writes a marker file and stops. The marker is needed
//! because the next leader does not know of the loss, and must not rely on this node for committed entries.

use crate::alert::NodeAlert;
use crate::engine::Engine;
use node_domain::guard::{AlertKind, Severity};
use raft::Replica;
use raft::transport::{AckTracker, LostLog};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;

/// The marker file, in the data directory of a node that must not start again.
const MARKER: &str = "lost-log";
/// Delay before an alert that did not commit is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// How long the node keeps reporting the loss before it stops, so that the leader learns of it and raises the alert.
const STOP_DELAY: Duration = Duration::from_secs(2);

/// Fails if the data directory is marked as having lost log entries.
pub fn check(data: &Path) -> Result<(), String> {
    match std::fs::read_to_string(data.join(MARKER)) {
        Ok(found) => Err(format!("{} says: {}", data.join(MARKER).display(), found.trim())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(format!("read {}: {error}", data.join(MARKER).display())),
    }
}

/// Stops the node when a leader finds that it has lost acknowledged entries.
pub async fn watch_own(replica: Replica, disk: Arc<dyn Disk>, data: PathBuf) -> Result<(), String> {
    let mut lost = replica.watch_lost_log();
    let Ok(found) = lost.wait_for(Option::is_some).await.map(|found| found.clone()) else { return Ok(()) };
    let reason = found.map(|found| found.to_string()).unwrap_or_default();
    tracing::error!("{reason}");
    let path = data.join(MARKER);
    let text = format!("{reason}\n");
    let written = raft::offload(move || storage::disk::replace(&*disk, &path, text.as_bytes())).await;
    if let Err(error) = written.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
        tracing::error!(%error, "the lost-log marker file could not be written: do not start this node again");
    }
    tokio::time::sleep(STOP_DELAY).await;
    Err(reason)
}

/// Raises an alert for every other node that has lost acknowledged entries.
pub async fn alert_on_peers(acknowledged: AckTracker, engine: Arc<Engine>) {
    let mut lost = acknowledged.watch_lost();
    let mut raised = Vec::new();
    loop {
        let found: Vec<LostLog> = lost.borrow_and_update().values().filter(|found| !raised.contains(*found)).cloned().collect();
        for found in found {
            while !raise(&engine, &found).await {
                tokio::time::sleep(RETRY_DELAY).await;
            }
            raised.push(found);
        }
        if lost.changed().await.is_err() {
            return;
        }
    }
}

/// Raises the alert, and returns whether it was recorded.
async fn raise(engine: &Engine, found: &LostLog) -> bool {
    let alert = NodeAlert {
        kind: AlertKind::Node,
        severity: Severity::Critical,
        subject: format!("the log of node {}", found.node),
        text: found.to_string(),
        manual: "self-repair.md#nodes-that-refuse-to-start",
    };
    alert.raise(engine, "replication").await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_that_was_found_to_be_older_is_refused_with_what_was_found() {
        let directory = tempfile::tempdir().unwrap();
        check(directory.path()).unwrap();
        std::fs::write(directory.path().join(MARKER), "the log of node 2 ends before entry 7\n").unwrap();
        let refused = check(directory.path()).unwrap_err();
        assert!(refused.ends_with("lost-log says: the log of node 2 ends before entry 7"), "{refused}");
    }
}
