//! A node's Raft role, derived from openraft's metrics.

use openraft::{
    RaftMetrics, ServerState, alias::WatchReceiverOf, async_runtime::watch::WatchReceiver, errors::Fatal,
    metrics::RaftServerMetrics,
};
use tokio::sync::watch;

use crate::{
    handle::Raft,
    types::{Member, TypeConfig},
};

/// This node's Raft role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// The leader. A node leads at most once per term: if a node with a higher id takes over within the term, this one can lead
    /// again only in a later term. Use a [read barrier](crate::Replica::read_barrier) to confirm that it still has a quorum.
    Leader {
        /// The term it leads in.
        term: u64,
    },
    /// A voter that is not the leader.
    Follower {
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// A non-voter, or a node that is not a member yet.
    Learner {
        /// The leader, if known.
        leader: Option<u64>,
    },
    /// A candidate in an election.
    Candidate,
    /// Permanently stopped.
    Stopped {
        /// The error message, or "stopped" after a requested shutdown.
        reason: String,
    },
}

impl Role {
    /// Whether this is [`Role::Leader`].
    #[must_use]
    pub fn is_leader(&self) -> bool {
        matches!(self, Role::Leader { .. })
    }
}

/// The leader, as known to this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// Its node id.
    pub id: u64,
    /// Its addresses; none while its membership has not reached this node.
    pub member: Option<Member>,
    /// The term it leads in.
    pub term: u64,
}

pub(crate) fn from_metrics(metrics: &RaftServerMetrics<TypeConfig>) -> Role {
    let leader = metrics.current_leader;
    match metrics.state {
        // openraft publishes the vote only once it is durable. Before that, its term is not the one that this node leads in.
        ServerState::Leader if metrics.vote.leader_id.node_id == metrics.id => Role::Leader { term: metrics.vote.leader_id.term },
        ServerState::Leader | ServerState::Candidate => Role::Candidate,
        ServerState::Follower => Role::Follower { leader },
        ServerState::Learner => Role::Learner { leader },
        ServerState::Shutdown => Role::Stopped { reason: "stopped".to_owned() },
    }
}

pub(crate) fn leader(metrics: &RaftMetrics<TypeConfig>) -> Option<Leader> {
    let id = metrics.current_leader?;
    let member = metrics.membership_config.membership().get_node(&id).cloned();
    Some(Leader { id, member, term: metrics.current_term })
}

/// Keeps `role` up to date until Raft stops, and then publishes the reason.
pub(crate) async fn track(raft: Raft, role: watch::Sender<Role>) {
    publish(raft.server_metrics(), raft.metrics(), &role).await;
    set(&role, Role::Stopped { reason: stop_reason(&raft) });
}

/// Publishes a role once both channels show it. openraft updates `full` after `server`, and code that reacts to a new role reads
/// `full`. Waiting on `full` alone would wake this task several times for each entry.
async fn publish(
    mut server: WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>,
    mut full: WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>,
    role: &watch::Sender<Role>,
) {
    loop {
        let (current, is_behind) = {
            let full = full.borrow_and_update();
            let server = server.borrow_and_update();
            (
                from_metrics(&server),
                (full.state, full.vote, full.current_leader) != (server.state, server.vote, server.current_leader),
            )
        };
        // Skip `Stopped`: Raft reports the shutdown before its reason, so `track` publishes that role later.
        if !is_behind && !matches!(current, Role::Stopped { .. }) {
            set(role, current);
        }
        let changed = tokio::select! {
            biased;
            changed = server.changed() => changed,
            changed = full.changed(), if is_behind => changed,
        };
        if changed.is_err() {
            break;
        }
    }
}

fn set(role: &watch::Sender<Role>, current: Role) {
    role.send_if_modified(|previous| {
        let changed = *previous != current;
        *previous = current;
        changed
    });
}

/// Whether raft has stopped, or is about to.
pub(crate) fn is_stopped(raft: &Raft) -> bool {
    raft.metrics().borrow_watched().running_state.is_err()
}

/// A message that explains why Raft stopped.
pub(crate) fn stop_reason(raft: &Raft) -> String {
    match &raft.metrics().borrow_watched().running_state {
        Ok(()) => "raft ended without a reason: it panicked".to_owned(),
        Err(Fatal::Stopped) => "stopped".to_owned(),
        Err(fatal) => fatal.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::{pin::pin, sync::Arc};

    use futures::FutureExt;
    use openraft::{async_runtime::watch::WatchSender, type_config::TypeConfigExt};

    use super::*;
    use crate::types::Vote;

    #[test]
    fn a_role_is_not_published_before_the_full_metrics_show_it() {
        let state = ServerState::Leader;
        let vote = Vote::new_committed(2, 1);
        let current_leader = Some(1);
        let (_server_sender, server) = TypeConfig::watch_channel(RaftServerMetrics {
            id: 1,
            vote,
            state,
            current_leader,
            last_leader_contact: None,
            membership_config: Arc::default(),
            committed_membership_config: Arc::default(),
        });
        let (full_sender, full) = TypeConfig::watch_channel(RaftMetrics::new_initial(1));
        let role = watch::Sender::new(Role::Candidate);
        let mut publishing = pin!(publish(server, full, &role));

        assert!(publishing.as_mut().now_or_never().is_none());
        assert_eq!(*role.borrow(), Role::Candidate);

        assert!(full_sender.send(RaftMetrics { vote, state, current_leader, ..RaftMetrics::new_initial(1) }).is_ok());
        assert!(publishing.now_or_never().is_none());
        assert_eq!(*role.borrow(), Role::Leader { term: 2 });
    }
}
