//! Password hashing and strength settings.

use super::ConfigError;
use serde::{Deserialize, Serialize};
use storage_crypto::password::PasswordCosts;

/// Password hashing costs. They are stored with each hash, so a change applies only to passwords that are set later.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct LoginConfig {
    /// Memory used to hash one password, in KiB (Argon2id). At most 1 GiB.
    pub password_memory_kib: u32,
    /// Number of Argon2id passes, at most 16.
    pub password_passes: u32,
    /// Number of Argon2id lanes (parallelism), at most 16.
    pub password_lanes: u32,
    /// Number of passwords that are checked concurrently, 1 to 64. Others wait.
    pub passwords_at_once: usize,
    /// Accept short or easily guessed passwords, secret ids and tokens. For development, and for scripts that were written for Vault.
    pub weak_passwords: bool,
}

impl Default for LoginConfig {
    fn default() -> LoginConfig {
        LoginConfig {
            password_memory_kib: 64 << 10,
            password_passes: 3,
            password_lanes: 4,
            passwords_at_once: 2,
            weak_passwords: false,
        }
    }
}

impl LoginConfig {
    pub fn costs(&self) -> PasswordCosts {
        let LoginConfig { password_memory_kib, password_passes, password_lanes, .. } = *self;
        PasswordCosts { memory_kib: password_memory_kib, passes: password_passes, lanes: password_lanes }
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let invalid = |key, cause: String| Err(ConfigError::Value { key, cause });
        if let Err(error) = self.costs().check() {
            return invalid("login.password_memory_kib", error.to_string());
        }
        if self.password_memory_kib > 1 << 20 || self.password_passes > 16 || self.password_lanes > 16 {
            return invalid("login.password_memory_kib", "use at most 1 GiB, 16 passes and 16 lanes".to_owned());
        }
        if !(1..=64).contains(&self.passwords_at_once) {
            return invalid("login.passwords_at_once", "use 1 to 64".to_owned());
        }
        Ok(())
    }
}
