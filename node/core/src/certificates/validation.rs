//! Validates a node's own certificates. A node that no peer trusts would otherwise start and wait forever.

use super::{certificates, roots};
use crate::platform::{BootError, boot_error};
use raft::transport::grpc::PeerCredentials;
use rustls::RootCertStore;
use rustls::client::WebPkiServerVerifier;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::{CertificateDer, UnixTime};
use std::sync::Arc;
use std::time::Duration;
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::ParsedExtension;
use x509_parser::prelude::FromDer;

/// Verifies the peer and client-port certificates against the cluster's CA.
///
/// Expiry is ignored: it has its own alert, and clocks may be wrong. The client-port certificate may be from another CA, and is
/// then left for clients to verify.
///
/// # Errors
/// If the CA did not issue the peer certificate, or a certificate is corrupt.
pub(super) fn check(peer: &PeerCredentials, client: &[u8]) -> Result<(), BootError> {
    let authorities = roots("tls.ca", &peer.ca_pem)?;
    let chain = certificates("tls.peer_certificate", &peer.cert_pem)?;
    match chain_error(&authorities, &chain) {
        None => {}
        Some(why) => {
            let to_error = boot_error("setting tls.peer_certificate: verify it against tls.ca");
            return Err(to_error(format!("{why}: one of the two files is damaged, or another CA issued the certificate")));
        }
    }
    if let Some(purpose) = missing_key_usage(&peer.cert_pem) {
        tracing::warn!(
            purpose,
            "tls.peer_certificate is not valid for both server and client authentication, so other nodes refuse it"
        );
    }
    let chain = certificates("tls.client_certificate", client)?;
    match chain_error(&authorities, &chain) {
        Some(why) if claims_issuer(&chain[0], &peer.ca_pem)? => {
            let to_error = boot_error("setting tls.client_certificate: verify it against tls.ca");
            Err(to_error(format!("{why}: one of the two files is damaged")))
        }
        _ => Ok(()),
    }
}

/// The extended key usage that a peer certificate lacks, if it has that extension. Each node is both client and server, so it
/// needs both.
pub fn missing_key_usage(pem: &[u8]) -> Option<&'static str> {
    let chain = certificates("tls.peer_certificate", pem).ok()?;
    let (_, leaf) = X509Certificate::from_der(&chain[0]).ok()?;
    let purposes = leaf.extended_key_usage().ok()??.value;
    let needed = [(purposes.client_auth, "clientAuth"), (purposes.server_auth, "serverAuth")];
    needed.into_iter().find_map(|(is_present, purpose)| (!is_present).then_some(purpose))
}

/// Whether the certificate's authority key identifier matches one of these CAs, or it cannot be parsed. Issuer names are not
/// enough, because two CAs may share one.
fn claims_issuer(certificate: &CertificateDer<'_>, authorities: &[u8]) -> Result<bool, BootError> {
    let Ok((_, certificate)) = X509Certificate::from_der(certificate) else { return Ok(true) };
    let signed_by = certificate.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(identifier) => identifier.key_identifier.as_ref().map(|key| key.0),
        _ => None,
    });
    let Some(signed_by) = signed_by else { return Ok(false) };
    let has_key = |authority: &CertificateDer<'_>| {
        let Ok((_, authority)) = X509Certificate::from_der(authority) else { return false };
        authority.extensions().iter().any(
            |extension| matches!(extension.parsed_extension(), ParsedExtension::SubjectKeyIdentifier(key) if key.0 == signed_by),
        )
    };
    Ok(certificates("tls.ca", authorities)?.iter().any(has_key))
}

pub(super) fn verifier(authorities: &[u8]) -> Result<Arc<WebPkiServerVerifier>, BootError> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    WebPkiServerVerifier::builder_with_provider(roots("tls.ca", authorities)?, provider)
        .build()
        .map_err(boot_error("setting tls.ca"))
}

/// Returns why a chain is not trusted, ignoring its names, key usage and the current time.
fn chain_error(authorities: &RootCertStore, chain: &[CertificateDer<'_>]) -> Option<webpki::Error> {
    let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms.all;
    let time = valid_from(chain).unwrap_or_else(UnixTime::now);
    let verify = |leaf: EndEntityCert<'_>| {
        leaf.verify_for_usage(algorithms, &authorities.roots, &chain[1..], time, AnyUsage, None, None).map(drop)
    };
    EndEntityCert::try_from(&chain[0]).and_then(verify).err()
}

