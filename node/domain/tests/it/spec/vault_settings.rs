//! Policies and roles written by Vault clients are stored as secrets, and take effect on behalf of an administrator.

use super::login_settings::by_route;
use super::*;
use node_domain::Command;
use node_domain::areas::transit::{KeyOperation, TransitCommand};
use node_domain::command::{Expectation, Selection};
use node_domain::guard::{Difference, GuardCommand, PromotionItem};
use node_domain::identity::{Grants, IdentityCommand, PasswordHash, UserSpec};
use node_domain::ids::{EnvironmentName, IdentityName, SecretPath};
use node_domain::policy::vault_settings::WRITERS;
use node_domain::secret::MetadataPatch;
use std::collections::BTreeMap;

pub(super) const VAULT: &str = "vault";

#[test]
fn permission_to_write_secrets_does_not_allow_writing_vault_roles_or_policies() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "dev", "create update metadata delete destroy", "*"),
        granted_in(VAULT, "ana", "create update", "*"),
        granted("ana", "identities", "ci-*"),
    ]);
    world
        .when("dev", put_in(VAULT, "roles-elsewhere/jwt/ci-web"))
        .then_denies(
            "dev may not write roles-elsewhere/jwt/ci-web in vault: no rule allows it; it takes identities on \"ci-web\", too",
        )
        .when("dev", put_in(VAULT, "policies/app"))
        .then_denies("dev may not write policies/app in vault: no rule allows it; it takes policies on \"app\", too")
        .when("dev", put_in(VAULT, "kv/app/db"))
        .then_is_done()
        .when("ana", by_route(put_in(VAULT, "roles-elsewhere/jwt/ci-web")))
        .then_is_done()
        .when("ana", put_in(VAULT, "roles-elsewhere/jwt/admin"))
        .then_denies(
            "ana may not write roles-elsewhere/jwt/admin in vault: no rule allows it; it takes identities on \"admin\", too",
        );
}

/// Sets the custom metadata of an entry, as Vault clients do.
pub(super) fn set_custom_metadata<const N: usize>(
    secret_path: &'static str,
    settings: [(&'static str, &'static str); N],
) -> Request {
    let custom = settings.into_iter().map(|(name, text)| (name.to_owned(), text.to_owned())).collect();
    let about = MetadataPatch { custom: Some(custom), ..MetadataPatch::default() };
    Box::new(move |_| Command::SetMetadata { environment: environment(VAULT), path: path(secret_path), about, held: None })
}

#[test]
fn a_role_of_a_mount_named_after_another_type_requires_permission_on_its_qualified_name() {
    let role = || by_route(put_in(VAULT, "roles-elsewhere/kubernetes/web"));
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "ana", "create update", "*"),
        granted("ana", "identities", "web"),
        granted_in(VAULT, "bob", "create update", "*"),
        granted("bob", "identities", "kubernetes.web"),
    ]);
    let world = world.when("ana", role()).then_is_done();
    let world =
        world.and(added_in(VAULT, "logins/kubernetes", 1)).and(done(set_custom_metadata("logins/kubernetes", [("type", "jwt")])));
    let expected = "ana may not write roles-elsewhere/kubernetes/web in vault: no rule allows it; it takes identities on \"kubernetes.web\", too";
    world.when("ana", role()).then_denies(expected).when("bob", role()).then_is_done();
}

/// Certificate roles, a machine and a user whose logins grant the policy `payments`. One role's mount is named after another type.
fn granting_payments() -> [Fact; 7] {
    let grants = || Grants { policies: vec![policy("payments")], ttl_ms: 60_000, ..Grants::default() };
    let identity_setup = |command| -> Fact { done(Box::new(move |_| Command::Identity(Box::new(command)))) };
    let role = |name: &str| {
        let common_names = vec![name.to_owned()];
        let name = IdentityName::parse(name).unwrap();
        identity_setup(IdentityCommand::PutCertRole { name, names: Vec::new(), common_names, grants: grants() })
    };
    let name = IdentityName::parse("ci").unwrap();
    let role_id = [1; 16];
    let machine = IdentityCommand::CreateMachine { name, role_id, grants: grants(), secret_ttl_ms: 0, secret_uses: 0 };
    let password = PasswordHash { salt: [1; 16], hash: [1; 32], memory_kib: 64, passes: 1, lanes: 1 };
    let name = IdentityName::parse("zed").unwrap();
    let user = IdentityCommand::CreateUser(UserSpec { name, password, grants: grants(), requires_totp: false });
    let payments = done(put_policy("payments", vec![rule("read", "payments/*")]));
    let kept = ["roles-elsewhere/cert/web", "roles-elsewhere/jwt/api"].map(|secret_path| added_in(VAULT, secret_path, 1));
    let [of_cert, of_jwt] = kept;
    [payments, role("web"), role("jwt.api"), identity_setup(machine), identity_setup(user), of_cert, of_jwt]
}

