//! Encrypting, decrypting, signing and verifying texts. Each is answered by itself.

use super::TransitService;
use super::key_handle::{Item, Keyring};
use super::usage::Usage;
use crate::request::{Call, Reply};
use crate::transit::{Bound, Manner, decrypt, encrypt, from_base64, hmac, is_hmac, parsed, sign, to_base64, verify, written};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node_core::status::Refused;
use node_domain::areas::transit::{Deed, KeyKind};
use node_domain::operation::Operation;
use proto::v1;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

/// The version that a record names for several: the newest where one asks for that.
fn newest_of(versions: impl Iterator<Item = u32> + Clone) -> u32 {
    if versions.clone().any(|version| version == 0) { 0 } else { versions.max().unwrap_or(0) }
}

/// The newest version by which one of these was made.
fn version_in<'a>(texts: impl Iterator<Item = &'a String>) -> u32 {
    texts.filter_map(|text| parsed(text, "").ok()).map(|(version, _)| version).max().unwrap_or(0)
}

fn encrypt_one(ring: &mut Keyring, at: usize, bound: Bound<'_>, text: &[u8], version: u32) -> Item<v1::CipherText> {
    let kind = ring.key.terms.kind;
    if !kind.encrypts() {
        return Ok(Err(format!("message encryption not supported for key type {}", kind.word())));
    }
    if let Err(why) = check_associated(kind, at, bound) {
        return Ok(Err(why));
    }
    let sealing = ring.sealing();
    let key = match ring.protecting(version, "encryption")? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let number = key.version.number;
    let sealed = encrypt(key, bound, text, sealing.entropy());
    Ok(sealed.map(|sealed| v1::CipherText {
        ciphertext: written(number, &to_base64(&sealed)),
        key_version: number,
        error: String::new(),
    }))
}

fn decrypt_one(ring: &mut Keyring, at: usize, item: &v1::SealedText) -> Item<Zeroizing<Vec<u8>>> {
    let kind = ring.key.terms.kind;
    let bound = Bound { context: &item.context, associated: &item.associated_data };
    if !kind.encrypts() {
        return Ok(Err(format!("message decryption not supported for key type {}", kind.word())));
    }
    let read = check_associated(kind, at, bound).and_then(|()| parsed(&item.ciphertext, "ciphertext"));
    let (version, encoded) = match read {
        Ok(read) => read,
        Err(why) => return Ok(Err(why)),
    };
    let key = match ring.checking(version, "ciphertext")? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let sealed = from_base64(encoded).map_err(|_| "invalid ciphertext: could not decode base64".to_owned());
    Ok(sealed.and_then(|sealed| decrypt(key, bound, sealed)).map(Zeroizing::new))
}

fn check_associated(kind: KeyKind, at: usize, bound: Bound<'_>) -> Result<(), String> {
    if bound.associated.is_empty() || kind.is_symmetric() {
        return Ok(());
    }
    Err(format!("'[{at}].associated_data' provided for non-AEAD cipher suite {}", kind.word()))
}

fn failed(error: String) -> v1::CipherText {
    v1::CipherText { error, ..v1::CipherText::default() }
}

