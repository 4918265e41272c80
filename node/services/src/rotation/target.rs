//! Connects to rotation targets as their administrator, and decrypts the values that rotations need.

use super::credential::Credential;
use super::steps::COMMIT_TIMEOUT;
use crate::outgoing::Outgoing;
use node_adapters::{Endpoint, HttpContext, Kind, Login, RotationTarget, TargetError, TargetFuture, Tls};
use node_core::clock::Clock;
use node_core::engine::{Engine, View};
use node_domain::Command;
use node_domain::command::SystemCommand;
use node_domain::decide::{Clearance, Purpose, SYSTEM_PRINCIPAL};
use node_domain::ids::{EnvironmentName, SecretId};
use node_domain::rotation::{Connection, RotationSystemCommand, SystemKind, SystemTls};
use node_domain::sealed::Payload;
use node_domain::secret::{Secret, Version, VersionState};
use node_domain::state::EnvironmentMetadata;
use std::sync::Arc;
use storage_crypto::secret_bytes::SecretBytes;
use tokio::time::Instant;

/// Maximum number of earlier values that are tried at a target.
const EARLIER_MAX: usize = 16;

/// Returns the endpoint of a connection. Fails for targets that issue keys.
fn endpoint(connection: &Connection) -> Result<Endpoint, String> {
    let kind = match connection.kind {
        SystemKind::Postgres => Kind::Postgres,
        SystemKind::Mysql => Kind::Mysql,
        SystemKind::Redis => Kind::Redis,
        SystemKind::Webhook => Kind::Webhook,
        SystemKind::KeyWebhook | SystemKind::AwsIam => {
            return Err(format!("connection {} issues keys, and cannot set passwords or create users", connection.name));
        }
    };
    Ok(Endpoint { kind, address: connection.address.clone(), database: connection.database.clone(), tls: tls(connection) })
}

pub(super) fn tls(connection: &Connection) -> Tls {
    match &connection.tls {
        SystemTls::Off => Tls::Off,
        SystemTls::CaOnly { authorities } => Tls::CaOnly { ca_pem: authorities.clone() },
        SystemTls::Verified { authorities } => {
            Tls::Verified { ca_pem: Some(authorities.clone()).filter(|authorities| !authorities.is_empty()) }
        }
    }
}

/// Builds the administrator's login from the admin secret's value. Without one, which a webhook allows, the login is empty.
///
/// # Errors
/// If the value cannot be parsed, or has no password.
pub(crate) fn admin_login(value: Option<(SecretBytes, bool)>) -> Result<Login, String> {
    let Some((plaintext, structured)) = value else {
        return Ok(Login { user: String::new(), password: Vec::new().into() });
    };
    let credential = Credential::parse(plaintext, structured)?;
    let password = credential.password().ok_or("the connection's admin secret has no password")?;
    Ok(Login { user: credential.user().unwrap_or_default(), password })
}

