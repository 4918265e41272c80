//! Opens TCP connections to a server, with TLS unless it is disabled.

mod pinning;

use std::error::Error;
use std::fmt::{self, Display};
use std::io;
use std::sync::Arc;

use rustls::client::WebPkiServerVerifier;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, ClientConfig, RootCertStore};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::{TargetError, Tls};

const CA_ONLY_ADVICE: &str = "For a database with a CA of its own, you can use --verify-ca instead";

/// A bidirectional stream, with or without TLS.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Unpin + Send {}
impl<T: AsyncRead + AsyncWrite + Unpin + Send> Duplex for T {}

/// A server's address and TLS configuration.
pub(crate) struct Dialer {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Whether a certificate from a trusted CA is enough, whatever host it names.
    pub(crate) accepts_any_name: bool,
    security: Option<TlsConfig>,
}

struct TlsConfig {
    ca_certs: Vec<CertificateDer<'static>>,
    config: Arc<ClientConfig>,
}

impl Dialer {
    /// Creates a dialer for `address`, which is `host:port`, or a host with `default_port`.
    pub(crate) fn new(address: &str, default_port: u16, tls: &Tls) -> Result<Dialer, TargetError> {
        let (host, port) = host_and_port(address.trim(), default_port).ok_or_else(|| {
            TargetError::Refused(format!("invalid server address {address:?}: write it like db.example.com:{default_port}"))
        })?;
        let security = match tls {
            Tls::Off => None,
            Tls::Verified { ca_pem } => Some(TlsConfig::new(ca_pem.as_deref())?),
            Tls::CaOnly { ca_pem } => Some(TlsConfig::new(Some(ca_pem))?),
        };
        let mut dialer = Dialer { host, port, accepts_any_name: matches!(tls, Tls::CaOnly { .. }), security };
        if dialer.accepts_any_name {
            dialer.set_verifier(Vec::new())?;
        }
        Ok(dialer)
    }

    /// Refuses servers that do not offer TLS 1.3, unless TLS is off.
    pub(crate) fn require_tls13(&mut self) -> Result<(), TargetError> {
        if let Some(security) = &mut self.security {
            let mut roots = RootCertStore::empty();
            roots.add_parsable_certificates(security.ca_certs.iter().cloned());
            security.config = client_config(roots, &[&rustls::version::TLS13])?;
        }
        Ok(())
    }

    /// Also accepts a server that presents one of the trusted certificates as its own, unless TLS is off.
    pub(crate) fn accept_pinned(&mut self) -> Result<(), TargetError> {
        let pinned = self.ca_certs().unwrap_or_default().to_vec();
        self.set_verifier(pinned)
    }

    fn set_verifier(&mut self, pinned: Vec<CertificateDer<'static>>) -> Result<(), TargetError> {
        let Some(security) = &mut self.security else { return Ok(()) };
        let mut config = ClientConfig::clone(&security.config);
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(security.ca_certs.iter().cloned());
        let webpki = WebPkiServerVerifier::builder_with_provider(Arc::new(roots), config.crypto_provider().clone()).build();
        let webpki = webpki.map_err(|error| TargetError::Refused(format!("cannot set up TLS: {error}")))?;
        config.dangerous().set_certificate_verifier(Arc::new(pinning::PinningVerifier {
            pinned,
            accepts_any_name: self.accepts_any_name,
            webpki,
        }));
        security.config = Arc::new(config);
        Ok(())
    }

