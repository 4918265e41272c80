//! Keys as text, for whoever may take them out.

use super::curves::Curve;
use super::encoding::to_base64;
use super::key::{HMAC_KEY_BYTES, Opened, damaged};
use aws_lc_rs::encoding::{AsDer, EcPrivateKeyRfc5915Der, Pkcs8V1Der, PublicKeyX509Der};
use aws_lc_rs::signature::{ED25519, EcdsaKeyPair, Ed25519KeyPair, KeyPair, ParsedPublicKey};
use node_domain::areas::transit::{Deed, KeyKind, KeyVersion};
use storage_crypto::secret_bytes::SecretBytes;
use x509_parser::asn1_rs::{Any, FromDer};
use zeroize::Zeroizing;

/// In which form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// What Vault has always given for the kind of key.
    Usual,
    Raw,
    Der,
    Pem,
}

impl Form {
    /// # Errors
    /// When there is no such form.
    pub(crate) fn parse(word: &str) -> Result<Form, String> {
        Ok(match word {
            "" => Form::Usual,
            "raw" => Form::Raw,
            "der" => Form::Der,
            "pem" => Form::Pem,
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

/// The part of the key that this deed takes out.
///
/// # Errors
/// When the kind of key has no such part, or not in this form.
pub(crate) fn exported(key: &Opened, deed: Deed, form: Form) -> Result<Zeroizing<String>, String> {
    let kind = key.terms.kind;
    let single = |bytes: &[u8]| match form {
        Form::Usual | Form::Raw => Ok(Zeroizing::new(to_base64(bytes))),
        Form::Der | Form::Pem => Err("unknown format for HMAC key; supported values are `` or `raw`".to_owned()),
    };
    match deed {
        Deed::ExportHmacKey => single(key.hmac_key()),
        Deed::ExportEncryptionKey if !kind.encrypts() => Err("encryption not supported for the key".to_owned()),
        Deed::ExportSigningKey if !kind.signs() => Err("signing not supported for the key".to_owned()),
        Deed::ExportPublicKey => public(kind, &key.version, form).map(Zeroizing::new),
        _ if kind.is_symmetric() => single(key.key()),
        _ if kind == KeyKind::Ed25519 => ed25519(key, form),
        _ => private(kind, key.private()?, form),
    }
}

/// The secret half of a key that was just drawn, in the form that Vault has always given: for whoever asked for a pair of his own.
///
/// # Errors
/// When it is no key of ECDSA or RSA.
pub(crate) fn private_text(kind: KeyKind, secret: &SecretBytes) -> Result<Zeroizing<String>, String> {
    private(kind, secret.expose().get(HMAC_KEY_BYTES..).unwrap_or_default(), Form::Usual)
}

fn private(kind: KeyKind, key: &[u8], form: Form) -> Result<Zeroizing<String>, String> {
    match form {
        Form::Raw => Err("unknown key format; supported values are ``, `der`, or `pem`".to_owned()),
        Form::Der => Ok(Zeroizing::new(to_base64(key))),
        Form::Pem => Ok(pem("PRIVATE KEY", key)),
        Form::Usual => usual(kind, key),
    }
}

/// A key of ECDSA or RSA in the form of its kind, from PKCS #8.
///
/// # Errors
/// When it is damaged.
pub fn usual(kind: KeyKind, pkcs8: &[u8]) -> Result<Zeroizing<String>, String> {
    match Curve::of(kind, false) {
        Some(curve) => {
            let pair = EcdsaKeyPair::from_pkcs8(curve.signing, pkcs8).map_err(damaged)?;
            let der: EcPrivateKeyRfc5915Der<'_> = pair.private_key().as_der().map_err(damaged)?;
            Ok(Zeroizing::new(pem("EC PRIVATE KEY", der.as_ref()).trim_end().to_owned()))
        }
        None => Ok(pem("RSA PRIVATE KEY", within_pkcs8(pkcs8).ok_or("the key is damaged")?)),
    }
}

/// The third part of a `PrivateKeyInfo`: the key in the form of its kind.
fn within_pkcs8(der: &[u8]) -> Option<&[u8]> {
    let (_, whole) = Any::from_der(der).ok()?;
    let (rest, _version) = Any::from_der(whole.data).ok()?;
    let (rest, _algorithm) = Any::from_der(rest).ok()?;
    let (_, key) = Any::from_der(rest).ok()?;
    Some(key.data)
}

/// As Go has it, the key is the seed with the public half behind it.
fn ed25519(key: &Opened, form: Form) -> Result<Zeroizing<String>, String> {
    let pair = Ed25519KeyPair::from_seed_unchecked(key.private()?).map_err(damaged)?;
    if matches!(form, Form::Usual | Form::Raw) {
        let whole = Zeroizing::new([key.key(), pair.public_key().as_ref()].concat());
        return Ok(Zeroizing::new(to_base64(&whole)));
    }
    let der: Pkcs8V1Der<'_> = pair.as_der().map_err(damaged)?;
    Ok(if form == Form::Der { Zeroizing::new(to_base64(der.as_ref())) } else { pem("PRIVATE KEY", der.as_ref()) })
}

fn public(kind: KeyKind, version: &KeyVersion, form: Form) -> Result<String, String> {
    let raw = "unknown key format; supported values are ``, `der`, or `pem`";
    match (kind, form) {
        _ if !kind.signs() => Err(format!("unknown key type {} for export type public-key", kind.word())),
        (_, Form::Usual) | (KeyKind::Ed25519, Form::Raw) => Ok(public_text(kind, version)),
        (_, Form::Raw) => Err(raw.to_owned()),
        (KeyKind::Ed25519, _) => {
            let parsed = ParsedPublicKey::new(&ED25519, &version.public).map_err(damaged)?;
            let der: PublicKeyX509Der<'_> = parsed.as_der().map_err(damaged)?;
            Ok(written(der.as_ref(), form))
        }
        _ => Ok(written(&version.public, form)),
    }
}

fn written(der: &[u8], form: Form) -> String {
    if form == Form::Der { to_base64(der) } else { pem("PUBLIC KEY", der).to_string() }
}

/// The public half as clients of Vault are shown it; empty where there is none.
pub(crate) fn public_text(kind: KeyKind, version: &KeyVersion) -> String {
    match kind {
        _ if version.public.is_empty() => String::new(),
        KeyKind::Ed25519 => to_base64(&version.public),
        _ => pem("PUBLIC KEY", &version.public).to_string(),
    }
}