/// Creates the adapter for a connection's target, without connecting yet.
///
/// # Errors
/// If the node's outgoing settings are unusable, or the target issues keys.
pub(crate) fn connect(
    connection: &Connection,
    login: Login,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn RotationTarget>, String> {
    let clock = clock.clone();
    let webhooks = HttpContext { http: outgoing.builder()?, now_ms: Arc::new(move || clock.now().as_ms()) };
    Ok(outgoing.target(endpoint(connection)?, login, webhooks))
}

/// Runs a call to a target until `deadline`. The deadline is polled first, so a process that was stalled sends nothing late.
///
/// # Errors
/// If the call fails or times out.
pub(crate) async fn with_deadline<T>(deadline: Instant, effect: TargetFuture<'_, T>) -> Result<T, TargetError> {
    tokio::select! {
        biased;
        () = tokio::time::sleep_until(deadline) => Err(TargetError::Unavailable("the target did not answer in time, or this node was stalled: the step will be retried".to_owned())),
        done = effect => done,
    }
}

/// Returns the newest version, even if it is deleted, unless it is destroyed. There is no fallback to an older version, which the
/// user who destroyed the newest may know.
pub(super) fn newest_value(versions: &[Version]) -> Option<&Version> {
    versions.last().filter(|version| version.state != VersionState::Destroyed)
}

/// Returns the older versions that a target may accept after it is restored from a backup, newest first. Deleted versions are
/// included only if a rotation replaced them.
pub(super) fn earlier_values(versions: &[Version]) -> Vec<&Version> {
    let is_tried = |(version, next): &(&Version, &Version)| match version.state {
        VersionState::Live => true,
        VersionState::Deleted => next.created_by.as_str() == SYSTEM_PRINCIPAL,
        VersionState::Destroyed => false,
    };
    let with_next = versions.iter().zip(versions.iter().skip(1));
    with_next.rev().filter(is_tried).map(|(version, _)| version).take(EARLIER_MAX).collect()
}

/// Decrypts a version for use by a rotation.
///
/// # Errors
/// If its payload is missing, or cannot be decrypted.
pub(super) async fn read(
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    secret: SecretId,
    version: &Version,
) -> Result<Credential, String> {
    decrypt(engine, metadata, secret, version, Purpose::Rotation.clearance(&version.seal)).await
}

/// Like [`read`], for a value that may be sent to `connection`. For a webhook, the disclosure is checked and recorded as the
/// webhook's read.
pub(super) async fn read_for(
    connection: &Connection,
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    secret: SecretId,
    version: &Version,
) -> Result<Credential, String> {
    if !connection.kind.is_webhook() {
        return decrypt(engine, metadata, secret, version, Purpose::Login.clearance(&version.seal)).await;
    }
    let environment = metadata.name.clone();
    let connection = connection.name.clone();
    let disclose = RotationSystemCommand::Disclose { environment, secret, version: version.number, connection };
    let command = Command::System(Box::new(SystemCommand::Rotation(Box::new(disclose))));
    // A follower gets here through `connection check`.
    let (decided, view) = engine.submit_system("rotation", command, COMMIT_TIMEOUT).await.map_err(|lost| lost.to_string())?;
    let readable =
        decided.answer.map_err(|rejection| rejection.to_string())?.into_readable().ok_or("the read returned no version")?;
    let env = view.state.environment(&metadata.name).map_err(|rejection| rejection.to_string())?;
    decrypt(engine, &env.metadata, secret, version, readable.clearance()).await
}

async fn decrypt(
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    secret: SecretId,
    version: &Version,
    clearance: Clearance<'_>,
) -> Result<Credential, String> {
    let values = engine.values.clone();
    let name = metadata.name.clone();
    let key = (secret, version.number);
    let found = raft::offload(move || values.find(&name, key)).await.map_err(|error| error.to_string())?;
    let payload = found.map_err(|error| error.to_string())?.ok_or_else(|| format!("the value of v{} is gone", version.number))?;
    let plaintext = engine.barrier.open(metadata, clearance, &payload).map_err(|error| error.to_string())?;
    Credential::parse(plaintext, version.seal.structured)
}

/// Returns a connection's target with the administrator's login. While the admin password is being rotated, tests which of the
/// two works.
///
/// # Errors
/// If the admin secret cannot be read, or the adapter cannot be created.
pub(crate) async fn open_target(
    engine: &Engine,
    view: &Arc<View>,
    environment: &EnvironmentName,
    connection: &Connection,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn RotationTarget>, String> {
    let logins = admin_logins(engine, view, environment, connection).await?;
    let mut last = None;
    let count = logins.len();
    for login in logins {
        let probe = Login { user: login.user.clone(), password: login.password.expose().to_vec().into() };
        let target = connect(connection, login, outgoing, clock)?;
        if count == 1 || target.test(&probe).await.is_ok_and(|works| works) {
            return Ok(target);
        }
        last = Some(target);
    }
    last.ok_or_else(|| format!("connection {} has no admin secret", connection.name))
}

/// Like [`open_target`], for rotating the admin secret itself. Falls back to earlier passwords, because a target that was
/// restored from a backup rejects the current one.
///
/// # Errors
/// As for `open_target`.
pub(super) async fn open_for_admin_rotation(
    engine: &Engine,
    view: &Arc<View>,
    environment: &EnvironmentName,
    connection: &Connection,
    secret: &Secret,
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn RotationTarget>, String> {
    let current = open_target(engine, view, environment, connection, outgoing, clock).await?;
    if !matches!(current.check(&[]).await, Err(TargetError::Refused(_))) {
        return Ok(current);
    }
    let env = view.state.environment(environment).map_err(|rejection| rejection.to_string())?;
    for version in earlier_values(&secret.versions) {
        let Ok(value) = read_for(connection, engine, &env.metadata, secret.id, version).await else { continue };
        let login = || Some(Login { user: value.user().unwrap_or_default(), password: value.password()? });
        let (Some(probe), Some(login)) = (login(), login()) else { continue };
        let target = connect(connection, login, outgoing, clock)?;
        match target.test(&probe).await {
            Ok(true) => return Ok(target),
            Ok(false) => {}
            Err(_) => break,
        }
    }
    Ok(current)
}

/// Returns the id and current value of a connection's admin secret.
///
/// # Errors
/// If it has no value, or cannot be decrypted.
pub(super) async fn admin_value(
    engine: &Engine,
    view: &View,
    environment: &EnvironmentName,
    connection: &Connection,
) -> Result<(SecretId, Credential), String> {
    let env = view.state.environment(environment).map_err(|rejection| rejection.to_string())?;
    let secret = connection.admin.as_ref().and_then(|path| env.secrets.get(path)).ok_or_else(|| no_admin_value(connection))?;
    let version = newest_value(&secret.versions).ok_or_else(|| no_admin_value(connection))?;
    Ok((secret.id, read(engine, &env.metadata, secret.id, version).await?))
}

fn no_admin_value(connection: &Connection) -> String {
    let path = connection.admin.as_ref().map(ToString::to_string).unwrap_or_default();
    format!("the admin secret of {}, {path}, has no value", connection.name)
}

/// Returns the administrator's possible logins: the current one and, during its own rotation, the new one.
///
/// # Errors
/// If a value is missing, or cannot be decrypted.
async fn admin_logins(
    engine: &Engine,
    view: &Arc<View>,
    environment: &EnvironmentName,
    connection: &Connection,
) -> Result<Vec<Login>, String> {
    if connection.admin.is_none() {
        return Ok(vec![admin_login(None)?]);
    }
    let env = view.state.environment(environment).map_err(|rejection| rejection.to_string())?;
    let missing = || no_admin_value(connection);
    let (secret, current) = admin_value(engine, view, environment, connection).await?;
    let login = |credential: Credential| {
        let password = credential.password().ok_or_else(missing)?;
        Ok::<_, String>(Login { user: credential.user().unwrap_or_default(), password })
    };
    let mut logins = vec![login(current)?];
    let run = view.state.rotation().environment(environment).runs.get(&secret);
    if let Some(candidate) = run.and_then(|run| run.beginning.candidate.as_ref()) {
        let payload: Option<&Payload> = candidate.payload.as_ref();
        let plaintext =
            payload.map(|payload| engine.barrier.open(&env.metadata, Purpose::Login.clearance(&candidate.seal), payload));
        let plaintext = plaintext.ok_or_else(missing)?.map_err(|error| error.to_string())?;
        logins.push(login(Credential::parse(plaintext, candidate.seal.structured)?)?);
    }
    Ok(logins)
}
