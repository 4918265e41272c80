//! JWT logins and their issuers. The API layer verifies the signature and claims; this module decides what the login grants.

use super::done;
use super::login::{Authenticated, FailedLogin, LoginError};
use crate::decide::{Context, DecideResult, RequestContext};
use crate::event::Event;
use crate::identity::{Grants, GroupsClaim, IdentityEvent, Issuer, IssuerKeys, JwtLogin, LoginFailure, jwt_principal};
use crate::ids::{IdentityName, PolicyName};
use crate::limits;
use crate::policy::Capability;
use crate::redaction::contains_token;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::{AuthMount, State};
use crate::token::{Login, is_within};

/// Returns the issuer, if it is still at the version that the API layer verified against.
fn issuer_at_version<'a>(state: &'a State, name: &IdentityName, version: u64) -> Result<&'a Issuer, LoginError> {
    let issuer = state.identity.issuer(name);
    let issuer = issuer.ok_or(LoginError::Failed(FailedLogin { user: None, cause: LoginFailure::Unknown }))?;
    if issuer.version == version {
        return Ok(issuer);
    }
    Err(LoginError::Rejected(Rejection::outdated(format!("issuer {}", issuer.name), issuer.version, version)))
}

/// Confirms a failure that the API layer found, unless the issuer has changed since.
pub(super) fn refuse(state: &State, name: &IdentityName, version: u64, cause: LoginFailure) -> LoginError {
    issuer_at_version(state, name, version).err().unwrap_or(LoginError::Failed(FailedLogin { user: None, cause }))
}

pub(super) fn authenticate(state: &State, context: &Context, login: &JwtLogin) -> Result<Authenticated, LoginError> {
    let failed = |cause| LoginError::Failed(FailedLogin { user: None, cause });
    let issuer = issuer_at_version(state, &login.issuer, login.version)?;
    if login.expires <= context.clock {
        return Err(failed(LoginFailure::Secret));
    }
    if !is_within(&issuer.grants.networks, context.address) {
        return Err(failed(LoginFailure::Address));
    }
    let principal = jwt_principal(&issuer.name, &login.subject).map_err(|_| failed(LoginFailure::Unknown))?;
    let mut token = issuer.grants.token(login.token, principal, Login::Jwt, false, context);
    // The token is not renewable unless the role explicitly allows that.
    if !state.token_limits(&token).role_has(AuthMount::RENEWABLE) {
        token.terms.expires_latest = token.expires;
        token.terms.renewal_ms = 0;
    }
    let cut = |text: &str| limits::truncate(text.to_owned(), limits::CERTIFICATE_NAME_BYTES_MAX);
    let event = IdentityEvent::JwtLoggedIn { issuer: issuer.name.clone(), subject: cut(&login.subject), id: cut(&login.id) };
    Ok((event, token))
}

impl RequestContext<'_> {
    pub(super) fn put_issuer(&self, issuer: Issuer) -> DecideResult {
        self.permit_system(Capability::Identities, issuer.name.as_str())?;
        self.check_issuer_grants(&issuer)?;
        self.check_ldap_denials(&issuer.name, Some(&issuer))?;
        let is_bad_length = |text: &str| text.is_empty() || text.len() > limits::TEXT_BYTES_MAX;
        if is_bad_length(&issuer.url) || is_bad_length(&issuer.audience) {
            return Err(Rejection::invalid(format!(
                "an issuer (identity provider) needs a URL and an audience of 1 to {} bytes each",
                limits::TEXT_BYTES_MAX
            )));
        }
        let (keys, max) = match &issuer.keys {
            IssuerKeys::Inline(keys) => (keys, limits::KEY_SET_BYTES_MAX),
            IssuerKeys::Url(url) => (url, limits::TEXT_BYTES_MAX),
        };
        if keys.is_empty() || keys.len() > max {
            return Err(Rejection::invalid(format!("a key set (JWKS) or its URL must have 1 to {max} bytes")));
        }
        let claims = &issuer.bound_claims;
        if claims.len() > limits::BOUND_CLAIMS_MAX
            || claims.iter().any(|(name, value)| is_bad_length(name) || is_bad_length(value))
        {
            return Err(Rejection::invalid(format!("an issuer can have at most {} bound claims", limits::BOUND_CLAIMS_MAX)));
        }
        self.check_source(&issuer)?;
        if self.state.identity.issuer(&issuer.name).is_none() {
            self.check_can_create("issuer", self.state.identity.counts()[6], None)?;
        }
        let version = self.seq(0).0;
        done(IdentityEvent::IssuerPut { issuer: Box::new(Issuer { version, updated: self.context.stamp, ..issuer }) })
    }

    pub(super) fn put_issuer_with_groups(&self, issuer: Issuer, claim: String) -> DecideResult {
        let claim = GroupsClaim { issuer: issuer.name.clone(), claim };
        let (mut events, reply) = self.put_issuer(issuer)?;
        if !(1..=limits::TEXT_BYTES_MAX).contains(&claim.claim.len()) || contains_token(&claim.claim) {
            let max = limits::TEXT_BYTES_MAX;
            return Err(Rejection::invalid(format!("a groups claim must have 1 to {max} bytes and must not contain a token")));
        }
        events.push(Event::Identity(IdentityEvent::GroupsClaimSet { claim }));
        Ok((events, reply))
    }

    pub(super) fn delete_issuer(&self, name: IdentityName) -> DecideResult {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.state.identity.issuer(&name).ok_or_else(|| Rejection::missing(ObjectKind::Issuer, &name))?;
        self.check_ldap_denials(&name, None)?;
        done(IdentityEvent::IssuerDeleted { name })
    }

    /// Rejects a change that removes a deny rule from LDAP users, unless the caller could change that policy. `after` is the new
    /// role, or `None` for a deletion.
    ///
    /// LDAP users combine the policies of several roles. A role may therefore only deny, and its users could still log in without
    /// it.
    fn check_ldap_denials(&self, name: &IdentityName, after: Option<&Issuer>) -> Result<(), Rejection> {
        let Some(before) = self.state.identity.issuer(name).filter(|before| before.is_ldap()) else { return Ok(()) };
        // If the role now matches other users, its former users lose all its policies.
        let after = after.filter(|after| (&after.keys, &after.bound_claims) == (&before.keys, &before.bound_claims));
        let is_kept = |policy: &PolicyName| {
            let is_granted_by = |grants: &Grants| {
                grants.policies.contains(policy) || grants.roles.iter().any(|role| self.state.role_has_policy(role, policy))
            };
            after.is_some_and(|after| is_granted_by(&after.grants))
        };
        let granted = self.state.policies_of(&before.grants.policies, &before.grants.roles).map(|policy| policy.name().clone());
        self.check_policy_removal(&granted.filter(|policy| !is_kept(policy)).collect())
    }
}
