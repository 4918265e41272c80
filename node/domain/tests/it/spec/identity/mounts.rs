//! Aliases at a Vault auth mount belong to users whose tokens are signed by the keys in the mount's settings.
//!
//! An *alias* links a login to an entity (one person or application). An *issuer* is an identity provider.

use super::entities::{entity, login_at, puts, report_alias_login};
use super::*;
use node_domain::areas::entities::EntityId;
use node_domain::command::Selection;
use node_domain::identity::{Issuer, IssuerKeys};
use node_domain::secret::MetadataPatch;
use std::sync::LazyLock;

const ANA: EntityId = EntityId([1; 16]);
const VAULT: &str = "vault";
/// `logins-elsewhere/` is the released name of the folder that stores the settings of external auth mounts, such as JWT.
const SETTINGS: &str = "logins-elsewhere/jwt";

/// The default issuer URL, which most Kubernetes clusters share.
const URL: &str = "https://kubernetes.default.svc.cluster.local";

const WRONG_KEYS_DENIAL: &str = "eve may not see or change users, machines and other logins (entity/): no rule allows it; users of eve have aliases at an auth mount, and these \
     keys are not that mount's keys";

/// The accessor of the mount `jwt`.
pub(super) static JWT: LazyLock<String> = LazyLock::new(|| format!("jwt_{}", &blake3::hash(b"jwt auth/jwt/").to_hex()[..32]));

pub(super) fn issuer(name: &str, keys: &str) -> Request {
    issuer_granting(name, keys, "readers")
}

fn issuer_granting(name: &str, keys: &str, policy: &str) -> Request {
    identity_request(IdentityCommand::PutIssuer(Box::new(Issuer {
        name: identity_name(name),
        url: URL.into(),
        audience: "holdfast".into(),
        keys: IssuerKeys::Inline(keys.into()),
        bound_claims: [("a".to_owned(), "b".to_owned())].into(),
        grants: login_grants(&[policy]),
        version: 0,
        updated: Stamp(0),
    })))
}

/// Writes the settings of the mount `jwt` with these keys. `None` stores them without keys, as an earlier release did.
pub(super) fn settings(keys: Option<&'static str>) -> Fact {
    settings_at(SETTINGS, keys)
}

fn settings_at(secret_path: &'static str, keys: Option<&'static str>) -> Fact {
    Box::new(move |world| {
        if world.state.environment(&environment(VAULT)).is_err() {
            world.establish_all([create_environment(VAULT)]);
        }
        let source = keys.map(|keys| (Issuer::SOURCE.to_owned(), Issuer::source_of(URL, keys)));
        let about = MetadataPatch { custom: Some(source.into_iter().collect()), ..MetadataPatch::default() };
        let environment = environment(VAULT);
        let path = path(secret_path);
        let sealed = world.seal("settings");
        world.establish(Command::Put { environment, path, sealed, expect: None, about, patch: false });
    })
}

/// Eve may change only the role `eve` of the mount `jwt`.
fn with_eve() -> World {
    let readers = done(put_policy("readers", vec![rule("read", "*")]));
    given([readers, granted("eve", "identities", "eve"), done(puts(1, entity(&[])))])
}

/// Gives the role `eve` these keys.
fn put_eve_role(keys: &str) -> Request {
    issuer_granting("eve", keys, "of-eve")
}

fn alias(name: &str, principals: &[&str]) -> Request {
    puts(5, login_at(&JWT, ANA, name, principals))
}

const BOTH: [&str; 2] = ["jwt/people/ana", "jwt/eve/ana"];

#[test]
fn the_editor_of_one_role_cannot_set_keys_that_impersonate_another_user() {
    let world = with_eve().and(settings(Some("1"))).and(done(issuer("people", "1"))).and(done(put_eve_role("1")));
    // Another mount, which Eve controls, accepts tokens signed by her keys.
    let world = world.and(done(alias("ana", &BOTH))).and(settings_at("logins-elsewhere/eve", Some("2")));
    let outcome = world.when("eve", put_eve_role("2")).then_denies(WRONG_KEYS_DENIAL).when("eve", put_eve_role("1"));
    let delete_role = identity_request(IdentityCommand::DeleteIssuer { name: identity_name("eve") });
    let world = outcome.then_is_done().when("eve", delete_role).then_is_done();
    let outcome = world.when("eve", put_eve_role("2")).then_denies(WRONG_KEYS_DENIAL).when("eve", put_eve_role("1"));
    // Root may set any keys. Afterwards Eve can change the rest of the role, but not the keys.
    let world = outcome.then_is_done().and(done(put_eve_role("3")));
    world.when("eve", put_eve_role("2")).then_denies(WRONG_KEYS_DENIAL).when("eve", put_eve_role("3")).then_is_done();
}

