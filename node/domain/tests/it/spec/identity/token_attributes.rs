//! Tokens with Vault attributes, and orphan tokens, which outlive their parent.

use super::entities::{disabled, entity, login_at, puts};
use super::*;
use node_domain::areas::entities::EntityId;
use node_domain::identity::{TokenAttributes, VaultTokenSpec, token_principal};

/// Creates a token with attributes. It has the policy root unless `change` sets others.
fn create_with_attributes(who: &'static str, change: impl FnOnce(&mut VaultTokenSpec) + 'static) -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        let spec = TokenSpec::plain(hash, principal(who), vec![policy("root")], 0);
        let mut token_spec = VaultTokenSpec { spec, note: TokenAttributes::new(Accessor::from_hash(&hash)) };
        change(&mut token_spec);
        world.use_token(who, hash);
        identity_request(IdentityCommand::CreateToken(Box::new(token_spec)))(world)
    })
}

/// Revokes the token of `owner`, but not its children.
fn revoke_without_children(whose: &'static str) -> Request {
    Box::new(move |world| identity_request(IdentityCommand::RevokeAlone { accessor: world.accessor(whose) })(world))
}

#[test]
fn a_token_without_the_default_policy_or_a_batch_token_is_restricted() {
    let bare = create_with_attributes("ana", |token_spec| {
        token_spec.spec.policies = vec![policy("of-bob")];
        token_spec.note.is_bare = true;
    });
    let outcome = given([added("a", 1), granted("bob", "read", "*")]).when("root", bare);
    let outcome = outcome.then_records(["token.create - ana done"]).when("ana", lookup_self());
    assert!(outcome.rejection().is_denial(), "{}", outcome.rejection());
    let outcome = outcome.and(granted("bob", "tokens", "ana")).when("ana", lookup_self()).then_is_done();
    let outcome = outcome
        .when("ana", read("a"))
        .then_reads(["a v1"])
        .when("root", create_with_attributes("job", |token_spec| token_spec.note.is_batch = true));
    let world = outcome.when("job", create_token("x", &["root"])).then_refuses("batch tokens cannot create tokens").world;
    let all = |is_bare| {
        create_with_attributes("all", move |token_spec| {
            token_spec.spec.policies = vec![policy("default")];
            token_spec.note.is_bare = is_bare;
        })
    };
    let world = world.and(done(put_policy("default", vec![rule("read", "*")]))).when("root", all(false)).then_is_done();
    let outcome = world.when("all", read("a")).then_reads(["a v1"]).when("root", all(true)).when("all", read("a"));
    assert!(outcome.rejection().is_denial(), "it has no other policy");
}

#[test]
fn token_metadata_is_bounded() {
    let with_metadata = |bytes| {
        create_with_attributes("ana", move |token_spec| drop(token_spec.note.metadata.insert("a".to_owned(), "x".repeat(bytes))))
    };
    let max_bytes = limits::TOKEN_METADATA_BYTES_MAX - 1;
    let outcome = given([]).when("root", with_metadata(max_bytes + 1));
    outcome
        .then_refuses("a token has at most 16 entries of metadata, of 1024 bytes in all")
        .when("root", with_metadata(max_bytes))
        .then_is_done();
}

#[test]
fn token_attributes_are_deleted_with_their_token() {
    let world = given([]).when("root", create_with_attributes("ana", |_| ())).then_is_done();
    let accessor = world.accessor("ana");
    assert!(world.state.identity().token_attributes(&accessor).is_some());
    let world = world.when("root", revoke("ana")).then_is_done();
    assert!(world.state.identity().token_attributes(&accessor).is_none());
}

#[test]
fn a_token_with_an_alias_has_the_policies_of_its_entity() {
    let holder = || token_principal("ci").unwrap();
    let job = move || {
        create_with_attributes("job", move |token_spec| {
            token_spec.spec.policies = vec![policy("of-other")];
            token_spec.note.holder = Some(holder());
        })
    };
    let facts = [granted("ops", "read", "a"), granted("other", "read tokens", "*")];
    let world = given(facts).and(added("a", 1)).when("root", puts(1, entity(&["of-ops"]))).then_is_done();
    let alias = login_at("token_1", EntityId([1; 16]), "ci", &[holder().as_str()]);
    let world = world.when("root", puts(4, alias)).then_is_done();
    let expected = "other may not grant policy of-ops in the system: only the holder of a policy may grant it";
    let world = world.when("other", job()).then_denies_because(expected).world;
    let world = world.when("root", job()).then_is_done();
    let token = world.state.token_by_accessor(&world.accessor("job")).unwrap();
    assert_eq!(world.state.policies_by_entity(token), [policy("of-ops")]);
}