#[test]
fn writing_a_setting_that_grants_a_policy_requires_holding_that_policy() {
    let ana = granted("ana", "create update policies identities", "*");
    let world = granting_payments().into_iter().fold(given([done(create_environment(VAULT)), ana]), World::and);
    let held = "ana may not write policy of-ana in the system: you cannot change a policy that you hold, unless you hold the policy \
         root";
    let outcome = world.when("ana", put_in(VAULT, "policies/of-ana")).then_denies(held);
    let world = outcome.when("ana", put_in(VAULT, "policies/payments")).then_is_done();
    let mut world =
        world.and(added_in(VAULT, "role-ids/of-ci", 1)).and(done(set_custom_metadata("role-ids/of-ci", [("machine", "ci")])));
    let roles = ["roles-elsewhere/cert/web", "logins-elsewhere/cert", "roles-elsewhere/jwt/api", "logins-elsewhere/jwt"];
    for path in roles.into_iter().chain(["approles/ci", "role-ids/of-ci", "users/zed"]) {
        let expected = "ana may not write policy payments in the system: only the holder of a policy may grant it";
        world = world.when("ana", put_in(VAULT, path)).then_denies_because(expected).world;
    }
    world.when("ana", by_route(put_in(VAULT, "roles-elsewhere/cert/new"))).then_is_done();
}

#[test]
fn only_root_can_point_a_mount_at_the_folder_of_another_mount() {
    let mount = |secret_path: &'static str, folder: &'static str| {
        [added_in(VAULT, secret_path, 1), done(set_custom_metadata(secret_path, [("at", folder)]))]
    };
    let facts = [mount("mounts/finance", "kv/finance/"), mount("mounts/ops", "kv/ops/"), mount("mounts/new", "kv/old/")];
    // This entry was written by other means, and is not a mount.
    let ana = [added_in(VAULT, "mounts/bare", 1), granted_in(VAULT, "ana", "metadata", "*"), granted("ana", "environments", "*")];
    let world = facts.into_iter().flatten().chain(ana).fold(given([done(create_environment(VAULT))]), World::and);
    let mut world = world.when("ana", set_custom_metadata("mounts/ops", [("at", "kv/ops/"), ("version", "2")])).then_is_done();
    let expected = "ana may not write mount ops in the system: only a holder of the policy root may give it a folder or path that is \
         already in use";
    for used_folder in [
        [("at", "kv/finance/"), ("version", "2")],
        [("at", "kv/ops/"), ("type", "transit")],
        [("off", "true"), ("at", "kv/")],
        [("version", "2"), ("description", "all that is kept")],
    ] {
        world = world.when("ana", set_custom_metadata("mounts/ops", used_folder)).then_denies(expected).world;
    }
    // Root has moved the mount `old`, and its secrets are still in its folder.
    let world = world.and(added_in(VAULT, "mounts/old", 1)).and(done(set_custom_metadata("mounts/old", [("off", "true")])));
    let expected = expected.replace("mount ops", "mount old");
    let world = world.when("ana", set_custom_metadata("mounts/old", [("at", "kv/old/")])).then_denies(&expected).world;
    let world = world.when("ana", set_custom_metadata("mounts/old", [("at", "kv/old~2/")])).then_is_done();
    world.when("root", set_custom_metadata("mounts/ops", [("at", "kv/finance/")])).then_is_done();
}

