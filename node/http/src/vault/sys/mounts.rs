//! `sys/mounts` and `sys/remount`: lists, enables, tunes, moves and disables secrets engines.

use super::built_in_mounts;
use super::tuning::{apply_tuning, no_mount};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{
    DATABASE, GENERIC, KV_ENDPOINTS, LEASE_SECONDS, MOUNT_KIND, Mount, PKI, SSH, add_echoed, describe_mount, engine,
};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Denial, Envelope, Refusal, Reply};
use crate::vault::settings_store::{Entry, VAULT_ENV, entry};
use crate::vault::stored::unconfirmed_policies;
use crate::vault::{Vault, database, kv, pki, ssh, transit, verbatim_settings};
use node_domain::policy::vault_settings::{FOLDER, UNMOUNTED, is_reserved_mount, targets_mount};
use node_domain::policy::{PolicyView, Rule};
use node_domain::redaction::vault_path_or_placeholder;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let path = path.trim_matches('/');
    if path.is_empty() {
        vault.authenticate(call).await?;
        return Ok(Reply::flattened(list(vault, call)));
    }
    if let Some(path) = path.strip_suffix("/tune") {
        return match path.strip_prefix("auth/") {
            // Vault's CLI tunes auth methods at this path.
            Some(auth_path) => super::auth_mounts::route(vault, call, &format!("{auth_path}/tune")).await,
            None => tune(vault, call, path).await,
        };
    }
    match call.verb {
        Verb::Read => {
            vault.authenticate(call).await?;
            let unknown = || Refusal::invalid(format!("No secret engine mount at {path}/")).recorded();
            visible(vault, call).remove(&format!("{path}/")).map(|mount| Reply::flattened(mount.to_json())).ok_or_else(unknown)
        }
        Verb::Write => enable(vault, call, path).await,
        Verb::Delete => disable(vault, call, path).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The mounts of secrets engines that the caller is shown.
fn visible(vault: &Vault, call: &Call) -> BTreeMap<String, Mount> {
    let mut mounts = vault.mounts(call);
    mounts.extend(built_in_mounts::listed_databases(vault, call).map(|mount| (mount.path.clone(), mount)));
    mounts.retain(|_, mount| vault.is_mount_visible(call, mount));
    mounts
}

fn list(vault: &Vault, call: &Call) -> Value {
    let mut all: Map<String, Value> = visible(vault, call).into_iter().map(|(path, mount)| (path, mount.to_json())).collect();
    let settings = entry([("description", "system endpoints used for control, policy and debugging".into())]);
    all.insert("sys/".into(), describe_mount("system", "sys/", &settings));
    all.insert(CUBBYHOLE.into(), cubbyhole());
    let settings = entry([("description", "identity store".into())]);
    all.entry("identity/").or_insert_with(|| describe_mount("identity", "identity/", &settings));
    all.into()
}

/// Keys in the entry of a remounted mount: the id of its last remount, and its previous path.
const MIGRATION_ID: &str = "migration_id";
const MOVED_FROM: &str = "moved_from";

/// The mount of per-token private storage.
const CUBBYHOLE: &str = "cubbyhole/";

fn cubbyhole() -> Value {
    let settings = entry([("description", "per-token private secret storage".into())]);
    let mut data = describe_mount("cubbyhole", CUBBYHOLE, &settings);
    data["local"] = true.into();
    data
}

/// `sys/internal/ui/mounts`: the CLI's preflight request before each `kv` command, for a path's mount and KV version.
pub(super) async fn preflight(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    // An answer within a namespace would tell an unauthenticated client that the environment exists.
    if path.is_empty() && call.verb == Verb::Read && call.namespace.is_none() && call.token_and_ip().0.is_none() {
        return Ok(Reply::data(json!({ "secret": {}, "auth": super::auth_mounts::list_public(vault) })));
    }
    vault.authenticate(call).await?;
    if path.is_empty() {
        return Ok(Reply::data(json!({ "secret": list(vault, call), "auth": super::auth_mounts::list(vault, call) })));
    }
    let refused = || {
        let path = vault_path_or_placeholder(path);
        let why =
            format!("preflight capability check returned 403, please ensure client's policies grant access to path \"{path}/\"");
        let denial = Denial::for_request("read", "no mount there is visible to the token");
        Refusal::new(axum::http::StatusCode::FORBIDDEN, vec![why]).with_denial(denial)
    };
    if format!("{path}/").starts_with(CUBBYHOLE) {
        let mut data = cubbyhole();
        data["path"] = CUBBYHOLE.into();
        return Ok(Reply::data(data));
    }
    let mount = vault
        .mount_of(call, path.trim_end_matches('/'))
        .map(|(mount, _)| mount)
        .or_else(|| vault.built_in_databases(call).filter(|mount| format!("{path}/").starts_with(&mount.path)))
        .filter(|mount| vault.is_mount_visible(call, mount) && vault.can_access_mount(call, mount))
        .ok_or_else(refused)?;
    let mut data = mount.to_json();
    data["path"] = mount.path.into();
    Ok(Reply::data(data))
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let kind = call.text("type")?.unwrap_or_default();
    let mut existing = vault.mounts(call);
    if (kind.as_str(), path) == (DATABASE, DATABASE) {
        // `database/` is built in, but earlier releases allowed other mounts on its paths.
        let shadows = |mount: &&Mount| {
            let path = mount.path.trim_end_matches('/');
            let engine = mount.engine().unwrap_or_default();
            mount.path.starts_with("database/") && is_reserved_mount(path, engine)
        };
        return match (existing.values().find(shadows), vault.built_in_databases(call)) {
            (Some(other), _) => Err(in_use(&other.path)),
            (None, Some(mount)) => built_in_mounts::enable(vault, call, &mount).await,
            (None, None) => {
                call.warn("database/ leads to no environment: name one as the namespace");
                vault.authenticate(call).await.map(|_| Reply::NoContent)
            }
        };
    }
    let version = initial_version(call, &kind)?;
    if let Some(mount) = existing.get(&format!("{path}/")).filter(|mount| matches_built_in(mount, &kind, version)) {
        if mount.engine().is_none() && path != "secret" {
            return Err(Refusal::invalid(format!(
                "path is already in use at {path}/: it shows the environment {path}. Choose another path, or disable this mount first"
            )));
        }
        return built_in_mounts::enable(vault, call, mount).await;
    }
    if path == "secret" && call.namespace.is_none() && is_unused(vault, existing.get("secret/")) {
        existing.remove("secret/");
    }
    check_free(path, engine(&kind), &existing)?;
    unconfirmed_policies::refuse_change(vault, call).await?;
    // Check against the mounts of all namespaces.
    let all_mounts = vault.mounts(&call.with_namespace(None));
    let qualified = call.qualify(path);
    if call.namespace.is_some() {
        check_namespace_path(path, &qualified, &all_mounts)?;
    }
    let path = qualified.as_str();
    if kind == DATABASE {
        database::check_path(path, &all_mounts)?;
    }
    // Enabling a mount at an environment's name creates separate storage, unless `options.environment` requests the environment's
    // secrets.
    let wants_environment = path == "secret"
        || call.object("options")?.is_some_and(|options| options.get("environment").is_some_and(|name| name == path));
    if version == "2"
        && wants_environment
        && vault.entry(MOUNT_KIND, path).is_some_and(|settings| settings.contains_key(UNMOUNTED))
    {
        vault.delete_entry(call, MOUNT_KIND, path).await?;
        call.warn(format!("{path}/ shows its environment again, with the secrets that it held"));
        if let Some((mount, _)) = vault.mount_of(call, path).filter(|(mount, _)| mount.is_tunable()) {
            return built_in_mounts::enable(vault, call, &mount).await;
        }
        call.mark_nested_read("config", &[]);
        call.mark_nested_read("options", &["environment", "version"]);
        return Ok(Reply::NoContent);
    }
    let stored_kind = if kind == GENERIC { GENERIC } else { engine(&kind).unwrap_or_default() };
    let mut settings = entry([("type", stored_kind.to_owned()), ("version", version.to_owned())]);
    let folder = vault.services.view().state.folder_for(&to_holdfast(path), &settings);
    let why = "policies or connections of an earlier mount with this name still exist: write those policies again, or choose another \
         path";
    settings.insert(FOLDER.to_owned(), folder.ok_or_else(|| Refusal::invalid(why))?);
    vault.put_entry(call, MOUNT_KIND, path, apply_tuning(call, settings)?, "").await?;
    Ok(Reply::NoContent)
}

/// The version that a mount of this type is stored with.
fn initial_version(call: &Call, kind: &str) -> Result<&'static str, Refusal> {
    let options = call.body.get("options").and_then(|options| options.get("version")).cloned().unwrap_or_default();
    let version = options.as_str().map_or_else(|| options.to_string(), str::to_owned);
    let version = match (kind, version.as_str()) {
        ("kv-v2", _) | ("kv", "2") => "2",
        // If the request has no version, responses report none either.
        ("kv" | "generic", "" | "null") => "",
        ("kv" | "generic", _) => "1",
        (kind, version) if engine(kind).is_some() => match version {
            "" | "null" => "",
            _ => return Err(Refusal::invalid(format!("secrets engine {kind:?} does not allow setting a version"))),
        },
        _ => return Err(Refusal::invalid(format!("plugin not found in the catalog: {kind}"))),
    };
    Ok(version)
}

