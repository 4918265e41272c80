//! Verifies client certificates (mTLS) against the configured CAs and revocation lists (CRLs).

use super::{certificates, roots};
use crate::config::TlsConfig;
use crate::platform::{self, BootError, boot_error};
use proto_text::pem;
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use std::sync::Arc;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use x509_parser::revocation_list::CertificateRevocationList;

/// The contents of `tls.client_ca` and `tls.client_crl`.
pub(super) struct ClientTrust {
    pub(super) authorities: Vec<u8>,
    pub(super) crl_file: Option<Vec<u8>>,
}

impl ClientTrust {
    /// Returns `None` if client certificates are not enabled.
    pub(super) fn read(files: &TlsConfig) -> Result<Option<ClientTrust>, BootError> {
        let Some(path) = &files.client_ca else { return Ok(None) };
        let authorities = platform::read_setting_file("tls.client_ca", path)?;
        let crl_file = files.client_crl.as_ref().map(|path| platform::read_setting_file("tls.client_crl", path)).transpose()?;
        Ok(Some(ClientTrust { authorities, crl_file }))
    }

    /// A client certificate is optional. If presented, it must chain to a trusted CA, and if there are CRLs, every certificate in
    /// the chain must be covered by one.
    pub(super) fn verifier(&self) -> Result<Arc<dyn ClientCertVerifier>, BootError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots("tls.client_ca", &self.authorities)?, provider);
        let crls = self.crls()?;
        self.check_signers(&crls)?;
        verifier.with_crls(crls).allow_unauthenticated().build().map_err(boot_error("settings tls.client_ca and tls.client_crl"))
    }

    /// The earliest `nextUpdate` of the CRLs, in Unix seconds, if any has one.
    pub(super) fn crl_expiry(&self) -> Result<Option<i64>, BootError> {
        let crls = self.crls()?;
        let parsed = crls.iter().map(parse_crl).collect::<Result<Vec<_>, _>>()?;
        Ok(parsed.iter().filter_map(|crl| crl.next_update()).map(|end| end.timestamp()).min())
    }

    /// Parses either one DER list, as CAs publish it, or several in PEM.
    fn crls(&self) -> Result<Vec<CertificateRevocationListDer<'static>>, BootError> {
        let Some(file) = &self.crl_file else { return Ok(Vec::new()) };
        if CertificateRevocationList::from_der(file).is_ok() {
            return Ok(vec![CertificateRevocationListDer::from(file.clone())]);
        }
        let read: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(file).collect();
        let read =
            read.map_err(|error| boot_error("setting tls.client_crl: read a revocation list")(pem::describe_error(&error)))?;
        if read.is_empty() {
            return Err(boot_error("setting tls.client_crl")("there is no revocation list in the file"));
        }
        Ok(read)
    }

    /// Rejects CRL files that would lock out every client: damaged ones, and those with no list from a trusted CA.
    fn check_signers(&self, crls: &[CertificateRevocationListDer<'_>]) -> Result<(), BootError> {
        let invalid = |cause: String| boot_error("setting tls.client_crl")(cause);
        let authorities = certificates("tls.client_ca", &self.authorities)?;
        let authorities: Vec<_> = authorities.iter().filter_map(|der| Some(X509Certificate::from_der(der).ok()?.1)).collect();
        let mut trusted_count = 0;
        for crl in crls {
            let crl = parse_crl(crl)?;
            let mut named =
                authorities.iter().filter(|authority| authority.subject().as_raw() == crl.issuer().as_raw()).peekable();
            if named.peek().is_none() {
                // Assumed to be from an intermediate CA, which clients send with their certificate.
                continue;
            }
            if !named.any(|authority| is_signed_by(&crl, authority)) {
                return Err(invalid(format!(
                    "the revocation list of {} is damaged, or is not signed by that CA's key in tls.client_ca",
                    crl.issuer()
                )));
            }
            trusted_count += 1;
        }
        if !crls.is_empty() && trusted_count == 0 {
            return Err(invalid(
                "no revocation list in the file is from a CA in tls.client_ca, so no client could log in".to_owned(),
            ));
        }
        Ok(())
    }
}

fn parse_crl<'a>(crl: &'a CertificateRevocationListDer<'_>) -> Result<CertificateRevocationList<'a>, BootError> {
    let read = CertificateRevocationList::from_der(crl);
    read.map(|(_, crl)| crl).map_err(boot_error("setting tls.client_crl: read a revocation list"))
}

fn is_signed_by(crl: &CertificateRevocationList<'_>, authority: &X509Certificate<'_>) -> bool {
    let key = &authority.public_key().subject_public_key.data;
    let algorithms = aws_lc_rs::default_provider().signature_verification_algorithms.all;
    algorithms
        .iter()
        .any(|algorithm| algorithm.verify_signature(key, crl.tbs_cert_list.as_ref(), &crl.signature_value.data).is_ok())
}

