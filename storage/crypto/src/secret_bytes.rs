//! Bytes that must not be printed, copied implicitly, or left in memory.

use std::fmt;

use subtle::ConstantTimeEq as _;

/// A secret plaintext: zeroed when dropped, compared in constant time.
///
/// It is deliberately neither `Clone` nor `Serialize`, and its `Debug` shows the length only.
pub struct SecretBytes(Vec<u8>);

impl SecretBytes {
    /// Returns the plaintext.
    #[must_use]
    pub fn expose(&self) -> &[u8] {
        &self.0
    }

    /// The length in bytes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the length is zero.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Drop for SecretBytes {
    /// Zeroes the whole allocation with one `memset`. `Zeroizing` would write each byte separately, and twice.
    fn drop(&mut self) {
        self.0.clear();
        self.0.resize(self.0.capacity(), 0);
        zeroize::optimization_barrier(self.0.as_slice());
    }
}

impl From<Vec<u8>> for SecretBytes {
    fn from(bytes: Vec<u8>) -> Self {
        SecretBytes(bytes)
    }
}

impl From<String> for SecretBytes {
    fn from(text: String) -> Self {
        SecretBytes::from(text.into_bytes())
    }
}

impl PartialEq for SecretBytes {
    /// Compares in constant time. The length is not hidden.
    fn eq(&self, other: &Self) -> bool {
        self.expose().ct_eq(other.expose()).into()
    }
}

impl Eq for SecretBytes {}

impl fmt::Debug for SecretBytes {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "SecretBytes({} bytes)", self.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_prints_its_length_only() {
        let secret = SecretBytes::from(b"hunter2".to_vec());
        assert_eq!(format!("{secret:?}"), "SecretBytes(7 bytes)");
    }

    #[test]
    fn secrets_are_equal_when_their_bytes_are() {
        let secret = SecretBytes::from(b"hunter2".to_vec());
        assert_eq!(secret, SecretBytes::from("hunter2".to_owned()));
        assert_ne!(secret, SecretBytes::from(b"hunter3".to_vec()));
        assert_ne!(secret, SecretBytes::from(b"hunter".to_vec()));
    }
}
