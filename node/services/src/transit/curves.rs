//! The ECDSA signing and verification algorithms of each elliptic curve.

use aws_lc_rs::digest::{self, Digest};
use aws_lc_rs::signature::{self, EcdsaSigningAlgorithm, EcdsaVerificationAlgorithm};
use node_domain::areas::transit::KeyKind;

/// A curve's algorithms for one signature encoding, ASN.1 or JWS.
pub(super) struct Curve {
    pub(super) signing: &'static EcdsaSigningAlgorithm,
    pub(super) verification: &'static EcdsaVerificationAlgorithm,
    digest: &'static digest::Algorithm,
}

impl Curve {
    /// Returns the curve of an ECDSA key type, or `None` for other types. `is_jws` selects the JSON Web Signature encoding.
    pub(super) fn for_kind(kind: KeyKind, is_jws: bool) -> Option<Curve> {
        let (signing, verification, digest) = match (kind, is_jws) {
            (KeyKind::EcdsaP256, false) => {
                (&signature::ECDSA_P256_SHA256_ASN1_SIGNING, &signature::ECDSA_P256_SHA256_ASN1, &digest::SHA256)
            }
            (KeyKind::EcdsaP256, true) => {
                (&signature::ECDSA_P256_SHA256_FIXED_SIGNING, &signature::ECDSA_P256_SHA256_FIXED, &digest::SHA256)
            }
            (KeyKind::EcdsaP384, false) => {
                (&signature::ECDSA_P384_SHA384_ASN1_SIGNING, &signature::ECDSA_P384_SHA384_ASN1, &digest::SHA384)
            }
            (KeyKind::EcdsaP384, true) => {
                (&signature::ECDSA_P384_SHA384_FIXED_SIGNING, &signature::ECDSA_P384_SHA384_FIXED, &digest::SHA384)
            }
            (KeyKind::EcdsaP521, false) => {
                (&signature::ECDSA_P521_SHA512_ASN1_SIGNING, &signature::ECDSA_P521_SHA512_ASN1, &digest::SHA512)
            }
            (KeyKind::EcdsaP521, true) => {
                (&signature::ECDSA_P521_SHA512_FIXED_SIGNING, &signature::ECDSA_P521_SHA512_FIXED, &digest::SHA512)
            }
            _ => return None,
        };
        Some(Curve { signing, verification, digest })
    }

    /// Truncates or left-pads a digest to the curve's digest length. ECDSA uses the leftmost bits of a longer digest, and the
    /// integer value of a shorter one (FIPS 186-5, 6.4.1), so the result is the standard signature for that digest.
    pub(super) fn resize_digest(&self, bytes: &[u8]) -> Option<Digest> {
        let length = self.digest.output_len();
        let mut resized = vec![0; length.saturating_sub(bytes.len())];
        resized.extend_from_slice(&bytes[..bytes.len().min(length)]);
        Digest::import_less_safe(&resized, self.digest).ok()
    }
}
