//! What is shown for people whose principal or entity name means nothing to their colleagues.

use super::*;

const SHOWN: &str = "ana@example.org (oidc)";

fn world() -> World {
    company().and(done(sso("ana")))
}

fn entity_of_ana(world: &World) -> String {
    world.state.areas().entities.entity_for(&principal(ANA)).unwrap().1.name.clone()
}

#[test]
fn a_text_names_people_but_keeps_its_commands() {
    let world = world();
    let entity = entity_of_ana(&world);
    for (text, shown) in [
        (format!("{ANA} sealed production"), format!("{SHOWN} sealed production")),
        (format!("it was ended by {ANA}: «done», said {ANA}."), format!("it was ended by {SHOWN}: «done», said {SHOWN}.")),
        (format!("run `holdfast offboard {ANA}` for {ANA}"), format!("run `holdfast offboard {ANA}` for {SHOWN}")),
        (format!("entity/{entity}"), format!("entity of {SHOWN}")),
        (entity.clone(), SHOWN.to_owned()),
    ] {
        assert_eq!(world.state.label_text(&text), shown);
    }
}

#[test]
fn a_text_without_such_a_name_is_unchanged() {
    let world = world();
    for text in
        ["", "`", "é.:", "ben read db/password", "entity/entity_00", &format!("{ANA}x"), &format!("{ANA}, who is {SHOWN}")]
    {
        assert_eq!(world.state.label_text(text), text);
    }
}

#[test]
fn a_denial_names_the_caller_and_keeps_its_fields() {
    let world = world().and(done(sso("ben")));
    for path in ["db/password", "jwt/oidc.people/00uben"] {
        let denial = world.clone().when("ana", read(path)).rejection();
        let shown = world.state.label_denial(denial.clone());
        assert_eq!(shown.to_string(), denial.to_string().replacen(ANA, SHOWN, 1));
        assert!(shown.to_string().starts_with(SHOWN), "{shown}");
        assert_eq!((shown.reason(), shown.code(), shown.kind()), (denial.reason(), denial.code(), denial.kind()));
    }
}

#[test]
fn the_records_about_a_person_are_those_of_their_logins_and_their_entity() {
    let world = world();
    let expected = [format!("entity/{}", entity_of_ana(&world)), ANA.to_owned()];
    assert_eq!(world.state.audit_subjects("Ana@example.org").unwrap(), expected.into());
    for subject in ["db/password", "basic", ANA, ""] {
        assert!(world.state.audit_subjects(subject).unwrap().is_empty(), "{subject}");
    }
}

#[test]
fn an_offboarding_names_the_owner_and_the_editor_of_an_object() {
    let schedule = || {
        let never = node_domain::rotation::When::Never;
        rotation::ask(rotation::put_schedule(rotation::schedule(rotation::of("db/password"), never)))
    };
    let facts = [
        done(put_policy("basic", vec![rule("read list create update metadata governance", "*")])),
        done(sso("ben")),
        done(sso("ana")),
        by("ben", schedule()),
        by("ana", schedule()),
    ];
    let state = facts.into_iter().fold(company(), World::and).state;
    let details: Vec<String> = state.inventory(&state.leaver(&principal(ANA))).into_iter().map(|item| item.detail).collect();
    let expected = "owned by ben@example.org (oidc), last changed by ana@example.org (oidc)";
    assert!(details.iter().any(|detail| detail.ends_with(expected)), "{details:?}");
}