/// Verifies a client's certificate chain at the current time.
pub(super) fn check(verifier: &dyn ClientCertVerifier, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
    let (leaf, intermediates) = chain.split_first().ok_or(rustls::Error::NoCertificatesPresented)?;
    verifier.verify_client_cert(leaf, intermediates, UnixTime::now()).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::certificates::{ClientTls, ListenerTls};
    use arc_swap::ArcSwap;
    use rcgen::{
        BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa, KeyIdMethod,
        KeyPair, RevokedCertParams, SerialNumber, date_time_ymd,
    };
    use rustls::pki_types::{PrivateKeyDer, ServerName};
    use rustls::{ClientConfig, ServerConfig};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio_rustls::TlsConnector;

    type Authority = CertifiedIssuer<'static, KeyPair>;

    fn authority(name: &str) -> Authority {
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
    }

    fn certificate(serial: u64, by: &Authority) -> (CertificateDer<'static>, PrivateKeyDer<'static>) {
        let mut params = CertificateParams::new(vec!["a.example.org".to_owned()]).unwrap();
        params.serial_number = Some(SerialNumber::from(serial));
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = params.signed_by(&key, by).unwrap();
        (certificate.der().clone(), PrivateKeyDer::try_from(key.serialize_der()).unwrap())
    }

    fn list(serial: u64, by: &Authority) -> String {
        let revoked = RevokedCertParams {
            serial_number: SerialNumber::from(serial),
            revocation_time: date_time_ymd(2026, 1, 1),
            reason_code: None,
            invalidity_date: None,
        };
        let params = CertificateRevocationListParams {
            this_update: date_time_ymd(2026, 1, 1),
            next_update: date_time_ymd(2026, 1, 8),
            crl_number: SerialNumber::from(1),
            issuing_distribution_point: None,
            revoked_certs: vec![revoked],
            key_identifier_method: KeyIdMethod::Sha256,
        };
        params.signed_by(by).unwrap().pem().unwrap()
    }

    fn clients(by: &Authority, revoked: String) -> ClientTrust {
        ClientTrust { authorities: by.as_ref().pem().into_bytes(), crl_file: Some(revoked.into_bytes()) }
    }

    /// Whether a node with these settings lets a client in that shows this certificate, over a real handshake.
    async fn lets_in(clients: &ClientTrust, shown: (CertificateDer<'static>, PrivateKeyDer<'static>)) -> bool {
        let cluster = authority("cluster");
        let provider = Arc::new(aws_lc_rs::default_provider());
        let (own, key) = certificate(1, &cluster);
        let verifier = clients.verifier().unwrap();
        let server = ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions().unwrap();
        let server = server.with_client_cert_verifier(verifier.clone()).with_single_cert(vec![own], key).unwrap();
        let own = rcgen::generate_simple_self_signed(["node-1".to_owned()]).unwrap();
        let cert_pem = own.cert.pem().into_bytes();
        let key_pem = own.signing_key.serialize_pem().into_bytes();
        let own = super::super::PeerCredentials { ca_pem: cert_pem.clone(), cert_pem, key_pem };
        let node = ClientTls {
            peer: Arc::new(super::super::PeerTls::new(1, &own).unwrap()),
            current: ArcSwap::from_pointee(ListenerTls {
                config: Arc::new(server),
                client_verifier: Some(verifier),
                authorities: Vec::new(),
            }),
        };
        let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let client = client.with_root_certificates(roots("tls.ca", cluster.as_ref().pem().as_bytes()).unwrap());
        let chain = vec![shown.0.clone()];
        let client = client.with_client_auth_cert(chain.clone(), shown.1).unwrap();
        let (near, far) = tokio::io::duplex(64 << 10);
        let name = ServerName::try_from("a.example.org").unwrap();
        let connecting = async {
            let mut stream = TlsConnector::from(Arc::new(client)).connect(name, near).await?;
            stream.write_all(b"?").await?;
            stream.read_u8().await
        };
        let answering = async {
            let mut stream = node.acceptor().accept(far).await?;
            let asked = stream.read_u8().await?;
            stream.write_all(&[asked]).await?;
            stream.flush().await
        };
        let (asked, answered) = tokio::join!(connecting, answering);
        assert_eq!(asked.is_ok(), answered.is_ok());
        assert_eq!(node.check(&chain).is_ok(), asked.is_ok(), "an open connection is judged as a new one");
        asked.is_ok()
    }

    #[tokio::test]
    async fn a_revoked_certificate_makes_no_connection() {
        let by = authority("clients");
        let clients = clients(&by, list(7, &by));
        assert!(lets_in(&clients, certificate(8, &by)).await, "an outdated list is better than none");
        assert!(!lets_in(&clients, certificate(7, &by)).await);
        assert!(!lets_in(&clients, certificate(8, &authority("clients"))).await, "of another authority");
        assert_eq!(clients.crl_expiry().unwrap(), Some(date_time_ymd(2026, 1, 8).unix_timestamp()));
    }

    #[test]
    fn lists_by_which_nobody_could_log_in_are_refused() {
        let by = authority("clients");
        let namesake = authority("clients");
        let other = authority("others");
        let refused = |list: String| clients(&by, list).verifier().unwrap_err().to_string();
        assert!(refused("none".into()).contains("tls.client_crl: there is no revocation list"));
        assert!(refused(list(7, &namesake)).contains("CN=clients is damaged"), "{}", refused(list(7, &namesake)));
        assert!(refused(list(7, &other)).contains("no client could log in"));
        clients(&by, list(7, &other) + &list(7, &by)).verifier().unwrap();
        let der = CertificateRevocationListDer::from_pem_slice(list(7, &by).as_bytes()).unwrap();
        ClientTrust { crl_file: Some(der.to_vec()), ..clients(&by, String::new()) }.verifier().unwrap();
    }
}
