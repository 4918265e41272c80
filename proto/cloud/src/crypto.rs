//! The cryptography that reqsign uses, from the same library as TLS.

use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use aws_lc_rs::{digest, hmac};
use reqsign_core::crypto::CryptoProvider;
use reqsign_core::{Error, Result};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject as _;

#[derive(Debug)]
pub(crate) struct AwsLc;

impl CryptoProvider for AwsLc {
    fn sha256(&self, input: &[u8]) -> Result<[u8; 32]> {
        Ok(digest::digest(&digest::SHA256, input).as_ref().try_into().expect("SHA-256 has 32 bytes"))
    }

    fn hmac_sha256(&self, key: &[u8], input: &[u8]) -> Result<[u8; 32]> {
        Ok(hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), input).as_ref().try_into().expect("SHA-256 has 32 bytes"))
    }

    fn rsa_pkcs1v15_sha256_sign(&self, pem: &[u8], message: &[u8]) -> Result<Vec<u8>> {
        let failed = || Error::config_invalid("cannot sign with the credential's private_key");
        let key = rsa_key(pem).ok_or_else(failed)?;
        let mut signature = vec![0; key.public_modulus_len()];
        key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message, &mut signature).map_err(|_| failed())?;
        Ok(signature)
    }

    fn sha1(&self, _: &[u8]) -> Result<[u8; 20]> {
        Err(Error::config_invalid("SHA-1 is not allowed"))
    }

    fn hmac_sha1(&self, _: &[u8], _: &[u8]) -> Result<[u8; 20]> {
        Err(Error::config_invalid("SHA-1 is not allowed"))
    }
}

/// Parses a key in PKCS #8 PEM.
pub(crate) fn rsa_key(pem: &[u8]) -> Option<RsaKeyPair> {
    RsaKeyPair::from_pkcs8(PrivatePkcs8KeyDer::from_pem_slice(pem).ok()?.secret_pkcs8_der()).ok()
}
