//! Checks the journal (audit log) against the history: every response has a record, every change has a request, and the order of
//! the records respects real time.

use std::collections::{BTreeMap, HashMap, HashSet};

use proto_record::leaf::{Leaf, Outcome as LeafOutcome};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::{
    operation::{Call, Operation, Outcome},
    result::{CheckResult, Finding},
};

pub(crate) const INVARIANT: &str = "the journal (audit log) matches the history";

/// The journal's codes for the operations that occur in a history.
const SECRET_PUT: u16 = 10;
const SECRET_READ: u16 = 12;
const SECRET_LIST: u16 = 14;
const SECRET_DELETE: u16 = 18;
const SECRET_USE: u16 = 1078;

/// The fields of a journal record that the checkers use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The sequence number.
    pub seq: u64,
    /// The leader's timestamp, in microseconds since the Unix epoch.
    pub stamp_us: u64,
    /// The kind of request.
    pub operation: RecordedOperation,
    /// Whether the request succeeded.
    pub outcome: RecordOutcome,
    /// The version that was read or changed, or 0 if there is none.
    pub version: u64,
    /// The id of the secret, or 0 if there is none. It is 0 for a retry that only repeated the original response.
    pub secret: u64,
    /// The request id.
    pub request: Uuid,
    /// The path of the secret, or the prefix of a listing.
    pub subject: String,
}

/// The kind of request in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecordedOperation {
    /// A put.
    Put,
    /// A read.
    Read,
    /// A listing.
    List,
    /// A delete.
    Delete,
    /// A call through a credential proxy.
    Use,
    /// An operation that does not occur in histories.
    Other,
}

/// The outcome in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RecordOutcome {
    /// The request succeeded.
    Done,
    /// The request was refused, for any reason.
    Refused,
}

impl Record {
    /// Extracts the fields that the checkers use from a decoded journal entry.
    #[must_use]
    pub fn of(leaf: &Leaf<'_>) -> Record {
        let operation = match leaf.operation {
            SECRET_PUT => RecordedOperation::Put,
            SECRET_READ => RecordedOperation::Read,
            SECRET_LIST => RecordedOperation::List,
            SECRET_DELETE => RecordedOperation::Delete,
            SECRET_USE => RecordedOperation::Use,
            _ => RecordedOperation::Other,
        };
        Record {
            seq: leaf.seq,
            stamp_us: leaf.stamp_us,
            operation,
            outcome: if leaf.outcome == LeafOutcome::Done { RecordOutcome::Done } else { RecordOutcome::Refused },
            version: leaf.version,
            secret: leaf.secret,
            request: Uuid::from_bytes(leaf.request),
            subject: leaf.subject.to_owned(),
        }
    }

    /// Whether the request created or soft-deleted a version.
    #[must_use]
    pub fn is_change(&self) -> bool {
        let changing = matches!(self.operation, RecordedOperation::Put | RecordedOperation::Delete);
        changing && self.outcome == RecordOutcome::Done && self.secret != 0
    }

    fn is_successful_read(&self) -> bool {
        self.operation == RecordedOperation::Read && self.outcome == RecordOutcome::Done
    }
}

/// Checks that every read that returned a value has its own audit record, with the same request id, secret and version. If the
/// response refers to a record, that record must be the one that matches.
#[must_use]
pub fn every_read_is_audited(operations: &[Operation], records: &[Record]) -> CheckResult {
    let mut recorded: HashMap<(Uuid, &str, u64), usize> = HashMap::new();
    let mut by_seq: HashMap<u64, &Record> = HashMap::new();
    for record in records.iter().filter(|record| record.is_successful_read()) {
        *recorded.entry((record.request, &record.subject, record.version)).or_default() += 1;
        by_seq.insert(record.seq, record);
    }
    let reads = operations.iter().filter(|operation| matches!(operation.outcome, Outcome::Found { .. }));
    let mut result = CheckResult::new(
        "no unaudited reads: every read that returned a value has its own audit record",
        reads.clone().count(),
        "reads",
    );
    for operation in reads {
        let Outcome::Found { version, .. } = operation.outcome else { continue };
        let expected = (operation.request, operation.key.as_str(), version);
        let is_audited = match operation.record {
            // A record covers one read. Removing it makes a second read that refers to it a violation.
            Some(seq) => by_seq.remove(&seq).is_some_and(|record| {
                let request = if operation.request.is_nil() { Uuid::nil() } else { record.request };
                (request, record.subject.as_str(), record.version) == expected
            }),
            None => recorded.get_mut(&expected).is_some_and(|remaining| {
                let is_audited = *remaining > 0;
                *remaining = remaining.saturating_sub(1);
                is_audited
            }),
        };
        if !is_audited {
            let description =
                format!("unaudited read: {}: v{version} was returned without a matching audit record", operation.key);
            result.add_violation(Finding::new(description, [operation.clone()]));
        }
    }
    result
}

