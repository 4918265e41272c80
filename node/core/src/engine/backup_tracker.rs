//! Tracks backup progress. The leader's tasks report here, and the other nodes long-poll the leader.

use super::PublishedView;
use crate::config::BackupConfig;
use node_domain::ids::Stamp;
use parking_lot::Mutex;
use proto::peer::v1::backup_client::BackupClient;
use proto::peer::v1::backup_server::{Backup, BackupServer};
use proto::peer::v1::{BackupProgressRequest, BackupProgressResponse};
use raft::Replica;
use raft::transport::grpc::PeerChannels;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use storage_backup::Restorable;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use tonic::{Request, Response, Status};

/// How long a request waits for an upload. After one such wait has failed, none waits until an upload succeeds.
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a request waits for a new check of the location, before it is given the previous one.
const CHECK_TIMEOUT: Duration = Duration::from_secs(1);
const ROUND_TRIP: Duration = Duration::from_millis(500);
const TICK: Duration = Duration::from_secs(1);
/// Time between the leader's regular checks of the location.
pub(crate) const CHECK_EVERY: Duration = Duration::from_secs(30);
/// Health requests to one node may trigger this many checks in a burst, and then one per `CHECK_EVERY`.
const HEALTH_CHECKS_BURST: u32 = 3;
/// The longest wait of a long poll. The next regular check usually ends it.
const LONG_POLL: Duration = Duration::from_secs(40);
/// The recovery point objective.
const UNSAVED_MS_MAX: u64 = 10_000;

/// The leader's status of the backup location.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupProgress {
    /// How far the backup can be restored, according to the last check that could read the location.
    pub restorable: Option<Restorable>,
    /// Age of the oldest change that is not in the location.
    pub unsaved_ms: u64,
    /// The newest record in a file under an earlier root key. A drill up to it has not tested the current key.
    pub earlier_key_revision: Option<u64>,
    pub(crate) saved_revision: u64,
    pub(crate) saved_us: u64,
    pub(crate) saved_digest: String,
    pub(crate) upload_error: Option<String>,
    /// Why the last check could not read the location.
    pub check_error: Option<String>,
    /// A wait for an upload has timed out since the last upload.
    pub(crate) is_stalled: bool,
    /// Sequence numbers of checks: the last started, the last finished, and the last that a request timed out on.
    pub(crate) check_begun: u64,
    pub(crate) check_ended: u64,
    check_overdue: u64,
    /// When the last check ended.
    pub checked_at: Option<Stamp>,
    /// The leader did not answer this node's last request, so the other fields may be out of date.
    #[serde(skip)]
    pub is_unconfirmed: bool,
    /// The record number and time (in microseconds) that the leader last wrote to the owner object, the file that marks the
    /// backup location as in use by this cluster.
    pub(crate) renewed: Option<(u64, u64)>,
    /// Why this cluster must not write to the location.
    pub(crate) refusal: Option<String>,
    /// Why the leader does not renew the owner object, although it saves backups.
    pub owner_warning: Option<String>,
    /// Why this node itself does not reach the leader's backup.
    #[serde(skip)]
    pub location_warning: Option<String>,
}

impl BackupProgress {
    /// Why changes do not reach the location.
    pub fn failure(&self) -> Option<String> {
        let age = proto_time::duration::approximate(self.unsaved_ms);
        let late = (self.unsaved_ms > UNSAVED_MS_MAX).then(|| format!("changes of the last {age} are not saved"));
        match (late, self.refusal.as_ref().or(self.upload_error.as_ref()).or(self.check_error.as_ref())) {
            (Some(late), Some(why)) => Some(format!("{late}: {why}")),
            (None, Some(why)) => Some(format!("the backup location cannot be used: {why}")),
            (late, None) => late,
        }
    }

    /// Whether `restorable` may be stale, because a request timed out waiting for a check that has still not finished.
    pub fn is_outdated(&self) -> bool {
        self.check_overdue > self.check_ended
    }

    /// Whether followers must track the status closely. They begin before changes are late, because one of them may become the leader.
    fn needs_attention(&self) -> bool {
        self.is_unconfirmed || self.is_stalled || self.unsaved_ms > UNSAVED_MS_MAX / 2 || self.failure().is_some()
    }
}

