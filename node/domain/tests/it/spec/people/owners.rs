//! Logins of different sources are different people only by evidence, and nobody can produce that evidence alone.

use super::*;
use crate::spec::guard::promotions::{approve, plan};
use node_domain::areas::entities::AliasRef;
use node_domain::areas::offboarding::ItemKind;
use node_domain::migration::LEVEL_MIN;

const BEN: &str = "jwt/oidc.people/00uben";

/// The local user `ada` and the single sign-on `ana` are one person. `ben` and `cat` are her colleagues. Everyone administers.
fn team_at(level: u32) -> World {
    let mut world = company_at(level).and(added_in("staging", "app/db", 1));
    let everything = rule("read list promote approve identities", "*");
    world.establish_all([
        put_policy("basic", vec![everything]),
        create_user("ada", &["basic"]),
        sso("ana"),
        sso("ben"),
        sso("cat"),
    ]);
    world.and(logged_in("ada"))
}

fn team() -> World {
    team_at(NEWEST_LEVEL)
}

fn planned(world: &World, requester: &'static str) -> World {
    world.clone().and(by(requester, plan(&[("app/db", "app/db")])))
}

/// `None` if the approval counts.
fn refusal(planned: World, approver: &str) -> Option<String> {
    let id = planned.state.guard().promotions.plans().next().unwrap().id;
    planned.when(approver, approve(id)).answer.err().map(|rejection| rejection.to_string())
}

/// Those at the provider who can approve for this holder. The same must hold the other way round.
fn approvers_of(world: &World, holder: &'static str) -> Vec<&'static str> {
    let counts = |other: &&'static str| {
        let is_counted = refusal(planned(world, holder), other).is_none();
        assert_eq!(refusal(planned(world, other), holder).is_none(), is_counted, "{holder} and {other}");
        is_counted
    };
    ["ana", "ben", "cat"].into_iter().filter(counts).collect()
}

fn link(owner: &'static str, login: &str) -> Request {
    on_entity(owner, Action::Link(principal(login)))
}

fn unowned(world: &World) -> Vec<String> {
    world.state.unowned_logins().into_iter().map(|it| format!("{} at {}", it.login, it.providers.join(" "))).collect()
}

#[test]
fn a_user_without_an_owner_is_tied_to_every_login_of_a_provider() {
    assert_eq!(approvers_of(&team(), "ada"), [""; 0]);
    assert_eq!(unowned(&team()), ["ada at ldap oidc"]);
    let why = refusal(planned(&team(), "ada"), "ben").unwrap();
    for part in
        ["ada has no known owner at oidc", "`holdfast entity link THEIR_EMAIL ada`", "`holdfast user confirm ada --no-owner`"]
    {
        assert!(why.contains(part), "{why}");
    }
}

#[test]
fn a_link_by_the_owner_or_the_root_token_settles_it() {
    for caller in ["ana", "root"] {
        let world = team().and(by(caller, link(ANA, "ada")));
        assert_eq!(approvers_of(&world, "ada"), ["ben", "cat"]);
        assert_eq!(unowned(&world), [""; 0]);
    }
}

#[test]
fn nobody_names_someone_else_as_the_owner_alone() {
    for caller in ["ada", "ana", "cat"] {
        let world = team().and(by(caller, link(BEN, "ada"))).and(by(caller, link(BEN, "ada")));
        assert_eq!(approvers_of(&world, "ada"), [""; 0], "{caller}");
        assert_eq!(unowned(&world).len(), 1);
    }
}

#[test]
fn the_owner_accepts_a_link_without_any_permission() {
    let world = team().and(by("ada", link(ANA, "ada")));
    assert!(refusal(planned(&world, "ada"), "ben").unwrap().contains(&format!("`holdfast entity link {ANA} ada`")));
    let world = world.and(done(put_policy("basic", vec![rule("read list promote approve", "*")])));
    assert!(world.clone().when("ben", link(ANA, "ada")).rejection().is_denial());
    assert_eq!(approvers_of(&world.and(by("ana", link(ANA, "ada"))), "ada"), ["ben", "cat"]);
}

