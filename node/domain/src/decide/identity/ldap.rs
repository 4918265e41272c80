//! LDAP logins. The API layer verifies the password and fetches the user's groups. The token gets the mount's base grants, plus
//! those of each role that matches the user or one of their groups.

use super::login::{Authenticated, FailedLogin, LoginError};
use crate::decide::Context;
use crate::identity::{GROUPS, Issuer, LdapLogin, LoginFailure, PERSON, TokenAttributes};
use crate::limits;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

/// The token metadata key in which Vault clients expect the user name.
const USERNAME: &str = "username";

pub(super) fn authenticate(state: &State, context: &Context, login: &LdapLogin) -> Result<Authenticated, LoginError> {
    let (event, mut token) = super::jwt::authenticate(state, context, &login.person)?;
    let base = state.identity.issuer(&login.person.issuer).filter(|base| base.is_ldap());
    let base = base.ok_or(LoginError::Failed(FailedLogin { user: None, cause: LoginFailure::Keys }))?;
    let roles = login.roles.iter().filter_map(|name| state.identity.issuer(name));
    let mut grants = base.grants.clone();
    for role in roles.filter(|role| role.keys == base.keys && role_matches(role, login)) {
        grants.add(&role.grants);
    }
    token.policies = grants.policies;
    token.roles = grants.roles;
    // Fails instead of truncating, because a dropped policy could contain a deny rule.
    if token.policies.len() > limits::TOKEN_POLICIES_MAX || token.roles.len() > limits::TOKEN_ROLES_MAX {
        let max = limits::TOKEN_POLICIES_MAX;
        return Err(LoginError::Rejected(Rejection::Limit(format!("this user's groups have more than {max} policies in total"))));
    }
    Ok((event, token))
}

/// Whether all of a role's bound claims match the user or their groups. A role without bound claims never matches.
fn role_matches(role: &Issuer, login: &LdapLogin) -> bool {
    let is_match = |(claim, wanted): (&String, &String)| match claim.as_str() {
        PERSON => *wanted == login.person.subject,
        GROUPS => login.groups.contains(wanted),
        _ => false,
    };
    !role.bound_claims.is_empty() && role.bound_claims.iter().all(is_match)
}

/// Applies the Vault-specific token settings, and returns token attributes that contain the user name.
pub(super) fn apply_settings(login: &LdapLogin, mut token: Token) -> (Token, Option<TokenAttributes>) {
    token.terms.uses_left = (login.uses > 0).then_some(login.uses);
    let name = limits::truncate(login.person.subject.clone(), limits::CERTIFICATE_NAME_BYTES_MAX);
    let metadata = [(USERNAME.to_owned(), name)].into();
    let attributes = TokenAttributes { is_bare: login.is_bare, metadata, ..TokenAttributes::new(token.accessor) };
    (token, Some(attributes))
}
