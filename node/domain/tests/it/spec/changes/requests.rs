//! The life cycle of a request.

use super::*;
use node_domain::policy::AccessContext;

fn world_with_pending_request(approvals: u32) -> World {
    world_with_protected_folder(approvals).and(by("paul", propose_put("pay/key")))
}

fn has_value(world: &World) -> bool {
    world.state.areas().changes.value(newest(world).id, 0).is_some()
}

fn allowed_actions(world: &World, who: &str) -> Vec<&'static str> {
    let context = AccessContext::at(world.state.token(&world.credential(who)).unwrap(), world.now);
    let actions = world.state.change_actions(&context, newest(world));
    actions.into_iter().filter(|(_, refusal)| refusal.is_none()).map(|(action, _)| action.word()).collect()
}

#[test]
fn a_request_needs_different_people_and_is_applied_once() {
    let world = world_with_pending_request(2).when("paul", approve()).then_fails_with("the requester of a change cannot approve");
    assert_eq!((allowed_actions(&world, "paul"), allowed_actions(&world, "bea")), (vec!["cancel"], vec!["approve", "reject"]));
    let world = world.and(by("bea", approve())).when("bea", approve()).then_fails_with("exists already");
    let world = world.when("paul", apply()).then_fails_with("1 of 2 approvals").and(by("bo", approve()));
    assert_eq!((allowed_actions(&world, "paul"), allowed_actions(&world, "bea")), (vec!["cancel", "apply"], vec!["reject"]));
    let world = world.when("bea", apply()).then_fails_with("may not write");
    let world = world.when_with_id(1, 1, "paul", apply()).when_with_id(1, 1, "paul", apply()).then_is_done();
    let world = world.when("paul", apply()).then_fails_with("applied");
    assert_eq!((world.secret("pay/key").newest, has_value(&world)), (2, false));
}

#[test]
fn a_second_token_of_the_requester_does_not_approve() {
    let mut world = world_with_pending_request(1);
    world.rule("paul", None, "tokens approve", "*", false);
    world.token_for("paul", "twin", vec![policy("of-paul")], 0);
    world.when("twin", approve()).then_fails_with("one person");
}

#[test]
fn a_repeated_proposal_returns_the_same_request() {
    let first = world_with_protected_folder(1).when_with_id(1, 1, "paul", propose_put("pay/key"));
    let answer = first.answer.clone().unwrap();
    let again = first.when_with_id(1, 1, "paul", propose_put("pay/key")).then_answers(answer);
    assert_eq!(again.world.state.areas().changes.requests().count(), 1);
}

#[test]
fn any_change_of_the_reviewed_secret_makes_it_stale() {
    for change in [put("pay/key"), delete("pay/key"), set_metadata("pay/key", max_versions(1)), rename("pay/key", "out")] {
        let world = given([added("pay/key", 1), writer_and_approvers(), done(protect("pay/", 1, &["root"]))]);
        let world = world.and(by("paul", propose_put("pay/key"))).and(by("bea", approve())).and(done(change));
        assert_eq!(world.state.change_status(newest(&world), world.now).word(), "stale");
        world.when("paul", apply()).then_fails_with("propose the change again");
    }
}

#[test]
fn an_approver_who_loses_the_permission_neither_counts_nor_sees_it() {
    let world = world_with_pending_request(1).when_with_id(1, 1, "bea", approve()).and(denied("bea", "approve", "*"));
    let world = world.when("paul", apply()).then_fails_with("no longer has permission");
    world.when_with_id(1, 1, "bea", approve()).then_fails_with("does not exist");
}

#[test]
fn rejection_cancellation_and_expiry_destroy_the_value() {
    let world = world_with_pending_request(1).and(by("bea", approve())).when("nobody", expire()).then_fails_with("open");
    let late = world.clone().and(later_ms(limits::CHANGE_AGE_MS + 1000)).when("paul", apply()).then_fails_with("expired");
    assert!(has_value(&late));
    for closed in [world.clone().and(by("bo", reject())), world.and(by("paul", cancel())), late.and(done(expire()))] {
        assert!(!has_value(&closed));
        closed.when("paul", apply()).then_fails_with("must be open");
    }
}

#[test]
fn a_pending_value_keeps_its_key_in_use_until_it_is_re_encrypted() {
    let key_versions_in_use = |world: &World| [1, 2].map(|key| world.state.areas().sealed_by(&environment(HOME), key).is_some());
    let world = world_with_pending_request(1).and(done(keys::rotate(HOME, 2)));
    assert_eq!(key_versions_in_use(&world), [true, false]);
    assert_eq!(key_versions_in_use(&world.and(done(rewrap()))), [false, true]);
}

#[test]
fn open_requests_are_limited_and_closed_ones_are_evicted() {
    let mut world = world_with_protected_folder(1).without_invariant_checks();
    for _ in 0..limits::CHANGE_REQUESTS_MAX {
        world = world.when_unchecked("paul", propose_put("pay/key")).when_unchecked("paul", cancel());
    }
    for _ in 0..limits::OWN_CHANGE_REQUESTS_MAX {
        world = world.when_unchecked("paul", propose_put("pay/key"));
    }
    let world = world.when("paul", propose_put("pay/key")).then_fails_with("reserved for others");
    assert_eq!(
        (world.state.areas().changes.requests().count(), world.state.check_digest()),
        (limits::CHANGE_REQUESTS_MAX, Ok(()))
    );
}

#[test]
fn a_value_revealed_to_an_approver_is_tracked_as_known_to_them_once_applied() {
    let exposure_count = |world: &World| world.state.areas().exposures.held_by(&[principal("bea")].into()).len();
    let world = world_with_pending_request(1).when("bea", reveal()).then_fails_with("may not read");
    let world = world.when("paul", reveal()).then_fails_with("may not approve");
    assert!(world.state.reveal_clearance(&principal("bea"), newest(&world).id, 0).is_none());
    let outcome = world.and(granted("bea", "read approve", "*")).when("bea", reveal());
    assert!(outcome.lines().contains(&"secret.read production pay/key v1 done".to_owned()), "{:?}", outcome.lines());
    let world = outcome.world;
    assert_eq!(exposure_count(&world.clone().and(by("bo", reject()))), 0);
    assert_eq!(exposure_count(&world.and(by("bo", approve())).and(by("paul", apply()))), 1);
}

#[test]
fn promote_is_enough_to_propose_a_value_but_not_to_apply_it() {
    let world = world_with_protected_folder(1).and(granted("dina", "list promote approve", "pay/*"));
    let world = world.when("dina", propose_put("other/key")).then_fails_with("may not write");
    let world = world.when("bea", propose_put("pay/key")).then_fails_with("may not write");
    let world = world.and(by("dina", propose_put("pay/key"))).when("paul", apply()).then_fails_with("0 of 1 approvals");
    let world = world.and(by("bea", approve())).when("dina", apply()).then_fails_with("may not write");
    assert_eq!(world.and(by("paul", apply())).secret("pay/key").newest, 2);
}
