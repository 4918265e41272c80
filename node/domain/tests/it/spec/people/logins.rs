//! A login through an identity provider is linked to its person in the decision that records the login.

use super::*;
use node_domain::Event;
use node_domain::areas::AreaEvent;
use node_domain::areas::people::PeopleEvent;
use node_domain::policy::{Conditions, Rule};
use node_domain::review::{AccessReview, RequestGroup};

const EVE: &str = "jwt/oidc.people/00ueve";
const NOT_ACCEPTED: &str = "the identity provider's token was not accepted";

fn operations(events: &[Event]) -> Vec<&'static str> {
    events.iter().map(|event| event.operation().word()).collect()
}

fn cause(events: &[Event]) -> Option<&str> {
    events.iter().find_map(|event| match event {
        Event::Area(AreaEvent::People(PeopleEvent::LoginRefused { cause, .. })) => Some(cause.as_str()),
        _ => None,
    })
}

fn with_second_role(world: World) -> World {
    world.and(setting("roles-elsewhere/oidc/other", &[("named_by", "sub")])).and(done(oidc_role("other", PROVIDER)))
}

#[test]
fn the_first_login_records_the_entity_the_groups_and_the_profile_and_the_next_one_nothing() {
    let in_ops = || sso_as("ana", "people", Attributes { groups: Some(vec!["ops".into()]), ..stated("ana") });
    let first = company().and(done(external_group("ops", "db"))).when("nobody", in_ops());
    assert!(operations(&first.decision.events).ends_with(&["entity.met", "group.sync", "person.update"]));
    let again = first.when("ana", read("db/password")).then_is_done().when("nobody", in_ops());
    assert_eq!(operations(&again.decision.events), ["login.jwt", "token.create"]);
    assert_eq!(again.world.state.display_name(ANA).unwrap(), "ana@example.org (oidc)");
}

#[test]
fn a_login_without_groups_leaves_the_last_group() {
    let in_ops = sso_as("ana", "people", Attributes { groups: Some(vec!["ops".into()]), ..stated("ana") });
    let mut world = company().and(done(external_group("ops", "db"))).and(done(in_ops));
    world.use_token("earlier", world.credential("ana"));
    assert!(world.and(done(sso("ana"))).when("earlier", read("db/password")).rejection().is_denial());
}

#[test]
fn a_missing_groups_claim_is_trusted_beside_a_denying_group_only_after_it_has_arrived_once() {
    let may_omit = |world: &World| world.state.may_omit_groups(world.state.identity().issuer(&called("oidc.people")).unwrap());
    let world = company().and(done(external_group("ops", "db")));
    assert!(may_omit(&world));
    let no_db = put_policy("no-db", vec![Rule { deny: true, ..rule("read", "db/*") }]);
    let world = world.and(done(no_db)).and(done(external_group("temps", "no-db")));
    assert!(!may_omit(&world));
    assert!(may_omit(&world.and(done(sso_as("ben", "people", Attributes { groups: Some(Vec::new()), ..stated("ben") })))));
}

#[test]
fn a_subject_is_one_person_by_every_role_of_its_mount() {
    let world = with_second_role(company()).and(done(sso("ana"))).and(done(sso_as("ana", "other", stated("ana"))));
    assert_eq!(entity_id(&world, ANA).unwrap(), entity_id(&world, "jwt/oidc.other/00uana").unwrap());
    let again = world.when("nobody", sso_as("ana", "other", stated("ana")));
    assert_eq!(operations(&again.decision.events), ["login.jwt", "token.create"], "the alias is not renamed");
}

#[test]
fn a_disabled_person_is_refused_by_every_role_and_the_refusal_changes_nothing() {
    let world = with_second_role(company()).and(done(sso("ana"))).and(done(disable_entity(ANA)));
    for role in ["people", "other"] {
        let asked = world.clone().when("nobody", sso_as("ana", role, Attributes { name: "New Name".into(), ..stated("ana") }));
        assert!(cause(&asked.decision.events).unwrap().ends_with("is disabled"), "{role}");
        assert!(asked.decision.events.iter().all(|event| !event.is_change()), "{role}");
        asked.then_fails_with(NOT_ACCEPTED);
    }
}

#[test]
fn the_audit_log_has_the_cause_of_a_refusal_and_the_client_does_not() {
    let asked = company().when("nobody", refused_by_node("the token has\u{1b}[2J expired"));
    assert_eq!(cause(&asked.decision.events), Some("the token has[2J expired"));
    assert_eq!(asked.rejection().to_string(), NOT_ACCEPTED);
}

#[test]
fn a_reused_address_gets_nothing_of_its_first_owner_until_someone_links_them() {
    let world = company().and(done(sso("ana"))).and(done(sso_as("eve", "people", stated("ana"))));
    assert_ne!(entity_id(&world, ANA).unwrap(), entity_id(&world, EVE).unwrap());
    assert_eq!(world.state.duplicates().len(), 1);
    let world = world.and(done(on_entity(ANA, Action::Link(principal(EVE))))).and(done(sso_as("eve", "people", stated("ana"))));
    assert_eq!(entity_id(&world, ANA).unwrap(), entity_id(&world, EVE).unwrap());
}