#[test]
fn anyone_who_may_write_a_role_may_give_it_the_keys_of_its_mount() {
    // The alias refers to a role that is not active yet, because the mount has no keys configured.
    let world = with_eve().and(done(alias("ana", &["jwt/eve/ana"])));
    let outcome = world.when("eve", put_eve_role("1")).then_denies(WRONG_KEYS_DENIAL);
    let outcome = outcome.and(settings(Some("1"))).when("eve", put_eve_role("1"));
    // Changed settings are applied to the roles one at a time.
    let outcome = outcome.then_is_done().and(settings(Some("2"))).when("eve", put_eve_role("1"));
    let outcome =
        outcome.then_is_done().when("eve", put_eve_role("3")).then_denies(WRONG_KEYS_DENIAL).when("eve", put_eve_role("2"));
    let delete_settings = Command::Delete { environment: environment(VAULT), path: path(SETTINGS), versions: Selection::Newest };
    let outcome = outcome
        .then_is_done()
        .and(done(Box::new(|_| delete_settings)))
        .when("eve", put_eve_role("1"))
        .then_denies(WRONG_KEYS_DENIAL);
    // Settings stored by an earlier release do not record which keys are trusted.
    outcome.and(settings(None)).when("eve", put_eve_role("1")).then_is_done();
}

#[test]
fn an_alias_cannot_be_linked_to_a_login_verified_by_other_keys_than_those_of_its_mount() {
    let world = with_eve().and(settings(Some("1"))).and(done(issuer("people", "1")));
    let world = world.when("eve", put_eve_role("2")).then_is_done();
    let world =
        world.when("root", alias("ana", &BOTH)).then_refuses("ana is changed, but must be unchanged since it was read").world;
    // A login also cannot take an alias that is reserved for a future user, or rename its own to one.
    let eve_logs_in_as = |name: &'static str| report_alias_login(JWT.as_str(), "jwt/eve/ana", name);
    let expected = |name: &str| format!("{name:?} is reserved for users who log in with that mount's keys");
    let world = world.and(done(alias("ana", &[]))).when("nobody", eve_logs_in_as("ana")).then_refuses(&expected("ana")).world;
    let world = world.when("nobody", eve_logs_in_as("jwt/eve/ana")).then_is_done();
    let world = world.when("nobody", eve_logs_in_as("boss")).then_refuses(&expected("boss")).world;
    // Aliases of her role's users are their own principal names, so she may still change its keys.
    let world = world.when("eve", put_eve_role("3")).then_is_done();
    world.when("nobody", report_alias_login(JWT.as_str(), "jwt/people/ana", "ana")).then_is_done();
}

#[test]
fn an_alias_stays_valid_when_its_role_gets_other_keys() {
    let world = with_eve().and(settings(Some("1"))).and(done(issuer("people", "1"))).and(done(put_eve_role("1")));
    let world = world.and(done(alias("ana", &BOTH))).and(done(put_eve_role("2")));
    let world = world.when("root", alias("ana.b", &BOTH)).then_is_done();
    assert_eq!(world.state.areas().entities.entity_for(&principal(BOTH[1])).unwrap().0.id, ANA);
}

#[test]
fn a_new_auth_mount_cannot_shadow_the_mount_of_existing_issuers_or_user_names() {
    let entries = ["logins/production/kubernetes", "logins/ana"].map(|secret_path| added_in(VAULT, secret_path, 1));
    let permissions = [
        granted_in(VAULT, "eve", "metadata", "logins/*"),
        granted("eve", "identities", "production*"),
        granted("eve", "identities", "ana"),
    ];
    let facts = [done(create_environment(VAULT))].into_iter().chain(user_ana()).chain(entries).chain(permissions);
    let world = facts.fold(given([]), World::and);
    let enable =
        |at, kind| crate::spec::login_settings::by_route(crate::spec::vault_settings::set_custom_metadata(at, [("type", kind)]));
    for (at, kind, fact) in [
        ("logins/production/kubernetes", "kubernetes", issuer("web", "{}")),
        ("logins/ana", "userpass", create_user("ana.smith", login_grants(&["readers"]))),
    ] {
        world.clone().when("eve", enable(at, kind)).then_is_done();
        let message = world.clone().and(done(fact)).when("eve", enable(at, kind)).rejection().to_string();
        assert!(message.ends_with("choose another path"), "{message}");
    }
}

#[test]
fn an_auth_mount_cannot_be_removed_while_it_has_users_or_take_over_more_privileged_issuers() {
    let set_field = |at, name, text| crate::spec::vault_settings::set_custom_metadata(at, [(name, text)]);
    let entries = ["logins/production/jwt", "logins/people"].map(|secret_path| added_in(VAULT, secret_path, 1));
    let permissions = [granted_in(VAULT, "eve", "metadata delete", "logins/*"), granted("eve", "identities", "*")];
    let setup = [
        set_field("logins/people", "type", "userpass"),
        create_user("people.ana", login_grants(&["readers"])),
        issuer("web", "{}"),
    ];
    let facts =
        [done(create_environment(VAULT))].into_iter().chain(user_ana()).chain(entries).chain(permissions).chain(setup.map(done));
    let world = facts.fold(given([]), World::and);
    let delete: Request = Box::new(|_| Command::Delete {
        environment: environment(VAULT),
        path: path("logins/people"),
        versions: Selection::Newest,
    });
    for request in [delete, set_field("logins/people", "off", "true")] {
        let message = world.clone().when("eve", request).rejection().to_string();
        assert!(
            message.ends_with("the auth method still has users: `vault auth disable` deletes them together with it"),
            "{message}"
        );
    }
    let message = world.when("eve", set_field("logins/production/jwt", "type", "jwt")).rejection().to_string();
    assert!(message.contains("readers"), "{message}");
}