/// Whether `mount` is built in, such as `secret/` or a namespace's engines, and has the requested type and version.
fn matches_built_in(mount: &Mount, kind: &str, version: &str) -> bool {
    !mount.is_user_created() && mount.engine() == engine(kind) && mount.is_versioned == (version == "2")
}

/// Whether a built-in mount can be replaced, because no environment other than `vault` has secrets yet. In Vault, the operator
/// chooses what to mount at `secret/`.
fn is_unused(vault: &Vault, mount: Option<&Mount>) -> bool {
    let view = vault.services.view();
    let mut environments = view.state.environments().filter(|environment| environment.metadata.name.as_str() != VAULT_ENV);
    mount.is_some_and(|mount| !mount.is_user_created()) && environments.all(|environment| environment.secrets.is_empty())
}

fn in_use(path: &str) -> Refusal {
    Refusal::invalid(format!("path is already in use at {path}"))
}

/// Rejects a mount path that is reserved or overlaps an existing mount.
fn check_free(path: &str, engine: Option<&str>, existing: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let slashed = format!("{path}/");
    let is_taken = |other: &String| slashed.starts_with(other.as_str()) || other.starts_with(&slashed);
    if let Some(other) = existing.keys().find(|other| is_taken(other)) {
        return Err(in_use(other));
    }
    if path.is_empty() || is_reserved_mount(path, engine.unwrap_or_default()) {
        return Err(Refusal::invalid(format!("path {slashed:?} is reserved")));
    }
    Ok(())
}

