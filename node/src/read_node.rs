//! A read node's membership: it starts empty under a new id, joins through the cluster's API, and leaves when it stops.
//!
//! It uses the same calls as an operator (`cluster add-learner`, `cluster remove`), so they are authorized and audited in the same way.

mod cluster_api;

use cluster_api::ClusterApi;
use node_core::config::Config;
use node_core::platform::{BootError, Platform, boot_error};
use node_core::seal::manager::FIRST_START;
use proto_time::Backoff;
use raft::{Member, READ_NODE_IDS, Replica};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use storage::DataDirLock;
use storage_crypto::entropy::random;

/// The directory below `node.data` that is emptied at each start.
const DIRECTORY: &str = "read-node";
const RETRY: Backoff = Backoff::from_millis(100, 10_000);
/// After this long without a message from a leader, the node asks whether it was removed.
const SILENCE_MAX: Duration = Duration::from_secs(3);
/// How long a stopping node tries to leave. If it fails, the leader removes it later.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct ReadNode {
    id: u64,
    member: Member,
    api: ClusterApi,
    has_joined: AtomicBool,
    /// Keeps a second process from deleting this one's data.
    _lock: DataDirLock,
}

impl ReadNode {
    /// If `config` is a read node's, gives it a new id and an empty data directory.
    pub(crate) fn prepare(config: &mut Config, platform: &Platform) -> Result<Option<ReadNode>, BootError> {
        let Some(api) = ClusterApi::from_config(config) else { return Ok(None) };
        api.check_files().map_err(boot_error("prepare the read node"))?;
        if !config.seal.file.exists() {
            let cause = format!("{} is missing: copy seal.json from a voter", config.seal.file.display());
            return Err(BootError::new("setting seal.file", cause));
        }
        let lock = DataDirLock::acquire(&config.node.data).map_err(boot_error("lock the data directory"))?;
        config.node.data.push(DIRECTORY);
        reset_data_dir(&config.node.data).map_err(boot_error(format!("empty {}", config.node.data.display())))?;
        let offset = u64::from_le_bytes(random(&*platform.entropy)) % (READ_NODE_IDS.end - READ_NODE_IDS.start);
        config.node.id = READ_NODE_IDS.start + offset;
        Ok(Some(ReadNode { id: config.node.id, member: config.member(), api, has_joined: AtomicBool::new(false), _lock: lock }))
    }

    /// Joins the cluster if this node has not joined yet. Returns the reason to stop once the cluster has removed this node.
    pub(crate) async fn stay_member(&self, replica: Replica) -> String {
        if !self.has_joined.load(Ordering::Relaxed) {
            retry("join the cluster", || self.api.add(self.id, &self.member)).await;
            self.has_joined.store(true, Ordering::Relaxed);
            tracing::info!(node = self.id, "joined the cluster as a read node");
        }
        loop {
            tokio::time::sleep(SILENCE_MAX).await;
            let hears_leader = replica.since_last_contact().await.is_some_and(|silence| silence < SILENCE_MAX);
            if !hears_leader && self.api.is_member(self.id).await == Ok(false) {
                let address = &self.member.peer_address;
                return format!(
                    "this read node was removed from the cluster: start it again to rejoin. If this repeats, check that the voters \
                     can reach it at {address} (setting advertise.peer)"
                );
            }
        }
    }

    /// Leaves the cluster. Removal is attempted even if joining was never confirmed, since only the response may have been lost.
    pub(crate) async fn leave(&self) {
        let left = async {
            if self.has_joined.load(Ordering::Relaxed) {
                retry("leave the cluster", || self.api.remove(self.id)).await;
                tracing::info!(node = self.id, "left the cluster");
            } else if let Err(why) = self.api.remove(self.id).await {
                tracing::debug!(why, "could not leave the cluster");
            }
        };
        if tokio::time::timeout(LEAVE_TIMEOUT, left).await.is_err() {
            tracing::warn!("stopping without leaving the cluster: the leader will remove this read node");
        }
    }
}

/// Leaves only the marker that lets a node create its identity.
fn reset_data_dir(data: &Path) -> io::Result<()> {
    if data.exists() {
        std::fs::remove_dir_all(data)?;
    }
    storage::disk::create_private_dirs(data)?;
    std::fs::write(data.join(FIRST_START), "")
}

async fn retry<F: Future<Output = Result<(), String>>>(action: &str, attempt: impl Fn() -> F) {
    let mut backoff = RETRY;
    while let Err(why) = attempt().await {
        tracing::warn!(why, "could not {action}; retrying");
        tokio::time::sleep(backoff.next_delay()).await;
    }
}
