//! `sys/leases/` for credentials of databases: `database/creds/` and the name that Holdfast has for the lease.

use super::CREDENTIALS;
use crate::vault::call::{Call, Verb};
use crate::vault::paths::entries;
use crate::vault::reply::{Answer, Envelope, Refusal, done_or, missing_is};
use crate::vault::{Vault, client};
use node_domain::ids::EnvironmentName;
use proto::v1;
use std::time::Duration;
use tokio::time::Instant;

/// How long a request waits for database users to be dropped, and how often it checks.
const DROP_TIMEOUT: Duration = Duration::from_secs(15);
const DROP_POLL: Duration = Duration::from_millis(100);

/// What is asked of the lease, or the leases, of this name.
pub(in crate::vault) async fn answer(vault: &Vault, call: &Call, operation: &str, named: &str) -> Result<Answer, Refusal> {
    let environment = vault.environment_of(call);
    let environment = environment.ok_or_else(|| Refusal::bad("name the environment as the namespace of the request"))?;
    let lease = named.strip_prefix(CREDENTIALS).unwrap_or_default().to_owned();
    match (operation, call.verb) {
        ("lookup", Verb::List) => {
            let known = all(call, &environment, &lease).await?;
            let names: Vec<String> = known.into_iter().map(|lease| format!("{CREDENTIALS}{}", lease.name)).collect();
            Answer::keys(entries(names.iter().map(String::as_str), &format!("{}/", named.trim_end_matches('/'))))
        }
        ("lookup", Verb::Write) => look_up(call, &environment, &lease).await,
        ("renew", Verb::Write) => renew(vault, call, environment, lease).await,
        ("revoke", Verb::Write) => revoke(call, environment, lease, false).await,
        ("revoke-prefix" | "revoke-force", Verb::Write) => {
            let is_forced = operation == "revoke-force";
            match below(named) {
                Below::Nothing => vault.recognize(call).await.map(|_| Answer::Nothing),
                Below::One(lease) => {
                    let is_stuck = |found: &v1::Lease| found.name == lease && found.failures > 0;
                    let forget = is_forced && all(call, &environment, &lease).await?.iter().any(is_stuck);
                    revoke(call, environment, lease, forget).await
                }
                Below::Names(prefix) => revoke_below(call, environment, prefix, is_forced).await,
            }
        }
        _ => Err(Refusal::unsupported_path()),
    }
}

/// What stands below a path, for which clients leave out the last slash.
#[derive(Debug, PartialEq, Eq)]
enum Below {
    /// Leases whose names begin so; all of them where that is empty.
    Names(String),
    One(String),
    /// No leases.
    Nothing,
}

fn below(path: &str) -> Below {
    let folder = format!("{}/", path.trim_end_matches('/'));
    match folder.strip_prefix(CREDENTIALS) {
        Some(names) if names.matches('/').count() > 1 => Below::One(names.trim_end_matches('/').to_owned()),
        Some(names) => Below::Names(names.to_owned()),
        None if CREDENTIALS.starts_with(&folder) => Below::Names(String::new()),
        None => Below::Nothing,
    }
}

/// Ends one lease, or forgets it. That it has ended by itself is as good.
async fn revoke(call: &Call, environment: String, lease: String, forget: bool) -> Result<Answer, Refusal> {
    let asked = v1::RevokeLeasesRequest { environment, lease, forget, ..Default::default() };
    done_or(client!(call.asker(), leases_client::LeasesClient).revoke(asked).await, tonic::Code::NotFound)?;
    Ok(Answer::Nothing)
}

