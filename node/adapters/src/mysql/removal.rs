//! The end of a user that was made for a while.

use std::collections::BTreeSet;

use super::Mysql;
use super::accounts::Account;
use super::quoting::text;
use super::session::{Session, told};
use crate::{Fault, Outside as _};

/// What runs with the rights of its maker, and stops working without it.
const MADE: [(&str, &str); 4] = [
    ("view", "SELECT CONCAT(table_schema, '.', table_name) FROM information_schema.views"),
    ("routine", "SELECT CONCAT(routine_schema, '.', routine_name) FROM information_schema.routines"),
    ("trigger", "SELECT CONCAT(trigger_schema, '.', trigger_name) FROM information_schema.triggers"),
    ("event", "SELECT CONCAT(event_schema, '.', event_name) FROM information_schema.events"),
];

pub(super) async fn remove(server: &Mysql, user: &str) -> Result<(), Fault> {
    let mut session = server.enter_primary().await?;
    // Logins end first: they stay ended when a later step fails.
    let accounts = session.lock(user).await?;
    if accounts.is_empty() {
        return Ok(());
    }
    session.end_sessions(user).await?;
    // Before the user is dropped, so that a failure is retried.
    server.end_replica_sessions(user, None).await?;
    let mut left = BTreeSet::new();
    for account in &accounts {
        let definer = format!("{user}@{}", account.host);
        left.extend(defined_by(&mut session, &definer).await?);
        // The administrator sees only objects on which it has a privilege. With the user's roles it sees all that the user could create.
        for role in session.grants(&account.name()).await?.roles() {
            // A session of its own: SET ROLE deactivates the roles that the administrator's privileges may come from.
            let mut with_role = server.enter().await?;
            match with_role.change(&format!("SET ROLE {role}"), "activate a role").await {
                Ok(()) => left.extend(defined_by(&mut with_role, &definer).await?),
                // MySQL itself refuses to drop a definer. An administrator of MariaDB who can read everything has seen it all.
                Err(Fault::Refused(_)) if !session.is_mariadb || session.own_grants().await?.has("SELECT") => {}
                Err(Fault::Refused(_)) => {
                    let (own, role) = (session.own(), told(role));
                    return Err(Fault::Refused(format!(
                        "{user} is locked, but stays, because {own} cannot see the views that may depend on it: run `GRANT {role} TO {own} \
                         WITH ADMIN OPTION`"
                    )));
                }
                Err(away) => return Err(away),
            }
        }
    }
    if !left.is_empty() {
        return Err(Fault::Refused(format!(
            "{user} is locked but was not dropped, because these objects depend on it: {}. Recreate them as another user",
            Vec::from_iter(left).join(", ")
        )));
    }
    let names = accounts.iter().map(Account::name).collect::<Vec<_>>().join(", ");
    session.change(&format!("DROP USER IF EXISTS {names}"), &format!("remove {user}")).await
}

async fn defined_by(session: &mut Session, definer: &str) -> Result<Vec<String>, Fault> {
    let mut found = Vec::new();
    for (kind, question) in MADE {
        let made =
            session.rows(&format!("{question} WHERE definer = {}", text(definer)), "list the objects that its users own").await?;
        found.extend(made.into_iter().flatten().map(|name| format!("{kind} {name}")));
    }
    Ok(found)
}
