//! The certificate authority (CA) that signs the test servers' certificates.

use std::path::Path;
use std::sync::LazyLock;

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};

/// One CA is shared by all servers of a test run.
pub(crate) struct TestCa(CertifiedIssuer<'static, KeyPair>);

pub(crate) static TEST_CA: LazyLock<TestCa> = LazyLock::new(TestCa::new);

impl TestCa {
    pub(crate) fn new() -> TestCa {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, "databases under test");
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        TestCa(CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap())
    }

    pub(crate) fn pem(&self) -> String {
        self.0.as_ref().pem()
    }

    /// Puts `ca.pem`, `server.pem` and `server.key` into a folder.
    pub(crate) fn write(&self, folder: &Path) {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let names = vec!["127.0.0.1".to_owned(), "localhost".to_owned()];
        let certificate = CertificateParams::new(names).unwrap().signed_by(&key, &self.0).unwrap();
        std::fs::write(folder.join("ca.pem"), self.pem()).unwrap();
        std::fs::write(folder.join("server.pem"), certificate.pem()).unwrap();
        std::fs::write(folder.join("server.key"), key.serialize_pem()).unwrap();
    }
}
