//! Builds HTTP/1.1 and HTTP/2 clients.

use std::time::Duration;

use reqwest::{Certificate, Client, redirect::Policy};

use crate::{error::BenchError, testbed::CONNECTIONS};

/// HTTP/2 flow-control windows, the same as in Holdfast's clients.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 8 << 20;
pub(crate) const STREAM_WINDOW_BYTES: u32 = 2 << 20;
/// Longer than any measured request.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Http {
    /// HTTP/1.1, with one keep-alive connection for each request in flight.
    One,
    /// HTTP/2, with as many connections as the gRPC clients use.
    Two,
}

impl Http {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Http::One => "HTTP/1.1",
            Http::Two => "HTTP/2",
        }
    }

    /// One client for each connection that a gRPC cluster gets.
    pub(crate) fn clients(self, certificate: &str) -> Result<Vec<Client>, BenchError> {
        (0..CONNECTIONS).map(|_| self.client(certificate)).collect()
    }

    /// One client. Over HTTP/2 it has one connection to each server.
    pub(crate) fn client(self, certificate: &str) -> Result<Client, BenchError> {
        let build_error = BenchError::cluster("build an HTTP client");
        let root = match Certificate::from_pem(certificate.as_bytes()) {
            Ok(root) => root,
            Err(error) => return Err(build_error(error)),
        };
        #[expect(clippy::disallowed_methods, reason = "this program's one builder")]
        let builder = Client::builder().tls_certs_only([root]).no_proxy().redirect(Policy::none());
        let builder = builder.tcp_nodelay(true).timeout(REQUEST_TIMEOUT).pool_idle_timeout(None);
        let builder = match self {
            Http::One => builder.http1_only(),
            Http::Two => builder
                .http2_prior_knowledge()
                .http2_initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .http2_initial_stream_window_size(STREAM_WINDOW_BYTES),
        };
        builder.build().map_err(build_error)
    }
}
