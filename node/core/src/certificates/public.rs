//! The public certificate: one from a CA that clients already trust, which a node presents beside the cluster's own.

use super::resolver::{alternative_names, certified_key};
use crate::platform::{self, BootError, boot_error};
use rustls::sign::CertifiedKey;
use std::path::Path;
use std::sync::Arc;
use zeroize::Zeroizing;

pub(super) const CERTIFICATE_SETTING: &str = "tls.public_certificate";
const KEY_SETTING: &str = "tls.public_certificate_key";

/// A certificate chain and its private key, as PEM. Not printable.
pub struct PublicCertificate {
    pub(crate) chain: Vec<u8>,
    pub(crate) key: Zeroizing<Vec<u8>>,
}

impl PublicCertificate {
    /// Reads and validates both files.
    ///
    /// # Errors
    /// When a file cannot be read, the key is not the certificate's, or the certificate names no host.
    pub fn read(certificate: &Path, key: &Path) -> Result<PublicCertificate, BootError> {
        let public = PublicCertificate::read_unchecked(certificate, key)?;
        public.certified_key()?;
        Ok(public)
    }

    pub(super) fn read_unchecked(certificate: &Path, key: &Path) -> Result<PublicCertificate, BootError> {
        let read = |setting: &str, path: &Path| platform::read_setting_file(setting, path).map_err(attribute);
        let chain = read(CERTIFICATE_SETTING, certificate)?;
        Ok(PublicCertificate { chain, key: Zeroizing::new(read(KEY_SETTING, key)?) })
    }

    pub(super) fn certified_key(&self) -> Result<Arc<CertifiedKey>, BootError> {
        let pair =
            certified_key((CERTIFICATE_SETTING, self.chain.as_slice()), (KEY_SETTING, self.key.as_slice())).map_err(attribute)?;
        if alternative_names(&pair.cert[0]).is_empty() {
            let why = "the certificate has no subject alternative name, so it is valid for no host";
            return Err(attribute(boot_error(format!("setting {CERTIFICATE_SETTING}"))(why)));
        }
        Ok(pair)
    }
}

/// Attributes an error to the public certificate, also if its key is at fault: they are installed together.
fn attribute(error: BootError) -> BootError {
    error.for_setting(CERTIFICATE_SETTING)
}
