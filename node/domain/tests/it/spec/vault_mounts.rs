//! Vault mounts: which paths they may have, which folder stores them, and which permissions apply to them.

use super::login_settings::by_route;
use super::vault_settings::{VAULT, set_custom_metadata};
use super::world::bootstrap_spec;
use super::*;
use node_domain::Command;
use node_domain::areas::transit::CreationMode;
use node_domain::command::Selection;
use node_domain::policy::Rule;

const FOLDER_IN_USE: &str = "only a holder of the policy root may give it a folder or path that is already in use";

/// A mount of secrets with versions.
fn mounted(secret_path: &'static str, folder: &'static str) -> [Fact; 2] {
    [added_in(VAULT, secret_path, 1), done(set_custom_metadata(secret_path, [("at", folder), ("version", "2")]))]
}

fn disable(secret_path: &'static str) -> Request {
    Box::new(move |_| Command::Delete { environment: environment(VAULT), path: path(secret_path), versions: Selection::Newest })
}

/// A policy that a client of Vault wrote, with the rule that its text became.
fn vault_policy_written(name: &'static str, capability_names: &str, pattern: &str) -> [Fact; 2] {
    let rule = Rule { environment: Some(environment(VAULT)), ..rule(capability_names, pattern) };
    [added_in(VAULT, format!("policies/{name}").leak(), 1), done(put_policy(name, vec![rule]))]
}

/// Grants permission to manage mounts, but not to read their contents.
fn mount_manager(who: &'static str) -> [Fact; 2] {
    [granted_in(VAULT, who, "create update metadata", "mounts/*"), granted(who, "environments", "*")]
}

fn with_setup<const N: usize>(world: World, facts: [Fact; N]) -> World {
    facts.into_iter().fold(world, World::and)
}

/// The folder that a new mount gets.
fn folder(world: &World, mount: &str, setting: (&str, &str)) -> Option<String> {
    world.state.folder_for(mount, &[(setting.0.to_owned(), setting.1.to_owned())].into())
}

#[test]
fn permissions_on_a_removed_mount_do_not_apply_to_a_new_mount() {
    let kv_folder = |world: &World, mount: &str| folder(world, mount, ("version", "2")).unwrap();
    let world = with_setup(given([done(create_environment(VAULT))]), mounted("mounts/team", "kv/team/"));
    let world = with_setup(world, vault_policy_written("team", "read", "kv/team/*")).and(done(disable("mounts/team")));
    let world = with_setup(world, vault_policy_written("admin", "list delete", "kv/*"));
    let folders = ["team", "team/hr", "teams"].map(|mount| kv_folder(&world, mount));
    assert_eq!(folders, ["kv/team/", "kv/team~2Fhr/", "kv/teams/"], "a re-enabled mount gets its former folder");
    assert_eq!(folder(&world, "team", ("version", "1")).unwrap(), "kv/team~2/", "paths in policies mean something else there");

    let world = with_setup(world, mount_manager("eve")).and(added_in(VAULT, "mounts/team/hr", 1));
    let point_at = |at| set_custom_metadata("mounts/team/hr", [("at", at), ("version", "2")]);
    let expected = format!("eve may not write mount team/hr in the system: {FOLDER_IN_USE}");
    let world =
        world.when("eve", point_at("kv/team/hr/")).then_denies(&expected).when("eve", point_at("kv/team~2Fhr/")).then_is_done();
    assert_eq!(folder(&world, "team", ("version", "2")), None, "a mount is below");
    let world = world.and(done(disable("mounts/team/hr")));
    assert_eq!(kv_folder(&world, "team"), "kv/team~2/", "some permissions there may be meant for the nested mount");

    // The policy has been rewritten, and no longer grants anything there.
    let world = world.and(done(put_policy("team", Vec::new())));
    assert_eq!(["team", "team/it"].map(|mount| kv_folder(&world, mount)), ["kv/team/", "kv/team/it/"]);
    // A native Holdfast rule refers to a folder, not to a mount.
    let rule = Rule { environment: Some(environment(VAULT)), ..rule("read", "kv/notes/*") };
    assert_eq!(kv_folder(&world.and(done(put_policy("own", vec![rule]))), "notes"), "kv/notes/");
}

