//! Which requests their last approval applies, and with whose login. `ops/cli/e2e/test_auto_apply.py` tests the write itself.

use super::*;
use node_domain::decide::AutoApply;

pub(super) fn automatic_rule(folder: &str) -> ChangeRule {
    ChangeRule { exceptions: [Exception::AutoApply].into(), ..folder_rule(folder, 1, &[]) }
}

pub(super) fn automatic() -> World {
    given([added("pay/key", 1), writer_and_approvers(), done(enable_auto_apply("pay/"))])
}

fn enable_auto_apply(folder: &str) -> Request {
    ask(ChangesCommand::SetRule(automatic_rule(folder)))
}

fn auto_apply_verdict(world: &World) -> AutoApply {
    world.state.auto_apply(newest(world), world.now)
}

#[test]
fn a_request_is_applied_with_the_token_and_address_that_proposed_it() {
    let world = automatic().when_from("10.0.0.7", "paul", propose_put("pay/key")).and(by("bea", approve()));
    assert_eq!(
        auto_apply_verdict(&world),
        AutoApply::As { credential: world.credential("paul"), address: Some([10, 0, 0, 7].into()) }
    );
    let world = world.when("paul", apply()).then_is_done();
    assert_eq!(auto_apply_verdict(&world), AutoApply::Off);
    assert_eq!(world.state.areas().changes.proposing_login(newest(&world).id), None);
}

#[test]
fn revoking_the_token_that_proposed_a_request_stops_it_but_the_approval_counts() {
    let world = automatic().and(by("paul", propose_put("pay/key"))).and(done(revoke("paul"))).and(by("bea", approve()));
    assert_eq!(auto_apply_verdict(&world), AutoApply::LoginEnded);
    assert_eq!(world.state.change_status(newest(&world), world.now).word(), "approved");
}

#[test]
fn every_rule_that_covers_a_request_must_have_the_option() {
    assert_eq!(auto_apply_verdict(&world_with_protected_folder(1).and(by("paul", propose_put("pay/key")))), AutoApply::Off);
    assert_eq!(auto_apply_verdict(&automatic().and(by("paul", propose_put("unprotected")))), AutoApply::Off);
    let pending = automatic().and(by("paul", propose_put("pay/key")));
    for folder in ["", "pay/"] {
        assert_eq!(auto_apply_verdict(&pending.clone().and(done(protect(folder, 1, &[])))), AutoApply::Off, "{folder}");
    }
}

#[test]
fn turning_the_option_on_needs_approval_and_does_not_affect_earlier_requests() {
    let world = world_with_protected_folder(1).and(by("paul", propose_put("pay/key")));
    let earlier = newest(&world).clone();
    let world = world.when("paul", enable_auto_apply("pay/")).then_fails_with("weakening the rule");
    let world = world.and(by("paul", propose_rule(Some(automatic_rule("pay/"))))).and(by("bea", approve()));
    assert_eq!(auto_apply_verdict(&world), AutoApply::Off);
    let world = world.and(by("paul", apply()));
    assert_eq!(world.state.auto_apply(&earlier, world.now), AutoApply::ProposedEarlier);
}

#[test]
fn the_option_exempts_nobody() {
    let mut world = automatic();
    world.token_for("root", "auto-apply", vec![policy("of-paul")], 0);
    for who in ["paul", "auto-apply"] {
        world.clone().when(who, put("pay/key")).then_fails_with("requires approval");
    }
}
