//! Read replicas of PostgreSQL and MySQL. Replication copies users, but each server has its own sessions.
//!
//! Only listed replicas are contacted. An address that a server reports is never used, because it would get the administrator's password.

use std::time::Duration;

use futures::future::join_all;

use crate::dialer::Wire;
use crate::{Answer, Fault, Login, Outside, Place};

/// How long one replica may take. The rest of [`Fault::LIMIT`] is for the primary.
const REPLICA_TIMEOUT: Duration = Duration::from_secs(7);
/// The pauses between checks whether a replica has applied a change. They are few, because a server may count failed logins.
const LAG_PAUSES_MS: [u64; 3] = [0, 300, 1_700];

/// One server of a replicated set.
pub(crate) trait Member: Outside {
    fn wire(&self) -> &Wire;
    fn position(&self) -> Answer<'_, Position>;
    /// Whether `user` exists here and is not locked.
    fn admits<'a>(&'a self, user: &'a str) -> Answer<'a, bool>;
    fn end_local_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()>;
}

/// A server's replication streams.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    /// How many servers replicate from it.
    pub(crate) followers: usize,
    /// Whether it replicates from another server.
    pub(crate) follows: bool,
}

/// The address of the primary, and each replica as `connect` creates it.
pub(crate) fn split<'p, M>(
    place: &'p Place,
    administrator: &Login,
    connect: fn(&Place, Login) -> Result<M, Fault>,
) -> Result<(&'p str, Vec<M>), Fault> {
    let mut addresses = place.address.split(',');
    let primary = addresses.next().unwrap_or_default();
    let replicas = addresses.map(|address| {
        let login = Login { user: administrator.user.clone(), password: administrator.password.expose().to_vec().into() };
        connect(&Place { address: address.to_owned(), ..place.clone() }, login)
    });
    Ok((primary, replicas.collect::<Result<_, _>>()?))
}

/// See [`Outside::end_replica_sessions`]. A replica that fails does not delay the others.
pub(crate) async fn end_sessions<M: Member>(replicas: &[M], user: &str, current: Option<&Login>) -> Result<(), Fault> {
    let mut calls = Vec::new();
    for replica in replicas {
        calls.push(in_time(replica.wire(), Box::pin(end_sessions_on(replica, user, current))));
    }
    let failures: Vec<String> =
        join_all(calls).await.into_iter().filter_map(Result::err).map(|fault| fault.to_string()).collect();
    if failures.is_empty() {
        return Ok(());
    }
    Err(Fault::Refused(format!("{user} may still have sessions on a replica: {}", failures.join("; "))))
}

async fn end_sessions_on<M: Member>(replica: &M, user: &str, current: Option<&Login>) -> Result<(), Fault> {
    let mut is_current = Ok(false);
    for pause_ms in LAG_PAUSES_MS {
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        is_current = match current {
            Some(login) => replica.test(login).await,
            None => replica.admits(user).await.map(|admits| !admits),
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
    Err(Fault::Refused(format!(
        "{} has not applied the change, so the old password works there: check its replication",
        replica.wire()
    )))
}

/// See [`Outside::replica_problems`].
pub(crate) async fn problems<M: Member>(primary: &M, replicas: &[M]) -> Result<Vec<String>, Fault> {
    let own = match primary.position().await {
        Err(Fault::Refused(why)) => return Ok(vec![why]),
        answer => answer?,
    };
    let (mut calls, mut listed, mut problems) = (Vec::new(), Vec::new(), Vec::new());
    for replica in replicas {
        calls.push(in_time(replica.wire(), replica.position()));
    }
    let answers = join_all(calls).await;
    for (replica, answer) in replicas.iter().zip(answers) {
        match answer {
            Ok(position) => listed.push(position),
            Err(fault) => problems.push(format!("sessions on the replica {} cannot be ended: {fault}", replica.wire())),
        }
    }
    // A listed replica that does not answer may be one of the followers.
    let count = unlisted(own, &listed).saturating_sub(problems.len());
    if count > 0 {
        let (primary, plural) = (primary.wire(), if count == 1 { "" } else { "s" });
        problems.push(format!(
            "{primary} has {count} replica{plural} that the connection does not list, where sessions outlast an emergency rotation or a lease. \
             Unless it is a standby or log reader without clients, list it: `--address {primary},REPLICA:PORT`"
        ));
    }
    Ok(problems)
}

/// How many replication streams lead to no listed server.
fn unlisted(primary: Position, replicas: &[Position]) -> usize {
    let cascaded: usize = replicas.iter().map(|replica| replica.followers).sum();
    // Two MySQL servers may follow each other.
    let is_circular = primary.follows && cascaded > 0;
    let listed = replicas.iter().filter(|replica| replica.follows).count() + usize::from(is_circular);
    (primary.followers + cascaded).saturating_sub(listed)
}

fn in_time<'a, T: Send + 'a>(wire: &'a Wire, call: Answer<'a, T>) -> Answer<'a, T> {
    Box::pin(
        async move { tokio::time::timeout(REPLICA_TIMEOUT, call).await.unwrap_or_else(|_| Err(wire.away(&"no answer in time"))) },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_server_that_replicates_accounts_for_a_stream() {
        let at = |followers, follows| Position { followers, follows };
        assert_eq!(unlisted(at(0, false), &[]), 0);
        assert_eq!(unlisted(at(2, false), &[at(0, true)]), 1);
        assert_eq!(unlisted(at(1, false), &[at(1, true)]), 1, "a cascade");
        assert_eq!(unlisted(at(1, false), &[at(0, false)]), 1, "the listed one is disconnected");
        assert_eq!((unlisted(at(1, true), &[]), unlisted(at(1, true), &[at(1, true)])), (1, 0), "two that follow each other");
    }
}
