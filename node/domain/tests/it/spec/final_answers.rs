//! Once a change has been refused or was a no-op, no retry or delayed attempt of the same request is applied.

use super::matrix::full_world;
use super::matrix::samples::{Sample, sample};
use super::*;
use node_domain::areas::leases::LeaseSelector;
use node_domain::command::Attempt;
use node_domain::ids::Stamp;
use node_domain::operation::Operation;
use node_domain::state::{FinalAnswer, StateRow};
use node_domain::{Command, Event, Rejection, State, limits};

/// A request id, and the fingerprint of a message.
const SAME_ID: u8 = 1;
const SAME_CONTENT: u64 = 1;
const MISSING: &str = "secret a does not exist";

fn refused_by_node(operation: Operation, rejection: Rejection) -> Request {
    Box::new(move |_| Command::Malformed { operation, environment: world::HOME.into(), subject: "a".into(), rejection })
}

fn attempt(attempt: Attempt, request: Request) -> Request {
    Box::new(move |world| Command::Attempt { attempt, command: Box::new(request(world)) })
}

fn stored_answers(state: &State) -> Vec<FinalAnswer> {
    state.rows().filter_map(|row| if let StateRow::FinalAnswer(answer) = row { Some(*answer) } else { None }).collect()
}

#[test]
fn no_change_of_the_operation_table_is_applied_after_its_refusal() {
    let full = full_world().without_invariant_checks();
    let refusal = Rejection::invalid("not in that state");
    let mut covered = Vec::new();
    let mut faults = Vec::new();
    for operation in Operation::ALL.iter().copied() {
        let (mut world, request) = match sample(operation) {
            Sample::Asked(request) => (full.clone(), request),
            Sample::SideEffectOf(world, request) => (world.without_invariant_checks(), request),
            // They are sent without a token, and never replayed.
            Sample::Open(_) | Sample::Itself(_) | Sample::Offline => continue,
        };
        let command = request(&mut world);
        let send = |world: World| {
            let command = command.clone();
            world.when_with_id(SAME_ID, SAME_CONTENT, "root", Box::new(|_| command))
        };
        let repeated = send(send(world.clone()).world);
        let Some(Event::AnsweredAgain { operation: requested, .. }) = repeated.decision.events.first() else { continue };
        let late = send(world.when_with_id(SAME_ID, SAME_CONTENT, "root", refused_by_node(*requested, refusal.clone())).world);
        if late.answer != Err(refusal.clone()) {
            faults.push((operation.word(), late.answer));
        }
        covered.push((operation.word().to_owned(), requested.word().to_owned()));
    }
    assert!(faults.is_empty(), "{faults:#?}");
    crate::golden::assert_golden("replayed_changes", &covered);
}

#[track_caller]
fn assert_final(before: Fact, who: &str, request: fn() -> Request, meanwhile: Fact) {
    let first = given([before]).when_with_id(SAME_ID, SAME_CONTENT, who, request());
    let refusal = first.rejection();
    let late = first.and(meanwhile).when_with_id(SAME_ID, SAME_CONTENT, who, request());
    assert_eq!(late.rejection(), refusal);
    late.when(who, request()).then_is_done();
}

#[test]
fn a_refusal_stays_final_after_its_cause_is_gone() {
    assert_final(added("b", 1), "root", || delete("a"), added("a", 1));
    assert_final(added("b", 1), "root", || destroy("a"), added("a", 1));
    assert_final(added("a", 1), "root", || put_if("a", 2), added("a", 2));
    assert_final(added("a", 1), "root", || undelete("a"), done(delete("a")));
    assert_final(granted("ana", "read", "*"), "ana", || put("a"), granted("ana", "create", "*"));
}

#[test]
fn a_retry_of_a_no_op_is_also_a_no_op() {
    let revoke_all = || leases::revoke_those(LeaseSelector::Of(principal("root")));
    let world = given([leases::with_role(None)]).when_with_id(SAME_ID, SAME_CONTENT, "root", revoke_all()).then_versions([0]);
    let world = world.when("root", leases::ask(leases::create())).then_is_done();
    world.when_with_id(SAME_ID, SAME_CONTENT, "root", revoke_all()).then_is_done().when("root", revoke_all()).then_versions([1]);
}

#[test]
fn a_retryable_refusal_is_not_final() {
    for rejection in [
        Rejection::Throttled { what: "the rate limit".into(), retry_ms: 9 },
        Rejection::Sealed { what: "environment production".into(), hint: String::new() },
        Rejection::NodeFault("no key".into()),
        Rejection::RulesMoved { path: "a".into(), rules: node_domain::ids::Revision(1) },
    ] {
        let refused = given([]).when_with_id(SAME_ID, SAME_CONTENT, "root", refused_by_node(Operation::SecretPut, rejection));
        refused.when_with_id(SAME_ID, SAME_CONTENT, "root", put("a")).then_writes(1);
    }
}

