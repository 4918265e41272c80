//! Database mounts other than `database/`. Their connections and roles are stored in the environment `vault`, with the mount's
//! name as a name prefix. Clients neither see nor send this prefix.

use super::{CREDENTIALS, leases, route_in};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{DATABASE, Mount};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Refusal, Reply, ignore_code};
use crate::vault::settings_store::VAULT_ENV;
use crate::vault::{Vault, client};
use node_domain::ids::{EnvironmentName, IdentityName};
use proto::v1;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use tonic::Code;

/// Rejects a mount path whose name prefix is invalid or overlaps that of another mount.
pub(in crate::vault) fn check_path(path: &str, mounts: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let prefix = format!("{}.", to_holdfast(path).replace('/', "."));
    if IdentityName::parse(&prefix).is_err() {
        return Err(Refusal::invalid("the path of a database mount can have at most 39 ASCII letters, digits and -_.@/"));
    }
    let overlaps = |other: &&Mount| {
        let other = other.name_prefix();
        other.starts_with(&prefix) || prefix.starts_with(&other)
    };
    match mounts.values().filter(|mount| mount.is_user_created() && mount.engine() == Some(DATABASE)).find(overlaps) {
        Some(other) => Err(Refusal::invalid(format!(
            "names in {} would collide with the names in this mount: choose another path",
            other.path
        ))),
        None => Ok(()),
    }
}

/// Rewrites a request to target the mount's environment, and adds the prefix to `db_name`.
fn add_prefix(call: &Call, mount: &Mount, prefix: &str) -> Call {
    let mut body = call.body.clone();
    if let Some(Value::String(name)) = body.get_mut("db_name") {
        name.insert_str(0, prefix);
    }
    let mut rewritten = call.rewritten(body);
    rewritten.namespace = Some(mount.location.environment.clone());
    rewritten
}

pub(in crate::vault) async fn route(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Reply, Refusal> {
    let prefix = mount.name_prefix();
    let path = match rest.trim_end_matches('/').split_once('/') {
        Some((operation, name)) => format!("{operation}/{prefix}{name}"),
        None => rest.to_owned(),
    };
    let reply = route_in(vault, &add_prefix(call, mount, &prefix), Some(mount), &path).await?;
    remove_prefix(reply, mount, &prefix)
}

/// Removes the prefix from the names and the lease id in a response.
fn remove_prefix(reply: Reply, mount: &Mount, prefix: &str) -> Result<Reply, Refusal> {
    let Reply::Enveloped(mut envelope) = reply else { return Ok(reply) };
    let strip = |name: &Value| name.as_str().and_then(|name| name.strip_prefix(prefix)).map(str::to_owned);
    if let Some(name) = envelope.data.get("db_name").and_then(strip) {
        envelope.data["db_name"] = name.into();
    }
    if let Some(Value::Array(names)) = envelope.data.get("keys") {
        return Reply::keys(names.iter().filter_map(strip).collect());
    }
    envelope.lease_id = client_lease_id(&envelope.lease_id, mount, prefix);
    Ok(Reply::Enveloped(envelope))
}

fn client_lease_id(lease: &str, mount: &Mount, prefix: &str) -> String {
    match lease.strip_prefix(CREDENTIALS).and_then(|name| name.strip_prefix(prefix)) {
        Some(name) => format!("{}creds/{name}", mount.path),
        None => lease.to_owned(),
    }
}

/// Handles `sys/leases/` requests for the leases of a mount.
pub(in crate::vault) async fn route_leases(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    operation: &str,
    lease_id: &str,
) -> Result<Reply, Refusal> {
    let prefix = mount.name_prefix();
    let rest = lease_id.strip_prefix(&mount.path).unwrap_or_default();
    let Some(name) = rest.strip_prefix("creds/").filter(|name| !name.is_empty()) else {
        // A prefix can only select the leases of one role, because the mount's name prefix is not a folder.
        return match call.verb {
            Verb::List => Err(Refusal::not_found()),
            _ => Err(Refusal::invalid("name the role of the leases: MOUNT/creds/ROLE")),
        };
    };
    let reply =
        leases::route(vault, &add_prefix(call, mount, &prefix), operation, &format!("{CREDENTIALS}{prefix}{name}")).await?;
    let Reply::Enveloped(mut envelope) = reply else { return Ok(reply) };
    if let Some(id) = envelope.data.get("id").and_then(Value::as_str).map(|id| client_lease_id(id, mount, &prefix)) {
        envelope.data["id"] = id.into();
    }
    envelope.lease_id = client_lease_id(&envelope.lease_id, mount, &prefix);
    Ok(Reply::Enveloped(envelope))
}

/// Deletes a mount's roles, connections, leased database users and stored passwords. Users of static roles remain in their
/// databases. Returns warnings for the caller.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<Vec<String>, Refusal> {
    remove(vault, call, mount, "static-roles").await?;
    remove(vault, call, mount, "roles").await?;
    let prefix = mount.name_prefix();
    let env = mount.location.environment.as_str();
    for role in roles_with_leases(vault, env, &prefix) {
        let lease_id = format!("{CREDENTIALS}{role}");
        leases::route(vault, &add_prefix(&empty_call(call, Verb::Write), mount, &prefix), "revoke-prefix", &lease_id).await?;
    }
    // The node needs the connections to delete these users.
    leases::wait_until(|| roles_with_leases(vault, env, &prefix).is_empty()).await;
    remove(vault, call, mount, "config").await?;
    destroy_passwords(vault, call, &prefix).await
}

