//! Finding a person by a name.

use super::*;
use node_domain::Rejection;
use node_domain::state::NameMatch;

fn found(world: &World, name: &str) -> (Vec<String>, NameMatch) {
    let found = world.state.person_named(name).unwrap();
    (found.principals.iter().map(ToString::to_string).collect(), found.matched)
}

fn with_ana() -> World {
    let ana = Attributes { name: "Ana Example".into(), username: "aexample".into(), ..stated("ana") };
    company().and(done(sso_as("ana", "people", ana))).and(done(ldap("lea", &[], "lea.k@example.org")))
}

#[test]
fn a_person_is_found_by_each_of_their_names() {
    let world = with_ana();
    for (name, login, matched) in [
        (ANA, ANA, NameMatch::Principal),
        (" Ana@Example.org ", ANA, NameMatch::Name),
        ("ana@example.org (oidc)", ANA, NameMatch::Name),
        ("aexample", ANA, NameMatch::SelfAsserted),
        ("ana example", ANA, NameMatch::SelfAsserted),
        ("lea", LEA, NameMatch::Name),
        ("lea.k@example.org", LEA, NameMatch::Name),
        ("jwt/oidc.people/typo", "jwt/oidc.people/typo", NameMatch::Unseen),
    ] {
        assert_eq!(found(&world, name), (vec![login.to_owned()], matched), "{name}");
    }
}

#[test]
fn an_unknown_name_is_an_error() {
    for name in ["anna@example.org", "", "jwt/gone/ana", "machine/ci", &"a".repeat(100_000)] {
        assert!(matches!(with_ana().state.person_named(name), Err(Rejection::NotFound { .. })), "{name:.20}");
    }
}

#[test]
fn an_ambiguous_name_is_an_error_that_lists_the_candidates_until_they_are_linked() {
    let world = with_ana().and(done(ldap("ana", &[], "ana@example.org")));
    let error = world.state.person_named("ana@example.org").unwrap_err().to_string();
    assert!(error.contains("ambiguous") && error.contains(ANA) && error.contains("jwt/ldap.people/ana"), "{error}");
    let world = world.and(done(on_entity(ANA, Action::Link(principal("jwt/ldap.people/ana")))));
    assert_eq!(found(&world, "ana@example.org").0, ["jwt/ldap.people/ana", ANA]);
    assert_eq!(found(&world, ANA).0, [ANA], "a principal selects one login");
}

#[test]
fn a_token_in_a_persons_name_does_not_hide_them() {
    let world = with_ana().and(done(create_token("ana@example.org", &["basic"])));
    assert_eq!(found(&world, "ana@example.org").0, ["ana@example.org", ANA]);
}

#[test]
fn an_entity_with_a_persons_name_does_not_hide_them() {
    let world = with_ana().and(done(on_entity("ana@example.org", Action::PutEntity(EntitySettings::default()))));
    assert_eq!(found(&world, "ana@example.org").0, [ANA]);
    let world = world.and(done(on_entity("ana@example.org", Action::Link(principal(LEA)))));
    assert!(world.state.person_named("ana@example.org").unwrap_err().to_string().contains("ambiguous"));
}

#[test]
fn a_former_address_finds_its_owner_and_is_ambiguous_once_it_is_reused() {
    let world = with_ana().and(done(sso_as("ana", "people", stated("ana.new"))));
    assert_eq!(found(&world, "ana@example.org"), (vec![ANA.to_owned()], NameMatch::SelfAsserted));
    let world = world.and(done(sso_as("eve", "people", stated("ana"))));
    assert!(world.state.person_named("ana@example.org").unwrap_err().to_string().contains("ambiguous"));
}

#[test]
fn a_self_asserted_name_cannot_be_used_to_grant_permissions() {
    let unverified = Attributes { email_verified: Some(false), ..stated("ben") };
    let world = with_ana().and(done(sso_as("eve", "people", unverified)));
    for name in ["ben@example.org", "aexample", "Ana Example"] {
        assert!(world.state.person_to_trust(name).unwrap_err().to_string().contains("can choose"), "{name}");
    }
    assert!(world.state.person_to_trust("ana@example.org").is_ok());
    assert_eq!(world.state.display_name("jwt/oidc.people/00ueve").unwrap(), "ben@example.org (oidc, unverified)");
}

#[test]
fn a_person_keeps_their_name_after_their_entity_and_role_are_deleted() {
    let world = with_ana().and(done(on_entity(ANA, Action::DeleteEntity)));
    let world = world.and(done(identity(IdentityCommand::DeleteIssuer { name: called("oidc.people") })));
    assert_eq!(found(&world, "ana@example.org").0, [ANA]);
    assert_eq!(world.state.display_name(ANA).unwrap(), "ana@example.org (oidc)");
}
