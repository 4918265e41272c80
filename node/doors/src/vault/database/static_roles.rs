//! `database/static-roles/` and `database/static-creds/`: users that exist already, whose passwords change on a schedule. Each is a secret of
//! the environment with a schedule of its own.

use super::config::keep;
use super::roles::{OWN_PASSWORDS, OWN_STATEMENTS};
use super::rotation::{AT_ONCE, change, schedules};
use super::{forget, verbatim_settings};
use crate::vault::call::Call;
use crate::vault::reply::{Answer, Refusal, found};
use crate::vault::settings_store::names_below;
use crate::vault::times::moment_ms;
use crate::vault::verbatim_settings::{Form, Setting};
use crate::vault::{Vault, client, kv};
use axum::http::StatusCode;
use node_core::engine::barrier::new_text;
use node_domain::decide::FOUNDER;
use node_domain::ids::{ConnectionName, EnvironmentName};
use node_domain::policy::Capability;
use node_domain::policy::vault_settings::STATIC_ROLES as FOLDER;
use node_domain::rotation::{Target, When};
use proto::v1;
use serde_json::{Value, json};
use tonic::Code;

const KIND: &str = "static-roles";

const SETTINGS: &[Setting] = &[
    Setting::unused("rotation_statements", Form::Statements, OWN_STATEMENTS),
    Setting::unused("credential_config", Form::Object, OWN_PASSWORDS),
];

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// How the password begins that stands there until the database has one of Holdfast. Its rest is random: a database that refuses its first
/// new password gets this one.
const NOT_YET: &str = "not set yet ";

/// How far the password of a role has come.
enum Password {
    /// No secret is there for it.
    Missing,
    /// The secret is there, and the database does not have its password.
    NotSet,
    Set,
}

async fn all(call: &Call, environment: &str) -> Result<Vec<v1::Schedule>, Refusal> {
    let known = schedules(call, environment).await?;
    Ok(known.into_iter().filter(|schedule| schedule.path.starts_with(FOLDER) && !schedule.connection.is_empty()).collect())
}

/// Whether a static role uses this connection.
pub(super) async fn uses(call: &Call, environment: &str, connection: &str) -> Result<bool, Refusal> {
    Ok(all(call, environment).await?.iter().any(|schedule| schedule.connection == connection))
}

async fn find(call: &Call, environment: &str, name: &str) -> Result<Option<v1::Schedule>, Refusal> {
    let path = format!("{FOLDER}{name}");
    Ok(all(call, environment).await?.into_iter().find(|schedule| schedule.path == path))
}

pub(super) async fn list(vault: &Vault, call: &Call, environment: &str) -> Result<Answer, Refusal> {
    // Whoever may list passwords may know of their roles. Others govern them.
    let names = if vault.could(call, Capability::List, environment, FOLDER) {
        names_below(call, environment, FOLDER).await?
    } else {
        all(call, environment).await?.into_iter().map(|schedule| schedule.path[FOLDER.len()..].to_owned()).collect()
    };
    Answer::keys(names.into_iter().filter(|name| shown(vault, environment, name).is_some()).collect())
}

pub(super) async fn read(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let path = format!("{FOLDER}{name}");
    if vault.could(call, Capability::List, environment, &path) {
        let asked = v1::HistoryRequest { environment: environment.to_owned(), path };
        found(client!(call.asker(), secrets_client::SecretsClient).history(asked).await)?;
    } else {
        find(call, environment, name).await?.ok_or_else(Refusal::missing)?;
    }
    let reported = shown(vault, environment, name).ok_or_else(Refusal::missing)?;
    Ok(Answer::data(written(vault, call, (environment, KIND, name), SETTINGS).await?.shown(reported)))
}

