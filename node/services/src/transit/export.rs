//! Encodes transit keys as text for export.

use super::curves::Curve;
use super::encoding::to_base64;
use super::key::{DecryptedKey, HMAC_KEY_BYTES, corrupt_key};
use aws_lc_rs::encoding::{AsDer, EcPrivateKeyRfc5915Der, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::signature::{ED25519, EcdsaKeyPair, Ed25519KeyPair, KeyPair, ParsedPublicKey};
use node_domain::areas::transit::{KeyKind, KeyOperation, KeyVersion};
use storage_crypto::secret_bytes::SecretBytes;
use x509_parser::asn1_rs::{Any, FromDer};
use zeroize::Zeroizing;

/// The format of an exported key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExportFormat {
    /// Vault's default format for the key type.
    Default,
    Raw,
    Der,
    Pem,
}

impl ExportFormat {
    /// # Errors
    /// If the format is unknown.
    pub(crate) fn parse(name: &str) -> Result<ExportFormat, String> {
        Ok(match name {
            "" => ExportFormat::Default,
            "raw" => ExportFormat::Raw,
            "der" => ExportFormat::Der,
            "pem" => ExportFormat::Pem,
            other => return Err(format!("invalid format: {other}")),
        })
    }
}

pub fn pem(label: &str, der: &[u8]) -> Zeroizing<String> {
    let encoded = Zeroizing::new(to_base64(der));
    let mut text = Zeroizing::new(String::with_capacity(encoded.len() * 65 / 64 + 2 * label.len() + 64));
    text.push_str(&format!("-----BEGIN {label}-----\n"));
    for line in encoded.as_bytes().chunks(64) {
        text.extend(line.iter().map(|byte| char::from(*byte)));
        text.push('\n');
    }
    text.push_str(&format!("-----END {label}-----\n"));
    text
}

/// Encodes the part of the key that `operation` exports.
///
/// # Errors
/// If the key type has no such part, or does not support the format.
pub(crate) fn export_key(key: &DecryptedKey, operation: KeyOperation, format: ExportFormat) -> Result<Zeroizing<String>, String> {
    let kind = key.settings.kind;
    let encode_symmetric = |bytes: &[u8]| match format {
        ExportFormat::Default | ExportFormat::Raw => Ok(Zeroizing::new(to_base64(bytes))),
        ExportFormat::Der | ExportFormat::Pem => Err("unknown format for HMAC key; supported values are `` or `raw`".to_owned()),
    };
    match operation {
        KeyOperation::ExportHmacKey => encode_symmetric(key.hmac_key()),
        KeyOperation::ExportEncryptionKey if !kind.encrypts() => Err("encryption not supported for the key".to_owned()),
        KeyOperation::ExportSigningKey if !kind.signs() => Err("signing not supported for the key".to_owned()),
        KeyOperation::ExportPublicKey => export_public(kind, &key.version, format).map(Zeroizing::new),
        _ if kind.is_symmetric() => encode_symmetric(key.key()),
        _ if kind == KeyKind::Ed25519 => export_ed25519(key, format),
        _ => export_private(kind, key.private_key()?, format),
    }
}

/// Encodes a newly generated private key in Vault's default format, for a client that requested a key pair.
///
/// # Errors
/// If it is not an ECDSA or RSA key.
pub(crate) fn private_key_text(kind: KeyKind, secret: &SecretBytes) -> Result<Zeroizing<String>, String> {
    export_private(kind, secret.expose().get(HMAC_KEY_BYTES..).unwrap_or_default(), ExportFormat::Default)
}

fn export_private(kind: KeyKind, key: &[u8], format: ExportFormat) -> Result<Zeroizing<String>, String> {
    match format {
        ExportFormat::Raw => Err("unknown key format; supported values are ``, `der`, or `pem`".to_owned()),
        ExportFormat::Der => Ok(Zeroizing::new(to_base64(key))),
        ExportFormat::Pem => Ok(pem("PRIVATE KEY", key)),
        ExportFormat::Default => traditional_pem(kind, key),
    }
}

