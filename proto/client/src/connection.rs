//! Connects to a node, with one timeout for DNS, TCP and TLS. The kernel still accepts TCP connections for a hung node, so only
//! the TLS handshake reveals it.

use std::{
    io,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use futures::{FutureExt, future::BoxFuture};
use hyper_util::{client::legacy::connect::HttpConnector, rt::TokioIo};
use proto::tls::{KIT_CA_HINT, KIT_CA_NAME};
use proto_text::pem;
use rustls::{
    CertificateError, ClientConfig, RootCertStore,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, ServerName, TrustAnchor, pem::PemObject},
};
use tokio::{
    net::TcpStream,
    time::{Instant, timeout_at},
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tonic::{
    Status,
    transport::{Channel, Endpoint, Uri},
};
use tower::{BoxError, Service};

use crate::{
    dns::Names,
    error_text::NOT_IN_SYSTEM_STORE,
    link_speed::LinkSpeed,
    ping_timeout::PingTimeout,
    proxy::{Proxy, with_fallback},
};

/// The maximum time for the TCP connection. The TLS handshake may take longer, behind a proxy or on a busy node.
pub(crate) const TCP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for a connection before trying the next node, if there is one.
pub(crate) const FAILOVER_DELAY: Duration = Duration::from_millis(500);
/// A firewall may drop direct connections silently. Without a TCP connection after this time, the proxy is tried too (RFC 8305).
const DIRECT_HEAD_START: Duration = Duration::from_millis(250);

/// The system's trust store. Unreadable entries are left out, as other TLS clients do.
static SYSTEM_ROOTS: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    Arc::new(roots)
});

pub(crate) fn has_system_roots() -> bool {
    !SYSTEM_ROOTS.is_empty()
}

/// Opens TLS connections to a node.
#[derive(Clone)]
pub(crate) struct TlsDialer {
    tls: TlsConnector,
    name: ServerName<'static>,
    timeout: Duration,
    uses_system_roots: bool,
}

impl TlsDialer {
    /// Creates a dialer that verifies the node's certificate for `name` against `ca_pem`, or else the system's trust store.
    /// `identity` is the client certificate and key, as PEM.
    ///
    /// # Errors
    /// If a certificate, the key or the name is invalid.
    pub(crate) fn new(
        ca_pem: Option<&[u8]>,
        identity: Option<(&[u8], &[u8])>,
        name: &str,
        timeout: Duration,
    ) -> Result<TlsDialer, String> {
        let certificates = |pem: &[u8]| {
            let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
            read.map_err(|error| pem::describe_error(&error))
        };
        let roots = match ca_pem {
            None => SYSTEM_ROOTS.clone(),
            Some(ca_pem) => {
                let mut roots = RootCertStore::empty();
                // CA bundles often contain old certificates that cannot be parsed.
                roots.add_parsable_certificates(
                    certificates(ca_pem).map_err(|reason| format!("the CA file cannot be read: {reason}"))?,
                );
                if roots.is_empty() {
                    return Err("the CA file holds no certificate that can be used".to_owned());
                }
                Arc::new(roots)
            }
        };
        let hint = roots.roots.iter().all(is_kit_ca).then(|| KIT_CA_HINT.to_vec());
        let config = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
        let config =
            config.with_safe_default_protocol_versions().map_err(|error| error.to_string())?.with_root_certificates(roots);
        let mut config = match identity {
            None => config.with_no_client_auth(),
            Some((certificate, key)) => {
                let chain =
                    certificates(certificate).map_err(|reason| format!("the client certificate cannot be read: {reason}"))?;
                let key = PrivateKeyDer::from_pem_slice(key)
                    .map_err(|error| format!("the client key cannot be read: {}", pem::describe_error(&error)))?;
                config.with_client_auth_cert(chain, key).map_err(|error| match error {
                    rustls::Error::InconsistentKeys(_) => "the client key does not match the client certificate",
                    _ => "the client certificate or its key is damaged, or of a kind that is not known",
                })?
            }
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        config.alpn_protocols.extend(hint);
        let bare = name.trim_start_matches('[').trim_end_matches(']');
        let name = ServerName::try_from(bare.to_owned()).map_err(|_| format!("{name} is not a valid host name"))?;
        Ok(TlsDialer { tls: TlsConnector::from(Arc::new(config)), name, timeout, uses_system_roots: ca_pem.is_none() })
    }

    fn connector(&self) -> HttpConnector<Names> {
        let mut http = HttpConnector::new_with_resolver(Names::new(self.timeout / 10 * 9));
        http.enforce_http(false);
        http.set_nodelay(true);
        http.set_connect_timeout(Some(self.timeout.min(TCP_TIMEOUT)));
        http
    }

    async fn connect(self, http: HttpConnector<Names>, proxy: Option<Proxy>, to: Uri) -> Result<Connection, BoxError> {
        let deadline = Instant::now() + self.timeout;
        let is_reached = AtomicBool::new(false);
        let tcp = dial(http, to.clone()).inspect(|stream| is_reached.store(stream.is_ok(), Ordering::Relaxed));
        let direct = self.handshake(tcp.boxed(), deadline);
        let Some(proxy) = &proxy else { return direct.await.map_err(|failed| failed.0) };
        let proxied = self.handshake(proxy.tunnel(to).boxed(), deadline);
        let fallback_delay = tokio::time::sleep(TCP_TIMEOUT.min(self.timeout / 2));
        let connected = if proxy.is_preferred {
            with_fallback(proxied, fallback_delay, direct).await
        } else {
            let head_start = async {
                tokio::time::sleep(DIRECT_HEAD_START).await;
                if is_reached.load(Ordering::Relaxed) {
                    fallback_delay.await;
                }
            };
            with_fallback(direct, head_start, proxied).await.map_err(|(direct, proxied)| (proxied, direct))
        };
        connected.map_err(|(proxied, direct)| proxy.unreachable(&*proxied.0, &*direct.0))
    }

    /// Waits for the TCP connection, and makes the TLS handshake on it.
    async fn handshake(
        &self,
        tcp: BoxFuture<'_, Result<TcpStream, BoxError>>,
        deadline: Instant,
    ) -> Result<Connection, RouteError> {
        let began = Instant::now();
        let stream = timeout_at(deadline, tcp).await.map_err(|_| RouteError(timeout_error().into()))?.map_err(RouteError)?;
        // The handshake needs another round trip, which on a slow link may exceed this node's share of the time.
        let reached = Instant::now();
        let deadline = deadline.max(reached + ((reached - began) * 2).min(TCP_TIMEOUT));
        let stream = match timeout_at(deadline, self.tls.connect(self.name.clone(), stream)).await {
            Err(_) => return Err(RouteError(timeout_error().into())),
            Ok(Err(error)) if self.uses_system_roots && is_unknown_issuer(&error) => {
                return Err(RouteError(NOT_IN_SYSTEM_STORE.into()));
            }
            Ok(connected) => connected.map_err(|error| RouteError(error.into()))?,
        };
        if stream.get_ref().1.alpn_protocol() != Some(b"h2") {
            return Err(RouteError("HTTP/2 was not negotiated".into()));
        }
        // A connection attempt that its call abandoned is polled again only by the next call, so a handshake that finishes after
        // the deadline gives no valid round-trip time.
        let round_trip = if Instant::now() < deadline { reached.elapsed() } else { Duration::ZERO };
        Ok(Connection { stream, round_trip })
    }
}

struct Connection {
    stream: TlsStream<TcpStream>,
    /// How long the TLS handshake took.
    round_trip: Duration,
}

/// Why one route to a node failed.
struct RouteError(BoxError);

async fn dial(mut http: HttpConnector<Names>, to: Uri) -> Result<TcpStream, BoxError> {
    Ok(http.call(to).await?.into_inner())
}

fn is_kit_ca(root: &TrustAnchor<'_>) -> bool {
    root.subject.windows(KIT_CA_NAME.len()).any(|part| part == KIT_CA_NAME.as_bytes())
}

fn is_unknown_issuer(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref::<rustls::Error>());
    matches!(cause, Some(rustls::Error::InvalidCertificate(CertificateError::UnknownIssuer | CertificateError::BadSignature)))
}

