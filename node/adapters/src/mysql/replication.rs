//! A server of MySQL or MariaDB among its replicas.

use super::Mysql;
use super::session::Session;
use crate::dialer::Wire;
use crate::replicas::{Member, Position};
use crate::{Answer, Fault};

/// The threads that send the binary log, and whether one receives it. Without `PROCESS` they are not listed.
const POSITION: &str = "SELECT (SELECT COUNT(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'), \
    EXISTS (SELECT 1 FROM information_schema.processlist WHERE user = 'system user' \
    AND (command = 'Slave_IO' OR command = 'Connect' AND (state LIKE '%source%' OR state LIKE '%master%')))";

impl Session {
    pub(super) async fn position(&mut self) -> Result<Position, Fault> {
        let rows = self.rows(POSITION, "list its replicas").await?;
        let number = |index: usize| rows.first().and_then(|row| row.get(index)?.parse::<usize>().ok()).unwrap_or(0);
        Ok(Position { followers: number(0), follows: number(1) == 1 })
    }
}

impl Member for Mysql {
    fn wire(&self) -> &Wire {
        &self.wire
    }

    fn position(&self) -> Answer<'_, Position> {
        Box::pin(async move { self.enter().await?.position().await })
    }

    fn admits<'a>(&'a self, user: &'a str) -> Answer<'a, bool> {
        Box::pin(async move {
            let mut session = self.enter().await?;
            let accounts = session.accounts(user).await?.ok_or_else(|| session.may_not_look())?;
            Ok(accounts.iter().any(|account| !account.is_locked))
        })
    }

    fn end_local_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.enter().await?.end_sessions(user).await })
    }
}
