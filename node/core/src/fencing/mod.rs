//! Fencing: a node that learns of a live successor stops, and does not start again.
//!
//! A restored or recovered cluster signs a [`Succession`], keeps it in its backup location, and shows it to any node that asks. Every node asks
//! its peers and its backup location before it serves, and every few seconds afterwards. That needs no quorum. A test copy takes no part.

mod peers;

pub use peers::{Announcer, signed_succession, timelines_service};

use crate::backups::Place;
use crate::concern::Concern;
use crate::engine::{Engine, NotLive};
use crate::failover::Promoter;
use crate::gate::Gate;
use futures::future::try_join_all;
use futures::stream::{FuturesUnordered, StreamExt};
use node_domain::guard::{AlertKind, Severity};
use raft::Replica;
use raft::transport::grpc::PeerChannels;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage_backup::Succession;
use storage_crypto::hex;
use tokio::time::{Instant, sleep, sleep_until, timeout};

/// A file in the data directory of a superseded node.
const MARKER: &str = "superseded";
const MANUAL: &str = "timelines.md#fencing";
const PERIOD: Duration = Duration::from_secs(5);
/// How often the peers are asked in a cluster with standbys, which can be promoted while this node runs.
const STANDBY_PERIOD: Duration = Duration::from_secs(1);
/// The period while the node does not know its timeline yet.
const STARTING_PERIOD: Duration = Duration::from_millis(200);
/// How long peers and a backup location that do not answer can delay the start of a node.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(20);

/// Watches for a successor of this node's timeline.
pub struct Fence {
    pub announcer: Announcer,
    pub promoter: Arc<Promoter>,
    pub engine: Arc<Engine>,
    pub replica: Replica,
    pub channels: PeerChannels,
    pub place: Arc<Place>,
    pub gate: Gate,
    pub disk: Arc<dyn Disk>,
    pub data: PathBuf,
    /// Why the node stops, once it does.
    pub stopped: tokio::sync::OnceCell<String>,
}

/// Refuses the data directory of a superseded node.
pub fn check_marker(data: &Path) -> Result<(), String> {
    let marker = data.join(MARKER);
    match std::fs::read_to_string(&marker) {
        Ok(reason) => Err(format!("{} says: {}", marker.display(), reason.trim())),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(format!("read {}: {error}", marker.display())),
    }
}

impl Fence {
    /// Asks once, before the node serves clients or starts its background tasks.
    pub async fn check_at_startup(&self) -> Result<(), String> {
        let stored = async { self.stop_if_superseded(&self.stored(STARTUP_TIMEOUT).await.unwrap_or_default()).await };
        let (by_peers, by_location) = tokio::join!(self.ask_peers(STARTUP_TIMEOUT), stored);
        by_peers.and(by_location)
    }

    /// Ends, and so stops the node, only when it is superseded.
    pub async fn watch(self) -> Result<(), String> {
        tokio::select! {
            reason = self.watch_peers() => Err(reason),
            reason = self.watch_announcements() => Err(reason),
            reason = self.watch_location() => Err(reason),
        }
    }

    /// Rounds overlap, so that a peer that hangs does not delay the next question to the others.
    async fn watch_peers(&self) -> String {
        let (mut rounds, mut next) = (FuturesUnordered::new(), Instant::now());
        loop {
            tokio::select! {
                () = sleep_until(next) => {
                    let has_standbys = self.engine.view().state.members().standbys().next().is_some();
                    next = Instant::now() + if has_standbys { STANDBY_PERIOD } else { PERIOD };
                    rounds.push(self.ask_peers(PERIOD));
                }
                Some(asked) = rounds.next() => if let Err(reason) = asked {
                    return reason;
                },
            }
        }
    }

    async fn watch_announcements(&self) -> String {
        let mut announced = self.promoter.announced.subscribe();
        loop {
            let record = announced.borrow_and_update().clone();
            if let Err(reason) = self.stop_if_superseded(record.as_slice()).await {
                return reason;
            }
            // The sender lives as long as the promoter.
            let _ = announced.changed().await;
        }
    }

    async fn watch_location(&self) -> String {
        while !self.engine.view().state.is_founded() || self.engine.check_live() == Err(NotLive::Starting) {
            sleep(STARTING_PERIOD).await;
        }
        let mut reported = None;
        loop {
            if let Some(stored) = self.stored(TIMEOUT).await {
                if let Err(reason) = self.stop_if_superseded(&stored).await {
                    return reason;
                }
                if self.replica.leads() {
                    self.report_rival(&stored, &mut reported).await;
                }
                self.publish(&stored).await;
            }
            sleep(PERIOD).await;
        }
    }

