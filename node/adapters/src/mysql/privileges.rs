//! What the administrator may do on a server, and the sessions that it sees and ends there.

use mysql_async::Error;

use super::grants::Grants;
use super::quoting::text;
use super::session::{NOT_ALLOWED, Session};
use crate::Fault;

/// `ER_NO_SUCH_THREAD`.
const UNKNOWN_SESSION: u16 = 1094;
/// Where `EXECUTE` may be granted for Amazon RDS's replacement of `KILL`.
const RDS_KILL_SCOPES: [&str; 3] = ["*.*", "`mysql`.*", "PROCEDURE `mysql`.`rds_kill`"];
const IS_READ_ONLY: &str = "SELECT CAST(@@global.read_only AS CHAR) NOT IN ('0', 'OFF') OR @@global.innodb_read_only";

impl Session {
    /// The administrator's privileges, including those of its active roles. `SHOW GRANTS FOR` would only name the roles.
    pub(super) async fn own_grants(&mut self) -> Result<Grants, Fault> {
        let lines = self.rows("SHOW GRANTS", "show the privileges of the administrator").await?;
        Ok(Grants::read(lines.iter().flatten().map(String::as_str)))
    }

    /// Why users must not be changed on this server, if it is a replica. The administrator's privileges would override `read_only`.
    pub(super) async fn replica_problem(&mut self) -> Result<Option<String>, Fault> {
        let answers = self.rows(IS_READ_ONLY, "show whether it is a replica").await?;
        let position = self.position().await?;
        // Two servers that follow each other are both primaries.
        let is_replica = answers.iter().flatten().any(|answer| answer == "1") || (position.follows && position.followers == 0);
        let server = &self.server;
        Ok(is_replica.then(|| {
            format!(
                "{server} is a replica or read-only, so a change would not reach the primary. Point the connection at the primary"
            )
        }))
    }

    /// The ids of a user's sessions. `None`: the administrator may not see them.
    pub(super) async fn sessions(&mut self, user: &str) -> Result<Option<Vec<String>>, Fault> {
        if !self.sees_all_sessions().await? {
            return Ok(None);
        }
        let question =
            format!("SELECT id FROM information_schema.processlist WHERE user = {} AND id <> CONNECTION_ID()", text(user));
        Ok(Some(self.rows(&question, "show its sessions").await?.into_iter().flatten().collect()))
    }

    pub(super) async fn end_sessions(&mut self, user: &str) -> Result<(), Fault> {
        let Some(sessions) = self.sessions(user).await? else {
            return Err(Fault::Refused(format!("{} may not see the sessions of {user}: {}", self.own(), self.kill_advice())));
        };
        for session in sessions {
            // Amazon RDS does not allow KILL, and has a procedure instead.
            for way in [format!("KILL {session}"), format!("CALL mysql.rds_kill({session})")] {
                match self.ask(&way).await {
                    Ok(_) => break,
                    Err(Error::Server(gone)) if gone.code == UNKNOWN_SESSION => break,
                    Err(Error::Server(refused)) if way.starts_with("KILL") && NOT_ALLOWED.contains(&refused.code) => {}
                    Err(Error::Server(_)) => {
                        return Err(Fault::Refused(format!(
                            "{} may not end the sessions of {user}: {}",
                            self.own(),
                            self.kill_advice()
                        )));
                    }
                    Err(error) => return Err(self.fault("end sessions", &error).await),
                }
            }
        }
        Ok(())
    }

    /// What the administrator lacks for managing other users, each with the command that grants it.
    pub(super) async fn missing_privileges(&mut self) -> Result<Vec<String>, Fault> {
        let (grants, own) = (self.own_grants().await?, self.own());
        let mut missing = Vec::new();
        if !grants.has("CREATE USER") {
            missing.push(format!("{own} may not change users: run `GRANT CREATE USER ON *.* TO {own}`"));
        }
        if self.accounts("").await?.is_none() {
            missing.push(self.may_not_look().to_string());
        }
        let rds_kill = "SELECT 1 FROM information_schema.routines WHERE routine_schema = 'mysql' AND routine_name = 'rds_kill'";
        let may_kill = ["CONNECTION ADMIN", "CONNECTION_ADMIN", "SUPER"].iter().any(|privilege| grants.has(privilege))
            || (RDS_KILL_SCOPES.iter().any(|scope| grants.has_on("EXECUTE", scope))
                && !self.rows(rds_kill, "show its routines").await?.is_empty());
        if !self.sees_all_sessions().await? || !may_kill {
            missing.push(format!("{own} may not end sessions, which an emergency rotation needs: {}", self.kill_advice()));
        }
        Ok(missing)
    }

    /// Without `PROCESS` the list of sessions is silently incomplete. The privilege is tried, because MariaDB shows one from a nested role
    /// before it takes effect.
    async fn sees_all_sessions(&mut self) -> Result<bool, Fault> {
        match self.ask("SHOW ENGINE INNODB STATUS").await {
            Ok(_) => Ok(true),
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => Ok(false),
            Err(Error::Server(_)) => Ok(self.own_grants().await?.has("PROCESS")),
            Err(error) => Err(self.fault("show its sessions", &error).await),
        }
    }

    fn kill_advice(&self) -> String {
        let (kill, own) = (if self.is_mariadb { "CONNECTION ADMIN" } else { "CONNECTION_ADMIN" }, self.own());
        format!(
            "run `GRANT PROCESS, {kill} ON *.* TO {own}`, or on Amazon RDS `GRANT PROCESS ON *.* TO {own}; GRANT EXECUTE ON PROCEDURE \
             mysql.rds_kill TO {own}`"
        )
    }
}
