//! What clients were told, and whether an honest cluster could have told it.
//!
//! A history is a list of [`Operation`]s: who asked for what, when the question left and when the answer came, by one observer's
//! clock. Each invariant is a function that takes a history (and, where it needs them, the journal's [`Record`]s, the secrets as they
//! stand at the end, or the nodes' replica_states) and returns a [`CheckResult`] in words, with the operations concerned:
//!
//! | invariant | function |
//! |---|---|
//! | there is one order of all operations on a secret that explains every answer | [`linearizable`] |
//! | no answer is older than what had been acknowledged before it was asked for | [`no_stale_reads`] |
//! | a request is done once, however often it was sent | [`exactly_once`] |
//! | what was acknowledged is there at the end | [`no_lost_writes`] |
//! | each value that is stored at the end comes from a put of the history | [`no_phantom_values`] |
//! | no value was revealed without its record | [`every_read_is_audited`] |
//! | the journal is the history | [`journal_matches_history`] |
//! | nodes at the same record stand at the same chain and state | [`replicas_agree`] |
//!
//! # This crate never
//! waits, reads a clock, or touches a disk or a socket: the same history has the same verdict everywhere.

mod exactly_once;
mod final_state;
mod journal;
mod json_lines;
mod linearizable;
mod operation;
mod refusal;
mod register;
mod replicas;
mod result;
mod stale;

pub use crate::{
    exactly_once::exactly_once,
    final_state::{FinalSecret, FinalVersion, VersionContent, no_lost_writes, no_phantom_values},
    journal::{Record, RecordOutcome, RecordedOperation, every_read_is_audited, journal_matches_history},
    json_lines::{InvalidLine, parse_history, to_json_line},
    linearizable::{BUDGET_DEFAULT, linearizable},
    operation::{Call, Expect, Operation, Outcome},
    refusal::version_named,
    replicas::{ReplicaState, replicas_agree},
    result::{CheckResult, Finding, Status},
    stale::no_stale_reads,
};
