//! One session on a PostgreSQL server, and what its errors mean.

use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio_postgres::error::{DbError, SqlState};
use tokio_postgres::{Client, Config, NoTls, SimpleQueryMessage, SimpleQueryRow};

use super::{name, text};
use crate::dialer::Wire;
use crate::login_error::NoEntry;
use crate::{Fault, Login};

/// Asks for TLS before anything else is said: its length and the code 80877103.
const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];
/// Stands before all SQL, so that only functions and operators of the server itself are found. Otherwise the administrator could run those
/// that other users have made.
const SERVERS_OWN: &str = "SET LOCAL search_path = pg_catalog;";
/// No call lasts longer.
const SESSION_MAX: Duration = Fault::LIMIT.saturating_add(Duration::from_secs(2));
/// The first version that takes SCRAM verifiers: an older one would store them as passwords.
const VERSION_MIN: u32 = 10;
/// From this version on, an administrator needs each user as its own.
const VERSION_OF_OWNED_USERS: u32 = 16;

/// A session. It ends when it is dropped.
pub(super) struct Session {
    client: Client,
    server: String,
    user: String,
    version: u32,
}

impl Session {
    pub(super) async fn open(wire: &Wire, login: &Login, database: &str) -> Result<Session, NoEntry> {
        let mut config = Config::new();
        config.user(&login.user).password(login.password.expose()).dbname(database).application_name("holdfast");
        Session::begin(wire, &config).await?.map_err(|error| no_entry(wire, &login.user, database, &error))
    }

    /// Whether `user` needs no password at all from here.
    pub(super) async fn opens_without_password(wire: &Wire, user: &str, database: &str) -> Result<bool, Fault> {
        let mut config = Config::new();
        config.user(user).dbname(database).application_name("holdfast");
        // The server logs nothing when a client leaves as it is asked for a password: its own tools do the same.
        Ok(Session::begin(wire, &config).await?.is_ok())
    }

    async fn begin(wire: &Wire, config: &Config) -> Result<Result<Session, tokio_postgres::Error>, Fault> {
        let mut stream = wire.dial().await?;
        if wire.authorities().is_some() {
            stream.write_all(&TLS_REQUEST).await.map_err(|error| wire.away(&error))?;
            if stream.read_u8().await.map_err(|error| wire.away(&error))? != b'S' {
                return Err(wire.without_tls());
            }
        }
        let (client, connection) = match config.connect_raw(wire.secure(stream).await?, NoTls).await {
            Ok(connected) => connected,
            Err(error) => return Ok(Err(error)),
        };
        let version = connection.parameter("server_version").and_then(|version| version.split(['.', ' ', 'b', 'r', 'd']).next());
        let version = version.and_then(|major| major.parse().ok()).unwrap_or(VERSION_MIN);
        if version < VERSION_MIN {
            return Err(Fault::Refused(format!("{wire} is PostgreSQL {version}: Holdfast needs {VERSION_MIN} or newer")));
        }
        // Takes leave of the server once the client is dropped. What ends it before is told to whoever asks something over it.
        tokio::spawn(tokio::time::timeout(SESSION_MAX, connection));
        let user = config.get_user().unwrap_or_default().to_owned();
        Ok(Ok(Session { client, server: wire.to_string(), user, version }))
    }

    /// The rows that `sql` answers with. `doing` completes "refused to …".
    pub(super) async fn rows(&self, sql: &str, doing: &str) -> Result<Vec<SimpleQueryRow>, Fault> {
        self.asked(sql, doing, "").await
    }

    /// Carries out `sql`, for which the administrator needs rights over `users`.
    pub(super) async fn change(&self, sql: &str, doing: &str, users: &[&str]) -> Result<(), Fault> {
        let mut rights = vec![self.making_right()];
        if self.has_owned_users() {
            rights.extend(users.iter().filter(|user| **user != self.user).map(|user| self.changing_right(user)));
            rights.dedup();
        }
        self.asked(sql, doing, &rights.join("; ")).await.map(drop)
    }

    /// Ends the sessions of `user`, but never this one.
    pub(super) async fn end_sessions(&self, user: &str) -> Result<(), Fault> {
        let ending = format!(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = {} AND pid <> pg_backend_pid()",
            text(user)
        );
        self.asked(&ending, &format!("end the sessions of {user}"), &self.ending_right()).await.map(drop)
    }