#[test]
fn permissions_on_a_moved_mount_do_not_apply_to_a_new_mount_at_its_former_path() {
    let world = with_setup(given([done(create_environment(VAULT))]), mounted("mounts/archive", "kv/team/"));
    let world =
        with_setup(world, [added_in(VAULT, "mounts/team", 1), done(set_custom_metadata("mounts/team", [("off", "true")]))]);
    let world = with_setup(world, vault_policy_written("archive", "read", "kv/team/*")).and(done(disable("mounts/team")));
    assert_eq!(folder(&world, "team", ("version", "2")).unwrap(), "kv/team~2/");
    let world = world.and(done(disable("mounts/archive")));
    assert_eq!(folder(&world, "team", ("version", "2")).unwrap(), "kv/team~2/");
}

#[test]
fn a_mount_never_gets_a_folder_that_contains_secrets_of_another_mount() {
    let world = with_setup(given([done(create_environment(VAULT))]), mounted("mounts/archive", "kv/team/"));
    let world = with_setup(world, [added_in(VAULT, "kv/team/ceo", 1), done(disable("mounts/archive"))]);
    assert_eq!(folder(&world, "team", ("version", "2")).unwrap(), "kv/team~2/");
    let world = with_setup(world, mount_manager("eve")).and(added_in(VAULT, "mounts/team", 1));
    let expected = format!("eve may not write mount team in the system: {FOLDER_IN_USE}");
    let world =
        world.when("eve", set_custom_metadata("mounts/team", [("at", "kv/team/"), ("version", "2")])).then_denies(&expected);
    let destroy: Request = Box::new(|_| {
        let environment = environment(VAULT);
        let path = path("kv/team/ceo");
        Command::Destroy { environment, path, versions: Selection::All }
    });
    assert_eq!(folder(&world.and(done(destroy)), "team", ("version", "2")).unwrap(), "kv/team/");
}

#[test]
fn a_mount_never_gets_a_folder_that_contains_keys_of_another_mount() {
    let archive = set_custom_metadata("mounts/archive", [("at", "transit/team/"), ("type", "transit")]);
    let world = given([done(create_environment(VAULT)), added_in(VAULT, "mounts/archive", 1), done(archive)]);
    let transit_folder = |world: &World, mount: &str| folder(world, mount, ("type", "transit")).unwrap();
    let world = world.and(done(transit::create_in(VAULT, "team/cards", CreationMode::Asked, transit::aes())));
    let world = world.and(done(disable("mounts/archive")));
    assert_eq!(["team", "teams"].map(|mount| transit_folder(&world, mount)), ["transit/team~2/", "transit/teams/"]);
}

#[test]
fn a_database_mount_cannot_use_names_that_policies_already_grant() {
    let world = with_setup(given([done(create_environment(VAULT))]), vault_policy_written("reports", "read", "creds/reports.*"));
    let database_folder = |world: &World, mount: &str| folder(world, mount, ("type", "database"));
    assert_eq!(["reports/eu", "reports.eu"].map(|mount| database_folder(&world, mount)), [None, None]);
    assert_eq!(database_folder(&world, "sales/eu").as_deref(), Some("database/sales/eu/"));
    let world = world.and(done(put_policy("reports", Vec::new())));
    assert_eq!(database_folder(&world, "reports/eu").as_deref(), Some("database/reports/eu/"));
}

#[test]
fn a_database_mount_cannot_reuse_the_names_of_passwords_left_by_another_mount() {
    for left in ["~connections/sales.eu.orders", "static-creds/sales.eu.app"] {
        let world = given([done(create_environment(VAULT)), added_in(VAULT, left, 1)]);
        let database_folder = |mount: &str| folder(&world, mount, ("type", "database"));
        assert_eq!(["sales/eu", "sales.eu"].map(database_folder), [None, None], "{left}");
        assert_eq!(database_folder("sales/us").as_deref(), Some("database/sales/us/"));
    }
}

