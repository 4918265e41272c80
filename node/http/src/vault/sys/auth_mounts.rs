//! `sys/auth`: auth method mounts. The built-in methods are mounted from the start, each under the name of its type.

use super::tuning::{apply_tuning, no_mount};
use crate::vault::Vault;
use crate::vault::auth::{AUTH_MOUNTS, is_supported_type};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{LEASE_SECONDS, VISIBILITY, add_echoed, describe_mount};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{Entry, VAULT_ENV, entry};
use node_domain::auth_type::AuthType;
use node_domain::mount_names::{name_prefix, names_overlap};
use node_domain::state::AuthMount;
use serde_json::{Map, Value, json};

/// The first segments of the paths that auth methods serve below their mount.
const RESERVED: [&str; 9] = ["certs", "config", "groups", "login", "oidc", "role", "roles", "tidy", "users"];

/// Lists the visible auth mounts by path. A namespace's own mounts shadow cluster-wide ones.
pub(super) fn list(vault: &Vault, call: &Call) -> Value {
    let prefix = call.qualify("");
    let (own, others): (Vec<_>, Vec<_>) = vault
        .auth_mounts()
        .into_iter()
        .filter(|(path, _)| vault.is_auth_mount_visible(call, path))
        .partition(|(path, _)| !prefix.is_empty() && path.starts_with(&prefix));
    let all = others.into_iter().chain(own).map(|(path, mut settings)| {
        let kind = settings.get("type").cloned().unwrap_or_default();
        if path == "token" {
            settings.entry("description".to_owned()).or_insert_with(|| "token based credentials".to_owned());
        }
        let mut data = describe_mount(&kind, &format!("auth/{path}/"), &settings);
        data["config"]["token_type"] = token_type(&settings).into();
        (format!("{}/", path.strip_prefix(&prefix).unwrap_or(&path)), data)
    });
    all.collect::<Map<_, _>>().into()
}

