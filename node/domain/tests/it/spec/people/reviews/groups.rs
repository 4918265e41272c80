//! Keeping a whole group. The provider's group `ops` has `dan`, `eva` and `ana`. Both reviewers have linked their two logins.

use super::*;

const DAN: &str = "jwt/oidc.people/00udan";
const EVA: &str = "jwt/oidc.people/00ueva";

fn with_group() -> World {
    let joins = |who: &'static str| {
        let groups = Some(std::iter::once("ops".to_owned()).collect());
        done(sso_as(who, "people", Attributes { groups, ..stated(who) }))
    };
    let facts = [
        done(external_group("ops", "basic")),
        done(external_group("empty", "basic")),
        joins("dan"),
        joins("eva"),
        joins("byron"),
        done(on_entity("jwt/oidc.people/00ubyron", Action::Link(principal("ana")))),
        done(sso("boole")),
        done(on_entity("jwt/oidc.people/00uboole", Action::Link(principal("ben")))),
    ];
    facts.into_iter().fold(team(), World::and)
}

fn keep_group(group: &str, removed: &[&str]) -> Request {
    let remove = removed.iter().map(|name| principal(name)).collect();
    ask(ReviewsCommand::DecideWithGroups {
        id: 0,
        groups: vec![group.to_owned()],
        keep: Vec::new(),
        remove,
        reason: String::new(),
    })
}

#[test]
fn keeping_a_group_leaves_the_reviewer_pending_for_another_reviewer() {
    let world = with_group().when("ana", keep_group("ops", &[])).then_is_done();
    assert_eq!(names_in(&world, EntryState::Kept), [DAN, EVA]);
    let world = world.when("ana", keep_group("ops", &[])).then_fails_with("nobody reviews their own access");
    let world = world.when("ben", keep_group("ops", &[])).then_is_done();
    assert_eq!(names_in(&world, EntryState::Kept), ["ana", DAN, EVA]);
    world.when("ben", keep_group("ops", &[])).then_records(["access-review.read - access-reviews done"]);
}

#[test]
fn a_member_who_is_named_for_removal_is_not_kept_with_the_group() {
    let world = with_group().when("ben", keep_group("ops", &[DAN])).then_is_done();
    assert_eq!(names_in(&world, EntryState::Kept), ["ana", EVA]);
    assert_eq!(names_in(&world, EntryState::Removed), [DAN]);
}

#[test]
fn a_group_must_have_members_and_the_root_token_cannot_keep_it() {
    let world = with_group().when("ana", keep_group("opps", &[])).then_fails_with("group opps does not exist");
    let world = world.when("ana", keep_group("empty", &[])).then_fails_with("nobody to keep");
    world.when("root", keep_group("ops", &[])).then_fails_with("a review needs a person's own login");
}
