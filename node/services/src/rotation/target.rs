//! The way to outside systems: where they are, and who this cluster is there.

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

/// Earlier values of a secret that are tried in an outside system.
const EARLIER_MAX: usize = 16;

/// Where a connection leads.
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

/// Who the cluster is there, by the value of the administrator's secret. A webhook needs nobody.
///
/// # Errors
/// When the value names no user and password.
pub(crate) fn admin_login(value: Option<(SecretBytes, bool)>) -> Result<Login, String> {
    let Some((plaintext, structured)) = value else {
        return Ok(Login { user: String::new(), password: Vec::new().into() });
    };
    let credential = Credential::parse(plaintext, structured)?;
    let password = credential.password().ok_or("the connection's admin secret has no password")?;
    Ok(Login { user: credential.user().unwrap_or_default(), password })
}

/// The system behind a connection. Nothing is opened yet.
///
/// # Errors
/// When the node's settings for outgoing calls cannot be used.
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

/// What an outside system does until then. A process that stood still looks at the clock before it goes on, and sends nothing late.
///
/// # Errors
/// As the system, and when its time is up.
pub(crate) async fn with_deadline<T>(deadline: Instant, effect: TargetFuture<'_, T>) -> Result<T, TargetError> {
    tokio::select! {
        biased;
        () = tokio::time::sleep_until(deadline) => Err(TargetError::Unavailable("the target did not answer in time, or this node was stalled: the step will be retried".to_owned())),
        done = effect => done,
    }
}

/// The newest version of a secret, whether it is hidden or not, unless its value is gone. None before it takes its place: somebody may know
/// that one, who destroyed the newest.
pub(super) fn newest_value(versions: &[Version]) -> Option<&Version> {
    versions.last().filter(|version| version.state != VersionState::Destroyed)
}

/// Versions before the newest one that an outside system may know again when it has come back from a backup, the newest of them first. A
/// rotation deletes the version that it replaces. Other deleted ones are not among them.
pub(super) fn earlier_values(versions: &[Version]) -> Vec<&Version> {
    let is_tried = |(version, next): &(&Version, &Version)| match version.state {
        VersionState::Live => true,
        VersionState::Deleted => next.created_by.as_str() == SYSTEM_PRINCIPAL,
        VersionState::Destroyed => false,
    };
    let with_next = versions.iter().zip(versions.iter().skip(1));
    with_next.rev().filter(is_tried).map(|(version, _)| version).take(EARLIER_MAX).collect()
}

/// What a version says. Only the node that leads asks, for a rotation.
///
/// # Errors
/// When its bytes are not there, or do not open.
pub(super) async fn read(
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    secret: SecretId,
    version: &Version,
) -> Result<Credential, String> {
    decrypt(engine, metadata, (secret, version), Purpose::Rotation.clearance(&version.seal)).await
}

/// As [`read`], for a value that may be sent to `connection`. For a webhook it passes the gate, and is recorded as the webhook's read.
pub(super) async fn read_for(
    connection: &Connection,
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    secret: SecretId,
    version: &Version,
) -> Result<Credential, String> {
    if !connection.kind.is_webhook() {
        return decrypt(engine, metadata, (secret, version), Purpose::Login.clearance(&version.seal)).await;
    }
    let (environment, connection) = (metadata.name.clone(), connection.name.clone());
    let disclose = RotationSystemCommand::Disclose { environment, secret, version: version.number, connection };
    let command = Command::System(Box::new(SystemCommand::Rotation(Box::new(disclose))));
    // A follower gets here through `connection check`.
    let (decided, view) = engine.submit_system("rotation", command, COMMIT_TIMEOUT).await.map_err(|lost| lost.to_string())?;
    let readable =
        decided.answer.map_err(|rejection| rejection.to_string())?.into_readable().ok_or("the read returned no version")?;
    let env = view.state.environment(&metadata.name).map_err(|rejection| rejection.to_string())?;
    decrypt(engine, &env.metadata, (secret, version), readable.clearance()).await
}

async fn decrypt(
    engine: &Engine,
    metadata: &EnvironmentMetadata,
    (secret, version): (SecretId, &Version),
    clearance: Clearance<'_>,
) -> Result<Credential, String> {
    let (values, name, key) = (engine.values.clone(), metadata.name.clone(), (secret, version.number));
    let found = raft::offload(move || values.find(&name, key)).await.map_err(|error| error.to_string())?;
    let payload = found.map_err(|error| error.to_string())?.ok_or_else(|| format!("the value of v{} is gone", version.number))?;
    let plaintext = engine.barrier.open(metadata, clearance, &payload).map_err(|error| error.to_string())?;
    Credential::parse(plaintext, version.seal.structured)
}

/// The system behind a connection, asked by its administrator. While his own password changes, the system says which of the two he has.
///
/// # Errors
/// When nobody can say how he logs in.
pub(crate) async fn open_target(
    engine: &Engine,
    view: &Arc<View>,
    (environment, connection): (&EnvironmentName, &Connection),
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn RotationTarget>, String> {
    let logins = admin_logins(engine, view, environment, connection).await?;
    let (mut last, count) = (None, logins.len());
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

/// As [`reach`], where the administrator's own password is to change. A system that has come back from a backup does not know the current one, and
/// lets him in by an earlier one.
///
/// # Errors
/// As `reach`.
pub(super) async fn open_for_admin_rotation(
    engine: &Engine,
    view: &Arc<View>,
    (environment, connection, secret): (&EnvironmentName, &Connection, &Secret),
    outgoing: &Outgoing,
    clock: &Arc<dyn Clock>,
) -> Result<Box<dyn RotationTarget>, String> {
    let current = open_target(engine, view, (environment, connection), outgoing, clock).await?;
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

/// The admin secret of a connection, and its current value.
///
/// # Errors
/// When there is none that opens.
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

/// Logins that may be the administrator's: the one that readers get and, while its own password changes, the new one.
///
/// # Errors
/// When there is none that opens.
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
