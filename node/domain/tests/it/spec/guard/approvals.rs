//! An approval is valid for as long as the approver could still give it.
//!
//! A *promotion* is an approved copy of values to another environment.

use super::promotions::{apply, approve, planned, require_approvals};
use super::*;
use crate::spec::identity::entities::{are_one, with_disabled_entity};
use node_domain::identity::{Grants, IdentityCommand, LoginCommand, PasswordHash, PasswordLogin, SecondFactor, UserSpec};
use node_domain::ids::IdentityName;

/// A plan that bob has approved.
fn world_with_approved_plan() -> (World, u64) {
    let (world, id) = planned();
    (world.when("bob", approve(id)).then_is_done(), id)
}

fn lapsed_approval_message(id: u64, who: &str) -> String {
    format!("promotion {id} is not approved yet: it has 0 of 1 approvals ({who} approved it but no longer has permission to)")
}

#[test]
fn an_approval_lapses_when_the_approver_has_no_valid_token() {
    let (world, id) = world_with_approved_plan();
    world
        .and(done(revoke("bob")))
        .when("ana", apply(id))
        .then_refuses(&lapsed_approval_message(id, "bob"))
        .then_records([&format!("promotion.apply - promotion-{id} refused")])
        .when("carol", approve(id))
        .when("ana", apply(id))
        .then_versions([2, 1]);
}

#[test]
fn an_approval_lapses_when_the_approver_loses_the_permission() {
    let (world, id) = world_with_approved_plan();
    let world = world
        .and(denied("bob", "approve", "app/key"))
        .when("ana", apply(id))
        .then_refuses(&lapsed_approval_message(id, "bob"))
        .world;
    // When bob regains the permission, the approval is valid again.
    let mut world = world;
    world.token_for("root", "bob", vec![policy("of-carol")], 0);
    world.when("ana", apply(id)).then_versions([2, 1]);
}

#[test]
fn an_approval_stays_valid_when_applied_from_another_address() {
    let (world, id) = planned();
    let world = world.and(granted_when("dan", "approve", "*", within(&["10.0.0.0/8"])));
    let outcome = world.when_from("10.1.2.3", "dan", approve(id));
    outcome.and(calling_from(None)).when("ana", apply(id)).then_versions([2, 1]);
}

fn identity(command: IdentityCommand) -> Request {
    Box::new(move |_| Command::Identity(Box::new(command)))
}

#[test]
fn an_approval_outlasts_the_token_of_a_user_unless_the_user_is_disabled() {
    let name = || IdentityName::parse("bob").unwrap();
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let grants = Grants { policies: vec![policy("of-bob")], ttl_ms: 60_000, ..Grants::default() };
    let spec = UserSpec { name: name(), password, grants, requires_totp: false };
    let (world, id) = world_with_approved_plan();
    let world = world.and(done(identity(IdentityCommand::CreateUser(spec)))).and(done(revoke("bob")));
    world.clone().when("ana", apply(id)).then_versions([2, 1]);
    world.clone().and(with_disabled_entity("bob")).when("ana", apply(id)).then_refuses(&lapsed_approval_message(id, "bob"));
    world
        .and(done(identity(IdentityCommand::DisableUser { name: name() })))
        .when("ana", apply(id))
        .then_refuses(&lapsed_approval_message(id, "bob"));
}

#[test]
fn one_person_with_two_logins_can_neither_self_approve_nor_approve_twice() {
    let self_approval_message = |id| {
        format!(
            "bob may not approve promotion {id} in production: the requester of a promotion cannot approve it: another \
             principal must"
        )
    };
    let (world, id) = planned();
    world.and(are_one(["ana", "bob"])).when("bob", approve(id)).then_denies(&self_approval_message(id));
    // The two logins are linked only after the approval.
    let (world, id) = world_with_approved_plan();
    let world = world.and(are_one(["ana", "bob"])).when("ana", apply(id)).then_refuses(&lapsed_approval_message(id, "bob")).world;
    world.when("carol", approve(id)).when("ana", apply(id)).then_versions([2, 1]);
    let (world, id) = world_with_approved_plan();
    let outcome = world.and(done(require_approvals(2))).and(are_one(["bob", "carol"])).when("carol", approve(id));
    outcome.then_refuses(&format!("approval of promotion {id} by carol exists already"));
}

#[test]
fn an_approver_cannot_approve_again_with_a_token_created_under_another_name() {
    let (world, id) = planned();
    let create_zoe = || -> Fact { Box::new(|world| world.token_for("bob", "zoe", vec![policy("of-bob")], 0)) };
    let world = world.and(done(require_approvals(2))).and(granted("bob", "tokens", "*")).and(create_zoe());
    world.clone().when("zoe", approve(id)).then_fails_with("needs a person's own login");
    let world = world.when("bob", approve(id)).when("zoe", approve(id)).then_fails_with("needs a person's own login");
    world.when("ana", apply(id)).then_fails_with("it has 1 of 2 approvals");
}

#[test]
fn an_approver_cannot_approve_again_as_a_user_they_created() {
    let name = || IdentityName::parse("zed").unwrap();
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let grants = Grants { policies: vec![policy("of-bob")], ttl_ms: 60_000, ..Grants::default() };
    let spec = UserSpec { name: name(), password, grants, requires_totp: false };
    let (world, id) = planned();
    let world = world.and(done(require_approvals(2))).and(granted("bob", "identities", "*"));
    let world = world.when("bob", identity(IdentityCommand::CreateUser(spec))).then_is_done();
    let logs_in: Request = Box::new(move |world| {
        let token = world.next_token_hash();
        let credential = world.state.identity().user(&name()).unwrap().credential;
        world.use_token("zed", token);
        let login = PasswordLogin { user: name(), credential, password_fits: true, factor: SecondFactor::None, token };
        Command::Login(Box::new(LoginCommand::Password(login)))
    });
    let world = world.when("nobody", logs_in).then_is_done();
    for [first, second] in [["bob", "zed"], ["zed", "bob"]] {
        let outcome = world.clone().when(first, approve(id)).when(second, approve(id));
        outcome.then_refuses(&format!("approval of promotion {id} by {second} exists already"));
    }
    world.when("zed", approve(id)).when("carol", approve(id)).when("ana", apply(id)).then_versions([2, 1]);
}

#[test]
fn tokens_that_one_person_created_cannot_approve() {
    let (world, id) = planned();
    let mut world = world.and(done(require_approvals(2))).and(granted("bob", "tokens", "*"));
    for who in ["zoe", "yan"] {
        world.token_for("bob", who, vec![policy("of-bob")], 0);
    }
    for who in ["zoe", "yan"] {
        world.clone().when(who, approve(id)).then_fails_with("needs a person's own login");
    }
}
