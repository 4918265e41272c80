//! Tests the checker that compares an upstream server's calls with the journal (audit log).

use chaos_history::{CheckResult, ProxyCalls, Record, RecordOutcome, RecordedOperation, Status};
use uuid::Uuid;

const EPOCH: Option<u64> = Some(0);
const FIRST: Uuid = Uuid::from_u128(0x1_0000);
const FIRST_AGAIN: Uuid = Uuid::from_u128(0x1_0001);
const SECOND: Uuid = Uuid::from_u128(0x2_0000);

fn used(seq: u64, request: Uuid) -> Record {
    let operation = RecordedOperation::Use;
    Record { seq, stamp_us: seq, operation, outcome: RecordOutcome::Done, version: 1, secret: 9, request, subject: "k".into() }
}

/// One call that has arrived, and these records.
fn arrived(records: &[Record]) -> ProxyCalls {
    let mut calls = ProxyCalls::default();
    calls.begin(FIRST, EPOCH);
    calls.begin(SECOND, EPOCH);
    calls.add_arrival(FIRST, EPOCH);
    calls.add_records(records);
    calls
}

fn check(calls: &mut ProxyCalls) -> CheckResult {
    calls.check(calls.unchecked())
}

#[track_caller]
fn assert_violation(calls: &mut ProxyCalls, anomaly: &str) {
    let result = check(calls);
    assert!(result.status == Status::Violated && result.findings[0].description.starts_with(anomaly), "{result}");
}

#[test]
fn recorded_calls_pass_even_if_some_attempts_were_never_sent() {
    let mut calls = arrived(&[used(5, FIRST), used(6, SECOND), used(7, FIRST_AGAIN)]);
    calls.add_response(FIRST, 7, EPOCH);
    let result = check(&mut calls);
    assert!(result.holds() && result.examined == 1, "{result}");
    assert!(calls.coverage().holds());
}

#[test]
fn a_call_without_its_own_successful_use_is_a_violation() {
    let refused = Record { outcome: RecordOutcome::Refused, ..used(5, FIRST) };
    let read = Record { operation: RecordedOperation::Read, ..used(5, FIRST) };
    for records in [vec![], vec![used(5, SECOND)], vec![refused], vec![read]] {
        assert_violation(&mut arrived(&records), "unaudited proxy call");
    }
}

#[test]
fn a_second_arrival_is_a_violation_even_with_a_second_record_and_after_a_check() {
    let mut calls = arrived(&[used(5, FIRST), used(6, FIRST_AGAIN)]);
    assert!(check(&mut calls).holds());
    calls.add_arrival(FIRST, EPOCH);
    assert_violation(&mut calls, "duplicate proxy call");
}

#[test]
fn a_response_that_names_the_record_of_another_call_is_a_violation() {
    let mut calls = arrived(&[used(5, FIRST), used(6, SECOND)]);
    calls.add_response(FIRST, 6, EPOCH);
    assert_violation(&mut calls, "proxy record mismatch");
}

#[test]
fn a_call_that_arrives_while_the_journal_is_read_waits_for_the_next_check() {
    let mut calls = arrived(&[used(5, FIRST)]);
    let count = calls.unchecked();
    calls.add_arrival(SECOND, EPOCH);
    assert!(calls.check(count).holds());
    assert_violation(&mut calls, "unaudited proxy call");
}

#[test]
fn a_power_failure_excuses_a_missing_record_but_no_duplicate() {
    for epoch in [None, Some(1)] {
        let mut calls = ProxyCalls::default();
        calls.begin(FIRST, EPOCH);
        calls.add_arrival(FIRST, epoch);
        calls.add_response(FIRST, 5, epoch);
        assert!(check(&mut calls).holds());
        calls.add_arrival(FIRST, epoch);
        assert_violation(&mut calls, "duplicate proxy call");
    }
}

#[test]
fn a_run_without_a_successful_call_is_undecided() {
    assert_eq!(arrived(&[used(5, FIRST)]).coverage().status, Status::Undecided);
}

#[test]
fn old_calls_are_forgotten_and_may_not_arrive_any_more() {
    let mut calls = arrived(&[used(5, FIRST)]);
    (0..ProxyCalls::REMEMBERED_MAX).for_each(|number| calls.begin(Uuid::from_u64_pair(1, number as u64), EPOCH));
    assert!(check(&mut calls).holds());
    calls.add_arrival(FIRST, EPOCH);
    assert_violation(&mut calls, "unexpected proxy call");
}
