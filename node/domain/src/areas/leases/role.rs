//! Which credentials can be asked for.

use crate::ids::{ConnectionName, CredsRoleName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// Where rules find credentials among the paths of their environment.
const FOLDER: &str = "creds/";

/// Credentials that can be asked for: where, with which rights, and for how long.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredsRole {
    /// Its name in its environment.
    pub name: CredsRoleName,
    /// The outside system in which users are made.
    pub connection: ConnectionName,
    /// Where the users get their rights from: a role of the outside system, or in Redis, which has no roles, another user. A text that begins
    /// with `GRANT` is SQL, and gives each user its rights.
    pub rights_of: String,
    /// How long a lease lasts where nothing else is said, and how long a renewal does, in milliseconds.
    pub ttl_ms: u64,
    /// How long it lasts at most, renewals included, in milliseconds.
    pub ttl_ms_max: u64,
    /// Counts changes, from 1.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Who changed it last.
    pub updated_by: PrincipalName,
}

impl CredsRole {
    /// Whether it can be kept as it is.
    ///
    /// # Errors
    /// When its times are out of bounds, or it names no rights.
    pub fn check(&self) -> Result<(), Rejection> {
        let (name, privileges) = (&self.name, &self.rights_of);
        let max = if self.uses_statements() { limits::STATEMENTS_BYTES_MAX } else { limits::USER_BYTES_MAX };
        if privileges.is_empty() || privileges.len() > max || privileges.contains(char::is_control) {
            return Err(Rejection::invalid(format!(
                "dynamic credentials role {name}: name the database role whose privileges its users get, in at most {max} bytes"
            )));
        }
        let is_allowed =
            |statement: &str| (statement.starts_with("GRANT ") && statement.contains("{{name}}")) || sets_default(statement);
        if self.uses_statements() && !self.statements().all(is_allowed) {
            return Err(Rejection::invalid(format!(
                "dynamic credentials role {name}: each statement must begin with GRANT and name the user as {{{{name}}}}. \
                 ALTER DEFAULT PRIVILEGES … GRANT and ALTER ROLE \"{{{{name}}}}\" SET may follow"
            )));
        }
        if self.ttl_ms < limits::LEASE_MS_MIN || self.ttl_ms > self.ttl_ms_max || self.ttl_ms_max > limits::LEASE_MS_MAX {
            return Err(Rejection::invalid(format!(
                "dynamic credentials role {name}: the lease TTL must be at least a second and at most the maximum TTL, which is \
                 limited to 32 days"
            )));
        }
        Ok(())
    }

    /// Whether users get their rights by SQL statements, and not from a role.
    pub(crate) fn uses_statements(&self) -> bool {
        self.rights_of == "GRANT" || self.rights_of.starts_with("GRANT ")
    }

    /// Whether it has something that builds below level 8 reject.
    #[must_use]
    pub fn needs_acl_level(&self) -> bool {
        self.name.as_str().len() > limits::IDENTITY_NAME_BYTES_MAX
            || (self.uses_statements() && self.statements().any(sets_default))
    }

    fn statements(&self) -> impl Iterator<Item = &str> {
        self.rights_of.split(';').map(str::trim).filter(|statement| !statement.is_empty() && *statement != "GRANT")
    }

    pub(crate) fn size_hint(&self) -> usize {
        self.rights_of.len()
    }
}

/// Whether a PostgreSQL statement grants the user privileges on future objects, or sets one of its session defaults. Dropping the user
/// undoes both. Other forms of `ALTER ROLE` could rename the user or extend its life.
#[must_use]
pub fn sets_default(statement: &str) -> bool {
    let upper = statement.to_ascii_uppercase();
    match upper.split_whitespace().collect::<Vec<_>>().as_slice() {
        ["ALTER", "DEFAULT", "PRIVILEGES", rest @ .., "TO", "\"{{NAME}}\""] => {
            rest.contains(&"GRANT") && statement.contains("{{name}}")
        }
        ["ALTER", "ROLE" | "USER", "\"{{NAME}}\"", "SET", _, ..] => statement.contains("{{name}}"),
        _ => false,
    }
}

/// The path at which a rule allows credentials of a role.
///
/// # Errors
/// Never for the name of a role: it fits a path.
pub fn creds_path(role: &str) -> Result<SecretPath, Rejection> {
    Ok(SecretPath::parse(&creds_prefix(role))?)
}

/// The path under which a rule allows credentials of roles, or leases, whose names begin so.
#[must_use]
pub fn creds_prefix(prefix: &str) -> String {
    format!("{FOLDER}{prefix}")
}