#[test]
fn only_root_can_mount_at_a_path_that_vault_clients_use_for_something_else() {
    let pay = [
        added_in(VAULT, "mounts/pay", 1),
        done(set_custom_metadata("mounts/pay", [("at", "transit/pay/"), ("type", "transit")])),
    ];
    let ana = [granted_in(VAULT, "ana", "metadata", "*"), granted("ana", "environments", "*")];
    let mut world = pay.into_iter().chain(ana).fold(given([done(create_environment(VAULT))]), World::and);
    for (at, folder, engine, is_allowed) in [
        ("mounts/database", "kv/database/", "", false),
        ("mounts/database/config", "kv/database/config/", "", false),
        ("mounts/database/creds", "database/database/creds/", "database", false),
        ("mounts/database/config/eu", "database/database/config/eu/", "database", false),
        ("mounts/database/reports", "database/database/reports/", "database", true),
        ("mounts/identity", "kv/identity/", "", false),
        ("mounts/staging/ssh", "kv/staging/ssh/", "", false),
        ("mounts/staging/data", "kv/staging/data/", "", false),
        ("mounts/staging/notes", "kv/staging/notes/", "", false),
        ("mounts/vault/notes", "kv/vault/notes/", "", true),
        ("mounts/secret/data", "kv/secret/data/", "", false),
        ("mounts/pay/encrypt", "kv/pay/encrypt/", "", false),
        ("mounts/payments", "kv/payments/", "", true),
    ] {
        let outcome = world.and(added_in(VAULT, at, 1)).when("ana", set_custom_metadata(at, [("at", folder), ("type", engine)]));
        assert_eq!(outcome.answer.is_ok(), is_allowed, "{at}: {:?}", outcome.answer);
        world = outcome.world;
    }
    world.when("root", set_custom_metadata("mounts/database", [("at", "kv/database/")])).then_is_done();
}

#[test]
fn the_manager_of_a_mount_cannot_choose_its_next_issuer() {
    let settings = |follows| [("at", "pki/ca/"), ("type", "pki"), ("default_follows_latest_issuer", follows)];
    let world = given([
        done(create_environment(VAULT)),
        added_in(VAULT, "mounts/ca", 1),
        done(set_custom_metadata("mounts/ca", settings("no"))),
        granted_in(VAULT, "ana", "metadata", "mounts/*"),
        granted("ana", "environments", "ca"),
        granted_in(VAULT, "bob", "metadata", "mounts/*"),
        granted("bob", "environments", "ca"),
        granted_in(VAULT, "bob", "update", "pki/ca/config/issuers"),
    ]);
    let described = [("at", "pki/ca/"), ("type", "pki"), ("default_follows_latest_issuer", "no"), ("description", "web")];
    let world = world.when("ana", set_custom_metadata("mounts/ca", described)).then_is_done();
    let outcome = world.when("ana", set_custom_metadata("mounts/ca", settings("yes")));
    let outcome = outcome.then_denies("ana may not update pki/ca/config/issuers in vault: no rule allows it");
    outcome.when("bob", set_custom_metadata("mounts/ca", settings("yes"))).then_is_done();
}

#[test]
fn only_root_can_change_the_metadata_of_a_setting_written_by_another_principal() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "ana", "create update metadata", "*"),
        granted("ana", "policies identities", "*"),
        added_in(VAULT, "policies/app", 1),
        added_in(VAULT, "kv/app", 1),
    ]);
    let expected = "ana may not write setting policies/app in the system: this entry is valid only on behalf of its author: write it again \
         instead";
    let in_staging = || set_custom_metadata("policies/app", [("namespace", "staging")]);
    let world = world
        .when("ana", in_staging())
        .then_denies(expected)
        .when("ana", set_custom_metadata("kv/app", [("a", "b")]))
        .then_is_done();
    let world = world.when("ana", put_in(VAULT, "policies/app")).then_is_done().when("ana", in_staging()).then_is_done();
    world.when("root", in_staging()).then_is_done();
}

#[test]
fn the_type_of_a_disabled_mount_does_not_affect_the_names_of_its_roles() {
    let world = given([
        done(create_environment(VAULT)),
        added_in(VAULT, "logins/jwt", 1),
        done(set_custom_metadata("logins/jwt", [("type", "oidc"), ("off", "true")])),
        granted_in(VAULT, "eve", "create update", "*"),
        granted("eve", "identities", "jwt*"),
    ]);
    assert!(world.when("eve", put_in(VAULT, "roles-elsewhere/jwt/admin")).rejection().is_denial());
}