#[test]
fn mounting_over_an_environment_requires_read_and_write_access_to_all_its_secrets() {
    let mut world = given([done(create_environment(VAULT))]);
    for who in ["ana", "bob", "carl", "dora"] {
        world = with_setup(world, mount_manager(who));
    }
    let entries = ["mounts/secret", "mounts/production", "mounts/staging"].map(|secret_path| added_in(VAULT, secret_path, 1));
    let permissions = [
        granted("bob", "read create update", "*"),
        granted_in("production", "carl", "read create update", "*"),
        granted("dora", "read create update", "*"),
        denied("dora", "read", "payroll/*"),
    ];
    world = with_setup(with_setup(world, entries), permissions);
    for (who, mount, is_allowed) in [
        ("ana", "secret", false),
        ("ana", "production", false),
        ("carl", "staging", false),
        ("dora", "secret", false),
        ("carl", "secret", true),
        ("carl", "production", true),
        ("bob", "staging", true),
    ] {
        let [at, folder] = [format!("mounts/{mount}"), format!("kv/{mount}/")].map(|text| &*text.leak());
        let outcome = world.when(who, set_custom_metadata(at, [("at", folder)]));
        assert_eq!(outcome.answer.is_ok(), is_allowed, "{who} at {mount}: {:?}", outcome.answer);
        world = outcome.world;
    }
    // A manager of mounts can disable it, but cannot enable it again.
    let world = world.when("ana", set_custom_metadata("mounts/secret", [("at", "kv/secret/"), ("off", "true")])).then_is_done();
    let expected = "ana may not write mount secret in the system: that path exposes the secrets of production to Vault clients, and you \
         may not read and write all of them";
    let world = world.when("ana", set_custom_metadata("mounts/secret", [("at", "kv/secret/")])).then_denies(expected);
    world.when("carl", set_custom_metadata("mounts/secret", [("at", "kv/secret/")])).then_is_done();
}

#[test]
fn mounting_below_an_environment_requires_read_and_write_access_to_that_folder() {
    let world = with_setup(with_setup(given([done(create_environment(VAULT))]), mount_manager("eve")), mount_manager("ana"));
    let world = world.and(granted_in("staging", "ana", "read create update", "notes/*"));
    let entries = ["mounts/staging/notes", "mounts/staging/payroll", "mounts/secret/notes"];
    let world = with_setup(world, entries.map(|secret_path| added_in(VAULT, secret_path, 1)));
    let notes = || set_custom_metadata("mounts/staging/notes", [("at", "kv/staging/notes/")]);
    let expected = |who: &str, mount: &str, environment: &str| {
        let why = format!(
            "that path exposes the secrets of {environment} to Vault clients, and you may not read and write all of them"
        );
        format!("{who} may not write mount {mount} in the system: {why}")
    };
    world
        .when("eve", notes())
        .then_denies(&expected("eve", "staging/notes", "staging"))
        .when("ana", set_custom_metadata("mounts/staging/payroll", [("at", "kv/staging/payroll/")]))
        .then_denies(&expected("ana", "staging/payroll", "staging"))
        .when("ana", set_custom_metadata("mounts/secret/notes", [("at", "kv/secret/notes/")]))
        .then_denies(&expected("ana", "secret/notes", "production"))
        .when("ana", notes())
        .then_is_done();
}

#[test]
fn an_environment_cannot_be_created_if_a_mount_would_capture_its_vault_writes() {
    let mounts =
        [("mounts/crew/secret", "kv/crew/secret/"), ("mounts/late", "kv/late/"), ("mounts/team/notes", "kv/team/notes/")];
    let world = mounts
        .into_iter()
        .fold(given([done(create_environment(VAULT))]), |world, (at, folder)| with_setup(world, mounted(at, folder)));
    let expected = |name: &str, mount: &str| {
        format!(
            "in the Vault API, writes to {name} would go to the existing mount {mount}/: disable that mount, or choose another \
             name"
        )
    };
    let world = world.when("root", create_environment("crew")).then_refuses(&expected("crew", "crew/secret"));
    let world = world.when("root", create_environment("late")).then_refuses(&expected("late", "late"));
    let world = world.when("root", create_environment("team")).then_refuses(&expected("team", "team/notes"));

    let world = with_setup(world.and(done(disable("mounts/crew/secret"))), mount_manager("eve"));
    let world = world.when("root", create_environment("crew")).then_is_done();
    let expected = format!("eve may not write mount crew/secret in the system: {FOLDER_IN_USE}");
    world.when("eve", put_in(VAULT, "mounts/crew/secret")).then_denies(&expected);
}

#[test]
fn the_secret_mount_maps_to_production_or_to_the_only_environment() {
    let bootstrap = initialize(bootstrap_spec(["live"], [0; 32]));
    let world = uninitialized_world().when("root", bootstrap).then_is_done().and(done(create_environment(VAULT)));
    let default_name = |world: &World| world.state.default_environment().map(|bootstrap| bootstrap.metadata.name.to_string());
    assert_eq!(default_name(&world).as_deref(), Some("live"));
    let world = world.and(done(create_environment("test")));
    assert_eq!(default_name(&world), None);
    let world = world.and(done(create_environment("production")));
    assert_eq!(default_name(&world).as_deref(), Some("production"));
}