/// A role as this node knows it. Call this only after a service has let the caller see the role.
fn shown(vault: &Vault, environment: &str, name: &str) -> Option<Value> {
    let (view, home) = (vault.door.view(), EnvironmentName::parse(environment).ok()?);
    let secret = view.state.environment(&home).ok()?.secrets.get(format!("{FOLDER}{name}").as_str())?;
    let schedule = view.state.rotation().of(&home).schedules.get(&Target::Secret(secret.path.clone()))?;
    let outside = schedule.outside.as_ref()?;
    let period_ms = if let When::Every(ms) = schedule.when { ms } else { DAY_MS };
    Some(json!({
        "db_name": outside.connection.as_str(),
        "username": outside.user,
        "rotation_period": period_ms / 1000,
        "rotation_statements": [],
        "credential_type": "password",
        "last_vault_rotation": secret.live().map(|version| moment_ms(version.created.as_ms())),
    }))
}

pub(super) async fn write(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let known = find(call, environment, name).await?;
    let is_new = known.is_none();
    let known = known.unwrap_or_default();
    let path = format!("{FOLDER}{name}");
    let period = call.span_ms("rotation_period")?.or_else(|| known_period_ms(vault, environment, &path)).unwrap_or(DAY_MS);
    let user = call.text("username")?.unwrap_or_else(|| known.user.clone());
    if user.is_empty() {
        return Err(Refusal::bad("username is a required field to create a static account").recorded());
    }
    if !["", user.as_str()].contains(&known.user.as_str()) {
        return Err(Refusal::bad("cannot update static account username").recorded());
    }
    let connection = call.text("db_name")?.unwrap_or(known.connection);
    call.refuse_any(&["skip_import_rotation"], "The password is always changed when the role is created")
        .map_err(Refusal::recorded)?;
    call.refuse_any(&["rotation_schedule", "rotation_window"], "Set rotation_period").map_err(Refusal::recorded)?;
    if let Ok(home) = EnvironmentName::parse(environment) {
        let allowed = vault.door.check_allowed_role(&vault.door.view(), &home, &connection, name).await;
        allowed.map_err(|why| Refusal::bad(why.to_string()).recorded())?;
    }
    let schedule = v1::Schedule {
        environment: environment.to_owned(),
        path: path.clone(),
        when: Some(v1::schedule::When::EveryMs(period)),
        strategy: AT_ONCE.to_owned(),
        connection: connection.clone(),
        user: user.clone(),
        ..Default::default()
    };
    let put = client!(call.asker(), schedules_client::SchedulesClient).put(schedule).await;
    put.map_err(|status| match status.code() {
        // Clients look for these words.
        Code::NotFound => nowhere(&connection),
        _ if ConnectionName::parse(&connection).is_err() => nowhere(&connection),
        _ => status.into(),
    })?;
    let written = written(vault, call, (environment, KIND, name), SETTINGS).await?;
    let reported = json!({ "rotation_statements": [] });
    let completed = (!is_new).then(|| written.completed(&reported));
    written.store(completed.as_ref().unwrap_or(call), reported).await?;
    // A request that makes a role can end after any of its steps. The next one for this role does the rest.
    let password = if is_new { Password::Missing } else { password_of(vault, call, environment, &path).await? };
    if let Password::Set = password {
        return Ok(Answer::Nothing);
    }
    if let Password::Missing = password {
        let password = new_text(NOT_YET, vault.door.sealing.entropy()).to_string();
        if let Err(refusal) = keep(call, environment, &path, [("username", user), ("password", password)]).await {
            if is_new {
                // Without a password it is no role.
                drop(delete(vault, call, environment, name).await);
            }
            return Err(refusal);
        }
    }
    change(vault, call, environment, &path).await
}

