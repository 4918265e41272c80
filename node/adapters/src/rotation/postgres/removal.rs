//! Removes a dynamic PostgreSQL user.
//!
//! A role cannot be dropped while it owns objects or has privileges in any database, so both are cleared in each database first.

use super::roles::{RoleState, unblock_sql};
use super::session::Session;
use super::{BEGIN, Postgres, name, text};
use crate::{RotationTarget as _, TargetError};

pub(super) async fn remove(server: &Postgres, user: &str) -> Result<(), TargetError> {
    let session = server.connect_primary().await?;
    let Some(can_log_in) = RoleState::load(&session, user, None).await?.can_log_in else { return Ok(()) };
    let quoted = name(user);
    // Lock first, so that logins stay disabled if a later step fails.
    let lock = if can_log_in { format!("{}ALTER ROLE {quoted} NOLOGIN;", unblock_sql(user)) } else { String::new() };
    session.execute(&format!("{BEGIN}{lock}COMMIT"), &format!("lock the account {user}"), &[user]).await?;
    // Membership in the role allows terminating its sessions and reassigning its objects.
    let grant = format!("{BEGIN}{}GRANT {quoted} TO CURRENT_USER; COMMIT", unblock_sql(user));
    session.execute(&grant, &format!("reassign the objects that {user} owns"), &[user]).await?;
    session.end_sessions(user).await?;
    // Before the user is dropped: afterwards its sessions have no name to be found by.
    server.end_replica_sessions(user, None).await?;

    let reassign = reassign_sql(&session, user).await?;
    let clear = format!("{BEGIN}{reassign}DROP OWNED BY {quoted}; COMMIT");
    let mut blockers = Vec::new();
    for database in databases(&session, user).await? {
        let cleared = async {
            let db_session = server.connect_to(&database).await?;
            db_session.execute(&clear, &format!("reassign the objects that {user} owns in {database}"), &[user]).await
        };
        match cleared.await {
            Err(TargetError::Refused(why)) => blockers.push(why),
            result => result?,
        }
    }
    session.execute(&clear, &format!("reassign the objects that {user} owns"), &[user]).await?;
    let dropped = session.execute(&format!("{BEGIN}DROP ROLE {quoted}; COMMIT"), &format!("remove {user}"), &[user]).await;
    dropped.map_err(|error| match error {
        TargetError::Refused(why) => {
            blockers.push(why);
            let blockers = blockers.join("; ");
            let help = format!("run `DROP OWNED BY {quoted}` there as the owner");
            TargetError::Refused(format!(
                "{user} cannot log in any more, but was not dropped because it still owns objects: {blockers}: {help}"
            ))
        }
        other => other,
    })
}

/// Lists the other databases in which objects depend on the user.
async fn databases(session: &Session, user: &str) -> Result<Vec<String>, TargetError> {
    let query = format!(
        "SELECT DISTINCT d.datname FROM pg_shdepend s JOIN pg_database d ON d.oid = s.dbid JOIN pg_roles r ON r.oid = s.refobjid \
         WHERE s.refclassid = 'pg_authid'::regclass AND r.rolname = {} AND d.datname <> current_database() ORDER BY 1",
        text(user)
    );
    let rows = session.query(&query, "list the objects that its users own").await?;
    Ok(rows.iter().filter_map(|row| row.get(0).map(str::to_owned)).collect())
}

/// Returns the statement that reassigns the user's objects to its parent role; empty if it has neither. Fails if it has objects
/// but no role: functions and views run with their owner's privileges, so the administrator must not own them.
async fn reassign_sql(session: &Session, user: &str) -> Result<String, TargetError> {
    let query = format!(
        "SELECT (SELECT r.rolname FROM pg_auth_members m JOIN pg_roles r ON r.oid = m.roleid \
         WHERE m.member = u.oid AND pg_has_role(r.oid, 'USAGE') ORDER BY 1 LIMIT 1), \
         EXISTS (SELECT FROM pg_shdepend s WHERE s.refclassid = 'pg_authid'::regclass AND s.refobjid = u.oid AND s.deptype = 'o') \
         FROM pg_roles u WHERE u.rolname = {}",
        text(user)
    );
    let rows = session.query(&query, "list the objects that its users own").await?;
    let column = |index: usize| rows.first().and_then(|row| row.get(index));
    let quoted = name(user);
    match (column(0), column(1)) {
        (Some(new_owner), _) => Ok(format!("REASSIGN OWNED BY {quoted} TO {};", name(new_owner))),
        (None, Some("t")) => Err(TargetError::Refused(format!(
            "{user} cannot log in any more, but was not dropped because it still owns objects, which would run with the \
             privileges of {} if reassigned: run `REASSIGN OWNED BY {quoted} TO …; DROP OWNED BY {quoted}` in each database, \
             naming a role with no more privileges than {user}",
            session.user()
        ))),
        _ => Ok(String::new()),
    }
}
