//! Replaces a node: one with a new id joins as a learner and becomes a voter, and the old one is removed permanently.

use super::clients::{Clients, REQUEST_TIMEOUT};
use super::rng;
use super::simulator::Simulator;
use proto::v1;
use proto::v1::cluster_client::ClusterClient;
use std::time::Duration;
use tokio::task::JoinHandle;
use tonic::service::Routes;
use tonic::{Code, Request, Response, Status};
use uuid::Uuid;

/// How many requests the operator sends before pausing the replacement until a later step.
const MEMBERSHIP_REQUESTS_MAX: u32 = 24;
const RETRY_DELAY_MS: std::ops::RangeInclusive<u64> = 50..=600;
/// The share of replacements that swap the nodes in one membership change. The others promote the new node and then remove the
/// old one.
const SINGLE_CHANGE_PERCENT: u64 = 60;

/// Which node joins, and which one it replaces.
#[derive(Clone, Debug)]
pub(super) struct ReplacementPlan {
    member: v1::AddLearnerRequest,
    old_id: u64,
    is_single_change: bool,
}

/// A replacement in progress. There is at most one at a time.
pub(super) struct Replacement {
    plan: ReplacementPlan,
    /// The task that sends the requests, or `None` while the replacement is paused. Its error says why the old node is still a
    /// member.
    task: Option<JoinHandle<Result<(), String>>>,
    last_error: String,
}

impl Replacement {
    /// Explains why the replacement has not finished.
    pub(super) fn describe(&self) -> String {
        let Replacement { plan: ReplacementPlan { member, old_id, .. }, last_error, .. } = self;
        format!("node {} has not replaced node {old_id}: {last_error}", member.node_id)
    }
}

/// The membership changes that a replacement consists of.
#[derive(Clone, Copy)]
enum Change {
    Add,
    Promote,
    Replace,
    Remove,
}

type MembershipResult = Result<Response<v1::MembershipResponse>, Status>;

/// The result of requesting a membership change.
enum ChangeResult {
    Done,
    /// The leader reports that this node is not a member.
    NotMember(u64),
    Retry(String),
}

impl Simulator {
    /// Starts replacing a random node, or resumes the replacement in progress.
    pub(super) fn replace_random_node(&mut self) -> Result<bool, String> {
        if self.replacement.is_some() {
            return Ok(self.resume_replacement());
        }
        let Some(old_id) = rng::choose(&self.cluster.ids()) else { return Ok(false) };
        self.replace(old_id)
    }

    /// Creates a new node and starts replacing `old_id` with it.
    pub(super) fn replace(&mut self, old_id: u64) -> Result<bool, String> {
        let feature_level = self.new_node_feature_level();
        let member = self.cluster.add_node(feature_level)?;
        self.log(format!("node {} starts to replace node {old_id}", member.node_id));
        self.cluster.mark_leaving(old_id);
        self.start(member.node_id)?;
        let is_single_change = rng::percent_chance(SINGLE_CHANGE_PERCENT);
        self.replacement = Some(Replacement {
            plan: ReplacementPlan { member, old_id, is_single_change },
            task: None,
            last_error: "no request was sent".into(),
        });
        Ok(self.resume_replacement())
    }

    /// Spawns the task of a paused replacement. Returns false if none is paused.
    pub(super) fn resume_replacement(&mut self) -> bool {
        let clients = self.clients.clone();
        let Some(replacement) = self.replacement.as_mut().filter(|replacement| replacement.task.is_none()) else { return false };
        let plan = replacement.plan.clone();
        replacement.task = Some(tokio::spawn(async move { clients.replace(plan).await }));
        true
    }

