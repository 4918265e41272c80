//! Applies the Vault-specific settings of auth mounts and roles to login tokens. Vault clients write them, and they are stored as
//! secrets.

use crate::decide::Context;
use crate::identity::{Issuer, TokenAttributes, jwt_principal};
use crate::ids::{EnvironmentName, Stamp};
use crate::limits::LOGIN_TTL_MS_MAX;
use crate::policy::vault_settings::{MACHINES, NO_DEFAULT_POLICY, TOKEN_USES, USERS, VAULT_ENV};
use crate::rejection::Rejection;
use crate::state::{AuthMount, AuthMountLimits, State};
use crate::token::{Login, Token};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

/// How long a person's login lasts if neither its role nor its mount says. The identity provider is asked only at login, so this
/// is also how long someone who is removed there keeps their access.
const PERSON_LOGIN_MS_DEFAULT: u64 = 24 * 60 * 60 * 1000;

impl State {
    /// How long a login through this issuer can last with all its renewals, in milliseconds.
    #[must_use]
    pub fn longest_login_ms(&self, issuer: &Issuer) -> u64 {
        let Ok(principal) = jwt_principal(&issuer.name, "anyone") else { return LOGIN_TTL_MS_MAX };
        let token = issuer.grants.token([0; 32], principal, Login::Jwt, false, &Context::at(Stamp(0)));
        let limited = apply_mount_limits(self, Some(Ipv4Addr::UNSPECIFIED.into()), token, None);
        let end = limited
            .ok()
            .and_then(|(token, _)| if token.terms.renewal_ms > 0 { token.terms.expires_latest } else { token.expires });
        end.map_or(LOGIN_TTL_MS_MAX, Stamp::as_ms)
    }
}

/// The Vault settings of a machine or user. `folder` selects the kind.
pub(super) fn login_settings<'a>(state: &'a State, folder: &str, name: &str) -> Option<&'a BTreeMap<String, String>> {
    state.custom_metadata(&EnvironmentName::parse(VAULT_ENV).ok()?, &format!("{folder}{name}"))
}

/// Sets a login token's use limit from its Vault settings.
pub(super) fn apply_use_limit(state: &State, mut token: Token) -> Token {
    let name = token.principal.as_str();
    let settings = match token.login {
        Login::Machine => name.strip_prefix("machine/").and_then(|name| login_settings(state, MACHINES, name)),
        Login::Password => login_settings(state, USERS, name),
        Login::Jwt | Login::Certificate => state.token_limits(&token).role,
        _ => None,
    };
    token.terms.uses_left = settings.and_then(|settings| settings.get(TOKEN_USES)?.parse().ok()).filter(|uses| *uses > 0);
    token
}

/// Applies the limits of the auth mount and of the role to the token of a login from `address`.
pub(super) fn apply_mount_limits(
    state: &State,
    address: Option<IpAddr>,
    mut token: Token,
    mut attributes: Option<TokenAttributes>,
) -> Result<(Token, Option<TokenAttributes>), Rejection> {
    let limits = state.token_limits(&token);
    let default_max_ms = default_max_ms(state, &token, &limits);
    cap_ttl(&mut token, &limits, default_max_ms);
    if limits.role_has(AuthMount::BIND_IP) {
        let unknown = || Rejection::invalid("the role binds tokens to the client's address, which is unknown");
        token.terms.networks = vec![address.ok_or_else(unknown)?.into()];
    }
    let is_bare = limits.role_has(NO_DEFAULT_POLICY);
    let is_batch = limits.is_batch();
    if is_batch {
        token.terms.renewal_ms = 0;
        token.terms.expires_latest = token.expires;
    }
    if is_bare || is_batch {
        let attributes = attributes.get_or_insert_with(|| TokenAttributes::new(token.accessor));
        attributes.is_bare |= is_bare;
        attributes.is_batch = is_batch;
    }
    Ok((token, attributes))
}

/// The longest lifetime of a person's login through a role that names no maximum, at a mount that names none either. A longer TTL
/// of the role or the mount extends it.
fn default_max_ms(state: &State, token: &Token, limits: &AuthMountLimits<'_>) -> Option<u64> {
    let issuer =
        state.issuer_of(&token.principal).filter(|issuer| token.login == Login::Jwt && state.identifies_people(issuer))?;
    let grants = &issuer.grants;
    let has_maximum = grants.ttl_ms.max(grants.ttl_ms_max) < LOGIN_TTL_MS_MAX
        || limits.role_has(AuthMount::LONGEST_TTL)
        || limits.role_has(AuthMount::EXPLICIT_MAX_MS)
        || limits.max_ms().is_some();
    if limits.role.is_none() || has_maximum || limits.is_periodic() {
        return None;
    }
    let ttl_ms = Some(grants.ttl_ms).filter(|ms| *ms < LOGIN_TTL_MS_MAX).or(limits.default_ms());
    Some(ttl_ms.unwrap_or(0).max(PERSON_LOGIN_MS_DEFAULT))
}

fn cap_ttl(token: &mut Token, limits: &AuthMountLimits<'_>, default_max_ms: Option<u64>) {
    let (created, Some(expires)) = (token.created, token.expires) else { return };
    let role_ttl_ms = expires.as_ms() - created.as_ms();
    let has_no_ttl = !limits.is_periodic() && (limits.role_has(AuthMount::NO_TTL) || role_ttl_ms == LOGIN_TTL_MS_MAX);
    let ttl_ms = limits.default_ms().filter(|_| has_no_ttl).into_iter().chain(limits.max_ms()).fold(role_ttl_ms, u64::min);
    let deadline = limits.deadline(created).or(default_max_ms.map(|ms| created.plus_ms(ms)));
    let latest = deadline.into_iter().chain(token.terms.expires_latest).min();
    token.expires = latest.into_iter().chain([created.plus_ms(ttl_ms)]).min();
    let is_fixed = token.login == Login::Jwt && !limits.role_has(AuthMount::RENEWABLE);
    token.terms.expires_latest = if is_fixed { token.expires } else { latest };
    if ttl_ms < role_ttl_ms && token.expires < token.terms.expires_latest {
        token.terms.renewal_ms = ttl_ms;
    }
}
