//! Checks the administrator's privileges, and lists and kills user sessions.

use mysql_async::Error;

use super::grants::Grants;
use super::quoting::literal;
use super::session::{NOT_ALLOWED, Session};
use crate::TargetError;

/// `ER_NO_SUCH_THREAD`.
const UNKNOWN_SESSION: u16 = 1094;
/// Where `EXECUTE` may be granted for Amazon RDS's replacement of `KILL`.
const RDS_KILL_SCOPES: [&str; 3] = ["*.*", "`mysql`.*", "PROCEDURE `mysql`.`rds_kill`"];
const IS_READ_ONLY: &str = "SELECT CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF') OR @@global.innodb_read_only";

impl Session {
    /// The administrator's privileges, including those of its active roles. `SHOW GRANTS FOR` would only name the roles.
    pub(super) async fn own_grants(&mut self) -> Result<Grants, TargetError> {
        let lines = self.query("SHOW GRANTS", "show the privileges of the administrator").await?;
        Ok(Grants::parse(lines.iter().flatten().map(String::as_str)))
    }

    /// Why users must not be changed on this server, if it is a replica. The administrator's privileges would override `read_only`.
    pub(super) async fn replica_problem(&mut self) -> Result<Option<String>, TargetError> {
        let rows = self.query(IS_READ_ONLY, "show whether it is a replica").await?;
        let position = self.replication().await?;
        // Two servers that replicate from each other are both primaries.
        let is_replica = rows.iter().flatten().any(|value| value == "1") || (position.has_source && position.followers == 0);
        let server = &self.server;
        Ok(is_replica.then(|| {
            format!(
                "{server} is a replica or read-only, so a change would not reach the primary. Point the connection at the primary"
            )
        }))
    }

    /// The ids of a user's sessions. `None`: the administrator may not see them.
    pub(super) async fn sessions(&mut self, user: &str) -> Result<Option<Vec<String>>, TargetError> {
        if !self.sees_all_sessions().await? {
            return Ok(None);
        }
        let query =
            format!("SELECT id FROM information_schema.processlist WHERE user = {} AND id <> CONNECTION_ID()", literal(user));
        Ok(Some(self.query(&query, "show its sessions").await?.into_iter().flatten().collect()))
    }

    pub(super) async fn end_sessions(&mut self, user: &str) -> Result<(), TargetError> {
        let Some(sessions) = self.sessions(user).await? else {
            return Err(TargetError::Refused(format!(
                "{} may not see the sessions of {user}: {}",
                self.current_user(),
                self.kill_advice()
            )));
        };
        for session in sessions {
            // Amazon RDS does not allow KILL, and has a procedure instead.
            for statement in [format!("KILL {session}"), format!("CALL mysql.rds_kill({session})")] {
                match self.query_raw(&statement).await {
                    Ok(_) => break,
                    Err(Error::Server(error)) if error.code == UNKNOWN_SESSION => break,
                    Err(Error::Server(refused)) if statement.starts_with("KILL") && NOT_ALLOWED.contains(&refused.code) => {}
                    Err(Error::Server(_)) => {
                        return Err(TargetError::Refused(format!(
                            "{} may not end the sessions of {user}: {}",
                            self.current_user(),
                            self.kill_advice()
                        )));
                    }
                    Err(error) => return Err(self.classify_error("end sessions", &error).await),
                }
            }
        }
        Ok(())
    }

    /// What the administrator lacks for managing other users, each with the command that grants it.
    pub(super) async fn missing_privileges(&mut self) -> Result<Vec<String>, TargetError> {
        let grants = self.own_grants().await?;
        let admin = self.current_user();
        let mut missing = Vec::new();
        if !grants.has("CREATE USER") {
            missing.push(format!("{admin} may not change users: run `GRANT CREATE USER ON *.* TO {admin}`"));
        }
        if self.accounts("").await?.is_none() {
            missing.push(self.list_denied().to_string());
        }
        let rds_kill = "SELECT 1 FROM information_schema.routines WHERE routine_schema = 'mysql' AND routine_name = 'rds_kill'";
        let may_kill = ["CONNECTION ADMIN", "CONNECTION_ADMIN", "SUPER"].iter().any(|privilege| grants.has(privilege))
            || (RDS_KILL_SCOPES.iter().any(|scope| grants.has_on("EXECUTE", scope))
                && !self.query(rds_kill, "show its routines").await?.is_empty());
        if !self.sees_all_sessions().await? || !may_kill {
            missing.push(format!("{admin} may not end sessions, which an emergency rotation needs: {}", self.kill_advice()));
        }
        Ok(missing)
    }

    /// Whether the administrator has `PROCESS`, without which the session list is silently incomplete. Tested with a statement
    /// that needs it, because MariaDB lists a privilege from a nested role before it takes effect.
    async fn sees_all_sessions(&mut self) -> Result<bool, TargetError> {
        match self.query_raw("SHOW ENGINE INNODB STATUS").await {
            Ok(_) => Ok(true),
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => Ok(false),
            Err(Error::Server(_)) => Ok(self.own_grants().await?.has("PROCESS")),
            Err(error) => Err(self.classify_error("show its sessions", &error).await),
        }
    }

    fn kill_advice(&self) -> String {
        let kill = if self.is_mariadb { "CONNECTION ADMIN" } else { "CONNECTION_ADMIN" };
        let admin = self.current_user();
        format!(
            "run `GRANT PROCESS, {kill} ON *.* TO {admin}`, or on Amazon RDS `GRANT PROCESS ON *.* TO {admin}; GRANT EXECUTE ON PROCEDURE \
             mysql.rds_kill TO {admin}`"
        )
    }
}
