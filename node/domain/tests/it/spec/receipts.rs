//! Idempotency: a retried request is applied once and gets the same response.
//!
//! A *receipt* is the stored outcome of a change, kept under its request id, from which a retry is answered. The *fingerprint* is
//! a hash of the content of the request. `when_with_id` takes the request id and the fingerprint as its first two arguments.

use super::*;
use crate::invariants::receipts_are_bounded;
use node_domain::command::{Expectation, Selection};
use node_domain::ids::{Revision, Stamp};
use node_domain::state::{Receipt, ReceiptVersions, Receipts, StateRow};
use node_domain::{CommandReply, Event, limits, testing};

/// Sends the request twice with the same id and fingerprint, and checks that it is applied once.
#[track_caller]
fn assert_done_once<const N: usize>(facts: [Fact; N], request: fn() -> Request) {
    let first = given(facts).when_with_id(1, 1, "root", request());
    let answer = first.answer.clone().unwrap();
    let last = first.world.state.revision();
    let what = first.decision.events.last().unwrap().operation();
    let line = first.lines().pop().unwrap();
    let digest = first.world.state.digest();
    let second = first.and(later_ms(5_000)).when_with_id(1, 1, "root", request()).then_answers(answer);
    assert_eq!(second.world.state.digest(), digest, "it was done twice");
    let [Event::AnsweredAgain { operation, first, .. }] = second.decision.events.as_slice() else {
        panic!("{:?}", second.decision.events)
    };
    assert_eq!(*first, last, "the record points at the original request");
    assert_eq!(*operation, what);
    let environment_of = |line: &str| line.split(' ').nth(1).unwrap().to_owned();
    assert_eq!(
        environment_of(&second.lines()[0]),
        environment_of(&line),
        "a search finds the retry in the same environment as the original"
    );
    assert_eq!(second.world.state.revision().0, last.0 + 1);
}

#[test]
fn a_retried_change_is_applied_once_and_gets_the_same_response() {
    assert_done_once([], || put_about("a", valid_for_ms(60_000)));
    assert_done_once([added("a", 1)], || put_if("a", 1));
    assert_done_once([added("a", 1)], || patch("a"));
    assert_done_once([added("a", 1)], || set_metadata("a", described("x")));
    assert_done_once([added("a", 1), added("a", 2)], || rollback("a", 1));
    assert_done_once([added("a", 1), added("a", 2)], || delete_those("a", Selection::All));
    assert_done_once([added("a", 1), done(delete("a"))], || undelete("a"));
    assert_done_once([added("a", 1)], || destroy("a"));
    assert_done_once([added("a", 1)], || copy("a", "b"));
    assert_done_once([added("a", 1), added("a", 2)], || rename("a", "b"));
    assert_done_once([], || create_environment("qa"));
    assert_done_once([], || create_token("ana", &["root"]));
    assert_done_once([granted("ana", "read", "*")], || revoke("ana"));
    assert_done_once([], || put_policy("p", vec![]));
    assert_done_once([done(put_policy("p", vec![]))], || put_policy("p", vec![]));
    assert_done_once([done(put_policy("p", vec![]))], || delete_policy("p"));
}

#[test]
fn a_query_cannot_reuse_the_request_id_of_a_change() {
    // Queries have no fingerprint, and some changes used to have none either.
    let outcome = given([added("a", 1), granted("ana", "update", "a")]).when_with_id(1, 0, "ana", put("a")).then_writes(2);
    let outcome = outcome.when_with_id(1, 0, "ana", list_tokens());
    assert!(matches!(outcome.answer, Err(node_domain::Rejection::RequestReused(_))), "{:?}", outcome.answer);
}

#[test]
fn a_retry_does_not_reveal_the_current_state_after_permission_is_lost() {
    let outcome = given([granted("ana", "policies", "*")]).when_with_id(1, 1, "ana", put_policy("p", vec![]));
    assert!(outcome.answer.is_ok(), "{:?}", outcome.answer);
    let outcome = outcome.and(denied("ana", "policies", "*")).when_with_id(1, 1, "ana", put_policy("p", vec![]));
    assert!(outcome.answer.as_ref().is_err_and(node_domain::Rejection::is_denial), "{:?}", outcome.answer);
}

