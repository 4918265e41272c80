//! Logins that probably belong to one person.

use super::*;
use node_domain::areas::offboarding::ItemKind;

fn reasons(world: &World) -> Vec<String> {
    world.state.duplicates().into_iter().map(|found| found.reason).collect()
}

/// Ana and Lea have the same address at two providers. Ida manages identities, and so does everyone at the providers.
fn with_two_logins() -> World {
    let world = company().and(done(put_policy("basic", vec![rule("identities", "*")]))).and(done(create_user("ida", &["basic"])));
    let world = world.and(done(no_owner("ida"))).and(logged_in("ida"));
    world.and(done(sso("ana"))).and(done(ldap("lea", &[], "Ana@example.org")))
}

#[test]
fn logins_with_the_same_stated_address_are_likely_duplicates() {
    assert_eq!(reasons(&with_two_logins()), ["both have the email address Ana@example.org"]);
}

#[test]
fn nothing_is_guessed_from_names() {
    let named = |who, name: &str| sso_as(who, "people", Attributes { name: name.into(), username: name.into(), ..stated(who) });
    let unverified = sso_as("x", "people", Attributes { email_verified: Some(false), ..stated("ana") });
    for (one, other) in [
        (sso("ana"), create_user("ana", &["basic"])),
        (sso("ana"), unverified),
        (named("x", "lea"), ldap("lea", &[], "")),
        (create_user("dana", &["basic"]), create_user("Dana", &["basic"])),
    ] {
        assert_eq!(reasons(&company().and(done(one)).and(done(other))), [""; 0]);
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
    assert!(reasons(&with_two_logins().and(done(on_entity(ANA, Action::Link(principal(LEA)))))).is_empty());
    assert!(reasons(&with_two_logins().and(by("ida", distinct(LEA, ANA)))).is_empty());
}

#[test]
fn nobody_separates_their_own_logins() {
    let denial = with_two_logins().when("ana", distinct(LEA, ANA)).rejection();
    assert!(denial.is_denial() && denial.to_string().contains("another administrator must decide"), "{denial}");
}

#[test]
fn logins_that_are_told_apart_already_cannot_be_separated() {
    with_two_logins().when("root", distinct("ida", ANA)).then_fails_with("count as different people already");
}

#[test]
fn offboarding_lists_a_likely_duplicate_as_active_while_it_can_log_in() {
    let items = |world: &World| {
        let items = world.state.items_of_kind(&world.state.leaver(&principal(ANA)), ItemKind::Duplicate);
        items.into_iter().filter(|item| item.id.name == LEA).map(|item| item.is_active).collect::<Vec<_>>()
    };
    assert_eq!(items(&with_two_logins()), [true]);
    assert_eq!(items(&with_two_logins().and(done(disable_entity(LEA)))), [false]);
}
