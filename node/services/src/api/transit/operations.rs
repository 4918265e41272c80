//! Encrypts, decrypts, signs and verifies. Each item of a batch has its own result.

use super::TransitService;
use super::key_handle::{ItemOutcome, KeyHandle};
use super::usage::Usage;
use crate::request::{Call, Reply};
use crate::transit::{
    CipherParams, SignOptions, decrypt, encrypt, format_versioned, from_base64, hmac, parse_versioned, sign, to_base64, verify,
    verify_hmac,
};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use node_core::status::Refused;
use node_domain::areas::transit::{KeyKind, KeyOperation};
use node_domain::operation::Operation;
use proto::v1;
use storage_crypto::entropy::random;
use zeroize::Zeroizing;

/// Returns the version to record for a batch: 0 (the newest) if any item requests that, and otherwise the highest.
fn batch_version(versions: impl Iterator<Item = u32> + Clone) -> u32 {
    if versions.clone().any(|version| version == 0) { 0 } else { versions.max().unwrap_or(0) }
}

/// Returns the highest key version that these ciphertexts or signatures name.
fn highest_version<'a>(texts: impl Iterator<Item = &'a String>) -> u32 {
    texts.filter_map(|text| parse_versioned(text, "").ok()).map(|(version, _)| version).max().unwrap_or(0)
}

fn encrypt_one(
    handle: &mut KeyHandle,
    position: usize,
    params: CipherParams<'_>,
    text: &[u8],
    version: u32,
) -> ItemOutcome<v1::CipherText> {
    let kind = handle.key.settings.kind;
    if !kind.encrypts() {
        return Ok(Err(format!("message encryption not supported for key type {}", kind.word())));
    }
    if let Err(why) = check_associated(kind, position, params) {
        return Ok(Err(why));
    }
    let barrier = handle.barrier();
    let key = match handle.for_encrypt_or_sign(version, "encryption")? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let number = key.version.number;
    let encrypted = encrypt(key, params, text, barrier.entropy());
    Ok(encrypted.map(|encrypted| v1::CipherText {
        ciphertext: format_versioned(number, &to_base64(&encrypted)),
        key_version: number,
        error: String::new(),
    }))
}

fn decrypt_one(handle: &mut KeyHandle, position: usize, item: &v1::SealedText) -> ItemOutcome<Zeroizing<Vec<u8>>> {
    let kind = handle.key.settings.kind;
    let params = CipherParams { context: &item.context, associated: &item.associated_data };
    if !kind.encrypts() {
        return Ok(Err(format!("message decryption not supported for key type {}", kind.word())));
    }
    let parts = check_associated(kind, position, params).and_then(|()| parse_versioned(&item.ciphertext, "ciphertext"));
    let (version, encoded) = match parts {
        Ok(parts) => parts,
        Err(why) => return Ok(Err(why)),
    };
    let key = match handle.for_decrypt_or_verify(version, "ciphertext")? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let encrypted = from_base64(encoded).map_err(|_| "invalid ciphertext: could not decode base64".to_owned());
    Ok(encrypted.and_then(|encrypted| decrypt(key, params, encrypted)).map(Zeroizing::new))
}

fn check_associated(kind: KeyKind, position: usize, params: CipherParams<'_>) -> Result<(), String> {
    if params.associated.is_empty() || kind.is_symmetric() {
        return Ok(());
    }
    Err(format!("'[{position}].associated_data' provided for non-AEAD cipher suite {}", kind.word()))
}

fn cipher_error(error: String) -> v1::CipherText {
    v1::CipherText { error, ..v1::CipherText::default() }
}

