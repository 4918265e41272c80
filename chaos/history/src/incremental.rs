//! Checks a history while it grows, in memory that does not depend on its length.
//!
//! The workload moves to new secrets at fixed intervals. The operations on one such set of secrets form a *window*. Linearizability
//! is a property of each secret, so a window can be checked and dropped as soon as its last operation has completed. Only four
//! things are carried over to later windows:
//!
//! - the last record, so that a gap between two reads of the journal is found;
//! - the last operations with their records, so that real-time order is checked across the boundary;
//! - writes with an unknown outcome, which may still be applied once. Any other late change to a checked window is a violation;
//! - recent changes to secrets outside the workload, so that a request that is applied twice is found there too.

use std::collections::{HashMap, HashSet};

use uuid::Uuid;

use crate::{
    exactly_once::{self, exactly_once},
    final_state::{FinalRegister, no_lost_writes, no_phantom_values},
    journal::{self, Record, check_real_time_order, check_sequence, every_read_is_audited, records_match_operations},
    linearizable::{BUDGET_DEFAULT, linearizable},
    operation::{Operation, Outcome},
    result::{CheckResult, Finding},
    stale::no_stale_reads,
};

/// The number of operations at the end of a window that are ordered against the next one. It exceeds what 256 clients have in flight.
const OVERLAP_OPERATIONS: usize = 2_000;
/// How long after its timeout a write may still be applied: ten minutes, which is longer than any queue or TCP connection holds it.
const LATE_WRITE_NS_MAX: u64 = 600_000_000_000;
/// The number of changes outside the workload that are remembered.
const OTHER_CHANGES_MAX: usize = 2_000;

/// Collects operations and records, and checks them window by window.
#[derive(Debug)]
pub struct IncrementalChecker {
    /// The workload's secrets are at `PREFIX` + window number + `/` + name.
    prefix: String,
    /// Windows with a lower number have been checked.
    checked_before: u64,
    operations: Vec<Operation>,
    records: Vec<Record>,
    last_record: Option<Record>,
    overlap_operations: Vec<Operation>,
    overlap_records: Vec<Record>,
    /// Writes of checked windows that may still be applied, by request id and key, with the time of their timeout.
    unresolved_writes: HashMap<(Uuid, String), u64>,
    other_changes: Vec<Record>,
}

/// The outcome of [`IncrementalChecker::check`].
#[derive(Debug)]
pub struct CheckedWindows {
    /// One result for each invariant.
    pub results: Vec<CheckResult>,
    /// The operations of those windows, which the checker no longer stores.
    pub operations: Vec<Operation>,
    /// The few of them that [`no_lost_writes`] and [`unchanged_since`](crate::unchanged_since) need to check the same secrets again later.
    pub retained_writes: Vec<Operation>,
}

impl IncrementalChecker {
    /// A checker for the secrets below `prefix`, which ends with a slash.
    #[must_use]
    pub fn new(prefix: &str) -> IncrementalChecker {
        IncrementalChecker {
            prefix: prefix.to_owned(),
            checked_before: 0,
            operations: Vec::new(),
            records: Vec::new(),
            last_record: None,
            overlap_operations: Vec::new(),
            overlap_records: Vec::new(),
            unresolved_writes: HashMap::new(),
            other_changes: Vec::new(),
        }
    }

    /// The operations that have not been checked yet. Append completed operations here.
    pub fn pending_operations(&mut self) -> &mut Vec<Operation> {
        &mut self.operations
    }

    /// Adds the next records of the journal, and returns what they violate by themselves.
    pub fn add_records(&mut self, records: Vec<Record>) -> Vec<CheckResult> {
        let mut matches = CheckResult::new(journal::INVARIANT, 0, "operations");
        let mut once = CheckResult::new(exactly_once::INVARIANT, 0, "operations");
        let boundary: Vec<Record> = self.last_record.iter().chain(records.first()).cloned().collect();
        check_sequence(&boundary, &mut matches);
        check_sequence(&records, &mut matches);
        self.last_record = records.last().cloned().or(self.last_record.take());
        for record in records {
            match window_of(&self.prefix, &record.subject) {
                Some(window) if window >= self.checked_before => self.records.push(record),
                Some(_) if record.is_change() => self.check_late_change(record, &mut once),
                None if record.is_change() => self.other_changes.push(record),
                _ => {}
            }
        }
        once.merge(exactly_once(&[], &self.other_changes));
        self.other_changes.drain(..self.other_changes.len().saturating_sub(OTHER_CHANGES_MAX));
        vec![once, matches]
    }

