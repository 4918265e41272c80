//! Imports a key that is wrapped with the cluster's wrapping key in the format of Vault's `import`, or a public key alone.

use super::cipher::decrypt_rsa;
use super::export::pem;
use super::key::{DecryptedKey, NO_PRIVATE_KEY, secret_material};
use super::private_key::parse_private_key;
use aws_lc_rs::key_wrap::{AES_256, AesKek, KeyWrapPadded};
use aws_lc_rs::rsa::{OAEP_SHA1_MGF1SHA1, OAEP_SHA256_MGF1SHA256, OAEP_SHA384_MGF1SHA384, OAEP_SHA512_MGF1SHA512, OaepAlgorithm};
use aws_lc_rs::signature::{ECDSA_P256_SHA256_ASN1, ECDSA_P384_SHA384_ASN1, ECDSA_P521_SHA512_ASN1, ParsedPublicKey};
use bytes::Bytes;
use node_domain::areas::transit::{KeyKind, KeySettings};
use node_domain::limits;
use rustls_pki_types::SubjectPublicKeyInfoDer;
use rustls_pki_types::pem::PemObject;
use storage_crypto::entropy::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;
use zeroize::Zeroizing;

/// Ciphertext length of the wrapping key, which is RSA-4096.
const RSA_CIPHERTEXT_BYTES: usize = 512;

/// The object identifier of Ed25519 keys.
const ED25519: &str = "1.3.101.112";

/// A key to import.
pub enum KeyMaterial {
    /// An ephemeral AES key encrypted with the wrapping key, followed by the imported key wrapped with the AES key. `hash` is the
    /// OAEP hash function.
    Wrapped { bytes: Vec<u8>, hash: String },
    /// A public key in PEM.
    Public(String),
}

/// Returns the secret material and the public key of an imported key, in storage format.
///
/// # Errors
/// If it cannot be unwrapped, or is not a key of the expected type. The error contains no key material.
pub(crate) fn import_material(
    wrapping_key: Option<&DecryptedKey>,
    material: &KeyMaterial,
    settings: &KeySettings,
    entropy: &dyn Entropy,
) -> Result<(SecretBytes, Bytes), String> {
    match material {
        KeyMaterial::Public(text) => import_public(text, settings.kind, entropy),
        KeyMaterial::Wrapped { bytes, hash } => {
            let wrapping_key = wrapping_key.ok_or("there is no wrapping key")?;
            import_secret(&unwrap_key(wrapping_key, bytes, hash)?, settings, entropy)
        }
    }
}

fn oaep_algorithm(hash: &str) -> Result<&'static OaepAlgorithm, String> {
    Ok(match hash.to_ascii_uppercase().as_str() {
        "" | "SHA256" => &OAEP_SHA256_MGF1SHA256,
        "SHA1" => &OAEP_SHA1_MGF1SHA1,
        "SHA384" => &OAEP_SHA384_MGF1SHA384,
        "SHA512" => &OAEP_SHA512_MGF1SHA512,
        _ => return Err(format!("unsupported hash function: {hash}; supported values are SHA1, SHA256, SHA384 and SHA512")),
    })
}

fn unwrap_key(wrapping_key: &DecryptedKey, bytes: &[u8], hash: &str) -> Result<Zeroizing<Vec<u8>>, String> {
    let algorithm = oaep_algorithm(hash)?;
    let (key, rest) = bytes.split_at_checked(RSA_CIPHERTEXT_BYTES).ok_or("the ciphertext is too short")?;
    let error_message = "the ephemeral key cannot be decrypted: it was encrypted by another key or with another hash";
    let ephemeral = Zeroizing::new(decrypt_rsa(wrapping_key, algorithm, key, error_message)?);
    let kek = AesKek::new(&AES_256, &ephemeral).map_err(|_| "the ephemeral key must be a 256-bit AES key")?;
    let mut key = Zeroizing::new(vec![0; rest.len()]);
    let length = kek.unwrap_with_padding(rest, &mut key).map(|key| key.len());
    key.truncate(length.map_err(|_| "the key cannot be unwrapped by the ephemeral key")?);
    Ok(key)
}

