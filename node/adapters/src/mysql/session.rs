//! One session on a server of MySQL or MariaDB.

use mysql_async::prelude::Queryable as _;
use mysql_async::{Conn, DriverError, Error, OptsBuilder, Row, SslOpts, Value};

use super::accounts::Account;
use super::grants::Grants;
use super::passwords::{PARSEC, Way};
use super::quoting::{account, text};
use crate::dialer::Wire;
use crate::login_error::NoEntry;
use crate::target::SHORTER_NAME;
use crate::{Fault, Login, panics};

/// In each session a backslash escapes, names stand in backticks, and no statement waits for long. `/*M!` is for MariaDB alone: without that mode
/// it would make a user of every name that is granted something.
const SETTINGS: &str =
    "SET SESSION sql_mode = CONCAT('STRICT_TRANS_TABLES' /*M! , ',NO_AUTO_CREATE_USER' */ ), lock_wait_timeout = 4";
/// Largest answer that is read. Given, so that the driver need not ask the server for its own.
const PACKET_BYTES_MAX: usize = 16 << 20;
/// Seconds after which the server refuses to set a password: the statement was held up on its way, and Holdfast may have gone on to another.
const HELD_UP_SECONDS_MAX: u64 = 3;
/// What `SETTINGS` says of locks.
const LOCK_SECONDS_MAX: u64 = 4;
const _: () = assert!(HELD_UP_SECONDS_MAX + LOCK_SECONDS_MAX < Fault::LATE.as_secs());
/// Seconds after which the server ends a session that asks nothing, by the driver's count.
const IDLE_SECONDS_MAX: usize = 60;
/// The driver skips the name check only if the error's text contains `NotValidForName`. rustls no longer writes that, but it quotes the
/// expected name. It verifies the chain first, and no other error has the name.
const ANY_NAME: &str = "NotValidForName.invalid";

/// Refusals of a login: wrong password, none asked for, locked in MySQL and in MariaDB, expired in two ways, blocked after failed logins in both.
const DENIED: [u16; 8] = [1045, 1698, 3118, 4151, 1820, 1862, 3955, 4150];
/// Refusals that pass: too many connections in three ways, a stop in two, a lock that was waited for, a deadlock, a statement that was held up.
const PASSING: [u16; 8] = [1040, 1203, 1226, 1053, 1927, 1205, 1213, 1690];
/// A right is missing: for a database, a statement, a table, a column, a thread, a routine.
pub(super) const NOT_ALLOWED: [u16; 7] = [1044, 1227, 1142, 1143, 1095, 1370, 1410];
/// Parsers quote what they did not understand.
const NOT_UNDERSTOOD: [u16; 2] = [1064, 1149];
/// `ALTER USER` failed; the reason is in the warnings.
const FAILED: u16 = 1396;
const NAME_TOO_LONG: u16 = 1470;

/// A session. It ends when it is dropped.
pub(super) struct Session {
    conn: Conn,
    pub(super) server: String,
    /// The account that the server found for the login.
    account: String,
    pub(super) is_mariadb: bool,
    /// The server's time at the beginning, in seconds.
    begun_unix: u64,
}

impl Session {
    pub(super) async fn open(wire: &Wire, login: &Login, database: &str) -> Result<Session, NoEntry> {
        let tls = wire.authorities().map(|authorities| {
            let roots = authorities.iter().map(|authority| authority.to_vec().into()).collect();
            SslOpts::default()
                .with_root_certs(roots)
                .with_disable_built_in_roots(true)
                .with_danger_skip_domain_validation(wire.accepts_any_name)
                .with_danger_tls_hostname_override(wire.accepts_any_name.then_some(ANY_NAME))
        });
        let options = OptsBuilder::default()
            .ip_or_hostname(&wire.host)
            .tcp_port(wire.port)
            .user(Some(&login.user))
            .pass(Some(String::from_utf8_lossy(login.password.expose())))
            .db_name(Some(database).filter(|database| !database.is_empty()))
            .ssl_opts(tls)
            // The driver would look for a socket on this machine and leave TLS.
            .prefer_socket(false)
            .max_allowed_packet(Some(PACKET_BYTES_MAX))
            .wait_timeout(Some(IDLE_SECONDS_MAX))
            .stmt_cache_size(0);
        let refused = |error| no_entry(wire, &login.user, database, &error);
        let connected = panics::catch(Conn::new(options)).await.map_err(|panic| match panic.contains(PARSEC) {
            true => parsec_refusal(&login.user, wire),
            false => wire.away(&"the driver panicked during the handshake"),
        });
        let mut conn = connected?.map_err(refused)?;
        conn.query_drop(SETTINGS).await.map_err(refused)?;
        let known: Option<(String, String, u64)> =
            conn.query_first("SELECT @@version, CURRENT_USER(), UNIX_TIMESTAMP()").await.map_err(refused)?;
        let (version, own, begun_unix) = known.unwrap_or_default();
        let (user, host) = own.rsplit_once('@').unwrap_or((&own, "%"));
        Ok(Session {
            conn,
            server: wire.to_string(),
            account: account(user, host),
            is_mariadb: version.contains("MariaDB"),
            begun_unix,
        })
    }