    fn check_late_change(&mut self, record: Record, result: &mut CheckResult) {
        if self.unresolved_writes.remove(&(record.request, record.subject.clone())).is_none() {
            let description = format!(
                "late write: {}: record {} changed it, but request {} had already been applied or refused, or was never sent",
                record.subject, record.seq, record.request
            );
            result.add_violation(Finding::new(description, []));
        }
    }

    /// Checks all windows with a number below `before`, and drops them. Their operations must all have been added, and so must the
    /// journal up to a record that was written after the last of them completed. `secrets` is their state at that time.
    pub fn check(&mut self, before: u64, secrets: &[FinalRegister]) -> CheckedWindows {
        let is_closed = |path: &str| window_of(&self.prefix, path).is_none_or(|window| window < before);
        let operations: Vec<Operation> = self.operations.extract_if(.., |operation| is_closed(&operation.key)).collect();
        let records: Vec<Record> = self.records.extract_if(.., |record| is_closed(&record.subject)).collect();
        self.checked_before = before;

        let mut matches = records_match_operations(&operations, &records);
        let with_overlap = self.overlap_operations.iter().chain(&operations);
        check_real_time_order(with_overlap, self.overlap_records.iter().chain(&records), &mut matches);
        let results = vec![
            no_stale_reads(&operations),
            linearizable(&operations, BUDGET_DEFAULT),
            exactly_once(&operations, &records),
            no_lost_writes(&operations, secrets),
            no_phantom_values(&operations, secrets),
            every_read_is_audited(&operations, &records),
            matches,
        ];
        self.remember_unresolved_writes(&operations, &records);
        self.remember_overlap(&operations, records);
        CheckedWindows { results, retained_writes: retained_writes(&operations, secrets), operations }
    }

    fn remember_unresolved_writes(&mut self, operations: &[Operation], records: &[Record]) {
        let now_ns = operations.iter().map(|operation| operation.returned_ns).max().unwrap_or(0);
        self.unresolved_writes.retain(|_, timed_out_ns| *timed_out_ns + LATE_WRITE_NS_MAX > now_ns);
        let applied: HashSet<Uuid> = records.iter().filter(|record| record.is_change()).map(|record| record.request).collect();
        let unknown = operations.iter().filter(|operation| operation.is_write() && operation.outcome == Outcome::Unknown);
        for write in unknown.filter(|write| !applied.contains(&write.request)) {
            self.unresolved_writes.insert((write.request, write.key.clone()), write.returned_ns);
        }
    }

    fn remember_overlap(&mut self, operations: &[Operation], mut records: Vec<Record>) {
        // Operations are added as they complete, so these are the last ones to complete.
        self.overlap_operations = operations[operations.len().saturating_sub(OVERLAP_OPERATIONS)..].to_vec();
        let requests: HashSet<Uuid> = self.overlap_operations.iter().map(|operation| operation.request).collect();
        records.retain(|record| requests.contains(&record.request));
        records.shrink_to_fit();
        self.overlap_records = records;
    }
}

/// The window of a secret, or of the folder that a listing names. Returns `None` for a path outside the workload.
fn window_of(prefix: &str, path: &str) -> Option<u64> {
    path.strip_prefix(prefix)?.split('/').next()?.parse().ok()
}

/// The writes whose versions the cluster still has to keep, and those that may have been applied or may still be.
fn retained_writes(operations: &[Operation], secrets: &[FinalRegister]) -> Vec<Operation> {
    let secrets: HashMap<&str, &FinalRegister> = secrets.iter().map(|secret| (secret.key.as_str(), secret)).collect();
    let is_retained = |operation: &&Operation| match operation.changed_version() {
        Some(version) => secrets.get(operation.key.as_str()).is_none_or(|secret| version + secret.versions_kept > secret.newest),
        None => operation.is_write() && operation.outcome == Outcome::Unknown,
    };
    operations.iter().filter(is_retained).cloned().collect()
}
