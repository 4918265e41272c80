//! Encrypting and decrypting.
//!
//! A ciphertext of a cipher with a single key is the nonce of 12 bytes, the text and the tag of 16, as Vault has it.

use super::key::{Opened, damaged};
use aws_lc_rs::aead::{self, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::hmac;
use aws_lc_rs::rsa::{
    OAEP_SHA256_MGF1SHA256, OaepAlgorithm, OaepPrivateDecryptingKey, OaepPublicEncryptingKey, PrivateDecryptingKey,
    PublicEncryptingKey,
};
use node_domain::areas::transit::KeyKind;
use storage_crypto::entropy::{Entropy, random};

/// What a ciphertext is bound to besides its key.
#[derive(Clone, Copy, Default)]
pub(crate) struct Bound<'a> {
    /// What the key is derived by, where it is.
    pub(crate) context: &'a [u8],
    /// What has to be shown again to decrypt.
    pub(crate) associated: &'a [u8],
}

/// # Errors
/// Why it cannot be encrypted, for whoever asked.
pub(crate) fn encrypt(key: &Opened, bound: Bound<'_>, text: &[u8], entropy: &dyn Entropy) -> Result<Vec<u8>, String> {
    if key.terms.kind.is_rsa() {
        return encrypt_by_rsa(key, text);
    }
    let (cipher, more) = cipher(key, bound.context)?;
    let nonce: [u8; NONCE_LEN] = if key.terms.convergent {
        // Of all that is sealed with it: the same nonce for something else would give the cipher's key away.
        let mut tag = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, &more));
        tag.update(&(bound.associated.len() as u64).to_be_bytes());
        tag.update(bound.associated);
        tag.update(text);
        let tag = tag.sign();
        std::array::from_fn(|at| tag.as_ref()[at])
    } else {
        random(entropy)
    };
    let mut sealed = Vec::with_capacity(NONCE_LEN + text.len() + aead::MAX_TAG_LEN);
    sealed.extend_from_slice(&nonce);
    sealed.extend_from_slice(text);
    let nonce = Nonce::assume_unique_for_key(nonce);
    let tag = cipher.seal_in_place_separate_tag(nonce, Aad::from(bound.associated), &mut sealed[NONCE_LEN..]);
    sealed.extend_from_slice(tag.map_err(|_| "the text could not be encrypted".to_owned())?.as_ref());
    Ok(sealed)
}

/// # Errors
/// When this key has not encrypted it, or it is bound to something else.
pub(crate) fn decrypt(key: &Opened, bound: Bound<'_>, mut sealed: Vec<u8>) -> Result<Vec<u8>, String> {
    if key.terms.kind.is_rsa() {
        let failed = "failed to RSA decrypt the ciphertext: crypto/rsa: decryption error";
        return decrypt_by_rsa(key, &OAEP_SHA256_MGF1SHA256, &sealed, failed);
    }
    let (cipher, _) = cipher(key, bound.context)?;
    let nonce = sealed.get(..NONCE_LEN).and_then(|nonce| Nonce::try_assume_unique_for_key(nonce).ok());
    let nonce = nonce.ok_or("invalid ciphertext length")?;
    let opened = cipher.open_in_place(nonce, Aad::from(bound.associated), &mut sealed[NONCE_LEN..]);
    let who = if key.terms.kind == KeyKind::ChaCha20Poly1305 { "chacha20poly1305" } else { "cipher" };
    let length = opened.map_err(|_| format!("{who}: message authentication failed"))?.len();
    sealed.drain(..NONCE_LEN);
    sealed.truncate(length);
    Ok(sealed)
}

/// The cipher, and what else was derived with its key.
fn cipher(key: &Opened, context: &[u8]) -> Result<(LessSafeKey, zeroize::Zeroizing<Vec<u8>>), String> {
    let algorithm = match key.terms.kind {
        KeyKind::Aes256Gcm96 => &aead::AES_256_GCM,
        KeyKind::Aes128Gcm96 => &aead::AES_128_GCM,
        KeyKind::ChaCha20Poly1305 => &aead::CHACHA20_POLY1305,
        kind => return Err(format!("message encryption not supported for key type {}", kind.word())),
    };
    let mut raw = key.cipher_key(context)?;
    let own_bytes = algorithm.key_len().min(raw.len());
    let more = zeroize::Zeroizing::new(raw.split_off(own_bytes));
    let unbound = UnboundKey::new(algorithm, &raw).map_err(damaged)?;
    Ok((LessSafeKey::new(unbound), more))
}

fn encrypt_by_rsa(key: &Opened, text: &[u8]) -> Result<Vec<u8>, String> {
    let public = PublicEncryptingKey::from_der(&key.version.public).map_err(damaged)?;
    let public = OaepPublicEncryptingKey::new(public).map_err(damaged)?;
    let mut sealed = vec![0; public.ciphertext_size()];
    let written = public.encrypt(&OAEP_SHA256_MGF1SHA256, text, &mut sealed, None).map(|written| written.len());
    let too_long = "failed to RSA encrypt the plaintext: crypto/rsa: message too long for RSA key size";
    sealed.truncate(written.map_err(|_| too_long.to_owned())?);
    Ok(sealed)
}

/// What was encrypted by the public half of an RSA key. `failed` is the error where it was another key or another algorithm.
pub(super) fn decrypt_by_rsa(
    key: &Opened,
    algorithm: &'static OaepAlgorithm,
    sealed: &[u8],
    failed: &str,
) -> Result<Vec<u8>, String> {
    let private = PrivateDecryptingKey::from_pkcs8(key.private()?).map_err(damaged)?;
    let private = OaepPrivateDecryptingKey::new(private).map_err(damaged)?;
    let mut text = vec![0; private.min_output_size()];
    let written = private.decrypt(algorithm, sealed, &mut text, None).map(|written| written.len());
    text.truncate(written.map_err(|_| failed.to_owned())?);
    Ok(text)
}