#[test]
fn the_author_of_a_provider_change_cannot_accept_in_a_colleagues_name() {
    let world = team().and(by("ada", oidc_role("people", "https://hers.example.org"))).and(done(sso("ben")));
    assert_eq!(unowned(&world.and(by("ben", link(BEN, "ada")))).len(), 1);
}

#[test]
fn an_owner_counts_only_while_the_logins_are_linked() {
    let unlink = on_entity(ANA, Action::Unlink(AliasRef::Principal(principal("ada"))));
    let world = team().and(by("ana", link(ANA, "ada"))).and(by("ana", unlink)).and(logged_in("ada"));
    assert_eq!(approvers_of(&world, "ada"), [""; 0]);
}

#[test]
fn a_confirmation_without_an_owner_is_no_evidence_against_its_witness() {
    let world = team().and(by("ana", no_owner("ada"))).and(by("ana", no_owner("ada")));
    assert_eq!(approvers_of(&world, "ada"), ["ben", "cat"]);
    assert_eq!(unowned(&world).len(), 1);
    let world = world.and(by("ben", no_owner("ada")));
    assert_eq!(approvers_of(&world, "ada"), ["ana", "ben", "cat"]);
    assert_eq!(unowned(&world), [""; 0]);
}

#[test]
fn her_other_logins_are_no_second_witness() {
    let world = team().and(done(ldap("lea", &[], ""))).and(by("ana", create_user("puppet", &["basic"]))).and(logged_in("puppet"));
    let world = ["ana", "lea", "puppet"].into_iter().fold(world, |world, witness| world.and(by(witness, no_owner("ada"))));
    for approver in ["ana", "lea", "puppet"] {
        assert!(refusal(planned(&world, "ada"), approver).is_some(), "{approver}");
    }
    world.clone().when("ada", no_owner("ada")).then_fails_with("another person must");
    world.when("ana", no_owner("puppet")).then_fails_with("created the login of puppet");
}

#[test]
fn an_independent_local_user_settles_it_without_the_provider() {
    let world = team().and(done(create_user("max", &["basic"]))).and(logged_in("max")).and(by("max", no_owner("ada")));
    assert_eq!(approvers_of(&world, "ada"), ["ana", "ben", "cat"]);
}

#[test]
fn a_confirmation_covers_neither_a_later_provider_nor_a_later_user_of_the_name() {
    let world = team().and(done(no_owner("ada")));
    let partner = role(
        "partner",
        "https://partner.example",
        IssuerKeys::Url("https://partner.example/keys".into()),
        Some((NONCE, OIDC_ONLY)),
        "basic",
    );
    assert_eq!(unowned(&world.clone().and(done(partner))), ["ada at partner"]);
    let world = world.and(done(identity(IdentityCommand::DeleteUser { name: called("ada") })));
    assert_eq!(unowned(&world.and(done(create_user("ada", &["basic"])))), ["ada at ldap oidc"]);
}

#[test]
fn deleting_her_user_does_not_free_its_request() {
    let world = planned(&team(), "ada").and(by("ana", identity(IdentityCommand::DeleteUser { name: called("ada") })));
    assert!(refusal(world, "ana").is_some());
}

#[test]
fn a_user_whom_an_unowned_login_created_is_tied_through_it() {
    let world = team().and(by("ada", create_user("dan", &["basic"]))).and(logged_in("dan")).and(done(no_owner("dan")));
    assert_eq!(approvers_of(&world, "dan"), [""; 0]);
    assert_eq!(approvers_of(&world.and(by("ana", link(ANA, "ada"))), "dan"), ["ben", "cat"]);
}

#[test]
fn a_pair_is_separated_only_by_someone_who_cannot_be_both() {
    let world = team().and(done(ldap("lea", &[], "")));
    for caller in ["ada", "ana", "lea"] {
        world.clone().when(caller, distinct("ada", ANA)).then_fails_with("another administrator must decide");
    }
    assert_eq!(approvers_of(&world.and(by("ana", distinct("ada", BEN))), "ada"), ["ben"]);
}

