//! Cluster membership and its changes.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{
    ChangeMembers,
    async_runtime::watch::WatchReceiver,
    errors::{ClientWriteError, ForwardToLeader, InitializeError, RaftError},
};

use crate::{
    read_node::is_read_node,
    replica::Replica,
    types::{Member, Membership, TypeConfig},
};

/// Why the membership did not change.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MembershipError {
    /// Only the leader can change the membership.
    #[error("this node is not the leader; node {} is", .leader.map_or("?".to_owned(), |id| id.to_string()))]
    NotLeader {
        /// The leader, where one is known.
        leader: Option<u64>,
    },
    /// The cluster is already initialized, or this node has data.
    #[error("this node already belongs to a cluster")]
    AlreadyInitialized,
    /// A node with this id is a member; ids are never used twice.
    #[error("node {0} is a member already")]
    AlreadyMember(u64),
    /// No node with this id is a member.
    #[error("node {0} is not a member: add it as a learner first")]
    NotMember(u64),
    /// A read node cannot become a voter.
    #[error("node {0} is a read node, which cannot become a voter: add an ordinary node instead")]
    ReadNode(u64),
    /// The learner lags too far behind to vote.
    #[error("node {id} is {lag} log entries behind; to become a voter it may be at most {lag_max} behind")]
    Behind {
        /// The learner.
        id: u64,
        /// Its lag, in entries.
        lag: u64,
        /// The maximum allowed lag.
        lag_max: u64,
    },
    /// Raft refused for another reason: for example, a change is in progress or no voter would remain.
    #[error("membership was not changed: {0}")]
    Refused(String),
    /// The leadership transfer timed out. This node may still be the leader.
    #[error("node {to} did not take over within {waited_ms} ms")]
    NotTransferred {
        /// The intended leader.
        to: u64,
        /// The timeout.
        waited_ms: u64,
    },
    /// The node has stopped.
    #[error("this node has stopped: {0}")]
    Stopped(String),
}

/// One member, according to the newest membership in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberState {
    /// Its node id.
    pub id: u64,
    /// Its addresses and zone.
    pub member: Member,
    /// Whether it votes; a learner only follows.
    pub voter: bool,
}

fn member_states(membership: &Membership) -> BTreeMap<u64, MemberState> {
    let voters: BTreeSet<u64> = membership.voter_ids().collect();
    let states = membership.nodes().map(|(id, member)| {
        let state = MemberState { id: *id, member: member.clone(), voter: voters.contains(id) };
        (*id, state)
    });
    states.collect()
}

fn check_may_vote(id: u64) -> Result<(), MembershipError> {
    if is_read_node(id) { Err(MembershipError::ReadNode(id)) } else { Ok(()) }
}

/// Extends `change` to also finish a voter change that lost its leader halfway. Otherwise two majorities would stay required.
fn leave_joint_consensus(change: ChangeMembers<u64, Member>) -> ChangeMembers<u64, Member> {
    ChangeMembers::Batch(vec![change, ChangeMembers::AddVoterIds(BTreeSet::new())])
}

impl Replica {
    /// All members by id, according to the newest membership in the log, which may be uncommitted.
    #[must_use]
    pub fn members(&self) -> BTreeMap<u64, MemberState> {
        member_states(self.raft().server_metrics().borrow_watched().membership_config.membership())
    }

    /// The ids of the voters among [`members`](Replica::members).
    #[must_use]
    pub fn voters(&self) -> BTreeSet<u64> {
        self.members().into_values().filter(|member| member.voter).map(|member| member.id).collect()
    }

