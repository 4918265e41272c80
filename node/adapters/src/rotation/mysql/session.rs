//! A connection to a MySQL or MariaDB server, and the classification of its errors.

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, DriverError, Error, OptsBuilder, Row, SslOpts, Value};

use super::accounts::Account;
use super::grants::Grants;
use super::passwords::{AuthMethod, PARSEC};
use super::quoting::{literal, quote_account};
use crate::dialer::Dialer;
use crate::rotation::login_error::{LoginError, wait_for_session};
use crate::rotation_target::LONG_NAME_ADVICE;
use crate::{Login, TargetError, panics};

/// Enables backslash escapes and backtick quoting, and limits lock waits. `/*M!` applies only to MariaDB, where a `GRANT` would
/// otherwise create unknown users.
const SETTINGS: &str =
    "SET SESSION sql_mode = CONCAT('STRICT_TRANS_TABLES' /*M! , ',NO_AUTO_CREATE_USER' */ ), lock_wait_timeout = 4";
/// Maximum packet size. Set explicitly, so that the driver need not query it.
const PACKET_BYTES_MAX: usize = 16 << 20;
/// After this delay the server rejects a password change, because Holdfast may have moved on to another password.
const DELAY_SECONDS_MAX: u64 = 3;
/// The `lock_wait_timeout` in `SETTINGS`.
const LOCK_SECONDS_MAX: u64 = 4;
const _: () = assert!(DELAY_SECONDS_MAX + LOCK_SECONDS_MAX < TargetError::SETTLE_TIME.as_secs());
/// The server's idle timeout, as the driver assumes it.
const IDLE_SECONDS_MAX: usize = 60;
/// The host name passed to the driver in order to accept any name. The driver ignores a name mismatch only if the error's text
/// contains `NotValidForName`. rustls no longer writes that word, but it quotes the expected name, so this name supplies it. The
/// chain is verified first, and no other error quotes the name.
const ANY_NAME: &str = "NotValidForName.invalid";

/// Error codes for a denied login: wrong password, denied without a password, account locked, password expired, or blocked after
/// failed logins.
const DENIED: [u16; 8] = [1045, 1698, 3118, 4151, 1820, 1862, 3955, 4150];
/// Error codes for the limits of an account, which the server checks after the password and the account's lock:
/// `max_user_connections`, and the account's own limits on sessions and on connections or queries per hour.
const ACCOUNT_LIMITS: [u16; 2] = [1203, 1226];
/// `max_connections` is reached. While the extra connection for administrators is free, the server authenticates first. Otherwise
/// it sends this error instead of its greeting, and so without the SQL state.
const SERVER_FULL: u16 = 1040;
const SERVER_FULL_STATE: &str = "08004";
/// Transient error codes: too many connections (three), shutdown or kill (two), lock timeout, deadlock, and a failed
/// `deadline_guard`.
const TRANSIENT: [u16; 8] = [1040, 1203, 1226, 1053, 1927, 1205, 1213, 1690];
/// Error codes for a missing privilege on a database, statement, table, column, thread or routine.
pub(super) const NOT_ALLOWED: [u16; 7] = [1044, 1227, 1142, 1143, 1095, 1370, 1410];
/// Syntax errors. Their messages quote the statement, which may contain a password.
const SYNTAX_ERRORS: [u16; 2] = [1064, 1149];
/// `ALTER USER` failed; the reason is in the warnings.
const FAILED: u16 = 1396;
const NAME_TOO_LONG: u16 = 1470;

/// A database connection, closed on drop.
pub(super) struct Session {
    conn: Conn,
    pub(super) server: String,
    /// The account that the server found for the login.
    account: String,
    pub(super) is_mariadb: bool,
    /// The server's Unix time when the session was opened, in seconds.
    opened_unix: u64,
}

