//! `database/static-roles/` and `database/static-creds/`: users that exist already, whose passwords change on a schedule. Each is a secret of
//! the environment with a schedule of its own.

use super::roles::{PASSWORD_RULES_IGNORED, STATEMENTS_IGNORED};
use super::rotation::{NO_GRACE, rotate_now, schedules};
use super::{delete_settings, load_settings};
use crate::vault::call::Call;
use crate::vault::pending_credential::put_secret;
use crate::vault::reply::{Refusal, Reply, or_not_found};
use crate::vault::settings_store::names_below;
use crate::vault::times::rfc3339_ms;
use crate::vault::verbatim_settings::{JsonType, Setting};
use crate::vault::{Vault, client, kv};
use axum::http::StatusCode;
use node_core::engine::barrier::new_credential;
use node_domain::decide::SYSTEM_PRINCIPAL;
use node_domain::ids::{ConnectionName, EnvironmentName};
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::STATIC_ROLES as FOLDER;
use node_domain::rotation::{Target, When};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

const KIND: &str = "static-roles";

const SETTINGS: &[Setting] = &[
    Setting::unused("rotation_statements", JsonType::Statements, STATEMENTS_IGNORED),
    Setting::unused("credential_config", JsonType::Object, PASSWORD_RULES_IGNORED),
];

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// Prefix of the placeholder password that is stored until the first rotation. The rest is random, because the database is given
/// this password if its first new one fails.
const PLACEHOLDER_PREFIX: &str = "not set yet ";

/// How far the setup of a static role's password has progressed.
enum PasswordState {
    /// The secret does not exist.
    Missing,
    /// The secret exists, but still holds the placeholder.
    NotSet,
    Set,
}

async fn fetch_all(call: &Call, environment: &str) -> Result<Vec<v1::Schedule>, Refusal> {
    let existing = schedules(call, environment).await?;
    Ok(existing.into_iter().filter(|schedule| schedule.path.starts_with(FOLDER) && !schedule.connection.is_empty()).collect())
}

/// Whether a static role uses this connection.
pub(super) async fn uses_connection(call: &Call, environment: &str, connection: &str) -> Result<bool, Refusal> {
    Ok(fetch_all(call, environment).await?.iter().any(|schedule| schedule.connection == connection))
}

async fn find(call: &Call, environment: &str, name: &str) -> Result<Option<v1::Schedule>, Refusal> {
    let path = format!("{FOLDER}{name}");
    Ok(fetch_all(call, environment).await?.into_iter().find(|schedule| schedule.path == path))
}

