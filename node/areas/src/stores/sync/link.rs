//! A link is the connection to one store. It bounds concurrency, backs off when throttled, and retries transient failures.

use crate::stores::client::kind_of;
use node_adapters::stores::{ErrorKind, Metadata, Reply, Secret, SecretStore, StoreError, StoreKind};
use node_domain::areas::stores::Store;
use node_domain::ids::{EnvironmentName, Stamp};
use parking_lot::Mutex;
use proto_time::Backoff;
use raft::Replica;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, Semaphore};
use tokio::time::Instant;

/// Calls to one store at a time.
pub(super) const CALLS_MAX: usize = 16;
/// Attempts of a call that fails while the store answers its probes.
const FAILURES_MAX: u32 = 3;
/// Attempts of a call that is throttled.
const THROTTLES_MAX: u32 = 8;
/// The backoff after throttling, if the store gives no retry delay.
const THROTTLE: Backoff = Backoff::from_millis(100, 60_000);
/// How often a waiting call checks whether the probe has finished.
const PROBE_WAIT: Duration = Duration::from_millis(20);
/// If a quorum has responded within this time, no other node can be the leader.
const LEADER_LEASE: Duration = Duration::from_secs(1);

pub(super) struct Link {
    pub(super) store: Arc<Store>,
    pub(super) kind: StoreKind,
    /// When the credential that `client` uses was written.
    pub(super) credential_written: Option<Stamp>,
    pub(super) client: Arc<dyn SecretStore>,
    /// Wakes the monitor when a call has failed.
    pub(super) alarm: Notify,
    environment: EnvironmentName,
    replica: Replica,
    calls: Semaphore,
    /// A call has failed, and no probe has succeeded since. Calls wait.
    is_suspect: AtomicBool,
    /// The breaker is open, or this link was replaced. Calls fail at once.
    is_down: AtomicBool,
    throttled_until: Mutex<Instant>,
    leads_until: Mutex<Instant>,
}

pub(super) fn error(kind: ErrorKind, message: impl Into<String>) -> StoreError {
    StoreError::new(kind, message)
}

/// Whether an error may be about the whole store rather than one secret.
pub(super) fn is_outage(error: &StoreError) -> bool {
    use ErrorKind as K;
    matches!(error.kind, K::Unavailable | K::UnknownOutcome | K::Unauthenticated | K::Misconfigured | K::Blocked)
}

impl Link {
    pub(super) fn new(
        environment: EnvironmentName,
        store: Arc<Store>,
        client: Arc<dyn SecretStore>,
        credential_written: Option<Stamp>,
        replica: Replica,
    ) -> Link {
        Link {
            kind: kind_of(&store),
            credential_written,
            client,
            alarm: Notify::new(),
            environment,
            replica,
            calls: Semaphore::new(CALLS_MAX),
            is_suspect: AtomicBool::new(false),
            is_down: AtomicBool::new(store.outage.is_some()),
            throttled_until: Mutex::new(Instant::now()),
            leads_until: Mutex::new(Instant::now()),
            store,
        }
    }

    pub(super) fn is_down(&self) -> bool {
        self.is_down.load(Ordering::Relaxed)
    }

    pub(super) fn is_suspect(&self) -> bool {
        self.is_suspect.load(Ordering::Relaxed)
    }

    /// Stores the monitor's verdict, and clears `is_suspect` either way.
    pub(super) fn set_down(&self, is_down: bool) {
        self.is_down.store(is_down, Ordering::Relaxed);
        self.is_suspect.store(false, Ordering::Relaxed);
    }

    pub(super) async fn describe(&self, name: &str) -> Result<Metadata, StoreError> {
        self.call(|| self.client.describe(name)).await
    }

    pub(super) async fn read(&self, name: &str, version: Option<&str>) -> Result<Option<Secret>, StoreError> {
        self.call(|| self.client.read(name, version)).await
    }

    /// A call that changes nothing.
    pub(super) async fn call<'a, T>(&self, request: impl Fn() -> Reply<'a, T>) -> Result<T, StoreError> {
        self.retry(false, request).await
    }

    /// Makes a mutating call. It is sent only while this node holds the leader lease.
    pub(super) async fn change<'a, T>(&self, request: impl Fn() -> Reply<'a, T>) -> Result<T, StoreError> {
        self.retry(true, request).await
    }

    async fn retry<'a, T>(&self, is_change: bool, request: impl Fn() -> Reply<'a, T>) -> Result<T, StoreError> {
        let _permit = self.calls.acquire().await;
        let mut failures = 0;
        let mut throttles = 0;
        loop {
            self.wait_ready(is_change).await?;
            let error = match request().await {
                Ok(response) => {
                    self.count("ok");
                    return Ok(response);
                }
                Err(error) => error,
            };
            self.count(error.kind.as_str());
            if error.kind == ErrorKind::Throttled {
                let pause = error.retry_after.unwrap_or(THROTTLE.delay(throttles)).min(THROTTLE.max());
                let mut until = self.throttled_until.lock();
                *until = (*until).max(Instant::now() + pause);
                throttles += 1;
            } else if is_outage(&error) {
                self.is_suspect.store(true, Ordering::Relaxed);
                self.alarm.notify_one();
                failures += 1;
            } else {
                return Err(error);
            }
            if failures == FAILURES_MAX || throttles == THROTTLES_MAX {
                // Wait for the probe, so that the caller can distinguish an outage from one bad secret.
                self.wait_ready(false).await?;
                return Err(error);
            }
        }
    }

    async fn wait_ready(&self, is_change: bool) -> Result<(), StoreError> {
        let until = *self.throttled_until.lock();
        if until > Instant::now() {
            tokio::time::sleep_until(until).await;
        }
        while !self.is_down() && (self.is_suspect() || (is_change && !self.has_lease().await)) {
            tokio::time::sleep(PROBE_WAIT).await;
        }
        if self.is_down() { Err(error(ErrorKind::Unavailable, "the store is down")) } else { Ok(()) }
    }

    async fn has_lease(&self) -> bool {
        let now = Instant::now();
        let until = *self.leads_until.lock();
        if now < until {
            return self.replica.is_leader();
        }
        let Some(left) = self.replica.since_last_contact().await.and_then(|silence| LEADER_LEASE.checked_sub(silence)) else {
            return false;
        };
        *self.leads_until.lock() = now + left;
        self.replica.is_leader()
    }

    pub(super) fn count(&self, outcome: &'static str) {
        let environment = self.environment.to_string();
        let store = self.store.name.to_string();
        ::metrics::counter!("holdfast_store_calls_total", "environment" => environment, "store" => store, "outcome" => outcome)
            .increment(1);
    }
}
