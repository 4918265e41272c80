//! Plaintext key versions in memory: generation, encryption for storage, and derivation from a context.

use super::curves::Curve;
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::hkdf;
use aws_lc_rs::rsa::KeySize;
use aws_lc_rs::signature::{EcdsaKeyPair, Ed25519KeyPair, KeyPair, RsaKeyPair};
use bytes::Bytes;
use node_core::engine::Barrier;
use node_core::engine::barrier::BarrierError;
use node_domain::areas::transit::{KeyKind, KeySettings, KeyVersion};
use node_domain::ids::Stamp;
use node_domain::state::EnvironmentMetadata;
use std::sync::Arc;
use storage_crypto::entropy::{Entropy, random};
use storage_crypto::secret_bytes::SecretBytes;
use zeroize::Zeroizing;

/// Each version's secret material starts with its own HMAC key. The key itself follows: raw, or PKCS #8 for ECDSA and RSA.
pub(super) const HMAC_KEY_BYTES: usize = 32;

/// Placeholder for the private key of a version that was imported as a public key only.
pub(super) const NO_PRIVATE_KEY: &[u8] = &[0];

/// One version of a key, with its decrypted secret material.
pub struct DecryptedKey {
    pub settings: KeySettings,
    pub version: Arc<KeyVersion>,
    secret: SecretBytes,
}

/// Generates a version's secret material and its public key, which is empty for symmetric types.
///
/// # Errors
/// If key generation fails.
pub fn generate_key(settings: &KeySettings, entropy: &dyn Entropy) -> Result<(SecretBytes, Bytes), String> {
    let mut secret = Zeroizing::new(random::<HMAC_KEY_BYTES>(entropy).to_vec());
    let public = match settings.kind {
        KeyKind::Ed25519 => {
            let seed = Zeroizing::new(random::<32>(entropy));
            secret.extend_from_slice(&*seed);
            let pair = Ed25519KeyPair::from_seed_unchecked(&*seed).map_err(generation_failed)?;
            Bytes::copy_from_slice(pair.public_key().as_ref())
        }
        KeyKind::Rsa2048 | KeyKind::Rsa3072 | KeyKind::Rsa4096 => {
            let size = match settings.kind {
                KeyKind::Rsa2048 => KeySize::Rsa2048,
                KeyKind::Rsa3072 => KeySize::Rsa3072,
                _ => KeySize::Rsa4096,
            };
            let pair = RsaKeyPair::generate(size).map_err(generation_failed)?;
            let private: Pkcs8V1Der<'_> = pair.as_der().map_err(generation_failed)?;
            secret.extend_from_slice(private.as_ref());
            let public: PublicKeyX509Der<'_> = pair.public_key().as_der().map_err(generation_failed)?;
            Bytes::copy_from_slice(public.as_ref())
        }
        kind => match Curve::for_kind(kind, false) {
            Some(curve) => {
                let pair = EcdsaKeyPair::generate(curve.signing).map_err(generation_failed)?;
                secret.extend_from_slice(pair.to_pkcs8v1().map_err(generation_failed)?.as_ref());
                let public: PublicKeyX509Der<'_> = pair.public_key().as_der().map_err(generation_failed)?;
                Bytes::copy_from_slice(public.as_ref())
            }
            None => {
                let mut raw = Zeroizing::new(vec![0; symmetric_bytes(settings)]);
                entropy.fill(&mut raw);
                secret.extend_from_slice(&raw);
                Bytes::new()
            }
        },
    };
    Ok((SecretBytes::from(std::mem::take(&mut *secret)), public))
}

/// Builds the secret material for an existing key by prepending a random HMAC key.
pub(super) fn secret_material(key: &[u8], entropy: &dyn Entropy) -> SecretBytes {
    SecretBytes::from([&random::<HMAC_KEY_BYTES>(entropy)[..], key].concat())
}

/// Returns the key's length in bytes, without the HMAC key that precedes it.
pub(crate) fn key_len(secret: &SecretBytes) -> usize {
    secret.len().saturating_sub(HMAC_KEY_BYTES)
}

