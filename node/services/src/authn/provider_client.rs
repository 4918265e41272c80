//! HTTP requests to Kubernetes, STS and identity providers, over connections that are reused.

use super::cooldowns::Cooldowns;
use super::queue::{LoginQueues, OVERLOAD_PAUSE};
use crate::outgoing::{ClientPools, Outgoing, PooledClient, error_chain};
use futures::future::select;
use reqwest::header::RETRY_AFTER;
use reqwest::{Client, RequestBuilder, Response, StatusCode};
use std::time::Duration;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// The timeout for connecting, and for optional requests, without which a login can still succeed.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait on a reused connection, which may be dead, before also trying a new one. Most of [`TIMEOUT`] remains for
/// that.
const HEDGE_AFTER: Duration = Duration::from_secs(2);
/// Logins that one Kubernetes API or STS endpoint verifies at the same time.
const REQUESTS_MAX: usize = 64;
/// The longest `Retry-After` that is obeyed. Kubernetes asks for 32 seconds at most.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(32);
/// The largest response, in bytes.
const BYTES_MAX: usize = 256 << 10;

pub(super) struct Providers {
    pools: ClientPools,
    /// Per-server queues for the logins that need a request each (Kubernetes and AWS IAM).
    pub(super) queues: LoginQueues,
    /// The pauses that Kubernetes API servers have asked for.
    pub(super) review_pauses: Cooldowns,
    /// The userinfo endpoints whose last request timed out.
    pub(super) hung_userinfo: Cooldowns,
}

/// A complete response.
pub(super) struct HttpReply {
    pub(super) status: StatusCode,
    pub(super) body: Zeroizing<Vec<u8>>,
    retry_after: Option<Duration>,
}

/// Why there is no usable response.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    /// With the status 429 or 503, and the pause that `Retry-After` asks for, if it gives seconds.
    #[error("the server answered {status}")]
    Overloaded { status: StatusCode, retry_after: Option<Duration> },
    #[error("the request timed out")]
    TimedOut,
    #[error("{0}")]
    Failed(String),
}

impl HttpReply {
    /// The body, unless the status is an error.
    pub(super) fn success(&self) -> Result<&[u8], RequestError> {
        if self.status.is_success() {
            Ok(self.body.as_slice())
        } else {
            Err(RequestError::Failed(format!("the server answered {}", self.status)))
        }
    }
}

impl Providers {
    pub(super) fn new(outgoing: Outgoing) -> Providers {
        let pools = ClientPools::new(outgoing, |builder| builder.connect_timeout(TIMEOUT).pool_max_idle_per_host(REQUESTS_MAX));
        Providers {
            pools,
            queues: LoginQueues::new(REQUESTS_MAX),
            review_pauses: Cooldowns::default(),
            hung_userinfo: Cooldowns::default(),
        }
    }

    /// Sends the request that `build` creates for `url`. It is repeated once if its connection may have been stale.
    ///
    /// If `ca_pem` has certificates, no other CA is trusted: neither the system's nor those of the setting `outgoing.ca`.
    pub(super) fn send(
        &self,
        url: &str,
        ca_pem: &str,
        deadline: Instant,
        build: impl Fn(&Client) -> RequestBuilder + Send + Sync,
    ) -> impl Future<Output = Result<HttpReply, RequestError>> + Send {
        async move {
            let began = Instant::now();
            let mut is_first = true;
            let reply = loop {
                let PooledClient { pool, client, is_reused } =
                    self.pools.client(url, ca_pem).await.map_err(RequestError::Failed)?;
                let failure = match tokio::time::timeout_at(deadline, Box::pin(exchange(build(&client)))).await {
                    Ok(Ok(reply)) => {
                        pool.mark_answered();
                        break reply;
                    }
                    Ok(Err(cause)) => RequestError::Failed(cause),
                    // A short deadline says nothing about the connections.
                    Err(_) if began.elapsed() < TIMEOUT => return Err(RequestError::TimedOut),
                    Err(_) => RequestError::TimedOut,
                };
                self.pools.discard(&pool);
                if !is_first || !is_reused || began.elapsed() >= TIMEOUT {
                    return Err(failure);
                }
                is_first = false;
            };
            if matches!(reply.status.as_u16(), 429 | 503) {
                tokio::time::sleep_until(deadline.min(Instant::now() + OVERLOAD_PAUSE)).await;
                return Err(RequestError::Overloaded { status: reply.status, retry_after: reply.retry_after });
            }
            Ok(reply)
        }
    }

    /// As [`send`](Self::send), for a request that the server may receive twice.
    ///
    /// A failover or a firewall can drop a connection silently, which must not count as an unreachable server. So a late request is
    /// also sent on a new connection (hedging). The first one continues, because the server may only be slow.
    pub(super) fn send_idempotent(
        &self,
        url: &str,
        ca_pem: &str,
        deadline: Instant,
        build: impl Fn(&Client) -> RequestBuilder + Send + Sync,
    ) -> impl Future<Output = Result<HttpReply, RequestError>> + Send {
        let began = Instant::now();
        async move {
            let may_reuse = self.pools.has_connections(url);
            let mut first = Box::pin(self.send(url, ca_pem, deadline, &build));
            if !may_reuse {
                return first.await;
            }
            if let Ok(result) = tokio::time::timeout(HEDGE_AFTER, &mut first).await {
                return result;
            }
            self.pools.discard_older(url, began);
            let second = Box::pin(self.send(url, ca_pem, deadline, &build));
            let (result, other) = select(first, second).await.factor_first();
            if matches!(result, Err(RequestError::Failed(_))) { other.await } else { result }
        }
    }
}

/// Sends a request and reads the response. An error's body is read too, so that the connection can be reused.
async fn exchange(request: RequestBuilder) -> Result<HttpReply, String> {
    let response = request.send().await.map_err(describe)?;
    let status = response.status();
    let seconds = response.headers().get(RETRY_AFTER).and_then(|value| value.to_str().ok()?.parse().ok());
    let retry_after = seconds.map(|seconds| Duration::from_secs(seconds).min(RETRY_AFTER_MAX));
    let received = read_body(response).await;
    // Keep an error status even if its body cannot be read.
    let bytes = if status.is_success() { received? } else { received.unwrap_or_default() };
    Ok(HttpReply { status, body: Zeroizing::new(bytes), retry_after })
}

/// The body of any response, unless it is too long.
pub(crate) async fn read_body(mut response: Response) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    while let Some(chunk) = response.chunk().await.map_err(describe)? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > BYTES_MAX {
            return Err(format!("the response is larger than {BYTES_MAX} bytes"));
        }
    }
    Ok(bytes)
}

fn describe(error: reqwest::Error) -> String {
    error_chain(&error.without_url())
}
