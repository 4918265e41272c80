//! SSH one-time passwords.

use crate::ids::{Accessor, EnvironmentName, PrincipalName, SecretPath, Stamp, TokenHash};
use crate::limits;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// A password for one login at one host. Only the requester has its plaintext.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OneTimePassword {
    /// Identifies it in listings and audit records.
    pub accessor: Accessor,
    /// The keyed hash of the password.
    pub hash: TokenHash,
    /// The environment of its role.
    pub environment: EnvironmentName,
    /// The role that issued it.
    pub role: SecretPath,
    /// The username that it is valid for.
    pub user: String,
    /// The address of the target host.
    pub address: IpAddr,
    /// The requesting token. The password does not outlive it.
    pub token: Accessor,
    /// The principal of that token.
    pub created_by: PrincipalName,
    /// When it was created.
    pub created: Stamp,
    /// When it expires.
    pub expires: Stamp,
    /// When it was used.
    pub used: Option<Stamp>,
}

impl OneTimePassword {
    /// Whether it is unused and unexpired. Its token is not checked.
    #[must_use]
    pub fn is_valid_at(&self, now: Stamp) -> bool {
        self.used.is_none() && now < self.expires
    }

    /// Whether it can be deleted. A used password is kept briefly, because the response to its verification reads it.
    pub(super) fn is_removable(&self, now: Stamp) -> bool {
        self.expires <= now || self.used.is_some_and(|used| used.plus_ms(limits::SSH_PASSWORD_USED_MS) <= now)
    }

    /// Whether its role is directly in this folder, which is empty or ends in `/`.
    #[must_use]
    pub fn is_within(&self, environment: &EnvironmentName, folder: &str) -> bool {
        let name = self.role.as_str().strip_prefix(folder);
        self.environment == *environment && name.is_some_and(|name| !name.contains('/'))
    }
}
