//! The observations of a run, which are the input of the checkers and the report.

use chaos_history::Operation;

use crate::{
    cluster::cpu::CpuUsage,
    final_state::Journal,
    nemesis::{Assertions, FaultEvent},
};

pub(crate) struct Observations {
    pub(crate) began: jiff::Timestamp,
    pub(crate) took_ms: u64,
    pub(crate) operations: Vec<Operation>,
    pub(crate) fault_events: Vec<FaultEvent>,
    pub(crate) unexpected_exits: Vec<String>,
    pub(crate) assertions: Assertions,
    /// Responses that were recorded as unknown, because all nodes were losing power.
    pub(crate) uncertain_responses: u64,
    /// `None` for an attached cluster.
    pub(crate) cpu_usage: Option<CpuUsage>,
    pub(crate) healed_at_ms: u64,
    pub(crate) recovered_after_ms: Option<u64>,
    /// The error says why the final state could not be read.
    pub(crate) final_state: Result<FinalState, String>,
}

/// The cluster's state after healing, once the workload has stopped.
pub(crate) struct FinalState {
    pub(crate) secrets: Vec<chaos_history::FinalSecret>,
    pub(crate) replica_states: Vec<chaos_history::ReplicaState>,
    pub(crate) journals: Vec<Journal>,
    /// The result of `holdfast audit verify`, if the CLI is available.
    pub(crate) verified: Option<Result<String, String>>,
}
