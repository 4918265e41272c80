//! Mounts of secrets: which there are, new ones, their settings.

use super::tuning::{no_mount, tuned};
use super::{built_in_mounts, policies};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{
    DATABASE, GENERIC, LEASE_SECONDS, Mount, OF_SECRETS, PKI, SHELF, SSH, add_remembered, described, engine,
};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Denial, Envelope, Refusal};
use crate::vault::settings_store::{Entry, HOME, entry};
use crate::vault::{Vault, database, kv, pki, ssh, transit, verbatim_settings};
use node_domain::policy::vault_settings::{FOLDER, OFF, is_about_mount, is_of_server};
use node_domain::policy::{PolicyView, Rule};
use node_domain::redaction::vault_path_or_placeholder;
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    if path.is_empty() {
        vault.recognize(call).await?;
        return Ok(Answer::open(all(vault, call)));
    }
    if let Some(path) = path.strip_suffix("/tune") {
        return match path.strip_prefix("auth/") {
            // The command line of Vault changes settings of ways to log in at this path.
            Some(login) => super::auth_mounts::answer(vault, call, &format!("{login}/tune")).await,
            None => tune(vault, call, path).await,
        };
    }
    match call.verb {
        Verb::Read => {
            vault.recognize(call).await?;
            let unknown = || Refusal::bad(format!("No secret engine mount at {path}/")).recorded();
            visible(vault, call).remove(&format!("{path}/")).map(|mount| Answer::open(mount.show())).ok_or_else(unknown)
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
    mounts.retain(|_, mount| vault.shows_mount(call, mount));
    mounts
}

fn all(vault: &Vault, call: &Call) -> Value {
    let mut all: Map<String, Value> = visible(vault, call).into_iter().map(|(path, mount)| (path, mount.show())).collect();
    let about = entry([("description", "system endpoints used for control, policy and debugging".into())]);
    all.insert("sys/".into(), described("system", "sys/", &about));
    all.insert(CUBBYHOLE.into(), cubbyhole());
    let about = entry([("description", "identity store".into())]);
    all.entry("identity/").or_insert_with(|| described("identity", "identity/", &about));
    all.into()
}

/// Settings of a mount that was moved: the id of its last move, and its path before that.
const MIGRATION_ID: &str = "migration_id";
const MOVED_FROM: &str = "moved_from";

/// Where each token has a place of its own.
const CUBBYHOLE: &str = "cubbyhole/";

fn cubbyhole() -> Value {
    let about = entry([("description", "per-token private secret storage".into())]);
    let mut shown = described("cubbyhole", CUBBYHOLE, &about);
    shown["local"] = true.into();
    shown
}

/// What the command line asks before each `kv` command: where a path is mounted, and which version that is.
pub(super) async fn seen(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    // An answer within a namespace would tell an unauthenticated client that the environment exists.
    if path.is_empty() && call.verb == Verb::Read && call.namespace.is_none() && call.introduction().0.is_none() {
        return Ok(Answer::data(json!({ "secret": {}, "auth": super::auth_mounts::public(vault) })));
    }
    vault.recognize(call).await?;
    if path.is_empty() {
        return Ok(Answer::data(json!({ "secret": all(vault, call), "auth": super::auth_mounts::all(vault, call) })));
    }
    let refused = || {
        let path = vault_path_or_placeholder(path);
        let why =
            format!("preflight capability check returned 403, please ensure client's policies grant access to path \"{path}/\"");
        let denial = Denial::of_request("read", "no mount there is visible to the token");
        Refusal::new(axum::http::StatusCode::FORBIDDEN, vec![why]).for_lack_of(denial)
    };
    if format!("{path}/").starts_with(CUBBYHOLE) {
        let mut shown = cubbyhole();
        shown["path"] = CUBBYHOLE.into();
        return Ok(Answer::data(shown));
    }
    let mount = vault
        .mount_of(call, path.trim_end_matches('/'))
        .map(|(mount, _)| mount)
        .or_else(|| vault.built_in_databases(call).filter(|mount| format!("{path}/").starts_with(&mount.path)))
        .filter(|mount| vault.shows_mount(call, mount) && vault.reaches(call, mount))
        .ok_or_else(refused)?;
    let mut shown = mount.show();
    shown["path"] = mount.path.into();
    Ok(Answer::data(shown))
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let (kind, mut known) = (call.text("type")?.unwrap_or_default(), vault.mounts(call));
    if (kind.as_str(), path) == (DATABASE, DATABASE) {
        // It is there from the start, but earlier releases let others mount something at its paths.
        let is_over = |mount: &&Mount| {
            let (path, engine) = (mount.path.trim_end_matches('/'), mount.engine().unwrap_or_default());
            mount.path.starts_with("database/") && is_of_server(path, engine)
        };
        return match (known.values().find(is_over), vault.built_in_databases(call)) {
            (Some(other), _) => Err(in_use(&other.path)),
            (None, Some(mount)) => built_in_mounts::enable(vault, call, &mount).await,
            (None, None) => {
                call.warn("database/ leads to no environment: name one as the namespace");
                vault.recognize(call).await.map(|_| Answer::Nothing)
            }
        };
    }
    let version = version_of(call, &kind)?;
    if let Some(mount) = known.get(&format!("{path}/")).filter(|mount| is_from_the_start(mount, &kind, version)) {
        if mount.engine().is_none() && path != "secret" {
            return Err(Refusal::bad(format!(
                "path is already in use at {path}/: it shows the environment {path}. Choose another path, or disable this mount first"
            )));
        }
        return built_in_mounts::enable(vault, call, mount).await;
    }
    if path == "secret" && call.namespace.is_none() && is_unused(vault, known.get("secret/")) {
        known.remove("secret/");
    }
    check_free(path, engine(&kind), &known)?;
    // Among all that somebody has mounted, also in other namespaces.
    let (everywhere, whole) = (vault.mounts(&call.within(None)), call.whole(path));
    if call.namespace.is_some() {
        check_own(path, &whole, &everywhere)?;
    }
    let path = whole.as_str();
    if kind == DATABASE {
        database::check_path(path, &everywhere)?;
    }
    // At the name of an environment, a new mount is a separate store unless the client asks for the environment.
    let wants_environment = path == "secret"
        || call.object("options")?.is_some_and(|options| options.get("environment").is_some_and(|name| name == path));
    if version == "2" && wants_environment && vault.shelved(SHELF, path).is_some_and(|about| about.contains_key(OFF)) {
        vault.unshelve(call, SHELF, path).await?;
        call.warn(format!("{path}/ shows its environment again, with the secrets that it held"));
        if let Some((mount, _)) = vault.mount_of(call, path).filter(|(mount, _)| mount.is_tunable()) {
            return built_in_mounts::enable(vault, call, &mount).await;
        }
        call.uses_within("config", &[]);
        call.uses_within("options", &["environment", "version"]);
        return Ok(Answer::Nothing);
    }
    let stored_kind = if kind == GENERIC { GENERIC } else { engine(&kind).unwrap_or_default() };
    let mut about = entry([("type", stored_kind.to_owned()), ("version", version.to_owned())]);
    let folder = vault.door.view().state.folder_for(&to_holdfast(path), &about);
    let why = "policies or connections of an earlier mount with this name still exist: write those policies again, or choose another \
         path";
    about.insert(FOLDER.to_owned(), folder.ok_or_else(|| Refusal::bad(why))?);
    vault.shelve(call, SHELF, path, tuned(call, about)?, "").await?;
    Ok(Answer::Nothing)
}

/// The version that a mount of this type is stored with.
fn version_of(call: &Call, kind: &str) -> Result<&'static str, Refusal> {
    let options = call.body.get("options").and_then(|options| options.get("version")).cloned().unwrap_or_default();
    let version = options.as_str().map_or_else(|| options.to_string(), str::to_owned);
    let version = match (kind, version.as_str()) {
        ("kv-v2", _) | ("kv", "2") => "2",
        // Without a version in the request, answers name none either.
        ("kv" | "generic", "" | "null") => "",
        ("kv" | "generic", _) => "1",
        (kind, version) if engine(kind).is_some() => match version {
            "" | "null" => "",
            _ => return Err(Refusal::bad(format!("secrets engine {kind:?} does not allow setting a version"))),
        },
        _ => return Err(Refusal::bad(format!("plugin not found in the catalog: {kind}"))),
    };
    Ok(version)
}

