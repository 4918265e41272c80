//! A self-signed certificate for servers on localhost.

use std::path::{Path, PathBuf};

use crate::error::BenchError;

/// A self-signed certificate and its private key, both in PEM format.
pub(crate) struct SelfSignedCertificate {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl SelfSignedCertificate {
    pub(crate) fn for_localhost() -> Result<SelfSignedCertificate, BenchError> {
        let names = ["localhost", "127.0.0.1"].map(str::to_owned);
        let generated = rcgen::generate_simple_self_signed(names);
        let generated = generated.map_err(|error| BenchError::Unexpected(format!("generate a certificate: {error}")))?;
        Ok(SelfSignedCertificate { certificate: generated.cert.pem(), key: generated.signing_key.serialize_pem() })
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
