//! Hashes user passwords with Argon2id, which makes offline guessing expensive.

use argon2::{Algorithm, Argon2, Params, Version};
use subtle::ConstantTimeEq as _;

/// Argon2id cost parameters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PasswordCosts {
    /// Memory, in KiB.
    pub memory_kib: u32,
    /// The number of passes over the memory.
    pub passes: u32,
    /// The degree of parallelism.
    pub lanes: u32,
}

/// Cost parameters that Argon2 rejects.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid password hashing costs ({} KiB, {} passes, {} lanes): {cause}", .costs.memory_kib, .costs.passes, .costs.lanes)]
pub struct BadCosts {
    /// The rejected parameters.
    pub costs: PasswordCosts,
    /// What is wrong with them.
    pub cause: String,
}

impl PasswordCosts {
    /// Validates the parameters.
    ///
    /// # Errors
    /// If Argon2 rejects them.
    pub fn check(self) -> Result<(), BadCosts> {
        self.params().map(drop)
    }

    fn params(self) -> Result<Params, BadCosts> {
        Params::new(self.memory_kib, self.passes, self.lanes, Some(32))
            .map_err(|error| BadCosts { costs: self, cause: error.to_string() })
    }
}

/// Hashes `password`. `costs` determines how much memory and time that takes.
///
/// # Errors
/// If Argon2 rejects the costs.
pub fn hash(password: &[u8], salt: &[u8; 16], costs: PasswordCosts) -> Result<[u8; 32], BadCosts> {
    let mut hash = [0; 32];
    Argon2::new(Algorithm::Argon2id, Version::V0x13, costs.params()?)
        .hash_password_into(password, salt, &mut hash)
        .map_err(|error| BadCosts { costs, cause: error.to_string() })?;
    Ok(hash)
}

/// Compares two hashes in constant time.
#[must_use]
pub fn hashes_equal(left: &[u8; 32], right: &[u8; 32]) -> bool {
    left.ct_eq(right).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHEAP: PasswordCosts = PasswordCosts { memory_kib: 64, passes: 1, lanes: 1 };

    #[test]
    fn a_hash_depends_on_the_password_the_salt_and_the_costs() {
        let one = hash(b"correct horse", &[1; 16], CHEAP).unwrap();
        assert!(hashes_equal(&one, &hash(b"correct horse", &[1; 16], CHEAP).unwrap()));
        assert!(!hashes_equal(&one, &hash(b"correct horsf", &[1; 16], CHEAP).unwrap()));
        assert!(!hashes_equal(&one, &hash(b"correct horse", &[2; 16], CHEAP).unwrap()));
        assert!(!hashes_equal(&one, &hash(b"correct horse", &[1; 16], PasswordCosts { passes: 2, ..CHEAP }).unwrap()));
    }

    #[test]
    fn costs_that_cannot_be_are_named() {
        let bad = PasswordCosts { memory_kib: 1, passes: 0, lanes: 0 };
        assert!(bad.check().unwrap_err().to_string().starts_with("invalid password hashing costs (1 KiB, 0 passes, 0 lanes)"));
        assert_eq!(PasswordCosts { memory_kib: 64 << 10, passes: 3, lanes: 4 }.check(), Ok(()));
    }
}