    /// If the replacement's task has finished, discards the old node on success, and pauses the replacement on failure.
    pub(super) async fn finish_replacement(&mut self) {
        let Some(replacement) = self.replacement.as_mut() else { return };
        let Some(task) = replacement.task.take_if(|task| task.is_finished()) else { return };
        let ReplacementPlan { member, old_id, .. } = replacement.plan.clone();
        if let Err(reason) = task.await.unwrap_or_else(|error| Err(error.to_string())) {
            replacement.last_error.clone_from(&reason);
            self.log(format!("node {old_id} is still a member: {reason}"));
        } else {
            self.log(format!("node {old_id} was replaced by node {}", member.node_id));
            self.cluster.remove_node(old_id);
            self.restart_queue.retain(|id| *id != old_id);
            self.replacement = None;
            *self.counts.entry("replaced").or_default() += 1;
        }
    }
}

impl Clients {
    /// Requests membership changes from random nodes until the old node is removed or the requests are used up.
    async fn replace(&self, plan: ReplacementPlan) -> Result<(), String> {
        let new = plan.member.node_id;
        let old = plan.old_id;
        let mut next = Change::Add;
        let mut not_member_count = 0;
        let mut last_error = String::new();
        for _ in 0..MEMBERSHIP_REQUESTS_MAX {
            let result = match next {
                Change::Add => {
                    self.change(async |mut client, request| client.add_learner(request).await, plan.member.clone()).await
                }
                Change::Promote => {
                    self.change(async |mut client, request| client.promote(request).await, member_request(new)).await
                }
                Change::Replace => {
                    let replace = v1::ReplaceRequest { node_id: old, by_node_id: new };
                    self.change(async |mut client, request| client.replace(request).await, replace).await
                }
                Change::Remove => {
                    self.change(async |mut client, request| client.remove(request).await, member_request(old)).await
                }
            };
            match result {
                ChangeResult::Done => match next {
                    Change::Add if plan.is_single_change => next = Change::Replace,
                    Change::Add => next = Change::Promote,
                    Change::Promote => next = Change::Remove,
                    Change::Replace | Change::Remove => return Ok(()),
                },
                // An earlier request whose response was lost may have removed it. Trust that only when a leader that has
                // committed since confirms it.
                ChangeResult::NotMember(id) if id == old => {
                    not_member_count += 1;
                    if not_member_count > 1 {
                        return Ok(());
                    }
                }
                ChangeResult::NotMember(_) => next = Change::Add,
                ChangeResult::Retry(reason) => {
                    last_error = reason;
                    tokio::time::sleep(Duration::from_millis(rng::in_range(RETRY_DELAY_MS))).await;
                }
            }
        }
        Err(last_error)
    }

    /// Sends a membership change to a random running node.
    async fn change<T>(
        &self,
        call: impl AsyncFnOnce(ClusterClient<Routes>, Request<T>) -> MembershipResult,
        message: T,
    ) -> ChangeResult {
        let endpoint = rng::choose(&self.nodes()).and_then(|node| self.endpoint(node));
        let Some((routes, incarnation)) = endpoint else { return ChangeResult::Retry("all nodes are down".into()) };
        let response = call(ClusterClient::new(routes), self.request(message, Uuid::new_v4()));
        tokio::select! {
            biased;
            () = incarnation.terminated() => ChangeResult::Retry("the node terminated".into()),
            result = tokio::time::timeout(REQUEST_TIMEOUT, response) => match result {
                Ok(Ok(_)) => ChangeResult::Done,
                Ok(Err(status)) if status.code() == Code::AlreadyExists => ChangeResult::Done,
                Ok(Err(status)) => match node_id_in(status.message()).filter(|_| status.code() == Code::NotFound) {
                    Some(node) => ChangeResult::NotMember(node),
                    None => ChangeResult::Retry(format!("{:?}: {}", status.code(), status.message())),
                },
                Err(_) => ChangeResult::Retry("the request timed out".into()),
            },
        }
    }
}

fn member_request(node_id: u64) -> v1::MemberRequest {
    // `even_so` is the API's name for force.
    v1::MemberRequest { node_id, even_so: false }
}

/// Parses the node id at the start of an error message.
fn node_id_in(message: &str) -> Option<u64> {
    message.strip_prefix("node ")?.split_whitespace().next()?.parse().ok()
}
