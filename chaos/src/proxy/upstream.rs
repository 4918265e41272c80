//! The local HTTPS server behind the proxy. No fault touches it.

use std::{convert::Infallible, error::Error, sync::Arc, time::Duration};

use http_body_util::BodyExt;
use hyper::{Request, Response, StatusCode, body::Incoming, header::AUTHORIZATION, server::conn::http1, service::service_fn};
use hyper_util::rt::TokioIo;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::{ServerConfig, pki_types::PrivateKeyDer};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
};
use tokio_rustls::TlsAcceptor;
use uuid::Uuid;

use super::ProxyLog;

/// A call's path is this, followed by its request id.
pub(super) const PATH_PREFIX: &str = "/calls/";
/// A response takes this long, so that most faults hit calls that have arrived and are not yet answered.
const RESPONSE_DELAY: Duration = Duration::from_millis(100);

pub(super) struct Upstream {
    pub(super) url: String,
    pub(super) ca_pem: String,
    /// The key that the server requires.
    pub(super) key: String,
    listener: TcpListener,
    acceptor: TlsAcceptor,
}

impl Upstream {
    /// Listens on a free port of `host`.
    pub(super) async fn bind(host: &str) -> Result<Upstream, Box<dyn Error + Send + Sync>> {
        let listener = TcpListener::bind((host, 0)).await?;
        let mut parameters = CertificateParams::default();
        parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        parameters.distinguished_name.push(DnType::CommonName, "holdfast-chaos");
        let ca = CertifiedIssuer::self_signed(parameters, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?;
        let key_pair = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = CertificateParams::new([host.to_owned()])?.signed_by(&key_pair, &ca)?;
        let config = ServerConfig::builder_with_provider(rustls::crypto::aws_lc_rs::default_provider().into())
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], PrivateKeyDer::Pkcs8(key_pair.serialize_der().into()))?;
        Ok(Upstream {
            url: format!("https://{}", listener.local_addr()?),
            ca_pem: ca.as_ref().pem(),
            key: Uuid::new_v4().to_string(),
            listener,
            acceptor: TlsAcceptor::from(Arc::new(config)),
        })
    }

    /// Serves until it is dropped. A call is logged as soon as its headers have arrived.
    pub(super) async fn serve(self, log: ProxyLog) {
        let upstream = Arc::new(self);
        let mut connections = JoinSet::new();
        loop {
            match upstream.listener.accept().await {
                Ok((stream, _)) => drop(connections.spawn(upstream.clone().serve_connection(stream, log.clone()))),
                Err(_) => tokio::time::sleep(RESPONSE_DELAY).await,
            }
            while connections.try_join_next().is_some() {}
        }
    }

    async fn serve_connection(self: Arc<Self>, stream: TcpStream, log: ProxyLog) {
        let Ok(stream) = self.acceptor.accept(stream).await else { return };
        let authorization = format!("Bearer {}", self.key);
        let service = service_fn(move |request: Request<Incoming>| {
            let id = request.uri().path().strip_prefix(PATH_PREFIX).and_then(|id| id.parse().ok());
            log.add_arrival(id.unwrap_or_default());
            let has_key = request.headers().get(AUTHORIZATION).is_some_and(|value| *value == authorization);
            respond(request.into_body(), has_key)
        });
        // Faults break connections all the time.
        let _ = http1::Builder::new().serve_connection(TokioIo::new(stream), service).await;
    }
}

async fn respond(body: Incoming, has_key: bool) -> Result<Response<String>, Infallible> {
    let is_complete = body.collect().await.is_ok();
    tokio::time::sleep(RESPONSE_DELAY).await;
    let mut response = Response::new(String::new());
    *response.status_mut() = if has_key && is_complete { StatusCode::OK } else { StatusCode::BAD_REQUEST };
    Ok(response)
}
