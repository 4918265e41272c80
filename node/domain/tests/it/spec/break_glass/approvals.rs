//! From a request to its activation. Approvals are counted per person, not per login.
//!
//! Break-glass is emergency access that two other people approve. A *profile* defines it, and a *grant* is an activated request.

use super::*;
use node_domain::CommandReply;
use node_domain::areas::break_glass::Signature;

#[test]
fn a_request_needs_two_approvals_and_is_activated_once() {
    let world = pending().when("ana", activate()).then_fails_with("is pending, but must be approved");
    let world = world.and(by("ben", approve())).when("ana", activate()).then_fails_with("is pending, but");
    let world = world.and(by("cat", approve())).when("ben", activate()).then_fails_with("only the requester can");
    let world = world.and(by("ana", activate()));
    assert_eq!(alerts(&world), ["requested", "approved by ben", "approved by cat", "activated"]);
    world.when("ana", activate()).then_fails_with("is active, but must be approved");
}

#[test]
fn bad_requests_are_refused_and_change_nothing() {
    let unknown =
        BreakGlassCommand::Request { profile: name("web"), reason: "x".into(), ttl_ms: 0, is_drill: false, nonce: [0; 16] };
    let cases: [(&str, Request, &str); 8] = [
        ("ana", request_for(" \t", 0, false), "needs a reason"),
        ("ana", request_for("\u{200e}\u{3164}", 0, false), "needs a reason"),
        ("ana", request_for("down\napprover: ben", 0, false), "one line without control characters"),
        ("ana", request_for("a\u{202e}b", 0, false), "one line without control characters"),
        ("ana", request_for("down", 2 * HOUR_MS, false), "allows a duration of 1s to 1h"),
        ("ana", Box::new(|_| command(unknown)), "break-glass profile web does not exist"),
        ("ben", request(), "the profile does not name you as a requester"),
        ("root", request(), "the token of a person's own login"),
    ];
    let world = cases
        .into_iter()
        .fold(with_profile(profile()), |world, (who, asked, cause)| world.when(who, asked).then_fails_with(cause));
    assert_eq!(world.state.areas().break_glass.incidents().count(), 0);
    world.and(by("ana", request())).when("ana", request()).then_fails_with("still open");
}

#[test]
fn neither_the_requester_nor_a_login_under_their_control_approves() {
    let all = Profile { approvers: approvers(&["ana", "ben", "cat", "dan", "puppet"]), ..profile() };
    let world = given([people(), by("ana", create_user("puppet", &["basic"])), logged_in("puppet"), done(put_profile(all))]);
    let world = world.and(by("ana", request())).when("ana", approve()).then_fails_with("cannot approve their own request");
    let world = world.when("puppet", approve()).then_fails_with("ana created the login of puppet");
    let world = world.and(by("ana", set_password("dan"))).and(logged_in("dan"));
    let world = world.when("dan", approve()).then_fails_with("ana reset the credentials of dan");
    let world = world.when("root", approve()).then_fails_with("only the profile's approvers can");
    let world = world.and(holds_token("cat", &["emergency"], 0));
    let world = world.when("cat", approve()).then_fails_with("with the token of their own login");
    assert!(newest(&world).approvals.is_empty());
}

#[test]
fn an_approver_who_set_the_password_of_another_does_not_approve_twice() {
    let named = Profile { approvers: approvers(&["ben", "cat", "eve"]), ..profile() };
    let world = given([people(), done(create_user("eve", &["basic", "user-admin"])), logged_in("eve"), done(put_profile(named))]);
    let world = world.and(by("ana", request())).and(by("eve", set_password("ben"))).and(logged_in("ben"));
    for (first, second) in [("eve", "ben"), ("ben", "eve")] {
        world.clone().and(by(first, approve())).when(second, approve()).then_fails_with("you count as one person");
    }
}

#[test]
fn a_password_reset_is_remembered_until_someone_else_sets_the_password() {
    let world = with_profile(profile()).and(by("ana", set_password("dan"))).and(done(put_profile(profile())));
    let world = world.and(by("ana", request())).and(logged_in("dan"));
    let world = world.when("dan", approve()).then_fails_with("ana reset the credentials of dan");
    world.and(done(set_password("dan"))).and(logged_in("dan")).when("dan", approve()).then_is_done();
}

#[test]
fn a_password_reset_through_a_taken_over_login_is_attributed_to_the_user_who_took_it_over() {
    let named = Profile { approvers: approvers(&["ben", "cat", "dan", "eve"]), ..profile() };
    let world = given([people(), done(create_user("eve", &["basic", "user-admin"])), done(put_profile(named))]);
    let world = world.and(by("ana", set_password("eve"))).and(logged_in("eve")).and(by("eve", set_password("dan")));
    let world = world.and(logged_in("dan")).and(by("ana", request()));
    world.when("dan", approve()).then_fails_with("ana reset the credentials of dan");
}

