//! Sends the succession record to the replaced cluster's members after a takeover. An old node that comes back may have another
//! backup location, or none that works, and would not find the record there.

use super::{Fence, PERIOD, signed_succession};
use futures::future::join_all;
use proto::peer::v1::AnnounceSuccessionRequest;
use proto::peer::v1::failover_client::FailoverClient;
use raft::Member;
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::path::Path;
use storage::Disk;
use tokio::time::{sleep, timeout};

/// In the data directory of the restored node.
const FILE: &str = "predecessors.json";

pub(crate) fn write_predecessors(disk: &dyn Disk, data: &Path, members: &BTreeMap<u64, Member>) -> io::Result<()> {
    storage::disk::replace(disk, &data.join(FILE), &serde_json::to_vec(members)?)
}

impl Fence {
    /// Keeps notifying them even after they respond, because an old machine can also return from a disk snapshot.
    pub(super) async fn notify_predecessors(&self) -> Infallible {
        let read = std::fs::read(self.data.join(FILE)).ok();
        match read.and_then(|bytes| serde_json::from_slice(&bytes).ok()) {
            Some(old) => self.keep_notifying(old).await,
            None => std::future::pending().await,
        }
    }

    async fn keep_notifying(&self, old: BTreeMap<u64, Member>) -> Infallible {
        let published = self.engine.forwarder.published();
        published.wait_started().await;
        loop {
            let request = AnnounceSuccessionRequest { record: signed_succession(published, &self.engine.barrier).into() };
            let members = self.replica.members();
            let mut calls = Vec::new();
            for (id, Member { peer_address, .. }) in &old {
                let is_reused = members.values().any(|member| member.id == *id || member.member.peer_address == *peer_address);
                if !(is_reused || raft::is_read_node(*id) || request.record.is_empty()) {
                    let mut client = FailoverClient::new(self.channels.shared(*id, peer_address));
                    let request = request.clone();
                    calls.push(async move { client.announce(request).await });
                }
            }
            let _ = tokio::join!(timeout(PERIOD, join_all(calls)), sleep(PERIOD));
        }
    }
}
