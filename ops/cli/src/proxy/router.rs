//! Serves one connection to the listener. Every request must have the run's key, because other users can reach a loopback port too.

use std::{
    convert::Infallible,
    io::ErrorKind,
    sync::{Arc, Once},
    time::Duration,
};

use base64::{Engine, engine::general_purpose::STANDARD};
use hyper::{
    Method, Request, Response, StatusCode,
    body::Incoming,
    header::PROXY_AUTHORIZATION,
    http::uri::Scheme,
    server::conn::http1,
    service::service_fn,
    upgrade::{self, OnUpgrade, Upgraded},
};
use hyper_util::rt::TokioIo;
use proto_client::Tunnels;
use tokio::{
    net::TcpStream,
    sync::{Notify, mpsc},
    time::timeout,
};
use tokio_rustls::TlsAcceptor;

use super::{
    origin::Origin,
    refusal::{Body, Format, Refusal, whole_body},
    relay::{Relay, Via},
};

/// A connection that has not shown the key by then is closed.
const KEY_TIMEOUT: Duration = Duration::from_secs(30);
/// For each direction of a tunnel.
const TUNNEL_BUFFER_BYTES: usize = 64 << 10;

pub(super) struct Router {
    /// Hashes are compared in constant time.
    key: blake3::Hash,
    routes: Vec<Route>,
    tunnels: Tunnels,
}

/// One proxy.
pub(super) struct Route {
    relay: Relay,
    acceptor: TlsAcceptor,
    certificate_warning: Once,
}

/// What a connection carries after an accepted `CONNECT`.
enum Tunnel {
    /// TLS to the route with this index.
    Intercepted(usize),
    Opaque(TcpStream),
}

/// What the requests of one connection tell its task.
struct Connection {
    authenticated: Notify,
    tunnel: mpsc::Sender<(OnUpgrade, Tunnel)>,
}

impl Router {
    pub(super) fn new(key: &str, routes: Vec<Route>, tunnels: Tunnels) -> Router {
        Router { key: blake3::hash(key.as_bytes()), routes, tunnels }
    }

    /// A broken connection is not reported, because the program notices it.
    pub(super) async fn serve(self: Arc<Router>, stream: TcpStream) {
        let _ = stream.set_nodelay(true);
        let (tunnel, mut accepted) = mpsc::channel(1);
        let connection = Connection { authenticated: Notify::new(), tunnel };
        let service = service_fn(|request| self.respond(request, &connection));
        let without_key = async {
            if timeout(KEY_TIMEOUT, connection.authenticated.notified()).await.is_ok() {
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).with_upgrades() => {}
            () = without_key => return,
        }
        let Ok((upgrade, tunnel)) = accepted.try_recv() else { return };
        let Ok(mut program) = upgrade.await.map(TokioIo::new) else { return };
        match tunnel {
            Tunnel::Intercepted(index) => self.routes[index].intercept(program).await,
            Tunnel::Opaque(mut server) => {
                let size = TUNNEL_BUFFER_BYTES;
                let _ = tokio::io::copy_bidirectional_with_sizes(&mut program, &mut server, size, size).await;
            }
        }
    }

    async fn respond(&self, request: Request<Incoming>, connection: &Connection) -> Result<Response<Body>, Infallible> {
        let format = Format::of(&request);
        let is_proxy_request = request.method() == Method::CONNECT || request.uri().scheme() == Some(&Scheme::HTTPS);
        let routed = if is_proxy_request {
            self.respond_as_proxy(request, connection).await
        } else {
            self.respond_at_base_url(request, connection).await
        };
        Ok(routed.unwrap_or_else(|refusal| refusal.into_response(format)))
    }

