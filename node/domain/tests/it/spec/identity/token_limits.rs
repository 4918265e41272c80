//! Token limits: TTL, number of uses, networks, and revocation together with the parent.

use super::*;
use node_domain::command::TokenSpec;
use node_domain::{Event, RequestMeta};

fn token_with(who: &'static str, change: impl FnOnce(&mut TokenSpec) + 'static) -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        let mut spec = TokenSpec::plain(hash, principal(who), vec![policy("root")], 0);
        change(&mut spec);
        world.use_token(who, hash);
        Command::CreateToken(Box::new(spec))
    })
}

fn renew_own(increment_ms: u64) -> Request {
    identity_request(IdentityCommand::RenewToken { accessor: None, increment_ms })
}

fn send_from(world: World, who: &str, address: Option<&str>, command: Command) -> Asked {
    let mut world = world;
    world.now = Stamp(world.now.0 + 1000);
    let meta = RequestMeta {
        credential: Some(world.credential(who)),
        request: u128::from(world.next_id()).to_be_bytes(),
        fingerprint: 0,
        source: "1/somewhere".into(),
        address: address.map(|text| text.parse().unwrap()),
    };
    world.decide(meta, command)
}

#[test]
fn a_renewal_extends_from_now_up_to_the_maximum_ttl() {
    let world = given([])
        .when(
            "root",
            token_with("ana", |spec| {
                spec.renewal_ms = 60_000;
                spec.ttl_ms_max = 150_000;
            }),
        )
        .then_is_done();
    let created = world.state.token_by_accessor(&world.accessor("ana")).unwrap().created;
    assert_eq!(world.token_expiry("ana"), Some(created.plus_ms(60_000)));
    let outcome = world.and(later_ms(30_000)).when("ana", renew_own(0)).then_records(["token.renew - ana done"]).by("ana");
    assert_eq!(outcome.world.token_expiry("ana"), Some(outcome.decision.stamp.plus_ms(60_000)));
    let outcome = outcome.and(later_ms(50_000)).when("ana", renew_own(10_000));
    assert_eq!(
        outcome.world.token_expiry("ana"),
        Some(outcome.decision.stamp.plus_ms(10_000)),
        "the requested increment applies"
    );
    let world = outcome.when("ana", renew_own(999_999)).then_is_done().and(later_ms(50_000));
    let world = world.when("ana", renew_own(0)).then_is_done();
    assert_eq!(world.token_expiry("ana"), Some(created.plus_ms(150_000)), "the maximum TTL applies");
    world.and(later_ms(30_000)).when("ana", renew_own(0)).then_is_not_authenticated();
}

#[test]
fn a_token_without_a_maximum_ttl_can_be_renewed_indefinitely() {
    let mut world = given([]).when("root", token_with("ana", |spec| spec.renewal_ms = 60_000)).then_is_done();
    for _ in 0..50 {
        world = world.and(later_ms(59_000)).when("ana", renew_own(0)).then_is_done();
    }
    world.and(later_ms(60_001)).when("ana", lookup_self()).then_is_not_authenticated();
}

#[test]
fn renewal_needs_a_renewable_token_and_permission_for_other_tokens() {
    let world = given([granted("bob", "read", "*")]).when("root", token_with("ana", |spec| spec.ttl_ms = 60_000)).then_is_done();
    let accessor = world.accessor("ana");
    let outcome = world.when("ana", renew_own(0)).then_refuses(&format!("token {accessor} cannot be renewed: create a new one"));
    let world = outcome.when("root", token_with("ana", |spec| spec.renewal_ms = 60_000)).then_is_done();
    let accessor = Some(world.accessor("ana"));
    let renew_anas_token = || identity_request(IdentityCommand::RenewToken { accessor, increment_ms: 0 });
    let outcome = world.when("bob", renew_anas_token());
    assert!(outcome.rejection().is_denial());
    outcome.when("root", renew_anas_token()).then_records(["token.renew - ana done"]).by("root");
}

