//! Resolves a principal to the user, machine, certificate role or issuer through which it logs in.

use super::{CertRole, IdentityState, Issuer, Machine, User};
use crate::ids::{IdentityName, PrincipalName};

/// The user, machine or role through which a principal logs in.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub enum LoginSource<'a> {
    User(&'a User),
    Machine(&'a Machine),
    CertRole(&'a CertRole),
    Issuer(&'a Issuer),
}

impl IdentityState {
    /// The login source of this principal, if it still exists.
    #[must_use]
    pub fn login_source(&self, principal: &PrincipalName) -> Option<LoginSource<'_>> {
        let name = |text: &str| IdentityName::parse(text).ok();
        // Identity names contain no slash, so the first segment is the kind and the second is the name.
        let mut parts = principal.as_str().split('/');
        match (parts.next()?, parts.next()) {
            (user, None) => self.user(&name(user)?).map(LoginSource::User),
            ("machine", Some(machine)) => self.machine(&name(machine)?).map(LoginSource::Machine),
            ("cert", Some(role)) => self.cert_role(&name(role)?).map(LoginSource::CertRole),
            ("jwt", Some(issuer)) => self.issuer(&name(issuer)?).map(LoginSource::Issuer),
            _ => None,
        }
    }
}