/// Destroys the administrator and static role passwords with this name prefix, because the next mount at this path uses the same
/// names. Returns a warning with the path of each one that the caller cannot destroy.
async fn destroy_passwords(vault: &Vault, call: &Call, prefix: &str) -> Result<Vec<String>, Refusal> {
    let paths = vault.services.view().state.database_passwords(prefix);
    let mut warnings = Vec::new();
    for path in paths {
        let path = path.to_string();
        let request =
            v1::VersionsRequest { environment: VAULT_ENV.to_owned(), path: path.clone(), versions: Vec::new(), all: true };
        match client!(call.requester(), secrets_client::SecretsClient).destroy(request).await {
            Err(status) if matches!(status.code(), Code::PermissionDenied | Code::FailedPrecondition) => {
                warnings.push(format!("a password of this mount is still kept: destroy all versions of {VAULT_ENV}:{path}"));
            }
            destroyed => ignore_code(destroyed, Code::NotFound)?,
        }
    }
    Ok(warnings)
}

fn empty_call(call: &Call, verb: Verb) -> Call {
    let mut request = call.with_body(Map::new());
    request.verb = verb;
    request
}

async fn remove(vault: &Vault, call: &Call, mount: &Mount, kind: &str) -> Result<(), Refusal> {
    let names = match route(vault, &empty_call(call, Verb::List), mount, kind).await {
        Ok(Reply::Enveloped(envelope)) => envelope.data["keys"].as_array().cloned().unwrap_or_default(),
        Err(refusal) if refusal.code != axum::http::StatusCode::NOT_FOUND => return Err(refusal),
        _ => Vec::new(),
    };
    for name in names.iter().filter_map(Value::as_str) {
        route(vault, &empty_call(call, Verb::Delete), mount, &format!("{kind}/{name}")).await?;
    }
    Ok(())
}

/// Roles with this prefix that have leases.
fn roles_with_leases(vault: &Vault, environment: &str, prefix: &str) -> BTreeSet<String> {
    let Ok(env) = EnvironmentName::parse(environment) else { return BTreeSet::new() };
    vault.services.view().state.areas().leases.with_prefix(&env, prefix, "").map(|lease| lease.name.role().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::mounts::Location;
    use crate::vault::reply::Envelope;
    use crate::vault::settings_store::entry;
    use serde_json::json;

    #[tokio::test]
    async fn clients_know_the_names_of_a_mount_without_their_beginning() {
        let place = Location { environment: VAULT_ENV.to_owned(), folder: "database/team/db/".to_owned() };
        let about = entry([("type", DATABASE.to_owned())]);
        let mount = Mount { path: "moved/".to_owned(), location: place, is_versioned: false, entry: about };
        let start = mount.name_prefix();
        assert_eq!(start, "team.db.");
        let call = Call::test_write(json!({ "db_name": "orders" })).await;
        assert_eq!(add_prefix(&call, &mount, &start).body["db_name"], "team.db.orders");
        let lease_id = format!("{CREDENTIALS}team.db.readers/184");
        let without_prefix = |data: Value| {
            let reply =
                remove_prefix(Envelope { data, lease_id: lease_id.clone(), ..Envelope::default() }.into(), &mount, &start);
            if let Ok(Reply::Enveloped(envelope)) = reply { (envelope.data, envelope.lease_id) } else { Default::default() }
        };
        assert_eq!(
            without_prefix(json!({ "db_name": "team.db.orders" })),
            (json!({ "db_name": "orders" }), "moved/creds/readers/184".into())
        );
        assert_eq!(without_prefix(json!({ "keys": ["team.db.a", "other.b"] })).0, json!({ "keys": ["a"] }));
        let known = BTreeMap::from([(mount.path.clone(), mount)]);
        for taken in ["team.db", "team", "team/db/eu", "team db"] {
            assert!(check_path(taken, &known).is_err(), "{taken}");
        }
        assert!(check_path("team/db-eu", &known).is_ok());
    }
}
