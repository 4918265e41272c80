//! Groups in break-glass profiles. `ana` is on call, `ben` and `cat` are leads, and `ida` administers users and groups.

use super::super::break_glass::{approve, profile, put_profile, request};
use super::*;
use node_domain::areas::break_glass::{Approver, Profile, Requester};

const BEN: &str = "jwt/oidc.people/00uben";
const CAT: &str = "jwt/oidc.people/00ucat";

/// `who` logs in, and the provider reports these groups.
fn joins(who: &'static str, groups: &[&str]) -> Fact {
    let groups = Some(groups.iter().map(|group| (*group).to_owned()).collect());
    done(sso_as(who, "people", Attributes { groups, ..stated(who) }))
}

fn staff() -> World {
    let facts = [
        done(put_policy("emergency", vec![rule("read", "*")])),
        done(put_policy("keepers", vec![rule("identities", "*")])),
        done(external_group("on-call", "basic")),
        done(external_group("leads", "basic")),
        done(create_user("ida", &["basic", "keepers"])),
        logged_in("ida"),
        joins("ana", &["on-call"]),
        joins("ben", &["leads"]),
        joins("cat", &["leads"]),
    ];
    facts.into_iter().fold(company(), World::and)
}

fn by_groups() -> Profile {
    Profile {
        requesters: vec![Requester::parse("group:on-call").unwrap()],
        approvers: vec![Approver { name: principal("group:leads"), ssh_keys: Vec::new() }],
        ..profile()
    }
}

fn with_profile() -> World {
    staff().and(done(put_profile(by_groups())))
}

fn warnings(world: &World) -> Vec<String> {
    world.state.break_glass_warnings(world.state.areas().break_glass.profiles().next().unwrap())
}

fn valid_approvals(world: &World) -> usize {
    world.state.valid_approvals(world.state.areas().break_glass.incidents().next_back().unwrap(), world.now).len()
}

/// `ida` creates a user, keeps its password, and makes it a member by linking it to a member's entity. The root token accepts
/// the links, so that only the creator ties them.
fn planted(world: World, user: &'static str, member: &'static str) -> World {
    let world = world.and(by("ida", create_user(user, &["basic"])));
    let link = || on_entity(member, Action::Link(principal(user)));
    world.and(by("ida", link())).and(done(link())).and(done(no_owner("ida"))).and(logged_in(user))
}

#[test]
fn the_members_of_groups_request_and_approve_without_a_warning() {
    let world = with_profile().and(by("ana", request()));
    assert_eq!(warnings(&world), Vec::<String>::new());
    let incident = world.state.areas().break_glass.incidents().next_back().unwrap();
    assert_eq!(world.state.eligible_approvers(incident, world.now), [principal(BEN), principal(CAT)]);
    assert_eq!(valid_approvals(&world.and(by("ben", approve())).and(by("cat", approve()))), 2);
}

#[test]
fn a_profile_follows_the_rota() {
    let world = with_profile().and(joins("ana", &[])).and(joins("dan", &["on-call"]));
    let world = world.when("ana", request()).then_fails_with("does not name you as a requester");
    let world = world.and(by("dan", request())).and(joins("eva", &["leads"])).and(by("eva", approve()));
    assert_eq!(valid_approvals(&world), 1);
    assert_eq!(valid_approvals(&world.and(joins("eva", &[]))), 0);
}

#[test]
fn a_member_of_both_groups_cannot_approve_their_own_request() {
    let world = with_profile().and(joins("ana", &["on-call", "leads"])).and(by("ana", request()));
    world.when("ana", approve()).then_fails_with("cannot approve their own request");
}

#[test]
fn an_administrator_cannot_approve_her_own_request_with_members_that_she_added() {
    let world = planted(with_profile(), "one", BEN).and(done(on_entity(ANA, Action::Link(principal("ida")))));
    world.and(by("ida", request())).when("one", approve()).then_fails_with("ida created the login of one");
}

#[test]
fn members_that_one_administrator_created_cannot_approve_for_each_other() {
    let world = planted(planted(with_profile(), "one", BEN), "asker", ANA).and(by("asker", request()));
    world.when("one", approve()).then_fails_with("because ida created the login of");
}

#[test]
fn members_that_one_administrator_created_give_one_approval() {
    let world = planted(planted(with_profile(), "one", BEN), "two", CAT).and(by("ana", request())).and(by("one", approve()));
    let world = world.when("two", approve()).then_fails_with("because ida created the login of");
    assert_eq!(valid_approvals(&world.and(by("cat", approve()))), 2);
}

#[test]
fn a_member_that_leaves_and_returns_does_not_hide_a_tie() {
    let world = planted(planted(with_profile(), "one", BEN), "two", CAT).and(by("ana", request())).and(by("one", approve()));
    let world = world.and(joins("ben", &[])).and(by("two", approve())).and(joins("ben", &["leads"]));
    assert_eq!(valid_approvals(&world), 1);
}

#[test]
fn a_group_with_a_changed_alias_matches_nobody_until_the_profile_is_written_again() {
    let alias = Some((Provider::Mount("oidc".into()), "friends".to_owned()));
    let redirected = on_entity("on-call", Action::PutGroup(GroupSettings { alias, ..GroupSettings::default() }));
    let world = with_profile().and(by("ida", redirected)).and(joins("dan", &["friends"]));
    assert!(warnings(&world)[0].contains("its alias was changed"), "{:?}", warnings(&world));
    let world = world.when("dan", request()).then_fails_with("does not name you as a requester");
    world.and(done(put_profile(by_groups()))).when("dan", request()).then_is_done();
}

#[test]
fn writing_a_group_again_with_the_same_alias_keeps_its_members() {
    with_profile().and(done(external_group("on-call", "db"))).when("ana", request()).then_is_done();
}

#[test]
fn a_group_that_is_created_again_is_another_group() {
    let world = with_profile().and(done(on_entity("on-call", Action::DeleteGroup))).and(done(external_group("on-call", "basic")));
    let world = world.and(joins("ana", &["on-call"]));
    assert!(warnings(&world)[0].contains("it was deleted or renamed"), "{:?}", warnings(&world));
    world.when("ana", request()).then_fails_with("does not name you as a requester");
}

#[test]
fn every_spelling_of_a_group_is_stored_as_one_reference() {
    let world = staff();
    let named = |name: &str| world.state.participants_named(name, |_| true).map_err(|why| why.to_string());
    for name in ["group:on-call", "group/on-call", "group:On-Call", "on-call"] {
        assert_eq!(named(name), Ok(vec![principal("group:on-call")]), "{name}");
    }
    assert_eq!(named("group:oncall"), Err("group oncall does not exist".to_owned()));
}

#[test]
fn a_name_that_matches_nobody_is_warned_of() {
    let world = staff().and(joins("ana", &[])).and(done(put_profile(by_groups())));
    assert!(warnings(&world)[0].starts_with("group:on-call matches nobody"), "{:?}", warnings(&world));
    let mistyped = Profile { requesters: vec![Requester::Person(principal("jwt/oidc.people/00uanna"))], ..by_groups() };
    assert_eq!(
        warnings(&world.and(done(put_profile(mistyped)))),
        ["jwt/oidc.people/00uanna has never logged in: check the name"]
    );
}

#[test]
fn a_profile_is_refused_if_its_group_cannot_approve() {
    let world =
        staff().when("root", put_profile(Profile { require_signature: true, ..by_groups() })).then_fails_with("cannot sign");
    world.and(joins("cat", &[])).when("root", put_profile(by_groups())).then_fails_with("can get only 1");
}
