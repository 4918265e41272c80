//! TLS client certificate authentication, and the management of certificate roles.

use super::done;
use super::login::{Authenticated, FailedLogin};
use crate::areas::administration::Grantee;
use crate::decide::{Context, DecideResult, RequestContext};
use crate::identity::{CertRole, CertificateLogin, Grants, IdentityEvent, LoginFailure, NameGlob, certificate_principal};
use crate::ids::IdentityName;
use crate::limits;
use crate::policy::Capability;
use crate::rejection::{ObjectKind, Rejection};
use crate::state::State;
use crate::token::{Login, is_within};

pub(super) fn authenticate(state: &State, context: &Context, login: &CertificateLogin) -> Result<Authenticated, FailedLogin> {
    let failed = |cause| FailedLogin { user: None, cause };
    let matched = state.identity.cert_roles_for(login.role.as_ref()).find_map(|role| Some((role, login.matching_name(role)?)));
    let (role, name) = matched.ok_or(failed(LoginFailure::Unknown))?;
    if login.not_after <= context.clock {
        return Err(failed(LoginFailure::Secret));
    }
    if !is_within(&role.grants.networks, context.address) {
        return Err(failed(LoginFailure::Address));
    }
    let principal = certificate_principal(&role.name, name).map_err(|_| failed(LoginFailure::Unknown))?;
    let mut token = role.grants.token(login.token, principal, Login::Certificate, false, context);
    // The token never outlives the certificate.
    let latest = context.times().log_time_at(login.not_after);
    token.expires = token.expires.map(|end| end.min(latest));
    token.terms.expires_latest = token.terms.expires_latest.map(|end| end.min(latest));
    let matched_name = limits::truncate(name.to_owned(), limits::CERTIFICATE_NAME_BYTES_MAX);
    Ok((
        IdentityEvent::CertificateLoggedIn { role: role.name.clone(), fingerprint: login.fingerprint, shown: matched_name },
        token,
    ))
}

impl RequestContext<'_> {
    pub(super) fn put_cert_role(
        &self,
        name: IdentityName,
        names: Vec<NameGlob>,
        common_names: Vec<String>,
        grants: Grants,
    ) -> DecideResult {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.check_role_grants(&grants, Some(&Grantee::CertRole(name.clone())))?;
        let role = CertRole { name, names, common_names, grants, updated: self.context.stamp };
        let count = role.names().count() + role.common_names.len();
        let max = limits::CERTIFICATE_NAMES_MAX;
        let too_long = |name: &String| name.is_empty() || name.len() > limits::CERTIFICATE_NAME_BYTES_MAX;
        // `names` can also hold a separator and a second list of up to the same length.
        if count == 0 || count > max || role.names.len() > 2 * max + 1 || role.common_names.iter().any(too_long) {
            return Err(Rejection::invalid(format!(
                "a certificate role must match 1 to {} names of at most {} bytes",
                limits::CERTIFICATE_NAMES_MAX,
                limits::CERTIFICATE_NAME_BYTES_MAX
            )));
        }
        if self.state.identity.cert_role(&role.name).is_none() {
            self.check_can_create("certificate role", self.state.identity.counts()[5], None)?;
        }
        done(IdentityEvent::CertRolePut { role: Box::new(role) })
    }

    pub(super) fn delete_cert_role(&self, name: IdentityName) -> DecideResult {
        self.permit_system(Capability::Identities, name.as_str())?;
        self.state.identity.cert_role(&name).ok_or_else(|| Rejection::missing(ObjectKind::CertificateRole, &name))?;
        done(IdentityEvent::CertRoleDeleted { name })
    }
}
