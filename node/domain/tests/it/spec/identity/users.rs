//! Users: passwords, second factors, grants and lockout.

use super::*;
use node_domain::identity::{IdentityEvent, LoginFailure, PasswordChange};
use node_domain::token::Login;
use node_domain::{Event, Rejection};

fn login_failure(outcome: &Asked) -> Option<LoginFailure> {
    outcome.decision.events.iter().find_map(|event| match event {
        Event::Identity(IdentityEvent::LoginFailed { cause, .. }) => Some(*cause),
        _ => None,
    })
}

#[track_caller]
fn assert_login_fails(outcome: Asked, expected: LoginFailure) -> World {
    assert_eq!(outcome.rejection().to_string(), NOT_LOGGED_IN, "the message does not depend on the cause");
    assert_eq!((login_failure(&outcome), outcome.decision.actor.as_ref()), (Some(expected), None));
    outcome.world
}

fn with_second_factor() -> World {
    given(user_ana()).and(done(enrol("ana"))).and(done(confirm("ana", 0))).and(later_ms(60_000))
}

#[test]
fn a_login_creates_a_token_with_the_grants_of_the_user() {
    let outcome = given(user_ana()).and(added("a", 1)).when("nobody", password_login("ana"));
    let outcome = outcome.then_records(["login.password - ana done", "token.create - ana done"]).by("ana");
    let accessor = outcome.world.accessor("ana");
    assert_eq!(outcome.decision.accessor, Some(accessor), "the record names the token that was created");
    let token = outcome.world.state.token_by_accessor(&accessor).unwrap().clone();
    assert_eq!((token.login, token.mfa, token.terms.parent, token.terms.renewal_ms), (Login::Password, false, None, 60_000));
    assert_eq!(token.expires, Some(outcome.decision.stamp.plus_ms(60_000)));
    assert_eq!(token.terms.expires_latest, Some(outcome.decision.stamp.plus_ms(180_000)));
    outcome.when("ana", read("a")).then_reads(["a v1"]).by("ana");
}