    async fn ask_peers(&self, patience: Duration) -> Result<(), String> {
        let members = self.replica.members().into_values();
        let others = members.filter(|member| member.id != self.replica.id() && !raft::is_read_node(member.id));
        let asked = others.map(|member| async move {
            let record = timeout(patience, peers::ask(&self.channels, &member)).await.ok().flatten();
            self.stop_if_superseded(record.as_slice()).await
        });
        try_join_all(asked).await.map(drop)
    }

    /// The records of this epoch and later ones. `None` if the location does not answer, which the backup task reports.
    async fn stored(&self, patience: Duration) -> Option<Vec<Succession>> {
        self.engine.check_live().ok()?;
        let (cluster, epoch) = (hex::encode(&self.engine.sealing.cluster()), self.engine.view().state.epoch());
        let reading = async { self.place.store().await.ok()?.successions(&cluster, epoch).await.ok() };
        timeout(patience, reading).await.ok().flatten()
    }

    /// All nodes derive the same record, so any of them may write it.
    async fn publish(&self, stored: &[Succession]) {
        let Some(own) = self.announcer.own().filter(|own| !stored.contains(own)) else { return };
        let (Ok(store), signer) = (self.place.store().await, self.engine.sealing.signer()) else { return };
        if let Ok(Err(error)) = timeout(TIMEOUT, store.put_succession(&own, &signer)).await {
            tracing::warn!(%error, "the succession record could not be saved; it will be retried");
        }
    }

    /// Two restores that did not know of each other: only a person can tell which one clients use.
    async fn report_rival(&self, stored: &[Succession], reported: &mut Option<u32>) {
        let epoch = self.engine.view().state.epoch();
        let rival = stored.iter().find(|record| record.epoch != epoch && self.is_authentic(record)).map(|record| record.epoch);
        let Some(other) = rival.filter(|_| rival != *reported) else { return };
        let concern = Concern {
            kind: AlertKind::Recovery,
            severity: Severity::Critical,
            subject: format!("epoch {other}"),
            text: format!("epochs {epoch} and {other} are both live and share a backup location: stop one of the two clusters"),
            manual: "timelines.md#forks",
        };
        if concern.raise(&self.engine, "fencing").await {
            *reported = rival;
        }
    }

    /// The key is derived from the seal and the cluster's id.
    fn is_authentic(&self, record: &Succession) -> bool {
        record.signer == self.engine.sealing.signer().public().to_string()
    }

    async fn stop_if_superseded(&self, records: &[Succession]) -> Result<(), String> {
        let view = self.engine.view();
        let epoch = view.state.epoch();
        // A promotion that never got a quorum is unknown to the one that replaced it, but has the same parent.
        let started = view.state.recovery().started_epoch();
        let replaces_promotion =
            |record: &Succession| !record.promoted.is_empty() && record.epoch != epoch && record.supersedes.contains(&started);
        let mut authentic = records.iter().filter(|record| self.is_authentic(record));
        let found = authentic.find(|record| record.supersedes.contains(&epoch) || replaces_promotion(record));
        // An empty node has no epoch yet, and may be about to join the successor.
        let Some(successor) = found.filter(|_| view.state.is_founded()) else { return Ok(()) };
        self.engine.conduit.published().supersede(successor.epoch);
        self.gate.close();
        if successor.promoted.contains(&self.replica.id()) {
            self.promoter.join(successor);
            return Ok(());
        }
        // Several sources may answer at once. None of them may stop the node before the marker is written.
        Err(self.stopped.get_or_init(|| self.stop(epoch, successor)).await.clone())
    }

    async fn stop(&self, epoch: u32, successor: &Succession) -> String {
        let reason = reason(epoch, successor);
        tracing::error!("{reason}");
        let (disk, data, record) = (self.disk.clone(), self.data.clone(), successor.clone());
        let marked = raft::offload(move || write_marker(&*disk, &data, epoch, &record));
        let announced = self.promoter.announce(successor.sign(&self.engine.sealing.signer()), STARTUP_TIMEOUT);
        let (written, ()) = tokio::join!(marked, announced);
        if let Err(error) = written.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
            tracing::error!(%error, "the marker of a superseded node could not be written: do not start this node again");
        }
        reason
    }
}

/// Keeps the node of `epoch` from starting again.
pub(crate) fn write_marker(disk: &dyn Disk, data: &Path, epoch: u32, successor: &Succession) -> std::io::Result<()> {
    storage::disk::replace(disk, &data.join(MARKER), format!("{}\n", reason(epoch, successor)).as_bytes())
}

fn reason(epoch: u32, successor: &Succession) -> String {
    let (advice, page) = if successor.promoted.is_empty() {
        ("let the machine join with an empty data directory and a new node id", MANUAL)
    } else {
        ("run `holdfast cluster standby failback` on this machine", "promotion.md#failback")
    };
    format!(
        "this node holds data of epoch {epoch}, which was superseded by epoch {} after record {}; keep that data, and {advice} (see \
         operate/{page})",
        successor.epoch, successor.revision
    )
}
