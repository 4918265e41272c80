//! A node's TLS certificates for peers and clients. They are loaded at startup and reloaded without a restart.
//!
//! All files are reloaded together or not at all: a certificate whose key is not there yet waits for the next poll, and the
//! current certificates stay in use until their replacements are validated. Open connections keep their original certificates.

mod alerts;
mod client_auth;
mod forwarding;
mod member;
mod names;
mod public;
pub(crate) mod renewal;
mod resolver;
mod shared_names;
pub(crate) mod successors;
mod validation;

pub use alerts::{REVOCATIONS, Validity, describe_expiry, describe_outdated_crl};
pub use forwarding::FORWARDING_PROTOCOL;
pub use member::member_tls;
pub(crate) use names::{CertificateNames, LOOPBACK_NAMES, host_names};
pub use public::PublicCertificate;
pub use renewal::{CaStep, KitAction, Renewal};
pub use resolver::covers;
pub use shared_names::MissingNames;
pub(crate) use shared_names::{ClusterNames, MemberNames, NodeGroup};
pub use validation::missing_key_usage;

use crate::clock::Clock;
use crate::config::TlsConfig;
use crate::platform::{self, BootError, boot_error};
use arc_swap::ArcSwap;
use client_auth::ClientTrust;
use parking_lot::Mutex;
use proto_text::pem;
use raft::transport::grpc::{PeerCredentials, PeerTls};
use resolver::{Resolver, certified_key};
use rustls::crypto::aws_lc_rs;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;
use rustls::{RootCertStore, ServerConfig};
use std::sync::Arc;
use std::time::Duration;
use tokio_rustls::TlsAcceptor;
use x509_parser::certificate::X509Certificate;
use x509_parser::prelude::FromDer;
use zeroize::Zeroizing;

/// How often the files are checked for changes.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
const DAY: f64 = 86_400.0;
/// The certificates of a running node.
pub struct Certificates {
    files: TlsConfig,
    peer: Arc<PeerTls>,
    client: Arc<ClientTls>,
    status: Mutex<Status>,
}