/// Holds this node's view of the backup progress, and lets callers wait for uploads.
pub struct BackupTracker {
    pub(crate) config: BackupConfig,
    pub(crate) replica: Replica,
    channels: PeerChannels,
    published: Arc<PublishedView>,
    pub(crate) progress: watch::Sender<BackupProgress>,
    /// Records up to this log time must be uploaded without delay.
    pub(crate) awaited_us: AtomicU64,
    pub(crate) upload_now: Notify,
    pub(crate) check_now: Notify,
    pub(crate) location_warning: Mutex<Option<String>>,
    /// When the burst allowance of health requests is full again.
    health_burst_at: Mutex<Instant>,
    /// Tell the backup schedule that a snapshot newer than this time is needed: a full one, or one of any kind.
    pub full_needed_after: Mutex<Option<Stamp>>,
    pub snapshot_needed_after: Mutex<Option<Stamp>>,
}

impl BackupTracker {
    pub fn new(config: BackupConfig, replica: Replica, channels: PeerChannels, published: Arc<PublishedView>) -> BackupTracker {
        BackupTracker {
            config,
            replica,
            channels,
            published,
            progress: watch::Sender::new(BackupProgress::default()),
            awaited_us: AtomicU64::new(0),
            upload_now: Notify::new(),
            check_now: Notify::new(),
            location_warning: Mutex::new(None),
            health_burst_at: Mutex::new(Instant::now()),
            full_needed_after: Mutex::new(None),
            snapshot_needed_after: Mutex::new(None),
        }
    }

    pub fn progress(&self) -> BackupProgress {
        let mut progress = self.progress.borrow().clone();
        progress.is_unconfirmed &= self.is_follower();
        progress.location_warning = self.location_warning.lock().clone().filter(|_| self.is_follower());
        progress
    }

    /// Starts an upload of the records up to `stamp` without waiting for it. For the leader.
    pub fn expedite(&self, stamp: Stamp) {
        self.awaited_us.fetch_max(stamp.0, Ordering::Relaxed);
        self.upload_now.notify_one();
    }

    /// Waits briefly until the records up to `stamp` are in the location, unless that is known to fail. Returns `false` if they should
    /// be there and are not.
    pub async fn save_through(&self, stamp: Stamp) -> bool {
        if self.is_saved(stamp) {
            return true;
        }
        if self.progress.borrow().is_stalled {
            return false;
        }
        if self.replica.is_leader() {
            return self.save_within(stamp, UPLOAD_TIMEOUT).await;
        }
        Box::pin(self.query_leader(BackupProgressRequest { through_us: stamp.0, ..Default::default() }, UPLOAD_TIMEOUT)).await;
        self.is_saved(stamp)
    }

    /// As [`save_through`](BackupTracker::save_through), for the leader's background work, which can wait for a slow location.
    pub async fn save_within(&self, stamp: Stamp, limit: Duration) -> bool {
        if self.is_saved(stamp) {
            return true;
        }
        self.expedite(stamp);
        if !self.wait(limit, |progress| progress.saved_us >= stamp.0 || progress.upload_error.is_some()).await {
            self.progress.send_modify(|progress| progress.is_stalled = true);
        }
        self.is_saved(stamp)
    }

    /// Has the leader check the location again, and waits briefly for the result.
    pub async fn check(&self) {
        if !self.is_active() {
            return;
        }
        if !self.replica.is_leader() {
            return self.query_leader(BackupProgressRequest { check: true, ..Default::default() }, CHECK_TIMEOUT).await;
        }
        let next = self.progress.borrow().check_begun + 1;
        self.check_now.notify_one();
        if !self.wait(CHECK_TIMEOUT, |progress| progress.check_ended >= next || progress.check_error.is_some()).await {
            self.progress.send_modify(|progress| progress.check_overdue = next);
        }
    }

    /// As [`check`](BackupTracker::check), but frequent requests get the leader's last result, because a check lists the whole location.
    pub async fn check_for_health(&self) {
        if self.take_health_check() {
            self.check().await;
        } else if self.is_follower() {
            self.query_leader(BackupProgressRequest::default(), CHECK_TIMEOUT).await;
        }
    }

    fn take_health_check(&self) -> bool {
        let mut burst_at = self.health_burst_at.lock();
        let now = Instant::now();
        let next = now.max(*burst_at) + CHECK_EVERY;
        let is_allowed = next <= now + CHECK_EVERY * HEALTH_CHECKS_BURST;
        if is_allowed {
            *burst_at = next;
        }
        is_allowed
    }

