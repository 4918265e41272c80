//! Creating a token needs permission and never grants more than the creator holds. Expiry depends only on record timestamps.

use super::*;
use node_domain::command::TokenSpec;
use node_domain::ids::Accessor;
use node_domain::state::StateRow;
use node_domain::token::Token;
use node_domain::{Command, Context, Event, decide, limits};
use std::sync::Arc;

#[test]
fn a_token_is_created_for_a_principal_with_existing_policies() {
    given([done(put_policy("readers", vec![rule("read", "*")])), added("a", 1), holds_token("ana", &["readers"], 0)])
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .when("root", create_token("bob", &["readers"]))
        .then_records(["token.create - bob done"])
        .when("root", create_token("bob", &["writers"]))
        .then_refuses("policy writers does not exist")
        .then_records(["token.create - bob refused"])
        .when("root", create_token("bob", &[]))
        .then_refuses("at least one policy or role is required, and at most 256 policies are allowed");
}

#[test]
fn a_token_has_at_most_256_policies() {
    let create_with_policy_count = |count: usize| -> Request {
        let policies = vec![policy("root"); count];
        Box::new(move |_| Command::CreateToken(Box::new(TokenSpec::plain([5; 32], principal("bob"), policies, 0))))
    };
    given([])
        .when("root", create_with_policy_count(limits::TOKEN_POLICIES_MAX + 1))
        .then_refuses("at least one policy or role is required, and at most 256 policies are allowed")
        .when("root", create_with_policy_count(limits::TOKEN_POLICIES_MAX))
        .then_is_done();
}

#[test]
fn a_token_is_identified_by_its_hash_and_cannot_be_created_twice() {
    let create = || -> Request {
        Box::new(|_| Command::CreateToken(Box::new(TokenSpec::plain([5; 32], principal("bob"), vec![policy("root")], 0))))
    };
    let accessor = Accessor::from_hash(&[5; 32]);
    given([]).when("root", create()).when("root", create()).then_refuses(&format!("token {accessor} exists already"));
}

#[test]
fn creating_tokens_needs_the_capability_on_the_principal() {
    given([granted("ana", "tokens", "ci-*")])
        .when("ana", create_token("ci-build", &["of-ana"]))
        .then_records(["token.create - ci-build done"])
        .by("ana")
        .when("ana", create_token("bob", &["of-ana"]))
        .then_denies("ana may not see or change tokens (bob): no rule allows it")
        .then_records(["token.create - bob denied"]);
}

#[test]
fn permission_on_token_create_allows_tokens_only_in_the_callers_own_name() {
    given([granted_in("vault", "ana", "tokens", "token/create")])
        .when("ana", create_token("ana", &["of-ana"]))
        .then_records(["token.create - ana done"])
        .by("ana")
        .when("ana", create_token("bob", &["of-ana"]))
        .then_denies("ana may not see or change tokens (bob): no rule allows it")
        .and(denied("ana", "tokens", "ana"))
        .when("ana", create_token("ana", &["of-ana"]))
        .then_denies("ana may not see or change tokens (ana): policy of-ana denies ana");
}

#[test]
fn a_caller_cannot_grant_a_policy_they_do_not_hold() {
    given([granted("ana", "tokens", "*"), granted("bob", "read", "*")])
        .when("ana", create_token("carol", &["of-bob"]))
        .then_denies_because("ana may not grant policy of-bob in the system: only the holder of a policy may grant it")
        .then_records(["token.create - carol denied"])
        .when("ana", create_token("carol", &["of-ana", "root"]))
        .then_denies("ana may not grant policy root in the system: only the holder of a policy may grant it")
        .when("ana", create_token("carol", &["of-ana"]))
        .then_is_done();
}

