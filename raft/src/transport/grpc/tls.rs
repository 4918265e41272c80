//! Mutual TLS between nodes, with credentials that can be replaced at runtime.

use std::{fmt, sync::Arc};

use arc_swap::ArcSwap;
use rustls::{
    ClientConfig, RootCertStore, ServerConfig,
    client::Resumption,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    server::{NoServerSessionStorage, WebPkiClientVerifier},
    version::TLS13,
};

use super::identity::{self, Subject};
use crate::read_node::is_read_node;

/// Replaces the PEM library's error, which quotes its input and could leak a key.
const INVALID_PEM: &str = "it is not valid PEM";

/// A node's certificate, private key and trusted CA, as PEM.
#[derive(Clone)]
pub struct PeerCredentials {
    /// The cluster's certificate authority; several during its rotation.
    pub ca_pem: Vec<u8>,
    /// This node's certificate, with the DNS name `node-<id>`, and any intermediates.
    pub cert_pem: Vec<u8>,
    /// The private key of the certificate.
    pub key_pem: Vec<u8>,
}

impl fmt::Debug for PeerCredentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "PeerCredentials")
    }
}

/// Why credentials or a peer were not accepted.
#[derive(Debug, thiserror::Error)]
pub enum PeerTlsError {
    /// Invalid PEM.
    #[error("cannot read the {what}: {reason}")]
    Pem {
        /// Which part.
        what: &'static str,
        /// What is wrong with it.
        reason: String,
    },
    /// A certificate that does not parse.
    #[error("cannot parse the certificate: {0}")]
    Certificate(String),
    /// A certificate without a node's name.
    #[error("certificate names no node: it needs the dns name node-<id>")]
    Anonymous,
    /// A certificate that names several nodes.
    #[error("certificate names node {0} and node {1}: it must name one")]
    Ambiguous(u64, u64),
    /// The certificate is another node's.
    #[error("certificate is for node {found}, this is node {expected}")]
    OtherNode {
        /// This node.
        expected: u64,
        /// The node in the certificate.
        found: u64,
    },
    /// An ordinary node has the certificate of read nodes.
    #[error("certificate is for read nodes, this is node {0}")]
    ForReadNodes(u64),
    /// rustls rejected the configuration.
    #[error("cannot set up TLS between nodes: {0}")]
    Setup(String),
}

/// One node's TLS configuration for peers. Replaced credentials apply to new connections.
pub struct PeerTls {
    id: u64,
    current: ArcSwap<Configs>,
}

struct Configs {
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
}

impl PeerTls {
    /// Builds the configuration for node `id`.
    ///
    /// # Errors
    /// If the credentials are malformed or do not match each other, or the certificate is another node's.
    pub fn new(id: u64, credentials: &PeerCredentials) -> Result<PeerTls, PeerTlsError> {
        Ok(PeerTls { id, current: ArcSwap::from_pointee(build_configs(id, credentials)?) })
    }

    /// Replaces the credentials. Open connections keep the old ones until they close.
    ///
    /// # Errors
    /// As [`new`](PeerTls::new); the old ones stay in use then.
    pub fn replace(&self, credentials: &PeerCredentials) -> Result<(), PeerTlsError> {
        self.current.store(Arc::new(build_configs(self.id, credentials)?));
        Ok(())
    }

    /// This node's id.
    #[must_use]
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The configuration for incoming connections.
    #[must_use]
    pub fn server_config(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current.load().server)
    }

    /// The configuration for outgoing connections.
    #[must_use]
    pub fn client_config(&self) -> Arc<ClientConfig> {
        Arc::clone(&self.current.load().client)
    }
}

impl fmt::Debug for PeerTls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "PeerTls(node {})", self.id)
    }
}

fn build_configs(id: u64, credentials: &PeerCredentials) -> Result<Configs, PeerTlsError> {
    let chain = parse_certificates("certificate", &credentials.cert_pem)?;
    match identity::parse_subject(&chain[0])? {
        Subject::Node(found) if found != id => return Err(PeerTlsError::OtherNode { expected: id, found }),
        Subject::ReadNode if !is_read_node(id) => return Err(PeerTlsError::ForReadNodes(id)),
        Subject::Node(_) | Subject::ReadNode => {}
    }
    let key = PrivateKeyDer::from_pem_slice(&credentials.key_pem)
        .map_err(|_| PeerTlsError::Pem { what: "private key", reason: INVALID_PEM.to_owned() })?;
    let mut roots = RootCertStore::empty();
    for authority in parse_certificates("cluster's certificate authority", &credentials.ca_pem)? {
        roots.add(authority).map_err(setup_error)?;
    }
    let roots = Arc::new(roots);
    Ok(Configs {
        server: Arc::new(build_server_config(Arc::clone(&roots), chain.clone(), key.clone_key())?),
        client: Arc::new(build_client_config(roots, chain, key)?),
    })
}

/// Parses one or more certificates.
fn parse_certificates(what: &'static str, pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, PeerTlsError> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match read {
        Ok(certificates) if certificates.is_empty() => {
            Err(PeerTlsError::Pem { what, reason: "there is no certificate in it".to_owned() })
        }
        Ok(certificates) => Ok(certificates),
        Err(_) => Err(PeerTlsError::Pem { what, reason: INVALID_PEM.to_owned() }),
    }
}

fn build_server_config(
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ServerConfig, PeerTlsError> {
    let provider = Arc::new(aws_lc_rs::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(roots, Arc::clone(&provider)).build().map_err(setup_error)?;
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[&TLS13])
        .map_err(setup_error)?
        .with_client_cert_verifier(verifier)
        .with_single_cert(chain, key)
        .map_err(setup_error)?;
    // A resumed session presents no certificate, so a replaced one would remain usable.
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Ok(config)
}

fn build_client_config(
    roots: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<ClientConfig, PeerTlsError> {
    let mut config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_protocol_versions(&[&TLS13])
        .map_err(setup_error)?
        .with_root_certificates(roots)
        .with_client_auth_cert(chain, key)
        .map_err(setup_error)?;
    config.resumption = Resumption::disabled();
    Ok(config)
}

fn setup_error(error: impl ToString) -> PeerTlsError {
    PeerTlsError::Setup(error.to_string())
}
