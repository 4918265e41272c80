//! Roles for dynamic credentials.

use crate::ids::{ConnectionName, CredsRoleName, PrincipalName, SecretPath, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// The path prefix by which policies refer to dynamic credentials.
const FOLDER: &str = "creds/";

/// A dynamic credentials role: the target system, the users' privileges and the lease TTLs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredsRole {
    /// Its name in its environment.
    pub name: CredsRoleName,
    /// The connection to the external system in which users are created.
    pub connection: ConnectionName,
    /// The source of the users' privileges: a role of the external system or, in Redis, which has no roles, a template user. Text
    /// that begins with `GRANT` is SQL that is run for each user.
    pub rights_of: String,
    /// The default lease TTL and renewal increment, in milliseconds.
    pub ttl_ms: u64,
    /// The maximum lease TTL, including renewals, in milliseconds.
    pub ttl_ms_max: u64,
    /// Starts at 1 and increases with each change.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Who changed it last.
    pub updated_by: PrincipalName,
}

impl CredsRole {
    /// Validates the role.
    ///
    /// # Errors
    /// If a TTL is out of range, or the privileges are missing or invalid.
    pub fn check(&self) -> Result<(), Rejection> {
        let name = &self.name;
        let privileges = &self.rights_of;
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

    /// Whether users get their privileges from SQL statements rather than from a role.
    pub(crate) fn uses_statements(&self) -> bool {
        self.rights_of == "GRANT" || self.rights_of.starts_with("GRANT ")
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

/// Returns the policy path for a role's credentials.
///
/// # Errors
/// If the result is not a valid path, which cannot happen for a valid role name.
pub fn creds_path(role: &str) -> Result<SecretPath, Rejection> {
    Ok(SecretPath::parse(&creds_prefix(role))?)
}

/// Returns the policy path prefix for the roles or leases whose names start with `prefix`.
#[must_use]
pub fn creds_prefix(prefix: &str) -> String {
    format!("{FOLDER}{prefix}")
}
