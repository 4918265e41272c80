//! Mounts of databases besides `database/`. Their connections and roles are in the environment `vault`, under names that begin
//! with the name of the mount. Clients neither see nor send this prefix.

use super::{CREDENTIALS, answer_in, leases};
use crate::vault::call::{Call, Verb};
use crate::vault::mounts::{DATABASE, Mount};
use crate::vault::paths::to_holdfast;
use crate::vault::reply::{Answer, Refusal, done_or};
use crate::vault::settings_store::HOME;
use crate::vault::{Vault, client};
use node_domain::ids::{EnvironmentName, IdentityName};
use proto::v1;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use tonic::Code;

/// Refuses a path whose prefix is no valid name, or could begin names of another mount.
pub(in crate::vault) fn check_path(path: &str, known: &BTreeMap<String, Mount>) -> Result<(), Refusal> {
    let own = format!("{}.", to_holdfast(path).replace('/', "."));
    if IdentityName::parse(&own).is_err() {
        return Err(Refusal::bad("the path of a database mount can have at most 39 ASCII letters, digits and -_.@/"));
    }
    let meets = |other: &&Mount| {
        let other = other.names_begin();
        other.starts_with(&own) || own.starts_with(&other)
    };
    match known.values().filter(|mount| mount.is_made() && mount.engine() == Some(DATABASE)).find(meets) {
        Some(other) => {
            Err(Refusal::bad(format!("names in {} would collide with the names in this mount: choose another path", other.path)))
        }
        None => Ok(()),
    }
}

/// The same request, about the environment of the mount and with the prefix before names.
fn inside(call: &Call, mount: &Mount, start: &str) -> Call {
    let mut body = call.body.clone();
    if let Some(Value::String(name)) = body.get_mut("db_name") {
        name.insert_str(0, start);
    }
    let mut inside = call.rewritten(body);
    inside.namespace = Some(mount.place.environment.clone());
    inside
}

pub(in crate::vault) async fn answer(vault: &Vault, call: &Call, mount: &Mount, rest: &str) -> Result<Answer, Refusal> {
    let start = mount.names_begin();
    let path = match rest.trim_end_matches('/').split_once('/') {
        Some((operation, name)) => format!("{operation}/{start}{name}"),
        None => rest.to_owned(),
    };
    let answer = answer_in(vault, &inside(call, mount, &start), Some(mount), &path).await?;
    outside(answer, mount, &start)
}

/// The answer, without the prefix before names.
fn outside(answer: Answer, mount: &Mount, start: &str) -> Result<Answer, Refusal> {
    let Answer::Enveloped(mut envelope) = answer else { return Ok(answer) };
    let own = |name: &Value| name.as_str().and_then(|name| name.strip_prefix(start)).map(str::to_owned);
    if let Some(name) = envelope.data.get("db_name").and_then(own) {
        envelope.data["db_name"] = name.into();
    }
    if let Some(Value::Array(names)) = envelope.data.get("keys") {
        return Answer::keys(names.iter().filter_map(own).collect());
    }
    envelope.lease_id = lease_outside(&envelope.lease_id, mount, start);
    Ok(Answer::Enveloped(envelope))
}

fn lease_outside(lease: &str, mount: &Mount, start: &str) -> String {
    match lease.strip_prefix(CREDENTIALS).and_then(|name| name.strip_prefix(start)) {
        Some(name) => format!("{}creds/{name}", mount.path),
        None => lease.to_owned(),
    }
}

/// Answers requests to `sys/leases/` about the leases of a mount.
pub(in crate::vault) async fn of_leases(
    vault: &Vault,
    call: &Call,
    mount: &Mount,
    (operation, named): (&str, &str),
) -> Result<Answer, Refusal> {
    let start = mount.names_begin();
    let rest = named.strip_prefix(&mount.path).unwrap_or_default();
    let Some(name) = rest.strip_prefix("creds/").filter(|name| !name.is_empty()) else {
        // Only leases of one role can be named together: the prefix of a mount is no folder.
        return match call.verb {
            Verb::List => Err(Refusal::missing()),
            _ => Err(Refusal::bad("name the role of the leases: MOUNT/creds/ROLE")),
        };
    };
    let answer = leases::answer(vault, &inside(call, mount, &start), operation, &format!("{CREDENTIALS}{start}{name}")).await?;
    let Answer::Enveloped(mut envelope) = answer else { return Ok(answer) };
    if let Some(id) = envelope.data.get("id").and_then(Value::as_str).map(|id| lease_outside(id, mount, &start)) {
        envelope.data["id"] = id.into();
    }
    envelope.lease_id = lease_outside(&envelope.lease_id, mount, &start);
    Ok(Answer::Enveloped(envelope))
}

