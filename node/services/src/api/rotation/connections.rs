//! The gRPC service `Connections`.

use super::{rotation, value_check, warnings};
use crate::api::convert;
use crate::request::{Call, Caller, Reply, RequestScope, ServiceContext, served};
use crate::rotation::key_issuer::connect_issuer;
use crate::rotation::target::{admin_login, connect, open_target};
use node_adapters::{KeyIssuer, RotationTarget, TargetError};
use node_core::status::Refused;
use node_domain::areas::offboarding::{ItemId, ItemKind};
use node_domain::ids::{ConnectionName, EnvironmentName, PrincipalName, Stamp};
use node_domain::operation::Operation;
use node_domain::rotation::{
    Connection, EnvironmentRotations, RotationCommand, Schedule, Strategy, SystemKind, SystemTls, Target,
};
use node_domain::{Command, ObjectKind, Rejection, State};
use proto::v1;
use std::sync::Arc;

/// Manages and tests connections to rotation targets.
pub struct ConnectionsService(pub Arc<ServiceContext>);

/// A placeholder for `updated_by`, which the leader replaces with the caller.
const PLACEHOLDER_PRINCIPAL: &str = "nobody";

/// The problems found by logging in as the administrator, each with the command that fixes it.
#[derive(Default)]
struct Findings {
    /// Missing privileges that the connection's schedules and roles need.
    missing: Vec<String>,
    /// Missing privileges for managing other users, which nothing needs yet.
    unneeded: Vec<String>,
    /// Read replicas on which sessions cannot be terminated. They do not prevent rotations.
    replicas: Vec<String>,
}

impl Findings {
    async fn check_target(
        target: &dyn RotationTarget,
        state: &State,
        environment: &EnvironmentName,
        connection: &Connection,
    ) -> Result<Findings, TargetError> {
        let env = state.rotation().environment(environment);
        let users = scheduled_users(env, &connection.name);
        let mut missing = target.check(&users.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        let mut privileges = target.missing_privileges().await?;
        privileges.retain(|privilege| !missing.contains(privilege));
        let admin = connection.admin.clone().map(Target::Secret);
        let uses_connection =
            |schedule: &&Arc<Schedule>| schedule.outside.as_ref().is_some_and(|target| target.connection == connection.name);
        let mut schedules = env.schedules.values().filter(uses_connection);
        let manages_others = schedules
            .any(|schedule| Some(&schedule.target) != admin.as_ref() || schedule.strategy == Strategy::TwoUsers)
            || state.areas().leases.dependent_of(environment, &connection.name).is_some();
        if manages_others {
            missing.append(&mut privileges);
        }
        Ok(Findings { missing, unneeded: privileges, replicas: target.replica_problems().await? })
    }

    async fn check_issuer(
        issuer: &dyn KeyIssuer,
        env: &EnvironmentRotations,
        name: &ConnectionName,
    ) -> Result<Findings, TargetError> {
        let users = scheduled_users(env, name);
        let missing = issuer.check(&users.iter().map(String::as_str).collect::<Vec<_>>()).await?;
        Ok(Findings { missing, ..Findings::default() })
    }

    fn warnings(&self) -> Vec<String> {
        let unneeded =
            self.unneeded.iter().map(|privilege| format!("before rotating other users or creating leases: {privilege}"));
        unneeded.chain(self.replicas.iter().cloned()).collect()
    }
}

impl ConnectionsService {
    /// Records the check, then logs in as the administrator. Returns the findings, or why the check failed.
    async fn probe(
        &self,
        caller: &Caller,
        request: &(dyn RequestScope + Sync),
        environment: &EnvironmentName,
        connection: &Connection,
    ) -> Result<Result<Findings, Rejection>, Refused> {
        let name = connection.name.clone();
        let admin = connection.admin.clone();
        let command = RotationCommand::CheckConnection { environment: environment.clone(), name, admin };
        let done =
            self.0.submit(&caller.follow_up().with_operation(Operation::ConnectionCheck), request, Ok(rotation(command))).await?;
        let readable = done.reply.into_readable();
        let value = match &readable {
            Some(found) => {
                match self.0.decrypt_version(&done.view, environment, found.secret, &found.version, found.clearance()).await {
                    Ok((_, plaintext)) => Some((plaintext, found.version.seal.structured)),
                    Err(rejection) => return Ok(Err(rejection)),
                }
            }
            None => None,
        };
        let name = &connection.name;
        let env = done.view.state.rotation().environment(environment);
        let unusable = |why: String| Rejection::invalid(format!("connection {name}: {why}"));
        let failed = |error: TargetError| match error {
            TargetError::Refused(why) => Rejection::invalid(format!("{name} refuses all logins: {why}")),
            TargetError::Unavailable(why) => {
                Rejection::invalid(format!("{name} was not reached from node {}: {why}", self.0.node_id))
            }
        };
        if connection.kind.issues_keys() {
            return Ok(match connect_issuer(connection, value, &self.0.outgoing, &self.0.authn.clock) {
                Ok(issuer) => Findings::check_issuer(&*issuer, env, name).await.map_err(failed),
                Err(why) => Err(unusable(why)),
            });
        }
        // If the administrator's password is in mid-rotation, for example after a restore to that moment, only the new password
        // may work. The new password is sent only to the stored connection, never to an edited one.
        let is_stored = env.connections.get(name).is_some_and(|stored| **stored == *connection);
        let run = readable.as_ref().and_then(|found| env.runs.get(&found.secret));
        let target = if is_stored && run.is_some_and(|run| run.beginning.candidate.is_some()) {
            open_target(&self.0.engine, &done.view, environment, connection, &self.0.outgoing, &self.0.authn.clock).await
        } else {
            admin_login(value).and_then(|login| connect(connection, login, &self.0.outgoing, &self.0.authn.clock))
        };
        let target = match target {
            Ok(target) => target,
            Err(why) => return Ok(Err(unusable(why))),
        };
        Ok(Findings::check_target(&*target, &done.view.state, environment, connection).await.map_err(failed))
    }

