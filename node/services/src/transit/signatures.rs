//! Creates and verifies signatures with transit keys.

use super::curves::Curve;
use super::hashes;
use super::key::{DecryptedKey, corrupt_key};
use aws_lc_rs::digest::{self, Digest};
use aws_lc_rs::signature::{
    self, ED25519, EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaKeyPair, RsaPssSaltLength, RsaSignatureEncoding, UnparsedPublicKey,
    VerificationAlgorithm,
};
use node_domain::areas::transit::KeyKind;

/// Signature options, parsed from Vault's parameters. An empty parameter selects the default.
pub struct SignOptions {
    hash: String,
    /// Whether the input is already a digest.
    is_prehashed: bool,
    /// The RSA padding, or the error for an unsupported algorithm. Other key types ignore it.
    padding: Result<Padding, String>,
    pub(crate) is_jws: bool,
}

/// An RSA signature padding scheme.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Padding {
    /// PSS with the longest possible salt. Verification also accepts a salt as long as the hash.
    Pss,
    /// PSS with a salt as long as the hash.
    PssHashLength,
    /// PSS with this salt length in bytes.
    PssExact(usize),
    Pkcs1,
}

impl SignOptions {
    /// # Errors
    /// If an option, or the combination of options, is invalid.
    pub fn parse(hash: &str, is_prehashed: bool, algorithm: &str, marshaling: &str, salt: &str) -> Result<SignOptions, String> {
        let hash = if hash.is_empty() { "sha2-256" } else { hash };
        if hash != "none" && hashes::algorithm(hash).is_none() {
            return Err(format!("invalid hash algorithm {hash:?}"));
        }
        let is_jws = match marshaling {
            "" | "asn1" => false,
            "jws" => true,
            other => return Err(format!("invalid marshaling type {other:?}")),
        };
        let salt = match salt.to_ascii_lowercase().as_str() {
            "" | "auto" | "0" => Padding::Pss,
            "hash" | "-1" => Padding::PssHashLength,
            other => match other.parse::<i64>() {
                // The length is checked later, against an RSA key. Other key types use no salt.
                Ok(length) => {
                    Padding::PssExact(usize::try_from(length).map_err(|_| format!("salt length is invalid: {length}"))?)
                }
                Err(_) => return Err(format!("salt length neither 'auto', 'hash', nor an int: {other}")),
            },
        };
        let padding = match algorithm {
            "" | "pss" => Ok(salt),
            "pkcs1v15" => Ok(Padding::Pkcs1),
            other => Err(format!("unsupported rsa signature algorithm {other}")),
        };
        if hash == "none" && !(is_prehashed && padding == Ok(Padding::Pkcs1)) {
            return Err("hash_algorithm=none requires both prehashed=true and signature_algorithm=pkcs1v15".to_owned());
        }
        Ok(SignOptions { hash: hash.to_owned(), is_prehashed, padding, is_jws })
    }

    /// The hash that is signed.
    fn digest(&self, input: &[u8]) -> Result<Vec<u8>, String> {
        if self.is_prehashed {
            return Ok(input.to_vec());
        }
        hashes::digest(&self.hash, input).ok_or_else(|| "unsupported hash algorithm".to_owned())
    }

    /// Resolves an explicit salt length to one of the two that the library supports: the maximum for the key, or the hash length.
    fn resolve_padding(&self, kind: KeyKind, digest: &Digest) -> Result<Padding, String> {
        let padding = self.padding.clone()?;
        let Padding::PssExact(salt_len) = padding else { return Ok(padding) };
        let modulus_bytes = match kind {
            KeyKind::Rsa2048 => 256,
            KeyKind::Rsa3072 => 384,
            _ => 512,
        };
        let hash_bytes = digest.as_ref().len();
        match salt_len {
            salt_len if salt_len == hash_bytes => Ok(Padding::PssHashLength),
            salt_len if salt_len == modulus_bytes - hash_bytes - 2 => Ok(Padding::Pss),
            _ => Err(format!("requested salt length {salt_len} is invalid: use auto or hash")),
        }
    }

    fn digest_for_rsa(&self, input: &[u8]) -> Result<Digest, String> {
        let algorithm = hashes::algorithm(&self.hash).ok_or("unsupported hash algorithm")?;
        let digest = Digest::import_less_safe(&self.digest(input)?, algorithm);
        digest.map_err(|_| "crypto/rsa: input must be hashed message".to_owned())
    }
}

/// Returns the signature, and the derived public key if the key is derived (empty otherwise).
///
/// # Errors
/// If the key cannot sign with these options. The message is meant for the client.
pub fn sign(key: &DecryptedKey, options: &SignOptions, context: &[u8], input: &[u8]) -> Result<(Vec<u8>, Vec<u8>), String> {
    let failure = "the signature could not be made";
    if key.settings.kind == KeyKind::Ed25519 {
        let pair = Ed25519KeyPair::from_seed_unchecked(&key.seed(context)?).map_err(corrupt_key)?;
        let public = if key.settings.derived { pair.public_key().as_ref().to_vec() } else { Vec::new() };
        return Ok((pair.try_sign(input).map_err(|_| failure.to_owned())?.as_ref().to_vec(), public));
    }
    if let Some(curve) = Curve::for_kind(key.settings.kind, options.is_jws) {
        let pair = EcdsaKeyPair::from_pkcs8(curve.signing, key.private_key()?).map_err(corrupt_key)?;
        let digest = curve.resize_digest(&options.digest(input)?).ok_or(failure)?;
        return Ok((pair.sign_digest(&digest).map_err(|_| failure.to_owned())?.as_ref().to_vec(), Vec::new()));
    }
    if !key.settings.kind.is_rsa() {
        return Err(format!("message signing not supported for key type {}", key.settings.kind.word()));
    }
    let digest = options.digest_for_rsa(input)?;
    let encoding =
        rsa_encoding(&digest, options.resolve_padding(key.settings.kind, &digest)?).ok_or("unsupported hash algorithm")?;
    let pair = RsaKeyPair::from_pkcs8(key.private_key()?).map_err(corrupt_key)?;
    let mut signature = vec![0; pair.public_modulus_len()];
    pair.sign_digest(encoding, &digest, &mut signature).map_err(|_| failure.to_owned())?;
    Ok((signature, Vec::new()))
}

