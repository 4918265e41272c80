//! Tests the checkers that compare the journal (audit log) with the history.

use chaos_history::{Record, RecordOutcome, RecordedOperation, every_read_is_audited, exactly_once, journal_matches_history};
use uuid::Uuid;

use crate::notation::history;

const HISTORY: &str = "0 10 put k a -> v1 #1
                       20 30 get k -> v1 a #2
                       40 50 delete k -> v1 #3
                       60 70 get k -> refused v1 #4
                       80 90 put k b -> unknown #5";

fn record(seq: u64, request: u128, operation: RecordedOperation, version: u64) -> Record {
    Record {
        seq,
        stamp_us: seq * 10,
        operation,
        outcome: RecordOutcome::Done,
        version,
        secret: 9,
        request: Uuid::from_u128(request),
        subject: "k".into(),
    }
}

fn valid_journal() -> Vec<Record> {
    let refused = Record { outcome: RecordOutcome::Refused, secret: 0, ..record(4, 4, RecordedOperation::Read, 0) };
    vec![
        record(1, 1, RecordedOperation::Put, 1),
        record(2, 2, RecordedOperation::Read, 1),
        record(3, 3, RecordedOperation::Delete, 1),
        refused,
    ]
}

#[track_caller]
fn assert_violation(records: &[Record], message: &str) {
    let history = history(HISTORY);
    let results =
        [journal_matches_history(&history, records), every_read_is_audited(&history, records), exactly_once(&history, records)];
    let found = results.iter().flat_map(|result| &result.findings).any(|finding| finding.description.contains(message));
    assert!(found, "{message}: {results:?}");
}

#[test]
fn a_complete_journal_matches_with_or_without_the_indeterminate_write() {
    let with_indeterminate_write = [valid_journal(), vec![record(5, 5, RecordedOperation::Put, 2)]].concat();
    for records in [valid_journal(), with_indeterminate_write] {
        assert!(journal_matches_history(&history(HISTORY), &records).holds());
        assert!(every_read_is_audited(&history(HISTORY), &records).holds());
        assert!(exactly_once(&history(HISTORY), &records).holds());
    }
}

#[test]
fn a_response_without_a_record_is_detected() {
    for (missing, message) in [
        (0, "was acknowledged, but has no record"),
        (1, "unaudited read"),
        (2, "has no record"),
        (3, "was refused, but has no record"),
    ] {
        let mut records = valid_journal();
        records.remove(missing);
        assert_violation(&records, message);
    }
}

#[test]
fn one_record_cannot_cover_two_reads() {
    let history = history(
        "0 10 get k -> v1 a #2
         0 10 get k -> v1 a #2",
    );
    assert!(!every_read_is_audited(&history, &valid_journal()).holds());
}

#[test]
fn a_read_must_match_the_record_that_its_response_refers_to() {
    let mut history = history("0 10 get k -> v1 a #2");
    history[0].record = Some(2);
    assert!(every_read_is_audited(&history, &valid_journal()).holds());
    history[0].record = Some(1);
    assert!(!every_read_is_audited(&history, &valid_journal()).holds());
    // A read on a stream has a nil request id, because the server assigns its id in the journal.
    history[0].request = Uuid::nil();
    history[0].record = Some(2);
    assert!(every_read_is_audited(&history, &valid_journal()).holds());
    let twice = [history[0].clone(), history[0].clone()];
    assert!(!every_read_is_audited(&twice, &valid_journal()).holds());
    history[0].key = "other".into();
    assert!(!every_read_is_audited(&history, &valid_journal()).holds());
}

#[test]
fn a_request_applied_twice_is_detected() {
    assert_violation(
        &[valid_journal(), vec![record(5, 1, RecordedOperation::Put, 2)]].concat(),
        "applied at both record 1 and record 5",
    );
    assert_violation(&[valid_journal(), vec![record(5, 1, RecordedOperation::Put, 2)]].concat(), "applied in 2 records");
}

#[test]
fn a_refused_request_that_was_applied_is_detected() {
    let mut records = valid_journal();
    records[3] = record(4, 4, RecordedOperation::Put, 2);
    assert_violation(&records, "the request failed, but record 4 shows that it was applied");
}

#[test]
fn a_change_without_a_request_is_detected() {
    assert_violation(&[valid_journal(), vec![record(5, 99, RecordedOperation::Put, 2)]].concat(), "no client requested");
}

#[test]
fn records_out_of_real_time_order_are_detected() {
    let mut records = valid_journal();
    records.swap(1, 2);
    records[1].seq = 2;
    records[2].seq = 3;
    assert_violation(&records, "real-time order violation");
}

#[test]
fn a_sequence_gap_and_a_repeated_timestamp_are_detected() {
    let mut gap = valid_journal();
    gap.remove(2);
    assert_violation(&gap, "record 4 follows record 2");
    let mut repeated_timestamp = valid_journal();
    repeated_timestamp[2].stamp_us = repeated_timestamp[1].stamp_us;
    assert_violation(&repeated_timestamp, "non-monotonic timestamp: record 3");
}

#[test]
fn records_with_inconsistent_versions_are_detected() {
    assert_violation(&[valid_journal(), vec![record(5, 5, RecordedOperation::Put, 3)]].concat(), "record 5 has v3");
    let mut wrong = valid_journal();
    wrong[0].version = 2;
    assert_violation(&wrong, "v1 was acknowledged, but record 1 has v2");
    // A retry of a read in the history succeeds after the version was soft-deleted.
    let read_after_delete = [valid_journal(), vec![record(5, 2, RecordedOperation::Read, 1)]].concat();
    assert_violation(&read_after_delete, "leave the secret at v1 (soft-deleted)");
    // A client outside the history may read any version.
    let old_version = [valid_journal(), vec![record(5, 6, RecordedOperation::Read, 1)]].concat();
    assert!(journal_matches_history(&history(HISTORY), &old_version).holds());
}
