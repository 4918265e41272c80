//! What is asked of an outside system, and the words for it.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::str::FromStr;

use storage_crypto::SecretBytes;

use crate::generate::PasswordPolicy;

/// The answer of an outside system, on its way.
pub type TargetFuture<'a, T> = Pin<Box<dyn Future<Output = Result<T, TargetError>> + Send + 'a>>;

/// The advice when the default name of a second user is too long for the server.
pub(crate) const LONG_NAME_ADVICE: &str =
    "Give the schedule a shorter name for the second user: `--user FIRST --second-user SECOND`";

/// An outside system with users that log in by a password.
///
/// Every call may be repeated: what it asks for is a state, not a step. Every call ends within [`Fault::LIMIT`]. One value may be asked many things
/// at once.
pub trait RotationTarget: Send + Sync {
    /// Logs in as the administrator. Answers with what is missing for `users` to rotate, each with the command that mends it.
    fn check<'a>(&'a self, users: &'a [&'a str]) -> TargetFuture<'a, Vec<String>>;

    /// The privileges that the administrator lacks for managing any user but itself, each with the command that grants it.
    fn missing_privileges(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// What the system requires of new passwords. `None`: nothing, or it does not say.
    fn password_policy(&self) -> TargetFuture<'_, Option<PasswordPolicy>> {
        Box::pin(async { Ok(None) })
    }

    /// Whether `user` exists, locked or not. `None`: the system does not say.
    fn exists<'a>(&'a self, _user: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async { Ok(None) })
    }

    /// From now on `login` works, and no other password of that user. A replica refuses, because the primary would keep the old password.
    ///
    /// With `like`, the user is created if it does not exist, and gets the current permissions, attributes and limits of that other user.
    /// If one of them cannot be copied, the call is refused. Without `like`, a user that does not exist is refused.
    fn set_password<'a>(&'a self, login: &'a Login, template: Option<&'a str>) -> TargetFuture<'a, ()>;

    /// Whether it takes a password to log in as `user` from here: otherwise `test` says nothing of the password.
    fn requires_password<'a>(&'a self, _user: &'a str) -> TargetFuture<'a, bool> {
        Box::pin(async { Ok(true) })
    }

    /// Whether `user` is free to take turns with `other`: it does not exist, or has had its turn before and is shut out. False: it is somebody
    /// else's. `None`: the system does not say.
    fn can_alternate<'a>(&'a self, _user: &'a str, _other: &'a str) -> TargetFuture<'a, Option<bool>> {
        Box::pin(async { Ok(None) })
    }

    /// Whether `login` works now: logs in and asks a harmless question. False: the password is wrong, or the user is shut out.
    fn test<'a>(&'a self, login: &'a Login) -> TargetFuture<'a, bool>;

    /// Nobody logs in as `user` any more, until `set`. Answers with the number of sessions that `user` still has: they go on. `None`: the
    /// system does not say how many.
    fn lock_user<'a>(&'a self, user: &'a str) -> TargetFuture<'a, Option<u32>>;

    /// Ends the sessions that `user` has now. Who holds a valid password logs in again.
    fn end_sessions<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()>;

    /// Ends the sessions of `user` on the listed read replicas. Fails unless each has caught up: it accepts `current`, or without that has
    /// locked the user.
    fn end_replica_sessions<'a>(&'a self, _user: &'a str, _current: Option<&'a Login>) -> TargetFuture<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Why sessions on some read replicas cannot be ended: they are not listed, or not reachable.
    fn replica_problems(&self) -> TargetFuture<'_, Vec<String>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// Makes a user with these rights until `until_unix`, in seconds since 1970. The system ends its logins by itself then, where it can.
    fn create<'a>(&'a self, login: &'a Login, privileges: &'a Privileges, until_unix: u64) -> TargetFuture<'a, ()>;

    /// The user that `create` made is gone, with its sessions, and what it owned is handed on. Also when it never was there.
    ///
    /// Where something of it has to stay, this is refused with what that is, and nobody logs in as the user any more.
    fn remove<'a>(&'a self, user: &'a str) -> TargetFuture<'a, ()>;
}