impl Session {
    pub(super) async fn open(dialer: &Dialer, login: &Login, database: &str) -> Result<Session, LoginError> {
        let tls = dialer.ca_certs().map(|certificates| {
            let roots = certificates.iter().map(|certificate| certificate.to_vec().into()).collect();
            SslOpts::default()
                .with_root_certs(roots)
                .with_disable_built_in_roots(true)
                .with_danger_skip_domain_validation(dialer.accepts_any_name)
                .with_danger_tls_hostname_override(dialer.accepts_any_name.then_some(ANY_NAME))
        });
        let options = OptsBuilder::default()
            .ip_or_hostname(&dialer.host)
            .tcp_port(dialer.port)
            .user(Some(&login.user))
            .pass(Some(String::from_utf8_lossy(login.password.expose())))
            .db_name(Some(database).filter(|database| !database.is_empty()))
            .ssl_opts(tls)
            // Otherwise the driver would switch to a local Unix socket, without TLS.
            .prefer_socket(false)
            .max_allowed_packet(Some(PACKET_BYTES_MAX))
            .wait_timeout(Some(IDLE_SECONDS_MAX))
            .stmt_cache_size(0);
        let refused = |error| login_error(dialer, &login.user, database, &error);
        let connected = panics::catch(Conn::new(options)).await.map_err(|panic| match panic.contains(PARSEC) {
            true => parsec_refusal(&login.user, dialer),
            false => dialer.unavailable(&"the driver panicked during the handshake"),
        });
        let mut conn = connected?.map_err(refused)?;
        conn.query_drop(SETTINGS).await.map_err(refused)?;
        let row: Option<(String, String, u64)> =
            conn.query_first("SELECT @@version, CURRENT_USER(), UNIX_TIMESTAMP()").await.map_err(refused)?;
        let (version, current_user, opened_unix) = row.unwrap_or_default();
        let (user, host) = current_user.rsplit_once('@').unwrap_or((&current_user, "%"));
        Ok(Session {
            conn,
            server: dialer.to_string(),
            account: quote_account(user, host),
            is_mariadb: version.contains("MariaDB"),
            opened_unix,
        })
    }

    /// Runs `sql` and returns its rows. `action` completes "refused to …" in errors.
    pub(super) async fn query(&mut self, sql: &str, action: &str) -> Result<Vec<Vec<String>>, TargetError> {
        match self.query_raw(sql).await {
            Ok(rows) => Ok(rows),
            Err(error) => Err(self.classify_error(action, &error).await),
        }
    }

    pub(super) async fn execute(&mut self, sql: &str, action: &str) -> Result<(), TargetError> {
        self.query(sql, action).await.map(drop)
    }

    /// Returns all accounts of a user, or `None` if the administrator may not list them.
    pub(super) async fn accounts(&mut self, user: &str) -> Result<Option<Vec<Account>>, TargetError> {
        // A role of MariaDB has no host.
        let hosts =
            match self.query_raw(&format!("SELECT host FROM mysql.user WHERE user = {} AND host <> ''", literal(user))).await {
                Ok(hosts) => hosts,
                Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => return Ok(None),
                Err(error) => return Err(self.classify_error("show its users", &error).await),
            };
        let mut accounts = Vec::new();
        for host in hosts.into_iter().flatten() {
            let rows = self.query(&format!("SHOW CREATE USER {}", quote_account(user, &host)), "show its users").await?;
            accounts.push(Account::parse(user, &host, rows.iter().flatten().next().map_or("", String::as_str)));
        }
        Ok(Some(accounts))
    }

    pub(super) async fn has_role(&mut self, role: &str) -> Result<bool, TargetError> {
        let found = self.query(&format!("SELECT 1 FROM mysql.user WHERE user = {}", literal(role)), "show its roles").await?;
        Ok(!found.is_empty())
    }

    /// Returns the grants of `account`, which must already be quoted.
    pub(super) async fn grants(&mut self, account: &str) -> Result<Grants, TargetError> {
        let lines = self.query(&format!("SHOW GRANTS FOR {account}"), "list the privileges of its users").await?;
        Ok(Grants::parse(lines.iter().flatten().map(String::as_str)))
    }

