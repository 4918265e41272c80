//! The interface to external systems whose passwords Holdfast rotates or leases.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::str::FromStr;

use storage_crypto::SecretBytes;

use crate::generate::PasswordPolicy;

/// The future returned by a call to an external system.
pub type TargetFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, TargetError>> + Send + 'a>>;

/// The advice when the default name of a second user is too long for the server.
pub(crate) const LONG_NAME_ADVICE: &str =
    "Give the schedule a shorter name for the second user: `--user FIRST --second-user SECOND`";

/// An external system whose users log in with passwords.
///
/// Every call is idempotent and returns within [`TargetError::TIMEOUT`]. Calls may run concurrently.
pub trait RotationTarget: Send + Sync {
    /// Logs in as the administrator, and returns the problems that prevent rotating `users`, each with its fix.
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>>;

    /// The privileges that the administrator lacks for managing any user but itself, each with the command that grants it.
    fn missing_privileges(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Returns the system's requirements for new passwords, or `None` if there are none or they are unknown.
    fn password_policy(&self) -> TargetFuture<'_, Option<PasswordPolicy>> {
        Box::pin(async { Ok(None) })
    }

    /// Whether `user` exists, locked or not. `None` if unknown.
    fn exists<'a>(&'a self, _user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async { Ok(None) })
    }

    /// Sets the user's only password and unlocks the user. Fails on a replica, because the primary would keep the old password.
    ///
    /// With `template`, the user is created if needed, and gets the current permissions, attributes and limits of that other
    /// user. The call fails if one of them cannot be copied. Without `template`, the user must exist.
    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()>;

    /// Whether `user` needs a password to log in from this node. If not, `test` proves nothing about the password.
    fn requires_password<'a>(&'a self, _user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async { Ok(true) })
    }

    /// Whether `user` can alternate with `other` in a two-user rotation: it does not exist, or is locked as after an earlier
    /// rotation. False if it is used for something else; `None` if unknown.
    fn can_alternate<'a>(&'a self, _user: &'a str, _other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async { Ok(None) })
    }

    /// Tests `login` by logging in. Returns false if the password is wrong or the user is locked.
    ///
    /// A connection limit is not a wrong password: the result is true if the server checked the password before the limit, and
    /// otherwise an error.
    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool>;

    /// Ensures that `login`, which works now, still works after a restart of the system. A `set_password` that failed may have
    /// taken effect only in memory. Does nothing in systems whose changes are always durable.
    fn persist<'a>(&'a self, _login: &'a Login) -> TargetFuture<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Disables logins for `user` until the next `set_password`. Open sessions continue; returns their number, or `None` if
    /// unknown.
    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>>;

    /// Terminates the current sessions of `user`. Clients with a valid password can reconnect.
    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()>;

    /// Terminates the sessions of `user` on the listed read replicas. Fails unless each replica has caught up: it must accept the
    /// login `current`, or, if that is `None`, no longer let the user log in.
    fn end_replica_sessions<'a>(&'a self, _user: &'a str, _current: Option<&'a Login>) -> TargetFuture<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Why sessions on some read replicas cannot be ended: they are not listed, or not reachable.
    fn replica_problems(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Creates a dynamic user that expires at `until_unix`, in Unix seconds. The system enforces the expiry itself if it can.
    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()>;

    /// Drops a dynamic user, terminates its sessions and reassigns its objects. Succeeds if the user does not exist.
    ///
    /// If dependent objects prevent this, the user stays locked and the error says why.
    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()>;
}

/// Credentials for an external system.
pub struct Login {
    /// The user name in that system.
    pub user: String,
    /// Its password. For a webhook: the key that signs requests.
    pub password: SecretBytes,
}

/// The privileges of a dynamic user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privileges {
    /// The role to grant. Redis has no roles, so there it names a user to copy. For a SQL database it may also be statements, the
    /// first of which begins with `GRANT`: see [`Privileges::statements`].
    pub role: String,
}

