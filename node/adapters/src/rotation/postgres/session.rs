//! One session on a PostgreSQL server, and what its errors mean.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, SimpleQueryRow};

use super::{name, text};
use crate::dialer::Dialer;
use crate::rotation::login_error::{LoginError, is_accepted, wait_for_authentication};
use crate::{Login, TargetError};

/// The `SSLRequest` message: its length and the code 80877103.
const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// Prepended to all SQL, so that only built-in functions and operators resolve. Otherwise the administrator could run code that
/// other users have defined.
const SAFE_SEARCH_PATH: &str = "SET LOCAL search_path = pg_catalog;";
/// Maximum lifetime of a connection, which exceeds that of any call.
const SESSION_MAX: Duration = TargetError::TIMEOUT.saturating_add(Duration::from_secs(2));
/// The first version that takes SCRAM verifiers: an older one would store them as passwords.
const VERSION_MIN: u32 = 10;
/// From this version on, an administrator needs the admin option on each role that it changes.
const ADMIN_OPTION_VERSION: u32 = 16;
/// The server's routines that enforce the connection limits of a role, a database and the reserved connections. All run after
/// authentication and after the check for `NOLOGIN`. Unlike messages, their names are not translated.
const LIMIT_ROUTINES: [&str; 3] = ["InitializeSessionUserId", "CheckMyDatabase", "InitPostgres"];

/// A database connection, closed on drop.
pub(super) struct Session {
    client: Client,
    server: String,
    user: String,
    version: u32,
}

impl Session {
    pub(super) async fn open(dialer: &Dialer, login: &Login, database: &str) -> Result<Session, LoginError> {
        let mut config = Config::new();
        config.user(&login.user).password(login.password.expose()).dbname(database).application_name("holdfast");
        Session::connect(dialer, &config).await?.map_err(|error| login_error(dialer, &login.user, database, &error))
    }

    /// Whether `user` needs no password at all from here.
    pub(super) async fn opens_without_password(dialer: &Dialer, user: &str, database: &str) -> Result<bool, TargetError> {
        let mut config = Config::new();
        config.user(user).dbname(database).application_name("holdfast");
        is_accepted(wait_for_authentication(|| Session::open_without_password(dialer, &config)).await)
    }

    async fn open_without_password(dialer: &Dialer, config: &Config) -> Result<Session, LoginError> {
        // The server logs nothing when a client disconnects at the password prompt, as its own tools do.
        let result = Session::connect(dialer, config).await?;
        result.map_err(|error| error.as_db_error().and_then(limit_error).unwrap_or_else(|| LoginError::Denied(error.to_string())))
    }

    async fn connect(dialer: &Dialer, config: &Config) -> Result<Result<Session, tokio_postgres::Error>, TargetError> {
        let mut stream = dialer.dial().await?;
        if dialer.ca_certs().is_some() {
            stream.write_all(&TLS_REQUEST).await.map_err(|error| dialer.unavailable(&error))?;
            if stream.read_u8().await.map_err(|error| dialer.unavailable(&error))? != b'S' {
                return Err(dialer.tls_unsupported());
            }
        }
        let (client, connection) = match config.connect_raw(dialer.wrap_tls(stream).await?, NoTls).await {
            Ok(connected) => connected,
            Err(error) => return Ok(Err(error)),
        };
        let version = connection.parameter("server_version").and_then(|version| version.split(['.', ' ', 'b', 'r', 'd']).next());
        let version = version.and_then(|major| major.parse().ok()).unwrap_or(VERSION_MIN);
        if version < VERSION_MIN {
            return Err(TargetError::Refused(format!("{dialer} is PostgreSQL {version}: Holdfast needs {VERSION_MIN} or newer")));
        }
        // Drives the connection until the client is dropped. If it fails earlier, queries report the error.
        tokio::spawn(tokio::time::timeout(SESSION_MAX, connection));
        let user = config.get_user().unwrap_or_default().to_owned();
        Ok(Ok(Session { client, server: dialer.to_string(), user, version }))
    }

    /// Runs `sql` and returns its rows. `action` completes "refused to …" in errors.
    pub(super) async fn query(&self, sql: &str, action: &str) -> Result<Vec<SimpleQueryRow>, TargetError> {
        self.run(sql, action, "").await
    }

    /// Executes `sql`, for which the administrator needs privileges over `users`.
    pub(super) async fn execute(&self, sql: &str, action: &str, users: &[&str]) -> Result<(), TargetError> {
        self.execute_raw(sql).await.map_err(|error| self.execute_error(action, users, &error))
    }

    /// Executes `sql`, and returns the driver's own error.
    pub(super) async fn execute_raw(&self, sql: &str) -> Result<(), tokio_postgres::Error> {
        self.client.simple_query(&format!("{SAFE_SEARCH_PATH}{sql}")).await.map(drop)
    }

    /// Classifies the error of a statement for which the administrator needs privileges over `users`.
    pub(super) fn execute_error(&self, action: &str, users: &[&str], error: &tokio_postgres::Error) -> TargetError {
        let mut fixes = vec![self.createrole_sql()];
        if self.needs_admin_option() {
            fixes.extend(users.iter().filter(|user| **user != self.user).map(|user| self.admin_option_sql(user)));
            fixes.dedup();
        }
        self.classify_error(action, &fixes.join("; "), error)
    }

    /// Ends the sessions of `user`, but never this one.
    pub(super) async fn end_sessions(&self, user: &str) -> Result<(), TargetError> {
        let sql = format!(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = {} AND pid <> pg_backend_pid()",
            text(user)
        );
        self.run(&sql, &format!("end the sessions of {user}"), &self.signal_backend_sql()).await.map(drop)
    }

