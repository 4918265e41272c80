//! Connections through the forward proxy that `HTTPS_PROXY` names.
//!
//! Many machines set the variable only for the internet, and their tokens may be bound to their own address. So the proxy is the fallback,
//! unless `HOLDFAST_PROXY` names it. TLS runs from the client to the node on both routes.

use std::{error::Error, pin::pin, time::Duration};

use futures::future::{Either, select};
use hyper_util::{
    client::{
        legacy::connect::{HttpConnector, proxy::Tunnel},
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioIo,
};
use tokio::net::TcpStream;
use tonic::transport::Uri;
use tower::{BoxError, Service};

use crate::{
    config::is_loopback,
    dns::Names,
    error_text::{self, TransportFailure},
};

/// How long [`Tunnels`] waits for a connection.
const TUNNEL_TIMEOUT: Duration = Duration::from_secs(30);

/// Neither the proxy nor a direct connection reached a node.
#[derive(Debug, thiserror::Error)]
#[error("{description}")]
pub(crate) struct NoRoute {
    description: String,
    /// Whether one of the routes led to a server with a certificate from an unknown CA.
    pub(crate) is_unknown_ca: bool,
}

/// The proxy for one node.
#[derive(Clone)]
pub(crate) struct Proxy {
    intercept: Intercept,
    connector: HttpConnector<Names>,
    /// Whether it is tried before a direct connection.
    pub(crate) is_preferred: bool,
}

impl Proxy {
    /// `None` if `node` is reached directly. `connector` connects to the proxy.
    pub(crate) fn from_environment(node: &Uri, connector: HttpConnector<Names>) -> Option<Proxy> {
        let (intercept, is_preferred) = proxy_for(node)?;
        Some(Proxy { intercept, connector, is_preferred })
    }

    /// Opens a tunnel to `node` with `CONNECT`.
    pub(crate) async fn tunnel(&self, node: Uri) -> Result<TcpStream, BoxError> {
        if self.intercept.uri().scheme_str() != Some("http") {
            return Err("only http:// proxies are supported".into());
        }
        let mut tunnel = Tunnel::new(self.intercept.uri().clone(), self.connector.clone());
        if let Some(credentials) = self.intercept.basic_auth() {
            tunnel = tunnel.with_auth(credentials.clone());
        }
        Ok(tunnel.call(node).await?.into_inner())
    }

    /// The error for a node that neither route reached.
    pub(crate) fn unreachable(&self, proxied: &dyn Error, direct: &dyn Error) -> BoxError {
        let host = self.intercept.uri().host().unwrap_or_default();
        let is_unknown_ca = TransportFailure::of(proxied, "") == TransportFailure::UnknownCa
            || TransportFailure::of(direct, "") == TransportFailure::UnknownCa;
        let proxied = error_text::of(proxied, "");
        let direct = error_text::of(direct, "");
        let variable = if self.is_preferred { "HOLDFAST_PROXY" } else { "HTTPS_PROXY" };
        let description = format!("through the proxy in {variable} ({host}): {proxied}; directly: {direct}");
        Box::new(NoRoute { description, is_unknown_ca })
    }
}

/// Opens TCP connections to any host as an HTTPS client does: only through its forward proxy, unless it has none for that host.
#[derive(Clone)]
pub struct Tunnels {
    proxy: String,
    exceptions: String,
    connector: HttpConnector<Names>,
}

impl Tunnels {
    /// Takes the values of `HTTPS_PROXY` and `NO_PROXY`, which may be empty. `None` if the proxy is not an `http://` proxy.
    #[must_use]
    pub fn new(proxy: &str, exceptions: &str) -> Option<Tunnels> {
        let mut connector = HttpConnector::new_with_resolver(Names::new(TUNNEL_TIMEOUT));
        connector.enforce_http(false);
        connector.set_nodelay(true);
        connector.set_connect_timeout(Some(TUNNEL_TIMEOUT));
        let is_http = |intercept: Intercept| intercept.uri().scheme_str() == Some("http");
        let is_usable = proxy.trim().is_empty() || intercept(&Uri::from_static("https://host/"), proxy, "").is_some_and(is_http);
        is_usable.then(|| Tunnels { proxy: proxy.to_owned(), exceptions: exceptions.to_owned(), connector })
    }

    /// Connects to the host and port of an `https` URI.
    ///
    /// # Errors
    /// A description of the failure, without the proxy's password.
    pub async fn open(&self, target: Uri) -> Result<TcpStream, String> {
        let mut connector = self.connector.clone();
        let Some(intercept) = intercept(&target, &self.proxy, &self.exceptions) else {
            return connector.call(target).await.map(TokioIo::into_inner).map_err(|error| error_text::of(&error, ""));
        };
        let proxy = Proxy { intercept, connector, is_preferred: true };
        let opened = tokio::time::timeout(TUNNEL_TIMEOUT, proxy.tunnel(target)).await.unwrap_or_else(|late| Err(late.into()));
        opened.map_err(|error| format!("through the proxy in HTTPS_PROXY: {}", error_text::of(&*error, "")))
    }
}

/// The proxy for `node`, and whether it is preferred.
fn proxy_for(node: &Uri) -> Option<(Intercept, bool)> {
    let variable = |names: &[&str]| names.iter().flat_map(std::env::var).find(|value| !value.trim().is_empty());
    let exceptions = variable(&["no_proxy", "NO_PROXY"]).unwrap_or_default();
    let intercept = choose(node, &variable(&["HOLDFAST_PROXY", "https_proxy", "HTTPS_PROXY"])?, &exceptions)?;
    Some((intercept, variable(&["HOLDFAST_PROXY"]).is_some()))
}

/// Whether `HTTPS_PROXY` applies to this address, but only if a direct connection fails.
#[must_use]
pub fn has_fallback_proxy(address: &str) -> bool {
    address.parse().ok().and_then(|node| proxy_for(&node)).is_some_and(|(_, is_preferred)| !is_preferred)
}

/// The first success, or both errors. `fallback` starts when `preferred` has failed, or `head_start` has ended.
pub(crate) async fn with_fallback<T, E>(
    preferred: impl Future<Output = Result<T, E>>,
    head_start: impl Future<Output = ()>,
    fallback: impl Future<Output = Result<T, E>>,
) -> Result<T, (E, E)> {
    let mut preferred = pin!(preferred);
    let fallback = pin!(fallback);
    let early = tokio::select! {
        result = preferred.as_mut() => Some(result),
        () = head_start => None,
    };
    let first = match early {
        Some(result) => Either::Left((result, fallback)),
        None => select(preferred, fallback).await,
    };
    match first {
        Either::Left((Ok(value), _)) | Either::Right((Ok(value), _)) => Ok(value),
        Either::Left((Err(error), fallback)) => fallback.await.map_err(|other| (error, other)),
        Either::Right((Err(other), preferred)) => preferred.await.map_err(|error| (error, other)),
    }
}

/// A node on this machine is always reached directly.
pub(crate) fn choose(node: &Uri, proxy: &str, exceptions: &str) -> Option<Intercept> {
    if is_loopback(node.host()?) { None } else { intercept(node, proxy, exceptions) }
}

/// Applies `NO_PROXY`. The library lacks some common forms: `*.example.com`, `host:port`, and spaces as separators.
fn intercept(node: &Uri, proxy: &str, exceptions: &str) -> Option<Intercept> {
    let entries = exceptions.split([',', ' ']);
    if entries.clone().any(|entry| entry == "*") {
        return None;
    }
    let port = format!(":{}", node.port_u16().unwrap_or(443));
    let hosts: Vec<&str> = entries.map(|entry| entry.trim_end_matches(port.as_str()).trim_matches(['*', '[', ']'])).collect();
    Matcher::builder().all(proxy.trim().to_owned()).no(hosts.join(",")).build_lossy().intercept(node)
}
