//! Hashes and HMACs, selected by Vault's algorithm names.

use aws_lc_rs::{digest, hmac};

static DIGESTS: [(&str, &digest::Algorithm); 8] = [
    ("sha1", &digest::SHA1_FOR_LEGACY_USE_ONLY),
    ("sha2-224", &digest::SHA224),
    ("sha2-256", &digest::SHA256),
    ("sha2-384", &digest::SHA384),
    ("sha2-512", &digest::SHA512),
    ("sha3-256", &digest::SHA3_256),
    ("sha3-384", &digest::SHA3_384),
    ("sha3-512", &digest::SHA3_512),
];

pub(super) fn algorithm(name: &str) -> Option<&'static digest::Algorithm> {
    DIGESTS.iter().find(|(known, _)| *known == name).map(|(_, algorithm)| *algorithm)
}

/// Hashes `input`. Returns `None` if the algorithm is unknown.
pub fn digest(name: &str, input: &[u8]) -> Option<Vec<u8>> {
    algorithm(name).map(|algorithm| digest::digest(algorithm, input).as_ref().to_vec())
}

fn hmac_algorithm(name: &str) -> Option<hmac::Algorithm> {
    Some(match name {
        "sha2-224" => hmac::HMAC_SHA224,
        "sha2-256" => hmac::HMAC_SHA256,
        "sha2-384" => hmac::HMAC_SHA384,
        "sha2-512" => hmac::HMAC_SHA512,
        _ => return None,
    })
}

/// Computes the HMAC of `input`.
///
/// # Errors
/// If the algorithm is unknown.
pub(crate) fn hmac(name: &str, key: &[u8], input: &[u8]) -> Result<Vec<u8>, String> {
    let algorithm = hmac_algorithm(name).ok_or_else(|| format!("unsupported algorithm {name:?}"))?;
    Ok(hmac::sign(&hmac::Key::new(algorithm, key), input).as_ref().to_vec())
}

/// Checks in constant time whether `tag` is the HMAC of `input`.
///
/// # Errors
/// If the algorithm is unknown.
pub(crate) fn verify_hmac(name: &str, key: &[u8], input: &[u8], tag: &[u8]) -> Result<bool, String> {
    let algorithm = hmac_algorithm(name).ok_or_else(|| format!("invalid hash algorithm {name:?}"))?;
    Ok(hmac::verify(&hmac::Key::new(algorithm, key), input, tag).is_ok())
}