#[test]
fn retrying_a_renewal_does_not_reveal_the_token_after_permission_is_lost() {
    let renewable = token_with("ana", |spec| spec.renewal_ms = 60_000);
    let world = given([granted("bob", "tokens", "*")]).when("root", renewable).then_is_done();
    let accessor = Some(world.accessor("ana"));
    let renew_anas_token = || identity_request(IdentityCommand::RenewToken { accessor, increment_ms: 0 });
    let world = world.when_with_id(1, 1, "bob", renew_anas_token()).when_with_id(1, 1, "bob", renew_anas_token()).then_is_done();
    let outcome = world.and(denied("bob", "tokens", "*")).when_with_id(1, 1, "bob", renew_anas_token());
    assert!(outcome.rejection().is_denial());
}

#[test]
fn a_child_is_never_renewed_beyond_its_parent() {
    let world = given([]).when("root", token_with("ana", |spec| spec.ttl_ms = 60_000)).then_is_done();
    let world = world.when("ana", token_with("bob", |spec| spec.renewal_ms = 50_000)).then_is_done();
    let world = world.and(later_ms(40_000)).when("bob", renew_own(0)).then_is_done();
    assert_eq!(world.token_expiry("bob"), world.token_expiry("ana"));
}

#[test]
fn every_request_consumes_a_use_even_if_refused_and_the_last_use_invalidates_the_token() {
    given([added("a", 1)])
        .when("root", token_with("ana", |spec| spec.uses_max = 3))
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .then_records(["secret.read production a v1 done", "token.use - ana done"])
        .when("ana", read("nothing"))
        .then_records(["secret.read production nothing refused", "token.use - ana done"])
        .when("ana", read("a"))
        .then_records(["secret.read production a v1 done", "token.use - ana done"])
        .when("ana", read("a"))
        .then_is_not_authenticated();
}

#[test]
fn a_token_with_a_use_limit_cannot_create_tokens_but_can_revoke_itself() {
    given([])
        .when("root", token_with("ana", |spec| spec.uses_max = 3))
        .when("ana", create_token("bob", &["root"]))
        .then_refuses("a token with a use limit cannot create tokens: use a token without one")
        .when("ana", revoke("ana"))
        .then_records(["token.revoke - ana done", "token.use - ana done"])
        .when("ana", lookup_self())
        .then_is_not_authenticated();
}

#[test]
fn a_network_bound_token_is_refused_from_other_networks_and_the_record_names_it() {
    let bound = token_with("ana", |spec| spec.networks = vec!["10.0.0.0/8".parse().unwrap(), "fd00::/8".parse().unwrap()]);
    let mut world = given([]).when("root", bound).then_is_done();
    let accessor = world.accessor("ana");
    for good in ["10.1.2.3", "fd00::1"] {
        world = send_from(world, "ana", Some(good), Command::LookupSelf).by("ana").then_is_done();
    }
    for bad in [Some("11.1.2.3"), Some("::1"), None] {
        let outcome = send_from(world, "ana", bad, Command::LookupSelf).then_is_not_authenticated();
        assert_eq!(outcome.decision.accessor, Some(accessor), "the record names the token");
        world = outcome.world;
    }
}

#[test]
fn a_child_token_inherits_the_network_restriction() {
    let bound = token_with("ana", |spec| spec.networks = vec!["10.0.0.0/8".parse().unwrap()]);
    let world = given([]).when("root", bound).then_is_done();
    let plain = |hash| TokenSpec::plain(hash, principal("bob"), vec![policy("root")], 0);
    let wider = TokenSpec { networks: vec!["0.0.0.0/0".parse().unwrap()], ..plain([1; 32]) };
    let create_child = |world, spec| send_from(world, "ana", Some("10.0.0.1"), Command::CreateToken(Box::new(spec)));
    let outcome = create_child(world, wider).then_refuses("0.0.0.0/0 is not within the networks of the calling token");
    let world = create_child(outcome.world, plain([3; 32])).then_is_done();
    let created = world.state.token_by_accessor(&Accessor::from_hash(&[3; 32])).unwrap();
    assert_eq!(created.terms.networks, ["10.0.0.0/8".parse().unwrap()]);
}

