//! The circuit breaker of one store.
//!
//! Only probes open it. A call that fails asks for a probe, so one secret that always fails cannot stop the others.

use super::link::{Link, error, is_outage};
use super::{Leader, StoreKey};
use crate::stores::{client, names};
use node_adapters::stores::{ErrorKind, StoreError};
use node_core::engine::View;
use node_domain::areas::stores::{EnvironmentStores, Route, Store, StoresSystemCommand};
use node_domain::ids::SecretId;
use proto_time::Backoff;
use std::sync::Arc;
use std::time::Duration;
use storage_crypto::entropy::random;
use tokio::time::Instant;

const TICK: Duration = Duration::from_millis(100);
/// A store that has or is a backup is probed this often, so that a failover does not wait for the next scan.
const HEARTBEAT: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
/// This many consecutive failed probes open the breaker. Two are enough if they took `FAILING_MAX`, as timeouts do.
const FAILURES_MAX: u32 = 5;
const FAILING_MAX: Duration = Duration::from_secs(8);
const RETRY: Backoff = Backoff::from_millis(200, 30_000);
/// A probe asks for the metadata of this name, which need not exist.
const PROBE_NAME: &str = "holdfast-probe";
/// Secrets of each route that are tried before a store is taken to deny everything.
const SAMPLES_MAX: usize = 3;

/// The version of a store's settings, and that of its credential.
type Settings = (u64, Option<(SecretId, u64)>);

struct Monitor {
    leader: Arc<Leader>,
    key: StoreKey,
    /// What `link` was made from.
    settings: Option<Settings>,
    link: Option<Arc<Link>>,
    /// The newest scan request. A newer one triggers a probe of a failing store.
    scan_wanted: u64,
    /// Failed probes in a row, and when the first began.
    failures: Option<(u32, Instant)>,
    next_probe: Instant,
}

pub(super) async fn run(leader: Arc<Leader>, key: StoreKey) {
    let mut monitor =
        Monitor { leader, key, settings: None, link: None, scan_wanted: 0, failures: None, next_probe: Instant::now() };
    loop {
        monitor.step().await;
        match &monitor.link {
            Some(link) => drop(tokio::time::timeout(TICK, link.alarm.notified()).await),
            None => tokio::time::sleep(TICK).await,
        }
    }
}

impl Monitor {
    async fn step(&mut self) {
        let view = self.leader.view();
        let stores = view.state.areas().stores.of(&self.key.0);
        let Some(store) = stores.stores.get(&self.key.1).filter(|store| !store.is_paused) else { return self.reset(None) };
        let credential = store.credential.as_ref().and_then(|path| view.state.environment(&self.key.0).ok()?.secrets.get(path));
        let settings = (store.version, credential.and_then(|secret| Some((secret.id, secret.live()?.number))));
        if self.settings != Some(settings) {
            self.reset(Some(settings));
        }
        let active = || stores.routes_of(&store.name).filter(|route| !route.status.is_paused);
        let scan_wanted = active().map(|route| route.status.scan_wanted).max();
        let has_backup = active().any(|route| route.backup.is_some());
        let Some(scan_wanted) = scan_wanted.or(self.link.as_ref().filter(|link| link.is_suspect()).map(|_| 0)) else { return };
        let is_failing =
            store.outage.is_some() || self.failures.is_some() || self.link.as_ref().is_none_or(|link| link.is_down());
        let is_alarmed = !is_failing && self.link.as_ref().is_some_and(|link| link.is_suspect());
        let is_requested = std::mem::replace(&mut self.scan_wanted, scan_wanted) < scan_wanted && is_failing;
        if is_alarmed || is_requested || ((is_failing || has_backup) && Instant::now() >= self.next_probe) {
            let began = Instant::now();
            match self.probe(&view, stores, store).await {
                Ok(()) => self.on_success(store).await,
                Err(error) => self.on_failure(store, &error, began).await,
            }
        }
    }

    fn reset(&mut self, settings: Option<Settings>) {
        self.leader.disconnect(&self.key);
        self.settings = settings;
        self.link = None;
        self.failures = None;
        self.next_probe = Instant::now();
    }

    async fn connect(&mut self, view: &View, store: &Arc<Store>) -> Result<Arc<Link>, StoreError> {
        let context = &self.leader.context;
        let environment = self.key.0.clone();
        let client =
            client::connect(context, view, &environment, store).await.map_err(|why| error(ErrorKind::Misconfigured, why))?;
        let login =
            StoresSystemCommand::LogIn { environment: environment.clone(), store: store.name.clone(), version: store.version };
        if store.credential.is_some() && self.leader.record(login).await.is_none() {
            return Err(error(ErrorKind::Unavailable, "the use of its credential could not be recorded"));
        }
        let written = client::credential_written(&view.state, &environment, store);
        let link = Arc::new(Link::new(environment, store.clone(), client, written, context.replica.clone()));
        self.leader.links.lock().insert(self.key.clone(), link.clone());
        self.link = Some(link.clone());
        Ok(link)
    }