    async fn respond_as_proxy(&self, mut request: Request<Incoming>, connection: &Connection) -> Result<Response<Body>, Refusal> {
        if !password(&request).is_some_and(|password| self.is_key(&password)) {
            let message = "this proxy requires the password that is in HTTPS_PROXY";
            return Err(Refusal::new(StatusCode::PROXY_AUTHENTICATION_REQUIRED, "missing-key", message));
        }
        connection.authenticated.notify_one();
        let invalid = || Refusal::new(StatusCode::BAD_REQUEST, "invalid-request", "the request names no valid host and port");
        let origin =
            request.uri().authority().and_then(|authority| Origin::from_authority(authority.as_str())).ok_or_else(invalid)?;
        let index = self.routes.iter().position(|route| route.relay.definition.origin == origin);
        let tunnel = match (index, request.method() == Method::CONNECT) {
            (Some(index), true) => Tunnel::Intercepted(index),
            // Some clients, such as older versions of axios, send an `https://` URL to a proxy in plain text.
            (Some(index), false) => return Ok(self.routes[index].relay.relay(request, Via::Origin).await),
            (None, true) => {
                let failed =
                    |why| Refusal::new(StatusCode::BAD_GATEWAY, "tunnel-failed", format!("cannot reach {origin}: {why}"));
                let target = origin.to_string().parse().map_err(|_| invalid())?;
                Tunnel::Opaque(self.tunnels.open(target).await.map_err(failed)?)
            }
            (None, false) => return Err(needs_connect()),
        };
        // The connection ends with this response, so there is no second tunnel.
        let _ = connection.tunnel.try_send((upgrade::on(&mut request), tunnel));
        Ok(Response::new(whole_body(String::new())))
    }

    async fn respond_at_base_url(&self, request: Request<Incoming>, connection: &Connection) -> Result<Response<Body>, Refusal> {
        let mut segments = request.uri().path().split('/').skip(1);
        let key = segments.next().unwrap_or_default();
        if !self.is_key(key.as_bytes()) {
            let message = "the URL does not begin with a base URL of this run, such as that in HOLDFAST_PROXY_URL_<NAME>";
            let is_for_other_host = password(&request).is_some_and(|password| self.is_key(&password));
            return Err(if is_for_other_host {
                needs_connect()
            } else {
                Refusal::new(StatusCode::FORBIDDEN, "missing-key", message)
            });
        }
        connection.authenticated.notify_one();
        let name = segments.next().unwrap_or_default();
        let Some(route) = self.routes.iter().find(|route| route.relay.definition.proxy.name == name) else {
            return Err(Refusal::new(StatusCode::NOT_FOUND, "not-found", "this run has no proxy of the name in the URL"));
        };
        let prefix_bytes = key.len() + name.len() + "//".len();
        Ok(route.relay.relay(request, Via::BaseUrl { prefix_bytes }).await)
    }

    fn is_key(&self, text: &[u8]) -> bool {
        blake3::hash(text) == self.key
    }
}

impl Route {
    pub(super) fn new(relay: Relay, acceptor: TlsAcceptor) -> Route {
        Route { relay, acceptor, certificate_warning: Once::new() }
    }

    /// Every request in this tunnel goes to the proxy's origin, whatever host it names.
    async fn intercept(&self, program: TokioIo<Upgraded>) {
        match self.acceptor.accept(program).await {
            Ok(stream) => {
                let service = service_fn(|request| self.respond(request));
                let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
            }
            Err(error) if error.kind() == ErrorKind::InvalidData => self.certificate_warning.call_once(|| {
                let definition = &self.relay.definition;
                self.relay.out.warn(&format!(
                    "proxy {}: the TLS handshake with a client failed ({error}). If that client has its own list of CAs, give it the \
                     file in SSL_CERT_FILE, or the base URL in {}",
                    definition.proxy.name,
                    definition.url_variable()
                ));
            }),
            Err(_) => {}
        }
    }

    async fn respond(&self, request: Request<Incoming>) -> Result<Response<Body>, Infallible> {
        Ok(self.relay.relay(request, Via::Origin).await)
    }
}

/// The password of HTTP basic authentication to a proxy.
fn password(request: &Request<Incoming>) -> Option<Vec<u8>> {
    let (scheme, encoded) = request.headers().get(PROXY_AUTHORIZATION)?.to_str().ok()?.split_once(' ')?;
    let login = STANDARD.decode(encoded.trim()).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    login.splitn(2, |byte| *byte == b':').nth(1).map(<[u8]>::to_vec)
}

fn needs_connect() -> Refusal {
    let message = "requests to a host without a proxy are only tunnelled: use CONNECT, or add the host to NO_PROXY";
    Refusal::new(StatusCode::NOT_IMPLEMENTED, "needs-connect", message)
}