/// Deletes the roles and connections of a mount, the database users of its leases, and all passwords that it has. Users of static
/// roles stay in their databases. The answer is what to tell the caller.
pub(in crate::vault) async fn remove_all(vault: &Vault, call: &Call, mount: &Mount) -> Result<Vec<String>, Refusal> {
    remove(vault, call, mount, "static-roles").await?;
    remove(vault, call, mount, "roles").await?;
    let start = mount.names_begin();
    let home = mount.place.environment.as_str();
    for role in lending(vault, home, &start) {
        let named = format!("{CREDENTIALS}{role}");
        leases::answer(vault, &inside(&asking(call, Verb::Write), mount, &start), "revoke-prefix", &named).await?;
    }
    // The node needs the connections to delete these users.
    leases::wait_until(|| lending(vault, home, &start).is_empty()).await;
    remove(vault, call, mount, "config").await?;
    destroy_passwords(vault, call, &start).await
}

/// Destroys the passwords of administrators and of static roles whose names begin so: the next mount at this path has the same names. Whoever may
/// not destroy one is told where it stands.
async fn destroy_passwords(vault: &Vault, call: &Call, start: &str) -> Result<Vec<String>, Refusal> {
    let kept = vault.door.view().state.passwords_of_databases(start);
    let mut warnings = Vec::new();
    for path in kept {
        let path = path.to_string();
        let asked = v1::VersionsRequest { environment: HOME.to_owned(), path: path.clone(), versions: Vec::new(), all: true };
        match client!(call.asker(), secrets_client::SecretsClient).destroy(asked).await {
            Err(status) if matches!(status.code(), Code::PermissionDenied | Code::FailedPrecondition) => {
                warnings.push(format!("a password of this mount is still kept: destroy all versions of {HOME}:{path}"));
            }
            destroyed => done_or(destroyed, Code::NotFound)?,
        }
    }
    Ok(warnings)
}

fn asking(call: &Call, verb: Verb) -> Call {
    let mut asked = call.with_body(Map::new());
    asked.verb = verb;
    asked
}

async fn remove(vault: &Vault, call: &Call, mount: &Mount, kind: &str) -> Result<(), Refusal> {
    let names = match answer(vault, &asking(call, Verb::List), mount, kind).await {
        Ok(Answer::Enveloped(envelope)) => envelope.data["keys"].as_array().cloned().unwrap_or_default(),
        Err(refusal) if refusal.code != axum::http::StatusCode::NOT_FOUND => return Err(refusal),
        _ => Vec::new(),
    };
    for name in names.iter().filter_map(Value::as_str) {
        answer(vault, &asking(call, Verb::Delete), mount, &format!("{kind}/{name}")).await?;
    }
    Ok(())
}

/// Roles with this prefix that have leases.
fn lending(vault: &Vault, environment: &str, start: &str) -> BTreeSet<String> {
    let Ok(home) = EnvironmentName::parse(environment) else { return BTreeSet::new() };
    vault.door.view().state.areas().leases.under(&home, start, "").map(|lease| lease.name.role().to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::vault::mounts::Place;
    use crate::vault::reply::Envelope;
    use crate::vault::settings_store::entry;
    use serde_json::json;

    #[tokio::test]
    async fn clients_know_the_names_of_a_mount_without_their_beginning() {
        let place = Place { environment: HOME.to_owned(), folder: "database/team/db/".to_owned() };
        let about = entry([("type", DATABASE.to_owned())]);
        let mount = Mount { path: "moved/".to_owned(), place, is_versioned: false, about };
        let start = mount.names_begin();
        assert_eq!(start, "team.db.");
        let call = Call::writing(json!({ "db_name": "orders" })).await;
        assert_eq!(inside(&call, &mount, &start).body["db_name"], "team.db.orders");
        let lease_id = format!("{CREDENTIALS}team.db.readers/184");
        let told = |data: Value| {
            let told = outside(Envelope { data, lease_id: lease_id.clone(), ..Envelope::default() }.into(), &mount, &start);
            if let Ok(Answer::Enveloped(envelope)) = told { (envelope.data, envelope.lease_id) } else { Default::default() }
        };
        assert_eq!(
            told(json!({ "db_name": "team.db.orders" })),
            (json!({ "db_name": "orders" }), "moved/creds/readers/184".into())
        );
        assert_eq!(told(json!({ "keys": ["team.db.a", "other.b"] })).0, json!({ "keys": ["a"] }));
        let known = BTreeMap::from([(mount.path.clone(), mount)]);
        for taken in ["team.db", "team", "team/db/eu", "team db"] {
            assert!(check_path(taken, &known).is_err(), "{taken}");
        }
        assert!(check_path("team/db-eu", &known).is_ok());
    }
}
