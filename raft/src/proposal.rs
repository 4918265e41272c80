//! Proposes payloads: queues them synchronously and in order, and returns a future for the result.

use std::{
    fmt,
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Waker},
};

use bytes::Bytes;
use openraft::{
    errors::{ClientWriteError, ForwardReason, ForwardToLeader},
    impls::ProgressResponder,
    raft::ClientWriteResult,
};
use tokio::task::coop;

use crate::{
    config::PAYLOAD_BYTES_MAX,
    handle::Raft,
    machine::Reply,
    role,
    types::{Payload, TypeConfig, Vote},
};

/// Why a proposal failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Not appended: this node is not the leader.
    #[error("this node is not the leader{}", leader_hint(*leader))]
    NotLeader {
        /// The leader, where one is known.
        leader: Option<u64>,
    },
    /// Not appended: this node is the leader, but has not heard from a quorum recently, or at all since its election.
    #[error("this node is the leader but cannot reach a quorum")]
    NoQuorum,
    /// Not appended: the queue is full.
    #[error("too many writes are queued for the log, try again")]
    Busy,
    /// Not appended: the payload is too large for an entry.
    #[error("payload has {bytes} bytes, at most {PAYLOAD_BYTES_MAX} fit a log entry")]
    TooLarge {
        /// Its size.
        bytes: usize,
    },
    /// The proposal may or may not commit. Retrying is safe only if the payload is idempotent.
    #[error("outcome unknown: {0}")]
    Unknown(String),
    /// Not appended: the node has stopped.
    #[error("this node has stopped: {0}")]
    Stopped(String),
}

fn leader_hint(leader: Option<u64>) -> String {
    leader.map_or_else(|| " and knows no leader".to_owned(), |id| format!(", node {id} is"))
}

/// A pending proposal. Dropping it does not cancel it.
pub struct Proposal(State);

enum State {
    Refused(Option<ProposeError>),
    Queued(ReplyReceiver, Raft),
}

type ReplyReceiver = openraft::alias::OneshotReceiverOf<TypeConfig, ClientWriteResult<TypeConfig>>;

impl Proposal {
    fn refused(error: ProposeError) -> Proposal {
        Proposal(State::Refused(Some(error)))
    }
}

impl fmt::Debug for Proposal {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            State::Refused(error) => write!(formatter, "Proposal(refused: {error:?})"),
            State::Queued(..) => write!(formatter, "Proposal(waiting)"),
        }
    }
}

impl Future for Proposal {
    type Output = Result<(u64, Reply), ProposeError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            State::Refused(error) => Poll::Ready(Err(error
                .take()
                .unwrap_or_else(|| ProposeError::Unknown("the request was already answered".to_owned())))),
            State::Queued(reply, raft) => Pin::new(reply).poll(context).map(|reply| match reply {
                Ok(Ok(response)) => Ok((response.log_id.index, response.data)),
                Ok(Err(error)) => Err(to_propose_error(error)),
                Err(_) => Err(ProposeError::Unknown(format!("the node stopped: {}", role::stop_reason(raft)))),
            }),
        }
    }
}

fn to_propose_error(error: ClientWriteError<TypeConfig>) -> ProposeError {
    match error {
        ClientWriteError::ForwardToLeader(ForwardToLeader { reason: ForwardReason::LeaseExpired, .. }) => ProposeError::NoQuorum,
        ClientWriteError::ForwardToLeader(ForwardToLeader { leader_id, .. }) => ProposeError::NotLeader { leader: leader_id },
        other => ProposeError::Unknown(other.to_string()),
    }
}

/// Submits payloads to Raft.
#[derive(Clone)]
pub(crate) struct Proposer {
    raft: Raft,
    /// Set while one payload waits for space in Raft's queue. Later ones are refused, so that none overtakes it.
    queue_full: Arc<AtomicBool>,
}

impl Proposer {
    pub(crate) fn new(raft: Raft) -> Proposer {
        Proposer { raft, queue_full: Arc::default() }
    }

    /// Queues `payload` before it returns, so that two calls in order enter the log in order.
    /// With `vote`, Raft refuses it unless that is still this node's vote.
    pub(crate) fn propose(&self, payload: Bytes, vote: Option<Vote>) -> Proposal {
        if payload.len() > PAYLOAD_BYTES_MAX {
            return Proposal::refused(ProposeError::TooLarge { bytes: payload.len() });
        }
        if self.queue_full.load(Ordering::Acquire) {
            return Proposal::refused(ProposeError::Busy);
        }
        if role::is_stopped(&self.raft) {
            return Proposal::refused(ProposeError::Stopped(role::stop_reason(&self.raft)));
        }
        let (responder, reply) = ProgressResponder::complete_only();
        let raft = self.raft.clone();
        // Without `unconstrained`, a task that has used up its budget would get `Pending` although the queue has space.
        let mut enqueue = Box::pin(coop::unconstrained(async move {
            let mut write = raft.write(Payload(payload)).responder(responder);
            if let Some(vote) = vote {
                write = write.with_leader(vote.leader_id);
            }
            write.await
        }));
        match enqueue.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(Ok(())) => Proposal(State::Queued(reply, self.raft.clone())),
            Poll::Ready(Err(fatal)) => Proposal::refused(ProposeError::Stopped(fatal.to_string())),
            Poll::Pending => {
                // The queue is full, or raft is just stopping. The payload keeps its place, even if the proposal is dropped.
                self.queue_full.store(true, Ordering::Release);
                let queue_full = Arc::clone(&self.queue_full);
                tokio::spawn(async move {
                    if enqueue.await.is_ok() {
                        queue_full.store(false, Ordering::Release);
                    }
                });
                Proposal(State::Queued(reply, self.raft.clone()))
            }
        }
    }
}