/// Encrypts a key version for storage. Its creation time is set later, from its record.
///
/// # Errors
/// If the environment's key is not available on this node.
pub fn seal_version(
    barrier: &Barrier,
    environment: &EnvironmentMetadata,
    number: u32,
    secret: &[u8],
    public: Bytes,
) -> Result<KeyVersion, BarrierError> {
    let mut sealed = barrier.seal(environment, secret, false)?;
    // Reuse detection across environments applies to secret values, not to keys.
    sealed.reuse = Default::default();
    Ok(KeyVersion { number, created: Stamp(0), public, sealed })
}

fn generation_failed<E>(_: E) -> String {
    "the key could not be generated".to_owned()
}

pub(super) fn corrupt_key<E>(_: E) -> String {
    "the key is damaged".to_owned()
}

/// Length of a symmetric key.
fn symmetric_bytes(settings: &KeySettings) -> usize {
    match settings.kind {
        KeyKind::Aes128Gcm96 => 16,
        KeyKind::Hmac => settings.size_bytes as usize,
        _ => 32,
    }
}

/// HKDF output length in bytes.
struct Length(usize);

impl hkdf::KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

impl DecryptedKey {
    /// # Errors
    /// If the secret material is too short to contain a key.
    pub fn new(settings: KeySettings, version: Arc<KeyVersion>, secret: SecretBytes) -> Result<DecryptedKey, String> {
        if secret.len() <= HMAC_KEY_BYTES {
            return Err(corrupt_key(()));
        }
        Ok(DecryptedKey { settings, version, secret })
    }

    /// All secret material, including the HMAC key, for a backup.
    pub fn material(&self) -> &[u8] {
        self.secret.expose()
    }

    /// The key, without the HMAC key that precedes it.
    pub(super) fn key(&self) -> &[u8] {
        &self.secret.expose()[HMAC_KEY_BYTES..]
    }

    /// Returns the private or symmetric key.
    ///
    /// # Errors
    /// If the version was imported as a public key only.
    pub(super) fn private_key(&self) -> Result<&[u8], String> {
        if self.key() == NO_PRIVATE_KEY {
            return Err("requested version does not contain a private part".to_owned());
        }
        Ok(self.key())
    }

    pub(crate) fn hmac_key(&self) -> &[u8] {
        if self.settings.kind == KeyKind::Hmac { self.key() } else { &self.secret.expose()[..HMAC_KEY_BYTES] }
    }

    /// Returns the symmetric cipher key, followed by a 32-byte nonce key if encryption is convergent.
    pub(super) fn cipher_key(&self, context: &[u8]) -> Result<Zeroizing<Vec<u8>>, String> {
        let bytes = symmetric_bytes(&self.settings) + if self.settings.convergent { 32 } else { 0 };
        self.derive(context, bytes)
    }

    /// The seed of an Ed25519 key.
    pub(super) fn seed(&self, context: &[u8]) -> Result<Zeroizing<Vec<u8>>, String> {
        self.derive(context, 32)
    }

    /// Derives a key from `context` with HKDF. Returns the key itself if derivation is disabled.
    fn derive(&self, context: &[u8], bytes: usize) -> Result<Zeroizing<Vec<u8>>, String> {
        if !self.settings.derived {
            return Ok(Zeroizing::new(self.private_key()?.to_vec()));
        }
        if context.is_empty() {
            let why = "missing 'context' for key derivation; the key was created using a derived key, which means additional, \
                       per-request information must be included in order to perform operations with the key";
            return Err(why.to_owned());
        }
        let mut derived = Zeroizing::new(vec![0; bytes]);
        let key = hkdf::Salt::none(hkdf::HKDF_SHA256).extract(self.private_key()?);
        let filled = key.expand(&[context], Length(bytes)).and_then(|expanded| expanded.fill(&mut derived));
        filled.map_err(|_| "the key could not be derived".to_owned())?;
        Ok(derived)
    }
}
