//! Read replicas of PostgreSQL and MySQL. Replication copies users, but each server has its own sessions.
//!
//! Only listed replicas are contacted. An address that a server reports is never used, because it would get the administrator's password.

use std::time::Duration;

use futures::future::join_all;

use crate::dialer::Dialer;
use crate::{Endpoint, Login, RotationTarget, TargetError, TargetFuture};

/// The timeout for one replica. The rest of [`TargetError::TIMEOUT`] is for the primary.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(7);
/// The pauses between checks whether a replica has applied a change. They are few, because a server may count failed logins.
const LAG_PAUSES_MS: [u64; 3] = [0, 300, 1_700];

/// One server of a replicated set.
pub(crate) trait ReplicaSetMember: RotationTarget {
    fn dialer(&self) -> &Dialer;
    fn replication(&self) -> TargetFuture<'_, Replication>;
    /// Whether `user` exists here and is not locked.
    fn can_log_in<'a>(&'a self, user: &'a str) -> TargetFuture<'a, bool>;
    fn end_local_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()>;
}

/// A server's replication streams.
#[derive(Clone, Copy)]
pub(crate) struct Replication {
    /// How many servers replicate from it.
    pub(crate) followers: usize,
    /// Whether it replicates from another server.
    pub(crate) has_source: bool,
}

/// Splits the endpoint's comma-separated address. Returns the primary's address, and a client for each replica, created with
/// `connect`.
pub(crate) fn split<'p, M>(
    endpoint: &'p Endpoint,
    administrator: &Login,
    connect: fn(&Endpoint, Login) -> Result<M, TargetError>,
) -> Result<(&'p str, Vec<M>), TargetError> {
    let mut addresses = endpoint.address.split(',');
    let primary = addresses.next().unwrap_or_default();
    let replicas = addresses.map(|address| {
        let login = Login { user: administrator.user.clone(), password: administrator.password.expose().to_vec().into() };
        connect(&Endpoint { address: address.to_owned(), ..endpoint.clone() }, login)
    });
    Ok((primary, replicas.collect::<Result<_, _>>()?))
}

/// See [`RotationTarget::end_replica_sessions`]. A replica that fails does not delay the others.
pub(crate) async fn end_sessions<M: ReplicaSetMember>(
    replicas: &[M],
    user: &str,
    current: Option<&Login>,
) -> Result<(), TargetError> {
    let mut calls = Vec::new();
    for replica in replicas {
        calls.push(with_timeout(replica.dialer(), Box::pin(end_sessions_on(replica, user, current))));
    }
    let failures: Vec<String> =
        join_all(calls).await.into_iter().filter_map(Result::err).map(|error| error.to_string()).collect();
    if failures.is_empty() {
        return Ok(());
    }
    Err(TargetError::Refused(format!("{user} may still have sessions on a replica: {}", failures.join("; "))))
}

async fn end_sessions_on<M: ReplicaSetMember>(replica: &M, user: &str, current: Option<&Login>) -> Result<(), TargetError> {
    let mut is_current = Ok(false);
    for pause_ms in LAG_PAUSES_MS {
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        is_current = match current {
            Some(login) => replica.test(login).await,
            None => replica.can_log_in(user).await.map(|can_log_in| !can_log_in),
        };
        if is_current != Ok(false) {
            break;
        }
    }
    // After the check: until a replica has the change, a client can reconnect with the old password.
    replica.end_local_sessions(user).await?;
    if is_current? {
        return Ok(());
    }
    Err(TargetError::Refused(format!(
        "{} has not applied the change, so the old password works there: check its replication",
        replica.dialer()
    )))
}

/// See [`RotationTarget::replica_problems`].
pub(crate) async fn problems<M: ReplicaSetMember>(primary: &M, replicas: &[M]) -> Result<Vec<String>, TargetError> {
    let primary_status = match primary.replication().await {
        Err(TargetError::Refused(why)) => return Ok(vec![why]),
        result => result?,
    };
    let mut calls = Vec::new();
    let mut listed = Vec::new();
    let mut problems = Vec::new();
    for replica in replicas {
        calls.push(with_timeout(replica.dialer(), replica.replication()));
    }
    let results = join_all(calls).await;
    for (replica, result) in replicas.iter().zip(results) {
        match result {
            Ok(status) => listed.push(status),
            Err(error) => problems.push(format!("sessions on the replica {} cannot be ended: {error}", replica.dialer())),
        }
    }
    // A listed replica that does not answer may be one of the followers.
    let count = unlisted(primary_status, &listed).saturating_sub(problems.len());
    if count > 0 {
        let primary = primary.dialer();
        let plural = if count == 1 { "" } else { "s" };
        problems.push(format!(
            "{primary} has {count} replica{plural} that the connection does not list, where sessions outlast an emergency rotation or a lease. \
             Unless it is a standby or log reader without clients, list it: `--address {primary},REPLICA:PORT`"
        ));
    }
    Ok(problems)
}

/// How many replication streams lead to no listed server.
fn unlisted(primary: Replication, replicas: &[Replication]) -> usize {
    let cascaded: usize = replicas.iter().map(|replica| replica.followers).sum();
    // Two MySQL servers may follow each other.
    let is_circular = primary.has_source && cascaded > 0;
    let listed = replicas.iter().filter(|replica| replica.has_source).count() + usize::from(is_circular);
    (primary.followers + cascaded).saturating_sub(listed)
}

fn with_timeout<'a, T: Send + 'a>(dialer: &'a Dialer, call: TargetFuture<'a, T>) -> TargetFuture<'a, T> {
    Box::pin(async move {
        tokio::time::timeout(REPLICA_TIMEOUT, call).await.unwrap_or_else(|_| Err(dialer.unavailable(&"no answer in time")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_server_that_replicates_accounts_for_a_stream() {
        let at = |followers, follows| Replication { followers, has_source: follows };
        assert_eq!(unlisted(at(0, false), &[]), 0);
        assert_eq!(unlisted(at(2, false), &[at(0, true)]), 1);
        assert_eq!(unlisted(at(1, false), &[at(1, true)]), 1, "a cascade");
        assert_eq!(unlisted(at(1, false), &[at(0, false)]), 1, "the listed one is disconnected");
        assert_eq!((unlisted(at(1, true), &[]), unlisted(at(1, true), &[at(1, true)])), (1, 0), "two that follow each other");
    }
}