#[test]
fn after_a_move_to_another_provider_an_address_joins_two_subjects_only_if_both_have_verified_it() {
    for first in [Some(true), None, Some(false)] {
        for second in [Some(true), None, Some(false)] {
            let login = |who, email_verified| done(sso_as(who, "people", Attributes { email_verified, ..stated("ana") }));
            let world = company().and(login("ana", first)).and(done(oidc_role("people", "https://new.example.org")));
            let world = world.and(login("eve", second));
            let is_joined = entity_id(&world, ANA).unwrap() == entity_id(&world, EVE).unwrap();
            assert_eq!(is_joined, first == Some(true) && second == Some(true), "{first:?} {second:?}");
        }
    }
}

#[test]
fn a_disabled_person_does_not_return_through_another_provider_and_a_namesake_can_be_admitted() {
    let world = company().and(done(ldap("lea", &[], "ana@example.org"))).and(done(disable_entity(LEA)));
    let asked = world.and(done(sso("ben"))).when("nobody", sso("ana"));
    assert!(cause(&asked.decision.events).unwrap().contains(&format!("holdfast entity link NAME {ANA}")));
    let world = asked.then_fails_with(NOT_ACCEPTED).and(done(on_entity("new-ana", Action::PutEntity(EntitySettings::default()))));
    let world = world.and(done(on_entity("new-ana", Action::Link(principal(ANA))))).and(done(sso("ana")));
    assert_eq!(world.state.duplicates().len(), 1, "one of the two can log in");
}

#[test]
fn an_unverified_address_does_not_get_around_a_disabled_entity() {
    let world = company().and(done(sso("ana"))).and(done(disable_entity(ANA)));
    world
        .when("nobody", sso_as("eve", "people", Attributes { email_verified: None, ..stated("ana") }))
        .then_fails_with(NOT_ACCEPTED);
}

#[test]
fn a_second_factor_applies_only_if_the_role_has_mfa_claims_and_the_login_matches_them() {
    let with_mfa = Rule { conditions: Conditions { mfa: true, ..Conditions::default() }, ..rule("read", "db/*") };
    for (has_claims, mfa) in [(true, true), (true, false), (false, true)] {
        let world = company().and(done(put_policy("basic", vec![with_mfa.clone()])));
        let world = if has_claims { world.and(with_mfa_claims()) } else { world };
        let world = world.and(done(sso_as("ana", "people", Attributes { mfa, ..stated("ana") })));
        let asked = world.when("ana", read("db/password"));
        if has_claims && mfa {
            asked.then_is_done();
        } else {
            assert!(asked.rejection().is_denial(), "{has_claims} {mfa}");
        }
    }
}

#[test]
fn a_profile_keeps_its_names_through_a_login_without_them_and_has_no_hidden_characters() {
    let named = Attributes { name: "Ana\u{202e}\n Example".into(), ..stated("ana") };
    let world = with_second_role(company()).and(done(sso_as("ana", "other", named)));
    let world = world.and(done(sso_as("ana", "other", Attributes::default())));
    let profile = world.state.areas().people.profile(&principal("jwt/oidc.other/00uana")).unwrap();
    assert_eq!(profile.attributes, Attributes { name: "Ana Example".into(), ..stated("ana") });
}

#[test]
fn an_ldap_user_is_taken_to_have_the_groups_of_their_last_login() {
    let policies = |world: &World| world.state.next_grants(&principal(LEA)).unwrap().policies;
    let world = company().and(done(ldap("lea", &["ops", "dba"], "")));
    assert_eq!(policies(&world), [policy("basic"), policy("db")]);
    assert!(
        !world.state.has_unknown_groups(&principal(LEA)) && world.state.has_unknown_groups(&principal("jwt/ldap.people/max"))
    );
    assert_eq!(policies(&world.and(done(ldap("lea", &[], "")))), [policy("basic")]);
}

#[test]
fn a_review_counts_what_an_ldap_user_has_used_while_they_are_logged_out() {
    let world = company().and(done(ldap("lea", &["ops"], ""))).and(done(revoke("lea")));
    // Max last logged in before groups were recorded.
    for actor in [LEA, "jwt/ldap.people/max"] {
        let mut review = AccessReview::new(&world.state);
        let operation = Operation::SecretRead;
        review.record(&RequestGroup {
            actor,
            operation,
            environment: super::super::world::HOME,
            subject: "db/password",
            secret: 1,
            version: 1,
            count: 1,
        });
        let db = world.state.policy(&policy("db")).unwrap().for_display();
        assert_ne!(review.proposal(db), Some(Vec::new()), "{actor}");
    }
}

#[test]
fn deleting_a_disabled_entity_is_remembered_until_the_person_is_enabled() {
    let readmitted = |world: &World| Vec::from_iter(world.state.areas().offboarding.readmitted().map(ToString::to_string));
    let delete = || done(on_entity(ANA, Action::DeleteEntity));
    let world = company().and(done(sso("ana"))).and(delete());
    assert!(readmitted(&world).is_empty());
    let world = world.and(done(sso("ana"))).and(done(disable_entity(ANA))).and(delete()).and(done(sso("ana")));
    assert_eq!(readmitted(&world), [ANA]);
    let world = world.and(done(disable_entity(ANA))).and(done(on_entity(ANA, Action::PutEntity(EntitySettings::default()))));
    assert!(readmitted(&world).is_empty());
}
