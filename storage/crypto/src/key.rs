//! A 256-bit key, with key derivation and keyed hashing.

use std::fmt;

use subtle::ConstantTimeEq as _;
use zeroize::{Zeroize as _, Zeroizing};

pub use crate::arena::KEY_BYTES;
use crate::{arena::Slot, entropy::Entropy};

const CHECK_CONTEXT: &str = "holdfast/v1/key check value";

/// A symmetric key: in pages that are locked and left out of dumps (see [`crate::arena`]), and zeroed when dropped.
pub struct Key(Slot);

impl Key {
    /// A fresh random key.
    #[must_use]
    pub fn generate(entropy: &dyn Entropy) -> Key {
        let mut slot = Slot::allocate();
        entropy.fill(slot.bytes_mut());
        Key(slot)
    }

    /// Creates a key from an array. The caller's copy is not zeroed; [`Key::from_slice`] avoids making one.
    #[must_use]
    pub fn from_bytes(mut bytes: [u8; KEY_BYTES]) -> Key {
        let mut slot = Slot::allocate();
        slot.bytes_mut().copy_from_slice(&bytes);
        bytes.zeroize();
        Key(slot)
    }

    /// The key with these bytes, if there are exactly 32.
    #[must_use]
    pub fn from_slice(bytes: &[u8]) -> Option<Key> {
        let mut slot = Slot::allocate();
        // Copy directly: an intermediate array would leave the key on the stack.
        (bytes.len() == KEY_BYTES).then(|| slot.bytes_mut().copy_from_slice(bytes))?;
        Some(Key(slot))
    }

    /// Copies the key. There is no `Clone`, so that every copy is deliberate.
    #[must_use]
    pub fn duplicate(&self) -> Key {
        let mut slot = Slot::allocate();
        slot.bytes_mut().copy_from_slice(self.expose());
        Key(slot)
    }

    /// Returns the raw key material.
    #[must_use]
    pub fn expose(&self) -> &[u8; KEY_BYTES] {
        self.0.bytes()
    }

    /// Derives a subkey for one purpose: BLAKE3 `derive_key` over this key and `info`.
    ///
    /// `context` must be a globally unique literal. Anything variable goes into `info`.
    #[must_use]
    pub fn derive(&self, context: &'static str, info: &[u8]) -> Key {
        let mut derived = Slot::allocate();
        derive_into(context, &[self.expose(), info], derived.bytes_mut());
        Key(derived)
    }

    /// Computes a MAC of `bytes` (keyed BLAKE3).
    #[must_use]
    pub fn keyed_hash(&self, bytes: &[u8]) -> [u8; 32] {
        let hash = *blake3::keyed_hash(self.expose(), bytes).as_bytes();
        clear_stack();
        hash
    }

    /// An eight-byte fingerprint that identifies the key without revealing it.
    #[must_use]
    pub fn check_value(&self) -> [u8; 8] {
        let mut check = [0; 8];
        derive_into(CHECK_CONTEXT, &[self.expose()], &mut check);
        check
    }
}

/// BLAKE3's `derive_key` over the concatenation of `parts`.
pub(crate) fn derive_into(context: &'static str, parts: &[&[u8]], derived: &mut [u8]) {
    hash_into(context, parts, derived);
    clear_stack();
}

/// Zeroes the hasher, which buffers its input. Copies that moves leave on the stack are erased by [`clear_stack`].
#[inline(never)]
fn hash_into(context: &'static str, parts: &[&[u8]], derived: &mut [u8]) {
    let mut hasher = Zeroizing::new(blake3::Hasher::new_derive_key(context));
    for part in parts {
        hasher.update(part);
    }
    Zeroizing::new(hasher.finalize_xof()).fill(derived);
}

/// Overwrites what functions that have just returned left on the stack: BLAKE3 copies keys there, and a core file would show them.
#[inline(always)]
fn clear_stack() {
    zeroize::zeroize_stack::<8192>();
}

impl PartialEq for Key {
    /// Compares in constant time.
    fn eq(&self, other: &Self) -> bool {
        self.expose().ct_eq(other.expose()).into()
    }
}

impl Eq for Key {}

impl fmt::Debug for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Key(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entropy::SeededEntropy;

    #[test]
    fn a_key_never_prints_its_bytes() {
        assert_eq!(format!("{:?}", Key::from_bytes([7; 32])), "Key(..)");
    }

    #[test]
    fn a_derived_key_depends_on_key_context_and_info() {
        let key = Key::from_bytes([1; 32]);
        let derived = key.derive("holdfast/v1/test a", b"info");
        assert_eq!(derived, key.derive("holdfast/v1/test a", b"info"));
        assert_ne!(derived, key.derive("holdfast/v1/test b", b"info"));
        assert_ne!(derived, key.derive("holdfast/v1/test a", b"other"));
        assert_ne!(derived, Key::from_bytes([2; 32]).derive("holdfast/v1/test a", b"info"));
    }

    #[test]
    fn two_generated_keys_differ_in_their_check_values() {
        let entropy = SeededEntropy::new(1);
        let one = Key::generate(&entropy);
        let two = Key::generate(&entropy);
        assert_ne!(one.check_value(), two.check_value());
        assert_eq!(one.check_value(), one.duplicate().check_value());
    }
}
