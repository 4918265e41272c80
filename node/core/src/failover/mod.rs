//! Forced promotion of the standbys, without a quorum.
//!
//! The standby that the operator calls surveys all members (requests a status report from each) and makes a [`plan`]. It orders
//! the most advanced standby to restart and take over, and the others to copy that standby's new snapshot and restart with it.
//! `restore::promotion` rewrites the data directories.
//!
//! Orders are kept in memory only, and each rewrite is atomic. So after a crash a node is wholly in the old epoch or the new one,
//! and the next survey shows what is left to do.

mod audit_loss;
mod plan;
mod service;

pub use audit_loss::AuditLoss;
pub use plan::{Plan, Refusal};
pub use service::failover_service;

use crate::engine::PublishedView;
use crate::engine::applied_state::AppliedState;
use crate::gate::Gate;
use crate::repair::peers::{RepairPeers, is_from_peer};
use crate::repair::records::missing_before;
use futures::future::join_all;
use parking_lot::Mutex;
use plan::Survey;
use proto::peer::v1::failover_client::FailoverClient;
use proto::peer::v1::{AnnounceSuccessionRequest, PromotionOrder, SurveyRequest, SurveyResponse};
use raft::Replica;
use raft::timeline::{last_position, read_position};
use raft::transport::grpc::PeerChannels;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use storage::Disk;
use storage::journal::Journal;
use storage::wal::Wal;
use storage_backup::Succession;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::Status;
use tonic::transport::Channel;

/// A member that takes longer to answer is taken to be unreachable.
pub const SURVEY_TIMEOUT: Duration = Duration::from_secs(2);
/// The copied snapshot, in the data directory.
pub(crate) const SEED_SNAPSHOT_FILE: &str = "promotion.snapshot";
/// A leader that has been silent for this long no longer blocks a promotion.
const LEADER_SILENCE: Duration = Duration::from_secs(1);
/// How long a standby waits for the new epoch. An abandoned promotion must not complete by itself much later.
const ORDER_LIFETIME: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Why the node must restart.
pub enum Restart {
    /// The node starts the new epoch from its own data, of which it has applied at least this state.
    TakeOver(PromotionOrder, Box<AppliedState>),
    /// The node has copied a snapshot of the new epoch, which began after record `fork_revision`.
    Follow { fork_revision: u64 },
}

/// One node's part in a promotion.
pub struct Promoter {
    replica: Replica,
    published: Arc<PublishedView>,
    channels: PeerChannels,
    gate: Gate,
    wal: Wal,
    journal: Journal,
    disk: Arc<dyn Disk>,
    data: PathBuf,
    order: watch::Sender<Option<PromotionOrder>>,
    /// Why the last order failed.
    error: Mutex<String>,
    /// The last succession record that a peer has passed on. Its signer is not checked yet.
    pub(crate) announced: watch::Sender<Option<Succession>>,
}

/// A node's log, journal and data directory, which a promotion reads and marks.
pub struct PromoterStorage {
    pub wal: Wal,
    pub journal: Journal,
    pub disk: Arc<dyn Disk>,
    pub data: PathBuf,
}

impl Promoter {
    pub fn new(
        replica: Replica,
        channels: PeerChannels,
        gate: Gate,
        published: Arc<PublishedView>,
        storage: PromoterStorage,
    ) -> Promoter {
        let PromoterStorage { wal, journal, disk, data } = storage;
        let order = watch::Sender::new(None);
        let announced = watch::Sender::new(None);
        Promoter { replica, published, channels, gate, wal, journal, disk, data, order, error: Mutex::default(), announced }
    }

    pub fn disk(&self) -> Arc<dyn Disk> {
        self.disk.clone()
    }

    /// Surveys all members and plans the promotion. It changes nothing.
    pub async fn plan(&self, without: &[u64]) -> Result<Plan, Refusal> {
        let members: Vec<u64> = self.replica.members().into_keys().filter(|id| !raft::is_read_node(*id)).collect();
        let silent_at = Instant::now() + LEADER_SILENCE;
        let mut survey = self.survey(&members).await;
        if survey.unreachable_leader().is_some() {
            // The leader may have failed just before the survey, so that members still report recent contact with it. Wait, and
            // query them again.
            sleep_until(silent_at).await;
            let answered: Vec<u64> = survey.reports.iter().map(|report| report.node_id).collect();
            survey.reports = self.reports(&answered).await;
        }
        survey
            .plan(self.replica.id(), without)
            .map_err(|why| Refusal { why, standbys: survey.candidates(without).cloned().collect() })
    }

