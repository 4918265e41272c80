//! Parses SSH public keys and generates key pairs.

use crate::transit::{digest, from_base64, generate_key, private_key_text};
use node_adapters::ssh::key_pair;
use node_domain::areas::ssh::SignedKey;
use node_domain::areas::transit::{KeyKind, KeySettings};
use ssh_key::public::{EcdsaPublicKey, KeyData, RsaPublicKey};
use ssh_key::{EcdsaCurve, Mpint};
use storage_crypto::entropy::Entropy;
use x509_parser::asn1_rs::FromDer;
use x509_parser::public_key::PublicKey as Spki;
use x509_parser::x509::SubjectPublicKeyInfo;
use zeroize::Zeroizing;

/// A public key of a type that can be certified.
pub struct PublicKey {
    pub metadata: SignedKey,
    /// The OpenSSH type name of a certificate for this key.
    pub(super) certificate_type: String,
    /// The encoded key without its leading type name.
    pub(super) fields: Vec<u8>,
}

impl PublicKey {
    /// Parses a line such as `ssh-ed25519 AAAA… ana@laptop`, or only its base64 part.
    ///
    /// # Errors
    /// If it is malformed, or of a type that SSH servers do not accept.
    pub fn parse(line: &str) -> Result<PublicKey, String> {
        let parts: Vec<&str> = line.split_whitespace().collect();
        let encoded = parts.get(1).or(parts.first()).ok_or("missing public_key")?;
        let parse_error = |why: String| format!("failed to parse public_key as SSH key: {why}");
        let parsed = ssh_key::PublicKey::from_bytes(&from_base64(encoded).map_err(parse_error)?);
        let parsed = parsed.map_err(|error| parse_error(error.to_string()))?;
        let bits = match parsed.key_data() {
            KeyData::Rsa(key) => key.key_size(),
            KeyData::Ecdsa(key) => match key.curve() {
                EcdsaCurve::NistP256 => 256,
                EcdsaCurve::NistP384 => 384,
                EcdsaCurve::NistP521 => 521,
            },
            KeyData::Ed25519(_) | KeyData::SkEd25519(_) | KeyData::SkEcdsaSha2NistP256(_) => 256,
            _ => return Err(parse_error("SSH servers do not accept keys of this type".to_owned())),
        };
        let algorithm = parsed.algorithm();
        let blob = parsed.to_bytes().map_err(|error| parse_error(error.to_string()))?;
        let name = algorithm.as_str().to_owned();
        // Skips the length-prefixed algorithm name.
        let fields = blob.get(4 + name.len()..).unwrap_or_default().to_vec();
        let digest = digest("sha2-256", &blob).and_then(|digest| digest.try_into().ok()).unwrap_or_default();
        let metadata = SignedKey { algorithm: name, bits, digest };
        Ok(PublicKey { metadata, certificate_type: algorithm.to_certificate_type(), fields })
    }
}

/// Converts a CA's public key to the form that certificates embed.
///
/// # Errors
/// When the key is damaged.
pub(super) fn authority_key(kind: KeyKind, public: &[u8]) -> Result<KeyData, String> {
    let parse = || {
        if kind == KeyKind::Ed25519 {
            return public.try_into().ok().map(KeyData::Ed25519);
        }
        let (_, info) = SubjectPublicKeyInfo::from_der(public).ok()?;
        let Ok(Spki::RSA(rsa)) = info.parsed() else {
            return EcdsaPublicKey::from_sec1_bytes(&info.subject_public_key.data).ok().map(KeyData::Ecdsa);
        };
        RsaPublicKey::new(Mpint::from_bytes(rsa.exponent).ok()?, Mpint::from_bytes(rsa.modulus).ok()?).ok().map(KeyData::Rsa)
    };
    parse().ok_or_else(|| "the key of the SSH certificate authority is damaged".to_owned())
}

/// Formats a CA's public key as an OpenSSH line, as used in `TrustedUserCAKeys`.
///
/// # Errors
/// When the key is damaged.
pub fn authority_line(kind: KeyKind, public: &[u8]) -> Result<String, String> {
    ssh_key::PublicKey::from(authority_key(kind, public)?).to_openssh().map_err(|error| error.to_string())
}

/// A generated key pair.
pub struct KeyPair {
    pub public: PublicKey,
    /// As `ssh` reads it from a file, without a passphrase.
    pub private: Zeroizing<String>,
}

/// Generates a key pair for a caller.
///
/// # Errors
/// If `kind` is not a signing algorithm, or generation fails.
pub fn generate_pair(kind: KeyKind, entropy: &dyn Entropy) -> Result<KeyPair, String> {
    if kind == KeyKind::Ed25519 {
        let pair = key_pair("", entropy)?;
        let private =
            String::from_utf8(pair.private_key.expose().to_vec()).map_err(|_| "the key is not valid text".to_owned())?;
        return Ok(KeyPair { public: PublicKey::parse(&pair.public_key)?, private: Zeroizing::new(private) });
    }
    if !kind.signs() {
        return Err(format!("unknown ssh key pair algorithm: {}", kind.word()));
    }
    let (secret, public) = generate_key(&KeySettings { kind, ..KeySettings::default() }, entropy)?;
    let private = private_key_text(kind, &secret)?;
    Ok(KeyPair { public: PublicKey::parse(&authority_line(kind, &public)?)?, private })
}