/// Whether a client enables something that is there from the start, such as `secret/` or the engines of a namespace.
fn is_from_the_start(mount: &Mount, kind: &str, version: &str) -> bool {
    !mount.is_made() && mount.engine() == engine(kind) && mount.is_versioned == (version == "2")
}

/// Whether clients have found no secret yet at a mount that shows an environment, because there is none in any. In Vault, whoever sets up a server
/// says what is at `secret/`.
fn is_unused(vault: &Vault, mount: Option<&Mount>) -> bool {
    let view = vault.door.view();
    let mut shown = view.state.environments().filter(|environment| environment.about.name.as_str() != HOME);
    mount.is_some_and(|mount| !mount.is_made()) && shown.all(|environment| environment.secrets.is_empty())
}

fn in_use(path: &str) -> Refusal {
    Refusal::bad(format!("path is already in use at {path}"))
}

/// Whether a mount of this engine can be made at this path.
fn check_free(path: &str, engine: Option<&str>, known: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let slashed = format!("{path}/");
    let is_taken = |other: &String| slashed.starts_with(other.as_str()) || other.starts_with(&slashed);
    if let Some(other) = known.keys().find(|other| is_taken(other)) {
        return Err(in_use(other));
    }
    if path.is_empty() || is_of_server(path, engine.unwrap_or_default()) {
        return Err(Refusal::bad(format!("path {slashed:?} is reserved")));
    }
    Ok(())
}

