//! Which of a node's certificates a connection to the client port gets.
//!
//! Browsers need a certificate from the company's CA. The kit's `client.toml`, tickets and read nodes trust only the cluster's
//! CA, often at the same host name.
//!
//! A node chooses by the TLS hello. Holdfast's own clients add an ALPN name that no server selects: one asks for the kit's
//! certificate, another for the peer certificate. The latter also works where a company certificate has replaced the kit's. Other
//! clients get the public certificate for its names.
//!
//! # Cost
//!
//! A joining read node accepts any peer certificate of the cluster's CA at any address. Other programs that trust only the
//! cluster's CA must use a name that the public certificate lacks.
//!
//! # Rejected alternatives
//!
//! - A second port: every firewall, chart and member address would change.
//! - A reserved server name (SNI): balancers route by it, and older nodes have no certificate for it.
//! - The certificate in the cluster's state: a sealed node must present it.

use super::{certificates, private_key};
use crate::platform::{BootError, boot_error};
use proto::tls::{KIT_CA_HINT, MEMBER_HINT};
use rustls::client::verify_server_name;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::{ClientHello, ParsedCertificate, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use std::sync::Arc;
use x509_parser::extensions::GeneralName;

#[derive(Debug)]
pub(super) struct Resolver {
    pub(super) client: Arc<CertifiedKey>,
    pub(super) public: Option<Arc<CertifiedKey>>,
    pub(super) peer: Arc<CertifiedKey>,
}

impl ResolvesServerCert for Resolver {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let offers = |hint: &[u8]| hello.alpn().is_some_and(|mut protocols| protocols.any(|protocol| protocol == hint));
        if offers(MEMBER_HINT) {
            return Some(self.peer.clone());
        }
        let public = self.public.as_ref().filter(|_| !offers(KIT_CA_HINT)).filter(|public| match hello.server_name() {
            Some(name) => covers(&public.cert[0], name),
            // A client that connects to an IP address sends no name, and a balancer hides which address that was.
            None => has_ip_address(&public.cert[0]),
        });
        Some(public.unwrap_or(&self.client).clone())
    }
}

/// A chain of at least one certificate, with its key. Each argument is the name of a setting and the contents of its file.
pub(super) fn certified_key(certificate: (&str, &[u8]), key: (&str, &[u8])) -> Result<Arc<CertifiedKey>, BootError> {
    let chain = certificates(certificate.0, certificate.1)?;
    let private = private_key(key.0, key.1)?;
    let pair = CertifiedKey::from_der(chain, private, &aws_lc_rs::default_provider());
    pair.map(Arc::new).map_err(boot_error(format!("settings {} and {} do not fit together", certificate.0, key.0)))
}

/// Whether a certificate is valid for a host name or an IP address.
pub fn covers(certificate: &CertificateDer<'_>, host: &str) -> bool {
    let (Ok(parsed), Ok(name)) = (ParsedCertificate::try_from(certificate), ServerName::try_from(host)) else { return false };
    verify_server_name(&parsed, &name).is_ok()
}

/// The subject alternative names of a certificate; none if it is malformed.
pub(super) fn alternative_names(certificate: &[u8]) -> Vec<GeneralName<'_>> {
    let Ok((_, parsed)) = x509_parser::parse_x509_certificate(certificate) else { return Vec::new() };
    parsed.subject_alternative_name().ok().flatten().map(|names| names.value.general_names.clone()).unwrap_or_default()
}

fn has_ip_address(certificate: &[u8]) -> bool {
    alternative_names(certificate).iter().any(|name| matches!(name, GeneralName::IPAddress(_)))
}