/// Rejects a namespace's mount if its path is already taken: `path` inside the namespace, or `qualified` outside it.
fn check_namespace_path(path: &str, qualified: &str, all_mounts: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let [first, namespace] = [path, qualified].map(|path| path.split('/').next().unwrap_or_default());
    if KV_ENDPOINTS.contains(&first) || first == DATABASE || [DATABASE, VAULT_ENV].contains(&namespace) {
        return Err(Refusal::invalid(format!("path \"{path}/\" is reserved")));
    }
    // It could shadow part of a cluster-wide mount above it.
    let user_created = all_mounts.iter().filter(|(_, mount)| mount.is_user_created());
    check_free(qualified, None, &user_created.map(|(path, mount)| (path.clone(), mount.clone())).collect())
}

pub(super) fn require_root_namespace(call: &Call, what: &str) -> Result<(), Refusal> {
    let error = || Refusal::invalid(format!("cluster-wide {what} must be changed without a namespace"));
    if call.namespace.is_some() { Err(error()) } else { Ok(()) }
}

async fn disable(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let mut existing = vault.mounts(call);
    let databases = || built_in_mounts::listed_databases(vault, call).filter(|_| path == DATABASE);
    let Some(mount) = existing.remove(&format!("{path}/")).or_else(databases) else {
        vault.authenticate(call).await?;
        return Ok(Reply::NoContent);
    };
    unconfirmed_policies::refuse_change(vault, call).await?;
    if !mount.is_user_created() {
        built_in_mounts::disable(vault, call, &mount).await?;
        // Only outside a namespace can another mount take the path of an environment's secrets.
        if mount.engine().is_some() || call.namespace.is_some() {
            return Ok(Reply::NoContent);
        }
    }
    require_root_namespace(call, "mounts")?;
    let mut warnings = Vec::new();
    // An environment's secrets are shared with other APIs, so only this view of them is removed.
    if mount.is_user_created() {
        // Rewriting the entry rejects an unauthorized caller before any secret is deleted.
        vault.put_entry(call, MOUNT_KIND, path, mount.entry.clone(), "").await?;
        match mount.engine() {
            // Delete nothing if another mount shares this storage.
            _ if existing.values().any(|other| other.overlaps(&mount)) => {}
            Some(DATABASE) => warnings = database::remove_all(vault, call, &mount).await?,
            Some(SSH) => ssh::remove_all(vault, call, &mount).await?,
            Some(PKI) => pki::remove_all(vault, call, &mount).await?,
            Some(_) => transit::remove_all(vault, call, &mount).await?,
            None => kv::remove_all(vault, call, &mount).await?,
        }
        if !existing.values().any(|other| other.overlaps(&mount)) {
            verbatim_settings::remove_all(vault, call, VAULT_ENV, &mount.location.folder).await?;
        }
    }
    unmount(vault, call, path, if mount.is_user_created() { mount.entry } else { Entry::new() }).await?;
    Ok(Reply::done(warnings))
}

