//! Makes the second of two alternating users equal to the first: hosts, plugins, options, privileges and roles.

use super::accounts::Account;
use super::session::Session;
use crate::{Fault, Login};

/// What remains to be done after the accounts were made equal.
#[derive(Default)]
pub(super) struct Remaining {
    /// Accounts that existed before, and do not have the new password yet.
    pub(super) accounts: Vec<Account>,
    /// Accounts and the default roles that they need. MariaDB may have to log in as the user to set one.
    pub(super) default_roles: Vec<(String, String)>,
}

/// Gives the user one account for each password account of `first`, and no other. `own` are the accounts that it has now.
pub(super) async fn copy(session: &mut Session, login: &Login, own: &[Account], first: &str) -> Result<Remaining, Fault> {
    let mut models = session.accounts(first).await?.unwrap_or_default();
    models.retain(Account::has_password);
    if models.is_empty() {
        let (user, server) = (&login.user, &session.server);
        return Err(Fault::Refused(format!(
            "there is no user {first} with a password at {server} whose privileges can be copied to {user}"
        )));
    }
    let mut remaining = Remaining::default();
    for model in &models {
        let (wanted, found) = (model.named(&login.user), own.iter().find(|own| own.host == model.host));
        let (name, options) = (wanted.name(), wanted.options_from(found));
        if found.is_none() {
            session.create_account(&wanted, login).await?;
        } else if !options.is_empty() {
            session.change(&format!("ALTER USER {name}{options}"), &format!("give {wanted} the limits of {model}")).await?;
        }
        match copy_grants(session, found.unwrap_or(&wanted), model).await {
            Ok(role) => remaining.default_roles.extend(role.map(|role| (name, role))),
            Err(fault) => {
                // An incomplete user would log in and fail later.
                if found.is_none() {
                    session.change(&format!("DROP USER IF EXISTS {name}"), "drop a user").await?;
                }
                return Err(fault);
            }
        }
        remaining.accounts.extend(found.map(|_| wanted));
    }
    for extra in own.iter().filter(|own| own.has_password() && models.iter().all(|model| model.host != own.host)) {
        session
            .change(&format!("DROP USER {}", extra.name()), &format!("remove {extra}, as {first} has no such account"))
            .await?;
    }
    Ok(remaining)
}

/// Gives one account the privileges and roles of another. Returns the default role that it still needs.
async fn copy_grants(session: &mut Session, own: &Account, model: &Account) -> Result<Option<String>, Fault> {
    let (has, wanted) = (session.grants(&own.name()).await?, session.grants(&model.name()).await?);
    if wanted.has_exceptions {
        return Err(Fault::Refused(format!(
            "{model} has partial revokes, which cannot be copied: put its privileges into a role"
        )));
    }
    let changes = has.changes_to(&wanted, &own.name());
    for change in &changes {
        session.change(change, &format!("grant {own} the privileges of {model}")).await?;
    }
    // Revoking a role, also to grant it again, may clear the default role.
    let was_revoked = |role: &String| changes.iter().any(|change| change.starts_with(&format!("REVOKE {role} ")));
    let (has, wanted) = (has.default_role.or(own.default_role.clone()), wanted.default_role.or(model.default_role.clone()));
    Ok((has != wanted || wanted.as_ref().is_some_and(was_revoked)).then(|| wanted.unwrap_or_else(|| "NONE".to_owned())))
}
