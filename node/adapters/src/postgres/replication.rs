//! A PostgreSQL server among its physical replicas. A logical subscriber has users of its own, and so is none.

use super::Postgres;
use super::roles::Standing;
use crate::Answer;
use crate::dialer::Wire;
use crate::replicas::{Member, Position};

/// Uses only columns that need no privilege. Logical streams have a database, and backup tools accept no clients.
const POSITION: &str = "SELECT (SELECT count(*) FROM pg_stat_replication r JOIN pg_stat_activity a USING (pid) WHERE a.datid IS NULL \
    AND r.application_name !~ '^(pg_basebackup|pg_receivewal|barman_)'), EXISTS (SELECT FROM pg_stat_wal_receiver)";

impl Member for Postgres {
    fn wire(&self) -> &Wire {
        &self.wire
    }

    fn position(&self) -> Answer<'_, Position> {
        Box::pin(async move {
            let rows = self.enter(&self.database).await?.rows(POSITION, "list its replicas").await?;
            let column = |index: usize| rows.first().and_then(|row| row.get(index));
            Ok(Position {
                followers: column(0).and_then(|count| count.parse().ok()).unwrap_or(0),
                follows: column(1) == Some("t"),
            })
        })
    }

    fn admits<'a>(&'a self, user: &'a str) -> Answer<'a, bool> {
        Box::pin(async move { Ok(Standing::of(&self.enter(&self.database).await?, user, None).await?.can_log_in == Some(true)) })
    }

    fn end_local_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.enter(&self.database).await?.end_sessions(user).await })
    }
}
