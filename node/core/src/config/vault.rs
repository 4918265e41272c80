//! What clients of Vault may do here.

use serde::{Deserialize, Serialize};

/// Clients of Vault and OpenBao.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct VaultConfig {
    /// Lets callers without a token use `sys/generate-root` and `sys/rekey`, as Vault does. They show shares of the seal all the same, but
    /// anybody who reaches the port can begin or cancel an attempt.
    pub unauthenticated_shares: bool,
}

impl VaultConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == VaultConfig::default()
    }
}