#[test]
fn pki_settings_in_a_mount_entry_require_permission_on_the_pki_config() {
    let world = with_setup(given([done(create_environment(VAULT)), added_in(VAULT, "mounts/ca", 1)]), mount_manager("ana"));
    let follows = ("default_follows_latest_issuer", "yes");
    let folder_setting = ("at", "pki/ca/");
    let kind = ("type", "pki");
    let expected = |setting: &str| format!("ana may not update pki/ca/config/{setting} in vault: no rule allows it");
    let world = world.when("ana", set_custom_metadata("mounts/ca", [("off", "true"), follows])).then_is_done();
    let world =
        world.when("ana", set_custom_metadata("mounts/ca", [folder_setting, kind, follows])).then_denies(&expected("issuers"));
    let foreign_url = ("cluster_path", "https://eve.example.org");
    let world = world
        .when("ana", set_custom_metadata("mounts/ca", [folder_setting, kind, foreign_url]))
        .then_denies(&expected("cluster"));
    world.when("ana", set_custom_metadata("mounts/ca", [folder_setting, kind])).then_is_done();
}

#[test]
fn lowering_the_version_limit_of_a_mount_requires_permission_to_destroy_all_of_it() {
    const SETTINGS: &str = "config/vault/kv/team~7E2Fhr";
    let permissions = [
        granted_in(VAULT, "eve", "read create update metadata delete destroy", "*"),
        granted("eve", "identities policies tokens environments", "*"),
    ];
    let world = with_setup(given([done(create_environment(VAULT)), added_in(VAULT, SETTINGS, 1)]), permissions);
    let set_max_versions = |versions| set_custom_metadata(SETTINGS, [("max_versions", versions)]);
    let payroll_added = || added_in(VAULT, "kv/team~2Fhr/payroll", 1);
    world.clone().and(payroll_added()).when("eve", set_max_versions("1")).then_is_done();
    let world = world.and(denied("eve", "destroy", "kv/team~2Fhr/payroll"));
    world.clone().when("eve", set_max_versions("1")).then_is_done();

    let is_refused = |world: &World, request: Request, versions: u32| {
        let message = world.clone().when("eve", request).rejection().to_string();
        assert!(
            message.starts_with("eve may not destroy") && message.ends_with(&format!("; keep at least {versions} versions")),
            "{message}"
        );
    };
    let away: Request = Box::new(|_| Command::Move {
        environment: environment(VAULT),
        from: path("kv/team~2Fhr/payroll"),
        to: path("kv/other"),
        held: None,
    });
    is_refused(&world.clone().and(payroll_added()).and(done(away)), set_max_versions("1"), 10);
    let world = world.and(payroll_added()).when("eve", set_max_versions("20")).then_is_done();
    for request in [set_max_versions("19"), set_max_versions("0"), set_max_versions("many"), disable(SETTINGS)] {
        is_refused(&world, request, 20);
    }
    // Deleted settings have no effect, and the caller cannot undelete them.
    let world = world.and(done(set_max_versions("1"))).and(done(disable(SETTINGS)));
    is_refused(&world, put_in(VAULT, SETTINGS), 10);
    let undelete: Request =
        Box::new(|_| Command::Undelete { environment: environment(VAULT), path: path(SETTINGS), versions: Selection::Newest });
    assert!(world.when("eve", undelete).rejection().is_denial());
}

#[test]
fn the_oidc_issuer_cannot_be_changed_in_an_entry_written_by_root() {
    let permissions = [granted_in(VAULT, "eve", "update metadata", "oidc/*"), granted("eve", "identities", "*")];
    let world = with_setup(given([done(create_environment(VAULT)), added_in(VAULT, "oidc/config", 1)]), permissions);
    let outcome = world.when("eve", set_custom_metadata("oidc/config", [("issuer", "https://vault.example.org")]));
    outcome.then_denies(
        "eve may not write setting oidc/config in the system: this entry is valid only on behalf of its author: write it again \
         instead",
    );
}

/// Eve manages auth methods. The entry at `secret_path` has no settings yet.
fn with_auth_methods(secret_path: &'static str) -> World {
    let permissions = [granted_in(VAULT, "eve", "update metadata delete", "logins/*"), granted("eve", "identities", "*")];
    let world =
        given([done(create_environment(VAULT)), added_in(VAULT, "logins/people", 1), added_in(VAULT, "logins/team/ldap", 1)]);
    let world = with_setup(
        world,
        [
            done(set_custom_metadata("logins/people", [("type", "userpass")])),
            done(set_custom_metadata("logins/team/ldap", [("type", "ldap")])),
        ],
    );
    with_setup(world, permissions).and(done(put_in(VAULT, secret_path)))
}

