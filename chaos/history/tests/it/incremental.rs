//! Anomalies that span two windows, which a checker that looks at each window alone would miss.

use chaos_history::{
    Call, CheckResult, Expect, FinalRegister, FinalVersion, IncrementalChecker, Operation, Outcome, Record, RecordOutcome,
    RecordedOperation, VersionContent, no_lost_writes, unchanged_since,
};
use uuid::Uuid;

/// The first put to the secret of a window, at time `request`.
fn put(request: u64, window: u64, outcome: Outcome) -> Operation {
    Operation {
        client: 1,
        request: Uuid::from_u128(request.into()),
        record: None,
        called_ns: request * 10,
        returned_ns: request * 10 + 5,
        key: format!("run/{window:04}/k"),
        call: Call::Put { value: format!("w{request}"), expect: Expect::Anything },
        outcome,
        message: String::new(),
    }
}

fn written(request: u64, window: u64) -> Operation {
    put(request, window, Outcome::Written { version: 1 })
}

fn record(seq: u64, put: &Operation) -> Record {
    let operation = RecordedOperation::Put;
    let subject = put.key.clone();
    Record { seq, stamp_us: seq, operation, outcome: RecordOutcome::Done, version: 1, secret: 1, request: put.request, subject }
}

fn secret(put: &Operation) -> FinalRegister {
    let Call::Put { value, .. } = &put.call else { unreachable!() };
    let versions = vec![FinalVersion { version: 1, content: VersionContent::Value(value.clone()) }];
    FinalRegister { key: put.key.clone(), newest: 1, versions_kept: 10, versions }
}

fn findings(results: Vec<CheckResult>) -> Vec<String> {
    results.into_iter().flat_map(|result| result.findings).map(|finding| finding.description).collect()
}

/// Checks two windows with one put each, whose records have these numbers.
fn two_windows(first_seq: u64, second_seq: u64) -> Vec<String> {
    let first = written(1, 0);
    let second = written(2, 1);
    let mut records = [record(first_seq, &first), record(second_seq, &second)];
    records.sort_by_key(|record| record.seq);
    let mut checker = IncrementalChecker::new("run/");
    checker.pending_operations().extend([first.clone(), second.clone()]);
    let mut results: Vec<CheckResult> = records.into_iter().flat_map(|record| checker.add_records(vec![record])).collect();
    results.extend(checker.check(1, &[secret(&first)]).results);
    assert_eq!(checker.pending_operations().len(), 1);
    results.extend(checker.check(2, &[secret(&second)]).results);
    assert!(checker.pending_operations().is_empty());
    findings(results)
}

#[test]
fn a_valid_history_passes_window_by_window() {
    assert_eq!(two_windows(1, 2), [""; 0]);
}

#[test]
fn a_gap_or_a_real_time_violation_between_windows_is_found() {
    assert!(two_windows(1, 3)[0].starts_with("journal gap"));
    assert!(two_windows(2, 1)[0].starts_with("real-time order violation"));
}

#[test]
fn only_a_write_with_an_unknown_outcome_may_be_applied_after_its_window_and_only_once() {
    let unknown = put(1, 0, Outcome::Unknown);
    let failed = put(2, 0, Outcome::NotDone);
    let mut checker = IncrementalChecker::new("run/");
    checker.pending_operations().extend([unknown.clone(), failed.clone()]);
    assert_eq!(findings(checker.check(1, &[]).results), [""; 0]);
    assert_eq!(findings(checker.add_records(vec![record(1, &unknown)])), [""; 0]);
    assert!(findings(checker.add_records(vec![record(2, &unknown)]))[0].starts_with("late write"));
    assert!(findings(checker.add_records(vec![record(3, &failed)]))[0].starts_with("late write"));
}

#[test]
fn a_write_that_is_lost_after_its_window_was_checked_is_found_by_the_retained_writes() {
    let write = written(1, 0);
    let mut checker = IncrementalChecker::new("run/");
    checker.pending_operations().push(write.clone());
    checker.add_records(vec![record(1, &write)]);
    let retained = checker.check(1, &[secret(&write)]).retained_writes;
    assert!(no_lost_writes(&retained, &[secret(&write)]).holds());
    assert!(!no_lost_writes(&retained, &[]).holds());
}

#[test]
fn a_version_from_a_put_that_timed_out_may_not_vanish_or_change_once_it_was_read() {
    let unknown = put(1, 0, Outcome::Unknown);
    let earlier = [secret(&unknown)];
    let holds = |later: FinalRegister, writes: &[Operation]| unchanged_since(&earlier, &[later], writes).holds();
    let writes = [unknown.clone()];
    assert!(holds(secret(&unknown), &writes));
    assert!(!unchanged_since(&earlier, &[], &writes).holds());
    assert!(!holds(secret(&written(2, 0)), &writes), "another value");
    assert!(!holds(FinalRegister { newest: 2, ..secret(&unknown) }, &[]), "a version that nobody wrote");
    assert!(holds(FinalRegister { newest: 2, ..secret(&unknown) }, &writes), "a late put");
}
