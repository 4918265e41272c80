//! Certificate key pairs, and the ids derived from them.

use crate::transit::pem;
use node_domain::areas::pki::{KeyFamily, PkiKeyKind};
use node_domain::ids::PkiName;
use rcgen::{
    KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ECDSA_P521_SHA512, PKCS_ED25519, PKCS_RSA_SHA256,
    PublicKeyData, RsaKeySize,
};
use rustls_pki_types::PrivateKeyDer;
use x509_parser::prelude::FromDer;
use x509_parser::public_key::RSAPublicKey;
use zeroize::Zeroizing;

/// A key pair, including the private key.
pub struct Key(Zeroizing<KeyPair>);

impl Key {
    /// Generates a key pair.
    ///
    /// # Errors
    /// If the crypto library fails.
    pub fn generate(kind: PkiKeyKind) -> Result<Key, String> {
        let generated = match (kind.family, kind.bits) {
            (KeyFamily::Ed25519, _) => KeyPair::generate_for(&PKCS_ED25519),
            (KeyFamily::Ec, 384) => KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384),
            (KeyFamily::Ec, 521) => KeyPair::generate_for(&PKCS_ECDSA_P521_SHA512),
            (KeyFamily::Ec, _) => KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256),
            (KeyFamily::Rsa, 3072) => KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_3072),
            (KeyFamily::Rsa, 4096) => KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_4096),
            (KeyFamily::Rsa, _) => KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_2048),
        };
        generated.map(|pair| Key(Zeroizing::new(pair))).map_err(|_| "the key could not be generated".to_owned())
    }

    /// Parses an imported or stored private key. The error never quotes it.
    ///
    /// # Errors
    /// If it is malformed, or of an unsupported type.
    pub fn from_der(der: &[u8]) -> Result<Key, String> {
        let invalid = "the private key is damaged, or of a kind that is not known here";
        let der = PrivateKeyDer::try_from(der).map_err(|_| invalid.to_owned())?;
        KeyPair::try_from(&der).map(|pair| Key(Zeroizing::new(pair))).map_err(|_| invalid.to_owned())
    }

    /// Returns the key pair for signing.
    pub(crate) fn pair(&self) -> &KeyPair {
        &self.0
    }

    /// Returns the private key as DER, the form in which it is stored.
    pub fn der(&self) -> &[u8] {
        self.0.serialized_der()
    }

    pub fn id(&self) -> PkiName {
        derive_id(&self.0.subject_public_key_info())
    }

    /// Returns the key's algorithm and size.
    ///
    /// # Errors
    /// If its type is unsupported.
    pub fn kind(&self) -> Result<PkiKeyKind, String> {
        key_kind(self.pair())
    }

    /// Returns the private key as PKCS #8 PEM. Only a generated key is certain to be in that format.
    pub fn pem(&self) -> Zeroizing<String> {
        pem("PRIVATE KEY", self.der())
    }
}

/// Derives an id from `bytes`, formatted as a UUID as Vault clients expect.
pub(crate) fn derive_id(bytes: &[u8]) -> PkiName {
    let digest = blake3::hash(bytes);
    let id = uuid::Builder::from_custom_bytes(std::array::from_fn(|index| digest.as_bytes()[index])).into_uuid();
    PkiName::parse(&id.to_string()).expect("a UUID is a name")
}

/// Determines a key's algorithm and size from its public key.
pub(super) fn key_kind(key: &impl PublicKeyData) -> Result<PkiKeyKind, String> {
    // The length of an encoded point identifies its curve.
    let (family, bits) = match key.der_bytes().len() {
        32 => (KeyFamily::Ed25519, 0),
        65 => (KeyFamily::Ec, 256),
        97 => (KeyFamily::Ec, 384),
        133 => (KeyFamily::Ec, 521),
        _ => {
            let (_, rsa) = RSAPublicKey::from_der(key.der_bytes()).map_err(|_| "a key of an unknown kind".to_owned())?;
            (KeyFamily::Rsa, u32::try_from(rsa.key_size()).unwrap_or(0))
        }
    };
    Ok(PkiKeyKind { family, bits })
}

/// Encodes a DER certificate as PEM.
pub fn certificate_pem(der: &[u8]) -> String {
    pem("CERTIFICATE", der).to_string()
}
