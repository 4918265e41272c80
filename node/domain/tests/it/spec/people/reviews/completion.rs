//! Who is in a review, what a removal does, and when a review can be finished.

use super::*;
use node_domain::areas::reviews::{REVIEW_DECISION_AGE_MS, REVIEWS_MAX};
use node_domain::ids::Accessor;

#[test]
fn everyone_who_gets_access_during_a_review_needs_a_decision() {
    let newcomers = [
        (done(create_user("dan", &["basic"])), "dan"),
        (done(sso("eve")), "jwt/oidc.people/00ueve"),
        (done(ldap("lea", &[], "lea@example.org")), LEA),
        (done(create_machine("ci", &["basic"])), "machine/ci"),
        (token_from("root", "backup"), "backup"),
        // A workload's name does not hide a token.
        (token_from("root", "machine/none"), "machine/none"),
    ];
    let reviewed = reviewed_team();
    for (arrival, name) in newcomers {
        let world = reviewed.clone().and(arrival).when("ana", finish()).then_fails_with("pending: 1;");
        assert_eq!(names_in(&world, EntryState::Pending), [name]);
        world.and(by("ana", keep(&[name]))).when("ana", finish()).then_is_done();
    }
}

#[test]
fn a_decision_to_keep_covers_only_the_access_that_the_reviewer_saw() {
    let grants = Grants { policies: vec![policy("basic"), policy("db")], ttl_ms: 3_600_000, ..Grants::default() };
    let delete = identity(IdentityCommand::DeleteUser { name: called("cat") });
    let changes = [
        vec![identity(IdentityCommand::SetUserGrants { name: called("cat"), grants })],
        vec![create_token("cat", &["db"])],
        vec![delete, create_user("cat", &["basic"])],
        vec![sso("eve"), on_entity("jwt/oidc.people/00ueve", Action::Link(principal("cat")))],
    ];
    let reviewed = reviewed_team();
    for requests in changes {
        let mut world = reviewed.clone();
        world.establish_all(requests);
        assert_eq!(names_in(&world, EntryState::Pending), ["cat"]);
    }
    assert_eq!(names_in(&reviewed.clone().and(later_ms(REVIEW_DECISION_AGE_MS + 1_000)), EntryState::Pending).len(), 3);
    reviewed.and(logged_in("cat")).when("ana", finish()).then_is_done();
}

#[test]
fn one_request_removes_every_kind_of_subject_and_their_tokens_stop_working() {
    let eve = "jwt/oidc.people/00ueve";
    let world =
        reviewed_team().and(done(sso("eve"))).and(done(create_machine("ci", &["basic"]))).and(token_from("root", "backup"));
    let mut world = world.when("ana", remove(&["cat", eve, "machine/ci", "backup"])).then_is_done();
    for who in ["cat", "eve", "backup"] {
        world = world.when(who, lookup_self()).then_is_not_authenticated().world;
    }
    assert!(["cat", eve, "machine/ci"].into_iter().all(|login| !world.state.can_log_in(&principal(login))));
    assert!(world.clone().when("nobody", sso("eve")).answer.is_err());
    let world = world.when("ana", finish()).then_is_done();
    assert_eq!(names_in(&world, EntryState::Removed), ["backup", "cat", eve, "machine/ci"]);
}

#[test]
fn a_removed_person_who_is_enabled_again_needs_another_decision() {
    let enable = identity(IdentityCommand::EnableUser { name: called("cat") });
    let world = reviewed_team().and(by("ana", remove(&["cat"]))).and(done(enable));
    assert_eq!(names_in(&world.when("ana", finish()).then_fails_with("pending: 1;"), EntryState::Pending), ["cat"]);
}

#[test]
fn a_review_is_not_finished_until_a_removed_persons_database_user_is_dropped() {
    let world = reviewed_team().and(leases::with_role(None)).and(by("ben", leases::ask(leases::create())));
    let world = world.and(done(leases::confirm_created())).and(by("ana", remove(&["ben"]))).and(done(leases::expire()));
    let world = world.when("ana", finish()).then_fails_with("with a working credential: 1");
    assert_eq!(names_in(&world, EntryState::Removing), ["ben"]);
    world.and(done(leases::end())).when("ana", finish()).then_is_done();
}

#[test]
fn a_review_is_not_finished_while_a_removed_person_has_a_secret_id() {
    let world = reviewed_team().and(done(create_machine("ci", &["basic"]))).and(by("ben", issue_secret_id("ci")));
    let world = world.and(by("ana", decide(&["machine/ci"], &["ben"])));
    let world = world.when("ana", finish()).then_fails_with("with a working credential: 1");
    let revoke = identity(IdentityCommand::RevokeSecretId { machine: called("ci"), accessor: Accessor::from_hash(&[6; 32]) });
    world.and(done(revoke)).when("ana", finish()).then_is_done();
}

#[test]
fn a_finished_review_never_changes_and_the_next_one_starts_without_decisions() {
    let world = reviewed_team().when("ana", start()).then_fails_with("still open").and(by("ana", finish()));
    let world = world.and(done(create_user("dan", &["basic"]))).when("ana", keep(&["dan"])).then_fails_with("finished");
    let world = world.when("ana", finish()).then_fails_with("finished");
    assert!(names_in(&world, EntryState::Pending).is_empty());
    assert_eq!(names_in(&world.and(by("ana", start())), EntryState::Pending), ["ana", "ben", "cat", "dan"]);
}

#[test]
fn contradictory_unknown_and_empty_decisions_are_refused() {
    let world = team().when("ana", decide(&["cat"], &["cat"])).then_fails_with("cannot be both kept and removed");
    let world = world.when("ana", keep(&["cat", "nobody"])).then_fails_with("nobody is not a person");
    let world = world.when("ana", keep(&["root"])).then_fails_with("root is not a person");
    world.when("ana", keep(&[])).then_fails_with("name at least one");
    given([done(start())]).when("root", finish()).then_fails_with("empty");
}

#[test]
fn a_page_continues_after_any_name_without_a_gap_or_a_repetition() {
    let world = team().and(done(sso("eve"))).and(done(create_machine("ci", &["basic"]))).and(token_from("root", "zoe"));
    let world = world.and(done(create_user("machine", &["basic"]))).and(by("ana", decide(&["ben"], &["cat"])));
    let review = world.state.areas().reviews.find(0).unwrap();
    let all = ["ana", "ben", "cat", "jwt/oidc.people/00ueve", "machine", "machine/ci", "zoe"].map(principal);
    for (position, after) in all.iter().enumerate() {
        let rest: Vec<_> = world.state.review_entries(review, Some(after), world.now).map(|entry| entry.subject.name).collect();
        assert_eq!(rest, all[position + 1..]);
    }
}

#[test]
fn the_oldest_review_is_dropped_with_its_decisions() {
    let mut world = reviewed_team().without_invariant_checks();
    for _ in 0..REVIEWS_MAX {
        let steps = [by("ana", finish()), by("ana", start()), by("ana", keep(&["ben", "cat"])), by("ben", keep(&["ana"]))];
        world = steps.into_iter().fold(world, World::and);
    }
    let reviews = &world.state.areas().reviews;
    assert!(reviews.find(1).is_err() && reviews.find(2).is_ok());
    assert_eq!(node_domain::areas::Area::rows(reviews).count(), REVIEWS_MAX * 4);
    assert_eq!(world.state.check_digest(), Ok(()));
}
