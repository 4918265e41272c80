//! A provider reuses one user for several accounts.

use super::*;

const NEW: &str = "jwt/oidc.people/00unew";

#[test]
fn a_person_who_returns_with_a_new_account_under_the_old_external_id_loses_both() {
    let world = with_ana().and(done(set_active(1, false))).and(done(set_active(1, true)));
    let world = world.when("nobody", sso_as("new", "people", stated("ana"))).by(NEW).world;
    let world = world.when("okta", set_active(1, false)).then_is_done();
    assert!(is_disabled(&world, ANA) && is_disabled(&world, NEW));
    // Nothing says which account returns next.
    let world = world.when("okta", set_active(1, true)).then_is_done();
    assert!(is_disabled(&world, ANA) && is_disabled(&world, NEW));
}

#[test]
fn a_new_external_id_never_admits_the_former_holder() {
    let take_over = || named("ana@example.org", "00ucolleague");
    let activate = || vec![AttributeChange::Active(Some(true))];
    // The external id is her subject, or one that no login has.
    for external_id in ["00uana", "7"] {
        for requests in [vec![[take_over(), activate()].concat()], vec![take_over(), activate()]] {
            let mut world = provided_as("ana@example.org", external_id).and(done(set_active(1, false)));
            world.establish_all(requests.into_iter().map(|changes| write(1, UserWrite::Update(changes))));
            assert!(is_disabled(&world, ANA), "{external_id}");
        }
    }
}

#[test]
fn a_former_holder_who_never_logged_in_stays_refused() {
    let world = provided_as("cy@example.org", "00ucy").and(done(set_active(1, false)));
    let world = world.and(done(write(1, UserWrite::Update(named("cy@example.org", "00unew"))))).and(done(set_active(1, true)));
    assert!(world.clone().when("nobody", sso("cy")).answer.is_err());
    world.when("nobody", sso_as("new", "people", stated("cy"))).by(NEW);
}

#[test]
fn a_deactivation_ends_a_former_external_id_however_many_names_came_after_it() {
    let mut world = with_ana().without_invariant_checks();
    let renames = (0..limits::SCIM_FORMER_NAMES_MAX).map(|index| named(&format!("name{index}"), &format!("id{index}")));
    world.establish_all(renames.chain([named("bob@example.org", "00ubob")]).map(|names| write(1, UserWrite::Update(names))));
    // Her address now belongs to someone else, but her subject does not.
    let world = world.and(done(create(2, "ana@example.org", "00unamesake"))).and(done(set_active(1, false)));
    assert!(is_disabled(&world, ANA) && is_disabled(&world, BOB));
    let world = world.and(done(set_active(1, true)));
    assert!(is_disabled(&world, ANA) && !is_disabled(&world, BOB));
}

#[test]
fn creating_an_inactive_user_again_is_a_return() {
    for name in ["ana@example.org", "ana.married@example.org"] {
        let world = with_ana().and(done(set_active(1, false))).when("okta", create(2, name, "00uana")).then_is_done();
        assert!(!is_disabled(&world, ANA), "{name}");
        assert_eq!(world.state.areas().scim.count("oidc"), 1);
    }
}
