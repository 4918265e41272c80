//! A certificate for servers on this machine.

use std::path::{Path, PathBuf};

use crate::error::Fault;

/// A certificate that signs itself, and its key, both as PEM.
pub(crate) struct Certified {
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl Certified {
    pub(crate) fn for_this_machine() -> Result<Certified, Fault> {
        let names = ["localhost", "127.0.0.1"].map(str::to_owned);
        let made = rcgen::generate_simple_self_signed(names);
        let made = made.map_err(|error| Fault::Unexpected(format!("make a certificate: {error}")))?;
        Ok(Certified { certificate: made.cert.pem(), key: made.signing_key.serialize_pem() })
    }

    /// Writes both to files in `directory`: the certificate's, and the key's.
    pub(crate) fn write_to(&self, directory: &Path) -> Result<(PathBuf, PathBuf), Fault> {
        let write = |name: &str, text: &str| {
            let path = directory.join(name);
            std::fs::write(&path, text).map_err(Fault::io("write", &path)).map(|()| path)
        };
        Ok((write("certificate.pem", &self.certificate)?, write("key.pem", &self.key)?))
    }
}