/// Refuses a mount of a namespace whose path means something else already: `path` in the namespace, or `whole` outside it.
fn check_own(path: &str, whole: &str, everywhere: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let [own, namespace] = [path, whole].map(|path| path.split('/').next().unwrap_or_default());
    if OF_SECRETS.contains(&own) || own == DATABASE || [DATABASE, HOME].contains(&namespace) {
        return Err(Refusal::bad(format!("path \"{path}/\" is reserved")));
    }
    // One of the cluster may be above it, and what stands there would be out of reach.
    let made = everywhere.iter().filter(|(_, mount)| mount.is_made());
    check_free(whole, None, &made.map(|(path, mount)| (path.clone(), mount.clone())).collect())
}

pub(super) fn only_at_root(call: &Call, what: &str) -> Result<(), Refusal> {
    let inside = || Refusal::bad(format!("cluster-wide {what} must be changed without a namespace"));
    if call.namespace.is_some() { Err(inside()) } else { Ok(()) }
}

async fn disable(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let mut known = vault.mounts(call);
    let databases = || built_in_mounts::listed_databases(vault, call).filter(|_| path == DATABASE);
    let Some(mount) = known.remove(&format!("{path}/")).or_else(databases) else {
        vault.recognize(call).await?;
        return Ok(Answer::Nothing);
    };
    if !mount.is_made() {
        built_in_mounts::disable(vault, call, &mount).await?;
        // Only outside a namespace can another mount take the path of an environment's secrets.
        if mount.engine().is_some() || call.namespace.is_some() {
            return Ok(Answer::Nothing);
        }
    }
    only_at_root(call, "mounts")?;
    let mut warnings = Vec::new();
    // The secrets of an environment belong to all its users: only this view of them goes.
    if mount.is_made() {
        // Whoever may not change the mount is refused here, before a secret is gone.
        vault.shelve(call, SHELF, path, mount.about.clone(), "").await?;
        match mount.engine() {
            // Where another mount holds the same, nothing is deleted.
            _ if known.values().any(|other| other.meets(&mount)) => {}
            Some(DATABASE) => warnings = database::remove_all(vault, call, &mount).await?,
            Some(SSH) => ssh::remove_all(vault, call, &mount).await?,
            Some(PKI) => pki::remove_all(vault, call, &mount).await?,
            Some(_) => transit::remove_all(vault, call, &mount).await?,
            None => kv::remove_all(vault, call, &mount).await?,
        }
        if !known.values().any(|other| other.meets(&mount)) {
            verbatim_settings::forget(vault, call, (HOME, &mount.place.folder)).await?;
        }
    }
    let concerned = policies_about(vault, &mount, |_| true);
    leave(vault, call, path, if mount.is_made() { mount.about } else { Entry::new() }).await?;
    // The next mount with this path may be of another kind, and policies mean something else there.
    warnings.extend(policies::put_again(vault, call, concerned).await);
    Ok(Answer::done(warnings))
}

/// Leaves a path without a mount. If an environment has this path, clients do not find it there, and `about` is kept: a mount that comes back gets
/// its folder again.
async fn leave(vault: &Vault, call: &Call, path: &str, mut about: Entry) -> Result<(), Refusal> {
    if path != "secret" && !vault.has_environment(path) {
        return vault.unshelve(call, SHELF, path).await;
    }
    about.insert(OFF.to_owned(), "true".to_owned());
    vault.shelve(call, SHELF, path, about, "").await
}

