//! Rotation target for PostgreSQL 10+.
//!
//! Passwords are sent as SCRAM verifiers, so they never appear in the server's log or statistics. Each request is a simple query
//! in a single transaction, which works through poolers such as pgbouncer.

mod privileges;
mod removal;
mod replication;
mod roles;
mod second_user;
mod session;

use jiff::Timestamp;
use postgres_protocol::escape::{escape_identifier as name, escape_literal as text};

use crate::dialer::Dialer;
use crate::rotation::login_error::{LoginError, is_accepted, wait_for_authentication, wait_for_session};
use crate::rotation::replicas;
use crate::rotation_target::LONG_NAME_ADVICE;
use crate::{Endpoint, Login, Privileges, RotationTarget, TargetError, TargetFuture};
use roles::RoleState;
use session::Session;

const PORT: u16 = 5432;
/// The database that every server has.
const DEFAULT_DATABASE: &str = "postgres";
/// Where the administrator logs in if the connection's database is at its limit.
const FALLBACK_DATABASES: [&str; 2] = [DEFAULT_DATABASE, "template1"];
/// The server silently truncates longer names.
const NAME_BYTES_MAX: usize = 63;
/// Begins a write transaction, with timeouts so that it does not continue after Holdfast has stopped waiting.
const BEGIN: &str = "BEGIN; SET LOCAL statement_timeout = '8s'; SET LOCAL lock_timeout = '8s';";
/// Restores the administrator's default search path for a role's custom statements.
const DEFAULT_PATH: &str = "SET LOCAL search_path TO DEFAULT;";
/// Delimits the role name in the error from [`login_role_guard`].
const LOGIN_ROLE_MARK: &str = "<login role>";

/// A PostgreSQL server.
pub(crate) struct Postgres {
    dialer: Dialer,
    database: String,
    administrator: Login,
    replicas: Vec<Postgres>,
}

impl Postgres {
    pub(crate) fn new(endpoint: &Endpoint, administrator: Login) -> Result<Postgres, TargetError> {
        let database = if endpoint.database.is_empty() { DEFAULT_DATABASE } else { &endpoint.database };
        let (primary, replicas) = replicas::split(endpoint, &administrator, Postgres::new)?;
        Ok(Postgres {
            dialer: Dialer::new(primary, PORT, &endpoint.tls)?,
            database: database.to_owned(),
            administrator,
            replicas,
        })
    }

    /// Opens an administrator session in one database.
    async fn connect_to(&self, database: &str) -> Result<Session, TargetError> {
        let session = wait_for_session(|| Session::open(&self.dialer, &self.administrator, database)).await;
        session.map_err(|error| error.into_admin_error(&self.administrator.user, &self.dialer))
    }

    /// Opens an administrator session for work on users and their sessions, which all databases share.
    async fn connect(&self) -> Result<Session, TargetError> {
        let session = wait_for_session(|| self.open_in_any_database()).await;
        session.map_err(|error| error.into_admin_error(&self.administrator.user, &self.dialer))
    }

    async fn open_in_any_database(&self) -> Result<Session, LoginError> {
        let limited = match Session::open(&self.dialer, &self.administrator, &self.database).await {
            Err(limited @ LoginError::Limited(_)) => limited,
            result => return result,
        };
        for database in FALLBACK_DATABASES {
            if database != self.database
                && let Ok(session) = Session::open(&self.dialer, &self.administrator, database).await
            {
                return Ok(session);
            }
        }
        Err(limited)
    }

    /// Opens an administrator session for changing users. Fails on a standby.
    async fn connect_primary(&self) -> Result<Session, TargetError> {
        require_primary(self.connect().await?).await
    }

    async fn apply_password(&self, login: &Login, template: Option<&str>) -> Result<(), TargetError> {
        let user = check_name_length(&login.user)?;
        let session = self.connect_primary().await?;
        let state = RoleState::load(&session, user, template).await?;
        if state.can_log_in.is_none() && template.is_none() {
            return Err(TargetError::Refused(format!(
                "there is no user {user} at {}: run `CREATE ROLE {} LOGIN`",
                self.dialer,
                name(user)
            )));
        }
        // Clear a past `VALID UNTIL`, which would also block the new password.
        let mut sql = state.begin_sql() + &state.password_sql(login, state.has_expired.then_some("infinity"));
        if let Some(template) = template.filter(|_| !state.is_parent) {
            second_user::check_settings(&session, user, template, state.can_log_in.is_some()).await?;
            sql += &state.inherit_sql(&session, user, template).await?;
            sql += &second_user::copy_attributes(&session, user, template).await?;
        }
        session.execute(&format!("{sql}COMMIT"), &format!("set the password of {user}"), &[user, template.unwrap_or(user)]).await
    }

