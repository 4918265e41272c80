//! Break-glass with people who log in through a provider. Its approvals follow the same two-person rule as all others.

use super::super::break_glass::{approve, profile, put_profile, request};
use super::*;
use node_domain::areas::break_glass::{Approver, Profile, Requester};

const BEN: &str = "jwt/oidc.people/00uben";
const CAT: &str = "jwt/oidc.people/00ucat";

fn world_with_staff() -> World {
    let world = company().and(done(put_policy("emergency", vec![rule("read", "*")])));
    let world = world.and(done(put_policy("keepers", vec![rule("identities", "*")])));
    ["ana", "ben", "cat"].into_iter().fold(world, |world, who| world.and(done(sso(who))))
}

fn profile_of(requester: &str, approvers: &[&str]) -> Profile {
    let approvers = approvers.iter().map(|who| Approver { name: principal(who), ssh_keys: Vec::new() }).collect();
    Profile { requesters: vec![Requester::Person(principal(requester))], approvers, ..profile() }
}

fn requested(world: World) -> World {
    world.and(done(put_profile(profile_of(ANA, &[BEN, CAT])))).and(by("ana", request()))
}

#[test]
fn sso_users_request_and_approve() {
    let world = requested(world_with_staff()).and(by("ben", approve())).and(by("cat", approve()));
    assert!(world.state.areas().break_glass.incidents().next_back().unwrap().approved.is_some());
}

#[test]
fn a_likely_duplicate_of_the_requester_cannot_approve_until_they_are_separated() {
    let alike = sso_as("ben", "people", stated("ana"));
    let asked = requested(world_with_staff()).and(done(alike)).when("ben", approve());
    assert!(asked.rejection().to_string().contains("likely duplicates"), "{}", asked.rejection());
    asked.and(done(distinct(ANA, BEN))).when("ben", approve()).then_is_done();
}

#[test]
fn two_likely_duplicates_give_one_approval() {
    let alike = sso_as("cat", "people", stated("ben"));
    let asked = requested(world_with_staff()).and(by("ben", approve())).and(done(alike)).when("cat", approve());
    assert!(asked.rejection().to_string().contains("likely duplicates"), "{}", asked.rejection());
}

#[test]
fn the_same_subject_at_another_provider_is_not_the_approver() {
    let world = requested(world_with_staff()).and(done(oidc_role("people", "https://other.example.org"))).and(done(sso("ben")));
    let warnings = world.state.break_glass_warnings(world.state.areas().break_glass.profiles().next().unwrap());
    assert!(warnings[0].contains("has another identity provider"), "{warnings:?}");
    assert!(world.clone().when("ben", approve()).rejection().to_string().contains("does not exist"));
}

#[test]
fn a_reassigned_ldap_name_is_not_the_approver_but_a_migrated_or_renamed_entry_is() {
    for (entry_id, email, warnings) in
        [("2", "other@example.org", true), ("2", "lea@example.org", false), ("1", "other@example.org", false)]
    {
        let world = world_with_staff().and(done(ldap_entry("lea", &[], "lea@example.org", "1")));
        let world =
            world.and(done(put_profile(profile_of(ANA, &[BEN, CAT, LEA])))).and(done(ldap_entry("lea", &[], email, entry_id)));
        let found = world.state.break_glass_warnings(world.state.areas().break_glass.profiles().next().unwrap());
        assert_eq!(found.iter().any(|warning| warning.contains("LDAP entry")), warnings, "{entry_id} {email}: {found:?}");
    }
}

#[test]
fn writing_a_role_again_with_the_same_provider_keeps_its_approvers() {
    requested(world_with_staff())
        .and(done(oidc_role("people", PROVIDER)))
        .and(done(sso("ben")))
        .when("ben", approve())
        .then_is_done();
}

#[test]
fn an_administrator_who_writes_a_role_again_can_still_approve_for_its_users() {
    let world = world_with_staff().and(done(create_user("ida", &["basic", "keepers"]))).and(logged_in("ida"));
    let world = world.and(done(no_owner("ida")));
    let world = world.and(done(put_profile(profile_of(ANA, &[BEN, CAT, "ida"])))).and(by("ana", request()));
    world.and(by("ida", oidc_role("people", PROVIDER))).when("ida", approve()).then_is_done();
}

#[test]
fn a_profile_that_requires_a_second_factor_needs_approvers_who_can_prove_one() {
    let strict = |approvers: &[&str]| put_profile(Profile { require_mfa: true, ..profile_of(ANA, approvers) });
    world_with_staff().when("root", strict(&[BEN, CAT])).then_fails_with("their role has no mfa_claims");
    let world = world_with_staff().and(with_mfa_claims());
    world.clone().when("root", strict(&[BEN, LEA])).then_fails_with("an LDAP login never proves one");
    world.when("root", strict(&[BEN, CAT])).then_is_done();
}

#[test]
fn a_profile_warns_until_logins_prove_a_second_factor_but_accepts_requests() {
    let warnings = |world: &World| world.state.break_glass_warnings(world.state.areas().break_glass.profiles().next().unwrap());
    let proves = |who: &'static str| done(sso_as(who, "people", Attributes { mfa: true, ..stated(who) }));
    let strict = Profile { require_mfa: true, ..profile_of(ANA, &[BEN, CAT, "jwt/oidc.people/00udan"]) };
    let world = world_with_staff().and(with_mfa_claims()).and(done(sso("dan"))).and(done(put_profile(strict)));
    assert_eq!(warnings(&world).iter().filter(|warning| warning.contains("proved no second factor")).count(), 4);
    let world =
        world.and(proves("ana")).and(by("ana", request())).and(proves("ben")).and(proves("cat")).and(by("ben", approve()));
    assert_eq!(warnings(&world), Vec::<String>::new());
    let incident = world.state.areas().break_glass.incidents().next_back().unwrap();
    assert_eq!(world.state.eligible_approvers(incident, world.now), [principal(BEN), principal(CAT)]);
}

#[test]
fn a_profile_says_which_providers_it_cannot_do_without() {
    let world = ["uma", "val", "wes"]
        .into_iter()
        .fold(world_with_staff(), |world, who| world.and(done(create_user(who, &["basic"]))).and(done(no_owner(who))));
    let world = world.and(done(ldap("lea", &[], ""))).and(done(no_owner(LEA)));
    for (requester, approvers, needed) in [
        (ANA, &[BEN, CAT][..], &["oidc"][..]),
        (ANA, &["val", "wes"], &["oidc"]),
        ("uma", &[BEN, LEA], &["ldap", "oidc"]),
        ("uma", &[BEN, LEA, "val"], &[]),
        ("uma", &["val", "wes"], &[]),
    ] {
        let world = world.clone().and(done(put_profile(profile_of(requester, approvers))));
        let profile = world.state.areas().break_glass.profiles().next().unwrap();
        assert_eq!(world.state.break_glass_providers_needed(profile), needed, "{requester} {approvers:?}");
    }
}
