//! What happened to authorities, roles and passwords, and what was signed.

use super::authority::Authority;
use super::certificate::Certificate;
use super::otp::LoginOnce;
use super::paths::Place;
use super::role::SshRole;
use crate::areas::Recorded;
use crate::ids::{Accessor, EnvironmentName, Stamp};
use crate::operation::Operation;
use crate::record::What;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// One thing that happened. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SshEvent {
    AuthorityPut {
        place: Place,
        authority: Arc<Authority>,
    },
    AuthorityDeleted {
        place: Place,
    },
    /// Its key is under a newer key of its environment.
    AuthorityKept {
        place: Place,
        sealed: Box<Sealed>,
    },
    RolePut {
        place: Place,
        role: Arc<SshRole>,
    },
    RoleDeleted {
        place: Place,
    },
    /// This was signed. Its serial number is that of this record.
    Signed {
        place: Place,
        certificate: Box<Certificate>,
        expires: Stamp,
    },
    PasswordCreated {
        place: Place,
        password: Arc<LoginOnce>,
    },
    /// The password was used to log in.
    PasswordUsed {
        place: Place,
        accessor: Accessor,
    },
    /// These passwords were revoked. `about` is what the caller named.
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

    fn about_what(&self) -> What<'_> {
        let (place, version) = match self {
            SshEvent::AuthorityPut { place, authority } => (place, authority.key.number.into()),
            SshEvent::RolePut { place, role } => (place, role.version),
            SshEvent::AuthorityDeleted { place }
            | SshEvent::AuthorityKept { place, .. }
            | SshEvent::RoleDeleted { place }
            | SshEvent::Signed { place, .. }
            | SshEvent::PasswordCreated { place, .. }
            | SshEvent::PasswordUsed { place, .. } => (place, 0),
            SshEvent::PasswordsRevoked { environment, about, .. } => {
                return What { environment: environment.as_str(), ..What::system(about) };
            }
        };
        What { environment: place.environment.as_str(), subject: place.subject.as_str(), secret: 0, version }
    }

    fn is_change(&self) -> bool {
        !matches!(self, SshEvent::Signed { .. })
    }

    fn varying_bytes(&self) -> usize {
        match self {
            SshEvent::AuthorityPut { authority, .. } => authority.key.varying_bytes(),
            SshEvent::AuthorityKept { sealed, .. } => sealed.payload_bytes(),
            SshEvent::RolePut { role, .. } => role.size(),
            SshEvent::Signed { certificate, .. } => certificate.size(),
            SshEvent::PasswordCreated { password, .. } => password.user.len(),
            SshEvent::PasswordsRevoked { about, accessors, .. } => about.len() + accessors.len() * 12,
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
            SshEvent::PasswordsRevoked { about, .. } => vec![about],
            _ => Vec::new(),
        }
    }
}