/// Unmounts a path. For `secret` or an environment's name, `settings` is stored as disabled instead. That hides the built-in
/// mount, and lets a re-enabled mount reuse its folder.
async fn unmount(vault: &Vault, call: &Call, path: &str, mut settings: Entry) -> Result<(), Refusal> {
    if path != "secret" && !vault.has_environment(path) {
        return vault.delete_entry(call, MOUNT_KIND, path).await;
    }
    settings.insert(UNMOUNTED.to_owned(), "true".to_owned());
    vault.put_entry(call, MOUNT_KIND, path, settings, "").await
}

async fn tune(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let mount = visible(vault, call).remove(&format!("{path}/"));
    let mount = mount.ok_or_else(|| no_mount(call, &format!("{path}/")))?;
    if call.verb == Verb::Read {
        vault.authenticate(call).await?;
        return Ok(Reply::flattened(tune_response(&mount)));
    }
    let version = if mount.engine().is_some() { None } else { requested_version(call, mount.is_versioned)? };
    // Upgrading to KV version 2 changes the meaning of policy paths in this mount.
    if version == Some("2") && !mount.is_versioned {
        unconfirmed_policies::refuse_change(vault, call).await?;
    }
    let change = |settings: Entry| {
        let mut settings = apply_tuning(call, settings)?;
        settings.extend(version.map(|version| ("version".to_owned(), version.to_owned())));
        Ok(settings)
    };
    vault.change_settings(call, &mount, change).await?;
    Ok(Reply::NoContent)
}

/// Returns the KV version that a tune request sets, if any. Downgrades are rejected.
fn requested_version(call: &Call, is_versioned: bool) -> Result<Option<&'static str>, Refusal> {
    let requested = call.body.get("options").and_then(|options| options.get("version")).filter(|version| !version.is_null());
    let requested = requested.map(|version| version.as_str().map_or_else(|| version.to_string(), str::to_owned));
    match (requested.as_deref(), is_versioned) {
        (None | Some(""), _) => Ok(None),
        (Some("2"), _) => Ok(Some("2")),
        (Some("1"), false) => Ok(Some("1")),
        (Some("1"), true) => Err(Refusal::invalid("cannot downgrade mount from version 2")),
        (Some(other), _) => Err(Refusal::invalid(format!("unknown kv engine version {other:?}: use 1 or 2"))),
    }
}