#[test]
fn a_retry_rejected_by_the_node_does_not_get_the_cached_response() {
    let denied = given([added("a", 1), granted("eve", "list", "*")]).when("eve", read("a")).rejection();
    let throttled = node_domain::Rejection::Throttled { what: "root asks too much".into(), retry_ms: 9 };
    for rejection in [denied, throttled] {
        let first_rejection = rejection.clone();
        let refused: Request = Box::new(move |_| node_domain::Command::Malformed {
            operation: node_domain::operation::Operation::SecretCopy,
            environment: world::HOME.into(),
            subject: "a".into(),
            rejection,
        });
        let outcome = given([added("a", 1)]).when_with_id(1, 1, "root", copy("a", "b")).then_writes(1);
        assert_eq!(outcome.when_with_id(1, 1, "root", refused).rejection(), first_rejection);
    }
}

#[test]
fn a_retried_transaction_returns_the_same_result_for_each_item() {
    let facts = || [added("a", 1), added("b", 1), added("c", 1), added("c", 2)];
    assert_done_once(facts(), || transact(vec![putting("a", None), putting("new", None)]));
    assert_done_once(facts(), || {
        transact(vec![checking("c", Some(Expectation::Version(2))), deleting("b"), checking("none", None), putting("a", None)])
    });
}

#[test]
fn a_retry_gets_the_original_response_after_later_writes() {
    given([])
        .when_with_id(1, 1, "root", put("a"))
        .then_writes(1)
        .and(added("a", 2))
        .when_with_id(1, 1, "root", put("a"))
        .then_writes(1)
        .then_records(["secret.put production a done"])
        .when("root", put("a"))
        .then_writes(3);
}

#[test]
fn the_record_of_a_retry_names_the_original_request() {
    let assert_retry_records = |request: fn() -> Request, line: &str| {
        given([added("a", 1), granted("ana", "read", "*")])
            .when_with_id(1, 1, "root", request())
            .when_with_id(1, 1, "root", request())
            .then_records([line]);
    };
    assert_retry_records(|| put("a"), "secret.put production a done");
    assert_retry_records(|| copy("a", "b"), "secret.copy production a done");
    assert_retry_records(|| rename("a", "b"), "secret.move production a done");
    assert_retry_records(|| create_environment("qa"), "environment.create qa - done");
    assert_retry_records(|| create_token("bob", &["root"]), "token.create - bob done");
    assert_retry_records(|| put_policy("p", vec![]), "policy.put - p done");
}

#[test]
fn a_request_id_used_for_something_else_is_refused() {
    let outcome = given([]).when_with_id(1, 1, "root", put("a")).then_writes(1);
    let revision = outcome.world.state.revision().0;
    outcome
        .when_with_id(1, 2, "root", put("b"))
        .then_refuses(&format!("this request id was used for another request, at record {revision}"))
        .then_records(["secret.put production b refused"])
        .when_with_id(1, 3, "root", read("a"))
        .then_refuses(&format!("this request id was used for another request, at record {revision}"));
}

#[test]
fn the_request_id_of_another_principal_is_refused() {
    let outcome = given([granted("ana", "create", "*")]).when_with_id(1, 1, "root", put("a")).then_writes(1);
    let revision = outcome.world.state.revision().0;
    outcome
        .when_with_id(1, 1, "ana", put("a"))
        .then_refuses(&format!("this request id was used for another request, at record {revision}"))
        .then_records(["secret.put production a refused"])
        .by("ana")
        .when_with_id(1, 1, "nobody", put("a"))
        .then_is_not_authenticated();
}

#[test]
fn another_token_of_the_same_name_cannot_use_a_receipt_to_confirm_a_guessed_value() {
    let world = given([granted("ana", "create", "*")]);
    let decided = world.clone().when_with_id(1, 1, "ana", put("a")).decision;
    let upgraded = world.applied(&node_domain::Decision { fingerprint: 1, ..decided });
    // A request from before receipts were bound to tokens still gets its cached response.
    let outcome = upgraded.when_with_id(1, 1, "ana", put("a")).then_writes(1).when_with_id(2, 1, "ana", put("b")).then_writes(1);
    let revision = outcome.world.state.revision().0;
    let again = outcome.when_with_id(2, 1, "ana", put("b")).then_writes(1);
    let other = again.and(Box::new(|world| world.token_for("root", "ana", vec![policy("of-ana")], 0)));
    other
        .when_with_id(2, 1, "ana", put("b"))
        .then_refuses(&format!("this request id was used for another request, at record {revision}"));
}