async fn tune(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let mount = visible(vault, call).remove(&format!("{path}/"));
    let mount = mount.ok_or_else(|| no_mount(call, &format!("{path}/")))?;
    if call.verb == Verb::Read {
        vault.recognize(call).await?;
        return Ok(Answer::open(tuning(&mount)));
    }
    let version = if mount.engine().is_some() { None } else { version(call, mount.is_versioned)? };
    // Once a mount has versions, paths in policies mean something else there.
    let gets_versions = version == Some("2") && !mount.is_versioned;
    let concerned = if gets_versions { policies_about(vault, &mount, |_| true) } else { Vec::new() };
    let change = |about: Entry| {
        let mut about = tuned(call, about)?;
        about.extend(version.map(|version| ("version".to_owned(), version.to_owned())));
        Ok(about)
    };
    vault.change_settings(call, &mount, change).await?;
    Ok(Answer::done(policies::put_again(vault, call, concerned).await))
}

/// The version that this request gives a mount of secrets, if any: one with versions keeps them.
fn version(call: &Call, is_versioned: bool) -> Result<Option<&'static str>, Refusal> {
    let said = call.body.get("options").and_then(|options| options.get("version")).filter(|version| !version.is_null());
    let said = said.map(|version| version.as_str().map_or_else(|| version.to_string(), str::to_owned));
    match (said.as_deref(), is_versioned) {
        (None | Some(""), _) => Ok(None),
        (Some("2"), _) => Ok(Some("2")),
        (Some("1"), false) => Ok(Some("1")),
        (Some("1"), true) => Err(Refusal::bad("cannot downgrade mount from version 2")),
        (Some(other), _) => Err(Refusal::bad(format!("unknown kv engine version {other:?}: use 1 or 2"))),
    }
}

fn tuning(mount: &Mount) -> Value {
    let seconds = |name: &str| Some(mount.lease_seconds(name)).filter(|seconds| *seconds > 0).unwrap_or(LEASE_SECONDS);
    let mut tuning = json!({
        "default_lease_ttl": seconds("default_lease_ttl"),
        "max_lease_ttl": seconds("max_lease_ttl"),
        "description": mount.about.get("description").cloned().unwrap_or_default(),
    });
    let options = mount.show()["options"].take();
    if options.as_object().is_some_and(|options| !options.is_empty()) {
        tuning["options"] = options;
    }
    add_remembered(&mut tuning, &mount.about);
    tuning
}

/// Another path for a mount; its secrets stay where they are.
pub(super) async fn remount(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    if call.sent("from").is_some_and(|from| from.as_str().is_some_and(|from| from.starts_with("auth/"))) {
        return Err(Refusal::bad(
            "an auth method cannot be moved, because the names of its users and roles contain its path: enable a new one (in \
             Terraform, set disable_remount = true)",
        ));
    }
    let name = |field: &str| Ok::<_, Refusal>(call.text(field)?.unwrap_or_default().trim_matches('/').to_owned());
    let (from, to) = (name("from")?, name("to")?);
    let known = vault.mounts(call);
    let mount = known.get(&format!("{from}/")).filter(|mount| mount.is_made());
    let mount = mount.ok_or_else(|| Refusal::bad(format!("no mount that can be moved at \"{from}/\"")))?;
    check_free(&to, mount.engine(), &known)?;
    if call.namespace.is_some() {
        check_own(&to, &call.whole(&to), &vault.mounts(&call.within(None)))?;
    }
    let (from, to) = (call.whole(&from), call.whole(&to));
    // Whoever may not change the mount is refused here, before it has two paths.
    vault.shelve(call, SHELF, &from, mount.about.clone(), "").await?;
    // Policies that only deny something there do not matter: nobody gets more when their rules go with the secrets.
    if let Some(policy) = policies_about(vault, mount, |rule| !rule.deny).first() {
        let why = format!(
            "policy {policy:?} refers to \"{from}/\" and would follow its secrets to the new path: remove that path from the \
             policy first"
        );
        return Err(Refusal::bad(why).recorded());
    }
    let migration_id = uuid::Uuid::new_v4().to_string();
    let mut moved = mount.about.clone();
    moved.extend(entry([(MIGRATION_ID, migration_id.clone()), (MOVED_FROM, format!("{from}/"))]));
    vault.shelve(call, SHELF, &to, moved, "").await?;
    // Its folder goes along, and does not come back with what is mounted here next.
    vault.shelve(call, SHELF, &from, entry([(OFF, "true".into())]), "").await?;
    leave(vault, call, &from, Entry::new()).await?;
    let warnings = policies::put_again(vault, call, policies::awaiting(vault)).await;
    let data = json!({ "migration_id": migration_id });
    Ok(Envelope { data, is_open: true, warnings, ..Envelope::default() }.into())
}