/// A user of an outside system, and what it logs in with.
pub struct Login {
    /// Its name, as the system has it.
    pub user: String,
    /// Its password. For a webhook: the key that signs requests.
    pub password: SecretBytes,
}

/// What a user that is made for a while may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privileges {
    /// The role whose rights the user gets. Redis has no roles: there it is another user. For a database it may also be SQL statements, the
    /// first of which begins with `GRANT`: see [`Rights::statements`].
    pub role: String,
}

impl Privileges {
    /// The SQL statements that give `user` its rights; `None` where it gets those of a role. `{{name}}` in the text stands for the user.
    /// The word `GRANT` alone means that the user gets no rights.
    #[must_use]
    pub fn statements(&self, user: &str) -> Option<Vec<String>> {
        let rest = self.role.strip_prefix("GRANT").filter(|rest| rest.is_empty() || rest.starts_with(' '))?;
        let sql = if rest.is_empty() { "" } else { self.role.as_str() };
        let statements = sql.split(';').map(str::trim).filter(|statement| !statement.is_empty());
        Some(statements.map(|statement| statement.replace("{{name}}", user)).collect())
    }
}

/// Which protocol an outside system speaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Kind {
    /// PostgreSQL.
    Postgres,
    /// MySQL and MariaDB.
    Mysql,
    /// Redis and Valkey, by their access control lists.
    Redis,
    /// Anything that answers the steps over HTTPS.
    Webhook,
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 4] = [Kind::Postgres, Kind::Mysql, Kind::Redis, Kind::Webhook];

    /// The word for it in settings, commands and records.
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

/// Where an outside system is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    /// What it speaks.
    pub kind: Kind,
    /// `host:port`, or the address of a webhook. Commas separate the servers of Redis, or a primary and then its read replicas.
    pub address: String,
    /// The database to log in to. Empty: the usual one.
    pub database: String,
    /// How the way there is protected.
    pub tls: Tls,
}

/// How the way to an outside system is protected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Tls {
    /// By TLS, with a certificate for the host's name.
    Verified {
        /// Who may sign that certificate, as PEM, and nobody else. `None`: the authorities that this machine believes.
        ca_pem: Option<String>,
    },
    /// By TLS, with a certificate for any name. Only for databases.
    CaOnly {
        /// Who may sign that certificate, as PEM.
        ca_pem: String,
    },
    /// Not at all: passwords can be read on the way. Only where somebody said so.
    Off,
}

/// Why an outside system did not do what it was asked. The text says what to do, and quotes no password.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TargetError {
    /// The system said no, and nothing has changed. The same will be refused again until somebody changes something.
    #[error("{0}")]
    Refused(String),
    /// It was not reached, or did not answer: what was asked may have happened, or may yet.
    #[error("{0}")]
    Unavailable(String),
}

impl TargetError {
    /// How long one call may take.
    pub const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);
    /// How long after a call was given up a database may still do what it was asked. It refuses a change that was held up on its way, but one that
    /// came in time may wait for a lock.
    pub const SETTLE_TIME: std::time::Duration = std::time::Duration::from_secs(8);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rights_are_those_of_a_role_or_statements() {
        let rights = |role: &str| Privileges { role: role.to_owned() }.statements("u");
        assert_eq!((rights("readers"), rights("GRANTED"), rights("GRANT")), (None, None, Some(Vec::new())));
        let text = "GRANT SELECT ON a TO \"{{name}}\"; GRANT b TO \"{{name}}\";";
        assert_eq!(rights(text), Some(vec!["GRANT SELECT ON a TO \"u\"".to_owned(), "GRANT b TO \"u\"".to_owned()]));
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
