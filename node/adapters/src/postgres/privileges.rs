//! What the administrator lacks, each with the command that mends it.

use super::session::Session;
use super::{name, text};
use crate::Fault;

/// Why no user is changed on a standby.
pub(super) const STANDBY: &str = "this server is a read-only standby: point this connection at the primary";

pub(super) async fn is_standby(session: &Session) -> Result<bool, Fault> {
    let rows = session.rows("SELECT pg_is_in_recovery()", "show whether it is a standby").await?;
    Ok(rows.first().and_then(|row| row.get(0)) == Some("t"))
}

/// What the administrator lacks for managing other users. `None`: it is a superuser.
pub(super) async fn missing_privileges(session: &Session) -> Result<Option<Vec<String>>, Fault> {
    let own =
        "SELECT rolsuper, rolcreaterole, pg_has_role('pg_signal_backend', 'USAGE') FROM pg_roles WHERE rolname = current_user";
    let rows = session.rows(own, "list the privileges of the admin user").await?;
    let has = |index: usize| rows.first().and_then(|row| row.get(index)) == Some("t");
    let (is_superuser, makes_users, ends_sessions) = (has(0), has(1), has(2));
    let (administrator, mut missing) = (session.user(), Vec::new());
    if !makes_users {
        missing.push(format!("{administrator} may not change users: run `{}`", session.making_right()));
    }
    if !ends_sessions {
        missing.push(format!(
            "{administrator} may not terminate sessions, which an emergency rotation requires: run `{}`",
            session.ending_right()
        ));
    }
    Ok((!is_superuser).then_some(missing))
}

/// What is missing for `users` to rotate.
pub(super) async fn missing(session: &Session, users: &[&str]) -> Result<Vec<String>, Fault> {
    let administrator = session.user();
    let mut missing = Vec::from_iter(is_standby(session).await?.then(|| STANDBY.to_owned()));
    let found = known(session, users).await?;
    if let Some(first) = users.first().filter(|user| !found.iter().any(|found| found.name == **user)) {
        missing.push(format!("there is no user {first}: run `CREATE ROLE {} LOGIN`", name(first)));
    }
    // Whoever only changes its own password needs no right.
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
        } else if found.replicates && !session.has_owned_users() {
            missing.push(session.replication_problem(user));
        } else if session.has_owned_users() && !found.is_handed {
            missing.push(format!("{administrator} may not change {user}: run `{}`", session.changing_right(user)));
        }
    }
    Ok(missing)
}

struct Known {
    name: String,
    is_superuser: bool,
    replicates: bool,
    /// The administrator may change it, and make others its members.
    is_handed: bool,
}

async fn known(session: &Session, users: &[&str]) -> Result<Vec<Known>, Fault> {
    if users.is_empty() {
        return Ok(Vec::new());
    }
    let names = users.iter().map(|user| text(user)).collect::<Vec<_>>().join(", ");
    let question = format!(
        "SELECT rolname, rolsuper, pg_has_role(oid, 'MEMBER WITH ADMIN OPTION'), rolreplication FROM pg_roles WHERE rolname IN ({names}) ORDER BY 1"
    );
    let rows = session.rows(&question, "show its users").await?;
    let known = rows.iter().map(|row| Known {
        name: row.get(0).unwrap_or_default().to_owned(),
        is_superuser: row.get(1) == Some("t"),
        is_handed: row.get(2) == Some("t"),
        replicates: row.get(3) == Some("t"),
    });
    Ok(known.collect())
}
