//! A denial never reveals whether something exists to a caller who may not know that.

use super::journal::EVERY_COMMAND;
use super::*;

/// Sends the request in two worlds, and asserts that the response and the record are the same in both.
#[track_caller]
fn assert_alike(one: World, other: World, who: &str, request: fn() -> Request) {
    let one = one.when(who, request());
    let other = other.when(who, request());
    assert!(one.rejection().is_denial(), "{}", one.rejection());
    assert_eq!(one.rejection(), other.rejection());
    assert_eq!(one.lines(), other.lines());
    assert_eq!(one.decision.events, other.decision.events);
}

/// Returns a world with none of the objects that `EVERY_COMMAND` refers to, and one with all of them.
fn empty_and_full<const N: usize>(facts: fn() -> [Fact; N]) -> (World, World) {
    let full = given(facts())
        .and(added("a", 1))
        .and(added("b", 1))
        .and(added("b", 2))
        .and(done(put_policy("p", vec![])))
        .and(done(create_environment("qa")))
        .and(granted("bob", "read", "*"));
    (given(facts()), full)
}

#[test]
fn a_caller_without_permissions_learns_nothing() {
    for (request, _) in EVERY_COMMAND {
        let (empty, full) = empty_and_full(|| [granted("ana", "read", "zzz")]);
        assert_alike(empty, full, "ana", *request);
        let (empty, full) = empty_and_full(|| []);
        assert_alike(empty, full, "nobody", *request);
    }
}

#[test]
fn a_caller_denied_everything_by_a_rule_learns_nothing() {
    const EVERY: &str = "read create update list metadata delete destroy tokens policies environments audit cluster";
    for (request, _) in EVERY_COMMAND {
        let (empty, full) = empty_and_full(|| [granted("ana", EVERY, "*"), denied("ana", EVERY, "*")]);
        assert_alike(empty, full, "ana", *request);
    }
}

#[test]
fn a_denied_write_is_identical_for_existing_and_missing_secrets() {
    for word in ["create", "update"] {
        let facts = || [granted("ana", "list", "zzz"), denied("ana", word, "*")];
        for request in [|| put("a"), || copy("zzz", "a"), || transact(vec![putting("a", None)])] as [fn() -> Request; 3] {
            let facts = || [granted("ana", "read", "zzz")].into_iter().chain(facts()).collect::<Vec<_>>();
            let world = |more: Vec<Fact>| facts().into_iter().chain(more).fold(given([]), |world, fact| world.and(fact));
            assert_alike(world(vec![]), world(vec![added("a", 1)]), "ana", request);
        }
    }
}

#[test]
fn a_denied_write_does_not_reveal_whether_the_secret_exists() {
    given([granted("ana", "read", "*"), added("old", 1)])
        .when("ana", put("old"))
        .then_denies("ana may not write old in production: no rule allows it")
        .when("ana", put("new"))
        .then_denies("ana may not write new in production: no rule allows it")
        .and(denied("ana", "update", "*"))
        .when("ana", put("new"))
        .then_denies("ana may not write new in production: policy of-ana denies *");
}

#[test]
fn a_denied_revocation_reveals_neither_the_owner_nor_the_existence_of_the_token() {
    let facts = || [granted("ana", "tokens", "ci-*"), granted("bob", "read", "*"), denied("ana", "tokens", "bob")];
    let bobs = given(facts()).accessor("bob");
    let there = given(facts()).when("ana", revoke("bob"));
    let gone = given(facts()).and(done(revoke("bob"))).when("ana", revoke("bob"));
    assert_eq!(there.rejection(), gone.rejection());
    assert_eq!(there.decision.events, gone.decision.events);
    there.then_denies(&format!("ana may not see or change tokens ({bobs}): no rule allows it"));
}

#[test]
fn a_denied_grant_does_not_reveal_whether_the_policy_exists() {
    let facts = || [granted("ana", "tokens", "*")];
    let one = given(facts());
    let other = given(facts()).and(done(put_policy("p", vec![])));
    assert_alike(one, other, "ana", || create_token("carol", &["of-ana", "p"]));
}

#[test]
fn a_username_taken_from_a_value_is_shown_only_to_readers_of_that_value() {
    let named = |user: &str| {
        let mut schedule = rotation::schedule_with_target(rotation::of("db/a"));
        schedule.outside.as_mut().unwrap().user = user.into();
        let facts = [granted("ana", "list", "*"), granted("bob", "read", "*"), added("db/a", 1)];
        let world = given(facts).and(done(rotation::ask(rotation::put_connection(None))));
        world.and(done(rotation::ask(rotation::put_schedule(schedule))))
    };
    let sees_user = |world: &World, who: &str, user: &str| {
        let token = world.state.token_by_accessor(&world.accessor(who)).unwrap();
        let context = node_domain::policy::AccessContext::at(token, world.state.stamp());
        world.state.may_see_user(&context, &environment("production"), &path("db/a"), user)
    };
    let sees = |world: &World, who: &str| sees_user(world, who, "svc-7f");
    let of_value = named("");
    let of_schedule = named("svc-7f");
    assert_eq!((sees(&of_value, "ana"), sees(&of_value, "bob"), sees(&of_schedule, "ana")), (false, true, true));
    assert!(!sees_user(&of_value, "ana", ""), "the target's messages are hidden while the user is unknown, too");
}
