//! Removes a dynamic MySQL user.

use std::collections::BTreeSet;

use super::Mysql;
use super::accounts::Account;
use super::quoting::literal;
use super::session::{Session, display_sql};
use crate::{RotationTarget as _, TargetError};

/// Queries for objects that run with their definer's privileges, and break if it is dropped.
const DEFINER_QUERIES: [(&str, &str); 4] = [
    ("view", "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.views"),
    ("routine", "SELECT CONCAT(routine_schema, '.', routine_name) FROM information_schema.routines"),
    ("trigger", "SELECT CONCAT(trigger_schema, '.', trigger_name) FROM information_schema.triggers"),
    ("event", "SELECT CONCAT(event_schema, '.', event_name) FROM information_schema.events"),
];

pub(super) async fn remove(server: &Mysql, user: &str) -> Result<(), TargetError> {
    let mut session = server.connect_primary().await?;
    // Lock first, so that logins stay disabled if a later step fails.
    let accounts = session.lock(user).await?;
    if accounts.is_empty() {
        return Ok(());
    }
    session.end_sessions(user).await?;
    // Before the user is dropped, so that a failure is retried.
    server.end_replica_sessions(user, None).await?;
    let dependents = dependents_of(session, user, &accounts).await?;
    if !dependents.is_empty() {
        return Err(TargetError::Refused(format!(
            "{user} is locked but was not dropped, because these objects depend on it: {}. Recreate them as another user",
            Vec::from_iter(dependents).join(", ")
        )));
    }
    let names = accounts.iter().map(Account::name).collect::<Vec<_>>().join(", ");
    server.connect_primary().await?.execute(&format!("DROP USER IF EXISTS {names}"), &format!("remove {user}")).await
}

/// Lists the objects that depend on the user.
///
/// Closes the session, because `SET ROLE` deactivates the roles that the administrator's privileges may come from. A second one
/// is not opened beside it, because a full server has only one connection for administrators.
async fn dependents_of(mut session: Session, user: &str, accounts: &[Account]) -> Result<BTreeSet<String>, TargetError> {
    // MySQL itself refuses to drop a definer, and on MariaDB an administrator with global SELECT sees every object.
    let may_skip_roles = !session.is_mariadb || session.own_grants().await?.has("SELECT");
    let mut dependents = BTreeSet::new();
    let mut definers = Vec::new();
    for account in accounts {
        let definer = format!("{user}@{}", account.host);
        dependents.extend(defined_by(&mut session, &definer).await?);
        definers.push((definer, session.grants(&account.name()).await?));
    }
    // The administrator sees only objects on which it has a privilege. With the user's roles it sees all that the user could create.
    for (definer, grants) in &definers {
        for role in grants.roles() {
            match session.execute(&format!("SET ROLE {role}"), "activate a role").await {
                Ok(()) => dependents.extend(defined_by(&mut session, definer).await?),
                Err(TargetError::Refused(_)) if may_skip_roles => {}
                Err(TargetError::Refused(_)) => {
                    let admin = session.current_user();
                    let role = display_sql(role);
                    return Err(TargetError::Refused(format!(
                        "{user} is locked, but stays, because {admin} cannot see the views that may depend on it: run `GRANT {role} TO {admin} \
                         WITH ADMIN OPTION`"
                    )));
                }
                Err(error) => return Err(error),
            }
        }
    }
    Ok(dependents)
}

async fn defined_by(session: &mut Session, definer: &str) -> Result<Vec<String>, TargetError> {
    let mut found = Vec::new();
    for (kind, query) in DEFINER_QUERIES {
        let rows = session
            .query(&format!("{query} WHERE definer = {}", literal(definer)), "list the objects that its users own")
            .await?;
        found.extend(rows.into_iter().flatten().map(|name| format!("{kind} {name}")));
    }
    Ok(found)
}