#[test]
fn a_caller_cannot_grant_access_while_omitting_the_policy_that_denies_it_to_them() {
    let facts = || {
        let lead = [granted("lead", "read tokens", "*"), granted("aside", "read", "other/*")];
        given(lead).and(denied("night", "read", "db/*")).and(holds_token("lea", &["of-lead", "of-aside", "of-night"], 0))
    };
    let expected = "lea may not grant fewer denials than of-night in the system: policy of-night denies lea part of what this would grant: \
         grant that policy, too";
    facts().when("lea", create_token("lea", &["of-lead"])).then_denies(expected);
    facts().when("lea", create_token("lea", &["of-lead", "of-night"])).then_is_done();
    facts().when("lea", create_token("lea", &["of-aside"])).then_is_done();
    facts().and(holds_token("lea", &["root", "of-night"], 0)).when("lea", create_token("bob", &["of-lead"])).then_is_done();
}

#[test]
fn a_caller_cannot_omit_a_deny_rule_that_applies_through_another_path() {
    let issuer = "pki/web/issuer/prod*";
    let try_create_token = |capability: &'static str, allowed: &'static str, denied_pattern: &'static str| {
        let lead =
            [granted("lead", "tokens", "lea"), granted("lead", capability, allowed), denied("night", capability, denied_pattern)];
        given(lead).and(holds_token("lea", &["of-lead", "of-night"], 0)).when("lea", create_token("lea", &["of-lead"]))
    };
    for (capability, allowed, denied_pattern) in [
        // A connection has a name and a path.
        ("governance", "~databases/config/*", "payroll-db"),
        ("governance", "payroll-*", "~databases/config/payroll-db"),
        // The default issuer signs when none is named. Another issuer can be given its name, and all issuers are deleted together.
        ("update", "pki/web/sign-verbatim", issuer),
        ("update", "pki/+/root/*", issuer),
        ("update", "pki/web/sign-verbatim", "pki/web/iss*"),
        ("update", "pki/web/issuer/next", issuer),
        ("destroy", "pki/web/all", issuer),
        // A caller who creates a token in their own name must not be denied that name.
        ("tokens", "token/create", "ci-*"),
    ] {
        let message = try_create_token(capability, allowed, denied_pattern).rejection().to_string();
        assert!(
            message.contains("policy of-night denies lea part of what this would grant"),
            "{allowed} without {denied_pattern}: {message}"
        );
    }
    for (capability, allowed, denied_pattern) in [
        ("governance", "~databases/config/orders-db", "payroll-db"),
        ("read", "~databases/config/*", "payroll-db"),
        ("update", "pki/web/issue/server", issuer),
        ("update", "pki/web/issuer/next/sign-verbatim", issuer),
        ("update", "pki/api/sign-verbatim", issuer),
        ("update", "pki/web/sign-verbatim", "pki/web/issue/server"),
        ("read", "pki/web/certs", issuer),
    ] {
        try_create_token(capability, allowed, denied_pattern).then_is_done();
    }
}

#[test]
fn a_holder_of_root_can_grant_any_policy() {
    given([granted("bob", "read", "*"), holds_token("ana", &["root"], 0)])
        .when("ana", create_token("carol", &["of-bob", "root"]))
        .then_is_done();
}

#[test]
fn a_token_is_valid_until_its_expiry_time() {
    let world = given([granted("x", "read", "*"), added("a", 1), holds_token("ana", &["of-x"], 60_000)]);
    let end = world.token_expiry("ana").unwrap();
    let mut world = world;
    world.now.0 = end.0 - 1_001;
    let mut world = world.when("ana", read("a")).then_reads(["a v1"]).by("ana").world;
    world.now.0 = end.0 - 1_000;
    world.when("ana", read("a")).then_is_not_authenticated().then_records(["secret.read production a denied"]);
}

#[test]
fn a_clock_that_goes_back_does_not_revive_an_expired_token() {
    given([granted("x", "read", "*"), added("a", 1), holds_token("ana", &["of-x"], 60_000), later_ms(60_000)])
        .when("ana", read("a"))
        .then_is_not_authenticated()
        .and(earlier_ms(50_000))
        .when("ana", read("a"))
        .then_is_not_authenticated();
}