#[test]
fn the_user_and_role_names_of_two_auth_methods_cannot_collide() {
    for at in ["logins/team.ldap", "logins/team", "logins/team/ldap/more"] {
        let why = "its user and role names would collide with those of another auth method: choose another path";
        let expected = format!("eve may not write auth method {} in the system: {why}", &at["logins/".len()..]);
        with_auth_methods(at).when("eve", by_route(set_custom_metadata(at, [("type", "ldap")]))).then_denies(&expected);
    }
    let below = [
        added_in(VAULT, "logins/kubernetes/prod", 1),
        done(set_custom_metadata("logins/kubernetes/prod", [("type", "kubernetes")])),
    ];
    with_setup(with_auth_methods("logins/kubernetes"), below)
        .when("eve", by_route(set_custom_metadata("logins/kubernetes", [("type", "kubernetes")])))
        .then_is_done();
    with_auth_methods("logins/team/other")
        .when("eve", by_route(set_custom_metadata("logins/team/other", [("type", "ldap")])))
        .then_is_done();
}

#[test]
fn ldap_cannot_be_mounted_at_a_path_used_for_password_logins() {
    for at in ["logins/userpass", "logins/people", "logins/production/userpass", "logins/production/people"] {
        let why = "that path is used for password logins: choose another path";
        let expected = format!("eve may not write auth method {} in the system: {why}", &at["logins/".len()..]);
        let outcome =
            with_auth_methods(at).when("eve", by_route(set_custom_metadata(at, [("type", "ldap")]))).then_denies(&expected);
        outcome.when("eve", by_route(set_custom_metadata(at, [("type", "userpass")]))).then_is_done();
    }
    let of_namespace = [
        added_in(VAULT, "logins/production/staff", 1),
        done(set_custom_metadata("logins/production/staff", [("type", "userpass")])),
    ];
    let outcome = with_setup(with_auth_methods("logins/staff"), of_namespace)
        .when("eve", by_route(set_custom_metadata("logins/staff", [("type", "ldap")])));
    assert!(outcome.rejection().to_string().ends_with("that path is used for password logins: choose another path"));
    let outcome =
        with_auth_methods("logins/jwt").when("eve", by_route(set_custom_metadata("logins/jwt", [("type", "kubernetes")])));
    outcome.then_denies(
        "eve may not write auth method jwt in the system: Vault clients expect another type of auth method at that path: \
         choose another path",
    );
    with_auth_methods("logins/production/ldap")
        .when("eve", by_route(set_custom_metadata("logins/production/ldap", [("type", "ldap")])))
        .then_is_done();
}

#[test]
fn shadowing_a_cluster_auth_method_in_a_namespace_requires_permission_on_it() {
    const AT: &str = "logins/production/ldap";
    let permissions = [granted_in(VAULT, "eve", "metadata", "logins/production/*"), granted("eve", "identities", "production*")];
    let world = with_setup(given([done(create_environment(VAULT)), added_in(VAULT, AT, 1)]), permissions);
    let enable = || by_route(set_custom_metadata(AT, [("type", "ldap")]));
    world.clone().when("eve", enable()).then_is_done();
    let expected = "eve may not see or change users, machines and other logins (ldap): no rule allows it; users of production log in at ldap/: choose another path";
    let enabled = with_setup(
        world.clone(),
        [added_in(VAULT, "logins/ldap", 1), done(set_custom_metadata("logins/ldap", [("type", "ldap")]))],
    );
    enabled.when("eve", enable()).then_denies(expected);
    let outcome = world.and(added_in(VAULT, "logins-elsewhere/ldap", 1)).when("eve", enable()).then_denies(expected);
    outcome.and(granted("eve", "identities", "ldap")).when("eve", enable()).then_is_done();
}

#[test]
fn a_transaction_writes_one_mount() {
    let both: Request = Box::new(|world| {
        let items = ["logins/a/b", "logins/a.b"].map(|secret_path| putting(secret_path, None)(world)).into();
        Command::Transact { environment: environment(VAULT), items }
    });
    let outcome = with_auth_methods("logins/other").when("eve", both);
    outcome.then_denies("eve may not write setting logins/a.b in the system: a transaction can write at most one mount");
}
