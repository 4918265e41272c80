//! Which requests their last approval applies, and with whose login. `ops/cli/e2e/test_auto_apply.py` tests the write itself.

use super::*;
use node_domain::decide::AutoApply;
use node_domain::guard::{EnvironmentChange, GuardCommand};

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

/// Dina has what the starter policy `developer` allows in production.
fn with_developer(world: World) -> World {
    world.and(granted_in(HOME, "dina", "list promote approve", "*"))
}

fn approved_put(world: World, secret_path: &'static str) -> World {
    world.and(by("dina", propose_put(secret_path))).and(by("bea", approve()))
}

#[test]
fn the_option_lets_a_requester_with_promote_apply_their_approved_value() {
    let world = with_developer(automatic()).when("dina", put("pay/key")).then_fails_with("may not write");
    world.clone().and(by("dina", propose_put("pay/key"))).when("dina", apply()).then_fails_with("0 of 1 approvals");
    for (secret_path, version) in [("pay/key", 2), ("pay/new", 1)] {
        let world = approved_put(world.clone(), secret_path);
        assert_eq!(auto_apply_verdict(&world), AutoApply::As { credential: world.credential("dina"), address: None });
        assert_eq!(world.and(by("dina", apply())).secret(secret_path).newest, version);
    }
}

#[test]
fn promote_applies_nothing_that_the_rule_does_not_cover() {
    let world = with_developer(automatic());
    let of_another = world.clone().and(by("paul", propose_put("pay/key"))).and(by("bea", approve()));
    let option_removed = approved_put(world.clone(), "pay/key").and(done(protect("pay/", 1, &[])));
    let unprotected = approved_put(world.clone(), "free");
    for world in [of_another, option_removed, unprotected] {
        world.when("dina", apply()).then_fails_with("may not write");
    }
    let mut world = world;
    let item = |name: &str| ChangeItem {
        path: path(name),
        step: Step::Put(MetadataPatch::default()),
        reviewed: None,
        other_reviewed: None,
        difference: None,
    };
    let change = Change::Secrets { environment: environment(HOME), items: vec![item("pay/new"), item("free")] };
    let prepared = ["one", "two"].map(|text| PreparedItem { sealed: Some(world.seal(text)), ..PreparedItem::default() }).to_vec();
    let world = world.and(by("dina", ask(ChangesCommand::Propose { change, reason: String::new(), prepared })));
    let apply_both = on_newest(|id| ChangesCommand::Apply { id, prepared: vec![PreparedItem::default(); 2] });
    world.and(by("bea", approve())).when("dina", apply_both).then_fails_with("may not write");
}

#[test]
fn promote_needs_as_many_approvals_as_a_promotion() {
    let change = EnvironmentChange { approvals: Some(2) };
    let command = Command::Guard(Box::new(GuardCommand::SetEnvironment { environment: environment(HOME), change }));
    let world = with_developer(automatic()).and(done(Box::new(move |_| command)));
    approved_put(world, "pay/key").when("dina", apply()).then_fails_with("may not write");
}

#[test]
fn a_deny_rule_of_either_language_stops_a_value_from_a_holder_of_promote() {
    let mut world = with_developer(automatic()).and(acl::acl_policy_written("vault", &[]));
    world.token_for("root", "dina", vec![policy("of-dina"), policy("vault")], 0);
    let world = approved_put(world, "pay/key");
    world.clone().when("dina", apply()).then_is_done();
    for denial in [denied("dina", "update", "pay/*"), acl::acl_policy_written("vault", &[("secret/data/pay/*", "deny")])] {
        let world = world.clone().and(denial).when("dina", apply()).then_fails_with("may not");
        world.when("dina", propose_put("pay/key")).then_fails_with("may not");
    }
}

#[test]
fn only_a_writer_of_the_folder_turns_the_option_on() {
    const WHY: &str = "only someone who may write all of it";
    let world = world_with_protected_folder(1).and(granted_in(HOME, "gil", "governance promote", "*"));
    let world = world.when("gil", enable_auto_apply("other/")).then_fails_with(WHY);
    let world = world.when("gil", propose_rule(Some(automatic_rule("pay/")))).then_fails_with(WHY);
    let world = world.and(by("paul", enable_auto_apply("other/")));
    world.when("gil", ask(ChangesCommand::SetRule(ChangeRule { approvals: 2, ..automatic_rule("other/") }))).then_is_done();
}