impl Privileges {
    /// Returns the SQL statements with `{{name}}` replaced by `user`, or `None` if this names a role. A bare `GRANT` means no
    /// privileges.
    #[must_use]
    pub fn statements(&self, user: &str) -> Option<Vec<String>> {
        let rest = self.role.strip_prefix("GRANT").filter(|rest| rest.is_empty() || rest.starts_with(' '))?;
        let sql = if rest.is_empty() { "" } else { self.role.as_str() };
        let statements = sql.split(';').map(str::trim).filter(|statement| !statement.is_empty());
        Some(statements.map(|statement| statement.replace("{{name}}", user)).collect())
    }
}

/// The protocol of a rotation target.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// PostgreSQL.
    Postgres,
    /// MySQL and MariaDB.
    Mysql,
    /// Redis and Valkey, by their access control lists.
    Redis,
    /// A service that implements the rotation steps over HTTPS.
    Webhook,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 4] = [Kind::Postgres, Kind::Mysql, Kind::Redis, Kind::Webhook];

    /// The name used in settings, commands and records.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Kind::Postgres => "postgres",
            Kind::Mysql => "mysql",
            Kind::Redis => "redis",
            Kind::Webhook => "webhook",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.word())
    }
}

impl FromStr for Kind {
    type Err = String;

    fn from_str(word: &str) -> Result<Kind, String> {
        match word {
            "postgresql" => Ok(Kind::Postgres),
            "mariadb" => Ok(Kind::Mysql),
            "valkey" => Ok(Kind::Redis),
            _ => Kind::ALL
                .into_iter()
                .find(|kind| kind.word() == word)
                .ok_or_else(|| format!("unknown connection kind {word:?}: use postgres, mysql, redis or webhook")),
        }
    }
}

/// The connection settings of a rotation target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// The protocol.
    pub kind: Kind,
    /// `host:port`, or the address of a webhook. Commas separate the servers of Redis, or a primary and then its read replicas.
    pub address: String,
    /// The database to log in to. Empty selects the default.
    pub database: String,
    /// The TLS mode.
    pub tls: Tls,
}

/// The TLS mode for connections to an external system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tls {
    /// Verifies the certificate chain and the host name.
    Verified {
        /// The only trusted CA certificates, as PEM. `None` uses the system's roots.
        ca_pem: Option<String>,
    },
    /// Verifies the chain, but not the host name. Only for databases.
    CaOnly {
        /// The trusted CA certificates, as PEM.
        ca_pem: String,
    },
    /// No TLS, so passwords can be intercepted. It must be chosen explicitly.
    Off,
}

/// An error from an external system. The message says what to do, and contains no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    /// The system rejected the request. Retries fail until the cause is fixed. Callers must still roll back, because MySQL keeps
    /// the statements that preceded the rejected one.
    #[error("{0}")]
    Refused(String),
    /// The system was unreachable or failed temporarily. The request may have been applied, or may still be.
    #[error("{0}")]
    Unavailable(String),
}

impl TargetError {
    /// The timeout for one call.
    pub const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);
    /// How long after an abandoned call a database may still apply it. A delayed change is rejected, but one that arrived in time
    /// may be waiting for a lock.
    pub const SETTLE_TIME: std::time::Duration = std::time::Duration::from_secs(8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn privileges_are_either_a_role_name_or_grant_statements() {
        let statements = |role: &str| Privileges { role: role.to_owned() }.statements("u");
        assert_eq!((statements("readers"), statements("GRANTED"), statements("GRANT")), (None, None, Some(Vec::new())));
        let text = "GRANT SELECT ON a TO \"{{name}}\"; GRANT b TO \"{{name}}\";";
        assert_eq!(statements(text), Some(vec!["GRANT SELECT ON a TO \"u\"".to_owned(), "GRANT b TO \"u\"".to_owned()]));
    }

    #[test]
    fn a_kind_is_read_by_its_word_and_by_the_names_of_products() {
        for kind in Kind::ALL {
            assert_eq!(kind.to_string().parse(), Ok(kind));
        }
        assert_eq!("mariadb".parse(), Ok(Kind::Mysql));
        assert_eq!(
            "oracle".parse::<Kind>().unwrap_err(),
            "unknown connection kind \"oracle\": use postgres, mysql, redis or webhook"
        );
    }
}