#[test]
fn a_token_bound_to_networks_cannot_create_a_login_for_other_networks() {
    let bound = token_with("ana", |spec| spec.networks = vec!["10.0.0.0/8".parse().unwrap()]);
    let world = given([]).when("root", bound).then_is_done();
    let create_child = |networks: &[&str]| {
        let networks = networks.iter().map(|text| text.parse().unwrap()).collect();
        let password = password_hash(1);
        let grants = Grants { networks, ..login_grants(&["root"]) };
        let spec = UserSpec { name: identity_name("zed"), password, grants, requires_totp: false };
        let world = world.clone();
        send_from(world, "ana", Some("10.1.2.3"), Command::Identity(Box::new(IdentityCommand::CreateUser(spec))))
    };
    create_child(&[]).then_refuses(
        "the calling token is restricted to certain networks, so the login must be restricted to networks within them",
    );
    create_child(&["11.0.0.0/8"]).then_refuses("11.0.0.0/8 is not within the networks of the calling token");
    create_child(&["10.1.0.0/16"]).then_is_done();
}

#[test]
fn a_network_bound_token_cannot_configure_logins_that_are_allowed_from_anywhere() {
    let bound = token_with("ana", |spec| {
        spec.networks = vec!["10.0.0.0/8".parse().unwrap()];
        spec.policies = vec![policy("all")];
    });
    let all = put_policy("all", vec![rule("create update identities", "*")]);
    // The role has no settings entry of its own, but it still applies.
    let world = given([done(create_environment("vault")), done(all)]);
    let world = world.and(super::directories::role("ldap.people", "ldap", None, "all")).when("root", bound).then_is_done();
    let name = identity_name("ci");
    let grants = login_grants(&["all"]);
    let world = world.and(done(identity_request(IdentityCommand::CreateMachine {
        name,
        role_id: [4; 16],
        grants,
        secret_ttl_ms: 0,
        secret_uses: 0,
    })));
    for at in ["logins-elsewhere/ldap", "approles/ci"] {
        let settings = put_in("vault", at)(&mut world.clone());
        let outcome = send_from(world.clone(), "ana", Some("10.1.2.3"), settings);
        outcome.then_refuses("this login is allowed from networks outside those of the calling token: restrict it first");
    }
}

#[test]
fn an_environment_bound_token_cannot_create_tokens() {
    let bound = token_with("ana", |spec| spec.environments = vec![environment("staging")]);
    given([])
        .when("root", bound)
        .when("ana", create_token("bob", &["root"]))
        .then_denies("ana may not see or change tokens (bob): the token is valid in staging only");
}

#[test]
fn revoking_a_token_revokes_all_its_descendants() {
    let world = given([])
        .when("root", token_with("ana", |_| ()))
        .when("ana", token_with("bob", |_| ()))
        .when("bob", token_with("carol", |_| ()))
        .when("ana", token_with("dora", |_| ()))
        .when("root", token_with("else", |_| ()))
        .then_is_done();
    let world = world.when("root", revoke("bob")).then_records(["token.revoke - bob done"]).then_is_done();
    let world = world.when("carol", lookup_self()).then_is_not_authenticated().world;
    let world = world.when("dora", lookup_self()).by("dora").then_is_done();
    let world = world.when("root", revoke("ana")).then_is_done();
    let world = world.when("dora", lookup_self()).then_is_not_authenticated().world;
    world.when("else", lookup_self()).by("else");
}

#[test]
fn child_tokens_expire_with_their_parent() {
    let world = given([])
        .when("root", token_with("ana", |spec| spec.ttl_ms = 60_000))
        .when("ana", token_with("bob", |_| ()))
        .then_is_done();
    let world = world.and(later_ms(60_000)).when("bob", lookup_self()).then_is_not_authenticated().world;
    // Both tokens are removed by a single record for the parent.
    let world =
        world.when("root", create_token("new", &["root"])).then_records(["token.revoke - ana done", "token.create - new done"]);
    assert_eq!(world.world.state.tokens().count(), 2);
}

#[test]
fn creating_an_orphan_token_requires_the_identities_capability() {
    given([granted("eve", "tokens", "*")])
        .when("root", token_with("ana", |spec| spec.ttl_ms = 60_000))
        .when("ana", token_with("bob", |spec| spec.orphan = true))
        .when("root", revoke("ana"))
        .when("bob", lookup_self())
        .by("bob")
        .when(
            "eve",
            Box::new(|_| {
                let spec = TokenSpec::plain([9; 32], principal("x"), vec![policy("of-eve")], 0);
                Command::CreateToken(Box::new(TokenSpec { orphan: true, ..spec }))
            }),
        )
        .then_denies(
            "eve may not orphan x in the system: creating an orphan token requires the policy root, or the capability \
             identities on token/create-orphan in vault",
        );
}

