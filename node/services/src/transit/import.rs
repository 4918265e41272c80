//! Imported keys: wrapped with a key of the cluster in the format of Vault's `import`, or a public half alone.

use super::cipher::decrypt_by_rsa;
use super::export::pem;
use super::key::{NO_SECRET_HALF, Opened, secret_half};
use super::private_key::brought;
use aws_lc_rs::key_wrap::{AES_256, AesKek, KeyWrapPadded};
use aws_lc_rs::rsa::{OAEP_SHA1_MGF1SHA1, OAEP_SHA256_MGF1SHA256, OAEP_SHA384_MGF1SHA384, OAEP_SHA512_MGF1SHA512, OaepAlgorithm};
use bytes::Bytes;
use node_domain::areas::transit::{KeyKind, Terms};
use node_domain::limits;
use rustls_pki_types::SubjectPublicKeyInfoDer;
use rustls_pki_types::pem::PemObject;
use storage_crypto::entropy::Entropy;
use storage_crypto::secret_bytes::SecretBytes;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::PublicKey;
use x509_parser::x509::SubjectPublicKeyInfo;
use zeroize::Zeroizing;

/// Length of what the wrapping key encrypts, in bytes: it is an RSA key of 4096 bits.
const WRAPPING_BYTES: usize = 512;

/// The object identifier of Ed25519 keys.
const ED25519: &str = "1.3.101.112";

/// A key to import.
pub enum Material {
    /// An ephemeral AES key, encrypted with the wrapping key, and behind it the key itself, wrapped with the AES key. `hash` is
    /// the hash function of the encryption.
    Wrapped { bytes: Vec<u8>, hash: String },
    /// The public half in PEM.
    Public(String),
}

/// The halves of an imported key, as they are kept.
///
/// # Errors
/// When it is no key of this kind. The error has nothing of the key in it.
pub(crate) fn halves(
    wrapping: Option<&Opened>,
    material: &Material,
    terms: &Terms,
    entropy: &dyn Entropy,
) -> Result<(SecretBytes, Bytes), String> {
    match material {
        Material::Public(text) => public(text, terms.kind, entropy),
        Material::Wrapped { bytes, hash } => {
            let wrapping = wrapping.ok_or("there is no wrapping key")?;
            secret(&unwrapped(wrapping, bytes, hash)?, terms, entropy)
        }
    }
}

fn algorithm(hash: &str) -> Result<&'static OaepAlgorithm, String> {
    Ok(match hash.to_ascii_uppercase().as_str() {
        "" | "SHA256" => &OAEP_SHA256_MGF1SHA256,
        "SHA1" => &OAEP_SHA1_MGF1SHA1,
        "SHA384" => &OAEP_SHA384_MGF1SHA384,
        "SHA512" => &OAEP_SHA512_MGF1SHA512,
        _ => return Err(format!("unsupported hash function: {hash}; supported values are SHA1, SHA256, SHA384 and SHA512")),
    })
}

fn unwrapped(wrapping: &Opened, bytes: &[u8], hash: &str) -> Result<Zeroizing<Vec<u8>>, String> {
    let algorithm = algorithm(hash)?;
    let (key, rest) = bytes.split_at_checked(WRAPPING_BYTES).ok_or("the ciphertext is too short")?;
    let failed = "the ephemeral key cannot be decrypted: it was encrypted by another key or with another hash";
    let ephemeral = Zeroizing::new(decrypt_by_rsa(wrapping, algorithm, key, failed)?);
    let kek = AesKek::new(&AES_256, &ephemeral).map_err(|_| "the ephemeral key must be a 256-bit AES key")?;
    let mut key = Zeroizing::new(vec![0; rest.len()]);
    let length = kek.unwrap_with_padding(rest, &mut key).map(|key| key.len());
    key.truncate(length.map_err(|_| "the key cannot be unwrapped by the ephemeral key")?);
    Ok(key)
}

fn secret(key: &[u8], terms: &Terms, entropy: &dyn Entropy) -> Result<(SecretBytes, Bytes), String> {
    let sizes = match terms.kind {
        KeyKind::Aes128Gcm96 => 16..=16,
        KeyKind::Aes256Gcm96 | KeyKind::ChaCha20Poly1305 => 32..=32,
        KeyKind::Hmac => limits::HMAC_KEY_BYTES_MIN as usize..=limits::HMAC_KEY_BYTES_MAX as usize,
        kind => {
            let (found, secret, public) = brought(&pem("PRIVATE KEY", key), entropy)?;
            return if found == kind { Ok((secret, public)) } else { Err(other_kind(found, kind)) };
        }
    };
    if !sizes.contains(&key.len()) {
        return Err(format!("invalid key size {} bytes for key type {}", key.len(), terms.kind.word()));
    }
    Ok((secret_half(key, entropy), Bytes::new()))
}

fn other_kind(found: KeyKind, asked: KeyKind) -> String {
    format!("the key is of type {}, not {}", found.word(), asked.word())
}