/// A move is complete when it is answered. Each mount remembers its last one.
pub(super) async fn remount_status(vault: &Vault, call: &Call, id: &str) -> Result<Answer, Refusal> {
    vault.recognize(call).await?;
    let is_meant = |mount: &Mount| mount.about.get(MIGRATION_ID).is_some_and(|known| known == id);
    let mount = vault.mounts(call).into_values().find(is_meant).ok_or_else(Refusal::missing)?;
    let info =
        json!({ "source_mount": mount.about.get(MOVED_FROM), "target_mount": call.whole(&mount.path), "status": "success" });
    Ok(Answer::open(json!({ "migration_id": id, "migration_info": info })))
}

/// `sys/plugins/reload/backend`, which clients call to make new settings take effect. Here they already have.
pub(super) async fn reload(vault: &Vault, call: &Call) -> Result<Answer, Refusal> {
    vault.recognize(call).await?;
    let (plugin, paths) = (call.nonempty_text("plugin")?, call.texts("mounts")?.unwrap_or_default());
    if plugin.is_some() != paths.is_empty() {
        return Err(Refusal::bad("exactly one of plugin and mounts must be provided").recorded());
    }
    let (mounts, logins) = (visible(vault, call), super::auth_mounts::all(vault, call));
    for path in paths.iter().map(|path| format!("{}/", path.trim_matches('/'))) {
        let is_login = path.strip_prefix("auth/").is_some_and(|login| logins.get(login).is_some());
        if !is_login && !mounts.contains_key(&path) {
            return Err(Refusal::bad(format!("cannot fetch mount entry on {path:?}")).recorded());
        }
    }
    call.mark_read("scope");
    Ok(Answer::data(json!({ "reload_id": uuid::Uuid::new_v4().to_string() })))
}

/// Policies with a rule about something in a mount that somebody has made. Only rules that fit `is_meant` count.
fn policies_about(vault: &Vault, mount: &Mount, is_meant: fn(&Rule) -> bool) -> Vec<String> {
    let view = vault.door.view();
    let is_about = |rule: &Rule| is_meant(rule) && is_about_mount(rule, &mount.about);
    // A policy that is evaluated by its text stays with its paths.
    let translated = view.state.policies().filter_map(PolicyView::native);
    let found = translated.filter(|policy| mount.is_made() && policy.rules.iter().any(is_about));
    found.map(|policy| policy.name.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::mounts::Place;

    #[tokio::test]
    async fn a_mount_with_versions_keeps_them() {
        let inside = crate::in_process::Inside::new(tonic::service::Routes::default(), None);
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
            assert_eq!(version(&asked(body.clone()).await, is_versioned).ok(), expected, "{body}");
        }
    }

    #[test]
    fn a_mount_takes_no_path_of_another_nor_of_the_system() {
        let place = Place { environment: HOME.to_owned(), folder: "kv/team/app/".to_owned() };
        let mount = Mount { path: "team/app/".to_owned(), place, is_versioned: true, about: Entry::new() };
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
            assert!(check_own(path, whole, &known).is_err(), "{whole}");
        }
        assert!(check_own("notes", "staging/notes", &known).is_ok());
    }

    #[test]
    fn what_is_there_from_the_start_can_be_enabled_as_it_is() {
        let mount = |environment: &str, kind: &str, is_versioned| {
            let place = Place { environment: environment.to_owned(), folder: String::new() };
            Mount { path: "secret/".to_owned(), place, is_versioned, about: entry([("type", kind.to_owned())]) }
        };
        let (secret, transit, made) =
            (mount("production", "", true), mount("production", "transit", false), mount(HOME, "", true));
        assert!(is_from_the_start(&secret, "kv", "2") && is_from_the_start(&transit, "transit", ""));
        assert!(!is_from_the_start(&secret, "kv", "1") && !is_from_the_start(&secret, "transit", ""));
        assert!(!is_from_the_start(&made, "kv", "2"));
    }
}