fn import_secret(key: &[u8], settings: &KeySettings, entropy: &dyn Entropy) -> Result<(SecretBytes, Bytes), String> {
    let sizes = match settings.kind {
        KeyKind::Aes128Gcm96 => 16..=16,
        KeyKind::Aes256Gcm96 | KeyKind::ChaCha20Poly1305 => 32..=32,
        KeyKind::Hmac => limits::HMAC_KEY_BYTES_MIN as usize..=limits::HMAC_KEY_BYTES_MAX as usize,
        kind => {
            let (found, secret, public) = parse_private_key(&pem("PRIVATE KEY", key), entropy)?;
            return if found == kind { Ok((secret, public)) } else { Err(kind_mismatch(found, kind)) };
        }
    };
    if !sizes.contains(&key.len()) {
        return Err(format!("invalid key size {} bytes for key type {}", key.len(), settings.kind.word()));
    }
    Ok((secret_material(key, entropy), Bytes::new()))
}

fn kind_mismatch(found: KeyKind, expected: KeyKind) -> String {
    format!("the key is of type {}, not {}", found.word(), expected.word())
}

/// Imports a public key, with [`NO_PRIVATE_KEY`] in place of the private key.
fn import_public(text: &str, kind: KeyKind, entropy: &dyn Entropy) -> Result<(SecretBytes, Bytes), String> {
    let invalid = || "the public key cannot be read: it has to be SubjectPublicKeyInfo in PEM".to_owned();
    let der = SubjectPublicKeyInfoDer::from_pem_slice(text.as_bytes()).map_err(|_| invalid())?;
    let (_, info) = SubjectPublicKeyInfo::from_der(&der).map_err(|_| invalid())?;
    let found = match info.parsed().map_err(|_| invalid())? {
        PublicKey::RSA(rsa) => match rsa.key_size() {
            2048 => KeyKind::Rsa2048,
            3072 => KeyKind::Rsa3072,
            4096 => KeyKind::Rsa4096,
            bits => return Err(format!("an RSA key must have 2048, 3072 or 4096 bits, not {bits}")),
        },
        PublicKey::EC(_) => ecdsa_kind(&der).ok_or("an ECDSA key must be on the curve P-256, P-384 or P-521")?,
        PublicKey::Unknown(_) if info.algorithm.algorithm.to_id_string() == ED25519 => KeyKind::Ed25519,
        _ => return Err(invalid()),
    };
    if found != kind {
        return Err(kind_mismatch(found, kind));
    }
    let public_key = match info.parsed() {
        Ok(PublicKey::Unknown(bytes)) => Bytes::copy_from_slice(bytes),
        _ => Bytes::copy_from_slice(&der),
    };
    Ok((secret_material(NO_PRIVATE_KEY, entropy), public_key))
}

