//! What disabling or deleting a user revokes, and what a new user with the same name inherits.

use super::*;
use node_domain::areas::entities::{Action as EntityAction, AliasRef, EntitiesCommand, EntityId, EntitySettings, NamedCommand};
use node_domain::identity::{LoginCommand, WrapSpec};
use node_domain::token::TokenSpec;

const WRAPPING: [u8; 32] = [7; 32];
const SELF_ENABLING: &str = "ana is disabled and could be using this token";

/// An orphan token in the name of `whom`, which the test then knows as `label`.
fn orphan(label: &'static str, whom: &'static str) -> Request {
    Box::new(move |world| {
        let hash = world.next_token_hash();
        world.use_token(label, hash);
        Command::CreateToken(Box::new(TokenSpec {
            orphan: true,
            ..TokenSpec::plain(hash, principal(whom), vec![policy("admin")], 0)
        }))
    })
}

fn entity(action: EntityAction) -> Request {
    let named = NamedCommand { name: "ana-senior".into(), action, ids: [EntityId([1; 16]), EntityId([2; 16])] };
    Box::new(|_| Command::Area(Box::new(AreaCommand::Entities(EntitiesCommand::Named(Box::new(named))))))
}

fn put_entity(disabled: bool) -> Request {
    entity(EntityAction::PutEntity(EntitySettings { disabled, policies: vec![policy("admin")], ..EntitySettings::default() }))
}

fn link() -> Request {
    entity(EntityAction::Link(principal("ana")))
}

fn enable() -> Request {
    identity(IdentityCommand::EnableUser { name: name("ana") })
}

fn unwrap() -> Request {
    Box::new(|_| Command::Login(Box::new(LoginCommand::Unwrap { hash: WRAPPING })))
}

fn with_credentials(level: u32) -> World {
    let wrap = WrapSpec { hash: WRAPPING, payload: "sealed".into(), about: "text".into(), ttl_ms: 60_000, of: None };
    given_at(
        level,
        [
            people(),
            done(put_entity(false)),
            done(link()),
            done(orphan("issued", "ana")),
            by("ana", orphan("own", "ana")),
            by("ana", orphan("service", "service")),
            by("ana", identity(IdentityCommand::WrapGiven(wrap))),
        ],
    )
}

#[test]
fn disabling_or_deleting_a_user_revokes_their_tokens_and_wrapping_tokens() {
    with_credentials(NEWEST_LEVEL).when("ben", unwrap()).then_is_done();
    for leave in [
        disable("ana"),
        delete_ana(),
        put_entity(true),
        apply("user:ana", Action::Revoke),
        apply("entity:ana-senior", Action::Revoke),
    ] {
        let mut world = with_credentials(NEWEST_LEVEL).when("ben", leave).then_is_done();
        for token in ["ana", "issued", "own"] {
            world = world.when(token, read("app/db")).then_is_not_authenticated().world;
        }
        let world = world.when("ben", unwrap()).then_fails_with("unknown or has expired");
        let remaining = format!("orphan-token:{}", world.accessor("service"));
        assert!(inventory(&world).contains(&remaining));
        let world = world.when("service", read("app/db")).then_is_done();
        world.and(by("ben", apply(&remaining, Action::Revoke))).when("service", read("app/db")).then_is_not_authenticated();
    }
}

#[test]
fn a_child_token_in_another_name_is_listed_and_loses_its_wrappings() {
    let wrap = WrapSpec { hash: WRAPPING, payload: "sealed".into(), about: "text".into(), ttl_ms: 60_000, of: None };
    let mut world = given([people()]);
    world.token_for("ana", "script", vec![policy("admin")], 0);
    let world = world.and(by("script", identity(IdentityCommand::WrapGiven(wrap))));
    assert_eq!(inventory(&world), ["user:ana", "tokens:ana", "child-name:script"]);
    world.and(done(disable("ana"))).when("ben", unwrap()).then_fails_with("unknown or has expired");
}

#[test]
fn tokens_that_an_old_log_left_to_a_disabled_user_are_listed_and_cannot_enable_the_user() {
    let world = with_credentials(BEFORE_OWNERS).and(done(disable("ana"))).migrated();
    assert!(inventory(&world).contains(&"tokens:ana".to_owned()));
    let world = world.when("own", enable()).then_fails_with(SELF_ENABLING);
    let world = world.and(done(disable("ana")));
    world.when("own", read("app/db")).then_is_not_authenticated();
}

#[test]
fn a_token_created_by_a_disabled_user_cannot_enable_that_user_or_their_entity() {
    let mut world = with_credentials(NEWEST_LEVEL).and(done(disable("ana"))).and(done(put_entity(true)));
    let unlink = entity(EntityAction::Unlink(AliasRef::Principal(principal("ana"))));
    for request in [enable(), put_entity(false), unlink, entity(EntityAction::DeleteEntity)] {
        world = world.when("service", request).then_fails_with(SELF_ENABLING);
    }
    let world = world.when("root", create_token("ana", &["admin"])).then_fails_with("ana is disabled");
    world.and(by("ben", enable())).and(by("ben", put_entity(false))).and(logged_in("ana"));
}

#[test]
fn a_disabled_user_can_be_enabled_by_an_administrator_that_the_user_created() {
    let world = given([people(), by("ana", create_user("cat", &["admin"])), logged_in("cat"), done(disable("ana"))]);
    assert_eq!(inventory(&world), ["account:cat"]);
    world.when("cat", enable()).then_is_done();
}

#[test]
fn enabling_an_entity_brings_back_its_tokens_unless_they_were_revoked() {
    let disabled = with_credentials(NEWEST_LEVEL).and(done(put_entity(true)));
    disabled.clone().and(done(put_entity(false))).when("issued", read("app/db")).then_is_done();
    let revoked = disabled.and(done(apply("tokens:ana", Action::Revoke)));
    revoked.and(done(put_entity(false))).when("issued", read("app/db")).then_is_not_authenticated();
}

#[test]
fn disabling_a_user_named_like_a_service_does_not_revoke_the_tokens_of_the_service() {
    let world = given([people(), done(orphan("ci", "ci")), by("ana", create_user("ci", &["admin"])), by("ana", disable("ci"))]);
    world.when("ci", read("app/db")).then_is_done();
}

#[test]
fn a_new_user_gets_the_entity_of_a_deleted_one_only_by_a_new_link() {
    let world = with_credentials(NEWEST_LEVEL).and(done(delete_ana())).and(done(put_policy("staff", vec![rule("list", "*")])));
    let created = world.when("root", create_user("ana", &["staff"]));
    assert_eq!(created.lines()[..2], ["user.create - ana done", "entity.put - entity/ana-senior done"]);
    let world = created.and(logged_in("ana")).when("ana", read("app/db")).then_fails_with("may not read");
    world.and(done(link())).when("ana", read("app/db")).then_is_done();
}

#[test]
fn nobody_revokes_their_own_access_or_that_of_root() {
    let world = given([people()]).when("ana", apply("user:ana", Action::Revoke)).then_fails_with("your token would be revoked");
    let of_root = OffboardingCommand::Apply { name: principal("root"), item: id("tokens:root"), action: Action::Revoke };
    world.when("ben", ask(of_root)).then_fails_with("cannot be offboarded");
}
