//! The indexes of mounts follow every change of their entries.

use super::vault_settings::VAULT;
use super::*;
use node_domain::event::Cause;
use node_domain::ids::{Revision, SecretId, Stamp};
use node_domain::mount_names::short_prefix;
use node_domain::secret::MetadataPatch;
use node_domain::token::Login;
use node_domain::{Event, State};

/// Creates an entry, moves it away and back, and deletes it. `is_found` builds the index before each change.
fn assert_index_follows_changes(secret_path: &str, settings: &[(&str, &str)], is_found: impl Fn(&State) -> bool) {
    let mut world = given([done(create_environment(VAULT))]);
    let vault_environment = || environment(VAULT);
    let secret = SecretId(1);
    let custom = settings.iter().map(|(name, value)| (name.to_string(), value.to_string())).collect();
    let added = Event::SecretVersionAdded {
        environment: vault_environment(),
        path: path(secret_path),
        secret,
        version: 1,
        sealed: world.seal(secret_path),
        expires: None,
        oldest_kept: 1,
        about: MetadataPatch { custom: Some(custom), ..MetadataPatch::default() },
        cause: Cause::Put,
    };
    let changes = [
        added,
        Event::SecretRenamed { environment: vault_environment(), secret, from: path(secret_path), to: path("away") },
        Event::SecretRenamed { environment: vault_environment(), secret, from: path("away"), to: path(secret_path) },
        Event::SecretVersionsDeleted { environment: vault_environment(), secret, path: path(secret_path), versions: vec![1] },
        Event::SecretVersionsUndeleted { environment: vault_environment(), secret, path: path(secret_path), versions: vec![1] },
    ];
    let mut state = world.state;
    assert!(!is_found(&state), "{secret_path}");
    for (event, exists) in changes.iter().zip([true, false, true, false, true]) {
        let before = state.clone();
        state.replay(event, Revision(before.revision().0 + 1), Stamp(before.stamp().0 + 1), Some(&principal("root"))).unwrap();
        assert_eq!((is_found(&before), is_found(&state)), (!exists, exists), "{event:?}");
    }
}

#[test]
fn a_mount_is_found_by_its_folder_while_it_exists() {
    let vault_environment = environment(VAULT);
    assert_index_follows_changes("mounts/archive", &[("at", "kv/team/a/")], |state| {
        assert!(state.vault_paths_of(&vault_environment, "kv/team.a/db", "data").is_none());
        state.vault_paths_of(&vault_environment, "kv/team/a/db", "data").is_some_and(|(paths, _)| paths[0].path == "archive/db")
    });
    assert_index_follows_changes("mounts/team/db", &[("type", "database"), ("at", "database/team/db/")], |state| {
        state.database_role_in_mount(&vault_environment, "team.db.reader").0 == "reader"
    });
}

#[test]
fn an_auth_mount_is_found_by_the_name_of_a_role_while_it_exists() {
    let mount = "a-long-namespace/approle";
    for name in ["a-long-namespace.approle.ci".to_owned(), short_prefix(mount) + "ci"] {
        assert_index_follows_changes(&format!("logins/{mount}"), &[("type", "approle")], |state| {
            state.auth_mount(Login::Machine, &name).unwrap().path == mount
        });
    }
    assert_index_follows_changes("logins-elsewhere/team/k8s", &[], |state| {
        state.configured_mounts_naming("team.k8s.web").eq(["team/k8s"])
    });
    assert_index_follows_changes("roles-elsewhere/team/k8s/web", &[], |state| state.role_entries_of("team.k8s.web").len() == 1);
}