#[test]
fn the_same_holds_between_two_providers() {
    let world = team().and(done(no_owner("ada"))).and(done(ldap("lea", &[], "")));
    assert_eq!(approvers_of(&world, "lea"), [""; 0]);
    assert_eq!(unowned(&world), [format!("{LEA} at oidc")]);
    assert_eq!(approvers_of(&world.clone().and(by("lea", link(BEN, LEA))), "lea"), [""; 0]);
    assert_eq!(approvers_of(&world.clone().and(by("ana", link(ANA, LEA))), "lea"), ["ben", "cat"]);
    let world = world.and(done(ldap("lou", &[], ""))).and(by("lou", no_owner(LEA)));
    assert_eq!(approvers_of(&world, "lea"), ["ana", "ben", "cat"]);
}

#[test]
fn links_from_before_the_upgrade_stay_evidence() {
    let world = team_at(LEVEL_MIN).and(by("ben", link(ANA, "ada")));
    assert_eq!(approvers_of(&world, "ada"), ["ben", "cat"]);
    assert_eq!(approvers_of(&world.migrated(), "ada"), ["ben", "cat"]);
}

#[test]
fn the_offboarding_of_an_unowned_user_stays_open() {
    let open = |world: &World| world.state.items_of_kind(&world.state.leaver(&principal("ada")), ItemKind::Duplicate).len();
    assert_eq!(open(&team()), 1);
    assert_eq!(open(&team().and(done(no_owner("ada")))), 0);
}

#[test]
fn neither_a_new_provider_nor_the_upgrade_reopens_the_offboarding_of_a_user() {
    use crate::spec::{break_glass::disable, offboarding::end_access};
    let open = |world: World| world.state.items_of_kind(&world.state.leaver(&principal("ada")), ItemKind::Duplicate).len();
    let mut world = given([done(put_policy("basic", vec![])), done(create_user("ada", &["basic"])), done(disable("ada"))]);
    let ended = world.clone().when("root", end_access("ada")).decision.events;
    world.establish_all([end_access("ada"), oidc_role("people", PROVIDER)]);
    assert_eq!(open(world), 0);
    let world = team_at(LEVEL_MIN).and(done(disable("ada")));
    assert_eq!(open(world.clone().migrated()), 1);
    assert_eq!(open(world.recorded(ended).migrated()), 0);
}

#[test]
fn deleting_her_role_does_not_free_its_request() {
    let world = team().and(done(create_user("dev", &["basic"]))).and(logged_in("dev"));
    let world = planned(&world, "ana").and(done(identity(IdentityCommand::DeleteIssuer { name: called("oidc.people") })));
    let world = world.and(done(put_policy("basic", vec![rule("read list promote approve", "*")])));
    assert!(refusal(world, "dev").is_some_and(|why| why.contains("count as one person")));
}

#[test]
fn an_owner_stays_known_until_a_new_provider_is_confirmed() {
    let world = team().and(by("ana", link(ANA, "ada"))).and(by("ben", oidc_role("people", "https://other.example.org")));
    assert_eq!(unowned(&world), [""; 0]);
    assert_eq!(unowned(&world.and(done(oidc_role("people", "https://other.example.org")))), ["ada at ldap oidc"]);
}

#[test]
fn a_link_or_merge_does_not_admit_a_disabled_login() {
    let world = team().and(done(disable_entity(ANA))).and(done(on_entity("new", Action::PutEntity(EntitySettings::default()))));
    let old = world.state.areas().entities.entity_for(&principal(ANA)).unwrap().1.name.clone();
    for action in [Action::Link(principal(ANA)), Action::Merge(vec![old])] {
        world.clone().when("ben", on_entity("new", action)).then_fails_with("this would admit it again");
    }
}

#[test]
fn an_unowned_user_does_not_hide_the_people_at_a_provider_from_a_headcount() {
    let names = ["ada", ANA, BEN].map(principal);
    assert_eq!(team().state.different_people(names.iter().collect(), 3).0, [&names[1], &names[2]]);
}