#[test]
fn a_token_never_outlives_its_parent() {
    let world = given([granted("x", "tokens", "*"), holds_token("ana", &["of-x"], 60_000)]);
    let end = world.token_expiry("ana");
    for ttl_ms in [0, 60_001, u64::MAX] {
        let hash = [9; 32];
        let created = Command::CreateToken(Box::new(TokenSpec::plain(hash, principal("bob"), vec![policy("of-x")], ttl_ms)));
        let world = given([granted("x", "tokens", "*"), holds_token("ana", &["of-x"], 60_000)]);
        let world = world.when("ana", Box::new(|_| created)).then_is_done();
        assert_eq!(
            world.state.token_by_accessor(&Accessor::from_hash(&hash)).unwrap().expires,
            world.token_expiry("ana"),
            "{ttl_ms}"
        );
    }
    let mut world = world;
    world.token_for("ana", "bob", vec![policy("of-x")], 1_000);
    assert!(world.token_expiry("bob") < end);
}

#[test]
fn a_non_expiring_token_can_create_a_non_expiring_token() {
    let world = given([granted("ana", "tokens", "*")]);
    assert_eq!(world.token_expiry("ana"), None);
}

#[test]
fn a_revoked_token_is_rejected() {
    given([granted("ana", "read", "*"), added("a", 1)])
        .when("root", revoke("ana"))
        .then_records(["token.revoke - ana done"])
        .when("ana", read("a"))
        .then_is_not_authenticated();
}

#[test]
fn any_caller_can_revoke_their_own_token() {
    given([granted("ana", "read", "*")]).when("ana", revoke("ana")).then_records(["token.revoke - ana done"]).by("ana");
}

#[test]
fn revoking_another_token_needs_the_capability_on_its_principal() {
    given([granted("ana", "tokens", "ci-*"), granted("ci-build", "read", "*"), granted("bob", "read", "*")])
        .when("ana", revoke("ci-build"))
        .then_records(["token.revoke - ci-build done"])
        .when("ana", revoke("bob"))
        .and(granted("carol", "tokens", "*"))
        .when("carol", revoke("bob"))
        .then_records(["token.revoke - bob done"]);
}

#[test]
fn a_missing_token_cannot_be_revoked() {
    let accessor = Accessor([3; 12]);
    given([])
        .when("root", Box::new(move |_| Command::RevokeToken { accessor }))
        .then_refuses("token 030303030303030303030303 does not exist")
        .then_records(["token.revoke - 030303030303030303030303 refused"]);
}

#[test]
fn any_caller_can_look_up_their_own_token_and_the_record_names_it() {
    let world = given([granted("ana", "read", "db/*")]);
    let accessor = world.accessor("ana");
    world.when("ana", lookup_self()).then_records([&format!("token.lookup-self - {accessor} done")]);
}

#[test]
fn listing_tokens_needs_the_capability_on_all_of_them() {
    given([granted("ana", "tokens", "*"), granted("bob", "tokens", "ci-*")])
        .when("ana", list_tokens())
        .then_records(["token.list - - done"])
        .when("bob", list_tokens())
        .then_denies("bob may not see or change tokens: no rule allows it")
        .then_records(["token.list - - denied"]);
}

#[test]
fn the_principal_name_of_the_cluster_is_reserved() {
    given([granted("ana", "tokens", "*")])
        .when("root", create_token("holdfast", &["root"]))
        .then_refuses("the principal holdfast is reserved for the cluster itself: choose another name")
        .then_records(["token.create - holdfast refused"])
        .when("ana", create_token("holdfast", &["of-ana"]))
        .then_refuses("the principal holdfast is reserved for the cluster itself: choose another name")
        .and(granted("bob", "tokens", "ci-*"))
        .when("bob", create_token("holdfast", &["of-bob"]))
        .then_denies("bob may not see or change tokens (holdfast): no rule allows it");
}

#[test]
fn only_a_holder_of_the_root_policy_can_create_a_token_named_root() {
    given([granted("ana", "tokens", "*"), holds_token("bob", &["root"], 0)])
        .when("ana", create_token("root", &["of-ana"]))
        .then_denies("ana may not see or change tokens (root): only a holder of the policy root may create a token for root")
        .then_records(["token.create - root denied"])
        .when("bob", create_token("root", &["of-ana"]))
        .then_refuses("a token with the name root must have the policy root: choose another name")
        .when("bob", create_token("root", &["root"]))
        .then_records(["token.create - root done"])
        .by("bob");
}

