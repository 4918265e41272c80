//! The beginning of a lease, by the node that took the request: its record, the user outside, a second record, and only then the answer.
//!
//! The password is in this node's memory alone. A node that dies on the way leaves a lease that nobody has, and the leader removes its user.

use super::{leases, to_proto};
use crate::leases::system_command;
use crate::request::{Caller, Committed, Reply, ServiceContext};
use crate::rotation::target::{open_target, with_deadline};
use node_adapters::generate::{Alphabet, Password, Token};
use node_adapters::{Login, Privileges, RotationTarget, TargetError};
use node_core::fault;
use node_core::status::Refused;
use node_domain::areas::leases::{Lease, LeasesCommand, LeasesSystemCommand, Phase};
use node_domain::ids::{CredsRoleName, EnvironmentName};
use node_domain::{Rejection, limits};
use proto::v1;
use std::time::Duration;
use storage_crypto::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use tokio::time::Instant;

/// Characters of a role's name that the name of a user shows, and characters by chance after them: MySQL takes 32 in all.
const ROLE_CHARS: usize = 16;
const RANDOM_CHARS: usize = 12;
/// The user is asked for no later than this after its request came in: then it is there, or never will be, when the leader looks.
const START_WITHIN: Duration = Duration::from_millis(limits::LEASE_CREATION_MS)
    .saturating_sub(TargetError::TIMEOUT)
    .saturating_sub(TargetError::SETTLE_TIME);
/// How long a record may take to commit.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(10);
/// A request that was asked before begins anew, once.
const ATTEMPTS_MAX: usize = 2;

/// A new user, and the lease of it.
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
            return activate(services, &done, &lease, (login, started)).await;
        }
        // Another attempt has the password. Its lease must stay: this may be the delayed attempt, and the client is using the other.
        caller = caller.follow_up();
    }
    Err(Refused::aborted("the lease ended before its database user was created: try again"))
}

fn command(message: &v1::CreateCredentialsRequest, user: &str) -> Result<node_domain::Command, Rejection> {
    let (environment, role) = (EnvironmentName::parse(&message.environment)?, CredsRoleName::parse(&message.role)?);
    Ok(leases(LeasesCommand::Create { environment, role, user: user.to_owned(), ttl_ms: message.ttl_ms }))
}

/// A name that says where it comes from, and a password.
fn generate_login(role: &str, entropy: &dyn Entropy) -> Result<Login, String> {
    let sanitize = |character: char| if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '_' };
    let role: String = role.chars().map(sanitize).take(ROLE_CHARS).collect();
    let name = Token { prefix: format!("hf_{role}_"), length: RANDOM_CHARS, alphabet: Alphabet::Hex }.generate(entropy)?;
    let user = String::from_utf8(name.expose().to_vec()).map_err(|error| error.to_string())?;
    Ok(Login { user, password: Password::default().generate(entropy)? })
}

/// Makes the user that the journal knows of, and has the journal say so.
async fn activate(
    services: &ServiceContext,
    done: &Committed,
    lease: &Lease,
    (mut login, started): (Login, Instant),
) -> Reply<v1::CreateCredentialsResponse> {
    fault::hold("creds: begun", lease.name.as_str()).await;
    let target = match create_user(services, done, lease, (&mut login, started)).await {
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
            // It may be recorded all the same, and nobody will have the password.
            abandon(services, lease, "the password was never delivered to the client").await;
            return Err(lost.into());
        }
    };
    // The state says it, and not the answer: where a record was asked for twice, the second one is refused.
    let active = view.state.areas().leases.lease(&lease.environment, &lease.name).filter(|lease| lease.phase == Phase::Active);
    let Some(active) = active else {
        // The lease was ended meanwhile, and the leader may have looked for the user before it was there.
        if let Err(fault) = target.remove(&login.user).await {
            tracing::warn!(lease = %lease.name, %fault, "this node could not remove the database user of a lease that ended early");
        }
        return Err(decided.answer.err().unwrap_or_else(|| Rejection::not_found("lease", &lease.name)).into());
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
    (login, started): (&mut Login, Instant),
) -> Result<Box<dyn RotationTarget>, String> {
    let (name, view) = (&lease.beginning.connection, &done.view);
    let connection = view.state.rotation().environment(&lease.environment).connections.get(name);
    let connection = connection.ok_or_else(|| format!("connection {name} does not exist any more"))?;
    let system = (&lease.environment, &**connection);
    let target = open_target(&services.engine, view, system, &services.outgoing, &services.authn.clock).await?;
    // If the system does not answer, creating the user fails next and says why.
    if let Ok(Some(policy)) = target.password_policy().await {
        login.password = policy.generate(services.barrier.entropy())?;
    }
    if started.elapsed() > START_WITHIN {
        return Err(format!("{name} answered too late: try again"));
    }
    let privileges = Privileges { role: lease.beginning.rights_of.clone() };
    // Renewals change nothing outside: the system ends the logins when no renewal can go on any more.
    let until_unix = lease.beginning.latest.as_ms().div_ceil(1000);
    let creation = target.create(login, &privileges, until_unix);
    with_deadline(started + START_WITHIN + TargetError::TIMEOUT, creation).await.map_err(|fault| match fault {
        TargetError::Refused(why) => format!("{name} could not create the user: {why}"),
        TargetError::Unavailable(why) => format!("{name} was not reached from node {}: {why}", services.node_id),
    })?;
    Ok(target)
}

/// Has the leader remove what there may be. Where even that is not recorded, the leader finds out by itself.
async fn abandon(services: &ServiceContext, lease: &Lease, why: &str) {
    let (environment, lease, why) = (lease.environment.clone(), lease.name.clone(), why.to_owned());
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
