//! `sys/leases/` for database credentials. A lease id is `database/creds/` followed by the native lease name.

use super::CREDENTIALS;
use crate::vault::call::{Call, Verb};
use crate::vault::paths::entries;
use crate::vault::reply::{Envelope, Refusal, Reply, ignore_code, invalid_if_missing};
use crate::vault::{Vault, client};
use node_domain::ids::EnvironmentName;
use proto::v1;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for database users to be dropped, and how often it checks.
const DROP_TIMEOUT: Duration = Duration::from_secs(15);
const DROP_POLL: Duration = Duration::from_millis(100);

/// Handles a lease operation on a lease id or id prefix.
pub(in crate::vault) async fn route(vault: &Vault, call: &Call, operation: &str, lease_id: &str) -> Result<Reply, Refusal> {
    let environment = vault.environment_of(call);
    let environment = environment.ok_or_else(|| Refusal::invalid("name the environment as the namespace of the request"))?;
    let lease = lease_id.strip_prefix(CREDENTIALS).unwrap_or_default().to_owned();
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let leases = fetch_all(call, &environment, &lease).await?;
            let names: Vec<String> = leases.into_iter().map(|lease| format!("{CREDENTIALS}{}", lease.name)).collect();
            Reply::keys(entries(names.iter().map(String::as_str), &format!("{}/", lease_id.trim_end_matches('/'))))
        }
        ("lookup", Verb::Write) => look_up(call, &environment, &lease).await,
        ("renew", Verb::Write) => renew(vault, call, environment, lease).await,
        ("revoke", Verb::Write) => revoke(call, environment, lease, false).await,
        ("revoke-prefix" | "revoke-force", Verb::Write) => {
            let is_forced = operation == "revoke-force";
            match parse_selection(lease_id) {
                Selection::Nothing => vault.authenticate(call).await.map(|_| Reply::NoContent),
                Selection::One(lease) => {
                    let is_stuck = |found: &v1::Lease| found.name == lease && found.failures > 0;
                    let forget = is_forced && fetch_all(call, &environment, &lease).await?.iter().any(is_stuck);
                    revoke(call, environment, lease, forget).await
                }
                Selection::Prefix(prefix) => revoke_prefix(call, environment, prefix, is_forced).await,
            }
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// The leases that a prefix selects. Clients omit its trailing slash.
#[derive(Debug, PartialEq, Eq)]
enum Selection {
    /// Leases whose names have this prefix, or all leases if it is empty.
    Prefix(String),
    One(String),
    /// No leases.
    Nothing,
}

fn parse_selection(path: &str) -> Selection {
    let folder = format!("{}/", path.trim_end_matches('/'));
    match folder.strip_prefix(CREDENTIALS) {
        Some(names) if names.matches('/').count() > 1 => Selection::One(names.trim_end_matches('/').to_owned()),
        Some(names) => Selection::Prefix(names.to_owned()),
        None if CREDENTIALS.starts_with(&folder) => Selection::Prefix(String::new()),
        None => Selection::Nothing,
    }
}

/// Revokes one lease, or with `forget` only removes its record. A lease that no longer exists is not an error.
async fn revoke(call: &Call, environment: String, lease: String, forget: bool) -> Result<Reply, Refusal> {
    let request = v1::RevokeLeasesRequest { environment, lease, forget, ..Default::default() };
    ignore_code(client!(call.requester(), leases_client::LeasesClient).revoke(request).await, tonic::Code::NotFound)?;
    Ok(Reply::NoContent)
}

/// Revokes the leases of a connection that no role or static role uses any more, so that it can be deleted: afterwards nothing could drop
/// their users. Returns whether there were any.
pub(super) async fn revoke_orphans(vault: &Vault, call: &Call, environment: &str, connection: &str) -> Result<bool, Refusal> {
    let Ok(env) = EnvironmentName::parse(environment) else { return Ok(false) };
    let leases = || -> Vec<String> {
        let view = vault.services.view();
        let matching =
            view.state.areas().leases.with_prefix(&env, "", "").filter(|lease| lease.beginning.connection.as_str() == connection);
        matching.map(|lease| lease.name.to_string()).collect()
    };
    vault.catch_up(call).await;
    let has_role = vault.services.view().state.areas().leases.roles(&env).any(|role| role.connection.as_str() == connection);
    let orphans = leases();
    if has_role || orphans.is_empty() || super::static_roles::uses_connection(call, environment, connection).await? {
        return Ok(false);
    }
    for lease in orphans {
        revoke(call, environment.to_owned(), lease, false).await?;
    }
    wait_until(|| leases().is_empty()).await;
    Ok(true)
}

/// Waits for the leader to drop the users of revoked leases. It gives up silently: deleting their connection then fails with the reason.
pub(super) async fn wait_until(are_dropped: impl Fn() -> bool) {
    let deadline = Instant::now() + DROP_TIMEOUT;
    while !are_dropped() && Instant::now() < deadline {
        tokio::time::sleep(DROP_POLL).await;
    }
}

async fn fetch_all(call: &Call, environment: &str, prefix: &str) -> Result<Vec<v1::Lease>, Refusal> {
    let mut request =
        v1::ListLeasesRequest { environment: environment.to_owned(), prefix: prefix.to_owned(), ..Default::default() };
    let mut leases = Vec::new();
    loop {
        let page = client!(call.requester(), leases_client::LeasesClient).list(request.clone()).await?.into_inner();
        leases.extend(page.leases);
        if page.next_cursor.is_empty() {
            return Ok(leases);
        }
        request.cursor = page.next_cursor;
    }
}

async fn look_up(call: &Call, environment: &str, name: &str) -> Result<Reply, Refusal> {
    let found = fetch_all(call, environment, name).await?.into_iter().find(|lease| lease.name == name);
    let lease = found.ok_or_else(|| Refusal::invalid("invalid lease").recorded())?;
    let id = format!("{CREDENTIALS}{name}");
    let is_renewable = lease.state() == Some(v1::LeaseState::Active);
    Ok(Reply::lease(&id, lease.created_at_ms, lease.expires_at_ms, is_renewable, call.now))
}

async fn renew(vault: &Vault, call: &Call, environment: String, lease: String) -> Result<Reply, Refusal> {
    let increment_ms = call.duration_ms("increment")?.unwrap_or(0);
    let request = v1::RenewLeaseRequest { environment, lease, increment_ms };
    let renewed = client!(call.requester(), leases_client::LeasesClient).renew(request).await;
    // The lease has expired or was revoked, but its user has not been dropped yet.
    if renewed.as_ref().is_err_and(|status| status.code() == tonic::Code::FailedPrecondition) {
        return Err(Refusal::invalid("lease not found").recorded());
    }
    let renewed = renewed.map_err(invalid_if_missing("lease not found"))?.into_inner();
    let renewed_at = call.handled_at(vault.services.view().state.stamp());
    let lease_seconds = renewed.expires_at_ms.saturating_sub(renewed_at.as_ms()).div_ceil(1000);
    Ok(Envelope { lease_id: format!("{CREDENTIALS}{}", renewed.name), lease_seconds, ..Envelope::default() }.into())
}

/// Revokes all leases with this prefix. With `is_forced`, leases whose users could not be dropped are forgotten.
async fn revoke_prefix(call: &Call, environment: String, prefix: String, is_forced: bool) -> Result<Reply, Refusal> {
    if is_forced {
        let stuck = fetch_all(call, &environment, &prefix).await?.into_iter().filter(|lease| lease.failures > 0);
        for lease in stuck {
            revoke(call, environment.clone(), lease.name, true).await?;
        }
    }
    // No single prefix selects all leases of an environment, so revoke them role by role.
    let roles = if prefix.is_empty() {
        fetch_all(call, &environment, "")
            .await?
            .iter()
            .filter_map(|lease| Some(format!("{}/", lease.name.split_once('/')?.0)))
            .collect()
    } else {
        std::collections::BTreeSet::from([prefix])
    };
    for prefix in roles {
        let request = v1::RevokeLeasesRequest { environment: environment.clone(), prefix, ..Default::default() };
        client!(call.requester(), leases_client::LeasesClient).revoke(request).await?;
    }
    Ok(Reply::NoContent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_stands_for_the_leases_below_it_and_for_no_others() {
        let names = |prefix: &str| Selection::Prefix(prefix.to_owned());
        assert_eq!([parse_selection("database"), parse_selection("database/creds/")], [names(""), names("")]);
        assert_eq!(
            [parse_selection("database/creds/orders"), parse_selection("database/creds/orders/")],
            [names("orders/"), names("orders/")]
        );
        assert_eq!(parse_selection("database/creds/orders/184"), Selection::One("orders/184".to_owned()), "and not 1840");
        assert_eq!(
            [parse_selection("database/static-creds/orders"), parse_selection("database/cred/orders")],
            [Selection::Nothing, Selection::Nothing]
        );
    }
}
