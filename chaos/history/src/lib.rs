//! Histories of client operations, and Jepsen-style checkers that decide whether a correct cluster could have produced them.
//!
//! A history is a list of [`Operation`]s. Each has a request, its outcome, and the times of invocation and completion on a single
//! observer's clock. A checker is a function that tests one invariant against a history, the [`Record`]s of the journal (audit
//! log), the final state of the secrets, or the state of the replicas. It returns a [`CheckResult`] that describes the
//! violations and lists the operations involved.
//!
//! | invariant | checker |
//! |---|---|
//! | the operations on each secret are linearizable | [`linearizable`] |
//! | no response has an older version than an operation that completed before its request | [`no_stale_reads`] |
//! | a request is applied at most once, however often it is retried | [`exactly_once`] |
//! | every acknowledged write is in the final state | [`no_lost_writes`] |
//! | every value in the final state comes from a put in the history | [`no_phantom_values`] |
//! | every read that returned a value has its own audit record | [`every_read_is_audited`] |
//! | the journal matches the history | [`journal_matches_history`] |
//! | replicas at the same record have the same chain hash and state digest | [`replicas_agree`] |
//! | a watch delivers exactly the changes in the journal | [`WatchLog::check`] |
//! | every proxy call that reaches the upstream server has its own audit record, and none arrives twice | [`ProxyCalls::check`] |
//!
//! [`IncrementalChecker`] applies these checkers to a history while it grows, in bounded memory.
//!
//! # This crate never
//! waits, reads a clock, or touches a disk or a socket, so the same history gives the same result everywhere.

mod exactly_once;
mod final_state;
mod incremental;
mod journal;
mod json_lines;
mod linearizable;
mod operation;
mod proxy_calls;
mod refusal;
mod register;
mod replicas;
mod result;
mod stale;
mod unchanged;
mod watch;

pub use crate::{
    exactly_once::exactly_once,
    final_state::{FinalRegister, FinalVersion, VersionContent, no_lost_writes, no_phantom_values},
    incremental::{CheckedWindows, IncrementalChecker},
    journal::{Record, RecordOutcome, RecordedOperation, every_read_is_audited, journal_matches_history},
    json_lines::{InvalidLine, parse_history, to_json_line},
    linearizable::{BUDGET_DEFAULT, linearizable},
    operation::{Call, Expect, Operation, Outcome},
    proxy_calls::ProxyCalls,
    refusal::version_named,
    replicas::{ReplicaState, replicas_agree},
    result::{CheckResult, Finding, Status},
    stale::no_stale_reads,
    unchanged::unchanged_since,
    watch::{ChangeLog, WatchLog},
};