/// The `(not_after, not_before)` of each certificate by name, in Unix seconds.
type ValidityPeriods = Vec<(&'static str, (i64, i64))>;

/// The certificates in use, and the error of the last reload.
struct Status {
    /// A hash of the files in use.
    fingerprint: blake3::Hash,
    /// The day for which certificates were selected from them.
    day: i64,
    renewal: Renewal,
    names: CertificateNames,
    validity: ValidityPeriods,
    /// The earliest `nextUpdate` of the CRLs, in Unix seconds.
    crl_expiry: Option<i64>,
    reload_error: Option<String>,
}

/// The remaining validity of the certificates and CRLs in use.
pub struct Lifetimes {
    /// Each certificate.
    pub certificates: Vec<(&'static str, Validity)>,
    /// Days until the first CRL is outdated, negative once one is. `None` if no CRL has an expiry.
    pub revocations: Option<f64>,
    /// Why newer files are not in use.
    pub reload_error: Option<String>,
    /// Who renews each certificate.
    pub renewal: Renewal,
}

/// TLS on the client port: the server's certificates, and the CAs trusted for client certificates.
pub struct ClientTls {
    current: ArcSwap<ListenerTls>,
    peer: Arc<PeerTls>,
}

struct ListenerTls {
    config: Arc<ServerConfig>,
    /// `None` if client certificates are not enabled.
    client_verifier: Option<Arc<dyn ClientCertVerifier>>,
    /// The CAs trusted for client certificates.
    authorities: Vec<CertificateDer<'static>>,
}

/// The contents of the TLS files at one moment.
struct TlsFiles {
    peer: PeerCredentials,
    client_certificate: Vec<u8>,
    client_key: Zeroizing<Vec<u8>>,
    public: Option<PublicCertificate>,
    client_trust: Option<ClientTrust>,
}

impl ClientTls {
    /// Returns an acceptor for one handshake, with the current certificates.
    pub fn acceptor(&self) -> TlsAcceptor {
        TlsAcceptor::from(self.current.load().config.clone())
    }

    /// The CAs trusted for client certificates.
    pub fn authorities(&self) -> Vec<CertificateDer<'static>> {
        self.current.load().authorities.clone()
    }

    /// Verifies again a chain that a client presented when it connected, possibly long ago.
    ///
    /// # Errors
    /// If it has expired or was revoked since, or its CA is no longer trusted.
    pub fn check(&self, chain: &[CertificateDer<'_>]) -> Result<(), rustls::Error> {
        let tls = self.current.load();
        let verifier = tls.client_verifier.as_ref().ok_or(rustls::Error::NoCertificatesPresented)?;
        client_auth::check(&**verifier, chain)
    }
}

impl Certificates {
    /// Reads the certificates of node `id`.
    ///
    /// # Errors
    /// When a file is missing or damaged, the parts do not belong together, or a certificate is another node's.
    pub fn load(files: &TlsConfig, id: u64) -> Result<Certificates, BootError> {
        let mut contents = TlsFiles::new(files)?;
        let status = contents.select(today())?;
        let peer = Arc::new(PeerTls::new(id, &contents.peer).map_err(boot_error("certificates between nodes"))?);
        let client = ClientTls { current: ArcSwap::from_pointee(contents.listener_tls()?), peer: peer.clone() };
        Ok(Certificates { files: files.clone(), peer, client: Arc::new(client), status: Mutex::new(status) })
    }

    /// The TLS configuration for other nodes.
    pub fn peer(&self) -> Arc<PeerTls> {
        self.peer.clone()
    }

    /// The TLS configuration for clients.
    pub fn client(&self) -> Arc<ClientTls> {
        self.client.clone()
    }

    /// The names in the certificates that clients get.
    pub(crate) fn names(&self) -> CertificateNames {
        self.status.lock().names.clone()
    }

    /// Returns the remaining validity of the certificates and CRLs in use.
    pub fn lifetimes(&self, clock: &dyn Clock) -> Lifetimes {
        let now = clock.now().0 as f64 / 1e6;
        let days = |end: i64| (end as f64 - now) / DAY;
        let left = |(end, begin): (i64, i64)| Validity { days: days(end), total_days: end.saturating_sub(begin) as f64 / DAY };
        let status = self.status.lock();
        // After a clock jump, the pre-issued next certificate is selected only at the next poll. That delay must not raise an
        // alert.
        let is_catching_up = status.day != today() && status.reload_error.is_none();
        let is_settled =
            |name: &str, left: Validity| !(is_catching_up && status.renewal.is_automatic(name) && left.expires_soon());
        Lifetimes {
            certificates: status
                .validity
                .iter()
                .map(|(name, period)| (*name, left(*period)))
                .filter(|(name, left)| is_settled(name, *left))
                .collect(),
            revocations: status.crl_expiry.map(days),
            reload_error: status.reload_error.clone(),
            renewal: status.renewal.clone(),
        }
    }

    /// Polls the files, and reloads them when they change.
    pub async fn watch_files(self: Arc<Self>) {
        let mut interval = tokio::time::interval(POLL_INTERVAL);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            interval.tick().await;
            let this = Arc::clone(&self);
            if let Err(error) = raft::offload(move || this.reload()).await {
                tracing::error!(%error, "the TLS certificates could not be checked for changes");
            }
        }
    }

    /// Switches to the certificates in the files, if they have changed and are valid.
    fn reload(&self) {
        let result = TlsFiles::new(&self.files).and_then(|mut contents| {
            let is_same = self.status.lock().fingerprint == contents.fingerprint();
            let day = today();
            if is_same && self.status.lock().day == day {
                return Ok(None);
            }
            let status = contents.select(day)?;
            if is_same && self.status.lock().validity == status.validity {
                *self.status.lock() = status;
                return Ok(None);
            }
            // Validate everything before replacing anything.
            let tls = contents.listener_tls()?;
            self.peer.replace(&contents.peer).map_err(boot_error("certificates between nodes"))?;
            self.client.current.store(Arc::new(tls));
            Ok(Some(status))
        });
        let mut status = self.status.lock();
        match result {
            Ok(None) => status.reload_error = None,
            Ok(Some(new)) => {
                *status = new;
                tracing::info!("certificates were replaced: connections made from now on use the new ones");
            }
            Err(error) => {
                let error = error.to_string();
                if status.reload_error.as_ref() != Some(&error) {
                    tracing::warn!(reason = error, "new certificates are not used; the ones before stay in use");
                    status.reload_error = Some(error);
                }
            }
        }
    }
}

impl TlsFiles {
    fn new(files: &TlsConfig) -> Result<TlsFiles, BootError> {
        let peer = PeerCredentials {
            ca_pem: platform::read_setting_file("tls.ca", &files.ca)?,
            cert_pem: platform::read_setting_file("tls.peer_certificate", &files.peer_certificate)?,
            key_pem: platform::read_setting_file("tls.peer_key", &files.peer_key)?,
        };
        Ok(TlsFiles {
            peer,
            client_certificate: platform::read_setting_file("tls.client_certificate", &files.client_certificate)?,
            client_key: Zeroizing::new(platform::read_setting_file("tls.client_key", &files.client_key)?),
            public: files.public_files().map(|[chain, key]| PublicCertificate::read_unchecked(&chain, &key)).transpose()?,
            client_trust: ClientTrust::read(files)?,
        })
    }

    /// Checks that the peer key parses, and verifies the certificates against the cluster's CA.
    fn check(&self) -> Result<(), BootError> {
        private_key("tls.peer_key", &self.peer.key_pem)?;
        validation::check(&self.peer, &self.client_certificate)
    }

    fn fingerprint(&self) -> blake3::Hash {
        let PeerCredentials { ca_pem, cert_pem, key_pem } = &self.peer;
        let authorities = self.client_trust.as_ref().map_or(&[][..], |clients| &clients.authorities);
        let revoked = self.client_trust.as_ref().and_then(|clients| clients.crl_file.as_deref()).unwrap_or_default();
        let mut hasher = blake3::Hasher::new();
        let parts: [&[u8]; 7] = [ca_pem, cert_pem, key_pem, &self.client_certificate, &self.client_key, authorities, revoked];
        let public = self.public.iter().flat_map(|public| [public.chain.as_slice(), public.key.as_slice()]);
        for part in parts.into_iter().chain(public) {
            hasher.update(&(part.len() as u64).to_le_bytes()).update(part);
        }
        hasher.finalize()
    }

    /// The validity period of each file's certificate. Of several in one file, the one that expires first is used.
    fn validity(&self) -> Result<ValidityPeriods, BootError> {
        let files = [
            (renewal::PEER, "tls.peer_certificate", &self.peer.cert_pem),
            (renewal::CLIENT, "tls.client_certificate", &self.client_certificate),
            (renewal::CA, "tls.ca", &self.peer.ca_pem),
        ];
        let public = self.public.as_ref().map(|certificate| (renewal::PUBLIC, public::CERTIFICATE_SETTING, &certificate.chain));
        files
            .into_iter()
            .chain(public)
            .map(|(name, key, pem)| Ok((name, earliest_expiry(key, pem).map_err(|error| error.for_setting(key))?)))
            .collect()
    }

    /// Keeps the certificates to serve on `day`, and describes them.
    fn select(&mut self, day: i64) -> Result<Status, BootError> {
        let fingerprint = self.fingerprint();
        let peer = successors::select(&mut self.peer.cert_pem, &mut self.peer.key_pem, day).then_some(renewal::PEER);
        let client = successors::select(&mut self.client_certificate, &mut self.client_key, day).then_some(renewal::CLIENT);
        self.check()?;
        let automatic = peer.into_iter().chain(client).collect();
        let renewal = Renewal::new(&self.peer.ca_pem, &self.peer.cert_pem, &self.client_certificate, automatic);
        let crl_expiry = self.client_trust.as_ref().map_or(Ok(None), ClientTrust::crl_expiry)?;
        let public = self.public.as_ref().map(|public| public.chain.as_slice());
        let names = CertificateNames::new(&self.peer.cert_pem, &self.client_certificate, public);
        Ok(Status { fingerprint, day, renewal, names, validity: self.validity()?, crl_expiry, reload_error: None })
    }

    fn listener_tls(&self) -> Result<ListenerTls, BootError> {
        let builder = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().map_err(boot_error("tls for clients"))?;
        let client_verifier = self.client_trust.as_ref().map(ClientTrust::verifier).transpose()?;
        let builder = match &client_verifier {
            None => builder.with_no_client_auth(),
            Some(verifier) => builder.with_client_cert_verifier(verifier.clone()),
        };
        let PeerCredentials { cert_pem, key_pem, .. } = &self.peer;
        let certificate = self.client_certificate.as_slice();
        let key = self.client_key.as_slice();
        let mut config = builder.with_cert_resolver(Arc::new(Resolver {
            client: certified_key(("tls.client_certificate", certificate), ("tls.client_key", key))?,
            public: self.public.as_ref().map(PublicCertificate::certified_key).transpose()?,
            peer: certified_key(("tls.peer_certificate", cert_pem.as_slice()), ("tls.peer_key", key_pem.as_slice()))?,
        }));
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let authorities = self
            .client_trust
            .as_ref()
            .map(|client_verifier| certificates("tls.client_ca", &client_verifier.authorities))
            .transpose()?;
        Ok(ListenerTls { config: Arc::new(config), client_verifier, authorities: authorities.unwrap_or_default() })
    }
}

/// Days since 1970 by this machine's clock, which TLS uses too.
pub(crate) fn today() -> i64 {
    i64::try_from(UnixTime::now().as_secs()).unwrap_or(i64::MAX) / successors::DAY_SECONDS
}

/// Parses a PEM file, which must contain at least one certificate.
fn certificates(key: &str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, BootError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    let read = read.map_err(|error| boot_error(format!("setting {key}: read a certificate"))(pem::describe_error(&error)))?;
    if read.is_empty() {
        let why = "there is no certificate in the file: a PEM certificate begins with -----BEGIN CERTIFICATE-----";
        return Err(boot_error(format!("setting {key}"))(why));
    }
    Ok(read)
}

/// The first private key in a file.
fn private_key(key: &str, pem: &[u8]) -> Result<PrivateKeyDer<'static>, BootError> {
    let read = PrivateKeyDer::from_pem_slice(pem);
    read.map_err(|error| boot_error(format!("setting {key}: read the private key"))(pem::describe_error(&error)))
}

