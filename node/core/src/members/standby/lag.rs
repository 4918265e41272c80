//! How far the standbys are behind. The leader measures it without writing to the log, and the other members ask the leader.

use super::commit_times::CommitTimes;
use super::{StandbyProgress, Standbys};
use proto::peer::v1::standby_lag_client::StandbyLagClient;
use proto::peer::v1::standby_lag_server::{StandbyLag, StandbyLagServer};
use proto::peer::v1::{StandbyLagRequest, StandbyLagResponse};
use raft::FollowerStatus;
use raft::transport::AwaitedCommits;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout};
use tonic::{Request, Response, Status};

/// A standby that is this far behind, or silent for this long, is out of sync.
const OUT_OF_SYNC_MS: u64 = 5000;
/// The resolution of the lag.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
const REFRESH_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a standby is known to answer and to be nearly current.
pub fn is_in_sync(progress: &StandbyProgress) -> bool {
    progress.silent_ms.is_none() && progress.lag_ms.is_some_and(|lag_ms| lag_ms < OUT_OF_SYNC_MS)
}

/// The service on the peer port.
pub fn lag_service(standbys: Arc<Standbys>) -> StandbyLagServer<Standbys> {
    StandbyLagServer::from_arc(standbys)
}

impl Standbys {
    /// One entry for each standby.
    pub fn progress(&self) -> Vec<StandbyProgress> {
        let known = if self.replica.is_leader() { self.measure() } else { self.reported.lock().standbys.clone() };
        let progress_of = |node_id: u64| {
            let unknown = StandbyProgress { node_id, lag_ms: None, silent_ms: None };
            known.iter().find(|progress| progress.node_id == node_id).copied().unwrap_or(unknown)
        };
        self.ids().into_iter().map(progress_of).collect()
    }

    /// Asks the leader, if that is another node. Without an answer the progress is unknown.
    pub async fn refresh(&self) {
        let reported = self.query_leader().await.unwrap_or_default();
        *self.reported.lock() = reported;
    }

    /// Keeps [`progress`](Standbys::progress) current, and tells the transport which members are standbys.
    pub async fn monitor(self: Arc<Self>, transport: AwaitedCommits) {
        loop {
            let standbys = self.ids();
            let is_measuring = self.replica.is_leader() && !standbys.is_empty();
            transport.set_standbys(standbys);
            if is_measuring {
                self.commit_times.lock().record(self.replica.applied_index().unwrap_or(0), Instant::now());
                sleep(SAMPLE_INTERVAL).await;
            } else {
                *self.commit_times.lock() = CommitTimes::default();
                self.refresh().await;
                sleep(REFRESH_INTERVAL).await;
            }
        }
    }

    fn measure(&self) -> Vec<StandbyProgress> {
        let standbys = self.ids();
        let status = self.replica.status();
        let records_to_copy = self.checked_journals();
        let times = self.commit_times.lock();
        let now = Instant::now();
        let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let progress = |follower: &FollowerStatus| {
            let silent_ms = follower.acknowledged.map(millis).filter(|silent_ms| *silent_ms >= OUT_OF_SYNC_MS);
            // The Raft log understates the lag of a standby that lacks older audit records, so its lag is reported as unknown. An
            // unresponsive standby cannot be checked, and is out of sync anyway.
            let matched = follower.matched.filter(|_| silent_ms.is_some() || records_to_copy.get(&follower.id) == Some(&0));
            StandbyProgress { node_id: follower.id, lag_ms: matched.map(|matched| millis(times.lag(matched, now))), silent_ms }
        };
        status.followers.iter().filter(|follower| standbys.contains(&follower.id)).map(progress).collect()
    }

    async fn query_leader(&self) -> Option<StandbyLagResponse> {
        let is_needed = !self.non_voters().is_empty() || !self.reported.lock().records_to_copy.is_empty();
        let leader = self.replica.leader().filter(|leader| leader.id != self.replica.id() && is_needed)?;
        let mut client = StandbyLagClient::new(self.channels.shared(leader.id, &leader.member?.peer_address));
        let response = timeout(REFRESH_TIMEOUT, client.get(StandbyLagRequest {})).await.ok()?.ok()?;
        Some(response.into_inner())
    }
}

#[tonic::async_trait]
impl StandbyLag for Standbys {
    async fn get(&self, _request: Request<StandbyLagRequest>) -> Result<Response<StandbyLagResponse>, Status> {
        Ok(Response::new(StandbyLagResponse { standbys: self.measure(), records_to_copy: self.checked_journals() }))
    }
}
