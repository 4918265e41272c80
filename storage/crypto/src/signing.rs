//! Ed25519 signing keys.

use ed25519_dalek::SigningKey;
pub use proto_record::signature::{PUBLIC_KEY_BYTES, PublicKey, SIGNATURE_BYTES};

use crate::key::Key;

/// A cluster's signing key.
pub struct Signer(SigningKey);

impl Signer {
    /// Derives a signing key for one purpose. The same key, context and info always give the same signer.
    #[must_use]
    pub fn derive(key: &Key, context: &'static str, info: &[u8]) -> Signer {
        let seed = key.derive(context, info);
        Signer(SigningKey::from_bytes(seed.expose()))
    }

    /// The public key that verifies its signatures.
    #[must_use]
    pub fn public(&self) -> PublicKey {
        PublicKey(self.0.verifying_key().to_bytes())
    }

    /// Signs `message`, which must include its own domain separator.
    #[must_use]
    pub fn sign(&self, message: &[u8]) -> [u8; SIGNATURE_BYTES] {
        use ed25519_dalek::Signer as _;
        self.0.sign(message).to_bytes()
    }
}

impl std::fmt::Debug for Signer {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "Signer({})", self.public())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn signer(info: &[u8]) -> Signer {
        Signer::derive(&Key::from_bytes([7; 32]), "holdfast/v1/test signing", info)
    }

    #[test]
    fn a_signature_counts_for_its_message_and_its_signer_only() {
        let signature = signer(b"a").sign(b"message");
        assert!(signer(b"a").public().verify(b"message", &signature));
        assert!(!signer(b"a").public().verify(b"another", &signature));
        assert!(!signer(b"b").public().verify(b"message", &signature));
        for bit in 0..signature.len() * 8 {
            let mut changed = signature;
            changed[bit / 8] ^= 1 << (bit % 8);
            assert!(!signer(b"a").public().verify(b"message", &changed), "bit {bit}");
        }
        assert!(!PublicKey([0; 32]).verify(b"message", &signature), "a key of small order");
    }

    #[test]
    fn a_public_key_reads_back_and_a_signer_prints_no_more_than_it() {
        let public = signer(b"a").public();
        assert_eq!(PublicKey::parse(&public.to_string()), Some(public));
        assert_eq!(PublicKey::parse("abc"), None);
        assert_eq!(format!("{:?}", signer(b"a")), format!("Signer({public})"));
    }
}