    /// Probes the store. Throttling, or a denial of only some names, is not treated as an outage.
    async fn probe(&mut self, view: &View, stores: &EnvironmentStores, store: &Arc<Store>) -> Result<(), StoreError> {
        let link = match self.link.clone() {
            Some(link) => link,
            None => self.connect(view, store).await?,
        };
        // A least-privilege policy covers the names of the routes only.
        let prefix = stores.routes_of(&store.name).next().map(|route| names::remote_prefix(route, link.kind)).unwrap_or_default();
        let name = Some(prefix + PROBE_NAME).filter(|name| link.kind.check_name(name).is_ok());
        let result = tokio::time::timeout(PROBE_TIMEOUT, send_probe(&link, stores, name.as_deref().unwrap_or(PROBE_NAME))).await;
        let result = result.unwrap_or_else(|_| Err(error(ErrorKind::Unavailable, "it did not answer in time")));
        link.count(result.as_ref().map_or_else(|error| error.kind.as_str(), |()| "ok"));
        result.err().filter(is_outage).map_or(Ok(()), Err)
    }

    async fn on_success(&mut self, store: &Store) {
        self.failures = None;
        self.next_probe = Instant::now() + HEARTBEAT;
        if store.outage.is_none() || self.set_breaker(store, None).await {
            self.link.iter().for_each(|link| link.set_down(false));
        }
    }

    async fn on_failure(&mut self, store: &Store, error: &StoreError, began: Instant) {
        let (count, since) = self.failures.map_or((1, began), |(count, since)| (count.saturating_add(1), since));
        self.failures = Some((count, since));
        // Up to a quarter shorter, so that many stores behind one outage are not probed at the same moment.
        let [jitter]: [u8; 1] = random(self.leader.context.services.barrier.entropy());
        let pause = RETRY.delay(count - 1);
        self.next_probe = Instant::now() + pause - pause * u32::from(jitter) / 1024;
        let is_permanent = matches!(error.kind, ErrorKind::Unauthenticated | ErrorKind::Misconfigured);
        if is_permanent || count >= FAILURES_MAX || (count >= 2 && since.elapsed() >= FAILING_MAX) {
            self.link.iter().for_each(|link| link.set_down(true));
            if store.outage.is_none() {
                tracing::warn!(environment = %self.key.0, store = %store.name, %error, "an external store is down");
                self.set_breaker(store, Some(error.to_string())).await;
            }
        }
    }

    async fn set_breaker(&self, store: &Store, error: Option<String>) -> bool {
        let (environment, name) = self.key.clone();
        self.leader
            .record(StoresSystemCommand::SetBreaker { environment, store: name, version: store.version, error })
            .await
            .is_some()
    }
}

/// Sends the probe request. If it is denied and a route has a backup, also tests whether the store denies everything.
///
/// AWS and Vault report a network block as a missing permission, and a lost role looks the same in every store. So the store is
/// treated as down if it denies the sample secrets and the listing of every route. A route's listing is not tried if it has
/// samples and all its synced secrets have failed, or the store is already down.
async fn send_probe(link: &Link, stores: &EnvironmentStores, name: &str) -> Result<(), StoreError> {
    let is_denied = |error: &StoreError| error.kind == ErrorKind::Denied;
    let routes: Vec<_> = stores.routes_of(&link.store.name).filter(|route| !route.status.is_paused).collect();
    let denial = match link.client.describe(name).await {
        Err(error) if is_denied(&error) && routes.iter().any(|route| route.backup.is_some()) => error,
        result => return result.map(drop),
    };
    for route in routes {
        let (samples, have_all_failed) = samples(link, stores, route);
        for sample in &samples {
            match link.client.describe(sample).await {
                Err(error) if is_denied(&error) => {}
                result => return result.map(drop),
            }
        }
        if !samples.is_empty() && (have_all_failed || link.is_down()) {
            continue;
        }
        match link.client.list(&names::remote_prefix(route, link.kind), None).await {
            Err(error) if is_denied(&error) => {}
            result => return result.map(drop),
        }
    }
    Err(error(ErrorKind::Blocked, format!("it denies every route: {denial}")))
}

/// The names of some secrets that the route has synced, those without a failure first, and whether all have failed.
fn samples(link: &Link, stores: &EnvironmentStores, route: &Route) -> (Vec<String>, bool) {
    let has_rows = route.has_copies_in(&link.store.name);
    let (store, kind) = if has_rows {
        (&link.store.name, link.kind)
    } else {
        (&route.store, client::primary_kind(stores, route).unwrap_or(link.kind))
    };
    let rows = |has_failed: bool| {
        let in_folder =
            stores.copies_from(store, &route.prefix).take_while(move |copy| copy.path.as_str().starts_with(&route.prefix));
        in_folder.filter(move |copy| copy.route == route.name && copy.version > 0 && copy.error.is_empty() != has_failed)
    };
    let names =
        rows(false).chain(rows(true)).take(SAMPLES_MAX).map(|copy| names::counterpart(route, &copy.name, kind, link.kind));
    (names.collect(), rows(false).next().is_none())
}