fn tune_response(mount: &Mount) -> Value {
    let seconds = |name: &str| Some(mount.lease_seconds(name)).filter(|seconds| *seconds > 0).unwrap_or(LEASE_SECONDS);
    let mut tuning = json!({
        "default_lease_ttl": seconds("default_lease_ttl"),
        "max_lease_ttl": seconds("max_lease_ttl"),
        "description": mount.entry.get("description").cloned().unwrap_or_default(),
    });
    let options = mount.to_json()["options"].take();
    if options.as_object().is_some_and(|options| !options.is_empty()) {
        tuning["options"] = options;
    }
    add_echoed(&mut tuning, &mount.entry);
    tuning
}

/// Moves a mount to another path. Its secrets stay where they are stored.
pub(super) async fn remount(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    if call.peek("from").is_some_and(|from| from.as_str().is_some_and(|from| from.starts_with("auth/"))) {
        return Err(Refusal::invalid(
            "an auth method cannot be moved, because the names of its users and roles contain its path: enable a new one (in \
             Terraform, set disable_remount = true)",
        ));
    }
    let name = |field: &str| Ok::<_, Refusal>(call.text(field)?.unwrap_or_default().trim_matches('/').to_owned());
    let from = name("from")?;
    let to = name("to")?;
    let existing = vault.mounts(call);
    let mount = existing.get(&format!("{from}/")).filter(|mount| mount.is_user_created());
    let mount = mount.ok_or_else(|| Refusal::invalid(format!("no mount that can be moved at \"{from}/\"")))?;
    check_free(&to, mount.engine(), &existing)?;
    if call.namespace.is_some() {
        check_namespace_path(&to, &call.qualify(&to), &vault.mounts(&call.with_namespace(None)))?;
    }
    unconfirmed_policies::refuse_change(vault, call).await?;
    let from = call.qualify(&from);
    let to = call.qualify(&to);
    // Rewriting the entry rejects an unauthorized caller before the mount has two paths.
    vault.put_entry(call, MOUNT_KIND, &from, mount.entry.clone(), "").await?;
    // Deny rules may follow the secrets, because they cannot widen access.
    if let Some(policy) = policies_granting(vault, mount).first() {
        let why = format!(
            "policy {policy:?} refers to \"{from}/\" and would follow its secrets to the new path: remove that path from the \
             policy first"
        );
        return Err(Refusal::invalid(why).recorded());
    }
    let migration_id = uuid::Uuid::new_v4().to_string();
    let mut moved = mount.entry.clone();
    moved.extend(entry([(MIGRATION_ID, migration_id.clone()), (MOVED_FROM, format!("{from}/"))]));
    vault.put_entry(call, MOUNT_KIND, &to, moved, "").await?;
    // The folder moves with the mount, and must not be reused by the next mount at the old path.
    vault.put_entry(call, MOUNT_KIND, &from, entry([(UNMOUNTED, "true".into())]), "").await?;
    unmount(vault, call, &from, Entry::new()).await?;
    let data = json!({ "migration_id": migration_id });
    Ok(Envelope { data, is_flattened: true, ..Envelope::default() }.into())
}

/// Reports a remount's status. Remounts are synchronous, and each mount stores its latest one.
pub(super) async fn remount_status(vault: &Vault, call: &Call, id: &str) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    let is_match = |mount: &Mount| mount.entry.get(MIGRATION_ID).is_some_and(|existing| existing == id);
    let mount = vault.mounts(call).into_values().find(is_match).ok_or_else(Refusal::not_found)?;
    let info =
        json!({ "source_mount": mount.entry.get(MOVED_FROM), "target_mount": call.qualify(&mount.path), "status": "success" });
    Ok(Reply::flattened(json!({ "migration_id": id, "migration_info": info })))
}

/// `sys/plugins/reload/backend`, which clients call to apply new settings. It only validates the request, because settings
/// already apply immediately.
pub(super) async fn reload(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    vault.authenticate(call).await?;
    let plugin = call.nonempty_text("plugin")?;
    let paths = call.texts("mounts")?.unwrap_or_default();
    if plugin.is_some() != paths.is_empty() {
        return Err(Refusal::invalid("exactly one of plugin and mounts must be provided").recorded());
    }
    let mounts = visible(vault, call);
    let auth_methods = super::auth_mounts::list(vault, call);
    for path in paths.iter().map(|path| format!("{}/", path.trim_matches('/'))) {
        let is_auth = path.strip_prefix("auth/").is_some_and(|auth_path| auth_methods.get(auth_path).is_some());
        if !is_auth && !mounts.contains_key(&path) {
            return Err(Refusal::invalid(format!("cannot fetch mount entry on {path:?}")).recorded());
        }
    }
    call.mark_read("scope");
    Ok(Reply::data(json!({ "reload_id": uuid::Uuid::new_v4().to_string() })))
}