#[test]
fn an_unknown_user_and_a_wrong_password_get_the_same_error() {
    let world = assert_login_fails(given(user_ana()).when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    assert_login_fails(world.when("nobody", with_wrong_password("bob")), LoginFailure::Unknown);
}

#[test]
fn five_failures_lock_a_user_until_the_lockout_expires() {
    let mut world = given(user_ana());
    for _ in 0..5 {
        world = assert_login_fails(world.when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    }
    world = assert_login_fails(world.when("nobody", password_login("ana")), LoginFailure::Locked);
    world = assert_login_fails(
        world.and(later_ms(limits::LOCKOUT_MS - 60_000)).when("nobody", password_login("ana")),
        LoginFailure::Locked,
    );
    world.and(later_ms(60_000)).when("nobody", password_login("ana")).by("ana");
}

#[test]
fn failures_far_apart_and_failures_before_a_success_do_not_lock() {
    let mut world = given(user_ana());
    for _ in 0..20 {
        world = world.and(later_ms(4 * 60_000));
        world = assert_login_fails(world.when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    }
    world = world.and(later_ms(16 * 60_000));
    for _ in 0..4 {
        world = assert_login_fails(world.when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    }
    world = world.when("nobody", password_login("ana")).then_is_done();
    for _ in 0..4 {
        world = assert_login_fails(world.when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    }
    world.when("nobody", password_login("ana")).by("ana");
}

#[test]
fn a_caller_with_permission_can_unlock_a_user() {
    let mut world = given(user_ana());
    for _ in 0..5 {
        world = assert_login_fails(world.when("nobody", with_wrong_password("ana")), LoginFailure::Secret);
    }
    let unlock = || identity_request(IdentityCommand::UnlockUser { name: identity_name("ana") });
    let outcome = world.and(granted("bob", "read", "*")).when("bob", unlock());
    assert!(outcome.rejection().is_denial());
    outcome.when("root", unlock()).then_records(["user.unlock - ana done"]).when("nobody", password_login("ana")).by("ana");
}

#[test]
fn a_disabled_or_deleted_user_has_no_tokens_and_gets_none() {
    for command in
        [IdentityCommand::DisableUser { name: identity_name("ana") }, IdentityCommand::DeleteUser { name: identity_name("ana") }]
    {
        let world = given(user_ana()).when("nobody", password_login("ana")).then_is_done();
        let world = world.when("root", identity_request(command.clone())).then_is_done();
        let world = world.when("ana", lookup_self()).then_is_not_authenticated().world;
        let expected =
            if matches!(command, IdentityCommand::DeleteUser { .. }) { LoginFailure::Unknown } else { LoginFailure::Disabled };
        assert_login_fails(world.when("nobody", password_login("ana")), expected);
    }
}

#[test]
fn a_second_factor_is_enabled_once_its_first_code_is_confirmed() {
    let world = given(user_ana()).and(done(enrol("ana")));
    let world = world.when("nobody", password_login("ana")).then_is_done();
    let outcome = world.when("root", confirm("ana", 2)).then_refuses("the code is wrong or has expired: try the next one");
    let world = outcome.when("root", confirm("ana", 0)).then_records(["user.totp-confirm - ana done"]).then_is_done();
    let world = assert_login_fails(world.when("nobody", password_login("ana")), LoginFailure::NoCode);
    let world = world.and(later_ms(60_000)).when("nobody", totp_login("ana", 0)).then_is_done();
    assert!(world.state.token_by_accessor(&world.accessor("ana")).unwrap().mfa);
}

#[test]
fn a_used_or_older_totp_code_is_refused() {
    let world = with_second_factor().when("nobody", totp_login("ana", 0)).then_is_done();
    let world = assert_login_fails(world.when("nobody", totp_login("ana", 0)), LoginFailure::Code);
    assert_login_fails(world.when("nobody", totp_login("ana", -1)), LoginFailure::Code);
}

#[test]
fn a_totp_code_may_be_one_step_off_the_leaders_clock() {
    for offset in [-1, 0, 1] {
        with_second_factor().when("nobody", totp_login("ana", offset)).by("ana");
    }
    for offset in [-2, 2, 120] {
        assert_login_fails(with_second_factor().when("nobody", totp_login("ana", offset)), LoginFailure::Code);
    }
}

#[test]
fn a_recovery_code_logs_in_once() {
    let recovery = |code: u8| logs_in("ana", true, move |_| SecondFactor::Recovery([code; 32]));
    let world = with_second_factor().when("nobody", recovery(3)).then_is_done();
    let world = assert_login_fails(world.when("nobody", recovery(3)), LoginFailure::Code);
    let world = assert_login_fails(world.when("nobody", recovery(99)), LoginFailure::Code);
    world.when("nobody", recovery(4)).by("ana");
}

#[test]
fn a_user_who_requires_a_second_factor_cannot_log_in_without_one() {
    let spec = UserSpec {
        name: identity_name("bob"),
        password: password_hash(1),
        grants: login_grants(&["readers"]),
        requires_totp: true,
    };
    let world = given(user_ana()).and(done(identity_request(IdentityCommand::CreateUser(spec))));
    let world = assert_login_fails(world.when("nobody", password_login("bob")), LoginFailure::NoCode);
    let world = world.and(done(enrol("bob"))).and(done(confirm("bob", 0))).and(later_ms(60_000));
    world.when("nobody", totp_login("bob", 0)).by("bob");
}

fn require_totp(required: bool) -> Request {
    identity_request(IdentityCommand::RequireTotp { name: identity_name("ana"), required })
}

#[test]
fn a_user_of_whom_a_second_factor_is_required_later_can_enrol_in_their_session_but_not_log_in_before() {
    let world = given(user_ana()).when("nobody", password_login("ana")).then_is_done();
    let world = world.when("root", require_totp(true)).then_records(["user.require-totp - ana done"]).then_is_done();
    assert_login_fails(world.clone().when("nobody", password_login("ana")), LoginFailure::NoCode);
    let world = world.when("ana", enrol("ana")).when("ana", confirm("ana", 0)).then_is_done().and(later_ms(60_000));
    world.when("nobody", totp_login("ana", 0)).by("ana");
}

#[test]
fn a_password_alone_cannot_enrol_the_second_factor_that_a_policy_requires() {
    let mut strict = rule("read", "*");
    strict.conditions.mfa = true;
    for grants in [login_grants(&["strict"]), Grants { roles: vec![role("on-call")], ..login_grants(&[]) }] {
        let mut world = given([]);
        world.establish_all([
            put_policy("strict", vec![strict.clone()]),
            put_role("on-call", &["strict"]),
            create_user("ana", grants),
        ]);
        let outcome = world.when("nobody", password_login("ana")).when("ana", enrol("ana"));
        let world = outcome.then_fails_with("the policy strict requires a second factor").and(done(require_totp(true)));
        world.when("ana", enrol("ana")).when("ana", confirm("ana", 0)).then_is_done();
    }
}

#[test]
fn lifting_the_requirement_needs_the_users_policies_and_is_a_reset() {
    let world = given(user_ana()).and(granted("eve", "identities", "*"));
    let world = world.when("eve", require_totp(true)).then_is_done();
    assert!(world.state.areas().credentials.history(&principal("ana")).is_none());
    let outcome = world.when("eve", require_totp(false));
    assert!(outcome.rejection().is_denial());
    let world = outcome.when("root", require_totp(false)).then_is_done();
    assert_eq!(
        world.state.areas().credentials.history(&principal("ana")).unwrap().reset_by,
        [principal("root"), principal("holdfast")]
    );
    world.when("nobody", password_login("ana")).by("ana");
}

#[test]
fn users_cannot_lift_their_own_requirement() {
    let world = given(user_ana()).when("nobody", password_login("ana")).then_is_done();
    assert!(world.and(done(require_totp(true))).when("ana", require_totp(false)).rejection().is_denial());
}

#[test]
fn a_password_verified_against_a_stale_credential_is_a_conflict_and_not_a_failed_login() {
    let stale: Request = Box::new(|_| {
        let user = identity_name("ana");
        let factor = SecondFactor::None;
        let login = PasswordLogin { user, credential: 0, password_fits: false, factor, token: [8; 32] };
        Command::Login(Box::new(LoginCommand::Password(login)))
    });
    let outcome = given(user_ana()).when("nobody", stale);
    assert!(matches!(outcome.rejection(), Rejection::Conflict { .. }));
    assert_eq!(outcome.decision.events.len(), 1);
}

#[test]
fn users_change_their_own_password_by_proving_the_current_one() {
    let change = |proven: bool| -> Request {
        Box::new(move |world| {
            let credential = world.state.identity().user(&identity_name("ana")).unwrap().credential;
            let proven = proven.then_some(credential);
            let change = PasswordChange { name: identity_name("ana"), password: password_hash(2), proven };
            Command::Identity(Box::new(IdentityCommand::SetPassword(change)))
        })
    };
    let world = given(user_ana()).and(granted("bob", "read", "*")).when("nobody", password_login("ana")).then_is_done();
    let outcome = world.when("bob", change(true));
    assert!(outcome.rejection().is_denial(), "another user cannot change the password");
    let outcome = outcome.when("ana", change(false));
    assert!(outcome.rejection().is_denial(), "the current password is required");
    let world = outcome
        .when("ana", change(true))
        .then_records(["user.password - ana done", "user.credentials - ana done"])
        .then_is_done();
    assert_eq!(world.state.identity().user(&identity_name("ana")).unwrap().password, Some(password_hash(2)));
    let world = world.when("ana", lookup_self()).then_is_not_authenticated().world;
    world.when("root", change(false)).then_is_done();
}

/// Changes the password of `ana`, with a current password that is right or wrong.
fn change_password(is_match: bool) -> Request {
    Box::new(move |world| {
        let name = identity_name("ana");
        let credential = world.state.identity().user(&name).unwrap().credential;
        Command::Identity(Box::new(IdentityCommand::ChangePassword { name, password: password_hash(2), credential, is_match }))
    })
}

fn with_ana_logged_in() -> World {
    given(user_ana()).when("nobody", password_login("ana")).then_is_done()
}

const WRONG_PASSWORD: &str = "the current password of ana is wrong";

#[test]
fn a_wrong_current_password_is_called_wrong_also_for_an_administrator() {
    for who in ["ana", "root"] {
        let outcome = with_ana_logged_in().when(who, change_password(false)).by(who);
        assert_eq!(login_failure(&outcome), Some(LoginFailure::Secret));
        let world = outcome.then_fails_with(WRONG_PASSWORD).when(who, change_password(true)).then_is_done();
        assert_eq!(world.state.identity().user(&identity_name("ana")).unwrap().password, Some(password_hash(2)));
    }
}

#[test]
fn five_wrong_current_passwords_lock_the_user_and_further_guesses_reveal_nothing() {
    let mut world = with_ana_logged_in();
    for _ in 0..5 {
        world = world.when("ana", change_password(false)).then_fails_with(WRONG_PASSWORD);
    }
    for is_match in [false, true] {
        world = world.when("ana", change_password(is_match)).then_fails_with("ana is locked out");
    }
    assert_login_fails(world.when("nobody", password_login("ana")), LoginFailure::Locked);
}

#[test]
fn a_retry_of_a_wrong_current_password_is_refused_again_and_counted_once() {
    let world = with_ana_logged_in().when_with_id(7, 7, "ana", change_password(false)).then_fails_with(WRONG_PASSWORD);
    let outcome = world.when_with_id(7, 7, "ana", change_password(false));
    assert_eq!(login_failure(&outcome), None);
    outcome.then_fails_with(WRONG_PASSWORD);
}

#[test]
fn a_caller_who_may_not_change_a_password_cannot_test_a_guess() {
    for is_match in [false, true] {
        let outcome = with_ana_logged_in().and(granted("bob", "read", "*")).when("bob", change_password(is_match));
        assert!(outcome.rejection().is_denial());
        assert_eq!(login_failure(&outcome), None);
    }
}

#[test]
fn a_caller_cannot_create_a_user_with_policies_they_do_not_hold() {
    given([granted("eve", "identities", "*"), granted("bob", "read", "*")])
        .when("eve", create_user("x", login_grants(&["of-bob"])))
        .then_denies_because("eve may not grant policy of-bob in the system: only the holder of a policy may grant it")
        .when("eve", create_user("root", login_grants(&["of-eve"])))
        .then_refuses("the name root is reserved in the journal: choose another")
        .when("eve", create_user("x", login_grants(&["of-eve"])))
        .then_records(["user.create - x done"])
        .when("eve", create_user("x", login_grants(&["of-eve"])))
        .then_refuses("user x exists already");
}

#[test]
fn journal_records_contain_no_password_hash_or_totp_secret() {
    let outcome = given([]).when("root", create_user("ana", login_grants(&["root"])));
    let Event::Identity(event) = &outcome.decision.events[0] else { panic!("{:?}", outcome.decision.events) };
    let Some(IdentityEvent::UserCreated { user }) = event.without_payload() else { panic!("it has no payload") };
    assert_eq!(user.password, None);
    // The TOTP secret is marked as ciphertext, and the invariants check that no journal record contains ciphertext.
    outcome.when("root", enrol("ana")).then_is_done();
}

fn set_grants(name: &str, grants: Grants) -> Request {
    identity_request(IdentityCommand::SetUserGrants { name: identity_name(name), grants })
}

#[test]
fn changing_grants_revokes_existing_tokens_and_applies_at_the_next_login() {
    let world = given(user_ana()).and(done(put_policy("writers", vec![rule("read create", "*")])));
    let world = world.when("nobody", password_login("ana")).then_is_done();
    let outcome = world.when("root", set_grants("ana", login_grants(&["writers"]))).then_records(["user.grant - ana done"]);
    let Event::Identity(IdentityEvent::UserGrantsSet { before, after, .. }) = &outcome.decision.events[0] else {
        panic!("{:?}", outcome.decision.events)
    };
    assert_eq!((&**before, &**after), (&login_grants(&["readers"]), &login_grants(&["writers"])), "the journal has both");
    let world = outcome.when("ana", lookup_self()).then_is_not_authenticated().world;
    let world = world.when("nobody", password_login("ana")).then_is_done();
    world.when("ana", put("x")).then_writes(1);
}

fn machine_setup() -> [Fact; 3] {
    let grants = login_grants(&["readers"]);
    let machine =
        IdentityCommand::CreateMachine { name: identity_name("ci"), role_id: [5; 16], grants, secret_ttl_ms: 0, secret_uses: 0 };
    let issue = IdentityCommand::IssueSecretId { machine: identity_name("ci"), hash: [6; 32], ttl_ms: 0, uses: 0 };
    [done(put_policy("none", vec![])), done(identity_request(machine)), done(identity_request(issue))]
}

fn set_machine(policies: &[&str]) -> Request {
    identity_request(IdentityCommand::SetMachineGrants { name: identity_name("ci"), grants: login_grants(policies) })
}

#[test]
fn a_caller_cannot_grant_a_user_or_machine_policies_they_do_not_hold() {
    let expected = "eve may not grant policy readers in the system: only the holder of a policy may grant it";
    let world = given(user_ana()).and(granted("eve", "identities", "*"));
    let world = machine_setup().into_iter().fold(world, World::and);
    world
        .when("eve", set_grants("ana", login_grants(&["readers", "of-eve"])))
        .then_is_done()
        .and(done(set_grants("ana", login_grants(&["of-eve"]))))
        .when("eve", set_grants("ana", login_grants(&["readers"])))
        .then_denies_because(expected)
        .and(done(set_machine(&["none"])))
        .when("eve", set_machine(&["readers"]))
        .then_denies_because(expected)
        .when("eve", set_grants("zoe", login_grants(&["of-eve"])))
        .then_refuses("user zoe does not exist")
        .when("eve", set_grants("ana", Grants { ttl_ms: 0, ..login_grants(&["of-eve"]) }))
        .then_refuses(&format!("the TTL of a login must be 1 to {} ms, renewals included", limits::LOGIN_TTL_MS_MAX))
        .when("eve", set_grants("ana", login_grants(&["of-eve"])))
        .then_records(["user.grant - ana done"])
        .when("eve", set_machine(&["of-eve"]))
        .then_records(["machine.grant - ci done"]);
}

#[test]
fn a_machine_can_log_in_with_its_existing_secret_id_after_its_grants_change() {
    fn log_in() -> Request {
        Box::new(|world| {
            let token = world.next_token_hash();
            world.use_token("ci", token);
            Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id: [5; 16], secret: [6; 32], token })))
        })
    }
    let world = machine_setup().into_iter().fold(given(user_ana()), World::and).and(added("x", 1));
    let world = world.when("nobody", log_in()).then_is_done();
    let world = world.when("ci", read("x")).then_is_done();
    let world = world.when("root", set_machine(&["none"])).then_is_done();
    let world = world.when("ci", read("x")).then_is_not_authenticated().world;
    let world = world.when("nobody", log_in()).then_is_done();
    assert!(world.when("ci", read("x")).rejection().is_denial());
}
