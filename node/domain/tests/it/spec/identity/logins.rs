//! Logins with machine credentials (AppRole), client certificates and JWTs.

use super::*;
use node_domain::identity::RoleUpdate;
use node_domain::identity::{
    CertificateLogin, IdentityEvent, Issuer, IssuerKeys, JwtLogin, LoginFailure, NameGlob, SecretIdOptions, SecretIdSpec,
};
use node_domain::secret::MetadataPatch;
use node_domain::token::{Login, Token};
use node_domain::{Event, Rejection};

pub(super) const ROLE_ID: [u8; 16] = [0xAB; 16];

fn world_with_machine(secret_ttl_ms: u64, secret_uses: u32) -> World {
    world_with_machine_policy("root", secret_ttl_ms, secret_uses)
}

fn world_with_machine_policy(policy: &str, secret_ttl_ms: u64, secret_uses: u32) -> World {
    let name = identity_name("ci");
    let grants = login_grants(&[policy]);
    given([
        granted("bob", "read", "*"),
        done(identity_request(IdentityCommand::CreateMachine { name, role_id: ROLE_ID, grants, secret_ttl_ms, secret_uses })),
    ])
}

pub(super) fn issue(hash: TokenHash, ttl_ms: u64, uses: u32) -> Request {
    identity_request(IdentityCommand::IssueSecretId { machine: identity_name("ci"), hash, ttl_ms, uses })
}

pub(super) fn machine_logs_in(role_id: [u8; 16], secret: TokenHash) -> Request {
    Box::new(move |world| {
        let token = world.next_token_hash();
        world.use_token("ci", token);
        Command::Login(Box::new(LoginCommand::Machine(MachineLogin { role_id, secret, token })))
    })
}

/// A world with the machine, a secret id, and one AppRole setting written by a Vault client.
fn machine_with_setting(name: &'static str, value: &'static str) -> World {
    with_vault_setting(world_with_machine(0, 0), name, value)
}

fn with_vault_setting(machine: World, name: &'static str, value: &'static str) -> World {
    let setting: Fact = Box::new(move |world| {
        let about = MetadataPatch { custom: Some([(name.to_owned(), value.to_owned())].into()), ..MetadataPatch::default() };
        let environment = environment("vault");
        let path = path("approles/ci");
        world.establish(Command::SetMetadata { environment, path, about, held: None });
    });
    let world = machine.and(done(create_environment("vault"))).and(added_in("vault", "approles/ci", 1)).and(setting);
    world.and(done(issue([1; 32], 0, 0)))
}

#[track_caller]
fn not_logged_in(outcome: Asked) -> World {
    assert!(matches!(outcome.rejection(), Rejection::NotLoggedIn(_)), "{}", outcome.rejection());
    outcome.world
}

#[test]
fn a_secret_id_allows_only_its_number_of_uses() {
    let world = world_with_machine(0, 2).and(done(issue([1; 32], 0, 0)));
    let outcome = world.when("nobody", machine_logs_in(ROLE_ID, [1; 32]));
    let outcome = outcome.then_records(["login.machine - ci done", "token.create - machine/ci done"]).by("machine/ci");
    let world = outcome.when("nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    assert_eq!(world.state.token_by_accessor(&world.accessor("ci")).unwrap().login, Login::Machine);
    not_logged_in(world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])));
}

#[test]
fn a_secret_id_cannot_exceed_the_limits_of_its_machine_and_expires_by_log_time() {
    let world = world_with_machine(60_000, 3).and(done(issue([1; 32], 999_999, 9))).and(done(issue([2; 32], 1_000, 1)));
    let secret = |hash| world.state.identity().secret_id(&hash).unwrap().clone();
    assert_eq!((secret([1; 32]).uses_left, secret([2; 32]).uses_left), (Some(3), Some(1)));
    let world = not_logged_in(world.and(later_ms(1_001)).when("nobody", machine_logs_in(ROLE_ID, [2; 32])));
    let world = world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    let world = not_logged_in(world.and(later_ms(60_000)).when("nobody", machine_logs_in(ROLE_ID, [1; 32])));
    // Issuing another secret ID removes the expired ones.
    let outcome = world.when("root", issue([3; 32], 0, 0));
    let revoked = "machine.revoke-secret-id - ci done";
    outcome.then_records([revoked, revoked, "machine.secret-id - ci done"]);
}

