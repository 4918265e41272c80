//! Fencing: a node stops serving once it learns that a restored or recovered cluster (a successor) has replaced its own, until an
//! operator revokes that successor.
//!
//! The successor signs a [`Succession`], a record that names the epochs it supersedes. It stores the record in its backup
//! location, and serves it to other nodes. Every node checks its peers and its backup location before it serves, and every few
//! seconds afterwards. That needs no quorum. A test copy takes no part.

mod location;
mod marker;
mod peers;
mod predecessors;
mod unfence;

pub use crate::backups::Takeover;
pub(crate) use marker::{MARKER, write_marker};
pub use marker::{Marker, check_marker, revoked_epochs};
pub use peers::{Announcer, signed_succession, timelines_service};
pub(crate) use predecessors::write_predecessors;
pub use unfence::{Unfenced, unfence, wait_until_unfenced};

use crate::alert::NodeAlert;
use crate::backups::BackupLocation;
use crate::engine::Engine;
use crate::failover::Promoter;
use crate::gate::Gate;
use futures::future::try_join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use node_domain::guard::{AlertKind, Severity};
use node_domain::ids::Stamp;
use raft::Replica;
use raft::transport::grpc::PeerChannels;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage_backup::Succession;
use tokio::time::{Instant, sleep, sleep_until, timeout};

const PERIOD: Duration = Duration::from_secs(5);
/// How often the peers are asked in a cluster with standbys, which can be promoted while this node runs.
const STANDBY_PERIOD: Duration = Duration::from_secs(1);
/// How long peers and a backup location that do not answer can delay the start of a node.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(1);

/// Watches for a successor of this node's timeline.
pub struct Fence {
    pub announcer: Announcer,
    pub promoter: Arc<Promoter>,
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub channels: PeerChannels,
    pub location: Arc<BackupLocation>,
    pub gate: Gate,
    pub disk: Arc<dyn Disk>,
    pub data: PathBuf,
    /// From [`revoked_epochs`].
    pub revoked: Vec<u32>,
    /// The log time of this start.
    pub started_at: Stamp,
    /// Why the node stops, once it does.
    pub stopped: tokio::sync::OnceCell<String>,
}

impl Fence {
    /// Checks for a successor once, before the node serves clients or starts its background tasks. The returned task keeps
    /// checking, and ends only when the node is superseded.
    pub async fn start(self) -> Result<impl Future<Output = Result<(), String>>, String> {
        let view = self.engine.view();
        let stopped_at = (view.state.is_initialized() && self.is_voter()).then(|| view.state.stamp());
        let until_now = stopped_at.map(|stamp| stamp.0..u64::MAX);
        let stored =
            async { self.fence_by_stored(&self.list_successions(STARTUP_TIMEOUT).await.unwrap_or_default(), until_now).await };
        let (by_peers, by_location) = tokio::join!(self.poll_peers(STARTUP_TIMEOUT), stored);
        by_peers.and(by_location)?;
        // The location may first respond days later. A timeline that began meanwhile did so while this node was running.
        let downtime_us = stopped_at.map(|stamp| stamp.0..self.started_at.0);
        Ok(self.watch(downtime_us))
    }

    async fn watch(self, downtime_us: Option<Range<u64>>) -> Result<(), String> {
        tokio::select! {
            reason = self.watch_peers() => Err(reason),
            reason = self.watch_announcements() => Err(reason),
            reason = self.watch_location(downtime_us) => Err(reason),
            never = self.notify_predecessors() => match never {},
            never = self.report_unfenced() => match never {},
        }
    }

    /// Raises an alert, so that the journal records that a fence was lifted.
    async fn report_unfenced(&self) -> std::convert::Infallible {
        let note = self.data.join(marker::UNREPORTED_FILE);
        if let Some(epoch) = self.revoked.last().filter(|_| note.exists()) {
            let alert = NodeAlert {
                kind: AlertKind::Recovery,
                severity: Severity::Warning,
                subject: format!("revoked epoch {epoch}"),
                text: format!(
                    "a holder of the seal undid the fence by epoch {epoch}. What that cluster changed, also in databases and stores, is not known here"
                ),
                manual: "timelines.md#fencing",
            };
            while !alert.clone().raise(&self.engine, "fencing").await {
                sleep(PERIOD).await;
            }
            // If the file cannot be removed, the next start repeats the alert.
            let _ = self.disk.remove(&note);
        }
        std::future::pending().await
    }