/// Converts a PKCS #8 key to the traditional PEM format of its type: SEC 1 for ECDSA, PKCS #1 for RSA.
///
/// # Errors
/// If the key is corrupt.
pub fn traditional_pem(kind: KeyKind, pkcs8: &[u8]) -> Result<Zeroizing<String>, String> {
    match Curve::for_kind(kind, false) {
        Some(curve) => {
            let pair = EcdsaKeyPair::from_pkcs8(curve.signing, pkcs8).map_err(corrupt_key)?;
            let der: EcPrivateKeyRfc5915Der<'_> = pair.private_key().as_der().map_err(corrupt_key)?;
            Ok(Zeroizing::new(pem("EC PRIVATE KEY", der.as_ref()).trim_end().to_owned()))
        }
        None => Ok(pem("RSA PRIVATE KEY", pkcs8_inner_key(pkcs8).ok_or("the key is damaged")?)),
    }
}

/// Returns the `privateKey` field of a `PrivateKeyInfo`: the key in its algorithm's own format.
fn pkcs8_inner_key(der: &[u8]) -> Option<&[u8]> {
    let (_, sequence) = Any::from_der(der).ok()?;
    let (rest, _version) = Any::from_der(sequence.data).ok()?;
    let (rest, _algorithm) = Any::from_der(rest).ok()?;
    let (_, key) = Any::from_der(rest).ok()?;
    Some(key.data)
}

/// As in Go, the raw private key is the seed followed by the public key.
fn export_ed25519(key: &DecryptedKey, format: ExportFormat) -> Result<Zeroizing<String>, String> {
    let pair = Ed25519KeyPair::from_seed_unchecked(key.private_key()?).map_err(corrupt_key)?;
    if matches!(format, ExportFormat::Default | ExportFormat::Raw) {
        let raw = Zeroizing::new([key.key(), pair.public_key().as_ref()].concat());
        return Ok(Zeroizing::new(to_base64(&raw)));
    }
    let der: Pkcs8V1Der<'_> = pair.as_der().map_err(corrupt_key)?;
    Ok(if format == ExportFormat::Der { Zeroizing::new(to_base64(der.as_ref())) } else { pem("PRIVATE KEY", der.as_ref()) })
}

fn export_public(kind: KeyKind, version: &KeyVersion, format: ExportFormat) -> Result<String, String> {
    let unsupported = "unknown key format; supported values are ``, `der`, or `pem`";
    match (kind, format) {
        _ if !kind.signs() => Err(format!("unknown key type {} for export type public-key", kind.word())),
        (_, ExportFormat::Default) | (KeyKind::Ed25519, ExportFormat::Raw) => Ok(public_key_text(kind, version)),
        (_, ExportFormat::Raw) => Err(unsupported.to_owned()),
        (KeyKind::Ed25519, _) => {
            let parsed = ParsedPublicKey::new(&ED25519, &version.public).map_err(corrupt_key)?;
            let der: PublicKeyX509Der<'_> = parsed.as_der().map_err(corrupt_key)?;
            Ok(encode_spki(der.as_ref(), format))
        }
        _ => Ok(encode_spki(&version.public, format)),
    }
}

fn encode_spki(der: &[u8], format: ExportFormat) -> String {
    if format == ExportFormat::Der { to_base64(der) } else { pem("PUBLIC KEY", der).to_string() }
}

/// Encodes the public key as Vault does. Returns an empty string if the version has none.
pub(crate) fn public_key_text(kind: KeyKind, version: &KeyVersion) -> String {
    match kind {
        _ if version.public.is_empty() => String::new(),
        KeyKind::Ed25519 => to_base64(&version.public),
        _ => pem("PUBLIC KEY", &version.public).to_string(),
    }
}
