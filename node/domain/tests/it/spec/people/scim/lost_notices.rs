//! A notice takes effect, or raises an alert.

use super::*;
use node_domain::Rejection;

const REFUSED: &str = "scim.refused - scim/oidc done";

#[test]
fn a_deactivation_is_applied_although_the_rest_of_its_request_is_refused() {
    let long = "x".repeat(limits::SCIM_TEXT_BYTES_MAX + 1);
    let world = with_ana().and(done(create(2, "bob@example.org", "00ubob")));
    for request in [
        write(1, UserWrite::Update(inactive(&long, "00uana"))),
        write(1, UserWrite::Update(inactive("", ""))),
        write(1, UserWrite::Update(inactive("bob@example.org", "00ubob"))),
        write(3, UserWrite::Create(inactive("ana@example.org", "00uana"))),
        write(3, UserWrite::Update(inactive("another-name", "00uana"))),
    ] {
        let world = world.clone().when("okta", request).then_is_done();
        assert!(is_disabled(&world, ANA) && !is_disabled(&world, BOB));
    }
}

#[test]
fn the_names_in_an_invalid_deactivation_or_in_one_of_a_lost_user_are_matched() {
    for id in [1, 9] {
        let world = with_ana().when("okta", write(id, UserWrite::Update(inactive("a\n", "00ubob")))).then_is_done();
        assert!(is_disabled(&world, BOB));
        assert_eq!(world.state.areas().scim.count("oidc"), 1);
    }
}

#[test]
fn a_refused_notice_of_the_provider_raises_an_alert() {
    let unreadable = || -> Request {
        Box::new(|_| Command::Malformed {
            operation: Operation::ScimNotice,
            environment: String::new(),
            subject: "scim/oidc".into(),
            rejection: Rejection::invalid("the body is not valid JSON"),
        })
    };
    for request in [unreadable(), set_active(9, false), write(9, UserWrite::Delete)] {
        let refused = with_ana().when("okta", request);
        assert!(refused.lines().contains(&REFUSED.to_owned()), "{:?}", refused.lines());
        assert!(alerts(&refused.world).contains(&"offboarding critical scim/oidc refused notice ×1".to_owned()));
    }
    for (caller, request) in [("nobody", set_active(9, false)), ("bob", set_active(9, false)), ("bob", unreadable())] {
        assert!(!with_ana().when(caller, request).lines().contains(&REFUSED.to_owned()), "{caller}");
    }
}

#[test]
fn a_revoked_or_replaced_token_raises_an_alert_until_the_provider_has_used_the_new_one() {
    let look_up = || scim(ScimCommand::Read { mount: "oidc".into() });
    for loss in [revoke_token_of_provider(), enable("oidc", "next")] {
        let world = with_ana().and(done(loss)).when("okta", look_up()).world;
        assert!(alerts(&world).contains(&"offboarding critical scim/oidc invalid token ×1".to_owned()), "{:?}", alerts(&world));
    }
    let world = with_ana().and(done(enable("oidc", "next"))).when("next", set_active(1, true)).then_is_done();
    assert!(!world.when("okta", look_up()).lines().contains(&REFUSED.to_owned()));
}

#[test]
fn a_notice_that_matches_nobody_raises_an_alert_while_a_login_could_be_the_leavers() {
    let mut covered = with_ana();
    covered.establish_all([create(2, "bob@example.org", "00ubob"), create(3, "cy@example.org", "00ucy")]);
    let with_local_user = covered.clone().and(done(create_user("local", &["basic"])));
    for world in [with_local_user, covered.when("nobody", sso("di")).then_is_done()] {
        let notice = world.when("okta", set_active(3, false));
        assert!(notice.lines().contains(&"scim.unmatched - scim/oidc done".to_owned()), "{:?}", notice.lines());
        assert!(alerts(&notice.world).contains(&"offboarding warning scim/oidc cy@example.org ×1".to_owned()));
    }
}

#[test]
fn the_previous_release_gets_the_alert_without_the_record() {
    let world = company_at(NEWEST_LEVEL - 1).and(done(enable("oidc", "okta")));
    let refused = world.when("okta", set_active(9, false));
    assert!(!refused.lines().contains(&REFUSED.to_owned()));
    assert!(alerts(&refused.world).contains(&"offboarding critical scim/oidc refused notice ×1".to_owned()));
}