    /// Sends the orders of a plan. The node that takes over is last, so that the others know why it stops responding.
    pub async fn execute(&self, plan: &Plan, by: String) -> Result<(), String> {
        let order = PromotionOrder { by, ..plan.order.clone() };
        let followers = plan.recipients.iter().filter(|id| **id != order.node_id);
        join_all(followers.map(|id| self.send(*id, order.clone()))).await.into_iter().collect::<Result<(), String>>()?;
        // The node that takes over may restart before it responds, so an error is not fatal. Later reports show whether the order
        // arrived.
        if plan.recipients.contains(&order.node_id)
            && let Err(why) = self.send(order.node_id, order).await
        {
            tracing::warn!(why, "the order to take over was not confirmed");
        }
        Ok(())
    }

    /// Returns the reports of the `nodes` that respond.
    pub async fn reports(&self, nodes: &[u64]) -> Vec<SurveyResponse> {
        self.survey(nodes).await.reports
    }

    /// Processes this node's order, and returns when it requires a restart.
    pub async fn restart(&self) -> Restart {
        let mut orders = self.order.subscribe();
        loop {
            let order = orders.borrow_and_update().clone();
            let Some(order) = order else {
                // The sender lives as long as `self`.
                let _ = orders.changed().await;
                continue;
            };
            crate::fault::point("promotion: ordered");
            if order.node_id == self.replica.id() {
                let view = self.published.view();
                return Restart::TakeOver(order, Box::new(AppliedState { state: view.state.clone(), chain: view.chain }));
            }
            tokio::select! {
                biased;
                _ = orders.changed() => {}
                copied = self.copy_snapshot(&order) => match copied {
                    Ok(restart) => return restart,
                    Err(why) => self.fail(why),
                },
            }
        }
    }

    /// Gives up the order, and keeps the reason for the operator.
    pub fn fail(&self, why: String) {
        tracing::error!(why, "the promotion failed on this node, whose data is still of its earlier epoch");
        *self.error.lock() = why;
        self.order.send_replace(None);
    }

    /// Orders this node to follow a live successor epoch that lists it as a voter.
    pub(crate) fn join(&self, successor: &Succession) {
        if self.order.borrow().is_none() {
            let voters = successor.promoted.clone();
            let after_epoch = successor.epoch.saturating_sub(1);
            let node_id = voters.iter().copied().find(|id| *id != self.replica.id()).unwrap_or(0);
            self.order.send_replace(Some(PromotionOrder { node_id, voters, after_epoch, by: String::new() }));
        }
    }

    /// Relays a signed succession record to the members, waiting at most `wait`. They may be unable to reach the successor.
    pub(crate) async fn announce(&self, record: Vec<u8>, wait: Duration) {
        let request = &AnnounceSuccessionRequest { record: record.into() };
        let clients =
            self.replica.members().into_keys().filter(|id| *id != self.replica.id()).filter_map(|id| self.client(id).ok());
        let sent = join_all(clients.map(|mut client| async move { client.announce(request.clone()).await }));
        let _ = timeout(wait, sent).await;
    }