/// Checks that:
///
/// - sequence numbers have no gaps and timestamps increase;
/// - every write, refusal and listing has a record that agrees with its response;
/// - every change to the history's secrets was requested in the history;
/// - the order of the records respects real time;
/// - replaying the changes in journal order produces the recorded versions.
///
/// `records` must be all records that were written during the history.
#[must_use]
pub fn journal_matches_history(operations: &[Operation], records: &[Record]) -> CheckResult {
    let mut result = records_match_operations(operations, records);
    check_sequence(records, &mut result);
    check_real_time_order(operations, records, &mut result);
    result
}

/// The part of [`journal_matches_history`] that needs only the records of the history's secrets.
pub(crate) fn records_match_operations(operations: &[Operation], records: &[Record]) -> CheckResult {
    let mut result = CheckResult::new(INVARIANT, operations.len(), "operations");
    let by_request = RecordsByRequest::new(records);
    for operation in operations {
        if let Some(description) = by_request.describe_mismatch(operation) {
            result
                .add_violation(Finding::new(format!("journal mismatch: {}: {description}", operation.key), [operation.clone()]));
        }
    }
    check_changes_were_requested(operations, records, &mut result);
    check_version_sequence(records, operations, &mut result);
    result
}

pub(crate) fn check_sequence(records: &[Record], result: &mut CheckResult) {
    for pair in records.windows(2) {
        if pair[1].seq != pair[0].seq + 1 {
            result.add_violation(Finding::new(format!("journal gap: record {} follows record {}", pair[1].seq, pair[0].seq), []));
        }
        if pair[1].stamp_us <= pair[0].stamp_us {
            result.add_violation(Finding::new(
                format!("non-monotonic timestamp: record {} is not later than the previous record", pair[1].seq),
                [],
            ));
        }
    }
}

/// The journal's records, grouped by request id.
struct RecordsByRequest<'a>(HashMap<Uuid, Vec<&'a Record>>);

