//! TLS for a node that connects to another node's client port. The certificate that this port presents to clients may be from any
//! CA, so the node requests the peer certificate, which is always from the cluster's CA.

use super::resolver::alternative_names;
use super::validation;
use crate::platform::{self, BootError, boot_error};
use proto::tls::MEMBER_HINT;
use raft::transport::grpc::peer_name;
use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme};
use std::path::Path;
use std::sync::Arc;
use x509_parser::extensions::GeneralName;

/// Trusts the CA in `ca_file` (`tls.ca`), and negotiates `protocol` by ALPN.
///
/// # Errors
/// When the file has no usable certificate.
pub fn member_tls(ca_file: &Path, protocol: &[u8]) -> Result<ClientConfig, BootError> {
    let verifier = MemberVerifier(validation::verifier(&platform::read_setting_file("tls.ca", ca_file)?)?);
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(boot_error("tls between nodes"))?;
    let mut config = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier)).with_no_client_auth();
    config.alpn_protocols = vec![protocol.to_vec(), MEMBER_HINT.to_vec()];
    Ok(config)
}

/// The standard verification, for the name of a node instead of the host.
#[derive(Debug)]
struct MemberVerifier(Arc<WebPkiServerVerifier>);

impl ServerCertVerifier for MemberVerifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _host: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        let name = node_name(leaf).ok_or(CertificateError::NotValidForName)?;
        self.0.verify_server_cert(leaf, intermediates, &name, ocsp, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls12_signature(message, leaf, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.0.verify_tls13_signature(message, leaf, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_verify_schemes()
    }
}

fn node_name(certificate: &[u8]) -> Option<ServerName<'static>> {
    alternative_names(certificate).into_iter().find_map(|name| {
        let GeneralName::DNSName(name) = name else { return None };
        let id = name.strip_prefix("node-").and_then(|id| id.parse().ok()).unwrap_or(raft::READ_NODE_IDS.start);
        ServerName::try_from(name.to_owned()).ok().filter(|_| name == peer_name(id))
    })
}

#[cfg(test)]
mod tests {
    use super::super::certificates;
    use super::*;
    use crate::kit::{self, NodePlan};

    #[test]
    fn only_a_peer_certificate_of_the_own_ca_is_valid_for_any_host() {
        let directory = tempfile::tempdir().unwrap();
        for name in ["own", "other"] {
            kit::create_without_keys(&directory.path().join(name), &NodePlan::local(1, 7000)).unwrap();
        }
        let read = |file: &str| std::fs::read(directory.path().join(file)).unwrap();
        let verifier = MemberVerifier(validation::verifier(&read("own/ca.pem")).unwrap());
        let accepts = |file: &str, host: &str| {
            let chain = certificates("tls", &read(file)).unwrap();
            let host = ServerName::try_from(host).unwrap();
            verifier.verify_server_cert(&chain[0], &[], &host, &[], UnixTime::now()).is_ok()
        };
        assert!(accepts("own/node1/tls/peer.pem", "a.example"));
        assert!(!accepts("other/node1/tls/peer.pem", "a.example") && !accepts("own/node1/tls/client.pem", "localhost"));
    }
}