#[test]
fn a_person_approves_once_however_often_they_log_in() {
    let world = pending().and(by("ben", approve())).and(logged_in("ben"));
    assert_eq!(status(&world.when("ben", approve()).then_fails_with("you have already approved it")), Status::Pending);
}

#[test]
fn an_approval_lapses_when_its_approver_leaves() {
    let world = pending().and(by("ben", approve())).and(by("cat", approve())).and(done(disable("cat")));
    let world = world.when("ana", activate()).then_fails_with("left with 1 of 2 valid approvals");
    world.and(by("dan", approve())).when("ana", activate()).then_is_done();
}

#[test]
fn one_denial_or_a_withdrawal_is_final() {
    for (who, step, state) in [("dan", deny(), "denied"), ("ana", withdraw(), "withdrawn")] {
        let world = pending().and(by("ben", approve())).and(by("cat", approve())).and(by(who, step));
        world.when("ana", activate()).then_fails_with(&format!("is {state}, but"));
    }
}

#[test]
fn an_unanswered_request_sends_reminders_and_expires_unapproved() {
    let world = (0..2).fold(pending(), |world, _| world.and(later_ms(5 * MINUTE_MS)).and(due_steps_done()));
    let world =
        world.and(later_ms(50 * MINUTE_MS)).when("ben", approve()).then_fails_with("expired (it was not approved in time)");
    assert_eq!(alerts(&world.and(due_steps_done())), ["requested", "reminder 1", "reminder 2", "expired"]);
    let world = pending().and(by("ben", approve())).and(by("cat", approve())).and(later_ms(15 * MINUTE_MS));
    world.when("ana", activate()).then_fails_with("it was not activated in time");
}

#[test]
fn a_request_expires_when_what_the_approvers_saw_changes() {
    let changes = [put_profile(profile()), put_policy("emergency", vec![rule("read keys", "*")])];
    for change in changes {
        let world = pending().and(by("ben", approve())).and(by("cat", approve())).and(done(change));
        world.when("ana", activate()).then_fails_with("was changed or deleted");
    }
}

#[test]
fn a_profile_can_require_a_second_factor_or_a_signature() {
    let enrolled = ["ben", "cat"].into_iter().fold(given([people()]), |world, who| world.and(with_second_factor(who)));
    let world = enrolled.and(done(put_profile(Profile { require_mfa: true, ..profile() })));
    let world = world.when("ana", request()).then_fails_with("requires a login with a second factor");
    world.when("dan", crate::spec::identity::enrol("dan")).then_fails_with("a password alone cannot enrol one");
    let signers = ["ben", "cat"].map(|who| Approver { name: principal(who), ssh_keys: vec![format!("ssh-ed25519 {who}")] });
    let signed = |key: &str| {
        let signature = Some(Signature { armored: "signature".into(), text: "text".into(), key: format!("ssh-ed25519 {key}") });
        on_newest(|id| BreakGlassCommand::Approve { id, comment: String::new(), signature })
    };
    let world =
        with_profile(Profile { require_signature: true, approvers: signers.to_vec(), ..profile() }).and(by("ana", request()));
    let world = world.when("ben", approve()).then_fails_with("requires an SSH signature");
    let world = world.when("ben", signed("cat")).then_fails_with("does not list the signing key for ben");
    assert!(newest(&world.and(by("ben", signed("ben")))).approvals[0].signature.is_some());
}

#[test]
fn a_drill_grants_nothing_and_needs_no_review() {
    let world = with_profile(profile()).and(by("ana", request_for("rehearsal", 0, true)));
    let world = world.and(by("ben", approve())).and(by("cat", approve())).and(by("ana", activate()));
    assert_eq!((status(&world), newest(&world).token()), (Status::Ended, None));
    assert!(world.state.guard().outbox.alerts().next_back().unwrap().text.starts_with("Drill: "));
    let world = world.when("grant", read("db/password")).then_is_not_authenticated().world;
    world.and(later_ms(9 * 24 * HOUR_MS)).when("ana", request()).then_is_done();
}

#[test]
fn a_retried_request_returns_the_same_id_and_a_retried_activation_starts_nothing() {
    let world = with_profile(profile()).when_with_id(1, 1, "ana", request()).then_is_done();
    let id = newest(&world).id();
    let world =
        world.when_with_id(1, 1, "ana", request()).then_answers(CommandReply::Written { version: id, expires: None }).world;
    let world = world.and(by("ben", approve())).and(by("cat", approve())).when_with_id(2, 2, "ana", activate()).then_is_done();
    let grant = newest(&world).grant.clone();
    let tokens = world.state.token_count();
    let world = world.when_with_id(2, 2, "ana", activate()).then_is_done();
    assert_eq!((&newest(&world).grant, world.state.token_count()), (&grant, tokens));
}
