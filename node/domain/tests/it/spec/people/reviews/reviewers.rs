//! Who may decide on whom.

use super::*;
use node_domain::identity::{MachineLogin, PasswordChange, PasswordHash};

const OWN_ACCESS: &str = "nobody reviews their own access";
const OWN_LOGIN: &str = "a review needs a person's own login";

#[test]
fn two_administrators_finish_a_review_although_one_has_invited_everyone() {
    let world = reviewed_team().when("ana", finish()).then_records(["access-review.finish - access-reviews v1 done"]).world;
    let review = world.state.areas().reviews.find(1).unwrap();
    let marks = world.state.review_entries(review, None, world.now).map(|entry| entry.decision.unwrap().has_invited_reviewer);
    assert_eq!(names_in(&world, EntryState::Kept), ["ana", "ben", "cat"]);
    assert_eq!(marks.collect::<Vec<_>>(), [true, false, false]);
}

#[test]
fn a_request_that_includes_the_reviewer_decides_nothing() {
    let world = team().when("ana", keep(&["ana", "ben"])).then_fails_with(OWN_ACCESS);
    let world = world.when("ana", decide(&["ben"], &["ana"])).then_fails_with(OWN_ACCESS);
    assert_eq!(names_in(&world, EntryState::Pending), ["ana", "ben", "cat"]);
}

#[test]
fn nobody_reviews_their_other_login_whether_or_not_it_is_linked() {
    let world = team().and(done(create_user("ada", &["admin"]))).and(logged_in("ada")).and(done(sso("ana-sso")));
    let other = "jwt/oidc.people/00uana-sso";
    world.when("ada", keep(&[other])).then_fails_with("ada has no known owner");
    let world = team().and(done(sso("ana-sso")));
    let world = world.and(done(on_entity(other, Action::Link(principal("ana")))));
    assert_eq!(names_in(&world, EntryState::Pending), ["ana", "ben", "cat"]);
    world.when("ana", keep(&[other])).then_fails_with(OWN_ACCESS).when("ben", keep(&[other])).then_is_done();
}

#[test]
fn neither_root_nor_a_token_in_another_name_nor_a_machine_can_decide() {
    let mut world = team().and(by("ana", create_machine("ci", &["admin"]))).and(by("ana", issue_secret_id("ci")));
    let token = world.next_token_hash();
    world.establish(Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id: ROLE_ID, secret: [6; 32], token }))));
    world.use_token("ci", token);
    world = world.and(token_from("ana", "ben")).and(token_from("ana", "zoe"));
    for who in ["root", "ben", "zoe", "ci"] {
        world = world.when(who, keep(&["ana"])).then_fails_with(OWN_LOGIN);
    }
}

#[test]
fn a_child_token_in_the_reviewers_own_name_reviews_others_but_not_its_owner() {
    let world = team().and(token_from("ana", "ana")).when("ana", keep(&["ana"])).then_fails_with(OWN_ACCESS);
    world.when("ana", keep(&["cat"])).then_is_done();
}

#[test]
fn a_login_cannot_review_the_person_who_reset_its_password() {
    let password = PasswordHash { salt: [2; 16], hash: [2; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let reset = identity(IdentityCommand::SetPassword(PasswordChange { name: called("ben"), password, proven: None }));
    let world = team().and(by("ana", reset)).and(logged_in("ben"));
    let world = world.when("ben", keep(&["ana"])).then_fails_with("ana reset the credentials of ben");
    world.when("ben", keep(&["cat"])).then_is_done();
}

#[test]
fn the_creator_of_a_machine_or_token_can_remove_it_but_only_another_reviewer_can_keep_it() {
    let mut world = team().and(by("ana", create_machine("ci", &["basic"]))).and(by("ben", issue_secret_id("ci")));
    world = world.and(token_from("ana", "backup"));
    for name in ["machine/ci", "backup"] {
        world = world.when("ana", keep(&[name])).then_fails_with("you created it");
        world = world.when("ben", keep(&[name])).when("ana", remove(&[name])).then_is_done();
    }
    assert_eq!(names_in(&world, EntryState::Removed), ["backup", "machine/ci"]);
}

#[test]
fn a_removal_needs_the_permission_to_disable_the_person() {
    let world = team().and(granted("eve", "identities", "access-reviews")).when("eve", keep(&["cat"])).then_is_done();
    assert!(world.when("eve", remove(&["cat"])).rejection().is_denial());
}
