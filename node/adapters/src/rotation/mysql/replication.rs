//! Replication status of a MySQL or MariaDB server.

use super::Mysql;
use super::session::Session;
use crate::dialer::Dialer;
use crate::rotation::replicas::{ReplicaSetMember, Replication};
use crate::{TargetError, TargetFuture};

/// The threads that send the binary log, and whether one receives it. Without `PROCESS` they are not listed.
const STATUS_QUERY: &str = "SELECT (SELECT COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'), \
    EXISTS (SELECT 1 FROM information_schema.processlist WHERE user = 'system user' \
    AND (command = 'Slave_IO' OR command = 'Connect' AND (state LIKE '%source%' OR state LIKE '%master%')))";

impl Session {
    pub(super) async fn replication(&mut self) -> Result<Replication, TargetError> {
        let rows = self.query(STATUS_QUERY, "list its replicas").await?;
        let number = |index: usize| rows.first().and_then(|row| row.get(index)?.parse::<usize>().ok()).unwrap_or(0);
        Ok(Replication { followers: number(0), has_source: number(1) == 1 })
    }
}

impl ReplicaSetMember for Mysql {
    fn dialer(&self) -> &Dialer {
        &self.dialer
    }

    fn replication(&self) -> TargetFuture<'_, Replication> {
        Box::pin(async move { self.connect().await?.replication().await })
    }

    fn can_log_in<'a>(&'a self, user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            let mut session = self.connect().await?;
            let accounts = session.accounts(user).await?.ok_or_else(|| session.list_denied())?;
            Ok(accounts.iter().any(|account| !account.is_locked))
        })
    }

    fn end_local_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.connect().await?.end_sessions(user).await })
    }
}