    /// The authentication method for new users.
    pub(super) fn default_auth_method(&self) -> AuthMethod {
        if self.is_mariadb { AuthMethod::native() } else { AuthMethod::server_default() }
    }

    /// Returns SQL to prepend to a change. After the deadline it fails with a numeric overflow, which aborts the change.
    pub(super) fn deadline_guard(&self) -> String {
        let deadline = self.opened_unix + DELAY_SECONDS_MAX;
        format!("SELECT EXP(IF(UNIX_TIMESTAMP(SYSDATE()) > {deadline}, 1000, 0));")
    }

    pub(super) async fn set_default_role(
        &mut self,
        dialer: &Dialer,
        login: &Login,
        account: &str,
        role: &str,
    ) -> Result<(), TargetError> {
        let action = format!("give {} the role {}", login.user, display_sql(role));
        if !self.is_mariadb {
            return self.execute(&format!("ALTER USER {account} DEFAULT ROLE {role}"), &action).await;
        }
        let statement = format!("SET DEFAULT ROLE {role} FOR {account}");
        match self.query_raw(&statement).await {
            Ok(_) => Ok(()),
            // Setting it for another user needs write access to the system tables, but users can set their own.
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => {
                match wait_for_session(|| Session::open(dialer, login, "")).await {
                    Ok(mut session) if session.account == account => {
                        session.execute(&format!("SET DEFAULT ROLE {role}"), &action).await
                    }
                    Err(LoginError::Limited(why) | LoginError::Full(why)) => {
                        Err(TargetError::Unavailable(format!("{dialer} could not {action} now ({why}): it will be retried")))
                    }
                    _ => Err(TargetError::Refused(format!(
                        "{} may not {action}: run `{}` as its owner",
                        self.current_user(),
                        display_sql(&statement)
                    ))),
                }
            }
            Err(error) => Err(self.classify_error(&action, &error).await),
        }
    }

    pub(super) async fn lock(&mut self, user: &str) -> Result<Vec<Account>, TargetError> {
        let accounts = self.accounts(user).await?.ok_or_else(|| self.list_denied())?;
        if !accounts.is_empty() {
            let names = accounts.iter().map(Account::name).collect::<Vec<_>>().join(", ");
            let lock = format!("{}ALTER USER {names} ACCOUNT LOCK", self.deadline_guard());
            self.execute(&lock, &format!("lock the account {user}")).await?;
        }
        Ok(accounts)
    }

    pub(super) fn list_denied(&self) -> TargetError {
        let admin = self.current_user();
        TargetError::Refused(format!("{admin} may not list users: run `GRANT SELECT ON mysql.* TO {admin}`"))
    }

    /// The session's account, quoted for messages.
    pub(super) fn current_user(&self) -> String {
        display_sql(&self.account)
    }