/// Returns the native policies that allow something in this user-created mount.
fn policies_granting(vault: &Vault, mount: &Mount) -> Vec<String> {
    let view = vault.services.view();
    let applies = |rule: &Rule| !rule.deny && targets_mount(rule, &mount.entry);
    // Policies that are evaluated from their Vault text refer to paths, so they do not follow the mount.
    let translated = view.state.policies().filter_map(PolicyView::native);
    let found = translated.filter(|policy| mount.is_user_created() && policy.rules.iter().any(applies));
    found.map(|policy| policy.name.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::mounts::Location;

    #[tokio::test]
    async fn a_mount_with_versions_keeps_them() {
        let inside = crate::in_process::InProcess::new(tonic::service::Routes::default(), None);
        let asked = async |body: Value| {
            let request = axum::extract::Request::post("/v1/sys/mounts/a/tune").body(body.to_string().into()).unwrap();
            Call::read(&inside, request, node_domain::ids::Times::at(node_domain::ids::Stamp(1))).await.unwrap()
        };
        for (body, is_versioned, expected) in [
            (json!({}), true, Some(None)),
            (json!({ "options": {} }), false, Some(None)),
            (json!({ "options": { "version": "2" } }), false, Some(Some("2"))),
            (json!({ "options": { "version": 1 } }), true, None),
            (json!({ "options": { "version": "7" } }), false, None),
        ] {
            assert_eq!(requested_version(&asked(body.clone()).await, is_versioned).ok(), expected, "{body}");
        }
    }

    #[test]
    fn a_mount_takes_no_path_of_another_nor_of_the_system() {
        let place = Location { environment: VAULT_ENV.to_owned(), folder: "kv/team/app/".to_owned() };
        let mount = Mount { path: "team/app/".to_owned(), location: place, is_versioned: true, entry: Entry::new() };
        let known = BTreeMap::from([(mount.path.clone(), mount)]);
        for taken in ["team/app", "team", "team/app/data", "sys/x", "auth", ""] {
            assert!(check_free(taken, None, &known).is_err(), "{taken}");
        }
        assert!(check_free("team/application", None, &known).is_ok() && check_free("other", None, &known).is_ok());
        // An administrator writes the password of a database to `database/config/orders-db`, and no other mount takes it.
        for (path, engine, is_free) in [
            ("database", None, false),
            ("database/config", None, false),
            ("database/creds", Some(DATABASE), false),
            ("database/reports", Some(DATABASE), true),
            ("databases", None, true),
        ] {
            assert_eq!(check_free(path, engine, &known).is_ok(), is_free, "{path}");
        }
        for (path, whole) in
            [("keys", "team/app/keys"), ("data", "staging/data"), ("database", "staging/database"), ("x", "auth/x")]
        {
            assert!(check_namespace_path(path, whole, &known).is_err(), "{whole}");
        }
        assert!(check_namespace_path("notes", "staging/notes", &known).is_ok());
    }

    #[test]
    fn what_is_there_from_the_start_can_be_enabled_as_it_is() {
        let mount = |environment: &str, kind: &str, is_versioned| {
            let place = Location { environment: environment.to_owned(), folder: String::new() };
            Mount { path: "secret/".to_owned(), location: place, is_versioned, entry: entry([("type", kind.to_owned())]) }
        };
        let secret = mount("production", "", true);
        let transit = mount("production", "transit", false);
        let made = mount(VAULT_ENV, "", true);
        assert!(matches_built_in(&secret, "kv", "2") && matches_built_in(&transit, "transit", ""));
        assert!(!matches_built_in(&secret, "kv", "1") && !matches_built_in(&secret, "transit", ""));
        assert!(!matches_built_in(&made, "kv", "2"));
    }
}
