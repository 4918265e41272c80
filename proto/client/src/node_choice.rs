//! Which node a call goes to first.
//!
//! A client stays with the node that answered last. The header `holdfast-leader` allows two refinements: with few calls in
//! flight the client moves to the leader, which saves a hop, and it spreads further calls over all nodes, which share the work of TLS and
//! decryption.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;
use tonic::metadata::MetadataMap;

/// With more calls in flight than this, further calls are distributed round-robin over all nodes.
const FEW_CALLS: usize = 8;
/// Hints needed before the client acts on them. For fewer calls, another TLS handshake costs more than it saves.
const HINTS_MIN: u32 = 16;
/// For this long a node that failed is used only for failover.
const FAILED_PAUSE: Duration = Duration::from_secs(300);
/// For this long a busy leader is not preferred.
const BUSY_PAUSE: Duration = Duration::from_secs(30);

/// What a response says about the leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Hint {
    /// The leader's index among the client's nodes.
    Leader(usize),
    /// The leader has an address that the client was not given.
    Unlisted,
    /// The responding node is the leader, and has many calls.
    Busy,
}

impl Hint {
    /// Reads the header of a response from `node`.
    pub(crate) fn parse<'a>(headers: &MetadataMap, node: usize, mut urls: impl Iterator<Item = &'a str>) -> Option<Hint> {
        Some(match headers.get("holdfast-leader")?.to_str().ok()? {
            "self" => Hint::Leader(node),
            "busy" => Hint::Busy,
            address => {
                let is_leader = |url: &str| url.trim_end_matches('/').rsplit('/').next() == Some(address);
                urls.position(is_leader).map_or(Hint::Unlisted, Hint::Leader)
            }
        })
    }
}

pub(crate) struct NodeChoice(Mutex<State>);

struct State {
    preferred: usize,
    in_flight: usize,
    hints: u32,
    /// The node that got the last spread call.
    round_robin: usize,
    /// For each node that has failed: until when it is skipped by round-robin and not preferred as the leader.
    failed_until: Vec<Option<Instant>>,
    busy_until: Option<Instant>,
}

/// One call in flight.
pub(crate) struct Choice<'a> {
    shared: &'a NodeChoice,
    /// The node to ask first.
    pub(crate) first: usize,
}

impl NodeChoice {
    pub(crate) fn new(nodes: usize) -> NodeChoice {
        NodeChoice(Mutex::new(State {
            preferred: 0,
            in_flight: 0,
            hints: 0,
            round_robin: 0,
            failed_until: vec![None; nodes],
            busy_until: None,
        }))
    }

    pub(crate) fn preferred(&self) -> usize {
        self.state().preferred
    }

    pub(crate) fn begin(&self) -> Choice<'_> {
        let mut state = self.state();
        state.in_flight += 1;
        let spreads = state.in_flight > FEW_CALLS && state.hints >= HINTS_MIN;
        let next = if spreads { state.next_working(state.round_robin) } else { None };
        state.round_robin = next.unwrap_or(state.round_robin);
        Choice { shared: self, first: next.unwrap_or(state.preferred) }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Choice<'_> {
    pub(crate) fn record_failure(&self, node: usize) {
        self.shared.state().failed_until[node] = Some(Instant::now() + FAILED_PAUSE);
    }

    pub(crate) fn record_success(&self, node: usize, hint: Option<Hint>) {
        let mut state = self.shared.state();
        state.failed_until[node] = None;
        if node != self.first {
            state.preferred = node;
        }
        let Some(hint) = hint else { return };
        state.hints = state.hints.saturating_add(1);
        match hint {
            Hint::Leader(leader)
                if state.hints >= HINTS_MIN && has_passed(state.busy_until) && has_passed(state.failed_until[leader]) =>
            {
                state.preferred = leader;
            }
            Hint::Busy if has_passed(state.busy_until) => {
                state.busy_until = Some(Instant::now() + BUSY_PAUSE);
                // At random, or all clients of a busy leader would move to the same node.
                let after = usize::from(uuid::Uuid::new_v4().as_bytes()[0]);
                state.preferred = state.next_working(after).unwrap_or(node);
            }
            Hint::Leader(_) | Hint::Unlisted | Hint::Busy => {}
        }
    }
}

impl Drop for Choice<'_> {
    fn drop(&mut self) {
        self.shared.state().in_flight -= 1;
    }
}

impl State {
    fn next_working(&self, after: usize) -> Option<usize> {
        let count = self.failed_until.len();
        (1..=count).map(|step| (after + step) % count).find(|node| has_passed(self.failed_until[*node]))
    }
}

fn has_passed(until: Option<Instant>) -> bool {
    until.is_none_or(|until| Instant::now() >= until)
}
