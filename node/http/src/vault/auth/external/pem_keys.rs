//! Converts the PEM public keys that Vault clients send into a JSON Web Key Set.

use crate::vault::jwk;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, SubjectPublicKeyInfoDer};
use serde_json::{Value, json};
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::x509::SubjectPublicKeyInfo;

/// Builds a JWKS from PEM public keys or certificates.
///
/// # Errors
/// If a key is malformed or unsupported. The message gives its position, starting at 1.
pub(super) fn key_set(pems: &[String]) -> Result<String, String> {
    let read = |(at, pem): (usize, &String)| {
        pem_to_jwk(pem.as_bytes())
            .ok_or_else(|| format!("key {} is not a supported PEM public key: use RSA, Ed25519 or ECDSA P-256 or P-384", at + 1))
    };
    let keys = pems.iter().enumerate().map(read).collect::<Result<Vec<Value>, String>>()?;
    Ok(json!({ "keys": keys }).to_string())
}

fn pem_to_jwk(pem: &[u8]) -> Option<Value> {
    if let Ok(key) = SubjectPublicKeyInfoDer::from_pem_slice(pem) {
        return to_jwk(&SubjectPublicKeyInfo::from_der(&key).ok()?.1);
    }
    let certificate = CertificateDer::from_pem_slice(pem).ok()?;
    let (_, certificate) = X509Certificate::from_der(&certificate).ok()?;
    to_jwk(certificate.public_key())
}

/// The JWK has no `kid`, so every key in the set is tried, whichever id a token names.
fn to_jwk(key: &SubjectPublicKeyInfo<'_>) -> Option<Value> {
    // Logins support no other curves.
    jwk::from_public_key(key).filter(|key| key["kty"] != "EC" || key["crv"] == "P-256" || key["crv"] == "P-384")
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_services::authn::jwks;
    use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519};

    #[test]
    fn pem_public_keys_become_a_key_set_that_verifies_tokens() {
        let pair = |algorithm| KeyPair::generate_for(algorithm).unwrap();
        let curve = pair(&PKCS_ECDSA_P256_SHA256);
        let edwards = pair(&PKCS_ED25519);
        let certificate = CertificateParams::default().self_signed(&curve).unwrap().pem();
        let set = key_set(&[curve.public_key_pem(), edwards.public_key_pem(), certificate]).unwrap();
        let parsed = jwks::parse(set.as_bytes()).unwrap();
        assert!(parsed.keys[0] == parsed.keys[2] && parsed.keys[0] != parsed.keys[1]);
        assert!(parsed.keys.iter().all(|key| key.common.key_id.is_none()), "each may have signed every token");
        assert!(key_set(&[pair(&PKCS_ECDSA_P384_SHA384).public_key_pem()]).is_ok());
        for bad in [pair(&rcgen::PKCS_ECDSA_P521_SHA512).public_key_pem(), "no key".to_owned(), String::new()] {
            assert!(
                key_set(&[edwards.public_key_pem(), bad]).unwrap_err().starts_with("key 2 is not a supported PEM public key")
            );
        }
    }
}