    async fn copy_snapshot(&self, order: &PromotionOrder) -> Result<Restart, String> {
        let deadline = Instant::now() + ORDER_LIFETIME;
        let id = self.replica.id();
        let peers = RepairPeers::new(self.channels.clone(), self.replica.clone());
        let epoch = self.published.view().state.epoch();
        while Instant::now() < deadline {
            let reports = self.reports(&order.voters).await;
            let mut ahead = reports.iter().filter(|report| report.epoch > order.after_epoch && report.epoch != epoch);
            if let Some(source) = ahead.find(|report| report.voters.contains(&id)) {
                let copied = peers.snapshot(source.node_id, 0, &self.disk, &self.data.join(SEED_SNAPSHOT_FILE)).await;
                copied.map_err(|why| format!("cannot copy the state of node {}: {why}", source.node_id))?;
                return Ok(Restart::Follow { fork_revision: source.fork_revision });
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(format!("node {} did not start the new epoch within {} s", order.node_id, ORDER_LIFETIME.as_secs()))
    }

    fn accept(&self, order: PromotionOrder) -> Result<(), Status> {
        let id = self.replica.id();
        let mut is_accepted = self.published.view().state.epoch() <= order.after_epoch;
        self.order.send_if_modified(|pending| {
            let same = |existing: &PromotionOrder| (existing.node_id, &existing.voters) == (order.node_id, &order.voters);
            if pending.as_ref().is_some_and(same) {
                return false;
            }
            is_accepted &= pending.as_ref().is_none_or(|existing| existing.node_id != id);
            if is_accepted {
                tracing::warn!(from = order.node_id, voters = ?order.voters, by = order.by, "this standby is being promoted");
                *pending = Some(order);
            }
            is_accepted
        });
        self.error.lock().clear();
        if is_accepted { Ok(()) } else { Err(Status::aborted("it is already part of a promotion")) }
    }

    async fn send(&self, id: u64, order: PromotionOrder) -> Result<(), String> {
        let sent =
            async { if id == self.replica.id() { self.accept(order) } else { self.client(id)?.order(order).await.map(drop) } };
        let sent = timeout(SURVEY_TIMEOUT, sent).await.unwrap_or_else(|_| Err(Status::unavailable("it does not answer")));
        sent.map_err(|status| format!("node {id} did not accept the promotion: {}", status.message()))
    }

    async fn survey(&self, nodes: &[u64]) -> Survey {
        let queries = nodes.iter().map(|id| timeout(SURVEY_TIMEOUT, self.fetch_report(*id)));
        let responses = join_all(queries).await;
        let mut survey = Survey::default();
        for (id, response) in nodes.iter().zip(responses) {
            match response {
                Ok(Ok(report)) => survey.reports.push(report),
                Ok(refused) if is_from_peer(&refused) => survey.refusing.push(*id),
                _ => {}
            }
        }
        survey
    }

    async fn fetch_report(&self, id: u64) -> Result<SurveyResponse, Status> {
        if id == self.replica.id() {
            return self.report().await;
        }
        let mut client = self.client(id)?;
        // After a restart of the member, the first call only finds the old connection dead.
        match client.survey(SurveyRequest {}).await {
            Ok(response) => Ok(response.into_inner()),
            Err(_) => Ok(client.survey(SurveyRequest {}).await?.into_inner()),
        }
    }

    fn client(&self, id: u64) -> Result<FailoverClient<Channel>, Status> {
        let peer = self.replica.members().remove(&id).ok_or_else(|| Status::not_found("it is not a member"))?;
        Ok(FailoverClient::new(self.channels.shared(id, &peer.member.peer_address)))
    }

    async fn report(&self) -> Result<SurveyResponse, Status> {
        let wal = self.wal.clone();
        let applied = self.replica.position();
        let end = raft::offload(move || read_position(&last_position(&wal, Some(&applied))?)).await;
        // The survey must be able to tell that this node is running, even if its log is unreadable.
        let end = end.ok().and_then(Result::ok).ok_or_else(|| Status::resource_exhausted("the Raft log cannot be read now"))?;
        let has_leader = self.replica.since_last_contact().await.is_some_and(|silence| silence < LEADER_SILENCE);
        let view = self.published.view();
        let state = &view.state;
        let recovery = view.state.recovery();
        let is_started = state.epoch() == recovery.started_epoch();
        let mut standbys: Vec<u64> = end.members.into_keys().filter(|id| state.members().is_marked_standby(*id)).collect();
        // A planned switch marks the current voters as standbys too. Voters can be promoted only while all standbys vote, that
        // is, while both regions do.
        if is_started && standbys.iter().any(|id| !end.voters.contains(id)) {
            standbys.retain(|id| !end.voters.contains(id));
        }
        Ok(SurveyResponse {
            node_id: self.replica.id(),
            epoch: state.epoch(),
            is_started,
            last_term: end.term,
            last_leader: end.leader,
            last_index: end.index,
            revision: state.revision().0,
            stamp_ms: state.stamp().as_ms(),
            standbys,
            voters: end.voters.into_iter().collect(),
            promoted: recovery.failback_into(state.epoch()).map(|failback| failback.failover.voters.clone()).unwrap_or_default(),
            fork_revision: recovery.fork().filter(|_| is_started).map_or(state.revision().0, |fork| fork.revision.0),
            leader_id: self.replica.status().leader.filter(|_| has_leader).unwrap_or(0),
            missing_before: missing_before(self.journal.first_seq(), state).map_or(0, |missing| missing.end),
            is_drained: self.gate.is_closed(),
            order: self.order.borrow().clone(),
            error: self.error.lock().clone(),
        })
    }
}