#[test]
fn creating_a_token_with_an_alias_requires_permission_for_that_name() {
    let job = |who: &'static str, alias: &'static str| {
        create_with_attributes(who, move |token_spec| {
            token_spec.spec.policies = vec![policy("of-eve")];
            token_spec.note.holder = Some(token_principal(alias).unwrap());
        })
    };
    let world = given([granted("eve", "tokens", "job")]).and(done(puts(1, entity(&[]))));
    let world = world.and(done(puts(4, login_at("token_1", EntityId([1; 16]), "ci-1", &["token/ci-1"]))));
    let world =
        world.when("eve", job("job", "ci-1")).then_denies("eve may not see or change tokens (ci-1): no rule allows it").world;
    // A token of that entity can create others.
    let outcome =
        world.when("root", job("build", "ci-1")).when("build", job("job", "ci-1")).then_records(["token.create - job done"]);
    let outcome = outcome.when("build", job("job", "ci-2"));
    let outcome = outcome.then_denies("build may not see or change tokens (ci-2): no rule allows it");
    outcome.and(granted("eve", "tokens", "ci-*")).when("eve", job("job", "ci-2")).then_is_done();
}

#[test]
fn a_token_cannot_remove_a_denial_that_comes_from_its_entity() {
    let job = || {
        create_with_attributes("job", |token_spec| {
            token_spec.spec.policies = vec![policy("keepers")];
            token_spec.note.holder = Some(token_principal("ci").unwrap());
        })
    };
    let world = given([denied("night", "read", "a"), done(put_policy("keepers", vec![rule("identities", "*")]))]);
    let world = world.when("root", puts(1, entity(&["of-night"]))).then_is_done();
    let alias = login_at("token_1", EntityId([1; 16]), "ci", &["token/ci"]);
    let world = world.when("root", puts(4, alias)).when("root", job()).then_is_done();
    let refused = "job may not remove policy of-night in the system: you cannot change a policy that you hold, unless you hold the \
         policy root";
    let world =
        world.when("job", puts(1, entity(&[]))).then_denies_because(refused).when("root", puts(1, disabled())).then_is_done();
    world.when("root", job()).then_refuses("entity from given entity alias is disabled");
}

#[test]
fn with_the_orphan_permission_a_token_can_be_revoked_without_its_children() {
    let world = given([granted("eve", "tokens", "*"), granted("max", "tokens", "*")]);
    let world = world.and(granted_in("vault", "max", "identities", "token/create-orphan"));
    let bob = create_with_attributes("bob", |token_spec| token_spec.spec.ttl_ms = 60_000);
    let world = world.when("root", create_with_attributes("ana", |_| ())).when("ana", bob).then_is_done();
    let denied = "eve may not orphan ana in the system: creating an orphan token requires the policy root, or the capability identities \
         on token/create-orphan in vault";
    let outcome =
        world.when("eve", revoke_without_children("ana")).then_denies(denied).when("max", revoke_without_children("ana"));
    let outcome = outcome.then_records(["token.revoke - ana done"]).when("ana", lookup_self()).then_is_not_authenticated();
    let world = outcome.when("bob", lookup_self()).by("bob").world;
    let bob = world.accessor("bob");
    assert_eq!(world.state.token_by_accessor(&bob).unwrap().terms.parent, None);
    let makers = &world.state.identity().token_attributes(&bob).unwrap().makers;
    assert!(makers.contains(&principal("ana")) && makers.contains(&principal("root")), "its ancestors are recorded: {makers:?}");
}

#[test]
fn an_orphan_token_lasts_no_longer_than_a_login_unless_root_creates_it() {
    let permissions = [granted("max", "tokens", "*"), granted_in("vault", "max", "identities", "token/orphan")];
    let create_orphan = |who| {
        create_with_attributes(who, |token_spec| {
            token_spec.spec.orphan = true;
            token_spec.spec.policies = vec![policy("of-max")];
        })
    };
    let world = permissions.into_iter().fold(given([]), World::and);
    let world = world.when("max", create_orphan("left")).when("root", create_orphan("kept")).then_is_done();
    let end = world.token_expiry("left").unwrap();
    assert!(end <= world.now.plus_ms(limits::LOGIN_TTL_MS_MAX) && world.token_expiry("kept").is_none());
    let made = world
        .when("max", create_with_attributes("max", |token_spec| token_spec.spec.policies = vec![policy("of-max")]))
        .then_is_done();
    let why = "one of its child tokens can outlive a login: only a holder of the policy root may orphan that token";
    // A child that never expires, and one that can be renewed for a year.
    for (renewal_ms, ttl_ms_max) in [(0, 0), (60_000, 12 * limits::LOGIN_TTL_MS_MAX)] {
        let below = create_with_attributes("below", move |token_spec| {
            token_spec.spec.policies = vec![policy("of-max")];
            token_spec.spec.renewal_ms = renewal_ms;
            token_spec.spec.ttl_ms_max = ttl_ms_max;
        });
        let made = made.clone().when("max", below).then_is_done();
        made.when("max", revoke_without_children("max"))
            .then_refuses(why)
            .when("root", revoke_without_children("max"))
            .then_is_done();
    }
}