/// An imported public half, with [`NO_SECRET_HALF`] in place of the secret one.
fn public(text: &str, kind: KeyKind, entropy: &dyn Entropy) -> Result<(SecretBytes, Bytes), String> {
    let unread = || "the public key cannot be read: it has to be SubjectPublicKeyInfo in PEM".to_owned();
    let der = SubjectPublicKeyInfoDer::from_pem_slice(text.as_bytes()).map_err(|_| unread())?;
    let (_, info) = SubjectPublicKeyInfo::from_der(&der).map_err(|_| unread())?;
    let found = match info.parsed().map_err(|_| unread())? {
        PublicKey::RSA(rsa) => match rsa.key_size() {
            2048 => KeyKind::Rsa2048,
            3072 => KeyKind::Rsa3072,
            4096 => KeyKind::Rsa4096,
            bits => return Err(format!("an RSA key must have 2048, 3072 or 4096 bits, not {bits}")),
        },
        PublicKey::EC(point) => match point.key_size() {
            256 => KeyKind::EcdsaP256,
            384 => KeyKind::EcdsaP384,
            _ => KeyKind::EcdsaP521,
        },
        PublicKey::Unknown(_) if info.algorithm.algorithm.to_id_string() == ED25519 => KeyKind::Ed25519,
        _ => return Err(unread()),
    };
    if found != kind {
        return Err(other_kind(found, kind));
    }
    let kept = match info.parsed() {
        Ok(PublicKey::Unknown(bytes)) => Bytes::copy_from_slice(bytes),
        _ => Bytes::copy_from_slice(&der),
    };
    Ok((secret_half(NO_SECRET_HALF, entropy), kept))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transit::draw;
    use crate::transit::key::HMAC_KEY_BYTES;
    use aws_lc_rs::rsa::{OaepPublicEncryptingKey, PublicEncryptingKey};
    use node_domain::areas::transit::KeyVersion;
    use node_domain::ids::Stamp;
    use node_domain::sealed::{Payload, Sealed};
    use std::sync::Arc;
    use storage_crypto::entropy::OsEntropy;

    fn opened(kind: KeyKind) -> Opened {
        let terms = Terms { kind, ..Terms::default() };
        let (secret, public) = draw(&terms, &OsEntropy).unwrap();
        let payload = Payload { wrapped_key: Bytes::new(), ciphertext: Bytes::new() };
        let sealed = Sealed::new(1, [0; 16], 1, false, payload);
        Opened::new(terms, Arc::new(KeyVersion { number: 1, created: Stamp(1), public, sealed }), secret).unwrap()
    }

    #[test]
    fn a_key_comes_in_wrapped_as_clients_of_vault_wrap_it() {
        let (wrapping, ephemeral) = (opened(KeyKind::Rsa4096), [44; 32]);
        let public = PublicEncryptingKey::from_der(&wrapping.version.public).unwrap();
        let public = OaepPublicEncryptingKey::new(public).unwrap();
        let wrap = |key: &[u8]| {
            let (mut first, mut second) = (vec![0; WRAPPING_BYTES], vec![0; key.len() + 15]);
            public.encrypt(&OAEP_SHA256_MGF1SHA256, &ephemeral, &mut first, None).unwrap();
            let kek = AesKek::new(&AES_256, &ephemeral).unwrap();
            let length = kek.wrap_with_padding(key, &mut second).unwrap().len();
            [first, second[..length].to_vec()].concat()
        };
        let take = |key: &[u8], kind, hash: &str| {
            let material = Material::Wrapped { bytes: wrap(key), hash: hash.to_owned() };
            halves(Some(&wrapping), &material, &Terms { kind, ..Terms::default() }, &OsEntropy)
        };
        let (secret, _) = take(&[7; 32], KeyKind::Aes256Gcm96, "SHA256").unwrap();
        assert_eq!(&secret.expose()[HMAC_KEY_BYTES..], [7; 32]);
        let own = opened(KeyKind::EcdsaP256);
        assert_eq!(take(own.private().unwrap(), KeyKind::EcdsaP256, "").unwrap().1, own.version.public);
        for (key, kind, hash) in
            [(&[7; 32][..], KeyKind::Rsa2048, ""), (&[7; 32], KeyKind::Aes128Gcm96, ""), (&[7; 32], KeyKind::Aes256Gcm96, "SHA1")]
        {
            assert!(take(key, kind, hash).is_err(), "{} {hash}", kind.word());
        }
    }

    #[test]
    fn a_public_half_alone_has_no_secret_one() {
        let own = opened(KeyKind::EcdsaP256);
        let text = Material::Public(pem("PUBLIC KEY", &own.version.public).to_string());
        let terms = |kind| Terms { kind, ..Terms::default() };
        let (secret, public) = halves(None, &text, &terms(KeyKind::EcdsaP256), &OsEntropy).unwrap();
        assert_eq!(public, own.version.public);
        assert!(Opened::new(terms(KeyKind::EcdsaP256), own.version.clone(), secret).unwrap().private().is_err());
        assert!(halves(None, &text, &terms(KeyKind::Rsa2048), &OsEntropy).is_err());
    }
}
