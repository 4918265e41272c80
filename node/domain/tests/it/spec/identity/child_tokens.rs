//! A child token is evaluated through the login from which it derives.

use super::groups::{internal, link, put_entity};
use super::*;
use node_domain::identity::{TokenAttributes, VaultTokenSpec};
use node_domain::policy::{AccessRequest, Conditions, Rule, TestedCaller};

/// Ana has logged in. She may read `recent` for 10 seconds, `strict` with a second factor, and `db` through the group `ops`.
fn world_with_login() -> World {
    let recent = Conditions { token_age_ms_max: Some(10_000), ..Conditions::default() };
    let strict = Conditions { mfa: true, ..Conditions::default() };
    let own = vec![
        rule("tokens identities", "*"),
        Rule { conditions: recent, ..rule("read", "recent") },
        Rule { conditions: strict, ..rule("read", "strict") },
    ];
    given([
        added("recent", 1),
        added("strict", 1),
        added("db", 1),
        done(put_policy("own", own)),
        done(put_policy("db", vec![rule("read", "db")])),
        done(create_user("ana", login_grants(&["own"]))),
        done(put_entity("ana", &[])),
        done(link("ana", "ana")),
        done(internal("ops", &["db"], &["ana"], &[])),
    ])
    .when("nobody", password_login("ana"))
    .then_is_done()
}

/// `creator` creates a token with both policies, which `holder` uses from now on.
fn with_token(world: World, creator: &str, holder: &str, orphan: bool) -> World {
    with_named_token(world, creator, holder, holder, orphan)
}

fn with_named_token(mut world: World, creator: &str, holder: &str, name: &str, orphan: bool) -> World {
    let hash = world.next_token_hash();
    let spec = TokenSpec { orphan, ..TokenSpec::plain(hash, principal(name), vec![policy("own"), policy("db")], 50_000) };
    world.establish_as(creator, Command::CreateToken(Box::new(spec)));
    world.use_token(holder, hash);
    world
}

fn with_descendants(world: World) -> World {
    with_token(with_token(world, "ana", "child", false), "child", "grandchild", false)
}

fn may_read(world: &World, who: &str, secret_path: &'static str) -> bool {
    world.clone().when(who, read(secret_path)).answer.is_ok()
}

fn without_group(world: World) -> World {
    world.and(done(internal("ops", &[], &["ana"], &[])))
}

#[test]
fn descendants_in_the_own_name_are_as_old_as_their_login_and_have_its_second_factor() {
    let world = with_named_token(world_with_login().and(later_ms(8_000)), "ana", "child", "ana", false);
    let world = with_named_token(world, "child", "grandchild", "ana", false);
    let later = world.clone().and(later_ms(3_000));
    for who in ["ana", "child", "grandchild"] {
        assert!(may_read(&world, who, "recent"), "{who}");
        assert!(!may_read(&later, who, "recent"), "{who}");
        assert!(!may_read(&world, who, "strict"), "{who}");
    }
}

#[test]
fn a_token_in_another_name_has_its_own_age_only_if_its_issuer_may_create_orphans() {
    let recent = Conditions { token_age_ms_max: Some(10_000), ..Conditions::default() };
    let orphans = |conditions: &Conditions| vec![Rule { conditions: conditions.clone(), ..rule("identities", "*") }];
    let mfa = Conditions { mfa: true, ..Conditions::default() };
    let cases = [(orphans(&Conditions::default()), true), (vec![], false), (orphans(&recent), false), (orphans(&mfa), false)];
    for (mut rules, has_own_age) in cases {
        rules.extend([rule("tokens", "*"), Rule { conditions: recent.clone(), ..rule("read", "recent") }]);
        let world = world_with_login().and(done(put_policy("own", rules))).and(later_ms(11_000));
        let world = with_token(world, "ana", "job", false);
        assert_eq!(may_read(&world, "job", "recent"), has_own_age);
        let later = with_named_token(world.and(later_ms(11_000)), "job", "child", "job", false);
        assert!(!may_read(&later, "job", "recent") && !may_read(&later, "child", "recent"));
    }
}

#[test]
fn orphans_and_tokens_from_root_have_their_own_age_and_keep_their_policies() {
    let world = world_with_login().and(done(create_environment("vault"))).and(later_ms(11_000));
    let world = without_group(with_token(with_token(world, "ana", "orphan", true), "root", "issued", false));
    for who in ["orphan", "issued"] {
        assert!(may_read(&world, who, "recent") && may_read(&world, who, "db"), "{who}");
        let later = with_named_token(world.clone().and(later_ms(11_000)), who, "child", who, false);
        assert!(!may_read(&later, "child", "recent"), "{who}");
    }
}

#[test]
fn a_policy_test_can_assume_another_age_for_a_child() {
    let world = with_named_token(world_with_login().and(later_ms(11_000)), "ana", "child", "ana", false);
    let child = world.state.token_by_accessor(&world.accessor("child")).unwrap();
    for (token_age_ms, expected) in [(None, false), (Some(1_000), true)] {
        let request = AccessRequest { token_age_ms, ..question(TestedCaller::Oneself, "recent") };
        assert_eq!(request.evaluate(&world.state, child).unwrap()[0].1.verdict.is_allowed(), expected);
    }
}

#[test]
fn descendants_have_the_policy_of_a_group_only_while_their_login_does() {
    let world = with_descendants(world_with_login());
    let lost = without_group(world.clone());
    let regained = lost.clone().and(done(internal("ops", &["db"], &["ana"], &[])));
    for who in ["ana", "child", "grandchild"] {
        assert!(may_read(&world, who, "db"), "{who}");
        assert!(!may_read(&lost, who, "db") && may_read(&lost, who, "recent"), "{who}");
        assert!(may_read(&regained, who, "db"), "{who}");
    }
}

#[test]
fn a_lost_policy_cannot_be_granted_or_regained_as_an_orphan() {
    let world = without_group(with_descendants(world_with_login().and(done(create_environment("vault")))));
    let world = world.when("child", create_token("other", &["db"])).then_fails_with("only the holder of a policy may grant it");
    let accessor = world.accessor("ana");
    world.when("ana", identity_request(IdentityCommand::RevokeAlone { accessor })).then_fails_with("would give it back");
}

#[test]
fn a_client_cannot_declare_policies_as_inherited() {
    let mut world = world_with_login();
    let hash = world.next_token_hash();
    let mut note = TokenAttributes::new(Accessor::from_hash(&hash));
    note.metadata.insert(TokenAttributes::INHERITED.to_owned(), "own".to_owned());
    let spec = TokenSpec::plain(hash, principal("child"), vec![policy("own")], 1_000);
    world
        .when("ana", identity_request(IdentityCommand::CreateToken(Box::new(VaultTokenSpec { spec, note }))))
        .then_fails_with("is reserved");
}
