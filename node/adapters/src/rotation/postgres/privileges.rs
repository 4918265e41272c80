//! Finds the privileges that the administrator lacks, each with the command that grants it.

use super::session::Session;
use super::{name, text};
use crate::TargetError;

/// The error for changing a user on a standby.
pub(super) const STANDBY: &str = "this server is a read-only standby: point this connection at the primary";

pub(super) async fn is_standby(session: &Session) -> Result<bool, TargetError> {
    let rows = session.query("SELECT pg_is_in_recovery()", "show whether it is a standby").await?;
    Ok(rows.first().and_then(|row| row.get(0)) == Some("t"))
}

/// What the administrator lacks for managing other users. `None`: it is a superuser.
pub(super) async fn missing_privileges(session: &Session) -> Result<Option<Vec<String>>, TargetError> {
    let query =
        "SELECT rolsuper, rolcreaterole, pg_has_role('pg_signal_backend', 'USAGE') FROM pg_roles WHERE rolname = current_user";
    let rows = session.query(query, "list the privileges of the admin user").await?;
    let has = |index: usize| rows.first().and_then(|row| row.get(index)) == Some("t");
    let is_superuser = has(0);
    let can_create_roles = has(1);
    let can_terminate = has(2);
    let administrator = session.user();
    let mut missing = Vec::new();
    if !can_create_roles {
        missing.push(format!("{administrator} may not change users: run `{}`", session.createrole_sql()));
    }
    if !can_terminate {
        missing.push(format!(
            "{administrator} may not terminate sessions, which an emergency rotation requires: run `{}`",
            session.signal_backend_sql()
        ));
    }
    Ok((!is_superuser).then_some(missing))
}

/// Returns the problems that prevent rotating `users`.
pub(super) async fn rotation_problems(session: &Session, users: &[&str]) -> Result<Vec<String>, TargetError> {
    let administrator = session.user();
    let mut missing = Vec::from_iter(is_standby(session).await?.then(|| STANDBY.to_owned()));
    let found = find_roles(session, users).await?;
    if let Some(first) = users.first().filter(|user| !found.iter().any(|found| found.name == **user)) {
        missing.push(format!("there is no user {first}: run `CREATE ROLE {} LOGIN`", name(first)));
    }
    // Changing one's own password needs no privilege.
    if users.iter().all(|user| *user == administrator) {
        return Ok(missing);
    }
    let Some(privileges) = missing_privileges(session).await? else { return Ok(missing) };
    missing.extend(privileges);
    for found in found.iter().filter(|found| found.name != administrator) {
        let user = &found.name;
        if found.is_superuser {
            missing.push(format!(
                "{user} is a superuser, which only a superuser can change: run `ALTER ROLE {} NOSUPERUSER`",
                name(user)
            ));
        } else if found.replicates && !session.needs_admin_option() {
            missing.push(session.replication_problem(user));
        } else if session.needs_admin_option() && !found.has_admin_option {
            missing.push(format!("{administrator} may not change {user}: run `{}`", session.admin_option_sql(user)));
        }
    }
    Ok(missing)
}

struct ExistingRole {
    name: String,
    is_superuser: bool,
    replicates: bool,
    /// The administrator may alter the role and grant membership in it.
    has_admin_option: bool,
}

async fn find_roles(session: &Session, users: &[&str]) -> Result<Vec<ExistingRole>, TargetError> {
    if users.is_empty() {
        return Ok(Vec::new());
    }
    let names = users.iter().map(|user| text(user)).collect::<Vec<_>>().join(", ");
    let query = format!(
        "SELECT rolname, rolsuper, pg_has_role(oid, 'MEMBER WITH ADMIN OPTION'), rolreplication FROM pg_roles WHERE rolname IN ({names}) ORDER BY 1"
    );
    let rows = session.query(&query, "show its users").await?;
    let roles = rows.iter().map(|row| ExistingRole {
        name: row.get(0).unwrap_or_default().to_owned(),
        is_superuser: row.get(1) == Some("t"),
        has_admin_option: row.get(2) == Some("t"),
        replicates: row.get(3) == Some("t"),
    });
    Ok(roles.collect())
}