    /// The rows that `sql` answers with. `doing` completes "refused to …".
    pub(super) async fn rows(&mut self, sql: &str, doing: &str) -> Result<Vec<Vec<String>>, Fault> {
        match self.ask(sql).await {
            Ok(rows) => Ok(rows),
            Err(error) => Err(self.fault(doing, &error).await),
        }
    }

    pub(super) async fn change(&mut self, sql: &str, doing: &str) -> Result<(), Fault> {
        self.rows(sql, doing).await.map(drop)
    }

    /// All accounts of a user. `None`: the administrator may not look.
    pub(super) async fn accounts(&mut self, user: &str) -> Result<Option<Vec<Account>>, Fault> {
        // A role of MariaDB has no host.
        let hosts = match self.ask(&format!("SELECT host FROM mysql.user WHERE user = {} AND host <> ''", text(user))).await {
            Ok(hosts) => hosts,
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => return Ok(None),
            Err(error) => return Err(self.fault("show its users", &error).await),
        };
        let mut accounts = Vec::new();
        for host in hosts.into_iter().flatten() {
            let shown = self.rows(&format!("SHOW CREATE USER {}", account(user, &host)), "show its users").await?;
            accounts.push(Account::read(user, &host, shown.iter().flatten().next().map_or("", String::as_str)));
        }
        Ok(Some(accounts))
    }

    pub(super) async fn has_role(&mut self, role: &str) -> Result<bool, Fault> {
        let found = self.rows(&format!("SELECT 1 FROM mysql.user WHERE user = {}", text(role)), "show its roles").await?;
        Ok(!found.is_empty())
    }

    /// The rights of an account, as it is written in statements.
    pub(super) async fn grants(&mut self, account: &str) -> Result<Grants, Fault> {
        let lines = self.rows(&format!("SHOW GRANTS FOR {account}"), "list the privileges of its users").await?;
        Ok(Grants::read(lines.iter().flatten().map(String::as_str)))
    }

    /// The way to log in that new users get.
    pub(super) fn usual_way(&self) -> Way {
        if self.is_mariadb { Way::native() } else { Way::usual() }
    }

    /// Begins a change that must not come late: a number that is too large ends both statements.
    pub(super) fn in_time(&self) -> String {
        let late = self.begun_unix + HELD_UP_SECONDS_MAX;
        format!("SELECT EXP(IF(UNIX_TIMESTAMP(SYSDATE()) > {late}, 1000, 0));")
    }

    /// Has sessions of an account begin with `role`.
    pub(super) async fn work_as(&mut self, wire: &Wire, login: &Login, account: &str, role: &str) -> Result<(), Fault> {
        let doing = format!("give {} the role {}", login.user, told(role));
        if !self.is_mariadb {
            return self.change(&format!("ALTER USER {account} DEFAULT ROLE {role}"), &doing).await;
        }
        let for_it = format!("SET DEFAULT ROLE {role} FOR {account}");
        match self.ask(&for_it).await {
            Ok(_) => Ok(()),
            // Only who may write the server's own tables does that for others. Everybody does it for itself.
            Err(Error::Server(refused)) if NOT_ALLOWED.contains(&refused.code) => match Session::open(wire, login, "").await {
                Ok(mut own) if own.account == account => own.change(&format!("SET DEFAULT ROLE {role}"), &doing).await,
                _ => Err(Fault::Refused(format!("{} may not {doing}: run `{}` as its owner", self.own(), told(&for_it)))),
            },
            Err(error) => Err(self.fault(&doing, &error).await),
        }
    }

    pub(super) async fn lock(&mut self, user: &str) -> Result<Vec<Account>, Fault> {
        let accounts = self.accounts(user).await?.ok_or_else(|| self.may_not_look())?;
        if !accounts.is_empty() {
            let names = accounts.iter().map(Account::name).collect::<Vec<_>>().join(", ");
            let lock = format!("{}ALTER USER {names} ACCOUNT LOCK", self.in_time());
            self.change(&lock, &format!("lock the account {user}")).await?;
        }
        Ok(accounts)
    }

