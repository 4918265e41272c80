//! Routes `sys/`: server status, mounts, policies, leases and response wrapping.

mod audit_devices;
mod auth_mounts;
mod built_in_mounts;
mod capabilities;
mod leases;
mod mounts;
mod namespaces;
pub(super) mod password_policies;
pub(super) mod policies;
mod quotas;
mod raft;
pub(super) mod seal;
pub(super) mod shares;
mod snapshots;
mod tuning;
pub(super) mod wrapping;

use super::call::{Call, Verb};
use super::reply::{Refusal, Reply};
use super::{Vault, client, transit};
use proto::v1;

/// Unsupported parts of Vault's `sys/`, each with its alternative.
const UNSUPPORTED: [(&str, &str); 6] = [
    ("config", "the server's settings are in holdfast.toml"),
    ("ha-status", "`holdfast cluster status` and `vault operator raft list-peers` show the members"),
    ("metrics", "each node serves metrics for Prometheus at /metrics"),
    ("mfa", "two-factor login is configured per user: run `holdfast user totp`"),
    ("plugins", "there are no plugins, and the engines kv, transit, ssh, pki and database are built in"),
    ("replication", "every node holds a full replica: see `holdfast cluster status`"),
];

/// Rejects a mount's `options` or `config` if sent as a string. A version inside it would be missed, and the default used.
fn check_settings(call: &Call, area: &str) -> Result<(), Refusal> {
    if matches!(area, "mounts" | "auth") {
        call.object("options")?;
        call.object("config")?;
    }
    Ok(())
}

pub(super) async fn route(vault: &Vault, call: &Call, rest: &str) -> Result<Reply, Refusal> {
    let (area, path) = rest.split_once('/').unwrap_or((rest, ""));
    check_settings(call, area)?;
    match (area, path, call.verb) {
        ("seal", "", Verb::Write) => seal::seal(vault, call).await,
        ("health", "", Verb::Read) => seal::unsealed_health(vault, call).await,
        ("seal-status" | "init" | "unseal" | "leader", "", _) => seal::route(call, area).await,
        ("mounts", _, Verb::Read) if path.starts_with("auth/") => auth_mounts::route(vault, call, &path["auth/".len()..]).await,
        ("mounts", ..) => mounts::route(vault, call, path).await,
        ("remount", "", Verb::Write) => mounts::remount(vault, call).await,
        ("remount", _, Verb::Read) if path.starts_with("status/") => {
            mounts::remount_status(vault, call, &path["status/".len()..]).await
        }
        ("auth", ..) => auth_mounts::route(vault, call, path).await,
        ("internal", ..) => match path.strip_prefix("ui/mounts") {
            Some(path) => mounts::preflight(vault, call, path.trim_start_matches('/')).await,
            None => Err(Refusal::unsupported_path()),
        },
        ("capabilities-self" | "capabilities" | "capabilities-accessor", "", Verb::Write) => {
            capabilities::respond(vault, call, area).await
        }
        ("policies", ..) if path.split('/').next() == Some("password") => {
            password_policies::route(vault, call, &path["password".len()..]).await
        }
        ("policies", ..) => match path.strip_prefix("acl") {
            Some(name) if name.is_empty() || name.starts_with('/') => {
                policies::route(vault, call, name.trim_start_matches('/'), true).await
            }
            _ => Err(Refusal::unsupported_path()),
        },
        ("policy", ..) => policies::route(vault, call, path, false).await,
        ("wrapping", ..) => wrapping::route(vault, call, path).await,
        ("storage", ..) => raft::route(call, path).await,
        ("namespaces", ..) => namespaces::route(vault, call, path.trim_end_matches('/')).await,
        // No node ever allows a request from another origin.
        ("config", "cors", Verb::Read) => {
            vault.authenticate(call).await.map(|_| Reply::flattened(serde_json::json!({ "enabled": false })))
        }
        ("key-status" | "generate-root" | "generate-root-token" | "rekey" | "rotate", ..) => {
            route_keys(vault, call, area, path).await
        }
        ("leases", ..) => leases::route(vault, call, path).await,
        ("tools", _, Verb::Write) => transit::tools(vault, call, path).await,
        // Vault's deprecated paths of `sys/leases/`.
        ("renew" | "revoke" | "revoke-prefix" | "revoke-force", ..) => leases::route(vault, call, rest).await,
        ("quotas", ..) => quotas::route(vault, call, path.trim_matches('/')).await,
        ("step-down", "", Verb::Write) => raft::step_down(call).await,
        ("audit", ..) => audit_devices::route(vault, call, path).await,
        ("audit-hash", path, Verb::Write) => audit_devices::hash(vault, call, path).await,
        ("plugins", "reload/backend", Verb::Write) => mounts::reload(vault, call).await,
        // The CLI's `plugin list` displays the error only if the response has another field besides `errors`.
        ("plugins", "catalog", Verb::Read | Verb::List) => {
            vault.authenticate(call).await?;
            let Refusal { code, errors, .. } = unsupported(area);
            Ok(Reply::Json(code, serde_json::json!({ "errors": errors, "data": null })))
        }
        _ => Err(unsupported(area)),
    }
}

/// Routes the endpoints for the root key and the unseal keys.
async fn route_keys(vault: &Vault, call: &Call, area: &str, path: &str) -> Result<Reply, Refusal> {
    match (area, path, call.verb) {
        ("key-status", "", Verb::Read) => {
            let status = client!(call.requester(), keys_client::KeysClient).status(v1::KeyStatusRequest {}).await?;
            let term = status.into_inner().root_version;
            // The root key's creation time is not stored. Clients need a valid time, so this is Go's zero time.
            Ok(Reply::flattened(serde_json::json!({ "term": term, "install_time": "0001-01-01T00:00:00Z", "encryptions": 0 })))
        }
        ("generate-root", operation, _) => shares::route(vault, call, false, operation).await,
        ("rekey", operation, _) => shares::route(vault, call, true, operation).await,
        // OpenBao's names for the authenticated variants.
        ("generate-root-token", operation, _) => shares::route(vault, call, false, operation).await,
        ("rotate", "root/init" | "root/update" | "root/verify" | "root/backup", _) => {
            shares::route(vault, call, true, path.trim_start_matches("root/")).await
        }
        ("rotate", "" | "keyring", Verb::Write) => {
            client!(call.requester(), keys_client::KeysClient).rotate_root(v1::RotateRootRequest {}).await?;
            Ok(Reply::NoContent)
        }
        _ => Err(unsupported(area)),
    }
}

/// The error for an unsupported part of `sys/`, naming the alternative if there is one.
fn unsupported(area: &str) -> Refusal {
    match UNSUPPORTED.iter().find(|(name, _)| *name == area) {
        Some((name, instead)) => Refusal::invalid(format!("sys/{name} is not supported by Holdfast: {instead}")),
        None => Refusal::unsupported_path(),
    }
}
