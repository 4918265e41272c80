//! The beginning of a lease, by the node that took the request: its record, the user outside, a second record, and only then the answer.
//!
//! The password is in this node's memory alone. A node that dies on the way leaves a lease that nobody has, and the leader removes its user.

use super::{leases, to_proto};
use crate::leases::upkeep;
use crate::request::{Caller, Done, Reply, ServiceContext};
use crate::rotation::target::{in_time, reach};
use node_adapters::generate::{Alphabet, Password, Token};
use node_adapters::{Fault, Login, Outside, Rights};
use node_core::fault;
use node_core::status::Refused;
use node_domain::areas::leases::{Lease, LeasesCommand, LeasesUpkeep, Phase};
use node_domain::ids::{CredsRoleName, EnvironmentName};
use node_domain::{Rejection, limits};
use proto::v1;
use std::time::Duration;
use storage_crypto::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use tokio::time::Instant;

/// Characters of a role's name that the name of a user shows, and characters by chance after them: MySQL takes 32 in all.
const ROLE_CHARS: usize = 16;
const CHANCE_CHARS: usize = 12;
/// The user is asked for no later than this after its request came in: then it is there, or never will be, when the leader looks.
const BEGINS_WITHIN: Duration =
    Duration::from_millis(limits::LEASE_MAKING_MS).saturating_sub(Fault::LIMIT).saturating_sub(Fault::LATE);
/// How long a record may take to commit.
const PATIENCE: Duration = Duration::from_secs(10);
/// A request that was asked before begins anew, once.
const TRIES: usize = 2;

/// A new user, and the lease of it.
pub(super) async fn make(
    door: &ServiceContext,
    mut caller: Caller,
    message: &v1::CreateCredentialsRequest,
) -> Reply<v1::CreateCredentialsResponse> {
    let login = draw(&message.role, door.sealing.entropy()).map_err(|why| Refused::fault("generate a password", &why))?;
    for _ in 0..TRIES {
        let began = Instant::now();
        let command = super::allowed_roles::checked(door, &caller, message, command(message, &login.user)).await;
        let done = door.submit(&caller, message, command).await?;
        let owner = &caller.token_of_answer(&done.view)?.principal;
        let lease = done.view.state.areas().leases.asked_by(owner, &caller.ask.request).cloned();
        if let Some(lease) = lease.filter(|lease| lease.beginning.user == login.user) {
            return finish(door, &done, &lease, (login, began)).await;
        }
        // Another attempt has the password. Its lease must stay: this may be the delayed attempt, and the client is using the other.
        caller = caller.again();
    }
    Err(Refused::aborted("the lease ended before its database user was created: try again"))
}

fn command(message: &v1::CreateCredentialsRequest, user: &str) -> Result<node_domain::Command, Rejection> {
    let (environment, role) = (EnvironmentName::parse(&message.environment)?, CredsRoleName::parse(&message.role)?);
    Ok(leases(LeasesCommand::Create { environment, role, user: user.to_owned(), ttl_ms: message.ttl_ms }))
}

/// A name that says where it comes from, and a password.
fn draw(role: &str, entropy: &dyn Entropy) -> Result<Login, String> {
    let plain = |character: char| if character.is_ascii_alphanumeric() { character.to_ascii_lowercase() } else { '_' };
    let role: String = role.chars().map(plain).take(ROLE_CHARS).collect();
    let name = Token { prefix: format!("hf_{role}_"), length: CHANCE_CHARS, alphabet: Alphabet::Hex }.make(entropy)?;
    let user = String::from_utf8(name.expose().to_vec()).map_err(|error| error.to_string())?;
    Ok(Login { user, password: Password::default().make(entropy)? })
}

