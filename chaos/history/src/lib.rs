//! What clients were told, and whether an honest cluster could have told it.
//!
//! A history is a list of [`Operation`]s: who asked for what, when the question left and when the answer came, by one observer's
//! clock. Each promise is a function that takes a history (and, where it needs them, the journal's [`Record`]s, the secrets as they
//! stand at the end, or the nodes' standings) and returns a [`Verdict`] in words, with the operations concerned:
//!
//! | promise | function |
//! |---|---|
//! | there is one order of all operations on a secret that explains every answer | [`linearizable`] |
//! | no answer is older than what had been acknowledged before it was asked for | [`never_stale`] |
//! | a request is done once, however often it was sent | [`exactly_once`] |
//! | what was acknowledged is there at the end | [`nothing_acknowledged_is_lost`] |
//! | each value that is stored at the end comes from a put of the history | [`nothing_is_made_up`] |
//! | no value was revealed without its record | [`nothing_revealed_without_record`] |
//! | the journal is the history | [`journal_is_the_history`] |
//! | nodes at the same record stand at the same chain and state | [`replicas_are_equal`] |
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
    final_state::{FinalRegister, FinalVersion, Held, nothing_acknowledged_is_lost, nothing_is_made_up},
    journal::{Record, RecordOutcome, RecordedOperation, journal_is_the_history, nothing_revealed_without_record},
    json_lines::{BadLine, line_of, operations_of},
    linearizable::{BUDGET_DEFAULT, linearizable},
    operation::{Call, Expect, Operation, Outcome},
    refusal::version_named,
    replicas::{Standing, replicas_are_equal},
    result::{Finding, Judgement, Verdict},
    stale::never_stale,
};