/// The auth methods that a login page may offer to a client without a token: those tuned with `listing_visibility=unauth`.
pub(super) fn list_public(vault: &Vault) -> Value {
    let listed =
        vault.auth_mounts().into_iter().filter(|(_, settings)| settings.get(VISIBILITY).is_some_and(|word| word == "unauth"));
    let data = listed.map(|(path, settings)| {
        let text = |name: &str| settings.get(name).cloned().unwrap_or_default();
        (format!("{path}/"), json!({ "type": text("type"), "description": text("description"), "options": null }))
    });
    data.collect::<Map<_, _>>().into()
}

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let path = path.trim_matches('/');
    if path.is_empty() {
        vault.authenticate(call).await?;
        return Ok(Reply::flattened(list(vault, call)));
    }
    if call.verb == Verb::Delete && call.namespace.is_some() && !vault.auth_mounts().contains_key(path) {
        return vault.authenticate(call).await.map(|_| Reply::NoContent);
    }
    if call.verb != Verb::Read {
        super::mounts::require_root_namespace(call, "auth methods")?;
    }
    if let Some(path) = path.strip_suffix("/tune") {
        return tune(vault, call, path).await;
    }
    match call.verb {
        Verb::Read => {
            vault.authenticate(call).await?;
            let unknown = || Refusal::invalid(format!("No auth engine at {path}/")).recorded();
            list(vault, call).get(format!("{path}/")).cloned().map(Reply::flattened).ok_or_else(unknown)
        }
        Verb::Write => enable(vault, call, path).await,
        Verb::Delete if path == "token" => Err(Refusal::invalid("token credential backend cannot be disabled")),
        Verb::Delete if !vault.auth_mounts().contains_key(path) => {
            vault.authenticate(call).await?;
            Ok(Reply::NoContent)
        }
        Verb::Delete => {
            // Rewriting the entry rejects an unauthorized caller before any user or role is deleted.
            let settings = vault.auth_mounts().remove(path).unwrap_or_default();
            vault.put_entry(call, AUTH_MOUNTS, path, settings, "").await?;
            crate::vault::auth::remove_all(vault, call, path).await?;
            vault.put_entry(call, AUTH_MOUNTS, path, entry([("off", "true".into())]), "").await?;
            Ok(Reply::NoContent)
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

async fn enable(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let kind = call.text("type")?.unwrap_or_default();
    if !is_supported_type(&kind) || kind == AuthType::Token.word() {
        return Err(Refusal::invalid(format!("plugin not found in the catalog: {kind}")));
    }
    // A built-in mount can be enabled once, because setup scripts do that.
    if vault.entry(AUTH_MOUNTS, path).is_some_and(|settings| !settings.contains_key("off")) || path == "token" {
        return Err(Refusal::invalid(format!("path is already in use at {path}/")));
    }
    let is_free = |other: &str| vault.entry(AUTH_MOUNTS, other).is_none() && can_nest_under(other, path);
    if let Some(other) =
        vault.auth_mounts().into_keys().find(|other| other != path && names_overlap(other, path) && !is_free(other))
    {
        return Err(Refusal::invalid(format!("path is already in use at {other}/")));
    }
    if kind != path {
        // A caller who may not create mounts must not learn which names exist.
        vault.authorize(call, "create", VAULT_ENV, &format!("{AUTH_MOUNTS}/{}", to_holdfast(path))).await?;
    }
    if kind != path && vault.services.view().state.identity().has_identities_in_mount(&kind, path) {
        let prefix = name_prefix(path);
        let why = format!("existing names begin with {prefix:?} and would collide with {path}/: choose another path");
        return Err(Refusal::invalid(why));
    }
    vault.put_entry(call, AUTH_MOUNTS, path, apply_tuning(call, entry([("type", kind)]))?, "").await?;
    Ok(Reply::NoContent)
}

/// Whether a new auth mount may be nested under `built_in`, a built-in mount that was never explicitly enabled. It may if
/// `built_in` serves nothing at that path.
fn can_nest_under(built_in: &str, path: &str) -> bool {
    let below = path.strip_prefix(built_in).and_then(|rest| rest.strip_prefix('/')).unwrap_or_default();
    built_in != "token" && !RESERVED.contains(&below.split('/').next().unwrap_or_default())
}

async fn tune(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let settings = vault.auth_mounts().remove(path).filter(|_| vault.is_auth_mount_visible(call, path));
    let settings = settings.ok_or_else(|| no_mount(call, &format!("auth/{path}/")))?;
    if call.verb != Verb::Read {
        let settings = apply_tuning(call, settings)?;
        vault.put_entry(call, AUTH_MOUNTS, path, settings, "").await?;
        return Ok(Reply::NoContent);
    }
    vault.authenticate(call).await?;
    let seconds = |name: &str| settings.get(name).and_then(|text| text.parse().ok()).unwrap_or(LEASE_SECONDS);
    if path != "token" && seconds("max_lease_ttl") > LEASE_SECONDS {
        call.warn("max_lease_ttl is longer than 32 days, which is the longest that a login lasts");
    }
    let mut tuning = json!({
        "default_lease_ttl": seconds("default_lease_ttl"),
        "max_lease_ttl": seconds("max_lease_ttl"),
        "description": settings.get("description").cloned().unwrap_or_default(),
        "force_no_cache": false,
        "token_type": token_type(&settings),
    });
    add_echoed(&mut tuning, &settings);
    Ok(Reply::flattened(tuning))
}

fn token_type(settings: &Entry) -> &str {
    settings.get(AuthMount::TOKEN_TYPE).map_or("default-service", String::as_str)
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
        assert!(can_nest_under("kubernetes", "kubernetes/prod/eu") && can_nest_under("approle", "approle.ci"));
        assert!(!can_nest_under("kubernetes", "kubernetes/role/eu") && !can_nest_under("token", "token/ci"));
    }
}