/// Revokes the leases of a connection that no role or static role uses any more, so that it can be deleted: afterwards nothing could drop
/// their users. Returns whether there were any.
pub(super) async fn revoke_orphans(vault: &Vault, call: &Call, environment: &str, connection: &str) -> Result<bool, Refusal> {
    let Ok(home) = EnvironmentName::parse(environment) else { return Ok(false) };
    let leases = || -> Vec<String> {
        let view = vault.door.view();
        let own =
            view.state.areas().leases.under(&home, "", "").filter(|lease| lease.beginning.connection.as_str() == connection);
        own.map(|lease| lease.name.to_string()).collect()
    };
    vault.catch_up(call).await;
    let has_role = vault.door.view().state.areas().leases.roles(&home).any(|role| role.connection.as_str() == connection);
    let orphans = leases();
    if has_role || orphans.is_empty() || super::static_roles::uses(call, environment, connection).await? {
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

async fn all(call: &Call, environment: &str, prefix: &str) -> Result<Vec<v1::Lease>, Refusal> {
    let mut asked =
        v1::ListLeasesRequest { environment: environment.to_owned(), prefix: prefix.to_owned(), ..Default::default() };
    let mut leases = Vec::new();
    loop {
        let page = client!(call.asker(), leases_client::LeasesClient).list(asked.clone()).await?.into_inner();
        leases.extend(page.leases);
        if page.next_cursor.is_empty() {
            return Ok(leases);
        }
        asked.cursor = page.next_cursor;
    }
}

async fn look_up(call: &Call, environment: &str, name: &str) -> Result<Answer, Refusal> {
    let found = all(call, environment, name).await?.into_iter().find(|lease| lease.name == name);
    let lease = found.ok_or_else(|| Refusal::bad("invalid lease").recorded())?;
    let (id, is_renewable) = (format!("{CREDENTIALS}{name}"), lease.state == "active");
    Ok(Answer::lease(&id, (lease.created_at_ms, lease.expires_at_ms), is_renewable, call.now))
}

async fn renew(vault: &Vault, call: &Call, environment: String, lease: String) -> Result<Answer, Refusal> {
    let increment_ms = call.span_ms("increment")?.unwrap_or(0);
    let asked = v1::RenewLeaseRequest { environment, lease, increment_ms };
    let renewed = client!(call.asker(), leases_client::LeasesClient).renew(asked).await;
    // The lease has ended, but its user has not been dropped yet.
    if renewed.as_ref().is_err_and(|status| status.code() == tonic::Code::FailedPrecondition) {
        return Err(Refusal::bad("lease not found").recorded());
    }
    let renewed = renewed.map_err(missing_is("lease not found"))?.into_inner();
    let renewed_at = call.handled_at(vault.door.view().state.stamp());
    let lease_seconds = renewed.expires_at_ms.saturating_sub(renewed_at.as_ms()).div_ceil(1000);
    Ok(Envelope { lease_id: format!("{CREDENTIALS}{}", renewed.name), lease_seconds, ..Envelope::default() }.into())
}

/// With `is_forced`, those are forgotten whose users could not be removed.
async fn revoke_below(call: &Call, environment: String, prefix: String, is_forced: bool) -> Result<Answer, Refusal> {
    if is_forced {
        let stuck = all(call, &environment, &prefix).await?.into_iter().filter(|lease| lease.failures > 0);
        for lease in stuck {
            revoke(call, environment.clone(), lease.name, true).await?;
        }
    }
    // Everything that an environment has is named by no prefix at all.
    let roles = if prefix.is_empty() {
        all(call, &environment, "")
            .await?
            .iter()
            .filter_map(|lease| Some(format!("{}/", lease.name.split_once('/')?.0)))
            .collect()
    } else {
        std::collections::BTreeSet::from([prefix])
    };
    for prefix in roles {
        let asked = v1::RevokeLeasesRequest { environment: environment.clone(), prefix, ..Default::default() };
        client!(call.asker(), leases_client::LeasesClient).revoke(asked).await?;
    }
    Ok(Answer::Nothing)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_stands_for_the_leases_below_it_and_for_no_others() {
        let names = |prefix: &str| Below::Names(prefix.to_owned());
        assert_eq!([below("database"), below("database/creds/")], [names(""), names("")]);
        assert_eq!([below("database/creds/orders"), below("database/creds/orders/")], [names("orders/"), names("orders/")]);
        assert_eq!(below("database/creds/orders/184"), Below::One("orders/184".to_owned()), "and not 1840");
        assert_eq!([below("database/static-creds/orders"), below("database/cred/orders")], [Below::Nothing, Below::Nothing]);
    }
}
