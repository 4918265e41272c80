//! A read-only, names-only or use-only token has a part of its parent's current access, and nothing else.

use super::*;
use node_domain::Command;
use node_domain::command::TokenSpec;
use node_domain::identity::{IdentityCommand, TokenAttributes, VaultTokenSpec};
use node_domain::ids::Accessor;
use node_domain::policy::{Capability, TokenScope};
use proptest::collection::vec;
use proptest::proptest;

/// Creates the token of `tool`, after `change` has edited the request.
pub(super) fn create_scoped(scope: &'static str, change: fn(&mut TokenSpec)) -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        world.use_token("tool", hash);
        let mut spec = TokenSpec::plain(hash, principal("ana"), Vec::new(), 0);
        change(&mut spec);
        Command::Identity(Box::new(IdentityCommand::CreateScopedToken { spec: Box::new(spec), scope: scope.to_owned() }))
    })
}

/// Creates the token of `tool` as any release can: without a policy, and with metadata that looks like a scope.
fn create_lookalike() -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        world.use_token("tool", hash);
        let spec = TokenSpec::plain(hash, principal("ana"), vec![policy("default")], 0);
        let mut note = TokenAttributes { is_bare: true, ..TokenAttributes::new(Accessor::from_hash(&hash)) };
        note.metadata.insert(TokenAttributes::SCOPE.to_owned(), "read-only".to_owned());
        Command::Identity(Box::new(IdentityCommand::CreateToken(Box::new(VaultTokenSpec { spec, note }))))
    })
}

fn team() -> World {
    given([granted("ana", "read list create update delete tokens identities", "*"), added("shop/a", 1), added("shop-eu/a", 1)])
}

#[test]
fn a_read_only_token_reads_in_its_folders_in_its_parents_name_and_changes_nothing() {
    team()
        .when("ana", create_scoped("read-only shop/", |_| {}))
        .when("tool", read("shop/a"))
        .then_reads(["shop/a v1"])
        .by("ana")
        .when("tool", read("shop-eu/a"))
        .then_denies("ana may not read shop-eu/a in production: the token is read-only and limited to shop/")
        .when("tool", delete("shop/a"))
        .then_denies("ana may not change shop/a in production: the token is read-only and limited to shop/")
        .when("tool", create_token("ana", &["of-ana"]))
        .then_denies("ana may not perform token.create in the system: the token is read-only and limited to shop/");
}

#[test]
fn a_use_only_token_has_use_on_its_proxies_and_nothing_else() {
    let world = given([granted("ana", "read list use tokens", "*"), added("a", 1)])
        .when("ana", create_scoped("use-only vendor", |_| {}))
        .when("tool", read("a"))
        .then_denies("ana may not perform secret.read in production: the token is use-only and limited to vendor")
        .world;
    let token = world.state.token_by_accessor(&world.accessor("tool")).unwrap();
    let could = |capability, path| world.state.token_could(token, capability, Some(&environment("production")), path);
    assert!(could(Capability::Use, "proxy/vendor"));
    assert!(!could(Capability::Use, "proxy/vendor-2") && !could(Capability::Use, "vendor"));
    assert!(!could(Capability::Read, "proxy/vendor") && !could(Capability::List, "a"));
}

#[test]
fn a_scoped_token_loses_what_its_parent_loses() {
    team()
        .when("ana", create_scoped("read-only", |_| {}))
        .and(denied("ana", "read", "shop/*"))
        .when("tool", read("shop/a"))
        .then_denies("ana may not read shop/a in production: policy of-ana denies shop/*");
}

#[test]
fn a_scoped_token_is_a_child_in_the_callers_name_without_policies() {
    team()
        .when("ana", create_scoped("names-only", |spec| spec.principal = principal("ben")))
        .then_refuses("a read-only, names-only or use-only token has your own name, ana")
        .when("ana", create_scoped("names-only", |spec| spec.policies = vec![policy("root")]))
        .then_refuses(
            "a read-only, names-only or use-only token follows the policies of your own token, so it takes no policy or role",
        )
        .when("ana", create_scoped("names-only", |spec| spec.orphan = true))
        .then_refuses("a read-only, names-only or use-only token is revoked with your own token, so it cannot be an orphan")
        .when("ana", create_scoped("everything", |_| {}))
        .then_refuses("a read-only, names-only or use-only token needs a valid scope");
}

#[test]
fn metadata_that_looks_like_a_scope_gives_a_token_nothing() {
    let world = team().and(done(put_policy("default", vec![rule("list", "other")])));
    let world = world.when("root", create_lookalike()).then_is_done();
    let token = world.state.token_by_accessor(&world.accessor("tool")).unwrap();
    assert!(token.policies.is_empty() && token.terms.parent.is_some());
    assert_eq!(world.state.token_scope(token), None);
    assert!(world.when("tool", read("shop/a")).rejection().is_denial());
}

#[test]
fn only_its_own_scoped_child_keeps_a_token_from_being_revoked_alone() {
    let revoke_alone = || -> Request {
        Box::new(|world| Command::Identity(Box::new(IdentityCommand::RevokeAlone { accessor: world.accessor("ana") })))
    };
    let world = || {
        let mut world = team();
        world.token_for("ana", "job", vec![policy("of-ana")], 0);
        world
    };
    world().when("ana", create_scoped("read-only", |_| {})).when("root", revoke_alone()).then_fails_with("cannot outlive it");
    let of_job = create_scoped("read-only", |spec| spec.principal = principal("job"));
    world().when("job", of_job).then_is_done().when("root", revoke_alone()).then_is_done();
}

#[test]
fn the_scoped_token_of_an_administrator_is_not_administrative() {
    let world = team().when("ana", create_scoped("read-only", |_| {})).then_is_done();
    let is_administrative = |who| world.state.is_administrative(world.state.token_by_accessor(&world.accessor(who)).unwrap());
    assert_eq!([is_administrative("ana"), is_administrative("tool")], [true, false]);
}

proptest! {
    #[test]
    fn a_valid_scope_is_stored_without_a_change_of_meaning(is_names_only: bool, folders in vec("[a-c/ .*]{0,5}", 0..3)) {
        if let Ok(scope) = TokenScope::new(is_names_only, &folders) {
            assert_eq!(scope.encode().split(' ').count(), 1 + folders.len());
            assert_eq!(TokenScope::decode(&scope.encode()), Some(scope));
        }
    }

    #[test]
    fn a_valid_use_only_scope_is_stored_without_a_change_of_meaning(proxies in vec("[a-c/ .*]{0,3}", 0..3)) {
        if let Ok(scope) = TokenScope::use_only(&proxies) {
            assert_eq!(scope.encode().split(' ').count(), 1 + proxies.len());
            assert_eq!(TokenScope::decode(&scope.encode()), Some(scope));
        }
    }
}