/// Parses the CA certificates in a file.
fn roots(key: &str, pem: &[u8]) -> Result<Arc<RootCertStore>, BootError> {
    let mut roots = RootCertStore::empty();
    for authority in certificates(key, pem)? {
        roots.add(authority).map_err(boot_error(format!("setting {key}")))?;
    }
    Ok(Arc::new(roots))
}

/// The `(not_after, not_before)` of the certificate that expires first.
fn earliest_expiry(key: &str, pem: &[u8]) -> Result<(i64, i64), BootError> {
    let period = |certificate: CertificateDer<'_>| {
        let (_, parsed) =
            X509Certificate::from_der(&certificate).map_err(boot_error(format!("setting {key}: read a certificate")))?;
        Ok((parsed.validity().not_after.timestamp(), parsed.validity().not_before.timestamp()))
    };
    let periods: Result<Vec<(i64, i64)>, BootError> = certificates(key, pem)?.into_iter().map(period).collect();
    // There is at least one.
    Ok(periods?.into_iter().min().unwrap_or((i64::MIN, i64::MIN)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::SystemClock;
    use crate::kit::{self, NodePlan};
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};
    use std::path::Path;

    #[test]
    fn the_certificate_that_expires_first_counts() {
        let until = |year| {
            let mut params = CertificateParams::new(vec!["a".to_owned()]).unwrap();
            params.not_after = date_time_ymd(year, 1, 1);
            params.self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap().pem()
        };
        let year_of = |pem: String| 1970 + earliest_expiry("tls.ca", pem.as_bytes()).unwrap().0 / 31_556_952;
        assert_eq!(year_of(until(2200) + &until(2101)), 2101);
        assert_eq!(year_of(until(2200)), 2200);
        assert!(earliest_expiry("tls.ca", b"none").unwrap_err().to_string().contains("tls.ca: there is no certificate"));
    }

    #[test]
    fn a_key_is_read_however_it_was_saved_and_never_quoted() {
        let directory = tempfile::tempdir().unwrap();
        let kit = directory.path().join("kit");
        kit::create_without_keys(&kit, &NodePlan::local(1, 7000)).unwrap();
        let home = kit::node_directory(&kit, 1);
        let config = crate::config::Config::load(&home.join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
        for file in ["client.key", "peer.key"].map(|name| home.join("tls").join(name)) {
            let key = std::fs::read_to_string(&file).unwrap();
            for bytes in proto_text::samples::encodings(&key) {
                std::fs::write(&file, bytes).unwrap();
                assert!(Certificates::load(&config.tls, 1).is_ok());
            }
            std::fs::write(&file, key.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
            let refused = Certificates::load(&config.tls, 1).err().unwrap().to_string();
            assert!(refused.contains("UTF-16 without a byte-order mark"), "{refused}");
            std::fs::write(&file, key.replace('\n', "")).unwrap();
            let refused = Certificates::load(&config.tls, 1).err().unwrap().to_string();
            // The library shows bytes as numbers.
            assert!(refused.contains("line breaks") && !refused.contains(|sign: char| sign.is_ascii_digit()), "{refused}");
            std::fs::write(&file, key).unwrap();
        }
    }

    /// Every file of one kit, over those of another.
    fn lay_over(from: &Path, to: &Path, names: &[&str]) {
        for name in names {
            std::fs::copy(from.join("tls").join(name), to.join("tls").join(name)).unwrap();
        }
    }

    #[test]
    fn new_files_are_taken_together_or_not_at_all() {
        let directory = tempfile::tempdir().unwrap();
        let [one, other] = ["one", "other"].map(|name| {
            let kit = directory.path().join(name);
            kit::create_without_keys(&kit, &NodePlan::local(2, 7000)).unwrap();
            kit
        });
        let home = kit::node_directory(&one, 1);
        let config = crate::config::Config::load(&home.join("holdfast.toml"), std::iter::empty(), &[]).unwrap();
        let certificates = Certificates::load(&config.tls, 1).unwrap();
        let shown = || (Arc::as_ptr(&certificates.client.current.load_full()), Arc::as_ptr(&certificates.peer.server_config()));
        let refused = || certificates.lifetimes(&SystemClock).reload_error;
        let before = shown();
        certificates.reload();
        assert_eq!((shown(), refused()), (before, None), "nothing is new");

        let new = kit::node_directory(&other, 1);
        lay_over(&new, &home, &["peer.pem", "client.pem", "ca.pem"]);
        certificates.reload();
        assert_eq!(shown(), before);
        assert!(refused().unwrap().contains("do not fit together"), "{:?}", refused());
        lay_over(&new, &home, &["peer.key", "client.key"]);
        certificates.reload();
        assert_eq!(refused(), None);
        assert!(shown().0 != before.0 && shown().1 != before.1);

        let before = shown();
        lay_over(&kit::node_directory(&other, 2), &home, &["peer.pem", "peer.key"]);
        certificates.reload();
        assert_eq!(shown(), before);
        assert!(refused().unwrap().contains("certificate is for node 2"), "{:?}", refused());
        std::fs::remove_file(home.join("tls/ca.pem")).unwrap();
        certificates.reload();
        assert!(refused().unwrap().contains("tls.ca"), "{:?}", refused());
    }
}
