//! `sys/quotas`: manages rate limit quotas.

use super::mounts::require_root_namespace;
use crate::vault::Vault;
use crate::vault::call::{Call, Verb};
use crate::vault::paths::to_holdfast;
use crate::vault::quotas::{QUOTA_KIND, Quota, SETTINGS};
use crate::vault::reply::{Refusal, Reply};
use crate::vault::settings_store::{VAULT_ENV, encode_flag, entry};
use serde_json::{Map, Value, json};

/// The only supported quota type.
const KIND: &str = "rate-limit";

pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    let (kind, name) = path.split_once('/').unwrap_or((path, ""));
    match (kind, name, call.verb) {
        ("config", "", Verb::Read) => {
            check_may_see(vault, call, name).await?;
            let quotas = vault.quotas();
            let settings = &quotas.settings;
            Ok(Reply::data(json!({
                "enable_rate_limit_audit_logging": settings.is_recorded,
                "enable_rate_limit_response_headers": false,
                "rate_limit_exempt_paths": settings.exempt,
            })))
        }
        ("config", "", Verb::Write) => configure(vault, call).await,
        (KIND, "", Verb::List) => {
            check_may_see(vault, call, name).await?;
            Reply::keys(vault.quotas().all.iter().map(|(name, _)| name.clone()).collect())
        }
        (KIND, "", _) => Err(Refusal::unsupported_path()),
        (KIND, name, Verb::Read) => {
            check_may_see(vault, call, name).await?;
            let quotas = vault.quotas();
            let found = quotas.all.iter().find(|(existing, _)| existing == name);
            found.map(|(name, quota)| Reply::data(to_response(vault, name, quota))).ok_or_else(Refusal::not_found)
        }
        (KIND, name, Verb::Write) => put(vault, call, name).await,
        (KIND, name, Verb::Delete) => vault.delete_entry(call, QUOTA_KIND, name).await.map(|()| Reply::NoContent),
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Quotas name the mounts and roles of all namespaces. They are shown to callers who may list the entries that store them.
async fn check_may_see(vault: &Vault, call: &Call, name: &str) -> Result<(), Refusal> {
    vault.authorize(call, "list", VAULT_ENV, &format!("{QUOTA_KIND}/{}", to_holdfast(name))).await
}

fn to_response(vault: &Vault, name: &str, quota: &Quota) -> Value {
    let path = quota.path.split_once('/').map(|(first, rest)| format!("{}/{rest}", vault.namespace_path(first)));
    json!({
        "type": KIND,
        "name": name,
        "path": path.as_ref().unwrap_or(&quota.path),
        "role": quota.role,
        "rate": quota.rate,
        "interval": quota.interval_ms / 1000,
        "block_interval": quota.block_ms / 1000,
        "inheritable": quota.is_inherited,
    })
}

async fn configure(vault: &Vault, call: &Call) -> Result<Reply, Refusal> {
    require_root_namespace(call, "quotas")?;
    if call.is_on("enable_rate_limit_response_headers")? {
        return Err(Refusal::invalid("rate limit headers are not supported: a throttled response has a Retry-After header"));
    }
    let before = vault.quotas();
    let is_recorded = call.flag("enable_rate_limit_audit_logging")?.unwrap_or(before.settings.is_recorded);
    let exempt = call.texts("rate_limit_exempt_paths")?.unwrap_or_else(|| before.settings.exempt.clone());
    let stored = entry([("recorded", encode_flag(is_recorded)), ("exempt", Value::from(exempt).to_string())]);
    vault.put_entry(call, SETTINGS.0, SETTINGS.1, stored, "").await?;
    Ok(Reply::NoContent)
}

async fn put(vault: &Vault, call: &Call, name: &str) -> Result<Reply, Refusal> {
    require_root_namespace(call, "quotas")?;
    let rate = call.text("rate")?.and_then(|text| text.parse::<f64>().ok()).filter(|rate| rate.is_finite() && *rate > 0.0);
    let path = with_environment(vault, call.text("path")?.unwrap_or_default().trim_start_matches('/'));
    let path = normalize_path(vault, call, &path)?;
    let role = call.text("role")?.unwrap_or_default();
    let is_auth = path.starts_with("auth/") && path.ends_with('/') && path != "auth/token/";
    if !(role.is_empty() || is_auth) {
        return Err(Refusal::invalid(format!("a quota for a role needs the path of an auth method, and {path:?} is not one")));
    }
    let quota = Quota {
        rate: rate.ok_or_else(|| Refusal::invalid("'rate' is invalid"))?,
        interval_ms: call.duration_ms("interval")?.filter(|ms| *ms > 0).unwrap_or(1000),
        block_ms: call.duration_ms("block_interval")?.unwrap_or(0),
        is_inherited: call.flag("inheritable")?.unwrap_or(path.is_empty()),
        path,
        role,
    };
    let is_same =
        |(existing, other): &&(String, Quota)| existing != name && (&other.path, &other.role) == (&quota.path, &quota.role);
    if let Some((other, _)) = vault.quotas().all.iter().find(is_same) {
        return Err(Refusal::invalid(format!("quota rule with similar properties exists under the name {other:?}")));
    }
    vault.put_entry(call, QUOTA_KIND, name, quota.to_entry(), "").await?;
    Ok(Reply::NoContent)
}

/// Replaces a leading namespace path with its environment's name, under which requests are counted.
fn with_environment(vault: &Vault, path: &str) -> String {
    let ends = path.match_indices('/').map(|(at, _)| at).chain([path.len()]);
    let deepest = ends.map_while(|end| Some(format!("{}{}", vault.namespace_at(&path[..end])?, &path[end..]))).last();
    deepest.unwrap_or_else(|| path.to_owned())
}

/// Validates and normalizes a quota path. The path of a whole mount ends in `/`.
fn normalize_path(vault: &Vault, call: &Call, path: &str) -> Result<String, Refusal> {
    if path.is_empty() {
        return Ok(String::new());
    }
    let (first, rest) = path.split_once('/').unwrap_or((path, ""));
    if !rest.is_empty() && call.namespace.is_none() && vault.has_environment(first) {
        let mut namespaced = call.with_body(Map::new());
        namespaced.namespace = Some(first.to_owned());
        if let Ok(normalized) = normalize_path(vault, &namespaced, rest) {
            return Ok(format!("{first}/{normalized}"));
        }
    }
    let built_in = ["cubbyhole/", "database/", "identity/", "sys/"].map(str::to_owned);
    let auth_paths = vault.auth_mounts().into_keys().map(|path| format!("auth/{path}/"));
    let mounts: Vec<String> = vault.mounts(call).into_keys().chain(built_in).chain(auth_paths).collect();
    let path = path.trim_end_matches('/');
    let slashed = format!("{path}/");
    if mounts.contains(&slashed) {
        return Ok(slashed);
    }
    let is_inside = mounts.iter().any(|mount| path.starts_with(mount.as_str()));
    if is_inside { Ok(path.to_owned()) } else { Err(Refusal::invalid(format!("invalid mount path {slashed:?}"))) }
}
