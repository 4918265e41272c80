//! What a run saw, for its verdicts and its report.

use chaos_history::Operation;

use crate::{
    cluster::cpu::Busy,
    final_state::Journal,
    nemesis::{Assertion, FaultEvent},
};

/// Everything that a run saw.
pub(crate) struct Observations {
    pub(crate) began: jiff::Timestamp,
    pub(crate) took_ms: u64,
    pub(crate) operations: Vec<Operation>,
    pub(crate) strikes: Vec<FaultEvent>,
    pub(crate) deaths: Vec<String>,
    pub(crate) assertions: Vec<Assertion>,
    /// Answers that count as unknown, because the power of all nodes was failing.
    pub(crate) doubted: u64,
    /// How busy our own nodes were.
    pub(crate) busy: Option<Busy>,
    pub(crate) healed_at_ms: u64,
    pub(crate) alive_after_ms: Option<u64>,
    /// What the cluster held at the end; or why nobody could read it.
    pub(crate) end: Result<FinalState, String>,
}

/// What the cluster holds when everything is quiet.
pub(crate) struct FinalState {
    pub(crate) secrets: Vec<chaos_history::FinalSecret>,
    pub(crate) replica_states: Vec<chaos_history::ReplicaState>,
    pub(crate) journals: Vec<Journal>,
    /// What `holdfast audit verify` makes of the journals, where that program is at hand.
    pub(crate) verified: Option<Result<String, String>>,
}
