//! What a run saw, for its verdicts and its report.

use chaos_history::Operation;

use crate::{
    cluster::cpu::Busy,
    final_state::Journal,
    nemesis::{Strike, Trial},
};

/// Everything that a run saw.
pub(crate) struct Played {
    pub(crate) began: jiff::Timestamp,
    pub(crate) took_ms: u64,
    pub(crate) operations: Vec<Operation>,
    pub(crate) strikes: Vec<Strike>,
    pub(crate) deaths: Vec<String>,
    pub(crate) trials: Vec<Trial>,
    /// Answers that count as unknown, because the power of all nodes was failing.
    pub(crate) doubted: u64,
    /// How busy our own nodes were.
    pub(crate) busy: Option<Busy>,
    pub(crate) healed_at_ms: u64,
    pub(crate) alive_after_ms: Option<u64>,
    /// What the cluster held at the end; or why nobody could read it.
    pub(crate) end: Result<End, String>,
}

/// What the cluster holds when everything is quiet.
pub(crate) struct End {
    pub(crate) secrets: Vec<chaos_history::FinalRegister>,
    pub(crate) standings: Vec<chaos_history::Standing>,
    pub(crate) journals: Vec<Journal>,
    /// What `holdfast audit verify` makes of the journals, where that program is at hand.
    pub(crate) verified: Option<Result<String, String>>,
}
