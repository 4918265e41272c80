//! A damaged snapshot is replaced by a new one.

use super::Repairs;
use node_domain::repair::RepairPart;
use raft::Replica;
use std::sync::Arc;
use std::time::Duration;

/// How long to wait before another try.
const RETRY: Duration = Duration::from_secs(2);

/// Takes a new snapshot whenever one was found damaged. Runs for as long as the node does.
pub async fn renew(replica: Replica, repairs: Arc<Repairs>) {
    let mut changed = repairs.watch();
    loop {
        if repairs.is_active(RepairPart::Snapshot) {
            match replica.trigger_snapshot().await {
                Ok(Some(index)) => {
                    tracing::info!(index, "a new snapshot replaced the damaged one");
                    repairs.finish(RepairPart::Snapshot);
                }
                Ok(None) => tokio::time::sleep(RETRY).await,
                Err(error) => {
                    repairs.fail(RepairPart::Snapshot, error.to_string());
                    tokio::time::sleep(RETRY).await;
                }
            }
            continue;
        }
        if changed.changed().await.is_err() {
            return;
        }
    }
}