    pub(super) async fn query_raw(&mut self, sql: &str) -> Result<Vec<Vec<String>>, Error> {
        let rows: Vec<Row> = self.conn.query(sql).await?;
        let to_text = |value: Value| match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Value::NULL => String::new(),
            other => other.as_sql(true),
        };
        Ok(rows.into_iter().map(|row| row.unwrap().into_iter().map(to_text).collect()).collect())
    }

    pub(super) async fn classify_error(&mut self, action: &str, error: &Error) -> TargetError {
        let why = self.server_message(error).await;
        self.target_error(action, error, &why)
    }

    /// The server's own message for the last statement's error, with its warnings. Empty if the server did not answer.
    pub(super) async fn server_message(&mut self, error: &Error) -> String {
        let Error::Server(refused) = error else { return String::new() };
        let mut why =
            if SYNTAX_ERRORS.contains(&refused.code) { "it does not know this statement" } else { &refused.message }.to_owned();
        if refused.code == FAILED {
            let warnings = self.query_raw("SHOW WARNINGS").await.unwrap_or_default();
            let details = warnings
                .into_iter()
                .filter_map(|mut warning| warning.pop())
                .filter(|details| *details != why)
                .collect::<Vec<_>>();
            why = details.into_iter().fold(why, |why, details| format!("{why}; {details}"));
        }
        why
    }

    /// Classifies an error, given its [`server_message`](Self::server_message).
    pub(super) fn target_error(&self, action: &str, error: &Error, why: &str) -> TargetError {
        let server = &self.server;
        let Error::Server(refused) = error else {
            return TargetError::Unavailable(format!(
                "the connection to {server} was lost while trying to {action} ({error}): the change may have been applied"
            ));
        };
        if TRANSIENT.contains(&refused.code) {
            return TargetError::Unavailable(format!("{server} could not {action} now ({why}): it will be retried"));
        }
        let admin = self.current_user();
        let help = match NOT_ALLOWED.contains(&refused.code) {
            true if why.contains("CREATE USER") => format!(": run `GRANT CREATE USER ON *.* TO {admin}`"),
            true => format!(": put the privileges into a role, and run `GRANT <role> TO {admin} WITH ADMIN OPTION`"),
            false if refused.code == NAME_TOO_LONG => format!(". {LONG_NAME_ADVICE}"),
            false => String::new(),
        };
        TargetError::Refused(format!("{server} refused to {action} ({why}){help}"))
    }
}

pub(super) fn parsec_refusal(user: &str, server: &impl std::fmt::Display) -> TargetError {
    TargetError::Refused(format!(
        "{user} authenticates at {server} with the plugin parsec, which Holdfast does not support. Switch the account to ed25519 or \
         mysql_native_password"
    ))
}

/// Replaces backticks with single quotes, for messages.
pub(super) fn display_sql(sql: &str) -> String {
    sql.replace('`', "'")
}

fn login_error(dialer: &Dialer, user: &str, database: &str, error: &Error) -> LoginError {
    let refused =
        |why: &str, help: &str| LoginError::Other(TargetError::Refused(format!("{dialer} refused {user} ({why}): {help}")));
    match error {
        Error::Server(cause) if DENIED.contains(&cause.code) => {
            let tls =
                if dialer.ca_certs().is_none() { "; the server gives the same error for accounts that require TLS" } else { "" };
            LoginError::Denied(format!("{}{tls}", cause.message))
        }
        Error::Server(cause) if cause.code == SERVER_FULL && cause.state != SERVER_FULL_STATE => {
            LoginError::Full(cause.message.clone())
        }
        Error::Server(cause) if cause.code == SERVER_FULL || ACCOUNT_LIMITS.contains(&cause.code) => {
            LoginError::Limited(cause.message.clone())
        }
        Error::Server(cause) if TRANSIENT.contains(&cause.code) => dialer.unavailable(&cause.message).into(),
        Error::Server(cause) => match cause.code {
            1044 => refused(
                &cause.message,
                &format!("grant the user a privilege on {database}, or set another database for this connection"),
            ),
            1049 => refused(&cause.message, "name a database that exists in this connection"),
            1129 => refused(
                &cause.message,
                "the server blocked this node after too many aborted connections; run `FLUSH HOSTS` there",
            ),
            1130 => refused(&cause.message, "create an account that may connect from this node's address"),
            3159 => refused(&cause.message, "the server requires TLS, which is disabled for this connection"),
            _ => refused(&cause.message, "check the server's log"),
        },
        Error::Driver(DriverError::NoClientSslFlagFromServer) => dialer.tls_unsupported().into(),
        Error::Driver(DriverError::UnknownAuthPlugin { name }) => refused(name, "enable password authentication for the user"),
        Error::Driver(DriverError::CleartextPluginDisabled) => {
            refused("mysql_clear_password", "use the server's built-in password authentication for the user")
        }
        other => dialer.tls_error(other).unwrap_or_else(|| dialer.unavailable(other)).into(),
    }
}