/// Accepts every extended key usage. A TLS verifier stops at a wrong one, before it has checked the signature.
struct AnyUsage;

impl ExtendedKeyUsageValidator for AnyUsage {
    fn validate(&self, mut purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        purposes.try_for_each(|purpose| purpose.map(drop))
    }
}

/// The latest `not_before` in a chain. If a certificate has expired by then, the chain was never valid.
fn valid_from(chain: &[CertificateDer<'_>]) -> Option<UnixTime> {
    let begins = chain.iter().filter_map(|certificate| {
        let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
        u64::try_from(parsed.validity().not_before.timestamp()).ok()
    });
    begins.max().map(|since| UnixTime::since_unix_epoch(Duration::from_secs(since)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kit::{self, NodePlan};
    use rustls::pki_types::pem::PemObject;
    use std::path::Path;

    fn read(home: &Path) -> (PeerCredentials, Vec<u8>) {
        let file = |name: &str| std::fs::read(home.join("tls").join(name)).unwrap();
        let peer = PeerCredentials { ca_pem: file("ca.pem"), cert_pem: file("peer.pem"), key_pem: file("peer.key") };
        (peer, file("client.pem"))
    }

    /// Every certificate that differs in one letter of its text, and by that in itself: the last letter may carry bits that count for nothing.
    fn turned(pem: &[u8]) -> Vec<Vec<u8>> {
        let body = 1 + pem.iter().position(|byte| *byte == b'\n').unwrap();
        let end = pem.windows(4).rposition(|part| part == b"\n---").unwrap();
        let places = (body..end).filter(|at| pem[*at].is_ascii_alphanumeric());
        let turn = |at| {
            let mut pem = pem.to_vec();
            pem[at] = if pem[at] == b'A' { b'I' } else { b'A' };
            pem
        };
        let read = |pem: &[u8]| CertificateDer::from_pem_slice(pem).ok();
        let whole = read(pem);
        places.map(turn).filter(|turned| read(turned) != whole).collect()
    }

    #[test]
    fn a_certificate_in_which_a_bit_has_turned_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        kit::create_without_keys(&kit, &NodePlan::local(1, 7000)).unwrap();
        let (peer, client) = read(&kit::node_directory(&kit, 1));
        check(&peer, &client).unwrap();
        for cert_pem in turned(&peer.cert_pem) {
            let text = String::from_utf8_lossy(&cert_pem).into_owned();
            assert!(check(&PeerCredentials { cert_pem, ..peer.clone() }, &client).is_err(), "{text}");
        }
        // With a letter in the key of its maker, it is another authority's for all anybody knows.
        let all = turned(&client);
        let passed = all.iter().filter(|client| check(&peer, client).is_ok()).count();
        assert!(passed * 4 < all.len(), "{passed} of {}", all.len());
    }

    #[test]
    fn a_certificate_for_servers_alone_does_not_do_between_nodes() {
        use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
        let lacking = |purposes| {
            let mut params = rcgen::CertificateParams::new(vec!["node-1".to_owned()]).unwrap();
            params.extended_key_usages = purposes;
            let certificate = params.self_signed(&rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap();
            missing_key_usage(certificate.pem().as_bytes())
        };
        assert_eq!(lacking(vec![ServerAuth]), Some("clientAuth"));
        assert_eq!([lacking(vec![ServerAuth, ClientAuth]), lacking(Vec::new())], [None; 2]);
    }

    #[test]
    fn clients_may_be_shown_another_authoritys_certificate_though_its_name_is_the_same() {
        let directory = tempfile::tempdir().unwrap();
        let [(peer, _), (_, client)] = ["one", "other"].map(|name| {
            let kit = directory.path().join(name);
            kit::create_without_keys(&kit, &NodePlan::local(1, 7000)).unwrap();
            read(&kit::node_directory(&kit, 1))
        });
        check(&peer, &client).unwrap();
    }
}
