//! Settings of machines and users that only Vault knows. Clients of Vault write them, and they are kept as secrets.

use crate::identity::TokenNote;
use crate::ids::EnvironmentName;
use crate::limits::LOGIN_TTL_MS_MAX;
use crate::operation::ENTITIES_LEVEL;
use crate::policy::vault_settings::{BARE, HOME, MACHINES, TOKEN_USES, USERS};
use crate::rejection::Rejection;
use crate::state::{AuthMount, State, TokenLimits};
use crate::token::{Login, Token};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// These settings of the machine or user with this name. `folder` says which of both it is.
pub(super) fn said_of<'a>(state: &'a State, folder: &str, name: &str) -> Option<&'a BTreeMap<String, String>> {
    state.said_at(&EnvironmentName::parse(HOME).ok()?, &format!("{folder}{name}"))
}

/// The token of a login with the number of uses that these settings allow.
pub(super) fn settled(state: &State, mut token: Token) -> Token {
    let name = token.principal.as_str();
    let said = match token.login {
        Login::Machine => name.strip_prefix("machine/").and_then(|name| said_of(state, MACHINES, name)),
        Login::Password => said_of(state, USERS, name),
        Login::Jwt | Login::Certificate => state.token_limits(&token).role,
        _ => None,
    };
    token.terms.uses_left = said.and_then(|said| said.get(TOKEN_USES)?.parse().ok()).filter(|uses| *uses > 0);
    token
}

/// Applies the limits of the auth mount and of the role to the token of a login from `address`.
pub(super) fn limited(
    state: &State,
    address: Option<IpAddr>,
    (mut token, mut note): (Token, Option<TokenNote>),
) -> Result<(Token, Option<TokenNote>), Rejection> {
    let limits = state.token_limits(&token);
    shorten(&mut token, &limits);
    if limits.role_has(AuthMount::BIND_IP) {
        let unknown = || Rejection::invalid("the role binds tokens to the client's address, which is unknown");
        token.terms.networks = vec![address.ok_or_else(unknown)?.into()];
    }
    let (is_bare, is_batch) = (limits.role_has(BARE), limits.is_batch());
    if is_batch {
        (token.terms.renewal_ms, token.terms.expires_latest) = (0, token.expires);
    }
    if (is_bare || is_batch) && state.members.level() >= ENTITIES_LEVEL {
        let note = note.get_or_insert_with(|| TokenNote::new(token.accessor));
        note.is_bare |= is_bare;
        note.is_batch = is_batch;
    }
    Ok((token, note))
}

fn shorten(token: &mut Token, limits: &TokenLimits<'_>) {
    let (created, Some(expires)) = (token.created, token.expires) else { return };
    let of_role = expires.as_ms() - created.as_ms();
    let has_no_ttl = !limits.is_periodic() && (limits.role_has(AuthMount::NO_TTL) || of_role == LOGIN_TTL_MS_MAX);
    let ttl_ms = limits.default_ms().filter(|_| has_no_ttl).into_iter().chain(limits.max_ms()).fold(of_role, u64::min);
    let latest = limits.deadline(created).into_iter().chain(token.terms.expires_latest).min();
    token.expires = latest.into_iter().chain([created.plus_ms(ttl_ms)]).min();
    let is_fixed = token.login == Login::Jwt && !limits.role_has(AuthMount::RENEWABLE);
    token.terms.expires_latest = if is_fixed { token.expires } else { latest };
    if ttl_ms < of_role && token.expires < token.terms.expires_latest {
        token.terms.renewal_ms = ttl_ms;
    }
}
