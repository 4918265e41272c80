//! Makes the second of two alternating users equal to the first: hosts, plugins, options, privileges and roles.

use super::accounts::Account;
use super::session::Session;
use crate::{Login, TargetError};

/// What remains to be done after the accounts were made equal.
#[derive(Default)]
pub(super) struct PendingChanges {
    /// Accounts that existed before, and do not have the new password yet.
    pub(super) accounts: Vec<Account>,
    /// Accounts and the default roles that they need. MariaDB may have to log in as the user to set one.
    pub(super) default_roles: Vec<(String, String)>,
}

/// Gives the user one account for each password account of `first`, and no other. `existing` are its current accounts.
pub(super) async fn copy(
    session: &mut Session,
    login: &Login,
    existing: &[Account],
    first: &str,
) -> Result<PendingChanges, TargetError> {
    let mut templates = session.accounts(first).await?.unwrap_or_default();
    templates.retain(Account::has_password);
    if templates.is_empty() {
        let user = &login.user;
        let server = &session.server;
        return Err(TargetError::Refused(format!(
            "there is no user {first} with a password at {server} whose privileges can be copied to {user}"
        )));
    }
    let mut remaining = PendingChanges::default();
    for template in &templates {
        let wanted = template.with_user(&login.user);
        let found = existing.iter().find(|existing| existing.host == template.host);
        let name = wanted.name();
        let options = wanted.options_from(found);
        if found.is_none() {
            session.create_account(&wanted, login).await?;
        } else if !options.is_empty() {
            session.execute(&format!("ALTER USER {name}{options}"), &format!("give {wanted} the limits of {template}")).await?;
        }
        match copy_grants(session, found.unwrap_or(&wanted), template).await {
            Ok(role) => remaining.default_roles.extend(role.map(|role| (name, role))),
            Err(error) => {
                // An incomplete user would log in and fail later.
                if found.is_none() {
                    session.execute(&format!("DROP USER IF EXISTS {name}"), "drop a user").await?;
                }
                return Err(error);
            }
        }
        remaining.accounts.extend(found.map(|_| wanted));
    }
    for extra in existing
        .iter()
        .filter(|existing| existing.has_password() && templates.iter().all(|template| template.host != existing.host))
    {
        session
            .execute(&format!("DROP USER {}", extra.name()), &format!("remove {extra}, as {first} has no such account"))
            .await?;
    }
    Ok(remaining)
}

/// Gives one account the privileges and roles of another. Returns the default role that it still needs.
async fn copy_grants(session: &mut Session, existing: &Account, template: &Account) -> Result<Option<String>, TargetError> {
    let current = session.grants(&existing.name()).await?;
    let wanted = session.grants(&template.name()).await?;
    if wanted.has_partial_revokes {
        return Err(TargetError::Refused(format!(
            "{template} has partial revokes, which cannot be copied: put its privileges into a role"
        )));
    }
    let changes = current.changes_to(&wanted, &existing.name());
    for change in &changes {
        session.execute(change, &format!("grant {existing} the privileges of {template}")).await?;
    }
    // Revoking a role, also to grant it again, may clear the default role.
    let was_revoked = |role: &String| changes.iter().any(|change| change.starts_with(&format!("REVOKE {role} ")));
    let current = current.default_role.or(existing.default_role.clone());
    let wanted = wanted.default_role.or(template.default_role.clone());
    Ok((current != wanted || wanted.as_ref().is_some_and(was_revoked)).then(|| wanted.unwrap_or_else(|| "NONE".to_owned())))
}