/// Finds the curve for which the library that verifies signatures accepts this key. The size does not tell: secp256k1 has that of
/// P-256.
fn ecdsa_kind(der: &[u8]) -> Option<KeyKind> {
    let curves = [
        (KeyKind::EcdsaP256, &ECDSA_P256_SHA256_ASN1),
        (KeyKind::EcdsaP384, &ECDSA_P384_SHA384_ASN1),
        (KeyKind::EcdsaP521, &ECDSA_P521_SHA512_ASN1),
    ];
    curves.into_iter().find(|(_, algorithm)| ParsedPublicKey::new(*algorithm, der).is_ok()).map(|(kind, _)| kind)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transit::generate_key;
    use crate::transit::key::HMAC_KEY_BYTES;
    use aws_lc_rs::rsa::{OaepPublicEncryptingKey, PublicEncryptingKey};
    use node_domain::areas::transit::KeyVersion;
    use node_domain::ids::Stamp;
    use node_domain::sealed::{Payload, Sealed};
    use std::sync::Arc;
    use storage_crypto::entropy::OsEntropy;

    fn opened(kind: KeyKind) -> DecryptedKey {
        let terms = KeySettings { kind, ..KeySettings::default() };
        let (secret, public) = generate_key(&terms, &OsEntropy).unwrap();
        let payload = Payload { wrapped_key: Bytes::new(), ciphertext: Bytes::new() };
        let sealed = Sealed::new(1, [0; 16], 1, false, payload);
        DecryptedKey::new(terms, Arc::new(KeyVersion { number: 1, created: Stamp(1), public, sealed }), secret).unwrap()
    }

    #[test]
    fn a_key_comes_in_wrapped_as_clients_of_vault_wrap_it() {
        let wrapping = opened(KeyKind::Rsa4096);
        let ephemeral = [44; 32];
        let public = PublicEncryptingKey::from_der(&wrapping.version.public).unwrap();
        let public = OaepPublicEncryptingKey::new(public).unwrap();
        let wrap = |key: &[u8]| {
            let mut first = vec![0; RSA_CIPHERTEXT_BYTES];
            let mut second = vec![0; key.len() + 15];
            public.encrypt(&OAEP_SHA256_MGF1SHA256, &ephemeral, &mut first, None).unwrap();
            let kek = AesKek::new(&AES_256, &ephemeral).unwrap();
            let length = kek.wrap_with_padding(key, &mut second).unwrap().len();
            [first, second[..length].to_vec()].concat()
        };
        let take = |key: &[u8], kind, hash: &str| {
            let material = KeyMaterial::Wrapped { bytes: wrap(key), hash: hash.to_owned() };
            import_material(Some(&wrapping), &material, &KeySettings { kind, ..KeySettings::default() }, &OsEntropy)
        };
        let (secret, _) = take(&[7; 32], KeyKind::Aes256Gcm96, "SHA256").unwrap();
        assert_eq!(&secret.expose()[HMAC_KEY_BYTES..], [7; 32]);
        let own = opened(KeyKind::EcdsaP256);
        assert_eq!(take(own.private_key().unwrap(), KeyKind::EcdsaP256, "").unwrap().1, own.version.public);
        for (key, kind, hash) in
            [(&[7; 32][..], KeyKind::Rsa2048, ""), (&[7; 32], KeyKind::Aes128Gcm96, ""), (&[7; 32], KeyKind::Aes256Gcm96, "SHA1")]
        {
            assert!(take(key, kind, hash).is_err(), "{} {hash}", kind.word());
        }
    }

    #[test]
    fn a_public_half_alone_has_no_secret_one() {
        let own = opened(KeyKind::EcdsaP256);
        let text = KeyMaterial::Public(pem("PUBLIC KEY", &own.version.public).to_string());
        let terms = |kind| KeySettings { kind, ..KeySettings::default() };
        let (secret, public) = import_material(None, &text, &terms(KeyKind::EcdsaP256), &OsEntropy).unwrap();
        assert_eq!(public, own.version.public);
        assert!(DecryptedKey::new(terms(KeyKind::EcdsaP256), own.version.clone(), secret).unwrap().private_key().is_err());
        assert!(import_material(None, &text, &terms(KeyKind::Rsa2048), &OsEntropy).is_err());
    }

    #[test]
    fn a_key_is_imported_only_as_its_own_curve() {
        use aws_lc_rs::encoding::{AsDer as _, PublicKeyX509Der};
        use aws_lc_rs::signature::{self, EcdsaKeyPair, KeyPair as _};
        for (algorithm, own) in [
            (&signature::ECDSA_P256_SHA256_ASN1_SIGNING, Some(KeyKind::EcdsaP256)),
            (&signature::ECDSA_P384_SHA384_ASN1_SIGNING, Some(KeyKind::EcdsaP384)),
            (&signature::ECDSA_P521_SHA512_ASN1_SIGNING, Some(KeyKind::EcdsaP521)),
            (&signature::ECDSA_P256K1_SHA256_ASN1_SIGNING, None),
        ] {
            let pair = EcdsaKeyPair::generate(algorithm).unwrap();
            let public: PublicKeyX509Der<'_> = pair.public_key().as_der().unwrap();
            let public = pem("PUBLIC KEY", public.as_ref());
            let private = pair.to_pkcs8v1().unwrap();
            for kind in [KeyKind::EcdsaP256, KeyKind::EcdsaP384, KeyKind::EcdsaP521] {
                let settings = KeySettings { kind, ..KeySettings::default() };
                assert_eq!(import_public(&public, kind, &OsEntropy).is_ok(), own == Some(kind), "{algorithm:?}");
                assert_eq!(import_secret(private.as_ref(), &settings, &OsEntropy).is_ok(), own == Some(kind), "{algorithm:?}");
            }
        }
    }
}
