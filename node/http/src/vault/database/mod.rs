//! `database/`: the database secrets engine. Serves connections, roles and credentials in the request's environment.

mod config;
pub(super) mod leases;
mod mounts;
mod roles;
mod rotation;
mod static_roles;
mod url;

pub(super) use mounts::{check_path, remove_all, route as route_mount, route_leases};

use super::call::{Call, Verb};
use super::mounts::Mount;
use super::native_rules::{AclPaths, mentions_databases};
use super::reply::{Envelope, Refusal, Reply};
use super::times::seconds_between;
use super::verbatim_settings::{self, Setting, VerbatimSettings};
use super::{Vault, client};
use proto::v1;
use serde_json::json;
use std::collections::BTreeMap;

/// The path prefix of dynamic credentials, and of their lease ids.
pub(super) const CREDENTIALS: &str = "database/creds/";

/// Routes a request to the built-in mount.
pub(super) async fn route(vault: &Vault, call: &Call, path: &str) -> Result<Reply, Refusal> {
    route_in(vault, call, vault.built_in_databases(call).as_ref(), path).await
}

async fn route_in(vault: &Vault, call: &Call, mount: Option<&Mount>, path: &str) -> Result<Reply, Refusal> {
    let environment = vault.environment_of(call);
    let environment = environment.ok_or_else(|| Refusal::invalid("name the environment as the namespace of the request"))?;
    let (operation, name) = path.split_once('/').unwrap_or((path, ""));
    if !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.@:/".contains(&byte)) {
        // No such name can exist, in Vault either.
        return Err(Refusal::unsupported_path());
    }
    match (operation, name, call.verb) {
        ("config", "", Verb::List) => config::list(vault, call, &environment).await,
        ("roles", "", Verb::List) => roles::list(call, &environment).await,
        ("config" | "roles" | "creds", "", _) => Err(Refusal::unsupported_path()),
        ("config", name, Verb::Write) => config::write(vault, call, &environment, name).await,
        ("config", name, Verb::Read) => config::read(vault, call, &environment, name).await,
        ("config", name, Verb::Delete) => config::delete(vault, call, &environment, name).await,
        // There is nothing to reset: each operation opens its own connection.
        ("reset", _, Verb::Write) => vault.authenticate(call).await.map(|_| Reply::NoContent),
        ("rotate-root", name, Verb::Write) => config::rotate(vault, call, &environment, name).await,
        ("roles", name, Verb::Write) => roles::write(vault, call, &environment, name).await,
        ("roles", name, Verb::Read) => roles::read(vault, call, &environment, name).await,
        ("roles", name, Verb::Delete) => roles::delete(vault, call, &environment, name).await,
        ("creds", name, Verb::Read) => {
            let ttl_ms = roles::ttl_ms_from_mount(vault, call, &environment, name, mount).await?;
            create_credentials(call, environment, name, ttl_ms).await
        }
        ("static-roles", "", Verb::List) => static_roles::list(vault, call, &environment).await,
        ("static-roles" | "static-creds" | "rotate-role", "", _) => Err(Refusal::unsupported_path()),
        ("static-roles", name, Verb::Write) => static_roles::write(vault, call, &environment, name).await,
        ("static-roles", name, Verb::Read) => static_roles::read(vault, call, &environment, name).await,
        ("static-roles", name, Verb::Delete) => static_roles::delete(vault, call, &environment, name).await,
        ("static-creds", name, Verb::Read) => static_roles::credentials(vault, call, &environment, name).await,
        ("rotate-role", name, Verb::Write) => static_roles::rotate(vault, call, &environment, name).await,
        _ => Err(Refusal::unsupported_path()),
    }
}

/// Whether a write to this path of a mount creates a connection or a role.
pub(super) fn would_create(vault: &Vault, mount: &Mount, rest: &str) -> bool {
    let (Some((kind, name)), Ok(env)) =
        (rest.split_once('/'), node_domain::ids::EnvironmentName::parse(&mount.location.environment))
    else {
        return false;
    };
    let view = vault.services.view();
    let name = format!("{}{name}", mount.name_prefix());
    let rotation = view.state.rotation().environment(&env);
    match kind {
        "config" => !rotation.connections.keys().any(|existing| existing.as_str() == name),
        "roles" => !view.state.areas().leases.roles(&env).any(|role| role.name.as_str() == name),
        "static-roles" => !rotation.schedules.keys().any(|target| target.prefix().strip_prefix("static-creds/") == Some(&name)),
        _ => false,
    }
}

async fn create_credentials(call: &Call, environment: String, role: &str, ttl_ms: u64) -> Result<Reply, Refusal> {
    let request = v1::CreateCredentialsRequest { environment, role: role.to_owned(), ttl_ms };
    let created = client!(call.requester(), credentials_client::CredentialsClient).create(request).await?.into_inner();
    let lease = created.lease.unwrap_or_default();
    let envelope = Envelope {
        data: json!({ "username": created.username, "password": created.password }),
        lease_id: format!("{CREDENTIALS}{}", lease.name),
        lease_seconds: seconds_between(lease.created_at_ms, lease.expires_at_ms),
        ..Envelope::default()
    };
    Ok(envelope.into())
}

/// Loads the settings that clients wrote for a connection or role. `kind` is the first segment of its path.
async fn load_settings<'a>(
    vault: &'a Vault,
    call: &'a Call,
    environment: &str,
    kind: &str,
    name: &str,
    settings: &'static [Setting],
) -> Result<VerbatimSettings<'a>, Refusal> {
    VerbatimSettings::load(vault, call, environment, &format!("databases/{kind}/{name}"), settings).await
}

async fn delete_settings(vault: &Vault, call: &Call, environment: &str, kind: &str, name: &str) -> Result<(), Refusal> {
    verbatim_settings::remove_all(vault, call, environment, &format!("databases/{kind}/{name}")).await
}

/// Returns the mounts that a policy may refer to, including the environment's built-in database mount if the policy has database
/// paths.
pub(super) fn mounts_for_policy(vault: &Vault, call: &Call, lines: &AclPaths) -> BTreeMap<String, Mount> {
    let mut mounts = vault.mounts(call);
    if let Some(environment) = vault.environment_of(call).filter(|_| mentions_databases(lines)) {
        // A user's mount with the same name takes precedence.
        mounts.entry("database/".to_owned()).or_insert_with(|| Mount::for_databases(&environment));
    }
    mounts
}