#[test]
fn the_request_id_stays_usable_with_another_message_or_token() {
    let refused = || given([granted("ana", "create", "*")]).when_with_id(SAME_ID, SAME_CONTENT, "ana", put_if("a", 3)).world;
    assert_eq!(stored_answers(&refused().state).len(), 1);
    refused().when_with_id(1, 2, "ana", put("a")).then_writes(1);
    let logged_in = refused().and(Box::new(|world| world.token_for("root", "ana", vec![policy("of-ana")], 0)));
    logged_in.when_with_id(SAME_ID, SAME_CONTENT, "ana", put("a")).then_writes(1);
}

#[test]
fn a_conflict_that_the_node_retries_is_not_final_but_no_retry_overrides_a_final_one() {
    let retried = |version| attempt(Attempt { retries_conflict: true, ..Attempt::default() }, put_if("a", version));
    let world = given([added("a", 1)]);
    world
        .clone()
        .when_with_id(SAME_ID, SAME_CONTENT, "root", retried(7))
        .when_with_id(SAME_ID, SAME_CONTENT, "root", retried(1))
        .then_writes(2);
    world
        .when_with_id(SAME_ID, SAME_CONTENT, "root", put_if("a", 7))
        .when_with_id(SAME_ID, SAME_CONTENT, "root", retried(1))
        .then_refuses("a is at v1, not v7");
}

#[test]
fn a_refused_read_is_final_for_the_change_that_it_is_part_of() {
    let with_request_hash = |request| attempt(Attempt { request_hash: Some(5), ..Attempt::default() }, request);
    let world = given([]).when_with_id(1, 0, "root", with_request_hash(read("a"))).and(added("a", 1));
    let read_again = world.when_with_id(2, 0, "root", with_request_hash(read("a"))).then_reads(["a v1"]);
    read_again.when_with_id(3, 9, "root", with_request_hash(put("a"))).then_refuses(MISSING);
}

#[test]
fn reads_dry_runs_and_unauthenticated_callers_store_nothing() {
    let outcome = given([granted("ana", "create", "*"), done(revoke("ana"))])
        .when("nobody", put("a"))
        .when("ana", put("a"))
        .when("root", read("a"))
        .when("root", list(""))
        .when("root", attempt(Attempt::UNTRACKED, delete("a")));
    assert_eq!(stored_answers(&outcome.world.state), []);
}

#[test]
fn the_refused_replay_of_an_applied_change_is_not_called_final() {
    let applied = given([granted("ana", "policies", "*")]).when_with_id(SAME_ID, SAME_CONTENT, "ana", put_policy("p", vec![]));
    let replay = applied.and(denied("ana", "policies", "*")).when_with_id(SAME_ID, SAME_CONTENT, "ana", put_policy("p", vec![]));
    assert!(replay.rejection().is_denial());
    assert_eq!(stored_answers(&replay.world.state), []);
}

#[test]
fn a_refusal_expires_an_hour_after_its_first_attempt() {
    given([])
        .when_with_id(SAME_ID, SAME_CONTENT, "root", delete("a"))
        .and(added("a", 1))
        .and(later_ms(limits::RECEIPT_AGE_US_MAX / 1_000 - 10_000))
        .when_with_id(SAME_ID, SAME_CONTENT, "root", delete("a"))
        .then_refuses(MISSING)
        .and(later_ms(20_000))
        .when_with_id(SAME_ID, SAME_CONTENT, "root", delete("a"))
        .then_versions([1]);
}

#[test]
fn a_flood_of_refusals_is_bounded_and_evicts_no_receipt() {
    let receipts = |state: &State| state.rows().filter(|row| matches!(row, StateRow::Receipt(_))).count();
    // A refusal has its text twice: as its cause, and as its message.
    for (text_bytes, kept) in [(1, limits::RECEIPTS_MAX), (1024, limits::FINAL_ANSWERS_BYTES_MAX / 2048)] {
        let refused = given([added("a", 1)])
            .when("root", refused_by_node(Operation::SecretPut, Rejection::invalid("x".repeat(text_bytes))));
        let mut state = refused.world.state;
        let mut decision = refused.decision;
        let before = receipts(&state);
        for key in 1..=kept as u64 + 3 {
            decision.stamp = Stamp(state.stamp().0 + 1);
            decision.fingerprint = key;
            state.apply(&decision).unwrap();
        }
        let answers = stored_answers(&state);
        assert_eq!((receipts(&state), answers.len(), answers[0].key), (before, kept, 4));
    }
}