pub(super) async fn list(vault: &Vault, call: &Call, environment: &str) -> Result<Reply, Refusal> {
    // Permission to list the passwords also allows listing their roles. Other callers need permission to list schedules.
    let names = if vault.is_allowed_under(call, Capability::List, environment, FOLDER) {
        names_below(call, environment, FOLDER).await?
    } else {
        fetch_all(call, environment).await?.into_iter().map(|schedule| schedule.path[FOLDER.len()..].to_owned()).collect()
    };
    Reply::keys(names.into_iter().filter(|name| effective_settings(vault, environment, name).is_some()).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let path = format!("{FOLDER}{name}");
    if vault.is_allowed_under(call, Capability::List, environment, &path) {
        let request = v1::HistoryRequest { environment: environment.to_owned(), path };
        or_not_found(client!(call.requester(), secrets_client::SecretsClient).history(request).await)?;
    } else {
        find(call, environment, name).await?.ok_or_else(Refusal::not_found)?;
    }
    let effective = effective_settings(vault, environment, name).ok_or_else(Refusal::not_found)?;
    Ok(Reply::data(load_settings(vault, call, environment, KIND, name, SETTINGS).await?.overlay(effective)))
}

/// Returns a role's settings from local state. Call this only after a service has authorized the caller.
fn effective_settings(vault: &Vault, environment: &str, name: &str) -> Option<Value> {
    let view = vault.services.view();
    let env = EnvironmentName::parse(environment).ok()?;
    let secret = view.state.environment(&env).ok()?.secrets.get(format!("{FOLDER}{name}").as_str())?;
    let schedule = view.state.rotation().environment(&env).schedules.get(&Target::Secret(secret.path.clone()))?;
    let external = schedule.outside.as_ref()?;
    let period_ms = if let When::Every(ms) = schedule.when { ms } else { DAY_MS };
    Some(json!({
        "db_name": external.connection.as_str(),
        "username": external.user,
        "rotation_period": period_ms / 1000,
        "rotation_statements": [],
        "credential_type": "password",
        "last_vault_rotation": secret.live().map(|version| rfc3339_ms(version.created.as_ms())),
    }))
}

pub(super) async fn write(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let existing = find(call, environment, name).await?;
    let is_new = existing.is_none();
    let existing = existing.unwrap_or_default();
    let path = format!("{FOLDER}{name}");
    let period = call.duration_ms("rotation_period")?.or_else(|| stored_period_ms(vault, environment, &path)).unwrap_or(DAY_MS);
    let user = call.text("username")?.unwrap_or_else(|| existing.user.clone());
    if user.is_empty() {
        return Err(Refusal::invalid("username is a required field to create a static account").recorded());
    }
    if !["", user.as_str()].contains(&existing.user.as_str()) {
        return Err(Refusal::invalid("cannot update static account username").recorded());
    }
    let connection = call.text("db_name")?.unwrap_or(existing.connection);
    call.refuse_any(&["skip_import_rotation"], "The password is always changed when the role is created")
        .map_err(Refusal::recorded)?;
    call.refuse_any(&["rotation_schedule", "rotation_window"], "Set rotation_period").map_err(Refusal::recorded)?;
    if let Ok(env) = EnvironmentName::parse(environment) {
        let allowed = vault.services.check_allowed_role(&vault.services.view(), &env, &connection, name).await;
        allowed.map_err(|why| Refusal::invalid(why.to_string()).recorded())?;
    }
    let schedule = v1::Schedule {
        environment: environment.to_owned(),
        path: path.clone(),
        when: Some(v1::schedule::When::EveryMs(period)),
        strategy: NO_GRACE.to_owned(),
        connection: connection.clone(),
        user: user.clone(),
        ..Default::default()
    };
    let put = client!(call.requester(), schedules_client::SchedulesClient).put(schedule).await;
    put.map_err(|status| match status.code() {
        // Clients match on this message.
        Code::NotFound => unknown_connection(&connection),
        _ if ConnectionName::parse(&connection).is_err() => unknown_connection(&connection),
        _ => status.into(),
    })?;
    let verbatim = load_settings(vault, call, environment, KIND, name, SETTINGS).await?;
    let effective = json!({ "rotation_statements": [] });
    let completed = (!is_new).then(|| verbatim.complete_request(&effective));
    verbatim.store(completed.as_ref().unwrap_or(call), effective).await?;
    // Creating a role can be interrupted after any step. The next write to the role completes it.
    let password = if is_new { PasswordState::Missing } else { password_state(vault, call, environment, &path).await? };
    if let PasswordState::Set = password {
        return Ok(Reply::NoContent);
    }
    if let PasswordState::Missing = password {
        let password = new_credential(PLACEHOLDER_PREFIX, vault.services.barrier.entropy()).to_string();
        if let Err(refusal) = put_secret(call, environment, &path, [("username", user), ("password", password)]).await {
            if is_new {
                // A role without a password is unusable.
                drop(delete(vault, call, environment, name).await);
            }
            return Err(refusal);
        }
    }
    rotate_now(vault, call, environment, &path).await
}

/// Call this only after a service has let the caller change the schedule, which also requires permission to read the password.
async fn password_state(vault: &Vault, call: &Call, environment: &str, path: &str) -> Result<PasswordState, Refusal> {
    let env = vault.environment(environment);
    let is_by_cluster = env.and_then(|env| Some(env.secrets.get(path)?.live()?.created_by.as_str() == SYSTEM_PRINCIPAL));
    match is_by_cluster {
        None => return Ok(PasswordState::Missing),
        // Rotation stores each password that it has set as the cluster's principal, so there is no need to read it.
        Some(true) => return Ok(PasswordState::Set),
        Some(false) => {}
    }
    let request = v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version: 0 };
    let read = client!(call.requester(), secrets_client::SecretsClient).get(request).await?.into_inner();
    Ok(if is_placeholder(&kv::to_kv_response(read)?) { PasswordState::NotSet } else { PasswordState::Set })
}

