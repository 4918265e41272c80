//! Creates dynamic credentials on the node that received the request: records the lease, creates the database user, records that,
//! and only then responds.
//!
//! The password exists only in this node's memory. If the node dies midway, no client has the lease, and the leader removes its
//! user.

use super::{leases, to_proto};
use crate::request::{Caller, Committed, Reply, ServiceContext};
use crate::rotation::target::{open_target, with_deadline};
use crate::tasks::leases::system_command;
use node_adapters::generate::{Alphabet, Password, Token};
use node_adapters::{Login, Privileges, RotationTarget, TargetError};
use node_core::fault;
use node_core::status::Refused;
use node_domain::areas::leases::{Lease, LeasesCommand, LeasesSystemCommand, Phase};
use node_domain::ids::{CredsRoleName, EnvironmentName};
use node_domain::{ObjectKind, Rejection, limits};
use proto::v1;
use std::time::Duration;
use storage_crypto::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use tokio::time::Instant;

/// Characters of a user name that come from the role name, and the random ones after them. MySQL allows 32 in total.
const ROLE_CHARS: usize = 16;
const RANDOM_CHARS: usize = 12;
/// User creation must start this soon after the attempt began. When the leader cleans up, the user then either exists or never
/// will.
const START_WITHIN: Duration = Duration::from_millis(limits::LEASE_CREATION_MS)
    .saturating_sub(TargetError::TIMEOUT)
    .saturating_sub(TargetError::SETTLE_TIME);
/// How long a record may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// A duplicate request starts over once, with a new request id.
const ATTEMPTS_MAX: usize = 2;

/// Creates a database user and its lease.
pub(super) async fn issue(
    services: &ServiceContext,
    mut caller: Caller,
    message: &v1::CreateCredentialsRequest,
) -> Reply<v1::CreateCredentialsResponse> {
    let login =
        generate_login(&message.role, services.barrier.entropy()).map_err(|why| Refused::fault("generate a password", &why))?;
    for _ in 0..ATTEMPTS_MAX {
        let started = Instant::now();
        let command = super::allowed_roles::check_command(services, &caller, message, command(message, &login.user)).await;
        let done = services.submit(&caller, message, command).await?;
        let owner = &caller.token_for_reply(&done.view)?.principal;
        let lease = done.view.state.areas().leases.find_by_request(owner, &caller.meta.request).cloned();
        if let Some(lease) = lease.filter(|lease| lease.beginning.user == login.user) {
            return activate(services, &done, &lease, login, started).await;
        }
        // Another attempt with this request id created the lease, and only it has the password. Keep that lease, because the
        // client may be using it, and start over with a new request id.
        caller = caller.follow_up();
    }
    Err(Refused::aborted("the lease ended before its database user was created: try again"))
}

fn command(message: &v1::CreateCredentialsRequest, user: &str) -> Result<node_domain::Command, Rejection> {
    let environment = EnvironmentName::parse(&message.environment)?;
    let role = CredsRoleName::parse(&message.role)?;
    Ok(leases(LeasesCommand::Create { environment, role, user: user.to_owned(), ttl_ms: message.ttl_ms }))
}

/// Generates a user name of the form `hf_<role>_<random>`, and a password.
fn generate_login(role: &str, entropy: &dyn Entropy) -> Result<Login, String> {
    let sanitize = |character: char| if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '_' };
    let role: String = role.chars().map(sanitize).take(ROLE_CHARS).collect();
    let name = Token { prefix: format!("hf_{role}_"), length: RANDOM_CHARS, alphabet: Alphabet::Hex }.generate(entropy)?;
    let user = String::from_utf8(name.expose().to_vec()).map_err(|error| error.to_string())?;
    Ok(Login { user, password: Password::default().generate(entropy)? })
}

