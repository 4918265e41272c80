//! Connections through the forward proxy that `HTTPS_PROXY` names.
//!
//! Many machines set the variable for the internet, and their proxy cannot reach the cluster. So a direct connection is the fallback. TLS
//! runs from the client to the node on both routes.

use std::{error::Error, pin::pin, time::Duration};

use futures::future::{Either, select};
use hyper_util::client::{
    legacy::connect::{HttpConnector, proxy::Tunnel},
    proxy::matcher::{Intercept, Matcher},
};
use tokio::net::TcpStream;
use tonic::transport::Uri;
use tower::{BoxError, Service};

use crate::{config::is_loopback, names::Names, words};

/// The proxy for one node.
#[derive(Clone)]
pub(crate) struct Proxy {
    intercept: Intercept,
    connector: HttpConnector<Names>,
}

impl Proxy {
    /// `None` if `node` is reached directly. `connector` connects to the proxy.
    pub(crate) fn from_environment(node: &Uri, connector: HttpConnector<Names>) -> Option<Proxy> {
        let variable = |names: [&str; 2]| names.into_iter().flat_map(std::env::var).find(|value| !value.trim().is_empty());
        let proxy = variable(["https_proxy", "HTTPS_PROXY"])?;
        let exceptions = variable(["no_proxy", "NO_PROXY"]).unwrap_or_default();
        Some(Proxy { intercept: choose(node, &proxy, &exceptions)?, connector })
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
        let (proxied, direct) = (words::of(proxied, ""), words::of(direct, ""));
        format!("{} ({host}): {proxied}; directly: {direct}", words::THROUGH_PROXY).into()
    }
}

/// The first success, or both errors. `fallback` starts when `preferred` has failed, or has taken `head_start`.
pub(crate) async fn with_fallback<T, E>(
    preferred: impl Future<Output = Result<T, E>>,
    head_start: Duration,
    fallback: impl Future<Output = Result<T, E>>,
) -> Result<T, (E, E)> {
    let (mut preferred, fallback) = (pin!(preferred), pin!(fallback));
    let early = tokio::time::timeout(head_start, preferred.as_mut()).await;
    let first = match early {
        Ok(result) => Either::Left((result, fallback)),
        Err(_) => select(preferred, fallback).await,
    };
    match first {
        Either::Left((Ok(value), _)) | Either::Right((Ok(value), _)) => Ok(value),
        Either::Left((Err(error), fallback)) => fallback.await.map_err(|other| (error, other)),
        Either::Right((Err(other), preferred)) => preferred.await.map_err(|error| (error, other)),
    }
}

/// Applies `NO_PROXY`. The library lacks some common forms: `*` for IP addresses, `*.example.com`, `host:port`, and spaces as separators.
pub(crate) fn choose(node: &Uri, proxy: &str, exceptions: &str) -> Option<Intercept> {
    let entries = exceptions.split([',', ' ']);
    if is_loopback(node.host()?) || entries.clone().any(|entry| entry == "*") {
        return None;
    }
    let port = format!(":{}", node.port_u16().unwrap_or(443));
    let hosts: Vec<&str> = entries.map(|entry| entry.trim_end_matches(port.as_str()).trim_matches(['*', '[', ']'])).collect();
    Matcher::builder().all(proxy.trim().to_owned()).no(hosts.join(",")).build().intercept(node)
}
