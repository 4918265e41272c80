//! Outgoing connections to servers outside the cluster: proxy settings and trusted CAs.

mod pools;

pub use pools::{ClientPools, PooledClient};

use node_adapters::{Endpoint, HttpContext, Login, RotationTarget, http_client};
use node_core::config::OutgoingConfig;
use node_core::engine::PublishedView;
use node_core::platform;
use node_core::rotation_targets::{RealTargetConnector, TargetConnector};
use reqwest::{Certificate, Client, ClientBuilder, NoProxy, Proxy};
use std::fmt::Display;
use std::sync::Arc;

/// Reached without any proxy.
const LOOPBACK_HOSTS: &str = "localhost,127.0.0.0/8,::1";

type PrivateCas = (Vec<u8>, Vec<Certificate>);

/// Creates clients from the node's `[outgoing]` settings.
#[derive(Clone)]
pub struct Outgoing {
    config: OutgoingConfig,
    connector: Arc<dyn TargetConnector>,
    /// Used to check that this cluster is the live one, and not for example a test copy. `None` for read-only clients, such as
    /// those that fetch an issuer's keys.
    timeline: Option<Arc<PublishedView>>,
}

impl Default for Outgoing {
    fn default() -> Outgoing {
        Outgoing::new(&OutgoingConfig::default())
    }
}

impl Outgoing {
    pub fn new(config: &OutgoingConfig) -> Outgoing {
        Outgoing { config: config.clone(), connector: Arc::new(RealTargetConnector), timeline: None }
    }

    /// Replaces the factory for rotation targets.
    pub fn with_connector(self, connector: Arc<dyn TargetConnector>) -> Outgoing {
        Outgoing { connector, ..self }
    }

    /// Makes the creation of HTTP clients fail unless this cluster is the live one, and not for example a test copy.
    pub fn require_live(self, published: Arc<PublishedView>) -> Outgoing {
        Outgoing { timeline: Some(published), ..self }
    }

    /// Creates the adapter for a rotation target, without connecting yet.
    pub fn target(&self, endpoint: Endpoint, administrator: Login, webhooks: HttpContext) -> Box<dyn RotationTarget> {
        self.connector.connect(endpoint, administrator, webhooks)
    }

    /// Builds an HTTP client. It follows no redirects, because a server could send it anywhere.
    ///
    /// # Errors
    /// If [`builder`](Self::builder) fails, or no CA is available.
    pub fn client(&self, adapt: impl FnOnce(ClientBuilder) -> ClientBuilder) -> Result<Client, String> {
        adapt(self.builder()?)
            .build()
            .map_err(|error| format!("cannot create the client for outgoing requests: {}", error_chain(&error)))
    }

    /// Returns the same settings without `outgoing.ca`, for a server that has its own configured CAs.
    pub(crate) fn without_ca(&self) -> Outgoing {
        Outgoing { config: OutgoingConfig { ca: None, ..self.config.clone() }, ..self.clone() }
    }

    /// Returns a client builder with the proxy and CAs applied.
    ///
    /// # Errors
    /// If the timeline is not live, or the CA file or the proxy URL is unusable.
    pub fn builder(&self) -> Result<ClientBuilder, String> {
        if let Some(timeline) = &self.timeline {
            timeline.check_live().map_err(|why| why.to_string())?;
        }
        let OutgoingConfig { proxy, no_proxy, .. } = &self.config;
        let mut builder = http_client::builder().no_proxy();
        if let Some(proxy) = proxy {
            let direct = NoProxy::from_string(&format!("{LOOPBACK_HOSTS},{}", no_proxy.as_deref().unwrap_or_default()));
            // The error may quote the URL, which may contain a password.
            let proxy = Proxy::all(proxy).map_err(|_| "setting outgoing.proxy: invalid proxy URL".to_owned())?;
            builder = builder.proxy(proxy.no_proxy(direct));
        }
        if let Some((_, authorities)) = self.private_cas()? {
            builder = builder.tls_certs_merge(authorities);
        }
        Ok(builder)
    }

    /// A hash of what the file of `outgoing.ca` contains now.
    pub(crate) async fn ca_digest(&self) -> Result<Option<blake3::Hash>, String> {
        let Some(path) = self.config.ca.clone() else { return Ok(None) };
        let read =
            raft::offload(move || platform::read_setting_file("outgoing.ca", &path).map_err(|error| error.to_string())).await;
        let pem = read.map_err(|error| error.to_string())??;
        Ok(Some(blake3::hash(&pem)))
    }

    /// The file of `outgoing.ca`, and its certificates.
    pub(crate) fn private_cas(&self) -> Result<Option<PrivateCas>, String> {
        let Some(path) = &self.config.ca else { return Ok(None) };
        let read_error = |cause: &dyn Display| format!("setting outgoing.ca: read {}: {cause}", path.display());
        let pem = platform::read_setting_file("outgoing.ca", path).map_err(|error| error.to_string())?;
        let authorities = Certificate::from_pem_bundle(&pem).map_err(|error| read_error(&error))?;
        if authorities.is_empty() {
            return Err(read_error(&"there is no certificate in the file"));
        }
        Ok(Some((pem[..].to_vec(), authorities)))
    }
}