/// Makes the user that the journal knows of, and has the journal say so.
async fn finish(
    door: &ServiceContext,
    done: &Done,
    lease: &Lease,
    (mut login, began): (Login, Instant),
) -> Reply<v1::CreateCredentialsResponse> {
    fault::hold("creds: begun", lease.name.as_str()).await;
    let outside = match create(door, done, lease, (&mut login, began)).await {
        Ok(outside) => outside,
        Err(why) => {
            abandon(door, lease, &why).await;
            return Err(Rejection::invalid(why).into());
        }
    };
    fault::hold("creds: user made", lease.name.as_str()).await;
    let made = LeasesUpkeep::Made { environment: lease.environment.clone(), lease: lease.name.clone() };
    let (decided, view) = match door.submit_own("creds", upkeep(made), PATIENCE).await {
        Ok(told) => told,
        Err(lost) => {
            // It may be recorded all the same, and nobody will have the password.
            abandon(door, lease, "the password was never delivered to the client").await;
            return Err(lost.into());
        }
    };
    // The state says it, and not the answer: where a record was asked for twice, the second one is refused.
    let known = view.state.areas().leases.lease(&lease.environment, &lease.name).filter(|lease| lease.phase == Phase::Active);
    let Some(known) = known else {
        // The lease was ended meanwhile, and the leader may have looked for the user before it was there.
        if let Err(fault) = outside.remove(&login.user).await {
            tracing::warn!(lease = %lease.name, %fault, "this node could not remove the database user of a lease that ended early");
        }
        return Err(decided.answer.err().unwrap_or_else(|| Rejection::not_found("lease", &lease.name)).into());
    };
    fault::hold("creds: made", lease.name.as_str()).await;
    let shown = to_proto::lease(known);
    let password = text(&login.password)?;
    Ok(v1::CreateCredentialsResponse { username: login.user, password, lease: Some(v1::Lease { index: decided.index, ..shown }) })
}

async fn create(
    door: &ServiceContext,
    done: &Done,
    lease: &Lease,
    (login, began): (&mut Login, Instant),
) -> Result<Box<dyn Outside>, String> {
    let (name, view) = (&lease.beginning.connection, &done.view);
    let connection = view.state.rotation().of(&lease.environment).connections.get(name);
    let connection = connection.ok_or_else(|| format!("connection {name} does not exist any more"))?;
    let system = (&lease.environment, &**connection);
    let outside = reach(&door.engine, view, system, &door.outgoing, &door.authn.clock).await?;
    // If the system does not answer, creating the user fails next and says why.
    if let Ok(Some(policy)) = outside.password_policy().await {
        login.password = policy.make(door.sealing.entropy())?;
    }
    if began.elapsed() > BEGINS_WITHIN {
        return Err(format!("{name} answered too late: try again"));
    }
    let rights = Rights { role: lease.beginning.rights_of.clone() };
    // Renewals change nothing outside: the system ends the logins when no renewal can go on any more.
    let until_unix = lease.beginning.latest.as_ms().div_ceil(1000);
    let making = outside.create(login, &rights, until_unix);
    in_time(began + BEGINS_WITHIN + Fault::LIMIT, making).await.map_err(|fault| match fault {
        Fault::Refused(why) => format!("{name} could not create the user: {why}"),
        Fault::Away(why) => format!("{name} was not reached from node {}: {why}", door.node_id),
    })?;
    Ok(outside)
}

/// Has the leader remove what there may be. Where even that is not recorded, the leader finds out by itself.
async fn abandon(door: &ServiceContext, lease: &Lease, why: &str) {
    let (environment, lease, why) = (lease.environment.clone(), lease.name.clone(), why.to_owned());
    if let Err(lost) = door.submit_own("creds", upkeep(LeasesUpkeep::Abandon { environment, lease, why }), PATIENCE).await {
        tracing::debug!(%lost, "the revocation of a lease could not be recorded; it will expire on its own");
    }
}

fn text(password: &SecretBytes) -> Result<String, Refused> {
    std::str::from_utf8(password.expose()).map(str::to_owned).map_err(|error| Refused::fault("read a password", &error))
}
