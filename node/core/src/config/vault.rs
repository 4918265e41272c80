//! Settings of the Vault-compatible API.

use serde::{Deserialize, Serialize};

/// The Vault-compatible API, for Vault and OpenBao clients.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct VaultConfig {
    /// Allow unauthenticated clients to use `sys/generate-root` and `sys/rekey`, as Vault does. They must still provide unseal shares, but
    /// anyone who can reach the port can start or cancel an attempt.
    pub unauthenticated_shares: bool,
}

impl VaultConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == VaultConfig::default()
    }
}
