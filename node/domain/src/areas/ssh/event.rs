//! Events of SSH CAs, roles, certificates and one-time passwords.

use super::authority::Authority;
use super::certificate::Certificate;
use super::otp::OneTimePassword;
use super::paths::SshTarget;
use super::role::SshRole;
use crate::areas::Recorded;
use crate::ids::{Accessor, EnvironmentName, Stamp};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// An SSH event. `place` is the CA or role that it concerns. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshEvent {
    AuthorityPut {
        place: SshTarget,
        authority: Arc<Authority>,
    },
    AuthorityDeleted {
        place: SshTarget,
    },
    /// The CA key was rewrapped with a newer environment key.
    AuthorityKept {
        place: SshTarget,
        sealed: Box<Sealed>,
    },
    RolePut {
        place: SshTarget,
        role: Arc<SshRole>,
    },
    RoleDeleted {
        place: SshTarget,
    },
    /// A certificate was signed. Its serial number is the number of this record.
    Signed {
        place: SshTarget,
        certificate: Box<Certificate>,
        expires: Stamp,
    },
    PasswordCreated {
        place: SshTarget,
        password: Arc<OneTimePassword>,
    },
    /// The password was used to log in.
    PasswordUsed {
        place: SshTarget,
        accessor: Accessor,
    },
    /// These passwords were revoked. `about` is the subject of the audit record.
    PasswordsRevoked {
        environment: EnvironmentName,
        about: String,
        accessors: Vec<Accessor>,
    },
}

impl Recorded for SshEvent {
    fn operation(&self) -> Operation {
        match self {
            SshEvent::AuthorityPut { .. } => Operation::SshAuthorityPut,
            SshEvent::AuthorityDeleted { .. } => Operation::SshAuthorityDelete,
            SshEvent::AuthorityKept { .. } => Operation::KeyRewrap,
            SshEvent::RolePut { .. } => Operation::SshRolePut,
            SshEvent::RoleDeleted { .. } => Operation::SshRoleDelete,
            SshEvent::Signed { .. } => Operation::SshSign,
            SshEvent::PasswordCreated { .. } => Operation::SshPasswordCreate,
            SshEvent::PasswordUsed { .. } => Operation::SshPasswordUse,
            SshEvent::PasswordsRevoked { .. } => Operation::SshPasswordRevoke,
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        let (target, version) = match self {
            SshEvent::AuthorityPut { place: target, authority } => (target, authority.key.number.into()),
            SshEvent::RolePut { place: target, role } => (target, role.version),
            SshEvent::AuthorityDeleted { place: target }
            | SshEvent::AuthorityKept { place: target, .. }
            | SshEvent::RoleDeleted { place: target }
            | SshEvent::Signed { place: target, .. }
            | SshEvent::PasswordCreated { place: target, .. }
            | SshEvent::PasswordUsed { place: target, .. } => (target, 0),
            SshEvent::PasswordsRevoked { environment, about: selector, .. } => {
                return AuditTarget { environment: environment.as_str(), ..AuditTarget::system(selector) };
            }
        };
        AuditTarget { environment: target.environment.as_str(), subject: target.subject.as_str(), secret: 0, version }
    }

    fn varying_bytes(&self) -> usize {
        match self {
            SshEvent::AuthorityPut { authority, .. } => authority.key.varying_bytes(),
            SshEvent::AuthorityKept { sealed, .. } => sealed.payload_bytes(),
            SshEvent::RolePut { role, .. } => role.size(),
            SshEvent::Signed { certificate, .. } => certificate.size(),
            SshEvent::PasswordCreated { password, .. } => password.user.len(),
            SshEvent::PasswordsRevoked { about: selector, accessors, .. } => selector.len() + accessors.len() * 12,
            _ => 0,
        }
    }

    fn drop_payload(&mut self) -> bool {
        match self {
            SshEvent::AuthorityPut { authority, .. } => {
                Arc::make_mut(&mut Arc::make_mut(authority).key).sealed.payload.take().is_some()
            }
            SshEvent::AuthorityKept { sealed, .. } => sealed.payload.take().is_some(),
            _ => false,
        }
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            SshEvent::Signed { certificate, .. } => certificate.principals.iter_mut().chain([&mut certificate.key_id]).collect(),
            SshEvent::PasswordsRevoked { about: selector, .. } => vec![selector],
            _ => Vec::new(),
        }
    }
}