/// Formats an error with its causes, because the outermost alone says little.
pub fn error_chain(error: &dyn std::error::Error) -> String {
    // The HTTP library calls the proxy connection a tunnel.
    http_client::chain(error).replace("tunnel error", "the proxy (setting outgoing.proxy)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair};
    use rustls::ServerConfig;
    use rustls::pki_types::PrivateKeyDer;
    use std::sync::Arc;
    use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
    use tokio::net::TcpListener;
    use tokio_rustls::TlsAcceptor;

    const OUTSIDE: &str = "issuer.example.org";

    fn authority() -> CertifiedIssuer<'static, KeyPair> {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap()).unwrap()
    }

    /// What a server of the outside shows.
    fn shown(authority: &CertifiedIssuer<'_, KeyPair>) -> TlsAcceptor {
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let certificate = CertificateParams::new(vec![OUTSIDE.to_owned()]).unwrap().signed_by(&key, authority).unwrap();
        let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
        let builder = ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
        let builder = builder.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
        TlsAcceptor::from(Arc::new(builder.with_single_cert(vec![certificate.der().clone()], key).unwrap()))
    }

    /// The first line of a request, answered with `answer`.
    async fn asked(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), answer: &str) -> String {
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") {
            request.push(stream.read_u8().await.unwrap());
        }
        stream.write_all(answer.as_bytes()).await.unwrap();
        stream.flush().await.unwrap();
        String::from_utf8(request).unwrap().lines().next().unwrap().to_owned()
    }

    #[tokio::test]
    async fn outgoing_requests_use_the_proxy_and_trust_a_private_ca() {
        let authority = authority();
        let directory = tempfile::tempdir().unwrap();
        let ca = directory.path().join("ca.pem");
        let acceptor = shown(&authority);
        std::fs::write(&ca, authority.as_ref().pem()).unwrap();
        let proxy = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", proxy.local_addr().unwrap());
        let serving = tokio::spawn(async move {
            let (mut stream, _) = proxy.accept().await.unwrap();
            let tunnel = asked(&mut stream, "HTTP/1.1 200 OK\r\n\r\n").await;
            let mut stream = acceptor.accept(stream).await.unwrap();
            let through = asked(&mut stream, "HTTP/1.1 200 OK\r\ncontent-length: 4\r\n\r\nkeys").await;
            // What is on this machine is asked itself.
            let (mut stream, _) = proxy.accept().await.unwrap();
            (tunnel, through, asked(&mut stream, "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await)
        });
        let config = OutgoingConfig { ca: Some(ca.clone()), proxy: Some(address.clone()), no_proxy: None };
        let client = Outgoing::new(&config).client(|builder| builder).unwrap();
        let answer = client.get(format!("https://{OUTSIDE}/keys")).send().await.unwrap();
        assert_eq!(answer.text().await.unwrap(), "keys");
        client.get(format!("{address}/here")).send().await.unwrap();
        let lines = ("CONNECT issuer.example.org:443 HTTP/1.1", "GET /keys HTTP/1.1", "GET /here HTTP/1.1");
        assert_eq!(serving.await.unwrap(), (lines.0.into(), lines.1.into(), lines.2.into()));
        // The proxy has ended.
        let client = Outgoing::new(&config).client(|builder| builder).unwrap();
        let away = error_chain(&client.get(format!("https://{OUTSIDE}/keys")).send().await.unwrap_err());
        assert!(away.contains("the proxy (setting outgoing.proxy)"), "{away}");

        std::fs::write(&ca, "none").unwrap();
        let refused = Outgoing::new(&config).client(|builder| builder).unwrap_err();
        assert!(refused.contains("outgoing.ca"), "{refused}");
    }

    #[tokio::test]
    async fn an_untrusted_certificate_is_named_in_the_error() {
        let known = authority();
        let other = authority();
        let directory = tempfile::tempdir().unwrap();
        let ca = directory.path().join("ca.pem");
        let acceptor = shown(&other);
        std::fs::write(&ca, known.as_ref().pem()).unwrap();
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = server.local_addr().unwrap();
        tokio::spawn(async move { acceptor.accept(server.accept().await.unwrap().0).await.is_ok() });
        let config = OutgoingConfig { ca: Some(ca), proxy: None, no_proxy: None };
        let client = Outgoing::new(&config).client(|builder| builder.resolve(OUTSIDE, at)).unwrap();
        let refused = client.get(format!("https://{OUTSIDE}:{}/keys", at.port())).send().await.unwrap_err();
        assert!(error_chain(&refused).contains("certificate"), "{}", error_chain(&refused));
    }
}