    /// Presents a client certificate, unless TLS is off. The certificate and its key are PEM.
    pub(crate) fn set_client_cert(&mut self, certificate: &str, key: &str) -> Result<(), TargetError> {
        let Some(security) = &mut self.security else { return Ok(()) };
        let unusable = |why: &str| TargetError::Refused(format!("the client certificate cannot be used: {why}"));
        let chain = CertificateDer::pem_slice_iter(certificate.as_bytes()).collect::<Result<Vec<_>, _>>();
        let chain = chain.ok().filter(|chain| !chain.is_empty()).ok_or_else(|| unusable("give it as PEM"))?;
        let key =
            PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| unusable("give its key as PEM, without a passphrase"))?;
        let mut config = ClientConfig::clone(&security.config);
        let identity = CertifiedKey::from_der(chain, key, config.crypto_provider());
        let identity = identity.map_err(|_| unusable("its key does not match it, or is of an unsupported type"))?;
        config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity));
        security.config = Arc::new(config);
        Ok(())
    }

    pub(crate) async fn dial(&self) -> Result<TcpStream, TargetError> {
        let stream = TcpStream::connect((self.host.as_str(), self.port)).await.map_err(|error| self.unavailable(&error))?;
        stream.set_nodelay(true).map_err(|error| self.unavailable(&error))?;
        Ok(stream)
    }

    /// Like [`dial`](Dialer::dial), but unsent data is discarded on close. Use it for servers that run a command however late it
    /// arrives, which could undo a newer change.
    pub(crate) async fn dial_no_linger(&self) -> Result<TcpStream, TargetError> {
        let stream = self.dial().await?;
        stream.set_zero_linger().map_err(|error| self.unavailable(&error))?;
        Ok(stream)
    }

    /// Performs the TLS handshake, unless TLS is off.
    pub(crate) async fn wrap_tls(&self, stream: TcpStream) -> Result<Box<dyn Duplex>, TargetError> {
        let Some(security) = &self.security else { return Ok(Box::new(stream)) };
        let name = ServerName::try_from(self.host.clone())
            .map_err(|_| TargetError::Refused(format!("{} is not a valid TLS server name", self.host)))?;
        let connector = TlsConnector::from(security.config.clone());
        let stream = connector
            .connect(name, stream)
            .await
            .map_err(|error| self.tls_error(&error).unwrap_or_else(|| self.unavailable(&error)))?;
        Ok(Box::new(stream))
    }

    /// The trusted CA certificates, or `None` if TLS is off.
    pub(crate) fn ca_certs(&self) -> Option<&[CertificateDer<'static>]> {
        self.security.as_ref().map(|security| security.ca_certs.as_slice())
    }

    /// The error for an unreachable server or a lost connection.
    pub(crate) fn unavailable(&self, cause: &dyn Display) -> TargetError {
        TargetError::Unavailable(format!(
            "{self} does not answer ({cause}): check that it runs, and that it can be reached from this node"
        ))
    }

    pub(crate) fn tls_unsupported(&self) -> TargetError {
        TargetError::Refused(format!(
            "{self} does not support TLS: enable it on the server, or disable TLS for this connection, which sends passwords \
             unencrypted"
        ))
    }

    /// Explains a permanent TLS failure. Returns `None` for other errors.
    pub(crate) fn tls_error(&self, error: &(dyn Error + 'static)) -> Option<TargetError> {
        let why = match find_rustls_error(error)? {
            rustls::Error::InvalidCertificate(invalid) => match invalid {
                CertificateError::UnknownIssuer | CertificateError::BadSignature => {
                    "is signed by an untrusted CA: give this connection the server's CA certificate".to_owned()
                }
                CertificateError::Expired | CertificateError::ExpiredContext { .. } => "has expired: renew it".to_owned(),
                CertificateError::NotValidForNameContext { presented, .. } if presented.is_empty() => format!(
                    "contains no host name, like those of Cloud SQL and the one that MySQL generates. Give the server a certificate with {} \
                     as a subjectAltName. {CA_ONLY_ADVICE}",
                    self.host
                ),
                CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
                    format!("is not valid for {}: connect by a name that the certificate lists. {CA_ONLY_ADVICE}", self.host)
                }
                other if format!("{other:?}").contains("CaUsedAsEndEntity") => {
                    "is a CA certificate: give the server its own certificate, signed by that CA".to_owned()
                }
                other => format!("cannot be verified ({other:?})"),
            },
            rustls::Error::InvalidMessage(_) => return Some(self.tls_unsupported()),
            rustls::Error::AlertReceived(alert) => {
                return Some(TargetError::Refused(format!("{self} aborted the TLS handshake ({alert:?})")));
            }
            _ => return None,
        };
        Some(TargetError::Refused(format!("the certificate of {self} {why}")))
    }
}

impl Display for Dialer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Dialer { host, port, .. } = self;
        if host.contains(':') { write!(out, "[{host}]:{port}") } else { write!(out, "{host}:{port}") }
    }
}