/// Creates the user of a recorded lease, and records the lease as active.
async fn activate(
    services: &ServiceContext,
    done: &Committed,
    lease: &Lease,
    mut login: Login,
    started: Instant,
) -> Reply<v1::CreateCredentialsResponse> {
    fault::hold("creds: begun", lease.name.as_str()).await;
    let target = match create_user(services, done, lease, &mut login, started).await {
        Ok(target) => target,
        Err(why) => {
            abandon(services, lease, &why).await;
            return Err(Rejection::invalid(why).into());
        }
    };
    fault::hold("creds: user made", lease.name.as_str()).await;
    let created = LeasesSystemCommand::Made { environment: lease.environment.clone(), lease: lease.name.clone() };
    let (decided, view) = match services.submit_system("creds", system_command(created), COMMIT_TIMEOUT).await {
        Ok(outcome) => outcome,
        Err(lost) => {
            // The record may still have committed, but no client will get the password.
            abandon(services, lease, "the password was never delivered to the client").await;
            return Err(lost.into());
        }
    };
    // Check the state, not the reply: if the command was submitted twice, the second one is rejected.
    let active = view.state.areas().leases.lease(&lease.environment, &lease.name).filter(|lease| lease.phase == Phase::Active);
    let Some(active) = active else {
        // The lease was revoked meanwhile, and the leader may have tried to remove the user before it existed.
        if let Err(fault) = target.remove(&login.user).await {
            tracing::warn!(lease = %lease.name, %fault, "this node could not remove the database user of a lease that ended early");
        }
        return Err(decided.answer.err().unwrap_or_else(|| Rejection::missing(ObjectKind::Lease, &lease.name)).into());
    };
    fault::hold("creds: made", lease.name.as_str()).await;
    let message = to_proto::lease(active);
    let password = password_text(&login.password)?;
    Ok(v1::CreateCredentialsResponse {
        username: login.user,
        password,
        lease: Some(v1::Lease { index: decided.index, ..message }),
    })
}

async fn create_user(
    services: &ServiceContext,
    done: &Committed,
    lease: &Lease,
    login: &mut Login,
    started: Instant,
) -> Result<Box<dyn RotationTarget>, String> {
    let name = &lease.beginning.connection;
    let view = &done.view;
    let connection = view.state.rotation().environment(&lease.environment).connections.get(name);
    let connection = connection.ok_or_else(|| format!("connection {name} does not exist any more"))?;
    let target =
        open_target(&services.engine, view, &lease.environment, connection, &services.outgoing, &services.authn.clock).await?;
    // If the system does not answer, creating the user fails next and says why.
    if let Ok(Some(policy)) = target.password_policy().await {
        login.password = policy.generate(services.barrier.entropy())?;
    }
    if started.elapsed() > START_WITHIN {
        return Err(format!("{name} answered too late: try again"));
    }
    let privileges = Privileges { role: lease.beginning.rights_of.clone() };
    // Renewals do not touch the database, so the user expires there at the lease's maximum TTL.
    let until_unix = lease.beginning.latest.as_ms().div_ceil(1000);
    let creation = target.create(login, &privileges, until_unix);
    with_deadline(started + START_WITHIN + TargetError::TIMEOUT, creation).await.map_err(|fault| match fault {
        TargetError::Refused(why) => format!("{name} could not create the user: {why}"),
        TargetError::Unavailable(why) => format!("{name} was not reached from node {}: {why}", services.node_id),
    })?;
    Ok(target)
}

/// Asks the leader to remove the user, if it exists. If this is not recorded either, the leader detects the stale lease by
/// itself.
async fn abandon(services: &ServiceContext, lease: &Lease, why: &str) {
    let environment = lease.environment.clone();
    let lease = lease.name.clone();
    let why = why.to_owned();
    if let Err(lost) = services
        .submit_system("creds", system_command(LeasesSystemCommand::Abandon { environment, lease, why }), COMMIT_TIMEOUT)
        .await
    {
        tracing::debug!(%lost, "the revocation of a lease could not be recorded; it will expire on its own");
    }
}

fn password_text(password: &SecretBytes) -> Result<String, Refused> {
    std::str::from_utf8(password.expose()).map(str::to_owned).map_err(|error| Refused::fault("read a password", &error))
}
