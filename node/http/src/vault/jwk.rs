//! Public keys as JSON Web Keys. Services that check signed tokens get the keys of the signer in this form.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::{Value, json};
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;

const ED25519: &str = "1.3.101.112";

/// Each curve: its object identifier, its name, and the length of a coordinate in bytes.
const CURVES: [(&str, &str, usize); 3] =
    [("1.2.840.10045.3.1.7", "P-256", 32), ("1.3.132.0.34", "P-384", 48), ("1.3.132.0.35", "P-521", 66)];

/// The JSON Web Key of a public key. `None` if it is neither RSA nor Ed25519 nor on one of the [`CURVES`].
pub(super) fn from_public_key(key: &SubjectPublicKeyInfo<'_>) -> Option<Value> {
    match key.parsed().ok()? {
        PublicKey::RSA(rsa) => Some(json!({ "kty": "RSA", "n": encode_uint(rsa.modulus), "e": encode_uint(rsa.exponent) })),
        PublicKey::EC(point) => {
            let id = key.algorithm.parameters.as_ref()?.as_oid().ok()?.to_id_string();
            let (_, curve, length) = CURVES.iter().find(|(oid, ..)| *oid == id)?;
            let (x, y) = point.data().strip_prefix(&[4])?.split_at_checked(*length)?;
            Some(json!({ "kty": "EC", "crv": curve, "x": base64url(x), "y": base64url(y) }))
        }
        PublicKey::Unknown(bytes) if key.algorithm.algorithm.to_id_string() == ED25519 => Some(from_ed25519(bytes)),
        _ => None,
    }
}

/// Converts a raw 32-byte Ed25519 public key to a JSON Web Key.
pub(super) fn from_ed25519(key: &[u8]) -> Value {
    json!({ "kty": "OKP", "crv": "Ed25519", "x": base64url(key) })
}

/// Encodes bytes as unpadded Base64url, as in JWKs and JWTs.
pub(super) fn base64url(bytes: impl AsRef<[u8]>) -> String {
    URL_SAFE_NO_PAD.encode(bytes)
}

/// Encodes a big-endian integer without leading zero bytes.
fn encode_uint(bytes: &[u8]) -> String {
    base64url(&bytes[bytes.iter().take_while(|byte| **byte == 0).count()..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ECDSA_P521_SHA512, PublicKeyData as _};
    use x509_parser::prelude::FromDer;

    #[test]
    fn both_coordinates_of_a_point_have_the_length_that_its_curve_says() {
        for (algorithm, curve, length) in [
            (&PKCS_ECDSA_P256_SHA256, "P-256", 32),
            (&PKCS_ECDSA_P384_SHA384, "P-384", 48),
            (&PKCS_ECDSA_P521_SHA512, "P-521", 66),
        ] {
            let public = KeyPair::generate_for(algorithm).unwrap().subject_public_key_info();
            let key = from_public_key(&SubjectPublicKeyInfo::from_der(&public).unwrap().1).unwrap();
            let bytes = ["x", "y"].map(|name| URL_SAFE_NO_PAD.decode(key[name].as_str().unwrap()).unwrap().len());
            assert_eq!((&key["crv"], bytes), (&json!(curve), [length; 2]));
        }
    }
}
