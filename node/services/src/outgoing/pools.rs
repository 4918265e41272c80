//! HTTP clients whose connections are reused.
//!
//! A connection pool belongs to one origin and one set of CAs, so a changed address or CA applies to the next request.

use super::Outgoing;
use parking_lot::{Mutex, MutexGuard};
use reqwest::{Certificate, Client, ClientBuilder};
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// How long a pool is used. Changes to DNS and to the system's CAs apply after this time, or after a failed request.
const POOL_AGE_MAX: Duration = Duration::from_secs(60);
/// Shorter than the idle timeouts of load balancers.
const IDLE_MAX: Duration = Duration::from_secs(30);
const POOLS_MAX: usize = 128;

/// The connection pools of one kind of request.
pub struct ClientPools {
    outgoing: Outgoing,
    configure: fn(ClientBuilder) -> ClientBuilder,
    pools: Mutex<HashMap<PoolKey, Arc<Pool>>>,
}

/// The client of one pool.
pub struct PooledClient {
    pub client: Client,
    pub(crate) pool: Arc<Pool>,
    /// Whether it was used before.
    pub(crate) is_reused: bool,
}

/// The origin, and hashes of the mount's CAs and of the file of `outgoing.ca`.
type PoolKey = (String, blake3::Hash, Option<blake3::Hash>);

pub(crate) struct Pool {
    created: Instant,
    client: OnceCell<Client>,
    /// Whether a response has been received. Before that, the pool has no connection to reuse.
    has_answered: AtomicBool,
}

impl ClientPools {
    /// `configure` adapts each new client.
    pub fn new(outgoing: Outgoing, configure: fn(ClientBuilder) -> ClientBuilder) -> ClientPools {
        ClientPools { outgoing, configure, pools: Mutex::default() }
    }

    /// The client for the origin of `url`. If `ca_pem` has certificates, it trusts no other CA: neither the system's nor those of
    /// the setting `outgoing.ca`.
    ///
    /// # Errors
    /// If the URL is invalid, or [`Outgoing::client`] fails.
    pub async fn client(&self, url: &str, ca_pem: &str) -> Result<PooledClient, String> {
        let mut key = (origin_of(url)?, blake3::hash(ca_pem.as_bytes()), None);
        // A pool that does not depend on the file of `outgoing.ca` is found without parsing `ca_pem`.
        if let Some(pooled) = self.existing_client(&key) {
            return Ok(pooled);
        }
        let authorities = Certificate::from_pem_bundle(ca_pem.as_bytes()).unwrap_or_default();
        let outgoing = if authorities.is_empty() { self.outgoing.clone() } else { self.outgoing.without_ca() };
        key.2 = outgoing.ca_digest().await?;
        let pool = self.pool(key);
        let is_reused = pool.client.initialized();
        let configure = self.configure;
        let client = pool.client.get_or_try_init(move || new_client(outgoing, configure, authorities)).await?.clone();
        Ok(PooledClient { client, pool, is_reused })
    }

    /// Whether a request to the origin of `url` may reuse a connection.
    pub(crate) fn has_connections(&self, url: &str) -> bool {
        let Ok(origin) = origin_of(url) else { return false };
        self.pools.lock().iter().any(|(key, pool)| key.0 == origin && pool.has_answered.load(Ordering::Relaxed))
    }

    /// Makes later requests use a new pool instead of this one.
    pub(crate) fn discard(&self, pool: &Arc<Pool>) {
        self.pools.lock().retain(|_, other| !Arc::ptr_eq(other, pool));
    }

    /// Discards the pools for the origin of `url` that existed at `time`.
    pub(crate) fn discard_older(&self, url: &str, time: Instant) {
        let Ok(origin) = origin_of(url) else { return };
        self.pools.lock().retain(|key, pool| key.0 != origin || pool.created > time);
    }

    fn existing_client(&self, key: &PoolKey) -> Option<PooledClient> {
        let pool = self.current_pools().get(key)?.clone();
        let client = pool.client.get()?.clone();
        Some(PooledClient { client, pool, is_reused: true })
    }

    /// The pools, without those that are too old.
    fn current_pools(&self) -> MutexGuard<'_, HashMap<PoolKey, Arc<Pool>>> {
        let mut pools = self.pools.lock();
        pools.retain(|_, pool| pool.created.elapsed() < POOL_AGE_MAX);
        pools
    }

    fn pool(&self, key: PoolKey) -> Arc<Pool> {
        let mut pools = self.current_pools();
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

impl Pool {
    pub(crate) fn mark_answered(&self) {
        self.has_answered.store(true, Ordering::Relaxed);
    }
}

fn origin_of(url: &str) -> Result<String, String> {
    Ok(reqwest::Url::parse(url).map_err(|error| error.to_string())?.origin().ascii_serialization())
}

async fn new_client(
    outgoing: Outgoing,
    configure: fn(ClientBuilder) -> ClientBuilder,
    authorities: Vec<Certificate>,
) -> Result<Client, String> {
    let adapt = move |builder: ClientBuilder| {
        let builder = configure(builder.pool_idle_timeout(IDLE_MAX));
        if authorities.is_empty() { builder } else { builder.tls_certs_only(authorities) }
    };
    raft::offload(move || outgoing.client(adapt)).await.map_err(|error| error.to_string())?
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::config::OutgoingConfig;

    #[tokio::test]
    async fn a_client_is_reused_until_the_nodes_ca_file_changes() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let config = OutgoingConfig { ca: Some(file.path().to_owned()), proxy: None, no_proxy: None };
        let pools = ClientPools::new(Outgoing::new(&config), |builder| builder);
        for _ in 0..2 {
            std::fs::write(file.path(), rcgen::generate_simple_self_signed(["ca".to_owned()]).unwrap().cert.pem()).unwrap();
            for is_reused in [false, true] {
                assert_eq!(pools.client("https://127.0.0.1/keys", "").await.unwrap().is_reused, is_reused);
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_with_its_own_ca_is_reused_until_that_changes_or_the_pool_is_too_old() {
        let config = OutgoingConfig { ca: Some("/missing/ca.pem".into()), proxy: None, no_proxy: None };
        let pools = ClientPools::new(Outgoing::new(&config), |builder| builder);
        let is_reused = async |ca_pem: &str| pools.client("https://127.0.0.1/keys", ca_pem).await.map(|pooled| pooled.is_reused);
        let [first, second] =
            ["one", "two"].map(|name| rcgen::generate_simple_self_signed([name.to_owned()]).unwrap().cert.pem());
        assert_eq!(is_reused(&first).await, Ok(false));
        assert_eq!(is_reused(&first).await, Ok(true));
        assert_eq!(is_reused(&second).await, Ok(false));
        assert!(is_reused("no certificate").await.is_err(), "it needs the node's CA file");
        tokio::time::advance(POOL_AGE_MAX).await;
        assert_eq!(is_reused(&first).await, Ok(false));
    }
}