impl<'a> RecordsByRequest<'a> {
    fn new(records: impl IntoIterator<Item = &'a Record>) -> RecordsByRequest<'a> {
        let mut by_request: HashMap<Uuid, Vec<&Record>> = HashMap::new();
        for record in records {
            by_request.entry(record.request).or_default().push(record);
        }
        RecordsByRequest(by_request)
    }

    fn records(&self, request: Uuid) -> &[&'a Record] {
        self.0.get(&request).map_or(&[], Vec::as_slice)
    }

    fn describe_mismatch(&self, operation: &Operation) -> Option<String> {
        let matching = self.records(operation.request).iter().filter(|record| record.subject == operation.key);
        let changes: Vec<_> = matching.clone().filter(|record| record.is_change()).collect();
        match operation.outcome {
            Outcome::Written { version } | Outcome::Deleted { version } => match changes.as_slice() {
                [] => Some("the write was acknowledged, but has no record".to_owned()),
                [record] if record.version != version => {
                    Some(format!("v{version} was acknowledged, but record {} has v{}", record.seq, record.version))
                }
                [_] => None,
                several => Some(format!("the write was applied in {} records", several.len())),
            },
            Outcome::Refused { .. } | Outcome::NotDone if !changes.is_empty() => {
                Some(format!("the request failed, but record {} shows that it was applied", changes[0].seq))
            }
            Outcome::Refused { .. } if !operation.request.is_nil() && matching.count() == 0 => {
                Some("the request was refused, but has no record".to_owned())
            }
            Outcome::Unknown if changes.len() > 1 => Some(format!("the write was applied in {} records", changes.len())),
            // The subject of a listing's record is its prefix, so it is matched by request id alone.
            Outcome::Listed { .. } if self.records(operation.request).is_empty() => {
                Some("the listing succeeded, but has no record".to_owned())
            }
            _ => None,
        }
    }
}

fn check_changes_were_requested(operations: &[Operation], records: &[Record], result: &mut CheckResult) {
    let keys: HashSet<&str> = operations.iter().map(|operation| operation.key.as_str()).collect();
    let requested: HashSet<(Uuid, &str)> = operations
        .iter()
        .filter(|operation| operation.is_write())
        .map(|operation| (operation.request, operation.key.as_str()))
        .collect();
    for record in records.iter().filter(|record| record.is_change() && keys.contains(record.subject.as_str())) {
        if !requested.contains(&(record.request, record.subject.as_str())) {
            let description =
                format!("phantom write: {}: record {} is a change that no client requested", record.subject, record.seq);
            result.add_violation(Finding::new(description, []));
        }
    }
}

/// An operation that was invoked after another completed must have a later record. A retried request has several records, and the
/// response may belong to any of them.
pub(crate) fn check_real_time_order<'a>(
    operations: impl IntoIterator<Item = &'a Operation>,
    records: impl IntoIterator<Item = &'a Record>,
    result: &mut CheckResult,
) {
    struct RecordSpan<'a> {
        operation: &'a Operation,
        first: u64,
        last: u64,
    }
    let by_request = RecordsByRequest::new(records);
    let spans = operations.into_iter().filter(|operation| operation.is_answered()).filter_map(|operation| {
        if let (Outcome::Found { .. }, Some(seq)) = (&operation.outcome, operation.record) {
            return Some(RecordSpan { operation, first: seq, last: seq });
        }
        let records = by_request.records(operation.request);
        let matching = records.iter().filter(|record| record.subject == operation.key || matches!(operation.call, Call::List));
        let matching = matching.filter(|record| operation.changed_version().is_none() || record.is_change());
        let seqs: Vec<u64> = matching.map(|record| record.seq).collect();
        Some(RecordSpan { operation, first: *seqs.first()?, last: *seqs.last()? })
    });
    let mut by_call: Vec<RecordSpan<'_>> = spans.collect();
    by_call.sort_by_key(|span| span.operation.called_ns);
    let mut by_return: Vec<&RecordSpan<'_>> = by_call.iter().collect();
    by_return.sort_by_key(|span| span.operation.returned_ns);
    let mut returned = by_return.into_iter().peekable();
    let mut latest: Option<&RecordSpan<'_>> = None;
    for span in &by_call {
        while let Some(earlier) = returned.next_if(|earlier| earlier.operation.returned_ns < span.operation.called_ns) {
            if latest.is_none_or(|latest| latest.first < earlier.first) {
                latest = Some(earlier);
            }
        }
        if let Some(earlier) = latest.filter(|earlier| earlier.first > span.last) {
            let description = format!(
                "real-time order violation: record {} precedes record {}, but its request was sent after the other completed",
                span.last, earlier.first
            );
            result.add_violation(Finding::new(description, [earlier.operation.clone(), span.operation.clone()]));
        }
    }
}

/// Replays each secret's records from its first change in `records`. A read in the history must have the newest version. Other
/// reads may have requested any version, and are not checked.
fn check_version_sequence(records: &[Record], operations: &[Operation], result: &mut CheckResult) {
    let keys: HashSet<&str> = operations.iter().map(|operation| operation.key.as_str()).collect();
    let found = || operations.iter().filter(|operation| matches!(operation.outcome, Outcome::Found { .. }));
    let requests: HashSet<Uuid> = found().map(|operation| operation.request).collect();
    let referenced: HashSet<u64> = found().filter_map(|operation| operation.record).collect();
    let is_history_read = |record: &Record| requests.contains(&record.request) || referenced.contains(&record.seq);
    let mut newest: BTreeMap<&str, (u64, bool)> = BTreeMap::new();
    for record in records.iter().filter(|record| keys.contains(record.subject.as_str())) {
        let state = newest.get(record.subject.as_str()).copied();
        let is_consistent = match (record.operation, state) {
            (RecordedOperation::Put, Some((version, _))) if record.is_change() => record.version == version + 1,
            (RecordedOperation::Delete, Some((version, live))) if record.is_change() => live && record.version == version,
            (RecordedOperation::Read, Some((version, live))) if record.is_successful_read() && is_history_read(record) => {
                live && record.version == version
            }
            // The state before the first change is unknown, and other records imply nothing about it.
            _ => true,
        };
        if !is_consistent {
            let (version, live) = state.unwrap_or_default();
            let suffix = if live { "" } else { " (soft-deleted)" };
            let description = format!(
                "version mismatch: {}: record {} has v{}, but earlier records leave the secret at v{version}{suffix}",
                record.subject, record.seq, record.version
            );
            result.add_violation(Finding::new(description, []));
        }
        if record.is_change() {
            newest.insert(&record.subject, (record.version, record.operation == RecordedOperation::Put));
        }
    }
}
