//! Which profiles are accepted, and who sees them.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

use super::*;

fn warnings(world: &World) -> Vec<String> {
    world.state.break_glass_warnings(world.state.areas().break_glass.profile(&name("db")).unwrap())
}

#[test]
fn a_profile_that_could_not_work_is_refused_with_the_cause() {
    let key = |who: &str| Approver { name: principal(who), ssh_keys: vec!["ssh-ed25519 AAAA".into()] };
    let cases = [
        (Profile { approvals: 1, ..profile() }, "must require 2 to 8 approvals, not 1"),
        (Profile { approvals: 4, ..profile() }, "needs 4 approvals, but a request can get only 3"),
        (
            Profile { approvers: approvers(&["ana", "ben"]), ..profile() },
            "a request of ana can get only 1 (ana is the requester)",
        ),
        (Profile { approvers: approvers(&["ben", "puppet"]), ..profile() }, "ana created the login of puppet"),
        (Profile { approvers: approvers(&["ana", "puppet"]), ..profile() }, "ana and puppet count as one person"),
        (Profile { approvers: approvers(&["ben", "ben"]), ..profile() }, "approver ben is listed twice"),
        (Profile { approvers: approvers(&["ben", "machine/ci"]), ..profile() }, "machine/ci cannot approve"),
        (Profile { approvers: vec![key("ben"), key("cat")], ..profile() }, "an SSH key of cat is listed twice"),
        (Profile { require_signature: true, ..profile() }, "ben has no SSH key"),
        (Profile { require_mfa: true, ..profile() }, "ben has no second factor"),
        (Profile { reviewers: vec![principal("ana")], ..profile() }, "ana cannot review their own request"),
        (Profile { requesters: vec![Requester::Person(principal("zoe"))], ..profile() }, "zoe cannot request"),
        (Profile { requesters: vec![Requester::Role(role("sre"))], ..profile() }, "role sre does not exist"),
        (Profile { policies: vec![policy("missing")], ..profile() }, "policy missing does not exist"),
        (Profile { ttl_ms_max: 5 * HOUR_MS, ..profile() }, "1 second to 4 hours"),
        (Profile { name: name("root"), ..profile() }, "the name root is reserved"),
    ];
    let world = given([people(), by("ana", create_user("puppet", &["basic"]))]);
    for (profile, cause) in cases {
        let world = world.clone().when("root", put_profile(profile)).then_fails_with(cause);
        assert_eq!(world.state.areas().break_glass.profiles().len(), 0);
    }
}

#[test]
fn the_author_of_a_profile_must_hold_its_policies() {
    let world = given([people(), granted("gus", "governance", "*")]);
    world.when("gus", put_profile(profile())).then_fails_with("only the holder of a policy may grant it");
}

#[test]
fn approvers_who_have_left_are_reported_and_a_new_user_of_the_same_name_is_not_an_approver() {
    let world = with_profile(profile());
    assert_eq!(warnings(&world), [""; 0]);
    let world = world.and(done(disable("dan")));
    assert_eq!(warnings(&world), ["the approver dan was disabled or deleted"]);
    let world =
        world.and(done(identity(IdentityCommand::DeleteUser { name: name("cat") }))).and(done(create_user("cat", &["basic"])));
    assert!(
        warnings(&world)[2].starts_with("profile db needs 2 approvals, but a request can get only 1"),
        "{:?}",
        warnings(&world)
    );
    world.when("ana", request()).then_fails_with("a request of ana can get only 1");
}

#[test]
fn a_request_appears_not_to_exist_to_unrelated_callers() {
    let show = || on_newest(|id| BreakGlassCommand::Report { id });
    let world = pending().and(granted("eve", "read", "*")).and(granted("aud", "audit", "*"));
    let world = world.when("eve", show()).then_fails_with("does not exist");
    ["ana", "dan", "aud"].into_iter().fold(world, |world, who| world.when(who, show()).then_is_done());
}

#[test]
fn a_retry_shows_nothing_to_a_caller_who_has_lost_the_permission() {
    let world = active().and(granted("gus", "governance", "*")).when_with_id(1, 1, "gus", end()).then_is_done();
    world.and(denied("gus", "governance", "*")).when_with_id(1, 1, "gus", end()).then_fails_with("does not exist");
}