#[test]
fn the_writers_of_a_setting_stay_recorded_after_a_rollback_or_copy() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "eve", "create update", "*"),
        granted("eve", "policies", "*"),
        granted_in(VAULT, "ana", "update", "*"),
        granted("ana", "policies", "*"),
    ]);
    let world = ["policies/ops", "kv/ops"].into_iter().fold(world, |world, secret_path| {
        let world = world.when("eve", put_in(VAULT, secret_path)).then_is_done().and(added_in(VAULT, secret_path, 2));
        let roll_back: Request = Box::new(move |world| {
            let sealed = world.fetch(VAULT, secret_path, Some(1));
            Command::Rollback { environment: environment(VAULT), path: path(secret_path), to: 1, sealed, expect: None }
        });
        world.when("ana", roll_back).then_is_done()
    });
    let copy: Request = Box::new(|world| {
        let sealed = world.fetch(VAULT, "kv/ops", None);
        Command::Copy { environment: environment(VAULT), from: path("kv/ops"), to: path("policies/copy"), sealed, expect: None }
    });
    let world = world.when("root", copy).then_is_done();
    let writers = |secret_path: &str| world.secret_in(VAULT, secret_path).unwrap().about.custom.get(WRITERS).cloned();
    let known = ["policies/ops", "policies/copy", "kv/ops"].map(writers);
    assert_eq!(known, [Some("eve".to_owned()), Some("ana,eve".to_owned()), None]);
}

#[test]
fn a_partial_author_stays_recorded_through_changes_by_others() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "eve", "create update", "*"),
        granted("eve", "policies", "*"),
        granted_in(VAULT, "ana", "update metadata", "*"),
        granted("ana", "policies", "*"),
    ]);
    let put = |expect: Option<Expectation>, custom| -> Request {
        Box::new(move |world| {
            let environment = environment(VAULT);
            let path = path("policies/team");
            let sealed = world.seal("a policy");
            let about = MetadataPatch { custom, ..MetadataPatch::default() };
            Command::Put { environment, path, sealed, expect, about, patch: expect.is_some() }
        })
    };
    let patched = |newest| put(Some(Expectation::Version(newest)), None);
    let writers = |world: &World| world.secret_in(VAULT, "policies/team").unwrap().about.custom.get(WRITERS).cloned();
    let world = world.when("eve", put_in(VAULT, "policies/team")).then_is_done().when("ana", patched(1)).then_is_done();
    assert_eq!(writers(&world).as_deref(), Some("eve"));
    let world = world.when("ana", set_custom_metadata("policies/team", [("description", "for the team")])).then_is_done();
    assert_eq!(writers(&world).as_deref(), Some("eve"));
    let world = world.when("ana", patched(2)).then_is_done();
    assert_eq!(writers(&world).as_deref(), Some("ana,eve"));
    // A complete text is attributed to its sender alone, until an earlier version is restored.
    let world = world.when("ana", put(None, Some(BTreeMap::new()))).then_is_done();
    assert_eq!(writers(&world), None);
    let roll_back: Request = Box::new(|world| {
        let sealed = world.fetch(VAULT, "policies/team", Some(2));
        Command::Rollback { environment: environment(VAULT), path: path("policies/team"), to: 2, sealed, expect: None }
    });
    let world = world.when("ana", roll_back).then_is_done();
    assert_eq!(writers(&world).as_deref(), Some("ana,eve"));
}

#[test]
fn the_author_of_a_copied_text_stays_recorded_after_a_rollback_to_the_copy() {
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "eve", "create", "kv/*"),
        granted_in(VAULT, "ana", "update metadata", "*"),
        granted("ana", "policies", "*"),
    ]);
    let copy: Request = Box::new(|world| {
        let sealed = world.fetch(VAULT, "kv/team", None);
        Command::Copy { environment: environment(VAULT), from: path("kv/team"), to: path("policies/team"), sealed, expect: None }
    });
    let overwrite: Request = Box::new(|world| {
        let environment = environment(VAULT);
        let path = path("policies/team");
        let sealed = world.seal("another policy");
        let about = MetadataPatch { custom: Some(BTreeMap::new()), ..MetadataPatch::default() };
        Command::Put { environment, path, sealed, expect: None, about, patch: false }
    });
    let roll_back: Request = Box::new(|world| {
        let sealed = world.fetch(VAULT, "policies/team", Some(1));
        Command::Rollback { environment: environment(VAULT), path: path("policies/team"), to: 1, sealed, expect: None }
    });
    let world = world.when("eve", put_in(VAULT, "kv/team")).then_is_done().when("root", copy).then_is_done();
    let world = world.when("ana", overwrite).then_is_done();
    assert_eq!(world.secret_in(VAULT, "policies/team").unwrap().about.custom.get(WRITERS), None);
    let world = world.when("ana", roll_back).then_is_done();
    assert_eq!(world.secret_in(VAULT, "policies/team").unwrap().about.custom[WRITERS], "ana,eve");
}