#[test]
fn a_read_leaves_no_receipt_and_is_decided_anew() {
    given([added("a", 1)])
        .when_with_id(1, 1, "root", read("a"))
        .then_reads(["a v1"])
        .and(added("a", 2))
        .when_with_id(1, 1, "root", read("a"))
        .then_reads(["a v2"]);
}

#[test]
fn a_receipt_expires_after_an_hour() {
    let hour_ms = limits::RECEIPT_AGE_US_MAX / 1_000;
    given([])
        .when_with_id(1, 1, "root", put("a"))
        .and(later_ms(hour_ms - 10_000))
        .and(added("b", 1))
        .when_with_id(1, 1, "root", put("a"))
        .then_writes(1)
        .and(later_ms(20_000))
        .and(added("b", 2))
        .when_with_id(1, 1, "root", put("a"))
        .then_writes(2);
}

#[test]
fn the_oldest_receipts_are_evicted_beyond_a_hundred_thousand() {
    let mut state = given([]).state;
    let start = state.stamp();
    let revision = state.revision();
    // The bootstrap receipt has the same id as the first of these. The duplicate must not prevent eviction of the oldest.
    for at in 1..=limits::RECEIPTS_MAX as u64 + 3 {
        let request = u128::from(at).to_be_bytes();
        let actor = principal("root");
        let stamp = Stamp(start.0 + at);
        state
            .load_row(StateRow::Receipt(Receipt {
                request,
                actor,
                fingerprint: at,
                index: revision,
                stamp,
                versions: Vec::new().into(),
            }))
            .unwrap();
    }
    receipts_are_bounded(&state);
    let oldest = state.rows().find_map(|row| if let StateRow::Receipt(receipt) = row { Some(receipt.fingerprint) } else { None });
    assert_eq!(oldest, Some(4));
}

#[test]
fn a_receipt_names_the_last_record_of_what_it_did() {
    let outcome =
        given([]).when_with_id(1, 1, "root", transact(vec![putting("a", None), putting("b", None)])).then_versions([1, 1]);
    let last = outcome.world.state.revision();
    let again = outcome.when_with_id(1, 1, "root", transact(vec![putting("a", None), putting("b", None)]));
    let expected = Event::AnsweredAgain {
        operation: node_domain::operation::Operation::SecretTransact,
        first: last,
        environment: "production".into(),
        subject: "a".into(),
    };
    assert_eq!(again.decision.events, [expected]);
    assert_eq!(again.answer, Ok(CommandReply::Versions(vec![1, 1])));
    assert_eq!(again.world.state.revision(), Revision(last.0 + 1));
}

#[test]
fn the_versions_of_a_receipt_are_stored_as_a_plain_list() {
    use proto_record::codec::{Kind, decode, encode};
    let plain = vec![(1_u64, None), (1, None), (1, Some(Stamp(9))), (2, None), (1, None)];
    let bytes = encode(Kind::Row, &plain);
    assert_eq!(encode(Kind::Row, &ReceiptVersions::from(plain.clone())), bytes);
    let decoded: ReceiptVersions = decode(Kind::Row, &bytes).unwrap();
    assert_eq!(decoded, ReceiptVersions::from(plain));
}

#[test]
fn the_receipt_index_finds_retained_receipts_and_no_evicted_ones() {
    let receipt = |number: u64, id: u8| Receipt {
        request: [id; 16],
        actor: principal("ana"),
        fingerprint: number,
        index: Revision(number),
        stamp: Stamp(number * limits::RECEIPT_AGE_US_MAX / 3),
        versions: Vec::new().into(),
    };
    let mut unindexed = Receipts::default();
    testing::remember(&mut unindexed, receipt(1, 1));
    let mut indexed = testing::with_index(unindexed.clone());
    // The first id is reused, both before and after its eviction.
    for (number, id) in [(2, 2), (3, 1), (4, 3), (5, 4), (6, 2), (7, 1), (8, 5)] {
        testing::remember(&mut unindexed, receipt(number, id));
        testing::remember(&mut indexed, receipt(number, id));
        for id in 0..8 {
            assert_eq!(indexed.find(&[id; 16]), unindexed.find(&[id; 16]), "{id} after {number}");
        }
    }
    assert_eq!(indexed.iter().map(|receipt| receipt.fingerprint).collect::<Vec<_>>(), [5, 6, 7, 8]);
    assert_eq!(indexed.find(&[3; 16]), None);
}
