//! HTTP requests to Kubernetes, STS and identity providers, over connections that are reused.
//!
//! A connection pool belongs to one origin and one set of CAs, so a changed address or CA applies to the next request.

use super::queue::{LoginQueues, OVERLOAD_PAUSE};
use crate::outgoing::{Outgoing, error_chain};
use futures::future::select;
use parking_lot::Mutex;
use reqwest::{Certificate, Client, RequestBuilder, Response, StatusCode};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;
use zeroize::Zeroizing;

/// The timeout for connecting, and for optional requests, without which a login can still succeed.
pub(super) const TIMEOUT: Duration = Duration::from_secs(5);
/// How long to wait on a reused connection, which may be dead, before also trying a new one. Most of [`TIMEOUT`] remains for
/// that.
const HEDGE_AFTER: Duration = Duration::from_secs(2);
/// Logins that one Kubernetes API or STS endpoint verifies at the same time.
const REQUESTS_MAX: usize = 64;
/// How long a pool is used. Changes to DNS and to the system's CAs apply after this time, or after a failed request.
const POOL_AGE_MAX: Duration = Duration::from_secs(60);
/// Shorter than the idle timeouts of load balancers.
const IDLE_MAX: Duration = Duration::from_secs(30);
const POOLS_MAX: usize = 128;
/// The largest response, in bytes.
const BYTES_MAX: usize = 256 << 10;

pub(super) struct Providers {
    outgoing: Outgoing,
    pools: Mutex<HashMap<PoolKey, Arc<Pool>>>,
    /// Per-server queues for the logins that need a request each (Kubernetes and AWS IAM).
    pub(super) queues: LoginQueues,
}

/// The origin, and hashes of the mount's CAs and of the file of `outgoing.ca`.
type PoolKey = (String, blake3::Hash, Option<blake3::Hash>);

struct Pool {
    created: Instant,
    client: OnceCell<Client>,
    /// Whether a response has been received. Before that, the pool has no connection to reuse.
    has_answered: AtomicBool,
}

/// A complete response.
pub(super) struct HttpReply {
    pub(super) status: StatusCode,
    pub(super) body: Zeroizing<Vec<u8>>,
}

/// Why there is no usable response.
#[derive(Debug, thiserror::Error)]
pub(super) enum RequestError {
    /// With the status 429 or 503.
    #[error("the server answered {0}")]
    Overloaded(StatusCode),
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
        Providers { outgoing, pools: Mutex::default(), queues: LoginQueues::new(REQUESTS_MAX) }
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
                let (pool, client, is_reused) = self.client(url, ca_pem).await.map_err(RequestError::Failed)?;
                let failure = match tokio::time::timeout_at(deadline, Box::pin(exchange(build(&client)))).await {
                    Ok(Ok(reply)) => {
                        pool.has_answered.store(true, Ordering::Relaxed);
                        break reply;
                    }
                    Ok(Err(cause)) => RequestError::Failed(cause),
                    // A short deadline says nothing about the connections.
                    Err(_) if began.elapsed() < TIMEOUT => return Err(RequestError::TimedOut),
                    Err(_) => RequestError::TimedOut,
                };
                self.pools.lock().retain(|_, other| !Arc::ptr_eq(other, &pool));
                if !is_first || !is_reused || began.elapsed() >= TIMEOUT {
                    return Err(failure);
                }
                is_first = false;
            };
            if matches!(reply.status.as_u16(), 429 | 503) {
                tokio::time::sleep_until(deadline.min(Instant::now() + OVERLOAD_PAUSE)).await;
                return Err(RequestError::Overloaded(reply.status));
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
            let origin = origin_of(url).map_err(RequestError::Failed)?;
            let may_reuse = self.has_connections(&origin);
            let mut first = Box::pin(self.send(url, ca_pem, deadline, &build));
            if !may_reuse {
                return first.await;
            }
            if let Ok(result) = tokio::time::timeout(HEDGE_AFTER, &mut first).await {
                return result;
            }
            self.pools.lock().retain(|key, pool| key.0 != origin || pool.created > began);
            let second = Box::pin(self.send(url, ca_pem, deadline, &build));
            let (result, other) = select(first, second).await.factor_first();
            if matches!(result, Err(RequestError::Failed(_))) { other.await } else { result }
        }
    }

    fn has_connections(&self, origin: &str) -> bool {
        self.pools.lock().iter().any(|(key, pool)| key.0 == origin && pool.has_answered.load(Ordering::Relaxed))
    }

    /// The pool for a server, its client, and whether that was used before.
    async fn client(&self, url: &str, ca_pem: &str) -> Result<(Arc<Pool>, Client, bool), String> {
        let origin = origin_of(url)?;
        let authorities = Certificate::from_pem_bundle(ca_pem.as_bytes()).unwrap_or_default();
        let outgoing = if authorities.is_empty() { self.outgoing.clone() } else { self.outgoing.without_ca() };
        let node_cas = outgoing.ca_digest().await?;
        let pool = self.pool((origin, blake3::hash(ca_pem.as_bytes()), node_cas));
        let is_reused = pool.client.initialized();
        let client = pool.client.get_or_try_init(move || new_client(outgoing, authorities)).await?.clone();
        Ok((pool, client, is_reused))
    }

    fn pool(&self, key: PoolKey) -> Arc<Pool> {
        let mut pools = self.pools.lock();
        pools.retain(|_, pool| pool.created.elapsed() < POOL_AGE_MAX);
        if let Some(pool) = pools.get(&key) {
            return pool.clone();
        }
        let pool = Arc::new(Pool { created: Instant::now(), client: OnceCell::new(), has_answered: AtomicBool::new(false) });
        // Beyond the limit, the pool is not cached and serves only this request.
        if pools.len() < POOLS_MAX {
            pools.insert(key, pool.clone());
        }
        pool
    }
}

fn origin_of(url: &str) -> Result<String, String> {
    Ok(reqwest::Url::parse(url).map_err(|error| error.to_string())?.origin().ascii_serialization())
}

async fn new_client(outgoing: Outgoing, authorities: Vec<Certificate>) -> Result<Client, String> {
    let adapt = move |builder: reqwest::ClientBuilder| {
        let builder = builder.connect_timeout(TIMEOUT).pool_idle_timeout(IDLE_MAX).pool_max_idle_per_host(REQUESTS_MAX);
        if authorities.is_empty() { builder } else { builder.tls_certs_only(authorities) }
    };
    raft::offload(move || outgoing.client(adapt)).await.map_err(|error| error.to_string())?
}

/// Sends a request and reads the response. An error's body is read too, so that the connection can be reused.
async fn exchange(request: RequestBuilder) -> Result<HttpReply, String> {
    let response = request.send().await.map_err(describe)?;
    let status = response.status();
    let received = read_body(response).await;
    // Keep an error status even if its body cannot be read.
    let bytes = if status.is_success() { received? } else { received.unwrap_or_default() };
    Ok(HttpReply { status, body: Zeroizing::new(bytes) })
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

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::config::OutgoingConfig;

    #[tokio::test]
    async fn a_client_is_reused_until_the_nodes_ca_file_changes() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let config = OutgoingConfig { ca: Some(file.path().to_owned()), proxy: None, no_proxy: None };
        let providers = Providers::new(Outgoing::new(&config));
        for _ in 0..2 {
            std::fs::write(file.path(), rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap().cert.pem()).unwrap();
            for is_reused in [false, true] {
                assert_eq!(providers.client("https://127.0.0.1/keys", "").await.unwrap().2, is_reused);
            }
        }
    }
}