    /// Whether the administrator needs the admin option on each role that it changes.
    pub(super) fn needs_admin_option(&self) -> bool {
        self.version >= ADMIN_OPTION_VERSION
    }

    pub(super) fn user(&self) -> &str {
        &self.user
    }

    /// The command that lets the administrator create and alter users.
    pub(super) fn createrole_sql(&self) -> String {
        format!("ALTER ROLE {} CREATEROLE", name(&self.user))
    }

    /// The command that lets the administrator alter `user` and grant membership in it.
    pub(super) fn admin_option_sql(&self, user: &str) -> String {
        format!("GRANT {} TO {} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE", name(user), name(&self.user))
    }

    /// Why the administrator cannot manage `user`, which has `REPLICATION`, and what to do.
    pub(super) fn replication_problem(&self, user: &str) -> String {
        let admin = &self.user;
        let needed = if self.needs_admin_option() { "REPLICATION" } else { "SUPERUSER" };
        format!(
            "{user} has the attribute REPLICATION, which only an administrator with {needed} can manage: run `ALTER ROLE {} {needed}`, or use \
             another connection than that of {admin}",
            name(admin)
        )
    }

    /// The command that lets the administrator end sessions.
    pub(super) fn signal_backend_sql(&self) -> String {
        format!("GRANT pg_signal_backend TO {}", name(&self.user))
    }

    /// Runs `sql`. `fix` is the command to suggest if a privilege is missing.
    async fn run(&self, sql: &str, action: &str, fix: &str) -> Result<Vec<SimpleQueryRow>, TargetError> {
        let query = format!("{SAFE_SEARCH_PATH}{sql}");
        let messages = self.client.simple_query(&query).await.map_err(|error| self.classify_error(action, fix, &error))?;
        let rows = messages.into_iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        });
        Ok(rows.collect())
    }

    fn classify_error(&self, action: &str, fix: &str, error: &tokio_postgres::Error) -> TargetError {
        let server = &self.server;
        let Some(db_error) = error.as_db_error() else {
            return TargetError::Unavailable(format!(
                "the connection to {server} was lost while trying to {action} ({error}): the change may have been applied"
            ));
        };
        if is_transient(db_error) {
            return TargetError::Unavailable(format!(
                "{server} could not {action} now ({}): it will be retried",
                db_error.message()
            ));
        }
        let detail = db_error.detail().map(|detail| format!("; {detail}")).unwrap_or_default();
        let is_denied = db_error.code() == &SqlState::INSUFFICIENT_PRIVILEGE && !fix.is_empty();
        // `fix` would not help with a superuser or a replication role.
        let is_special = ["superuser", "replication"]
            .iter()
            .any(|word| format!("{}{detail}", db_error.message()).to_lowercase().contains(word));
        let help = match is_denied {
            true if is_special => ". Use a connection whose administrator is a superuser".to_owned(),
            true => format!(": run `{fix}` as its owner"),
            false => String::new(),
        };
        TargetError::Refused(format!("{server} refused to {action} ({}{detail}){help}", db_error.message()))
    }
}

fn login_error(dialer: &Dialer, user: &str, database: &str, error: &tokio_postgres::Error) -> LoginError {
    let Some(db_error) = error.as_db_error() else { return dialer.unavailable(error).into() };
    if let Some(limit) = limit_error(db_error) {
        return limit;
    }
    let refused = |help: String| {
        LoginError::Other(TargetError::Refused(format!("{dialer} refused {user} ({}): {help}", db_error.message())))
    };
    let code = db_error.code();
    // A `NOLOGIN` role gets the same error code as a disallowed address, so check the routine. pgbouncer has its own messages.
    let is_locked = db_error.routine() == Some("InitializeSessionUserId");
    let is_wrong = db_error.message().contains("authentication failed") || db_error.message() == "no such user";
    if code == &SqlState::INVALID_PASSWORD || is_locked || is_wrong {
        LoginError::Denied(db_error.message().to_owned())
    } else if is_transient(db_error) {
        dialer.unavailable(&db_error.message()).into()
    } else if code == &SqlState::INVALID_AUTHORIZATION_SPECIFICATION {
        refused("add a line for this user and this node to its pg_hba.conf".to_owned())
    } else if code == &SqlState::INSUFFICIENT_PRIVILEGE {
        refused(format!("run `GRANT CONNECT ON DATABASE {} TO {}`", name(database), name(user)))
    } else if code == &SqlState::INVALID_CATALOG_NAME {
        refused("name a database that exists in this connection".to_owned())
    } else {
        refused("check the server's log".to_owned())
    }
}

/// Classifies a login that a connection limit prevented.
fn limit_error(db_error: &DbError) -> Option<LoginError> {
    let message = db_error.message();
    if db_error.code() != &SqlState::TOO_MANY_CONNECTIONS {
        // pgbouncer's `max_client_conn`.
        return message.starts_with("no more connections allowed").then(|| LoginError::Full(message.to_owned()));
    }
    let is_authenticated = db_error.routine().is_some_and(|routine| LIMIT_ROUTINES.contains(&routine));
    Some(if is_authenticated { LoginError::Limited(message.to_owned()) } else { LoginError::Full(message.to_owned()) })
}

/// Whether a retry may succeed: connection errors (08), conflicts (40), insufficient resources (53), operator intervention (57),
/// lock timeouts (55P03), and delayed changes (a division by zero).
fn is_transient(db_error: &DbError) -> bool {
    let code = db_error.code().code();
    // pgbouncer says 08P01 for everything.
    let is_transient_class = code != "08P01" && ["08", "40", "53", "57"].iter().any(|class| code.starts_with(class));
    is_transient_class
        || db_error.code() == &SqlState::DIVISION_BY_ZERO
        || code == "55P03"
        || db_error.message().starts_with("tuple concurrently")
}
