//! Encryption and decryption with transit keys.
//!
//! As in Vault, a symmetric ciphertext is the 12-byte nonce, the encrypted data and the 16-byte tag.

use super::key::{DecryptedKey, corrupt_key};
use aws_lc_rs::aead::{self, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use aws_lc_rs::rsa::{
    OAEP_SHA256_MGF1SHA256, OaepAlgorithm, OaepPrivateDecryptingKey, OaepPublicEncryptingKey, PrivateDecryptingKey,
    PublicEncryptingKey,
};
use node_domain::areas::transit::KeyKind;
use storage_crypto::entropy::{Entropy, random};

/// The inputs, besides the key, that a ciphertext is bound to.
#[derive(Clone, Copy, Default)]
pub(crate) struct CipherParams<'a> {
    /// The derivation context, for derived keys.
    pub(crate) context: &'a [u8],
    /// Associated data (AAD), which must be supplied again to decrypt.
    pub(crate) associated: &'a [u8],
}

/// # Errors
/// If the key cannot encrypt this input. The message is meant for the client.
pub(crate) fn encrypt(
    key: &DecryptedKey,
    params: CipherParams<'_>,
    plaintext: &[u8],
    entropy: &dyn Entropy,
) -> Result<Vec<u8>, String> {
    if key.settings.kind.is_rsa() {
        return encrypt_rsa(key, plaintext);
    }
    let (cipher, nonce_key) = cipher(key, params.context)?;
    let nonce: [u8; NONCE_LEN] = if key.settings.convergent {
        // Derive the nonce from all authenticated input: reusing a nonce for different input would break the cipher's security.
        let mut tag = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &nonce_key));
        tag.update(&(params.associated.len() as u64).to_be_bytes());
        tag.update(params.associated);
        tag.update(plaintext);
        let tag = tag.sign();
        std::array::from_fn(|at| tag.as_ref()[at])
    } else {
        random(entropy)
    };
    let mut ciphertext = Vec::with_capacity(NONCE_LEN + plaintext.len() + aead::MAX_TAG_LEN);
    ciphertext.extend_from_slice(&nonce);
    ciphertext.extend_from_slice(plaintext);
    let nonce = Nonce::assume_unique_for_key(nonce);
    let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(params.associated), &mut ciphertext[NONCE_LEN..]);
    ciphertext.extend_from_slice(tag.map_err(|_| "the text could not be encrypted".to_owned())?.as_ref());
    Ok(ciphertext)
}

/// # Errors
/// If the ciphertext was not produced with this key and these parameters.
pub(crate) fn decrypt(key: &DecryptedKey, params: CipherParams<'_>, mut ciphertext: Vec<u8>) -> Result<Vec<u8>, String> {
    if key.settings.kind.is_rsa() {
        let failed = "failed to RSA decrypt the ciphertext: crypto/rsa: decryption error";
        return decrypt_rsa(key, &OAEP_SHA256_MGF1SHA256, &ciphertext, failed);
    }
    let (cipher, _) = cipher(key, params.context)?;
    let nonce = ciphertext.get(..NONCE_LEN).and_then(|nonce| Nonce::try_assume_unique_for_key(nonce).ok());
    let nonce = nonce.ok_or("invalid ciphertext length")?;
    let opened = cipher.open_in_place(nonce, Aad::from(params.associated), &mut ciphertext[NONCE_LEN..]);
    let error_prefix = if key.settings.kind == KeyKind::ChaCha20Poly1305 { "chacha20poly1305" } else { "cipher" };
    let length = opened.map_err(|_| format!("{error_prefix}: message authentication failed"))?.len();
    ciphertext.drain(..NONCE_LEN);
    ciphertext.truncate(length);
    Ok(ciphertext)
}

/// Returns the cipher and the remaining derived bytes, which are the nonce key of convergent encryption.
fn cipher(key: &DecryptedKey, context: &[u8]) -> Result<(LessSafeKey, zeroize::Zeroizing<Vec<u8>>), String> {
    let algorithm = match key.settings.kind {
        KeyKind::Aes256Gcm96 => &aead::AES_256_GCM,
        KeyKind::Aes128Gcm96 => &aead::AES_128_GCM,
        KeyKind::ChaCha20Poly1305 => &aead::CHACHA20_POLY1305,
        kind => return Err(format!("message encryption not supported for key type {}", kind.word())),
    };
    let mut raw = key.cipher_key(context)?;
    let key_len = algorithm.key_len().min(raw.len());
    let nonce_key = zeroize::Zeroizing::new(raw.split_off(key_len));
    let unbound = UnboundKey::new(algorithm, &raw).map_err(corrupt_key)?;
    Ok((LessSafeKey::new(unbound), nonce_key))
}

fn encrypt_rsa(key: &DecryptedKey, plaintext: &[u8]) -> Result<Vec<u8>, String> {
    let public = PublicEncryptingKey::from_der(&key.version.public).map_err(corrupt_key)?;
    let public = OaepPublicEncryptingKey::new(public).map_err(corrupt_key)?;
    let mut ciphertext = vec![0; public.ciphertext_size()];
    let written = public.encrypt(&OAEP_SHA256_MGF1SHA256, plaintext, &mut ciphertext, None).map(|written| written.len());
    let too_long = "failed to RSA encrypt the plaintext: crypto/rsa: message too long for RSA key size";
    ciphertext.truncate(written.map_err(|_| too_long.to_owned())?);
    Ok(ciphertext)
}

/// Decrypts with RSA-OAEP. Fails with `error_message` if the key or the algorithm does not match.
pub(super) fn decrypt_rsa(
    key: &DecryptedKey,
    algorithm: &'static OaepAlgorithm,
    ciphertext: &[u8],
    error_message: &str,
) -> Result<Vec<u8>, String> {
    let private = PrivateDecryptingKey::from_pkcs8(key.private_key()?).map_err(corrupt_key)?;
    let private = OaepPrivateDecryptingKey::new(private).map_err(corrupt_key)?;
    let mut plaintext = vec![0; private.min_output_size()];
    let written = private.decrypt(algorithm, ciphertext, &mut plaintext, None).map(|written| written.len());
    plaintext.truncate(written.map_err(|_| error_message.to_owned())?);
    Ok(plaintext)
}