    /// Keeps the age of the oldest unsaved change current, even while an upload hangs. A new leader continues from its
    /// predecessor's value.
    pub async fn run(self: Arc<Self>) {
        while self.config.to.is_some() {
            let began = Instant::now();
            tokio::time::sleep(TICK).await;
            if self.is_follower() {
                self.poll_leader().await;
            } else if self.is_continuous() {
                let digest = storage_crypto::hex::encode(&self.published.view().state.digest());
                self.progress.send_modify(|progress| {
                    let older = progress.unsaved_ms + began.elapsed().as_millis() as u64;
                    progress.unsaved_ms = if progress.saved_digest == digest { 0 } else { older };
                });
            }
            if self.is_continuous() {
                metrics::gauge!("holdfast_backup_unsaved_seconds").set(self.progress.borrow().unsaved_ms as f64 / 1000.0);
            }
        }
    }

    /// Whether this node takes part in backups.
    pub(crate) fn is_active(&self) -> bool {
        self.config.to.is_some() && self.published.check_live().is_ok() && self.published.view().state.is_initialized()
    }

    pub(crate) fn is_continuous(&self) -> bool {
        self.config.continuous_every().is_some() && self.is_active()
    }

    fn is_follower(&self) -> bool {
        self.is_active() && !self.replica.is_leader()
    }

    fn is_saved(&self, stamp: Stamp) -> bool {
        !self.is_continuous() || self.progress.borrow().saved_us >= stamp.0
    }

    async fn wait(&self, limit: Duration, is_done: impl FnMut(&BackupProgress) -> bool) -> bool {
        let mut progress = self.progress.subscribe();
        timeout(limit, progress.wait_for(is_done)).await.is_ok()
    }

    /// Completes when this node's role changes.
    fn role_change(&self) -> impl Future<Output = ()> + use<> {
        let mut role = self.replica.watch_role();
        role.mark_unchanged();
        async move {
            // An error means that the replica has stopped.
            let _ = role.changed().await;
        }
    }

    async fn poll_leader(&self) {
        let known = self.progress();
        let (known_check, limit) = if known.needs_attention() { (None, TICK) } else { (Some(known.check_ended), LONG_POLL) };
        tokio::select! {
            biased;
            () = self.role_change() => {}
            () = self.query_leader(BackupProgressRequest { known_check, ..Default::default() }, limit) => {}
        }
    }

    async fn query_leader(&self, request: BackupProgressRequest, limit: Duration) {
        let query = async {
            let leader = self.replica.leader()?;
            let channel = self.channels.shared(leader.id, &leader.member.as_ref()?.peer_address);
            let response = BackupClient::new(channel).progress(request).await.ok()?;
            serde_json::from_str::<BackupProgress>(&response.into_inner().status).ok()
        };
        let response = timeout(limit + ROUND_TRIP, query).await.ok().flatten();
        if self.replica.is_leader() {
            return;
        }
        self.progress.send_modify(|progress| match response {
            Some(response) => *progress = response,
            // There is no leader, or it has no backup location. Known problems are kept, but a healthy result can no longer be
            // confirmed.
            None => {
                progress.restorable.take_if(|restorable| restorable.problem.is_none());
                progress.is_unconfirmed = true;
                progress.is_stalled |= request.through_us > 0;
            }
        });
    }
}

/// Creates the backup progress service for the peer port.
pub fn backup_service(tracker: Arc<BackupTracker>) -> BackupServer<BackupTracker> {
    BackupServer::from_arc(tracker)
}

#[tonic::async_trait]
impl Backup for BackupTracker {
    async fn progress(&self, request: Request<BackupProgressRequest>) -> Result<Response<BackupProgressResponse>, Status> {
        let BackupProgressRequest { through_us, check, known_check } = request.into_inner();
        let role_change = self.role_change();
        let writes_backups = || self.replica.is_leader() && self.is_active();
        if let Some(known) = known_check.filter(|_| writes_backups()) {
            tokio::select! {
                biased;
                () = role_change => {}
                _ = self.wait(LONG_POLL, |progress| progress.check_ended != known || progress.needs_attention()) => {}
            }
        }
        if !writes_backups() {
            return Err(Status::failed_precondition("this node does not write backups"));
        }
        self.save_through(Stamp(through_us)).await;
        if check {
            self.check().await;
        }
        let status = serde_json::to_string(&*self.progress.borrow()).map_err(|error| Status::internal(error.to_string()))?;
        Ok(Response::new(BackupProgressResponse { status }))
    }
}