impl TlsConfig {
    fn new(ca_pem: Option<&str>) -> Result<TlsConfig, TargetError> {
        let ca_certs = match ca_pem {
            Some(pem) => CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>().unwrap_or_default(),
            None => rustls_native_certs::load_native_certs().certs,
        };
        let mut roots = RootCertStore::empty();
        let (usable, _) = roots.add_parsable_certificates(ca_certs.iter().cloned());
        if usable == 0 {
            let why = match ca_pem {
                Some(_) => "the CA certificate of this connection cannot be read: give it as PEM",
                None => {
                    "this machine has no trusted CA certificates: install ca-certificates, or give this connection a CA \
                     certificate"
                }
            };
            return Err(TargetError::Refused(why.to_owned()));
        }
        Ok(TlsConfig { ca_certs, config: client_config(roots, rustls::DEFAULT_VERSIONS)? })
    }
}

fn client_config(
    roots: RootCertStore,
    versions: &[&'static rustls::SupportedProtocolVersion],
) -> Result<Arc<ClientConfig>, TargetError> {
    let provider = Arc::new(rustls::crypto::aws_lc_rs::default_provider());
    let config = ClientConfig::builder_with_provider(provider)
        .with_protocol_versions(versions)
        .map_err(|error| TargetError::Refused(format!("cannot set up TLS: {error}")))?;
    Ok(Arc::new(config.with_root_certificates(roots).with_no_client_auth()))
}

fn host_and_port(address: &str, default_port: u16) -> Option<(String, u16)> {
    let (host, port) = match address.strip_prefix('[') {
        Some(rest) => {
            let (host, rest) = rest.split_once(']')?;
            (host, if rest.is_empty() { None } else { Some(rest.strip_prefix(':')?) })
        }
        // Several colons without brackets are a bare IPv6 address.
        None => match address.rsplit_once(':') {
            Some((host, port)) if !host.contains(':') => (host, Some(port)),
            _ => (address, None),
        },
    };
    let port = port.map_or(Some(default_port), |port| port.parse().ok().filter(|port| *port > 0))?;
    let is_host =
        !host.is_empty() && !host.contains(|byte: char| byte.is_whitespace() || byte.is_control() || "/@,".contains(byte));
    is_host.then(|| (host.to_owned(), port))
}

/// Finds the rustls error in a chain of driver and I/O errors.
fn find_rustls_error<'e>(error: &'e (dyn Error + 'static)) -> Option<&'e rustls::Error> {
    let mut next = Some(error);
    while let Some(error) = next {
        if let Some(found) = error.downcast_ref() {
            return Some(found);
        }
        next = match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(inner) => Some(inner),
            None => error.source(),
        };
    }
    None
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn what_was_not_sent_when_a_call_is_given_up_never_arrives() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let wire = Dialer::new(&listener.local_addr().unwrap().to_string(), 1, &Tls::Off).unwrap();
        let mut given_up = wire.dial_no_linger().await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        // Until neither side has room for more: the server reads nothing yet.
        while tokio::time::timeout(Duration::from_millis(100), given_up.write_all(&[0; 1 << 16])).await.is_ok() {}
        drop(given_up);
        assert!(server.read_to_end(&mut Vec::new()).await.is_err(), "all of it arrived");
    }

    #[test]
    fn an_address_is_a_host_with_or_without_a_port() {
        let read = |address| host_and_port(address, 5432).map(|(host, port)| format!("{host} {port}"));
        assert_eq!(read("db.example.com:6432").as_deref(), Some("db.example.com 6432"));
        assert_eq!(read("db").as_deref(), Some("db 5432"));
        assert_eq!(read("[::1]:6432").as_deref(), Some("::1 6432"));
        assert_eq!(read("fe80::1").as_deref(), Some("fe80::1 5432"));
        for wrong in ["", ":5432", "db:0", "db:port", "db:70000", "postgres://app@db", "[::1", "[::1]x", "a b:1", "a,b"] {
            assert_eq!(read(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn an_authority_that_cannot_be_read_is_refused_before_anything_is_sent() {
        let tls = Tls::Verified { ca_pem: Some("no certificate".to_owned()) };
        assert!(matches!(Dialer::new("db", 1, &tls), Err(TargetError::Refused(text)) if text.contains("PEM")));
    }
}
