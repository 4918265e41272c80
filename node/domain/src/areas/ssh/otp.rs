//! Passwords that log in once.

use crate::ids::{Accessor, EnvironmentName, PrincipalName, SecretPath, Stamp, TokenHash};
use crate::limits;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A password that logs in at one host, once. Only the caller who asked for it has its text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OneTimePassword {
    /// By which lists and records name it.
    pub accessor: Accessor,
    /// Keyed hash of its text.
    pub hash: TokenHash,
    /// Where its role is.
    pub environment: EnvironmentName,
    /// What it came of.
    pub role: SecretPath,
    /// Who logs in.
    pub user: String,
    /// At which host.
    pub address: IpAddr,
    /// The token that asked: the password ends with it.
    pub token: Accessor,
    /// Whose that is.
    pub created_by: PrincipalName,
    /// Since when.
    pub created: Stamp,
    /// Until when.
    pub expires: Stamp,
    /// When somebody logged in.
    pub used: Option<Stamp>,
}

impl OneTimePassword {
    /// Whether somebody may still log in by it, as far as time says.
    #[must_use]
    pub fn is_valid_at(&self, now: Stamp) -> bool {
        self.used.is_none() && now < self.expires
    }

    /// Whether nobody needs to know of it any more. Whoever has used it is told a moment later what it is for.
    pub(super) fn is_removable(&self, now: Stamp) -> bool {
        self.expires <= now || self.used.is_some_and(|used| used.plus_ms(limits::SSH_PASSWORD_USED_MS) <= now)
    }

    /// Whether its role stands right in this folder, which is empty or ends in `/`.
    #[must_use]
    pub fn is_within(&self, environment: &EnvironmentName, folder: &str) -> bool {
        let name = self.role.as_str().strip_prefix(folder);
        self.environment == *environment && name.is_some_and(|name| !name.contains('/'))
    }
}
