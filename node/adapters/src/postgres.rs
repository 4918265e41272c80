//! PostgreSQL, from version 10 on.
//!
//! Passwords go to the server as SCRAM verifiers, so that neither its log nor its statistics ever show one. Everything is asked by simple queries
//! in one transaction each, which a pooler such as pgbouncer lets pass.

mod privileges;
mod removal;
mod replication;
mod roles;
mod second_user;
mod session;

use jiff::Timestamp;
use postgres_protocol::escape::{escape_identifier as name, escape_literal as text};

use crate::dialer::Wire;
use crate::login_error::works;
use crate::target::SHORTER_NAME;
use crate::{Answer, Fault, Login, Outside, Place, Rights, replicas};
use roles::Standing;
use session::Session;

const PORT: u16 = 5432;
/// The database that every server has.
const USUAL_DATABASE: &str = "postgres";
/// Longer names are cut by the server without a word.
const NAME_BYTES_MAX: usize = 63;
/// Begins each transaction that changes something. Nothing of it may happen after Holdfast has stopped waiting.
const BEGIN: &str = "BEGIN; SET LOCAL statement_timeout = '8s'; SET LOCAL lock_timeout = '8s';";
/// Has the server find the tables in the statements of a role where the administrator's own sessions find them.
const USUAL_PATH: &str = "SET LOCAL search_path TO DEFAULT;";
/// Surrounds the name of a role in the error of [`no_login_role`].
const LOGIN_ROLE_MARK: &str = "<login role>";

/// A PostgreSQL server.
pub(crate) struct Postgres {
    wire: Wire,
    database: String,
    administrator: Login,
    replicas: Vec<Postgres>,
}

impl Postgres {
    pub(crate) fn new(place: &Place, administrator: Login) -> Result<Postgres, Fault> {
        let database = if place.database.is_empty() { USUAL_DATABASE } else { &place.database };
        let (primary, replicas) = replicas::split(place, &administrator, Postgres::new)?;
        Ok(Postgres { wire: Wire::new(primary, PORT, &place.tls)?, database: database.to_owned(), administrator, replicas })
    }

    /// A session of the administrator.
    async fn enter(&self, database: &str) -> Result<Session, Fault> {
        let session = Session::open(&self.wire, &self.administrator, database).await;
        session.map_err(|no_entry| no_entry.of_administrator(&self.administrator.user, &self.wire))
    }

    /// A session for changing users, which only the primary may get.
    async fn enter_primary(&self) -> Result<Session, Fault> {
        let session = self.enter(&self.database).await?;
        if privileges::is_standby(&session).await? { Err(Fault::Refused(privileges::STANDBY.to_owned())) } else { Ok(session) }
    }

    async fn put(&self, login: &Login, like: Option<&str>) -> Result<(), Fault> {
        let user = short(&login.user)?;
        let session = self.enter_primary().await?;
        let standing = Standing::of(&session, user, like).await?;
        if standing.can_log_in.is_none() && like.is_none() {
            return Err(Fault::Refused(format!(
                "there is no user {user} at {}: run `CREATE ROLE {} LOGIN`",
                self.wire,
                name(user)
            )));
        }
        // A user whose password ended on a date set by hand would not get in with the new one either.
        let mut change = standing.begin() + &standing.password(login, standing.has_expired.then_some("infinity"));
        if let Some(like) = like.filter(|_| !standing.leads) {
            second_user::check_settings(&session, user, like, standing.can_log_in.is_some()).await?;
            change += &standing.following(&session, user, like).await?;
            change += &second_user::copy_attributes(&session, user, like).await?;
        }
        session.change(&format!("{change}COMMIT"), &format!("set the password of {user}"), &[user, like.unwrap_or(user)]).await
    }

    /// Creates the user of a lease, with the permissions of a role or of statements.
    async fn create_leased(&self, login: &Login, rights: &Rights, until_unix: u64) -> Result<(), Fault> {
        let user = short(&login.user)?;
        let session = self.enter_primary().await?;
        let statements = rights.statements(user);
        let role = statements.is_none().then_some(rights.role.as_str());
        let standing = Standing::of(&session, user, role).await?;
        let grants = match statements {
            Some(statements) => format!("{USUAL_PATH}{}", ended(&statements)),
            None => standing.following(&session, user, &rights.role).await?,
        };
        let change = standing.begin() + &standing.password(login, Some(&moment(until_unix)?)) + &grants;
        let doing = format!("create {user} with its privileges");
        session.change(&format!("{change}{}COMMIT", no_login_role(user)), &doing, &[user, role.unwrap_or(user)]).await.map_err(|fault| {
            match fault.to_string().split(LOGIN_ROLE_MARK).nth(1) {
                Some(role) => Fault::Refused(format!(
                    "the lease would be a member of {role}, which can log in. Its holder could change that user's password and keep it after \
                     the lease. Grant the permissions to a NOLOGIN role, and use that role for leases"
                )),
                None => fault,
            }
        })
    }
}

