//! What an identity provider's statement adds to a login: the second factor, the entity with its groups, and the profile.

use crate::decide::Context;
use crate::decide::areas::{AuthenticatedUser, people};
use crate::event::Event;
use crate::identity::{LoginCommand, ProviderAssertion};
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

/// Sets the second factor of the login's token, and returns the records that follow it.
///
/// # Errors
/// `NotLoggedIn` has a cause that only the operator may learn.
pub(super) fn apply_statement(
    state: &State,
    context: &Context,
    login: &LoginCommand,
    statement: &ProviderAssertion,
    token: &mut Token,
) -> Result<Vec<Event>, Rejection> {
    let subject = match login {
        LoginCommand::Jwt(login) => &login.subject,
        LoginCommand::Directory(login) => &login.person.subject,
        _ => return Err(Rejection::invalid("only a JWT, OIDC or LDAP login has a provider's statement")),
    };
    let principal = &token.principal;
    let issuer = state.issuer_of(principal).ok_or_else(|| Rejection::not_found("the issuer of", principal))?;
    let mut records = AuthenticatedUser { issuer, principal, subject, statement }.entity_records(state, context)?;
    if state.identifies_people(issuer) {
        records.extend(people::profile_records(state, principal, &statement.attributes, context.stamp));
    }
    token.mfa = statement.attributes.mfa && state.proves_mfa(issuer);
    Ok(records)
}