    /// Returns the command that stores the connection, and the privileges that its administrator lacks. If the request is
    /// `unchecked`, there is no login and no findings.
    async fn prepare_put(
        &self,
        caller: &Caller,
        message: &v1::Connection,
    ) -> Result<Result<(Command, Findings), Rejection>, Refused> {
        let (environment, mut connection) = match parse(message) {
            Ok(parsed) => parsed,
            Err(rejection) => return Ok(Err(rejection)),
        };
        let mut findings = Findings::default();
        if !message.unchecked {
            match self.probe(caller, message, &environment, &connection).await? {
                Ok(found) => findings = found,
                Err(rejection) => return Ok(Err(rejection)),
            }
        }
        // A paused connection is resumed only when its administrator has all required privileges.
        connection.is_paused |= !findings.missing.is_empty();
        let command = RotationCommand::PutConnection { environment, connection: Box::new(connection) };
        Ok(Ok((rotation(command), findings)))
    }

    /// Like `put`, but also accepts an administrator who can log in and lacks privileges. Returns warnings that name those
    /// privileges and the commands that grant them.
    pub async fn put_lenient(&self, call: Call<v1::Connection>) -> Reply<Vec<String>> {
        let (caller, message) = self.0.receive_change(call, Operation::ConnectionPut);
        let (command, Findings { missing: lacking, replicas, .. }) = match self.prepare_put(&caller, &message).await? {
            Ok((command, findings)) => (Ok(command), findings),
            Err(rejection) => (Err(rejection), Findings::default()),
        };
        let before = self.0.view();
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, new) = parse(&message)?;
        let old = before.state.rotation().environment(&environment).connections.get(&new.name);
        let moved = old.and_then(|old| warnings::for_moved_connection(&done.view.state, &environment, old, &new));
        let lacking = (!lacking.is_empty()).then(|| format!("the admin user lacks privileges: {}", lacking.join("; ")));
        Ok(lacking.into_iter().chain(moved).chain(replicas).collect())
    }