#[test]
fn tokens_can_be_nested_at_most_eight_deep() {
    const NAMES: [&str; 8] = ["a", "b", "c", "d", "e", "f", "g", "h"];
    let mut world = given([]);
    let mut creator = "root";
    for name in &NAMES[..limits::TOKEN_DEPTH_MAX - 1] {
        world = world.when(creator, token_with(name, |_| ())).then_is_done();
        creator = name;
    }
    world
        .when(creator, token_with("h", |_| ()))
        .then_refuses("child tokens can be nested at most 8 deep: use a token higher up the chain");
}

#[test]
fn a_lookup_by_accessor_without_permission_does_not_reveal_whether_the_token_exists() {
    let world = given([granted("ana", "read", "*"), granted("bob", "read", "*")]);
    let accessor = world.accessor("bob");
    let lookup = |accessor| identity_request(IdentityCommand::LookupToken { accessor });
    let outcome = world.when("ana", lookup(accessor));
    let message = outcome.rejection().to_string().replace(&accessor.to_string(), "X");
    let outcome = outcome.when("ana", lookup(Accessor([3; 12])));
    assert_eq!(outcome.rejection().to_string().replace(&Accessor([3; 12]).to_string(), "X"), message);
    let outcome = outcome.when("bob", lookup(accessor)).by("bob");
    let outcome = outcome.when("root", lookup(accessor)).then_records([&format!("token.lookup - {accessor} done")]);
    outcome.when("root", lookup(Accessor([3; 12]))).then_refuses("token 030303030303030303030303 does not exist");
}

#[test]
fn counting_a_use_does_not_create_a_receipt() {
    let world = given([added("a", 1)]).when("root", token_with("ana", |spec| spec.uses_max = 9)).then_is_done();
    let outcome = world.when_with_id(7, 7, "ana", read("a")).then_reads(["a v1"]);
    let outcome = outcome.when_with_id(7, 7, "ana", read("a")).then_reads(["a v1"]);
    assert!(!outcome.decision.events.iter().any(|event| matches!(event, Event::AnsweredAgain { .. })));
}

#[test]
fn catching_up_and_wrapping_a_response_consume_no_uses() {
    let world = given([granted("ana", "read", "*"), added("a", 1)]);
    let mut world = world.when("root", token_with("ana", |spec| spec.uses_max = 2)).then_is_done();
    let uses_left = |world: &World| world.state.token(&world.credential("ana")).unwrap().terms.uses_left;
    for _ in 0..3 {
        world = world.when("ana", Box::new(|_| Command::CatchUp)).then_is_done();
    }
    assert_eq!(uses_left(&world), Some(2));
    let wrap = |number: u8| -> Request {
        let payload = b"<<ciphertext>> of a value".to_vec().into();
        let about = "secret production:a".into();
        identity_request(IdentityCommand::Wrap(WrapSpec { hash: [number; 32], payload, about, ttl_ms: 60_000, of: None }))
    };
    let world = world.when("ana", read("a")).when("ana", wrap(1)).then_is_done();
    assert_eq!(uses_left(&world), Some(1));
    // Wrapping data that the caller supplies does consume a use.
    let wrap_request = |number: u8| -> Request {
        let payload = b"<<ciphertext>> of a note".to_vec().into();
        let about = "bytes: a note".into();
        identity_request(IdentityCommand::WrapGiven(WrapSpec { hash: [number; 32], payload, about, ttl_ms: 60_000, of: None }))
    };
    let spent = world.clone().when("ana", wrap_request(7)).then_is_done();
    assert_eq!(uses_left(&spent), Some(0));
    spent.when("ana", wrap_request(8)).then_is_not_authenticated();
    // The response to the last use can still be wrapped during a grace period. All other requests fail.
    let world = world.when("ana", read("a")).when("ana", wrap(2)).then_is_done();
    assert_eq!(uses_left(&world), Some(0));
    world
        .when("ana", Box::new(|_| Command::CatchUp))
        .then_is_not_authenticated()
        .and(later_ms(limits::LAST_USE_GRACE_MS))
        .when("ana", wrap(3))
        .then_is_not_authenticated();
}