    fn is_voter(&self) -> bool {
        self.replica.members().get(&self.replica.id()).is_some_and(|member| member.voter)
    }

    /// Polls the peers. Rounds overlap, so that a peer that hangs does not delay polling the others.
    async fn watch_peers(&self) -> String {
        let mut rounds = FuturesUnordered::new();
        let mut next = Instant::now();
        loop {
            tokio::select! {
                () = sleep_until(next) => {
                    let has_standbys = self.engine.view().state.members().standbys().next().is_some();
                    next = Instant::now() + if has_standbys { STANDBY_PERIOD } else { PERIOD };
                    rounds.push(self.poll_peers(PERIOD));
                }
                Some(result) = rounds.next() => if let Err(reason) = result {
                    return reason;
                },
            }
        }
    }

    async fn watch_announcements(&self) -> String {
        let mut announced = self.promoter.announced.subscribe();
        loop {
            let record = announced.borrow_and_update().clone();
            if let Err(reason) = self.stop_if_superseded(record.as_slice(), true).await {
                return reason;
            }
            // The sender lives as long as the promoter.
            let _ = announced.changed().await;
        }
    }

    async fn poll_peers(&self, wait: Duration) -> Result<(), String> {
        let members = self.replica.members().into_values();
        let others = members.filter(|member| member.id != self.replica.id() && !raft::is_read_node(member.id));
        let queries = others.map(|member| async move {
            let record = timeout(wait, peers::fetch_succession(&self.channels, &member)).await.ok().flatten();
            self.stop_if_superseded(record.as_slice(), true).await
        });
        try_join_all(queries).await.map(drop)
    }

    /// Whether a record is signed with this cluster's key and not revoked. The key is derived from the seal and the cluster's id.
    fn is_valid(&self, record: &Succession) -> bool {
        record.signer == self.engine.barrier.signer().public().to_string()
            && !record.is_revoked
            && !self.revoked.contains(&record.epoch)
    }

    async fn stop_if_superseded(&self, records: &[Succession], notify_peers: bool) -> Result<(), String> {
        let view = self.engine.view();
        let epoch = view.state.epoch();
        // A promotion that never got a quorum is not listed in the record of the promotion that replaced it. It is recognized by
        // their common parent epoch.
        let started = view.state.recovery().started_epoch();
        let replaces_promotion =
            |record: &Succession| !record.promoted.is_empty() && record.epoch != epoch && record.supersedes.contains(&started);
        let mut authentic = records.iter().filter(|record| self.is_valid(record));
        let found = authentic.find(|record| record.supersedes.contains(&epoch) || replaces_promotion(record));
        // An empty node has no epoch yet, and may be about to join the successor.
        let Some(successor) = found.filter(|_| view.state.is_initialized()) else { return Ok(()) };
        self.engine.forwarder.published().supersede(successor.epoch);
        self.gate.close();
        if successor.promoted.contains(&self.replica.id()) {
            self.promoter.join(successor);
            return Ok(());
        }
        // Several sources may answer at once. None of them may stop the node before the marker is written.
        Err(self.stopped.get_or_init(|| self.stop(epoch, successor, notify_peers)).await.clone())
    }

    async fn stop(&self, epoch: u32, successor: &Succession, notify_peers: bool) -> String {
        let reason = marker::reason(epoch, successor);
        tracing::error!("{reason}");
        let disk = self.disk.clone();
        let data = self.data.clone();
        let record = successor.clone();
        let marked = raft::offload(move || write_marker(&*disk, &data, epoch, &record));
        let announced = async {
            if notify_peers {
                self.promoter.announce(successor.sign(&self.engine.barrier.signer()), STARTUP_TIMEOUT).await;
            }
        };
        let (written, ()) = tokio::join!(marked, announced);
        if let Err(error) = written.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
            tracing::error!(%error, "the marker of a superseded node could not be written: do not start this node again");
        }
        reason
    }
}