/// A connection that is opened on first use, and reopened after a failure.
#[derive(Clone)]
pub(crate) struct Link {
    pub(crate) channel: Channel,
    pub(crate) state: ConnectState,
    pub(crate) speed: Arc<LinkSpeed>,
}

/// Whether the last connection attempt succeeded; it may have broken since. Not tracked without TLS, where it is assumed.
#[derive(Clone, Default)]
pub(crate) struct ConnectState(Option<Arc<AtomicBool>>);

impl Link {
    pub(crate) fn new(endpoint: &Endpoint, dialer: Option<&TlsDialer>, ping_timeout_min: Duration) -> Link {
        let speed = Arc::new(LinkSpeed::new(ping_timeout_min));
        let Some(dialer) = dialer.cloned() else {
            // Tokens are sent without TLS only on loopback, which is fast.
            let channel = endpoint.clone().keep_alive_timeout(ping_timeout_min).connect_lazy();
            return Link { channel, state: ConnectState::default(), speed };
        };
        let http = dialer.connector();
        let proxy = Proxy::from_environment(endpoint.uri(), dialer.connector());
        let is_connected = Arc::<AtomicBool>::default();
        let state = ConnectState(Some(is_connected.clone()));
        let shared_speed = speed.clone();
        let connect = tower::service_fn(move |to: Uri| {
            let connecting = dialer.clone().connect(http.clone(), proxy.clone(), to);
            let is_connected = is_connected.clone();
            let speed = shared_speed.clone();
            async move {
                is_connected.store(false, Ordering::SeqCst);
                let connected = connecting.await;
                is_connected.store(connected.is_ok(), Ordering::SeqCst);
                connected.map(|connection| {
                    speed.reset(connection.round_trip);
                    TokioIo::new(PingTimeout::new(connection.stream, speed))
                })
            }
        });
        Link { channel: endpoint.connect_with_connector_lazy(connect), state, speed }
    }
}

impl ConnectState {
    pub(crate) fn is_connected(&self) -> bool {
        self.0.as_ref().is_none_or(|is_connected| is_connected.load(Ordering::SeqCst))
    }

    /// Completes if the node is not connected after [`FAILOVER_DELAY`], and never otherwise.
    pub(crate) async fn overdue(&self) {
        tokio::time::sleep(FAILOVER_DELAY).await;
        if self.is_connected() {
            std::future::pending::<()>().await;
        }
    }

    /// The status for a node that was skipped because it connected too slowly.
    pub(crate) fn overdue_status(&self) -> Status {
        if self.is_connected() {
            // The connection was made at the last moment: the call may have been sent.
            return Status::unknown("the node was slow to accept the connection, so another node was used");
        }
        Status::from_error(Box::new(tonic::ConnectError(Box::new(timeout_error()))))
    }
}

/// The connect timeout error. `error_text.rs` matches this text and rewords it.
fn timeout_error() -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, "deadline has elapsed")
}