/// Returns whether `signature` is valid for `input`.
///
/// # Errors
/// If the key cannot verify with these options. The message is meant for the client.
pub fn verify(key: &DecryptedKey, options: &SignOptions, context: &[u8], input: &[u8], signature: &[u8]) -> Result<bool, String> {
    if key.settings.kind == KeyKind::Ed25519 {
        let public = match key.settings.derived {
            true => {
                let pair = Ed25519KeyPair::from_seed_unchecked(&key.seed(context)?).map_err(corrupt_key)?;
                pair.public_key().as_ref().to_vec()
            }
            false => key.version.public.to_vec(),
        };
        return Ok(UnparsedPublicKey::new(&ED25519, public).verify(input, signature).is_ok());
    }
    if let Some(curve) = Curve::for_kind(key.settings.kind, options.is_jws) {
        let digest = curve.resize_digest(&options.digest(input)?).ok_or("the hash could not be made")?;
        return Ok(UnparsedPublicKey::new(curve.verification, &key.version.public).verify_digest(&digest, signature).is_ok());
    }
    if !key.settings.kind.is_rsa() {
        return Err(format!("message verification not supported for key type {}", key.settings.kind.word()));
    }
    let digest = options.digest_for_rsa(input)?;
    let algorithms = rsa_verification(&digest, options.resolve_padding(key.settings.kind, &digest)?);
    if algorithms.is_empty() {
        return Err("unsupported hash algorithm".to_owned());
    }
    let verifies = |algorithm: &&'static dyn VerificationAlgorithm| {
        UnparsedPublicKey::new(*algorithm, &key.version.public).verify_digest(&digest, signature).is_ok()
    };
    Ok(algorithms.iter().any(verifies))
}

fn rsa_encoding(digest: &Digest, padding: Padding) -> Option<&'static RsaSignatureEncoding> {
    const LONGEST: RsaPssSaltLength = RsaPssSaltLength::Max;
    let is = |algorithm: &'static digest::Algorithm| digest.algorithm() == algorithm;
    Some(match padding {
        Padding::Pss if is(&digest::SHA256) => &const { signature::RSA_PSS_SHA256.with_pss_salt_length(LONGEST) },
        Padding::Pss if is(&digest::SHA384) => &const { signature::RSA_PSS_SHA384.with_pss_salt_length(LONGEST) },
        Padding::Pss if is(&digest::SHA512) => &const { signature::RSA_PSS_SHA512.with_pss_salt_length(LONGEST) },
        Padding::PssHashLength if is(&digest::SHA256) => &signature::RSA_PSS_SHA256,
        Padding::PssHashLength if is(&digest::SHA384) => &signature::RSA_PSS_SHA384,
        Padding::PssHashLength if is(&digest::SHA512) => &signature::RSA_PSS_SHA512,
        Padding::Pkcs1 if is(&digest::SHA256) => &signature::RSA_PKCS1_SHA256,
        Padding::Pkcs1 if is(&digest::SHA384) => &signature::RSA_PKCS1_SHA384,
        Padding::Pkcs1 if is(&digest::SHA512) => &signature::RSA_PKCS1_SHA512,
        _ => return None,
    })
}

/// Returns the algorithms to try. If no salt length was specified, both supported lengths are accepted.
fn rsa_verification(digest: &Digest, padding: Padding) -> Vec<&'static dyn VerificationAlgorithm> {
    const LONGEST: RsaPssSaltLength = RsaPssSaltLength::Max;
    let is = |algorithm: &'static digest::Algorithm| digest.algorithm() == algorithm;
    let (longest, hash_length, pkcs1): (
        &'static dyn VerificationAlgorithm,
        &'static dyn VerificationAlgorithm,
        &'static dyn VerificationAlgorithm,
    ) = if is(&digest::SHA256) {
        (
            &const { signature::RSA_PSS_2048_8192_SHA256.with_pss_salt_length(LONGEST) },
            &signature::RSA_PSS_2048_8192_SHA256,
            &signature::RSA_PKCS1_2048_8192_SHA256,
        )
    } else if is(&digest::SHA384) {
        (
            &const { signature::RSA_PSS_2048_8192_SHA384.with_pss_salt_length(LONGEST) },
            &signature::RSA_PSS_2048_8192_SHA384,
            &signature::RSA_PKCS1_2048_8192_SHA384,
        )
    } else if is(&digest::SHA512) {
        (
            &const { signature::RSA_PSS_2048_8192_SHA512.with_pss_salt_length(LONGEST) },
            &signature::RSA_PSS_2048_8192_SHA512,
            &signature::RSA_PKCS1_2048_8192_SHA512,
        )
    } else {
        return Vec::new();
    };
    match padding {
        Padding::Pss => vec![longest, hash_length],
        Padding::PssHashLength | Padding::PssExact(_) => vec![hash_length],
        Padding::Pkcs1 => vec![pkcs1],
    }
}
