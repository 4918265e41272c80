//! Logins that probably belong to one person.

use super::*;
use node_domain::areas::offboarding::ItemKind;

fn reasons(world: &World) -> Vec<String> {
    world.state.duplicates().into_iter().map(|found| found.reason).collect()
}

/// Ana has an SSO login and a user. Ida manages identities.
fn with_two_logins() -> World {
    let world = company().and(done(put_policy("keepers", vec![rule("identities", "*")])));
    let world = world.and(done(create_user("ana", &["keepers"]))).and(done(create_user("ida", &["keepers"])));
    world.and(done(sso("ana"))).and(logged_in("ana")).and(logged_in("ida"))
}

#[test]
fn logins_with_the_same_address_or_name_are_likely_duplicates() {
    let named = |who, name: &str| sso_as(who, "people", Attributes { name: name.into(), username: name.into(), ..stated(who) });
    for (one, other, reason) in [
        (sso("ana"), create_user("ana@example.org", &["basic"]), "both have the email address ana@example.org"),
        (sso("ana"), ldap("a.k", &[], "ana@example.org"), "both have the email address ana@example.org"),
        (sso("ana"), create_user("ana", &["basic"]), "both have the name ana"),
        (named("x", "lea"), ldap("lea", &[], ""), "both have the name lea"),
        (create_user("dana", &["basic"]), create_user("Dana", &["basic"]), "both have the name dana"),
    ] {
        let found = reasons(&company().and(done(one)).and(done(other)));
        assert_eq!(found.iter().map(|found| found.to_lowercase()).collect::<Vec<_>>(), [reason]);
    }
}

#[test]
fn colleagues_and_namesakes_at_one_provider_are_no_duplicates() {
    let namesake = |who, email: &str| {
        done(sso_as(who, "people", Attributes { name: "Ana Example".into(), email: email.into(), ..stated(who) }))
    };
    let world = company().and(namesake("a", "ana@example.org")).and(namesake("b", "ana@partner.example"));
    let world = world.and(done(sso("ben"))).and(done(ldap("lea", &[], ""))).and(done(create_user("uma", &["basic"])));
    assert_eq!(reasons(&world), [""; 0]);
}

#[test]
fn linked_or_separated_logins_are_no_longer_duplicates() {
    assert_eq!(reasons(&with_two_logins()).len(), 1);
    assert!(reasons(&with_two_logins().and(done(on_entity(ANA, Action::Link(principal("ana")))))).is_empty());
    assert!(reasons(&with_two_logins().and(by("ida", distinct("ana", ANA)))).is_empty());
}

#[test]
fn changing_an_address_repeatedly_does_not_hide_a_duplicate() {
    let renamed = |world: World, number| world.and(done(sso_as("ana", "people", stated(&format!("other{number}")))));
    assert_eq!(reasons(&(0..12).fold(with_two_logins(), renamed)), ["both have the name ana"]);
}

#[test]
fn nobody_separates_their_own_logins() {
    let denial = with_two_logins().when("ana", distinct("ana", ANA)).rejection();
    assert!(denial.is_denial() && denial.to_string().contains("another administrator must decide"), "{denial}");
}

#[test]
fn only_likely_duplicates_can_be_separated() {
    with_two_logins().when("root", distinct("ida", ANA)).then_fails_with("count as different people already");
}

#[test]
fn a_separation_does_not_apply_to_a_later_user_of_the_same_name() {
    let world = with_two_logins().and(by("ida", distinct("ana", ANA)));
    let world = world.and(done(identity(IdentityCommand::DeleteUser { name: called("ana") })));
    assert_eq!(reasons(&world.and(done(create_user("ana", &["basic"])))).len(), 1);
}

#[test]
fn offboarding_lists_a_likely_duplicate_as_active_while_it_can_log_in() {
    let items = |world: &World| {
        let items = world.state.items_of_kind(&world.state.leaver(&principal("ana")), ItemKind::Duplicate);
        items.into_iter().map(|item| (item.id.name, item.is_active)).collect::<Vec<_>>()
    };
    assert_eq!(items(&with_two_logins()), [(ANA.to_owned(), true)]);
    assert_eq!(items(&with_two_logins().and(done(disable_entity(ANA)))), [(ANA.to_owned(), false)]);
}
