//! A self-signed certificate for servers on localhost.

use std::path::{Path, PathBuf};

use rcgen::{CertificateParams, KeyPair, PKCS_ECDSA_P256_SHA256};

use crate::error::BenchError;

/// A self-signed certificate and its private key, both in PEM format.
pub(crate) struct SelfSignedCertificate {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl SelfSignedCertificate {
    pub(crate) fn for_localhost() -> Result<SelfSignedCertificate, BenchError> {
        let names = ["localhost", "127.0.0.1"].map(str::to_owned);
        // The algorithm of Holdfast's own certificates, so that a handshake costs a peer the same.
        let generated = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256).and_then(|key| {
            let certificate = CertificateParams::new(names)?.self_signed(&key)?;
            Ok(SelfSignedCertificate { certificate: certificate.pem(), key: key.serialize_pem() })
        });
        generated.map_err(|error| BenchError::Unexpected(format!("generate a certificate: {error}")))
    }

    /// Writes both to files in `directory`, and returns the paths of the certificate and the key.
    pub(crate) fn write_to(&self, directory: &Path) -> Result<(PathBuf, PathBuf), BenchError> {
        let write = |name: &str, text: &str| {
            let path = directory.join(name);
            std::fs::write(&path, text).map_err(BenchError::io("write", &path)).map(|()| path)
        };
        Ok((write("certificate.pem", &self.certificate)?, write("key.pem", &self.key)?))
    }
}
