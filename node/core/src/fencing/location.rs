//! Watches the backup location for the succession record of a cluster that has replaced this one, and checks that this node sees
//! the same location as the leader.
//!
//! The owner object is the file in the location that names the epoch currently writing to it.

use super::{Fence, PERIOD};
use crate::alert::NodeAlert;
use crate::backups::BackupError;
use node_domain::guard::{AlertKind, Severity};
use std::ops::Range;
use std::time::Duration;
use storage_backup::{Owner, Succession};
use storage_crypto::hex;
use tokio::time::{Instant, timeout};

const TIMEOUT: Duration = Duration::from_secs(20);
/// Time between listings, which are billed requests. They are more frequent without a leader, or if the owner object or the
/// leader's check shows another epoch.
const LIST_EVERY: Duration = Duration::from_secs(1800);
/// After this long without a leader, the cluster is not healthy.
const LEADERLESS_AFTER: Duration = Duration::from_secs(10);
/// How far a replicated location may be behind the leader's.
const REPLICA_LAG_MAX_US: u64 = 300_000_000;

impl Fence {
    /// Polls the location until this node is fenced, and returns the reason. `downtime_us` is the period from the node's last
    /// record to its current start.
    pub(super) async fn watch_location(&self, downtime_us: Option<Range<u64>>) -> String {
        if self.location.setting().is_none() {
            return std::future::pending().await;
        }
        self.engine.forwarder.published().wait_started().await;
        let mut list_at = Instant::now();
        let mut led_at = Instant::now();
        let mut reported = None;
        loop {
            if self.replica.since_last_contact().await.is_some_and(|silence| silence < LEADERLESS_AFTER) {
                led_at = Instant::now();
            }
            let is_leaderless = led_at.elapsed() >= LEADERLESS_AFTER;
            let is_foreign = self.read_owner().await.is_some_and(|owner| owner.epoch != self.engine.view().state.epoch());
            if (is_foreign || is_leaderless || Instant::now() >= list_at)
                && let Some(stored) = self.list_successions(TIMEOUT).await
            {
                // The downtime applies to every listing, because the first ones may have shown an empty mount point.
                let leaderless_us = is_leaderless.then(|| self.engine.view().state.stamp().0..u64::MAX);
                for down_us in [downtime_us.clone(), leaderless_us] {
                    if let Err(reason) = self.fence_by_stored(&stored, down_us).await {
                        return reason;
                    }
                }
                if self.replica.is_leader() {
                    self.report_fork(&stored, &mut reported).await;
                }
                if self.publish(&stored).await {
                    list_at = Instant::now() + LIST_EVERY;
                }
            }
            if timeout(PERIOD, self.location.timelines_changed.notified()).await.is_ok() {
                list_at = Instant::now();
            }
        }
    }

    /// Fences this node if a record in the backup location supersedes it.
    ///
    /// A record may come from a trial restore, even a deleted one. So unless it marks a promotion or an explicit takeover, it
    /// applies only if its epoch began during `down_us`, and is not relayed to peers. Only voters act on the takeover flag,
    /// because a standby may be reading a replica of the location.
    pub(super) async fn fence_by_stored(&self, stored: &[Succession], down_us: Option<Range<u64>>) -> Result<(), String> {
        let is_voter = self.is_voter();
        let (explicit, mut others): (Vec<Succession>, Vec<Succession>) =
            stored.iter().cloned().partition(|record| !record.promoted.is_empty() || (record.is_takeover && is_voter));
        self.stop_if_superseded(&explicit, true).await?;
        others.retain(|record| down_us.as_ref().is_some_and(|down| down.contains(&record.since_us)));
        self.stop_if_superseded(&others, false).await
    }

