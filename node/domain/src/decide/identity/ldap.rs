//! Logins of people whom a directory (LDAP) knows. The door asks it whether the password is somebody's and which groups he is in. The state says what
//! that gives: what all of its people get, and the policies of each role that is about him or about one of his groups.

use super::login::{Failed, NotYet, Passed};
use crate::decide::Context;
use crate::identity::{DirectoryLogin, FailedBy, GROUPS, Issuer, PERSON, TokenNote};
use crate::limits;
use crate::operation::DIRECTORIES_LEVEL;
use crate::rejection::Rejection;
use crate::state::State;
use crate::token::Token;

/// The name under which clients of Vault find who has logged in.
const USERNAME: &str = "username";

pub(super) fn judge(state: &State, context: &Context, login: &DirectoryLogin) -> Result<Passed, NotYet> {
    state.check_feature(DIRECTORIES_LEVEL, "LDAP login").map_err(NotYet::Moved)?;
    let (event, mut token) = super::jwt::judge(state, context, &login.person)?;
    let all = state.identity.issuer(&login.person.issuer).filter(|all| all.is_directory());
    let all = all.ok_or(NotYet::Failed(Failed { user: None, cause: FailedBy::Keys }))?;
    let roles = login.roles.iter().filter_map(|name| state.identity.issuer(name));
    let mut grants = all.grants.clone();
    for role in roles.filter(|role| role.keys == all.keys && is_about(role, login)) {
        grants.add(&role.grants);
    }
    (token.policies, token.roles) = (grants.policies, grants.roles);
    // None is left out: it may be the one that denies something.
    if token.policies.len() > limits::TOKEN_POLICIES_MAX || token.roles.len() > limits::TOKEN_ROLES_MAX {
        let most = limits::TOKEN_POLICIES_MAX;
        return Err(NotYet::Moved(Rejection::Limit(format!("this user's groups have more than {most} policies in total"))));
    }
    Ok((event, token))
}

/// Whether a role is about this person or one of his groups. One that is about neither gives nothing here.
fn is_about(role: &Issuer, login: &DirectoryLogin) -> bool {
    let fits = |(claim, wanted): (&String, &String)| match claim.as_str() {
        PERSON => *wanted == login.person.subject,
        GROUPS => login.groups.contains(wanted),
        _ => false,
    };
    !role.bound_claims.is_empty() && role.bound_claims.iter().all(fits)
}

/// The token with the settings that only clients of Vault know, and a note of who logged in.
pub(super) fn settled(login: &DirectoryLogin, mut token: Token) -> (Token, Option<TokenNote>) {
    token.terms.uses_left = (login.uses > 0).then_some(login.uses);
    let name = limits::cut(login.person.subject.clone(), limits::CERTIFICATE_NAME_BYTES_MAX);
    let metadata = [(USERNAME.to_owned(), name)].into();
    let note = TokenNote { is_bare: login.is_bare, metadata, ..TokenNote::new(token.accessor) };
    (token, Some(note))
}
