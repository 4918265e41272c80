//! `sys/`: the server itself, mounts, policies, wrapping.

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
use super::reply::{Answer, Refusal};
use super::{Vault, client, transit};
use proto::v1;

/// Parts of Vault's system that have no equal, and what there is instead.
const WITHOUT_EQUAL: [(&str, &str); 6] = [
    ("config", "the server's settings are in holdfast.toml"),
    ("ha-status", "`holdfast cluster status` and `vault operator raft list-peers` show the members"),
    ("metrics", "each node serves metrics for Prometheus at /metrics"),
    ("mfa", "two-factor login is configured per user: run `holdfast user totp`"),
    ("plugins", "there are no plugins, and the engines kv, transit, ssh, pki and database are built in"),
    ("replication", "every node holds a full replica: see `holdfast cluster status`"),
];

/// Refuses settings of a mount that come as a text: a version that is not found in them would be taken for the usual one.
fn check_settings(call: &Call, area: &str) -> Result<(), Refusal> {
    if matches!(area, "mounts" | "auth") {
        call.object("options")?;
        call.object("config")?;
    }
    Ok(())
}

pub(super) async fn answer(vault: &Vault, call: &Call, rest: &str) -> Result<Answer, Refusal> {
    let (area, path) = rest.split_once('/').unwrap_or((rest, ""));
    check_settings(call, area)?;
    match (area, path, call.verb) {
        ("seal", "", Verb::Write) => seal::seal(vault, call).await,
        ("health", "", Verb::Read) => seal::health_of_running(vault, call).await,
        ("seal-status" | "init" | "unseal" | "leader", "", _) => seal::of_running(call, area).await,
        ("mounts", _, Verb::Read) if path.starts_with("auth/") => auth_mounts::answer(vault, call, &path["auth/".len()..]).await,
        ("mounts", path, Verb::Write) if !path.trim_matches('/').ends_with("/tune") => {
            mounts::answer(vault, call, path).await?;
            Ok(Answer::done(policies::put_again(vault, call, policies::awaiting(vault)).await))
        }
        ("mounts", ..) => mounts::answer(vault, call, path).await,
        ("remount", "", Verb::Write) => mounts::remount(vault, call).await,
        ("remount", _, Verb::Read) if path.starts_with("status/") => {
            mounts::remount_status(vault, call, &path["status/".len()..]).await
        }
        ("auth", ..) => auth_mounts::answer(vault, call, path).await,
        ("internal", ..) => match path.strip_prefix("ui/mounts") {
            Some(path) => mounts::seen(vault, call, path.trim_start_matches('/')).await,
            None => Err(Refusal::unsupported_path()),
        },
        ("capabilities-self" | "capabilities" | "capabilities-accessor", "", Verb::Write) => {
            capabilities::answer(vault, call, area).await
        }
        ("policies", ..) if path.split('/').next() == Some("password") => {
            password_policies::answer(vault, call, &path["password".len()..]).await
        }
        ("policies", ..) => match path.strip_prefix("acl") {
            Some(name) if name.is_empty() || name.starts_with('/') => {
                policies::answer(vault, call, name.trim_start_matches('/'), true).await
            }
            _ => Err(Refusal::unsupported_path()),
        },
        ("policy", ..) => policies::answer(vault, call, path, false).await,
        ("wrapping", ..) => wrapping::answer(vault, call, path).await,
        ("storage", ..) => raft::answer(call, path).await,
        ("namespaces", ..) => namespaces::answer(vault, call, path.trim_end_matches('/')).await,
        // No node ever allows a request from another origin.
        ("config", "cors", Verb::Read) => {
            vault.recognize(call).await.map(|_| Answer::open(serde_json::json!({ "enabled": false })))
        }
        ("key-status" | "generate-root" | "generate-root-token" | "rekey" | "rotate", ..) => keys(vault, call, area, path).await,
        ("leases", ..) => leases::answer(vault, call, path).await,
        ("tools", _, Verb::Write) => transit::tools(vault, call, path).await,
        // As they were called once.
        ("renew" | "revoke" | "revoke-prefix" | "revoke-force", ..) => leases::answer(vault, call, rest).await,
        ("quotas", ..) => quotas::answer(vault, call, path.trim_matches('/')).await,
        ("step-down", "", Verb::Write) => raft::step_down(call).await,
        ("audit", ..) => audit_devices::answer(vault, call, path).await,
        ("audit-hash", path, Verb::Write) => audit_devices::hash(vault, call, path).await,
        ("plugins", "reload/backend", Verb::Write) => mounts::reload(vault, call).await,
        // `plugin list` shows an error only if the answer has a second field.
        ("plugins", "catalog", Verb::Read | Verb::List) => {
            vault.recognize(call).await?;
            let Refusal { code, errors, .. } = without_equal(area);
            Ok(Answer::Bare(code, serde_json::json!({ "errors": errors, "data": null })))
        }
        _ => Err(without_equal(area)),
    }
}

/// The root key and the unseal keys.
async fn keys(vault: &Vault, call: &Call, area: &str, path: &str) -> Result<Answer, Refusal> {
    match (area, path, call.verb) {
        ("key-status", "", Verb::Read) => {
            let status = client!(call.asker(), keys_client::KeysClient).status(v1::KeyStatusRequest {}).await?;
            let term = status.into_inner().root_version;
            // The state does not say when the root key was made. Clients need a valid time, and this is Go's zero time.
            Ok(Answer::open(serde_json::json!({ "term": term, "install_time": "0001-01-01T00:00:00Z", "encryptions": 0 })))
        }
        ("generate-root", operation, _) => shares::answer(vault, call, false, operation).await,
        ("rekey", operation, _) => shares::answer(vault, call, true, operation).await,
        // As OpenBao names them, for those who show a token.
        ("generate-root-token", operation, _) => shares::answer(vault, call, false, operation).await,
        ("rotate", "root/init" | "root/update" | "root/verify" | "root/backup", _) => {
            shares::answer(vault, call, true, path.trim_start_matches("root/")).await
        }
        ("rotate", "" | "keyring", Verb::Write) => {
            client!(call.asker(), keys_client::KeysClient).rotate_root(v1::RotateRootRequest {}).await?;
            Ok(Answer::Nothing)
        }
        _ => Err(without_equal(area)),
    }
}

/// Refuses a part of the system that Holdfast does not have, and names what it has instead.
fn without_equal(area: &str) -> Refusal {
    match WITHOUT_EQUAL.iter().find(|(name, _)| *name == area) {
        Some((name, instead)) => Refusal::bad(format!("sys/{name} is not supported by Holdfast: {instead}")),
        None => Refusal::unsupported_path(),
    }
}
