//! Ways to log in, as mounts. Those that Holdfast has are there from the start, each under the name of its type.

use super::tuning::{no_mount, tuned};
use crate::vault::Vault;
use crate::vault::auth::{AWS, SHELF, is_kind};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{LEASE_SECONDS, VISIBILITY, add_remembered, described};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal};
use crate::vault::settings_store::{Entry, HOME, entry};
use node_domain::mount_names::{names_overlap, start_of_names};
use node_domain::operation::MAINTENANCE_LEVEL;
use node_domain::state::AuthMount;
use serde_json::{Map, Value, json};

/// The first segments of all paths that ways to log in answer below their own path.
const OWN: [&str; 9] = ["certs", "config", "groups", "login", "oidc", "role", "roles", "tidy", "users"];

/// All of them, by path. In a namespace, its own ones take the place of those of the cluster.
pub(super) fn all(vault: &Vault, call: &Call) -> Value {
    let start = call.whole("");
    let (own, others): (Vec<_>, Vec<_>) = vault
        .logins()
        .into_iter()
        .filter(|(path, _)| vault.shows_login(call, path))
        .partition(|(path, _)| !start.is_empty() && path.starts_with(&start));
    let all = others.into_iter().chain(own).map(|(path, mut about)| {
        let kind = about.get("type").cloned().unwrap_or_default();
        if path == "token" {
            about.entry("description".to_owned()).or_insert_with(|| "token based credentials".to_owned());
        }
        let mut shown = described(&kind, &format!("auth/{path}/"), &about);
        shown["config"]["token_type"] = token_type(&about).into();
        (format!("{}/", path.strip_prefix(&start).unwrap_or(&path)), shown)
    });
    all.collect::<Map<_, _>>().into()
}

/// The auth methods that a login page may offer to a client without a token: those tuned with `listing_visibility=unauth`.
pub(super) fn public(vault: &Vault) -> Value {
    let listed = vault.logins().into_iter().filter(|(_, about)| about.get(VISIBILITY).is_some_and(|word| word == "unauth"));
    let shown = listed.map(|(path, about)| {
        let text = |name: &str| about.get(name).cloned().unwrap_or_default();
        (format!("{path}/"), json!({ "type": text("type"), "description": text("description"), "options": null }))
    });
    shown.collect::<Map<_, _>>().into()
}

pub(super) async fn answer(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let path = path.trim_matches('/');
    if path.is_empty() {
        vault.recognize(call).await?;
        return Ok(Answer::open(all(vault, call)));
    }
    if call.verb == Verb::Delete && call.namespace.is_some() && !vault.logins().contains_key(path) {
        return vault.recognize(call).await.map(|_| Answer::Nothing);
    }
    if call.verb != Verb::Read {
        super::mounts::only_at_root(call, "auth methods")?;
    }
    if let Some(path) = path.strip_suffix("/tune") {
        return tune(vault, call, path).await;
    }
    match call.verb {
        Verb::Read => {
            vault.recognize(call).await?;
            let unknown = || Refusal::bad(format!("No auth engine at {path}/")).recorded();
            all(vault, call).get(format!("{path}/")).cloned().map(Answer::open).ok_or_else(unknown)
        }
        Verb::Write => enable(vault, call, path).await,
        Verb::Delete if path == "token" => Err(Refusal::bad("token credential backend cannot be disabled")),
        Verb::Delete if !vault.logins().contains_key(path) => {
            vault.recognize(call).await?;
            Ok(Answer::Nothing)
        }
        Verb::Delete => {
            // Whoever may not change the mount is refused here, before anybody in it is gone.
            let about = vault.logins().remove(path).unwrap_or_default();
            vault.shelve(call, SHELF, path, about, "").await?;
            crate::vault::auth::remove_all(vault, call, path).await?;
            vault.shelve(call, SHELF, path, entry([("off", "true".into())]), "").await?;
            Ok(Answer::Nothing)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let kind = call.text("type")?.unwrap_or_default();
    if !is_kind(&kind) || kind == "token" {
        return Err(Refusal::bad(format!("plugin not found in the catalog: {kind}")));
    }
    if kind == AWS {
        vault.check_level(MAINTENANCE_LEVEL, "the aws auth method can be enabled")?;
    }
    // One that is there from the start can be enabled, once: scripts that set up a server do so.
    if vault.shelved(SHELF, path).is_some_and(|about| !about.contains_key("off")) || path == "token" {
        return Err(Refusal::bad(format!("path is already in use at {path}/")));
    }
    let is_free = |other: &str| vault.shelved(SHELF, other).is_none() && gives_way(other, path);
    if let Some(other) = vault.logins().into_keys().find(|other| other != path && names_overlap(other, path) && !is_free(other)) {
        return Err(Refusal::bad(format!("path is already in use at {other}/")));
    }
    if kind != path {
        // Whoever may make no mount is not told which names there are.
        vault.check_may(call, "create", HOME, &format!("{SHELF}/{}", to_holdfast(path))).await?;
    }
    if kind != path && vault.door.view().state.identity().has_names_of_mount(&kind, path) {
        let start = start_of_names(path);
        let why = format!("existing names begin with {start:?} and would collide with {path}/: choose another path");
        return Err(Refusal::bad(why));
    }
    vault.shelve(call, SHELF, path, tuned(call, entry([("type", kind)]))?, "").await?;
    Ok(Answer::Nothing)
}

/// Whether a new way to log in may have a path below `first`, which is there from the start and which nobody has enabled. It may
/// if `first` itself answers nothing at that path.
fn gives_way(first: &str, path: &str) -> bool {
    let below = path.strip_prefix(first).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    first != "token" && !OWN.contains(&below.split('/').next().unwrap_or_default())
}

async fn tune(vault: &Vault, call: &Call, path: &str) -> Result<Answer, Refusal> {
    let about = vault.logins().remove(path).filter(|_| vault.shows_login(call, path));
    let about = about.ok_or_else(|| no_mount(call, &format!("auth/{path}/")))?;
    if call.verb != Verb::Read {
        let about = tuned(call, about)?;
        vault.shelve(call, SHELF, path, about, "").await?;
        return Ok(Answer::Nothing);
    }
    vault.recognize(call).await?;
    let seconds = |name: &str| about.get(name).and_then(|text| text.parse().ok()).unwrap_or(LEASE_SECONDS);
    if path != "token" && seconds("max_lease_ttl") > LEASE_SECONDS {
        call.warn("max_lease_ttl is longer than 32 days, which is the longest that a login lasts");
    }
    let mut tuning = json!({
        "default_lease_ttl": seconds("default_lease_ttl"),
        "max_lease_ttl": seconds("max_lease_ttl"),
        "description": about.get("description").cloned().unwrap_or_default(),
        "force_no_cache": false,
        "token_type": token_type(&about),
    });
    add_remembered(&mut tuning, &about);
    Ok(Answer::open(tuning))
}

fn token_type(about: &Entry) -> &str {
    about.get(AuthMount::TOKEN_TYPE).map_or("default-service", String::as_str)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_way_to_log_in_takes_no_path_and_no_names_of_another() {
        for (one, other) in [("token", "token/create"), ("team/ci", "team.ci"), ("team", "team/ci")] {
            assert!(names_overlap(one, other) && names_overlap(other, one), "{one} and {other}");
        }
        assert!(!names_overlap("ci", "ci-staging") && !names_overlap("team/ci", "team/cd"));
        assert!(gives_way("kubernetes", "kubernetes/prod/eu") && gives_way("approle", "approle.ci"));
        assert!(!gives_way("kubernetes", "kubernetes/role/eu") && !gives_way("token", "token/ci"));
    }
}