    /// The records of this epoch and later ones. `None` if the location does not answer.
    pub(super) async fn list_successions(&self, wait: Duration) -> Option<Vec<Succession>> {
        self.engine.forwarder.published().check_timeline().ok()?;
        let cluster = hex::encode(&self.engine.barrier.cluster());
        let epoch = self.engine.view().state.epoch();
        let read = async { self.location.store().await.ok()?.successions(&cluster, epoch).await.ok() };
        timeout(wait, read).await.ok().flatten()
    }

    /// Reads the owner object, and reports to health whether this node reaches the leader's backup.
    async fn read_owner(&self) -> Option<Owner> {
        self.engine.forwarder.published().check_timeline().ok()?;
        let cluster = hex::encode(&self.engine.barrier.cluster());
        let signer = self.engine.barrier.signer().public().to_string();
        // Read the leader's last renewal first, so that the owner object fetched next is at least as new.
        let renewed = self.engine.backup.progress().renewed;
        let poll = async { Ok::<_, BackupError>(self.location.store().await?.poll_owner(&cluster, &signer).await?) };
        let read = timeout(TIMEOUT, poll).await;
        let problem = match &read {
            Err(_) => Some("it does not answer".to_owned()),
            Ok(Err(error)) => Some(error.to_string()),
            Ok(Ok(None)) => renewed.map(|_| "the leader's backup is not there; check backup.to and its mount".to_owned()),
            // The times alone would make a newer object look outdated after the clock was set back.
            Ok(Ok(Some(owner))) => renewed
                .filter(|(revision, leader_us)| {
                    owner.revision < *revision && leader_us.saturating_sub(owner.renewed_us) > REPLICA_LAG_MAX_US
                })
                .map(|_| format!("it is an outdated copy, last written by {owner}")),
        };
        // A read node never writes a backup, and is never promoted.
        let problem = problem.filter(|_| !raft::is_read_node(self.replica.id()));
        let node = self.replica.id();
        let location = self.location.setting().unwrap_or_default();
        *self.engine.backup.location_warning.lock() =
            problem.map(|why| format!("node {node} cannot use its backup location {location}: {why}"));
        read.ok()?.ok()?
    }

    /// Stores this timeline's record once it is entitled to the location. Returns `false` if that must be retried.
    async fn publish(&self, stored: &[Succession]) -> bool {
        let Some(own) = self.announcer.own_succession() else { return true };
        let own = Succession { is_takeover: self.location.is_taken_over(&self.engine.view().state), ..own };
        let is_stored = stored
            .iter()
            .any(|record| record.epoch == own.epoch && record.promoted == own.promoted && record.signer == own.signer);
        let has_rival = stored.iter().any(|record| record.epoch != own.epoch && self.is_valid(record));
        if is_stored || !(own.is_takeover || has_rival || self.location.was_claimed()) {
            return true;
        }
        let (Ok(store), signer) = (self.location.store().await, self.engine.barrier.signer()) else { return false };
        let saved = timeout(TIMEOUT, store.put_succession(&own, &signer)).await;
        if let Ok(Err(error)) = &saved {
            tracing::warn!(%error, "the succession record could not be saved; it will be retried");
        }
        matches!(saved, Ok(Ok(())))
    }

    /// Alerts about another live epoch in the same location. Only an operator can tell which cluster the clients use.
    async fn report_fork(&self, stored: &[Succession], reported: &mut Option<u32>) {
        let epoch = self.engine.view().state.epoch();
        let rival = stored.iter().find(|record| record.epoch != epoch && self.is_valid(record)).map(|record| record.epoch);
        let Some(other) = rival.filter(|_| rival != *reported) else { return };
        let alert = NodeAlert {
            kind: AlertKind::Recovery,
            severity: Severity::Critical,
            subject: format!("epoch {other}"),
            text: format!(
                "epochs {epoch} and {other} are both live and share a backup location: stop one of the two clusters. To keep this one, \
                 then run `holdfastd unfence --epoch {other}` on one of its machines"
            ),
            manual: "timelines.md#forks",
        };
        if alert.raise(&self.engine, "fencing").await {
            *reported = rival;
        }
    }
}