#[test]
fn wrong_role_and_secret_ids_get_the_same_error_and_a_revoked_id_is_invalid() {
    let world = world_with_machine(0, 0).and(done(issue([1; 32], 0, 0)));
    let outcome = world.when("nobody", machine_logs_in([1; 16], [1; 32]));
    let first_error = outcome.rejection();
    let outcome = not_logged_in(outcome).when("nobody", machine_logs_in(ROLE_ID, [2; 32]));
    assert_eq!(outcome.rejection(), first_error);
    let accessor = Accessor::from_hash(&[1; 32]);
    let world =
        outcome.world.and(done(identity_request(IdentityCommand::RevokeSecretId { machine: identity_name("ci"), accessor })));
    not_logged_in(world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])));
}

#[test]
fn deleting_a_machine_revokes_its_secret_ids_and_tokens() {
    let world = world_with_machine(0, 0).and(done(issue([1; 32], 0, 0)));
    let world = world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    let world = world.and(done(identity_request(IdentityCommand::DeleteMachine { name: identity_name("ci") })));
    assert_eq!(world.state.identity().counts()[..3], [0, 0, 0]);
    let world = world.when("ci", lookup_self()).then_is_not_authenticated().world;
    not_logged_in(world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])));
}

#[test]
fn the_networks_of_a_secret_id_restrict_its_logins_and_their_tokens() {
    let issue = |hash, networks: &[&str]| {
        let networks = networks.iter().map(|network| network.parse().unwrap()).collect();
        let terms = SecretIdOptions { hash, networks, metadata: [("team".to_owned(), "a".to_owned())].into() };
        identity_request(IdentityCommand::IssueSecretIdWith(Box::new(SecretIdSpec {
            machine: identity_name("ci"),
            ttl_ms: 0,
            uses: 2,
            terms,
        })))
    };
    let grants = Grants { networks: vec!["10.0.0.0/8".parse().unwrap()], ..login_grants(&["root"]) };
    let grant = identity_request(IdentityCommand::SetMachineGrants { name: identity_name("ci"), grants });
    let world = world_with_machine(0, 0).and(done(grant));
    let outcome = world.when("root", issue([1; 32], &["192.0.2.0/24"]));
    let outcome = outcome.then_refuses("192.0.2.0/24 is not within the networks of machine ci");
    let world = outcome.when("root", issue([1; 32], &["10.1.0.0/16"])).then_is_done();
    let world = not_logged_in(world.when_from("10.2.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])));
    let world = world.when_from("10.1.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    let world = world.when_from("10.2.0.1", "ci", lookup_self()).then_is_not_authenticated().world;
    let world = world.when_from("10.1.0.1", "ci", lookup_self()).then_is_done();
    assert!(world.state.identity().secret_id_options(&[1; 32]).is_some());
    let world = world.when_from("10.1.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    assert!(world.state.identity().secret_id_options(&[1; 32]).is_none(), "the options are deleted with the secret ID");
}

#[test]
fn the_vault_token_uses_setting_limits_the_requests_of_a_machine_token() {
    let world = machine_with_setting("token_uses", "2").when("nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    let world = world.when("ci", lookup_self()).then_is_done().when("ci", lookup_self()).then_is_done();
    world.when("ci", lookup_self()).then_is_not_authenticated();
}

#[test]
fn vault_login_networks_restrict_machine_logins_but_not_the_use_of_their_tokens() {
    let world = machine_with_setting("login_networks", "10.1.0.0/16,10.3.0.0/16");
    let world = not_logged_in(world.when_from("10.2.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])));
    let world = world.when_from("10.3.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    world.when_from("10.2.0.1", "ci", lookup_self()).then_is_done();
    let world = machine_with_setting("login_networks", "everywhere");
    not_logged_in(world.when_from("10.1.0.1", "nobody", machine_logs_in(ROLE_ID, [1; 32])));
}

#[test]
fn the_vault_no_default_policy_setting_removes_the_default_permissions_of_a_machine_token() {
    let world = with_vault_setting(world_with_machine_policy("of-bob", 0, 0), "no_default_policy", "yes");
    let outcome = world.when("nobody", machine_logs_in(ROLE_ID, [1; 32]));
    let outcome = outcome.then_records(["login.machine - ci done", "token.create - machine/ci done"]).by("machine/ci");
    assert!(outcome.when("ci", lookup_self()).rejection().is_denial());
}

/// Events that create the maximum number of login tokens for the machine, and one more token that has expired.
fn tokens_up_to_the_cap(world: &World) -> Vec<Event> {
    let one = world.state.token_by_accessor(&world.accessor("ci")).unwrap();
    let login_token = |number: u32, expires| {
        let mut hash = [0xCC; 32];
        hash[..4].copy_from_slice(&number.to_be_bytes());
        let token = Token { hash, accessor: Accessor::from_hash(&hash), expires: Some(expires), ..one.clone() };
        Event::TokenCreated { token: Box::new(token) }
    };
    let most = u32::try_from(limits::OWN_LOGINS_MAX).unwrap();
    let mut events: Vec<Event> = (1..most).map(|number| login_token(number, world.now.plus_ms(60_000))).collect();
    events.push(login_token(most, world.state.stamp()));
    events
}

#[test]
fn one_principal_cannot_exhaust_the_token_limit() {
    let world = world_with_machine(0, 0).and(done(issue([1; 32], 0, 0)));
    let world = world.when("nobody", machine_logs_in(ROLE_ID, [1; 32])).then_is_done();
    let events = tokens_up_to_the_cap(&world);
    let world = world.recorded(events);
    let cap = node_domain::capacity::caps().find(|cap| cap.name == "logins").unwrap();
    let usage = node_domain::capacity::usage(cap, &world.state, world.now).remove(0);
    assert_eq!((usage.holder.as_str(), usage.severity()), ("machine/ci", Some(node_domain::guard::Severity::Critical)));
    world
        .when("nobody", machine_logs_in(ROLE_ID, [1; 32]))
        .then_refuses("machine/ci has reached the limit of 10000 login tokens: `holdfast machine update ci --policy …` revokes them all; have each run \
             revoke its own with `holdfast token revoke --self`")
        .when("root", create_user("ana", login_grants(&["root"])))
        .then_is_done()
        .when("nobody", password_login("ana"))
        .then_is_done()
        .and(later_ms(61_000))
        .when("nobody", machine_logs_in(ROLE_ID, [1; 32]))
        .then_is_done();
}

#[test]
fn issuing_a_secret_id_requires_permission_to_grant_the_policies_of_the_machine() {
    let world = world_with_machine(0, 0).and(granted("eve", "identities", "*"));
    let outcome = world.when("eve", issue([1; 32], 0, 0));
    assert!(outcome.rejection().is_denial());
}

#[test]
fn a_weaker_token_of_the_same_name_cannot_grant_more_than_its_own_policies() {
    let world = given([granted("ana", "identities", "*"), done(put_policy("logins", vec![rule("identities", "*")]))]);
    let own = world.credential("ana");
    let world = world.and(holds_token("ana", &["logins"], 0));
    let of_script = world.credential("ana");
    let could_grant =
        |token, name| world.state.could_grant_by_role(world.state.token(token).unwrap(), None, &login_grants(&[name]));
    assert!(could_grant(&own, "of-ana") && !could_grant(&of_script, "of-ana") && could_grant(&of_script, "logins"));
}

#[test]
fn a_login_retried_with_the_same_token_gets_the_same_response() {
    let world = world_with_machine(0, 1).and(done(issue([1; 32], 0, 0)));
    let login = || -> Request {
        Box::new(|_| {
            let login = MachineLogin { role_id: ROLE_ID, secret: [1; 32], token: [7; 32] };
            Command::Login(Box::new(LoginCommand::Machine(login)))
        })
    };
    let outcome = world.when("nobody", login()).then_is_done().when("nobody", login());
    let accessor = Accessor::from_hash(&[7; 32]);
    outcome.then_records([&format!("login.machine - {accessor} done")]).then_is_done();
}

pub(super) fn certificate(name: &'static str, common_name: &'static str, ttl_ms: u64) -> Request {
    certificate_for(&[name], common_name, ttl_ms)
}

/// As `certificate`, with several subject alternative names.
fn certificate_for(names: &[&str], common_name: &'static str, ttl_ms: u64) -> Request {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    Box::new(move |world| {
        let token = world.next_token_hash();
        world.use_token("cert", token);
        let login = CertificateLogin {
            role: None,
            names,
            common_name: common_name.to_owned(),
            fingerprint: [9; 32],
            not_after: world.now.plus_ms(ttl_ms).as_clock_time(),
            token,
        };
        Command::Login(Box::new(LoginCommand::Certificate(login)))
    })
}

fn cert_role() -> Fact {
    let names = vec![NameGlob::parse("*.ci.example.org").unwrap()];
    let common_names = vec!["backup".to_owned()];
    let grants = login_grants(&["root"]);
    done(identity_request(IdentityCommand::PutCertRole { name: identity_name("ci"), names, common_names, grants }))
}

#[test]
fn a_certificate_logs_in_by_its_names_and_its_token_never_outlives_it() {
    let outcome = given([cert_role()]).when("nobody", certificate("a.ci.example.org", "", 30_000));
    let outcome = outcome
        .by("cert/ci/a.ci.example.org")
        .then_records(["login.certificate - a.ci.example.org done", "token.create - cert/ci/a.ci.example.org done"]);
    let end = outcome.world.token_expiry("cert").unwrap();
    assert!(end < outcome.decision.stamp.plus_ms(30_001));
    let world = outcome.when("nobody", certificate("elsewhere.org", "backup", 30_000)).then_is_done();
    let world = not_logged_in(world.when("nobody", certificate("a.ci.example.com", "backup2", 30_000)));
    let world = not_logged_in(world.when("nobody", certificate("a.ci.example.org", "", 0)));
    let world = world.and(done(identity_request(IdentityCommand::DeleteCertRole { name: identity_name("ci") })));
    world.when("cert", lookup_self()).then_is_not_authenticated();
}

#[test]
fn certificates_and_jwts_expire_by_the_clock_while_log_time_is_ahead() {
    use node_domain::decide::Context;
    for login in [certificate("a.ci.example.org", "", 40_000), jwt(None, 40_000)] {
        let mut world = given([cert_role(), done(put_issuer("holdfast"))]);
        let command = login(&mut world);
        let log = world.now.plus_ms(7_200_000);
        let after = |ms| {
            let context = Context { clock: world.now.plus_ms(ms).as_clock_time(), ..Context::at(log) };
            node_domain::decide(&world.state, &context, command.clone())
        };
        let (events, _) = after(0).unwrap();
        assert!(events.iter().find_map(|event| event.new_token()).unwrap().is_valid_at(log.plus_ms(20_000)));
        assert!(after(40_000).is_err());
    }
}

#[test]
fn a_login_matched_by_its_ca_is_named_after_its_certificate() {
    let names = vec![NameGlob::parse("signed-by:aa").unwrap()];
    let role = IdentityCommand::PutCertRole {
        name: identity_name("all"),
        names,
        common_names: Vec::new(),
        grants: login_grants(&["root"]),
    };
    let outcome =
        given([done(identity_request(role))]).when("nobody", certificate("signed-by:aa", "ana", 30_000)).by("cert/all/ana");
    outcome.when("nobody", certificate("signed-by:aa", "bob", 30_000)).by("cert/all/bob");
}

#[test]
fn certificate_uri_paths_are_case_sensitive_except_in_roles_from_older_releases() {
    let put_mesh_role = |names| {
        let name = identity_name("mesh");
        let common_names = Vec::new();
        let grants = login_grants(&["root"]);
        given([done(identity_request(IdentityCommand::PutCertRole { name, names, common_names, grants }))])
    };
    let log_in = |world: World, uri| world.when("nobody", certificate_for(&["other.example.org", uri], "", 30_000));
    let exact = "spiffe://CLUSTER/sa/Deploy";
    let other = "spiffe://cluster/sa/deploy";
    let today = put_mesh_role(NameGlob::parse_all(&["spiffe://cluster/sa/Deploy"]).unwrap());
    let world = log_in(today, exact).by("cert/mesh/spiffe://CLUSTER/sa/Deploy").then_is_done();
    not_logged_in(log_in(world, other));
    // An older role stored its names only in lower case, without the original spelling.
    let older = put_mesh_role(vec![NameGlob::parse("spiffe://cluster/sa/deploy").unwrap()]);
    let world = log_in(older, exact).then_is_done();
    log_in(world, other).then_is_done();
}

#[test]
fn tokens_are_revoked_when_their_role_or_issuer_changes() {
    let world = || given([cert_role()]).when("nobody", certificate("a.ci.example.org", "", 30_000)).then_is_done();
    // Writing the same role again revokes nothing.
    world().and(cert_role()).when("cert", lookup_self()).then_is_done();
    let put = |glob: &str, grants: Grants| {
        let name = identity_name("ci");
        let names = vec![NameGlob::parse(glob).unwrap()];
        done(identity_request(IdentityCommand::PutCertRole { name, names, common_names: vec!["backup".to_owned()], grants }))
    };
    let fewer = Grants { ttl_ms: 1000, ..login_grants(&["root"]) };
    for changed in [put("*.ci.example.com", login_grants(&["root"])), put("*.ci.example.org", fewer)] {
        world().and(changed).when("cert", lookup_self()).then_is_not_authenticated();
    }
    let world = given([done(put_issuer("holdfast"))]).when("nobody", jwt(None, 30_000)).then_is_done();
    let world = world.and(done(put_issuer("holdfast"))).when("jwt", lookup_self()).then_is_done();
    world.and(done(put_issuer("another"))).when("jwt", lookup_self()).then_is_not_authenticated();
}

fn put_issuer(audience: &str) -> Request {
    identity_request(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: identity_name("github"),
        url: "https://issuer".into(),
        audience: audience.into(),
        keys: IssuerKeys::Inline("{}".into()),
        bound_claims: [("repository".to_owned(), "org/app".to_owned())].into(),
        grants: login_grants(&["root"]),
        version: 0,
        updated: Stamp(0),
    })))
}

fn jwt(version: Option<u64>, ttl_ms: u64) -> Request {
    Box::new(move |world| {
        let issuer = world.state.identity().issuer(&identity_name("github")).map_or(0, |issuer| issuer.version);
        let token = world.next_token_hash();
        world.use_token("jwt", token);
        let login = JwtLogin {
            issuer: identity_name("github"),
            version: version.unwrap_or(issuer),
            subject: "repo:org/app".into(),
            id: "1".into(),
            expires: world.now.plus_ms(ttl_ms).as_clock_time(),
            token,
        };
        Command::Login(Box::new(LoginCommand::Jwt(login)))
    })
}

#[test]
fn a_jwt_login_requires_the_issuer_version_that_verified_it() {
    let outcome = given([done(put_issuer("holdfast"))]).when("nobody", jwt(None, 30_000));
    let outcome = outcome
        .by("jwt/github/repo:org/app")
        .then_records(["login.jwt - repo:org/app done", "token.create - jwt/github/repo:org/app done"]);
    let verified = outcome.world.state.identity().issuer(&identity_name("github")).unwrap().version;
    let world = outcome.world.and(done(put_issuer("another")));
    let outcome = world.when("nobody", jwt(Some(verified), 30_000));
    assert_eq!(
        outcome.rejection().kind(),
        node_domain::RejectionKind::Conflict,
        "the JWT was verified against an outdated issuer"
    );
    let world = not_logged_in(outcome.when("nobody", jwt(None, 0)));
    let world = world.and(done(identity_request(IdentityCommand::DeleteIssuer { name: identity_name("github") })));
    let world = world.when("jwt", lookup_self()).then_is_not_authenticated().world;
    not_logged_in(world.when("nobody", jwt(None, 30_000)));
}

#[test]
fn the_reason_for_rejecting_a_jwt_is_recorded_but_not_returned_to_the_caller() {
    let refused_jwt_login = |version, cause| -> Request {
        Box::new(move |_| Command::Login(Box::new(LoginCommand::JwtRefused { issuer: identity_name("github"), version, cause })))
    };
    let mut world = given([done(put_issuer("holdfast"))]);
    let version = world.state.identity().issuer(&identity_name("github")).unwrap().version;
    for cause in [LoginFailure::Signature, LoginFailure::Claims, LoginFailure::Time, LoginFailure::Keys] {
        let outcome =
            world.when("nobody", refused_jwt_login(version, cause)).then_denies("the identity provider's token was not accepted");
        let failed =
            outcome.decision.events.iter().any(
                |event| matches!(event, Event::Identity(IdentityEvent::LoginFailed { cause: found, .. }) if *found == cause),
            );
        assert!(failed, "{:?}", outcome.decision.events);
        world = outcome.world;
    }
    let outcome = world.when("nobody", refused_jwt_login(version - 1, LoginFailure::Claims));
    assert_eq!(
        outcome.rejection().kind(),
        node_domain::RejectionKind::Conflict,
        "the issuer has changed, so the API must verify again"
    );
}

fn update(update: RoleUpdate) -> Request {
    identity_request(IdentityCommand::UpdateRole(Box::new(update)))
}

#[test]
fn a_user_who_is_updated_keeps_tokens_but_cannot_renew_them_with_other_policies() {
    let change = |grants| update(RoleUpdate::User { name: identity_name("ana"), grants });
    let renew = || identity_request(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 });
    let world = given(user_ana());
    let world = world.when("nobody", password_login("ana")).then_is_done();
    let outcome = world.when("ana", change(login_grants(&["root"])));
    assert!(outcome.rejection().is_denial());
    let world =
        outcome.and(done(change(Grants { ttl_ms: 1000, ..login_grants(&["readers"]) }))).when("ana", renew()).then_is_done();
    let world = world.and(done(change(login_grants(&["root"])))).when("ana", lookup_self()).then_is_done();
    world.when("ana", renew()).then_refuses("policies have changed, not renewing: log in again");
}

#[test]
fn an_issuer_that_is_updated_keeps_its_tokens_unless_its_keys_change() {
    let change = |keys: &'static str| -> Request {
        Box::new(move |world| {
            let known = world.state.identity().issuer(&identity_name("github")).unwrap().clone();
            let issuer = Issuer { audience: "another".into(), keys: IssuerKeys::Inline(keys.into()), ..known };
            update(RoleUpdate::Issuer(issuer))(world)
        })
    };
    let world = given([done(put_issuer("holdfast"))]);
    let world = world.when("nobody", jwt(None, 30_000)).then_is_done();
    let world = world.and(done(change("{}"))).when("jwt", lookup_self()).then_is_done();
    world.and(done(change("{ }"))).when("jwt", lookup_self()).then_is_not_authenticated();
}

#[test]
fn an_added_policy_keeps_tokens_renewable_unless_it_denies_something() {
    let add = |policies: &'static [&'static str]| -> Request {
        Box::new(move |world| {
            let command =
                identity_request(IdentityCommand::SetUserGrants { name: identity_name("ana"), grants: login_grants(policies) })(
                    world,
                );
            command.preserve_tokens(&world.state)
        })
    };
    let denial = node_domain::policy::Rule { deny: true, ..rule("read", "*") };
    let world = given(user_ana());
    let world = world.and(done(put_policy("mail", vec![rule("read", "mail/*")]))).and(done(put_policy("fence", vec![denial])));
    let world = world.when("nobody", password_login("ana")).then_is_done().and(done(add(&["readers", "mail"])));
    let world =
        world.when("ana", identity_request(IdentityCommand::RenewToken { accessor: None, increment_ms: 0 })).then_is_done();
    world.and(done(add(&["readers", "mail", "fence"]))).when("ana", lookup_self()).then_is_not_authenticated();
}