fn on_newest_version(command: fn(EnvironmentName, SecretPath, Selection) -> Command, secret_path: &'static str) -> Request {
    Box::new(move |_| command(environment(VAULT), path(secret_path), Selection::Newest))
}

fn move_to_role() -> Request {
    let from = path("kv/app");
    let to = path("roles-elsewhere/jwt/app");
    Box::new(|_| Command::Move { environment: environment(VAULT), from, to, held: None })
}

fn promote_to_role() -> Request {
    let from = path("kv/app");
    let to = path("roles-elsewhere/jwt/app");
    let item = PromotionItem { from, from_version: 1, to, to_version: 0, difference: Difference::default() };
    let from = environment("production");
    let to = environment(VAULT);
    guard::guard(GuardCommand::PlanPromotion { from, to, items: vec![item] })
}

/// Ana can write only grants that she holds. An earlier version by root may grant more, and would still be attributed to root.
#[test]
fn only_root_can_restore_or_move_grants_that_others_wrote() {
    let delete = |secret_path| {
        on_newest_version(|environment, path, versions| Command::Delete { environment, path, versions }, secret_path)
    };
    let undelete = |secret_path| {
        on_newest_version(|environment, path, versions| Command::Undelete { environment, path, versions }, secret_path)
    };
    let world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "ana", "create read update delete", "*"),
        granted("ana", "identities promote read", "*"),
        added_in(VAULT, "roles-elsewhere/jwt/deploy", 1),
        added_in(VAULT, "kv/app", 1),
        done(delete("roles-elsewhere/jwt/deploy")),
        done(delete("kv/app")),
    ]);
    let expected = |secret_path: &str| {
        let why = "only a holder of the policy root may restore or move this entry: write it again instead";
        format!("ana may not write setting {secret_path} in the system: {why}")
    };
    let world = world
        .when("ana", undelete("roles-elsewhere/jwt/deploy"))
        .then_denies(&expected("roles-elsewhere/jwt/deploy"))
        .when("ana", undelete("kv/app"))
        .then_is_done();
    let world = world
        .when("ana", promote_to_role())
        .then_denies(&expected("roles-elsewhere/jwt/app"))
        .when("ana", move_to_role())
        .then_denies(&expected("roles-elsewhere/jwt/app"))
        .when("root", move_to_role())
        .then_is_done();
    world.when("root", undelete("roles-elsewhere/jwt/deploy")).then_is_done();
}

fn uses_key(key: &'static str, operation: KeyOperation) -> Request {
    transit::ask(move |_| TransitCommand::Use {
        environment: environment(VAULT),
        key: path(key),
        operation,
        version: 0,
        texts: 1,
    })
}

#[test]
fn permission_to_write_secrets_does_not_allow_signing_identity_tokens() {
    let mut world = given([
        done(create_environment(VAULT)),
        granted_in(VAULT, "dev", "create read update metadata delete destroy", "*"),
        granted_in(VAULT, "ana", "read update", "*"),
        granted("ana", "identities", "entity/*"),
    ]);
    for operation in [KeyOperation::Sign, KeyOperation::Backup, KeyOperation::ExportSigningKey] {
        let outcome = world.when("dev", uses_key("identity/default/RS256", operation));
        let message = outcome.rejection().to_string();
        assert!(message.ends_with("; it takes identities on \"entity/oidc/keys/default/RS256\", too"), "{message}");
        // The key does not exist, so the request fails, but it is not denied.
        let outcome = outcome.when("ana", uses_key("identity/default/RS256", operation));
        assert!(!outcome.rejection().is_denial(), "{}", outcome.rejection());
        let outcome = outcome.when("dev", uses_key("default/RS256", operation));
        assert!(!outcome.rejection().is_denial(), "{}", outcome.rejection());
        world = outcome.world;
    }
}