    async fn find(&self, caller: &Caller, message: &v1::ConnectionRequest) -> Result<(EnvironmentName, Connection), Rejection> {
        let (environment, _) = self.0.environment(caller, &message.environment).await?;
        let name = ConnectionName::parse(&message.name)?;
        // Authorize first, so that the error does not reveal whether the connection exists.
        self.0.authorize_connection(caller, &environment, &name).await?;
        let lookup =
            |view: &node_core::engine::View| view.state.rotation().environment(&environment).connections.get(&name).cloned();
        let found = match lookup(&self.0.view()) {
            Some(found) => Some(found),
            None => lookup(&*self.0.catch_up(caller).await),
        };
        let found = found.ok_or_else(|| Rejection::missing(ObjectKind::Connection, &name))?;
        Ok((environment, Connection::clone(&found)))
    }
}

served! { connections_server::Connections for ConnectionsService }

impl ConnectionsService {
    async fn put(&self, call: Call<v1::Connection>) -> Reply<v1::Connection> {
        let (caller, message) = self.0.receive_change(call, Operation::ConnectionPut);
        let checked = self.prepare_put(&caller, &message).await?;
        let mut warnings = checked.as_ref().map(|(_, findings)| findings.warnings()).unwrap_or_default();
        let before = self.0.view();
        let command = checked.and_then(|(command, findings)| match findings.missing.as_slice() {
            [] => Ok(command),
            lacking => Err(Rejection::invalid(format!("connection {} lacks privileges: {}", message.name, lacking.join("; ")))),
        });
        let done = self.0.submit(&caller, &message, command).await?;
        let (environment, put) = parse(&message)?;
        let found = done.view.state.rotation().environment(&environment).connections.get(&put.name);
        let found = found.ok_or_else(|| Refused::not_found(format!("connection {} was deleted meanwhile", put.name)))?;
        let old = before.state.rotation().environment(&environment).connections.get(&put.name);
        warnings.extend(old.and_then(|old| warnings::for_moved_connection(&done.view.state, &environment, old, found)));
        Ok(v1::Connection { warnings, ..to_proto(&done.view.state, &environment, found) })
    }

    async fn check(&self, call: Call<v1::ConnectionRequest>) -> Reply<v1::CheckConnectionResponse> {
        let (caller, message) = self.0.receive(call, Operation::ConnectionCheck);
        let checked = match self.find(&caller, &message).await {
            Ok((environment, connection)) => {
                let missing = self.probe(&caller, &message, &environment, &connection).await?;
                missing.map(|missing| (environment, connection, missing))
            }
            Err(rejection) => Err(rejection),
        };
        let (environment, connection, findings) = match checked {
            Ok(checked) => checked,
            Err(rejection) => {
                self.0.submit(&caller, &message, Err(rejection)).await?;
                return Err(Refused::internal("the request returned an unexpected response"));
            }
        };
        let mut index = self.0.view().state.revision().0;
        let mut warnings = findings.warnings();
        if connection.is_paused && findings.missing.is_empty() {
            warnings.extend(users_to_drop(&self.0.view().state, &environment, &connection.name));
            let command = RotationCommand::ResumeConnection { environment: environment.clone(), name: connection.name.clone() };
            index = self.0.submit(&caller.follow_up(), &message, Ok(rotation(command))).await?.index;
        }
        if connection.kind == SystemKind::AwsIam {
            warnings.push("iam:CreateAccessKey was not tested, because that would create a key".to_owned());
        }
        warnings.extend(value_check::warnings(&self.0, &caller, &environment, &connection.name).await?);
        Ok(v1::CheckConnectionResponse { warnings, missing: findings.missing, index })
    }

    async fn list(&self, call: Call<v1::ListConnectionsRequest>) -> Reply<v1::ListConnectionsResponse> {
        let (caller, message) = self.0.receive(call, Operation::ConnectionList);
        let environment = convert::environment(&message.environment);
        let command = environment.clone().map(|environment| rotation(RotationCommand::ListConnections { environment }));
        let done = self.0.submit(&caller, &message, command).await?;
        let environment = environment?;
        let token = caller.token_for_reply(&done.view)?;
        let access = caller.access(&done.view, token);
        let may_manage =
            |name: &ConnectionName| done.view.state.evaluate_connection(&access, &environment, name.as_str()).is_allowed();
        let stored = done.view.state.rotation().environment(&environment).connections.values();
        let connections = stored
            .filter(|stored| may_manage(&stored.name))
            .map(|stored| to_proto(&done.view.state, &environment, stored))
            .collect();
        Ok(v1::ListConnectionsResponse { connections, index: done.index })
    }