impl TransitService {
    pub(super) async fn encrypt(&self, call: Call<v1::EncryptRequest>) -> Reply<v1::EncryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitEncrypt);
        let version = batch_version(message.items.iter().map(|item| item.key_version));
        let usage = Usage { operation: KeyOperation::Encrypt, version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::EncryptRequest| {
            let process = |(position, item): (usize, &v1::PlainText)| {
                let params = CipherParams { context: &item.context, associated: &item.associated_data };
                Ok(encrypt_one(handle, position, params, &item.text, item.key_version)?.unwrap_or_else(cipher_error))
            };
            message.items.iter().enumerate().map(process).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::EncryptResponse { items, index })
    }

    pub(super) async fn decrypt(&self, call: Call<v1::DecryptRequest>) -> Reply<v1::DecryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitDecrypt);
        let version = highest_version(message.items.iter().map(|item| &item.ciphertext));
        let usage = Usage { operation: KeyOperation::Decrypt, version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::DecryptRequest| {
            let process = |(position, item): (usize, &v1::SealedText)| {
                Ok(match decrypt_one(handle, position, item)? {
                    Ok(mut text) => v1::OpenedText { text: std::mem::take(&mut *text).into(), error: String::new() },
                    Err(error) => v1::OpenedText { text: Vec::new().into(), error },
                })
            };
            message.items.iter().enumerate().map(process).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::DecryptResponse { items, index })
    }

    pub(super) async fn rewrap(&self, call: Call<v1::DecryptRequest>) -> Reply<v1::EncryptResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitRewrap);
        let version = batch_version(message.items.iter().map(|item| item.key_version));
        let usage = Usage { operation: KeyOperation::Rewrap, version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::DecryptRequest| {
            let process = |(position, item): (usize, &v1::SealedText)| {
                let text = match decrypt_one(handle, position, item)? {
                    Ok(text) => text,
                    Err(error) => return Ok(cipher_error(error)),
                };
                let params = CipherParams { context: &item.context, associated: &item.associated_data };
                Ok(encrypt_one(handle, position, params, &text, item.key_version)?.unwrap_or_else(cipher_error))
            };
            message.items.iter().enumerate().map(process).collect::<Result<Vec<_>, Refused>>()
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::EncryptResponse { items, index })
    }

    pub(super) async fn data_key(&self, call: Call<v1::DataKeyRequest>) -> Reply<v1::DataKeyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitDataKey);
        let operation = if message.wrapped { KeyOperation::WrappedDataKey } else { KeyOperation::DataKey };
        let usage = Usage { operation, version: message.key_version, items: 1 };
        let work = |handle: &mut KeyHandle, message: &v1::DataKeyRequest| {
            let data_key = Zeroizing::new(random::<64>(handle.barrier().entropy()));
            let bytes = match message.bits {
                0 | 256 => 32,
                128 => 16,
                512 => 64,
                _ => return Err(Refused::invalid_argument("invalid bit length")),
            };
            let params = CipherParams { context: &message.context, associated: &message.associated_data };
            let encrypted = encrypt_one(handle, 0, params, &data_key[..bytes], message.key_version)?;
            let encrypted = encrypted.map_err(Refused::invalid_argument)?;
            let text = if message.wrapped { Vec::new() } else { data_key[..bytes].to_vec() };
            let v1::CipherText { ciphertext, key_version, .. } = encrypted;
            Ok(vec![v1::DataKeyResponse { ciphertext, key_version, text: text.into(), index: 0 }])
        };
        let (mut keys, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::DataKeyResponse { index, ..keys.pop().unwrap_or_default() })
    }

    pub(super) async fn sign(&self, call: Call<v1::SignRequest>) -> Reply<v1::SignResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitSign);
        let usage = Usage { operation: KeyOperation::Sign, version: message.key_version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::SignRequest| {
            if !handle.key.settings.kind.signs() {
                let kind = handle.key.settings.kind.word();
                return Err(Refused::invalid_argument(format!("key type {kind} does not support signing")));
            }
            let options = parse_options(message)?;
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let key = handle.for_encrypt_or_sign(message.key_version, "signing")?;
                let signed = key.and_then(|key| {
                    let (signature, public) = sign(key, &options, &item.context, &item.text)?;
                    let number = key.version.number;
                    let encoded = if options.is_jws { URL_SAFE_NO_PAD.encode(&signature) } else { to_base64(&signature) };
                    let signature = format_versioned(number, &encoded);
                    Ok(v1::SignatureText { signature, key_version: number, public_key: public.into(), error: String::new() })
                });
                items.push(signed.unwrap_or_else(signature_error));
            }
            Ok(items)
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::SignResponse { items, index })
    }

    pub(super) async fn hmac(&self, call: Call<v1::SignRequest>) -> Reply<v1::SignResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitHmac);
        let usage = Usage { operation: KeyOperation::Hmac, version: message.key_version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::SignRequest| {
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let result = handle.for_encrypt_or_sign(message.key_version, "HMAC")?.and_then(|key| {
                    let tag = hmac(hash_name(message), key.hmac_key(), &item.text)?;
                    let signature = format_versioned(key.version.number, &to_base64(&tag));
                    Ok(v1::SignatureText { signature, key_version: key.version.number, ..v1::SignatureText::default() })
                });
                items.push(result.unwrap_or_else(signature_error));
            }
            Ok(items)
        };
        let (items, index) = self.perform(&caller, message, usage, work).await?;
        Ok(v1::SignResponse { items, index })
    }

    pub(super) async fn verify(&self, call: Call<v1::SignRequest>) -> Reply<v1::VerifyResponse> {
        let (caller, message) = self.0.receive(call, Operation::TransitVerify);
        let version = highest_version(message.items.iter().map(|item| &item.signature));
        let usage = Usage { operation: KeyOperation::Verify, version, items: message.items.len() };
        let work = |handle: &mut KeyHandle, message: &v1::SignRequest| {
            if !message.hmac && !handle.key.settings.kind.signs() {
                let kind = handle.key.settings.kind.word();
                return Err(Refused::invalid_argument(format!("key type {kind} does not support verification")));
            }
            let options = if message.hmac { None } else { Some(parse_options(message)?) };
            let mut items = Vec::with_capacity(message.items.len());
            for item in &message.items {
                let verified = verify_one(handle, options.as_ref(), hash_name(message), item)?;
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

/// Verifies a signature with these `options`, or an HMAC if there are none.
fn verify_one(handle: &mut KeyHandle, options: Option<&SignOptions>, hash: &str, item: &v1::SignedText) -> ItemOutcome<bool> {
    let what = if options.is_some() { "signature" } else { "HMAC" };
    let (version, encoded) = match parse_versioned(&item.signature, what) {
        Ok(parts) => parts,
        Err(why) => return Ok(Err(why)),
    };
    let key = match handle.for_decrypt_or_verify(version, what)? {
        Ok(key) => key,
        Err(why) => return Ok(Err(why)),
    };
    let is_jws = options.is_some_and(|options| options.is_jws);
    let signature = if is_jws { URL_SAFE_NO_PAD.decode(encoded).ok() } else { from_base64(encoded).ok() };
    let Some(signature) = signature else { return Ok(Err(format!("invalid base64 {what} value"))) };
    Ok(match options {
        Some(options) => verify(key, options, &item.context, &item.text, &signature),
        None => verify_hmac(hash, key.hmac_key(), &item.text, &signature),
    })
}

fn signature_error(error: String) -> v1::SignatureText {
    v1::SignatureText { error, ..v1::SignatureText::default() }
}

fn hash_name(message: &v1::SignRequest) -> &str {
    if message.hash.is_empty() { "sha2-256" } else { &message.hash }
}

fn parse_options(message: &v1::SignRequest) -> Result<SignOptions, Refused> {
    let v1::SignRequest { hash, prehashed, signature_algorithm, marshaling, salt_length, .. } = message;
    SignOptions::parse(hash, *prehashed, signature_algorithm, marshaling, salt_length).map_err(Refused::invalid_argument)
}