    pub(super) fn may_not_look(&self) -> Fault {
        let own = self.own();
        Fault::Refused(format!("{own} may not list users: run `GRANT SELECT ON mysql.* TO {own}`"))
    }

    /// The administrator as people write it: backticks are for statements.
    pub(super) fn own(&self) -> String {
        told(&self.account)
    }

    pub(super) async fn ask(&mut self, sql: &str) -> Result<Vec<Vec<String>>, Error> {
        let rows: Vec<Row> = self.conn.query(sql).await?;
        let shown = |value: Value| match value {
            Value::Bytes(bytes) => String::from_utf8_lossy(&bytes).into_owned(),
            Value::NULL => String::new(),
            other => other.as_sql(true),
        };
        Ok(rows.into_iter().map(|row| row.unwrap().into_iter().map(shown).collect()).collect())
    }

    pub(super) async fn fault(&mut self, doing: &str, error: &Error) -> Fault {
        let server = self.server.clone();
        let Error::Server(refused) = error else {
            return Fault::Away(format!(
                "the connection to {server} was lost while trying to {doing} ({error}): the change may have been applied"
            ));
        };
        let mut why =
            if NOT_UNDERSTOOD.contains(&refused.code) { "it does not know this statement" } else { &refused.message }.to_owned();
        if refused.code == FAILED {
            let warnings = self.ask("SHOW WARNINGS").await.unwrap_or_default();
            let said =
                warnings.into_iter().filter_map(|mut warning| warning.pop()).filter(|said| *said != why).collect::<Vec<_>>();
            why = said.into_iter().fold(why, |why, said| format!("{why}; {said}"));
        }
        if PASSING.contains(&refused.code) {
            return Fault::Away(format!("{server} could not {doing} now ({why}): it will be retried"));
        }
        let own = self.own();
        let help = match NOT_ALLOWED.contains(&refused.code) {
            true if why.contains("CREATE USER") => format!(": run `GRANT CREATE USER ON *.* TO {own}`"),
            true => format!(": put the privileges into a role, and run `GRANT <role> TO {own} WITH ADMIN OPTION`"),
            false if refused.code == NAME_TOO_LONG => format!(". {SHORTER_NAME}"),
            false => String::new(),
        };
        Fault::Refused(format!("{server} refused to {doing} ({why}){help}"))
    }
}

pub(super) fn parsec_refusal(user: &str, server: &impl std::fmt::Display) -> Fault {
    Fault::Refused(format!(
        "{user} authenticates at {server} with the plugin parsec, which Holdfast does not support. Switch the account to ed25519 or \
         mysql_native_password"
    ))
}

/// A statement or a name as people write it.
pub(super) fn told(sql: &str) -> String {
    sql.replace('`', "'")
}

fn no_entry(wire: &Wire, user: &str, database: &str, error: &Error) -> NoEntry {
    let refused = |why: &str, help: &str| NoEntry::Fault(Fault::Refused(format!("{wire} refused {user} ({why}): {help}")));
    match error {
        Error::Server(said) if DENIED.contains(&said.code) => {
            let tls =
                if wire.authorities().is_none() { "; the server gives the same error for accounts that require TLS" } else { "" };
            NoEntry::Denied(format!("{}{tls}", said.message))
        }
        Error::Server(said) if PASSING.contains(&said.code) => wire.away(&said.message).into(),
        Error::Server(said) => match said.code {
            1044 => refused(
                &said.message,
                &format!("grant the user a privilege on {database}, or set another database for this connection"),
            ),
            1049 => refused(&said.message, "name a database that exists in this connection"),
            1129 => {
                refused(&said.message, "the server blocked this node after too many aborted connections; run `FLUSH HOSTS` there")
            }
            1130 => refused(&said.message, "create an account that may connect from this node's address"),
            3159 => refused(&said.message, "the server requires TLS, which is disabled for this connection"),
            _ => refused(&said.message, "check the server's log"),
        },
        Error::Driver(DriverError::NoClientSslFlagFromServer) => wire.without_tls().into(),
        Error::Driver(DriverError::UnknownAuthPlugin { name }) => refused(name, "enable password authentication for the user"),
        Error::Driver(DriverError::CleartextPluginDisabled) => {
            refused("mysql_clear_password", "use the server's built-in password authentication for the user")
        }
        other => wire.insecure(other).unwrap_or_else(|| wire.away(other)).into(),
    }
}
