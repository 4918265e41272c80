//! Clients of plain HTTP, by its version.

use std::time::Duration;

use reqwest::{Certificate, Client, redirect::Policy};

use crate::{error::Fault, testbed::CONNECTIONS};

/// How much a server may send before it is read: as the clients of Holdfast have it.
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 8 << 20;
pub(crate) const STREAM_WINDOW_BYTES: u32 = 2 << 20;
/// Longer than any call that is measured.
pub(crate) const ANSWER_MAX: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Http {
    /// HTTP/1.1: a kept connection for each call under way.
    One,
    /// HTTP/2: as many connections as to the gRPC servers.
    Two,
}

impl Http {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Http::One => "HTTP/1.1",
            Http::Two => "HTTP/2",
        }
    }

    /// As many as there are connections to one of the gRPC clusters.
    pub(crate) fn clients(self, certificate: &str) -> Result<Vec<Client>, Fault> {
        (0..CONNECTIONS).map(|_| self.client(certificate)).collect()
    }

    /// One client. Over HTTP/2 it has one connection to each server.
    pub(crate) fn client(self, certificate: &str) -> Result<Client, Fault> {
        let unusable = Fault::cluster("make a client for HTTP");
        let root = match Certificate::from_pem(certificate.as_bytes()) {
            Ok(root) => root,
            Err(error) => return Err(unusable(error)),
        };
        #[expect(clippy::disallowed_methods, reason = "this program's one builder")]
        let builder = Client::builder().tls_certs_only([root]).no_proxy().redirect(Policy::none());
        let builder = builder.tcp_nodelay(true).timeout(ANSWER_MAX).pool_idle_timeout(None);
        let builder = match self {
            Http::One => builder.http1_only(),
            Http::Two => builder
                .http2_prior_knowledge()
                .http2_initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                .http2_initial_stream_window_size(STREAM_WINDOW_BYTES),
        };
        builder.build().map_err(unusable)
    }
}