    async fn delete(&self, call: Call<v1::ConnectionRequest>) -> Reply<v1::DeleteConnectionResponse> {
        let (caller, message) = self.0.receive_change(call, Operation::ConnectionDelete);
        let parse = || {
            let environment = EnvironmentName::parse(&message.environment)?;
            let name = ConnectionName::parse(&message.name)?;
            Ok::<_, Rejection>(rotation(RotationCommand::DeleteConnection { environment, name }))
        };
        let done = self.0.submit(&caller, &message, parse()).await?;
        Ok(v1::DeleteConnectionResponse { index: done.index })
    }
}

/// Returns the users that the connection's schedules name explicitly.
fn scheduled_users(env: &EnvironmentRotations, name: &ConnectionName) -> Vec<String> {
    let targets = env.schedules.values().filter_map(|schedule| schedule.outside.as_ref());
    let named = targets.filter(|target| target.connection == *name).map(|target| target.user.clone());
    named.filter(|user| !user.is_empty()).collect()
}

/// Warns that resuming the connection drops the database users of leases whose tokens were revoked. A restore revokes all tokens,
/// and leaves those users in place until then.
fn users_to_drop(state: &State, environment: &EnvironmentName, name: &ConnectionName) -> Option<String> {
    let leases =
        state.areas().leases.all().filter(|lease| lease.environment == *environment && lease.beginning.connection == *name);
    let count = leases.filter(|lease| state.token_by_accessor(&lease.beginning.token).is_none()).count();
    (count > 0).then(|| format!("{name} is resumed, and now drops the dynamic users whose tokens were revoked: {count}"))
}

fn parse(message: &v1::Connection) -> Result<(EnvironmentName, Connection), Rejection> {
    let tls = match (message.tls_off, message.verify_ca) {
        (true, true) => return Err(Rejection::invalid("verify_ca needs TLS, which tls_off disables")),
        (true, false) => SystemTls::Off,
        (false, true) => SystemTls::CaOnly { authorities: message.ca_pem.clone() },
        (false, false) => SystemTls::Verified { authorities: message.ca_pem.clone() },
    };
    let connection = Connection {
        name: ConnectionName::parse(&message.name)?,
        kind: SystemKind::parse(&message.kind)?,
        address: message.address.clone(),
        database: message.database.clone(),
        tls,
        admin: convert::optional(&message.admin, convert::path)?,
        version: 0,
        updated: Stamp(0),
        updated_by: PrincipalName::parse(PLACEHOLDER_PRINCIPAL)?,
        // An unchecked write does not resume a paused connection.
        is_paused: message.unchecked,
    };
    connection.check()?;
    Ok((EnvironmentName::parse(&message.environment)?, connection))
}

pub(crate) fn to_proto(state: &State, environment: &EnvironmentName, connection: &Connection) -> v1::Connection {
    let (owner, owner_state) = state.owner_of(&ItemId::within(ItemKind::Connection, environment, &connection.name));
    v1::Connection {
        environment: environment.to_string(),
        name: connection.name.to_string(),
        kind: connection.kind.word().to_owned(),
        address: connection.address.clone(),
        database: connection.database.clone(),
        tls_off: connection.tls == SystemTls::Off,
        verify_ca: matches!(connection.tls, SystemTls::CaOnly { .. }),
        ca_pem: connection.tls.authorities().to_owned(),
        admin: connection.admin.as_ref().map(ToString::to_string).unwrap_or_default(),
        version: connection.version,
        updated_at_ms: connection.updated.as_ms(),
        updated_by: connection.updated_by.to_string(),
        owner,
        owner_state: owner_state.word().to_owned(),
        is_paused: connection.is_paused,
        unchecked: false,
        warnings: Vec::new(),
    }
}

impl RequestScope for v1::ListConnectionsRequest {
    fn environment(&self) -> &str {
        &self.environment
    }
}

convert::audited_in_env! { v1::Connection: name, v1::ConnectionRequest: name }