    /// Creates the user of a lease, with the permissions of a role or of statements.
    async fn create_leased(&self, login: &Login, privileges: &Privileges, until_unix: u64) -> Result<(), TargetError> {
        let user = check_name_length(&login.user)?;
        // The statements name objects of the connection's database.
        let session = require_primary(self.connect_to(&self.database).await?).await?;
        let statements = privileges.statements(user);
        let role = statements.is_none().then_some(privileges.role.as_str());
        let state = RoleState::load(&session, user, role).await?;
        let grants = match statements {
            Some(statements) => format!("{DEFAULT_PATH}{}", join_statements(&statements)),
            None => state.inherit_sql(&session, user, &privileges.role).await?,
        };
        let sql = state.begin_sql() + &state.password_sql(login, Some(&format_time(until_unix)?)) + &grants;
        let action = format!("create {user} with its privileges");
        let Err(error) = session.execute_raw(&format!("{sql}{}COMMIT", login_role_guard(user))).await else { return Ok(()) };
        Err(match error.as_db_error().and_then(|db_error| db_error.message().split(LOGIN_ROLE_MARK).nth(1)) {
            Some(role) => TargetError::Refused(format!(
                "the lease would be a member of {role}, which can log in. Its holder could change that user's password and keep it after \
                 the lease. Grant the permissions to a NOLOGIN role, and use that role for leases"
            )),
            None => session.execute_error(&action, &[user, role.unwrap_or(user)], &error),
        })
    }
}

async fn require_primary(session: Session) -> Result<Session, TargetError> {
    if privileges::is_standby(&session).await? { Err(TargetError::Refused(privileges::STANDBY.to_owned())) } else { Ok(session) }
}

/// A statement that fails if `user` is a member of another role that can log in, directly or not. A member may change the role's password.
///
/// The failing cast quotes the role's name. It aborts the transaction without needing a procedural language.
fn login_role_guard(user: &str) -> String {
    let user = text(user);
    let mark = text(LOGIN_ROLE_MARK);
    format!(
        "SET LOCAL search_path = pg_catalog; SELECT ({mark} || rolname || {mark})::int FROM pg_roles \
         WHERE rolcanlogin AND rolname <> {user} AND pg_has_role({user}, oid, 'MEMBER');"
    )
}

impl RotationTarget for Postgres {
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>> {
        Box::pin(async move {
            let session = self.connect().await?;
            let mut missing = privileges::rotation_problems(&session, users).await?;
            // The logins below may need its connection.
            drop(session);
            for user in users {
                if Session::opens_without_password(&self.dialer, user, &self.database).await? {
                    missing.push(format!(
                        "{} lets {user} in without a password: replace `trust` by `scram-sha-256` in its pg_hba.conf",
                        self.dialer
                    ));
                }
            }
            Ok(missing)
        })
    }

    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()> {
        Box::pin(self.apply_password(login, template))
    }

    fn missing_privileges(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async move { Ok(privileges::missing_privileges(&self.connect().await?).await?.unwrap_or_default()) })
    }

    fn exists<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move { Ok(Some(RoleState::load(&self.connect().await?, user, None).await?.can_log_in.is_some())) })
    }

    fn requires_password<'a>(&'a self, user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async move { Ok(!Session::opens_without_password(&self.dialer, user, &self.database).await?) })
    }

    fn can_alternate<'a>(&'a self, user: &'a str, other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async move {
            let session = self.connect().await?;
            Ok(Some(RoleState::load(&session, user, Some(other)).await?.can_alternate()))
        })
    }

    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool> {
        Box::pin(async move {
            let session = wait_for_authentication(|| Session::open(&self.dialer, login, &self.database)).await;
            if let Ok(session) = &session {
                session.query("SELECT 1", "run a query").await?;
            }
            is_accepted(session)
        })
    }

    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>> {
        Box::pin(async move {
            let session = self.connect_primary().await?;
            let state = RoleState::load(&session, user, None).await?;
            if state.can_log_in == Some(true) {
                let sql = format!("{}ALTER ROLE {} NOLOGIN; COMMIT", state.begin_sql(), name(user));
                session.execute(&sql, &format!("lock the account {user}"), &[user]).await?;
            }
            let count = format!("SELECT count(*) FROM pg_stat_activity WHERE usename = {}", text(user));
            let rows = session.query(&count, "count sessions").await?;
            Ok(rows.first().and_then(|row| row.get(0)).and_then(|count| count.parse().ok()))
        })
    }

    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(async move { self.connect_primary().await?.end_sessions(user).await })
    }

    fn end_replica_sessions<'a>(&'a self, user: &'a str, current: Option<&'a Login>) -> TargetFuture<'a, ()> {
        Box::pin(replicas::end_sessions(&self.replicas, user, current))
    }

    fn replica_problems(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(replicas::problems(self, &self.replicas))
    }

    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()> {
        Box::pin(self.create_leased(login, privileges, until_unix))
    }

    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()> {
        Box::pin(removal::remove(self, user))
    }
}

fn check_name_length(user: &str) -> Result<&str, TargetError> {
    if user.len() > NAME_BYTES_MAX {
        return Err(TargetError::Refused(format!(
            "{user} is longer than the {NAME_BYTES_MAX} bytes that PostgreSQL keeps of a name. {LONG_NAME_ADVICE}"
        )));
    }
    Ok(user)
}

/// Joins statements, with a line break before each semicolon. Otherwise a trailing comment would swallow what follows, including
/// the COMMIT.
fn join_statements(statements: &[String]) -> String {
    statements.iter().map(|statement| format!("{statement}\n;")).collect()
}

fn format_time(unix: u64) -> Result<String, TargetError> {
    let timestamp = i64::try_from(unix).ok().and_then(|unix| Timestamp::from_second(unix).ok());
    timestamp
        .map(|timestamp| timestamp.to_string())
        .ok_or_else(|| TargetError::Refused(format!("the Unix time {unix} is out of range")))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_comment_ends_with_its_statement() {
        assert_eq!(super::join_statements(&["GRANT a TO u -- all".to_owned()]) + "COMMIT", "GRANT a TO u -- all\n;COMMIT");
    }
}