/// A statement that fails if `user` is a member of another role that can log in, directly or not. A member may change the role's password.
///
/// The failing cast quotes the role's name. It aborts the transaction without needing a procedural language.
fn no_login_role(user: &str) -> String {
    let (user, mark) = (text(user), text(LOGIN_ROLE_MARK));
    format!(
        "SET LOCAL search_path = pg_catalog; SELECT ({mark} || rolname || {mark})::int FROM pg_roles \
         WHERE rolcanlogin AND rolname <> {user} AND pg_has_role({user}, oid, 'MEMBER');"
    )
}

impl Outside for Postgres {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> Answer<'a, Vec<String>> {
        Box::pin(async move {
            let session = self.enter(&self.database).await?;
            let mut missing = privileges::missing(&session, users).await?;
            for user in users {
                if Session::opens_without_password(&self.wire, user, &self.database).await? {
                    missing.push(format!(
                        "{} lets {user} in without a password: replace `trust` by `scram-sha-256` in its pg_hba.conf",
                        self.wire
                    ));
                }
            }
            Ok(missing)
        })
    }

    fn set<'a>(&'a self, login: &'a Login, like: Option<&'a str>) -> Answer<'a, ()> {
        Box::pin(self.put(login, like))
    }

    fn missing_privileges(&self) -> Answer<'_, Vec<String>> {
        Box::pin(async move { Ok(privileges::missing_privileges(&self.enter(&self.database).await?).await?.unwrap_or_default()) })
    }

    fn exists<'a>(&'a self, user: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(
            async move { Ok(Some(Standing::of(&self.enter(&self.database).await?, user, None).await?.can_log_in.is_some())) },
        )
    }

    fn asks_password<'a>(&'a self, user: &'a str) -> Answer<'a, bool> {
        Box::pin(async move { Ok(!Session::opens_without_password(&self.wire, user, &self.database).await?) })
    }

    fn takes_turns<'a>(&'a self, user: &'a str, other: &'a str) -> Answer<'a, Option<bool>> {
        Box::pin(async move {
            let session = self.enter(&self.database).await?;
            Ok(Some(Standing::of(&session, user, Some(other)).await?.takes_turns()))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> Answer<'a, bool> {
        Box::pin(async move {
            let session = Session::open(&self.wire, login, &self.database).await;
            if let Ok(session) = &session {
                session.rows("SELECT 1", "run a query").await?;
            }
            works(session)
        })
    }

    fn shut_out<'a>(&'a self, user: &'a str) -> Answer<'a, Option<u32>> {
        Box::pin(async move {
            let session = self.enter_primary().await?;
            let standing = Standing::of(&session, user, None).await?;
            if standing.can_log_in == Some(true) {
                let change = format!("{}ALTER ROLE {} NOLOGIN; COMMIT", standing.begin(), name(user));
                session.change(&change, &format!("lock the account {user}"), &[user]).await?;
            }
            let count = format!("SELECT count(*) FROM pg_stat_activity WHERE usename = {}", text(user));
            let rows = session.rows(&count, "count sessions").await?;
            Ok(rows.first().and_then(|row| row.get(0)).and_then(|count| count.parse().ok()))
        })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(async move { self.enter_primary().await?.end_sessions(user).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> Answer<'a, ()> {
        Box::pin(replicas::end_sessions(&self.replicas, user, current))
    }

    fn replica_problems(&self) -> Answer<'_, Vec<String>> {
        Box::pin(replicas::problems(self, &self.replicas))
    }

    fn create<'a>(&'a self, login: &'a Login, rights: &'a Rights, until_unix: u64) -> Answer<'a, ()> {
        Box::pin(self.create_leased(login, rights, until_unix))
    }

    fn remove<'a>(&'a self, user: &'a str) -> Answer<'a, ()> {
        Box::pin(removal::remove(self, user))
    }
}

fn short(user: &str) -> Result<&str, Fault> {
    if user.len() > NAME_BYTES_MAX {
        return Err(Fault::Refused(format!(
            "{user} is longer than the {NAME_BYTES_MAX} bytes that PostgreSQL keeps of a name. {SHORTER_NAME}"
        )));
    }
    Ok(user)
}

/// The statements as one text. Each semicolon stands on a line of its own: otherwise a comment at the end of a statement would swallow what
/// follows, the COMMIT included.
fn ended(statements: &[String]) -> String {
    statements.iter().map(|statement| format!("{statement}\n;")).collect()
}

fn moment(unix: u64) -> Result<String, Fault> {
    let moment = i64::try_from(unix).ok().and_then(|unix| Timestamp::from_second(unix).ok());
    moment.map(|moment| moment.to_string()).ok_or_else(|| Fault::Refused(format!("the Unix time {unix} is out of range")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_comment_ends_with_its_statement() {
        assert_eq!(super::ended(&["GRANT a TO u -- all".to_owned()]) + "COMMIT", "GRANT a TO u -- all\n;COMMIT");
    }
}