/// A world in which `count` tokens for `late` have expired at different times, and the token for `living` has not.
fn with_expired_tokens(count: usize) -> World {
    let world = given([granted("x", "read", "*"), holds_token("living", &["of-x"], 3_600_000)]);
    // The token that was created last expires first.
    let world = (0..count).fold(world, |world, index| world.and(holds_token("late", &["of-x"], 600_000 - 10_000 * index as u64)));
    world.and(later_ms(600_000))
}

#[test]
fn creating_a_token_removes_expired_tokens() {
    let outcome = with_expired_tokens(2).when("root", create_token("new", &["of-x"])).then_records([
        "token.revoke - late done",
        "token.revoke - late done",
        "token.create - new done",
    ]);
    let created = outcome.world.state.tokens().find(|token| token.principal.as_str() == "new").unwrap();
    assert_eq!(created.created, outcome.world.state.stamp());
    let mut names: Vec<_> = outcome.world.state.tokens().map(|token| token.principal.to_string()).collect();
    names.sort();
    assert_eq!(names, ["living", "new", "root", "x"]);
    outcome.when("root", create_token("newer", &["of-x"])).then_records(["token.create - newer done"]);
}

#[test]
fn creating_a_token_removes_at_most_sixteen_expired_tokens_in_order_of_expiry() {
    let world = with_expired_tokens(limits::TOKENS_SWEPT_MAX + 3);
    let ends: Vec<_> = world.state.expired_tokens(world.now).map(|token| token.accessor).collect();
    assert_eq!(ends.len(), limits::TOKENS_SWEPT_MAX + 3);
    let outcome = world.when("root", create_token("new", &["of-x"]));
    let gone = outcome.decision.events.iter().filter_map(|event| match event {
        Event::TokenRevoked { accessor, .. } => Some(*accessor),
        _ => None,
    });
    let gone: Vec<_> = gone.collect();
    assert_eq!(gone, ends[..limits::TOKENS_SWEPT_MAX]);
    let outcome = outcome.when("root", create_token("newer", &["of-x"]));
    assert_eq!(outcome.decision.events.len(), 3 + 1);
    assert_eq!(outcome.world.state.expired_tokens(outcome.world.now).count(), 0);
}

#[test]
fn a_refused_token_creation_removes_no_expired_tokens() {
    let outcome =
        with_expired_tokens(2).when("root", create_token("new", &["nowhere"])).then_refuses("policy nowhere does not exist");
    assert_eq!(outcome.world.state.tokens().count(), 5);
}

#[test]
fn at_the_token_limit_a_new_token_is_refused_unless_some_have_expired() {
    let initialized = given([]).state;
    let root = Token::clone(initialized.authenticate(Some(&[0; 32]), None, initialized.stamp()).unwrap());
    let mut full = initialized.clone();
    for at in initialized.tokens().count() as u64..limits::TOKENS_MAX as u64 {
        let mut hash = [7; 32];
        hash[..8].copy_from_slice(&at.to_be_bytes());
        let expires = (at == 1).then_some(initialized.stamp().plus_ms(60_000));
        let mut accessor = [7; 12];
        accessor[..8].copy_from_slice(&at.to_be_bytes());
        let token = Token { hash, accessor: Accessor(accessor), expires, ..root.clone() };
        full.load_row(StateRow::Token(Arc::new(token))).unwrap();
    }
    let create = |after_ms| {
        let stamp = initialized.stamp().plus_ms(after_ms);
        let context = Context { credential: Some([0; 32]), request: [1; 16], fingerprint: 1, ..Context::at(stamp) };
        let hash = [9; 32];
        let principal = principal("bob");
        let policies = vec![policy("root")];
        decide(&full, &context, Command::CreateToken(Box::new(TokenSpec::plain(hash, principal, policies, 0))))
            .map(|(events, _)| events.len())
    };
    assert_eq!(create(59_999).unwrap_err().to_string(), "the limit of 1000000 active tokens is reached: revoke some");
    assert_eq!(create(60_000), Ok(2));
}
