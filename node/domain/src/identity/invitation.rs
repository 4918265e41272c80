//! Invitations: one-time links with which users choose their own password.
//!
//! An invitation is a wrapping token without contents, so it expires, is limited and is revoked like any other. Until it is accepted, the
//! user's password is a placeholder that names that token. Anything that replaces the password therefore invalidates the link.

use super::{Grants, IdentityState, PasswordHash, User, Wrapped};
use crate::ids::{IdentityName, TokenHash};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The salt of a placeholder password, whose `hash` is the hash of the invitation's token. Real salts are random.
pub const INVITATION_SALT: [u8; 16] = *b"invitation-token";
/// The start of the wrapping token's description, followed by the user's name.
pub(crate) const INVITATION_PREFIX: &str = "invitation of ";

/// A request for an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invite {
    /// The user.
    pub name: IdentityName,
    /// The placeholder password: see [`INVITATION_SALT`]. It has the normal Argon2id cost parameters, so that a login attempt
    /// takes the normal time.
    pub placeholder: PasswordHash,
    /// How long the link is valid.
    pub ttl_ms: u64,
    /// Whether the user is created or reset.
    pub invitee: Invitee,
}

/// Whom an invitation is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Invitee {
    New { grants: Grants, requires_totp: bool },
    Existing { reset_totp: bool },
}

/// The credentials that an invited user chose.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acceptance {
    /// The new password.
    pub password: PasswordHash,
    /// The new second factor, if any.
    pub totp: Option<Enrolment>,
}

/// A second factor together with its first code.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    /// The encrypted TOTP secret.
    pub sealed: Bytes,
    /// Keyed hashes of the recovery codes.
    pub recovery: Vec<[u8; 32]>,
    /// The time steps that the code matches.
    pub steps: Vec<u64>,
}

impl User {
    /// Whether the user has yet to choose a password.
    #[must_use]
    pub fn is_invited(&self) -> bool {
        self.invitation().is_some()
    }

    /// The hash of the only invitation token that can set this user's password. It may have expired or been revoked.
    #[must_use]
    pub fn invitation(&self) -> Option<&TokenHash> {
        self.password.as_ref().filter(|password| password.salt == INVITATION_SALT).map(|password| &password.hash)
    }
}

impl Wrapped {
    /// The invited user, if this is an invitation.
    #[must_use]
    pub fn invitee(&self) -> Option<IdentityName> {
        IdentityName::parse(self.about.strip_prefix(INVITATION_PREFIX).filter(|_| self.payload.is_empty())?).ok()
    }
}

impl IdentityState {
    /// The invitation with this token hash and its user, whether or not it is still valid.
    #[must_use]
    pub fn invitation(&self, hash: &TokenHash) -> Option<(&Wrapped, &User)> {
        let wrapped = self.wrapped(hash)?;
        Some((wrapped, self.user(&wrapped.invitee()?)?))
    }
}
