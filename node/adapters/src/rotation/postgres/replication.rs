//! Physical replication status of a PostgreSQL server. Logical subscribers have their own users, so they are not treated as
//! replicas.

use super::Postgres;
use super::roles::RoleState;
use crate::TargetFuture;
use crate::dialer::Dialer;
use crate::rotation::replicas::{ReplicaSetMember, Replication};

/// Uses only columns that need no privilege. Logical streams have a database, and backup tools accept no clients.
const STATUS_QUERY: &str = "SELECT (SELECT count(*) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid) WHERE a.datid IS NULL \
    AND r.application_name !~ '^(pg_basebackup|pg_receivewal|barman_)'), EXISTS (SELECT FROM pg_stat_wal_receiver)";

impl ReplicaSetMember for Postgres {
    fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    fn replication(&self) -> TargetFuture<'_, Replication> {
        Box::pin(async move {
            let rows = self.connect().await?.query(STATUS_QUERY, "list its replicas").await?;
            let column = |index: usize| rows.first().and_then(|row| row.get(index));
            Ok(Replication {
                followers: column(0).and_then(|count| count.parse().ok()).unwrap_or(0),
                has_source: column(1) == Some("t"),
            })
        })
    }

    fn can_log_in<'a>(&'a self, user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async move { Ok(RoleState::load(&self.connect().await?, user, None).await?.can_log_in == Some(true)) })
    }

    fn end_local_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.connect().await?.end_sessions(user).await })
    }
}