/// Call this only after a service has let the caller change the schedule: that takes the right to read the password, too.
async fn password_of(vault: &Vault, call: &Call, environment: &str, path: &str) -> Result<Password, Refusal> {
    let home = vault.environment(environment);
    let is_by_cluster = home.and_then(|home| Some(home.secrets.get(path)?.live()?.created_by.as_str() == FOUNDER));
    match is_by_cluster {
        None => return Ok(Password::Missing),
        // A rotation writes each password that it has set in the name of the cluster. So nobody has to read it.
        Some(true) => return Ok(Password::Set),
        Some(false) => {}
    }
    let asked = v1::GetRequest { environment: environment.to_owned(), path: path.to_owned(), version: 0 };
    let read = client!(call.asker(), secrets_client::SecretsClient).get(asked).await?.into_inner();
    Ok(if is_not_set(&kv::plain(read)?) { Password::NotSet } else { Password::Set })
}

/// Whether a value that was read has the password of a role whose user has no password of Holdfast yet.
fn is_not_set(read: &Value) -> bool {
    read["data"]["password"].as_str().is_some_and(|password| password.starts_with(NOT_YET.trim_end()))
}

/// There is no connection of this name.
fn nowhere(connection: &str) -> Refusal {
    let why = format!("failed to find entry for connection with name: {connection:?}");
    Refusal::new(StatusCode::INTERNAL_SERVER_ERROR, vec![why]).recorded()
}

pub(super) async fn rotate(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    change(vault, call, environment, &format!("{FOLDER}{name}")).await
}

/// The user stays in the database, with its last password.
pub(super) async fn delete(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let place = (environment, KIND, name);
    let (environment, path) = (environment.to_owned(), format!("{FOLDER}{name}"));
    let asked = v1::DeleteScheduleRequest { environment: environment.clone(), path: path.clone(), ..Default::default() };
    match client!(call.asker(), schedules_client::SchedulesClient).delete(asked).await {
        Err(status) if status.code() == Code::NotFound => return Ok(Answer::Nothing),
        deleted => drop(deleted?),
    }
    let asked = v1::VersionsRequest { environment, path, ..Default::default() };
    client!(call.asker(), secrets_client::SecretsClient).delete(asked).await?;
    forget(vault, call, place).await?;
    Ok(Answer::Nothing)
}

/// How often the password changes. Its readers are told, and need no right to schedules for that.
fn known_period_ms(vault: &Vault, environment: &str, path: &str) -> Option<u64> {
    let (view, name) = (vault.door.view(), EnvironmentName::parse(environment).ok()?);
    let secret = view.state.environment(&name).ok()?.secrets.get(path)?;
    match view.state.rotation().of(&name).schedule(secret)?.when {
        When::Every(ms) => Some(ms),
        _ => None,
    }
}

pub(super) async fn credentials(vault: &Vault, call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let path = format!("{FOLDER}{name}");
    let asked = v1::GetRequest { environment: environment.to_owned(), path: path.clone(), version: 0 };
    let read = client!(call.asker(), secrets_client::SecretsClient).get(asked).await?.into_inner();
    let version = read.version.clone().unwrap_or_default();
    let mut value = kv::plain(read)?;
    if is_not_set(&value) {
        return Err(Refusal::bad("the password is not set yet: `holdfast rotate status` says why").recorded());
    }
    let period_ms = known_period_ms(vault, environment, &path).unwrap_or(DAY_MS);
    // Clients read the password again when this time is over. So it ends when the next one is there, and no earlier.
    let left_ms = version.created_at_ms.saturating_add(period_ms).saturating_sub(call.now.as_ms());
    let secret = vault.environment(environment).and_then(|home| Some(home.secrets.get(path.as_str())?.id));
    let of = EnvironmentName::parse(environment).ok().zip(secret).map(|(home, secret)| (home, secret, version.version));
    let told = json!({
        "username": value["data"]["username"].take(),
        "password": value["data"]["password"].take(),
        "last_vault_rotation": moment_ms(version.created_at_ms),
        "rotation_period": period_ms / 1000,
        "ttl": left_ms.div_ceil(1000),
    });
    Ok(Answer::value(told, of))
}