    /// All members by id, or `None` until this node knows that the newest membership in its log is committed.
    #[must_use]
    pub fn committed_members(&self) -> Option<BTreeMap<u64, MemberState>> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let is_committed = *metrics.membership_config.log_id() <= metrics.local_committed;
        is_committed.then(|| member_states(metrics.membership_config.membership()))
    }

    /// Bootstraps a cluster with `members` as voters. Call it once, on one of them. Starts an election immediately, since there
    /// is no leader to wait for.
    ///
    /// # Errors
    /// If this node already has a log or a vote, or is not in `members`.
    pub async fn initialize(&self, members: BTreeMap<u64, Member>) -> Result<(), MembershipError> {
        let raft = self.raft().clone();
        let initialized = self.run_to_completion(async move {
            raft.initialize(members).await?;
            // If no quorum is reachable yet, the next election follows the usual timeout.
            raft.trigger().elect(true).await.map_err(RaftError::<TypeConfig, InitializeError<TypeConfig>>::Fatal)
        });
        initialized.await.map_err(MembershipError::Stopped)?.map_err(|error| match error {
            RaftError::APIError(InitializeError::NotAllowed(_)) => MembershipError::AlreadyInitialized,
            RaftError::APIError(other) => MembershipError::Refused(other.to_string()),
            RaftError::Fatal(fatal) => MembershipError::Stopped(fatal.to_string()),
        })
    }

    /// Starts an election now, with a pre-vote, instead of after the election timeout. Nothing happens on a node that has stopped.
    pub async fn start_election(&self) {
        let _ = self.raft().trigger().elect(true).await;
    }

    /// Adds a learner. Returns when the change is committed, not when the node has caught up.
    ///
    /// The caller keeps ids unique for ever: a node that lost its data must come back under a new id, because an old id
    /// with an empty log can lose what was committed.
    ///
    /// # Errors
    /// When this node does not lead, the id is taken, or a change is in progress.
    pub async fn add_learner(&self, id: u64, member: Member) -> Result<(), MembershipError> {
        if self.members().contains_key(&id) {
            return Err(MembershipError::AlreadyMember(id));
        }
        self.change(ChangeMembers::AddNodes(BTreeMap::from([(id, member)])), true).await
    }

    /// Updates a member's addresses and zone, but not its voting status. Does nothing if they are unchanged.
    ///
    /// # Errors
    /// When this node does not lead, the node is unknown, or a change is in progress.
    pub async fn update_member(&self, id: u64, member: Member) -> Result<(), MembershipError> {
        match self.members().get(&id) {
            None => Err(MembershipError::NotMember(id)),
            Some(existing) if existing.member == member => Ok(()),
            Some(_) => self.change(ChangeMembers::SetNodes(BTreeMap::from([(id, member)])), true).await,
        }
    }

    /// Promotes a learner to a voter.
    ///
    /// # Errors
    /// When this node does not lead, the node is unknown or lacks too many entries, or a change is in progress.
    pub async fn promote(&self, id: u64) -> Result<(), MembershipError> {
        self.check_member(id)?;
        check_may_vote(id)?;
        self.check_caught_up(id)?;
        self.change(ChangeMembers::AddVoterIds(BTreeSet::from([id])), true).await
    }

    /// Demotes a voter to a learner; a learner is unaffected. A leader that demotes itself steps down once the change commits, so
    /// prefer to transfer leadership first.
    ///
    /// # Errors
    /// When this node does not lead, the node is unknown, it is the last voter, or a change is in progress.
    pub async fn demote(&self, id: u64) -> Result<(), MembershipError> {
        self.check_member(id)?;
        self.change(ChangeMembers::RemoveVoters(BTreeSet::from([id])), true).await
    }

    fn check_member(&self, id: u64) -> Result<(), MembershipError> {
        if self.members().contains_key(&id) { Ok(()) } else { Err(MembershipError::NotMember(id)) }
    }

    fn check_caught_up(&self, id: u64) -> Result<(), MembershipError> {
        let lag_max = self.config().learner_lag_max;
        match self.status().followers.iter().find(|follower| follower.id == id) {
            Some(follower) if follower.lag > lag_max => Err(MembershipError::Behind { id, lag: follower.lag, lag_max }),
            _ => Ok(()),
        }
    }

    /// Replaces the set of voters. Former voters remain as learners.
    ///
    /// # Errors
    /// When this node does not lead, one of them is no member, or a change is in progress.
    pub async fn change_voters(&self, voters: BTreeSet<u64>) -> Result<(), MembershipError> {
        let members = self.members();
        if let Some(unknown) = voters.iter().find(|id| !members.contains_key(id)) {
            return Err(MembershipError::NotMember(*unknown));
        }
        voters.iter().try_for_each(|id| check_may_vote(*id))?;
        self.change(ChangeMembers::ReplaceAllVoters(voters), true).await
    }

    /// Completes a change of voters that was interrupted in joint consensus. Does nothing otherwise.
    ///
    /// # Errors
    /// When this node does not lead, or the joint membership has not been committed yet.
    pub async fn finish_change(&self) -> Result<(), MembershipError> {
        let is_joint = self.raft().server_metrics().borrow_watched().membership_config.membership().get_joint_config().len() > 1;
        if is_joint { self.change(ChangeMembers::AddVoterIds(BTreeSet::new()), true).await } else { Ok(()) }
    }

    /// Swaps voter `old` for the caught-up learner `successor` in one change, so that the number of voters never drops. Then
    /// removes `old`.
    ///
    /// # Errors
    /// If this node is not the leader, either node is unknown, `successor` lags too far, or a change is in progress. If only the
    /// removal failed, `old` is already a learner.
    pub async fn replace(&self, old: u64, successor: u64) -> Result<(), MembershipError> {
        let members = self.members();
        let outgoing = members.get(&old).ok_or(MembershipError::NotMember(old))?;
        let incoming = members.get(&successor).ok_or(MembershipError::NotMember(successor))?;
        if outgoing.voter && !incoming.voter {
            self.check_caught_up(successor)?;
            let others = members.values().filter(|member| member.voter && member.id != old).map(|member| member.id);
            self.change_voters(others.chain([successor]).collect()).await?;
        }
        self.remove(old).await
    }

    /// Permanently removes a voter or learner. A leader may remove itself, and steps down once the change commits.
    ///
    /// # Errors
    /// When this node does not lead, the node is unknown, it is the last voter, or a change is in progress.
    pub async fn remove(&self, id: u64) -> Result<(), MembershipError> {
        let member = self.members().remove(&id).ok_or(MembershipError::NotMember(id))?;
        let ids = BTreeSet::from([id]);
        let change = if member.voter { ChangeMembers::RemoveVoters(ids) } else { ChangeMembers::RemoveNodes(ids) };
        self.change(change, false).await
    }

    /// Transfers leadership to `to`, and returns when this node sees it as the leader.
    ///
    /// # Errors
    /// When this node does not lead, `to` has no vote, or it did not take over in time.
    pub async fn transfer_leader(&self, to: u64) -> Result<(), MembershipError> {
        let leader = self.leader().map(|leader| leader.id);
        if leader == Some(to) {
            return Ok(());
        }
        if leader != Some(self.id()) {
            return Err(MembershipError::NotLeader { leader });
        }
        if !self.voters().contains(&to) {
            return Err(MembershipError::NotMember(to));
        }
        // A target that cannot win leaves the cluster without a leader for as long as an ordinary election.
        let timeout = self.config().election_max * 4;
        self.raft().trigger().transfer_leader(to).await.map_err(|fatal| MembershipError::Stopped(fatal.to_string()))?;
        let transferred =
            self.raft().wait(Some(timeout)).metrics(|metrics| metrics.current_leader == Some(to), "handed over").await;
        transferred.map(drop).map_err(|_| MembershipError::NotTransferred { to, waited_ms: timeout.as_millis() as u64 })
    }

    /// Whether this node is the leader, but has not yet committed an entry in its term.
    fn is_new_leader(&self) -> bool {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        metrics.state.is_leader() && metrics.local_committed.is_none_or(|log_id| log_id.leader_id != metrics.vote.leader_id)
    }

    /// `retain`: whether a voter that loses its vote stays as a learner.
    async fn change(&self, change: ChangeMembers<u64, Member>, retain: bool) -> Result<(), MembershipError> {
        if self.is_new_leader() {
            // Raft refuses a change until an entry of this leader is committed. If the wait fails, the change fails too and says why.
            let _ = self.read_barrier().await;
        }
        let raft = self.raft().clone();
        let changed =
            self.run_to_completion(async move { raft.change_membership(leave_joint_consensus(change), retain).await }).await;
        match changed.map_err(MembershipError::Stopped)? {
            Ok(_) => Ok(()),
            Err(RaftError::Fatal(fatal)) => Err(MembershipError::Stopped(fatal.to_string())),
            Err(RaftError::APIError(ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. }))) => {
                Err(MembershipError::NotLeader { leader: leader_id })
            }
            Err(RaftError::APIError(other)) => Err(MembershipError::Refused(other.to_string())),
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::membership::RaftMembershipEdit;

    use super::*;

    #[test]
    fn adding_a_learner_finishes_an_interrupted_change_of_voters() {
        let joint = Membership::new_with_defaults(vec![[1, 2, 3].into(), [1, 2, 4].into()], []);
        let change = leave_joint_consensus(ChangeMembers::AddNodes([(5, Member::default())].into()));
        assert_eq!(change.apply(&joint, true).unwrap(), Membership::new_with_defaults(vec![[1, 2, 4].into()], [3, 5]));
    }
}