    /// Whether each user has to be handed to the administrator.
    pub(super) fn has_owned_users(&self) -> bool {
        self.version >= VERSION_OF_OWNED_USERS
    }

    pub(super) fn user(&self) -> &str {
        &self.user
    }

    /// The command that lets the administrator make and change users.
    pub(super) fn making_right(&self) -> String {
        format!("ALTER ROLE {} CREATEROLE", name(&self.user))
    }

    /// The command that lets the administrator change `user`, or hand on its rights.
    pub(super) fn changing_right(&self, user: &str) -> String {
        format!("GRANT {} TO {} WITH ADMIN TRUE, INHERIT FALSE, SET FALSE", name(user), name(&self.user))
    }

    /// Why the administrator cannot manage `user`, which has `REPLICATION`, and what to do.
    pub(super) fn replication_problem(&self, user: &str) -> String {
        let (own, needed) = (&self.user, if self.has_owned_users() { "REPLICATION" } else { "SUPERUSER" });
        format!(
            "{user} has the attribute REPLICATION, which only an administrator with {needed} can manage: run `ALTER ROLE {} {needed}`, or use \
             another connection than that of {own}",
            name(own)
        )
    }

    /// The command that lets the administrator end sessions.
    pub(super) fn ending_right(&self) -> String {
        format!("GRANT pg_signal_backend TO {}", name(&self.user))
    }

    /// `right` is the command that gives the right for it.
    async fn asked(&self, sql: &str, doing: &str, right: &str) -> Result<Vec<SimpleQueryRow>, Fault> {
        let asked = format!("{SERVERS_OWN}{sql}");
        let answer = self.client.simple_query(&asked).await.map_err(|error| self.fault(doing, right, &error))?;
        let rows = answer.into_iter().filter_map(|message| match message {
            SimpleQueryMessage::Row(row) => Some(row),
            _ => None,
        });
        Ok(rows.collect())
    }

    fn fault(&self, doing: &str, right: &str, error: &tokio_postgres::Error) -> Fault {
        let server = &self.server;
        let Some(said) = error.as_db_error() else {
            return Fault::Away(format!(
                "the connection to {server} was lost while trying to {doing} ({error}): the change may have been applied"
            ));
        };
        if is_passing(said) {
            return Fault::Away(format!("{server} could not {doing} now ({}): it will be retried", said.message()));
        }
        let detail = said.detail().map(|detail| format!("; {detail}")).unwrap_or_default();
        let is_right = said.code() == &SqlState::INSUFFICIENT_PRIVILEGE && !right.is_empty();
        // `right` would not help with a superuser or a replication role.
        let is_special =
            ["superuser", "replication"].iter().any(|word| format!("{}{detail}", said.message()).to_lowercase().contains(word));
        let help = match is_right {
            true if is_special => ". Use a connection whose administrator is a superuser".to_owned(),
            true => format!(": run `{right}` as its owner"),
            false => String::new(),
        };
        Fault::Refused(format!("{server} refused to {doing} ({}{detail}){help}", said.message()))
    }
}

fn no_entry(wire: &Wire, user: &str, database: &str, error: &tokio_postgres::Error) -> NoEntry {
    let Some(said) = error.as_db_error() else { return wire.away(error).into() };
    let refused = |help: String| NoEntry::Fault(Fault::Refused(format!("{wire} refused {user} ({}): {help}", said.message())));
    let code = said.code();
    // Whoever may not log in at all is refused in the same way as whoever comes from a wrong address. pgbouncer has words of its own.
    let is_locked = said.routine() == Some("InitializeSessionUserId");
    let is_wrong = said.message().contains("authentication failed") || said.message() == "no such user";
    if code == &SqlState::INVALID_PASSWORD || is_locked || is_wrong {
        NoEntry::Denied(said.message().to_owned())
    } else if is_passing(said) {
        wire.away(&said.message()).into()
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

/// Whether the same may go well later, without anybody doing anything: connections (08), conflicts (40), means (53), stops (57), locks (55P03), and
/// changes that were held up (a division by zero).
fn is_passing(said: &DbError) -> bool {
    let code = said.code().code();
    // pgbouncer says 08P01 for everything.
    let is_of_class = code != "08P01" && ["08", "40", "53", "57"].iter().any(|class| code.starts_with(class));
    is_of_class
        || said.code() == &SqlState::DIVISION_BY_ZERO
        || code == "55P03"
        || said.message().starts_with("tuple concurrently")
}