/// Whether the secret still holds the placeholder password.
fn is_placeholder(secret: &Value) -> bool {
    secret["data"]["password"].as_str().is_some_and(|password| password.starts_with(PLACEHOLDER_PREFIX.trim_end()))
}

fn unknown_connection(connection: &str) -> Refusal {
    let why = format!("failed to find entry for connection with name: {connection:?}");
    Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![why]).recorded()
}

pub(super) async fn rotate(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    rotate_now(vault, call, environment, &format!("{FOLDER}{name}")).await
}

/// Deletes a static role. Its user stays in the database, with its last password.
pub(super) async fn delete(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let path = format!("{FOLDER}{name}");
    let request = v1::DeleteScheduleRequest { environment: environment.to_owned(), path: path.clone(), ..Default::default() };
    match client!(call.requester(), schedules_client::SchedulesClient).delete(request).await {
        Err(status) if status.code() == Code::NotFound => return Ok(Reply::NoContent),
        deleted => drop(deleted?),
    }
    let request = v1::VersionsRequest { environment: environment.to_owned(), path, ..Default::default() };
    client!(call.requester(), secrets_client::SecretsClient).delete(request).await?;
    delete_settings(vault, call, environment, KIND, name).await?;
    Ok(Reply::NoContent)
}

/// Returns the rotation period from local state, so that readers of the password need no permission on schedules.
fn stored_period_ms(vault: &Vault, environment: &str, path: &str) -> Option<u64> {
    let view = vault.services.view();
    let name = EnvironmentName::parse(environment).ok()?;
    let secret = view.state.environment(&name).ok()?.secrets.get(path)?;
    match view.state.rotation().environment(&name).schedule(secret)?.when {
        When::Every(ms) => Some(ms),
        _ => None,
    }
}

pub(super) async fn credentials(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let path = format!("{FOLDER}{name}");
    let request = v1::GetRequest { environment: environment.to_owned(), path: path.clone(), version: 0 };
    let read = client!(call.requester(), secrets_client::SecretsClient).get(request).await?.into_inner();
    let version = read.version.clone().unwrap_or_default();
    let mut value = kv::to_kv_response(read)?;
    if is_placeholder(&value) {
        return Err(Refusal::invalid("the password is not set yet: `holdfast rotate status` says why").recorded());
    }
    let period_ms = stored_period_ms(vault, environment, &path).unwrap_or(DAY_MS);
    // Clients read the password again when this TTL expires, so it must not expire before the next rotation.
    let left_ms = version.created_at_ms.saturating_add(period_ms).saturating_sub(call.now.as_ms());
    let secret = vault.environment(environment).and_then(|env| Some(env.secrets.get(path.as_str())?.id));
    let source = EnvironmentName::parse(environment).ok().zip(secret).map(|(env, secret)| (env, secret, version.version));
    let data = json!({
        "username": value["data"]["username"].take(),
        "password": value["data"]["password"].take(),
        "last_vault_rotation": rfc3339_ms(version.created_at_ms),
        "rotation_period": period_ms / 1000,
        "ttl": left_ms.div_ceil(1000),
    });
    Ok(Reply::secret(data, source))
}
