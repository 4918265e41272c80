//! Who may read a request that only the audit log still has. `ops/cli/e2e/test_auto_apply.py` tests how it is rebuilt.

use super::*;
use node_domain::ids::Stamp;

/// A world, and a request that its state does not contain.
fn with_evicted_request() -> (World, ChangeRequest) {
    let mut world = world_with_protected_folder(1);
    world.rule("aud", None, "audit", "*", false);
    world.rule("eve", Some(HOME), "read list approve", "other/*", false);
    let request = newest(&world.clone().and(by("paul", propose_put("pay/key")))).clone();
    (world, request)
}

fn read_evicted(request: &ChangeRequest) -> Request {
    ask(ChangesCommand::ReadEvicted(Box::new(request.clone())))
}

#[test]
fn an_evicted_request_is_visible_to_those_who_could_see_it_before() {
    let (world, request) = with_evicted_request();
    for who in ["paul", "bea", "aud"] {
        let after = world.clone().when(who, read_evicted(&request)).then_is_done();
        assert_eq!(after.state.areas().changes.requests().count(), 0);
    }
    let world = world.when("eve", read_evicted(&request)).then_fails_with("does not exist");
    world.and(denied("bea", "approve", "*")).when("bea", read_evicted(&request)).then_fails_with("does not exist");
}

#[test]
fn an_approver_does_not_see_the_requests_of_an_earlier_environment_of_the_same_name() {
    let (world, request) = with_evicted_request();
    let earlier = ChangeRequest { created: Stamp(1), ..request };
    let world = world.when("bea", read_evicted(&earlier)).then_fails_with("does not exist");
    world.when("aud", read_evicted(&earlier)).then_is_done();
}