impl TransitService {
    pub(super) async fn encrypt(&self, call: Call<v1::EncryptRequest>) -> Reply<v1::EncryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitEncrypt);
        let version = newest_of(message.items.iter().map(|item| item.key_version));
        let usage = Usage { deed: Deed::Encrypt, version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::EncryptRequest| {
            let one = |(at, item): (usize, &v1::PlainText)| {
                let bound = Bound { context: &item.context, associated: &item.associated_data };
                Ok(encrypt_one(ring, at, bound, &item.text, item.key_version)?.unwrap_or_else(failed))
            };
            message.items.iter().enumerate().map(one).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::EncryptResponse { items, index })
    }

    pub(super) async fn decrypt(&self, call: Call<v1::DecryptRequest>) -> Reply<v1::DecryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitDecrypt);
        let version = version_in(message.items.iter().map(|item| &item.ciphertext));
        let usage = Usage { deed: Deed::Decrypt, version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::DecryptRequest| {
            let one = |(at, item): (usize, &v1::SealedText)| {
                Ok(match decrypt_one(ring, at, item)? {
                    Ok(mut text) => v1::OpenedText { text: std::mem::take(&mut *text).into(), error: String::new() },
                    Err(error) => v1::OpenedText { text: Vec::new().into(), error },
                })
            };
            message.items.iter().enumerate().map(one).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::DecryptResponse { items, index })
    }

    pub(super) async fn rewrap(&self, call: Call<v1::DecryptRequest>) -> Reply<v1::EncryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitRewrap);
        let version = newest_of(message.items.iter().map(|item| item.key_version));
        let usage = Usage { deed: Deed::Rewrap, version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::DecryptRequest| {
            let one = |(at, item): (usize, &v1::SealedText)| {
                let text = match decrypt_one(ring, at, item)? {
                    Ok(text) => text,
                    Err(error) => return Ok(failed(error)),
                };
                let bound = Bound { context: &item.context, associated: &item.associated_data };
                Ok(encrypt_one(ring, at, bound, &text, item.key_version)?.unwrap_or_else(failed))
            };
            message.items.iter().enumerate().map(one).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::EncryptResponse { items, index })
    }

    pub(super) async fn data_key(&self, call: Call<v1::DataKeyRequest>) -> Reply<v1::DataKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitDataKey);
        let deed = if message.wrapped { Deed::WrappedDataKey } else { Deed::DataKey };
        let usage = Usage { deed, version: message.key_version, items: 1 };
        let work = |ring: &mut Keyring, message: &v1::DataKeyRequest| {
            let drawn = Zeroizing::new(random::<64>(ring.sealing().entropy()));
            let bytes = match message.bits {
                0 | 256 => 32,
                128 => 16,
                512 => 64,
                _ => return Err(Refused::invalid_argument("invalid bit length")),
            };
            let bound = Bound { context: &message.context, associated: &message.associated_data };
            let sealed = encrypt_one(ring, 0, bound, &drawn[..bytes], message.key_version)?;
            let sealed = sealed.map_err(Refused::invalid_argument)?;
            let text = if message.wrapped { Vec::new() } else { drawn[..bytes].to_vec() };
            let v1::CipherText { ciphertext, key_version, .. } = sealed;
            Ok(vec![v1::DataKeyResponse { ciphertext, key_version, text: text.into(), index: 0 }])
        };
        let (mut keys, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::DataKeyResponse { index, ..keys.pop().unwrap_or_default() })
    }

    pub(super) async fn sign(&self, call: Call<v1::SignRequest>) -> Reply<v1::SignResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitSign);
        let usage = Usage { deed: Deed::Sign, version: message.key_version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::SignRequest| {
            if !ring.key.terms.kind.signs() {
                let kind = ring.key.terms.kind.word();
                return Err(Refused::invalid_argument(format!("key type {kind} does not support signing")));
            }
            let manner = manner(message)?;
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let key = ring.protecting(message.key_version, "signing")?;
                let signed = key.and_then(|key| {
                    let (signature, public) = sign(key, &manner, &item.context, &item.text)?;
                    let number = key.version.number;
                    let encoded = if manner.is_jws { URL_SAFE_NO_PAD.encode(&signature) } else { to_base64(&signature) };
                    let signature = written(number, &encoded);
                    Ok(v1::SignatureText { signature, key_version: number, public_key: public.into(), error: String::new() })
                });
                items.push(signed.unwrap_or_else(unsigned));
            }
            Ok(items)
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::SignResponse { items, index })
    }

    pub(super) async fn hmac(&self, call: Call<v1::SignRequest>) -> Reply<v1::SignResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitHmac);
        let usage = Usage { deed: Deed::Hmac, version: message.key_version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::SignRequest| {
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let made = ring.protecting(message.key_version, "HMAC")?.and_then(|key| {
                    let tag = hmac(hash(message), key.hmac_key(), &item.text)?;
                    let signature = written(key.version.number, &to_base64(&tag));
                    Ok(v1::SignatureText { signature, key_version: key.version.number, ..v1::SignatureText::default() })
                });
                items.push(made.unwrap_or_else(unsigned));
            }
            Ok(items)
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::SignResponse { items, index })
    }

    pub(super) async fn verify(&self, call: Call<v1::SignRequest>) -> Reply<v1::VerifyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitVerify);
        let version = version_in(message.items.iter().map(|item| &item.signature));
        let usage = Usage { deed: Deed::Verify, version, items: message.items.len() };
        let work = |ring: &mut Keyring, message: &v1::SignRequest| {
            if !message.hmac && !ring.key.terms.kind.signs() {
                let kind = ring.key.terms.kind.word();
                return Err(Refused::invalid_argument(format!("key type {kind} does not support verification")));
            }
            let manner = if message.hmac { None } else { Some(manner(message)?) };
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let verified = verify_one(ring, manner.as_ref(), hash(message), item)?;
                items.push(match verified {
                    Ok(valid) => v1::VerifiedText { valid, error: String::new() },
                    Err(error) => v1::VerifiedText { valid: false, error },
                });
            }
            Ok(items)
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::VerifyResponse { items, index })
    }
}

/// Verifies a signature that was made in this manner, or an HMAC where there is none.
fn verify_one(ring: &mut Keyring, manner: Option<&Manner>, hash: &str, item: &v1::SignedText) -> Item<bool> {
    let what = if manner.is_some() { "signature" } else { "HMAC" };
    let (version, encoded) = match parsed(&item.signature, what) {
        Ok(read) => read,
        Err(why) => return Ok(Err(why)),
    };
    let key = match ring.checking(version, what)? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let is_jws = manner.is_some_and(|manner| manner.is_jws);
    let signature = if is_jws { URL_SAFE_NO_PAD.decode(encoded).ok() } else { from_base64(encoded).ok() };
    let Some(signature) = signature else { return Ok(Err(format!("invalid base64 {what} value"))) };
    Ok(match manner {
        Some(manner) => verify(key, manner, &item.context, &item.text, &signature),
        None => is_hmac(hash, key.hmac_key(), &item.text, &signature),
    })
}

fn unsigned(error: String) -> v1::SignatureText {
    v1::SignatureText { error, ..v1::SignatureText::default() }
}

fn hash(message: &v1::SignRequest) -> &str {
    if message.hash.is_empty() { "sha2-256" } else { &message.hash }
}

fn manner(message: &v1::SignRequest) -> Result<Manner, Refused> {
    let v1::SignRequest { hash, prehashed, signature_algorithm, marshaling, salt_length, .. } = message;
    Manner::parse(hash, *prehashed, signature_algorithm, marshaling, salt_length).map_err(Refused::invalid_argument)
}
