//! Metrics of external stores. `cargo xtask bless` adds the table to `ops/docs/reference/metrics.md`.

use crate::feature::FeatureContext;
use node_domain::State;
use node_domain::areas::stores::{CopyState, Direction, Progress, Route};
use node_domain::ids::Stamp;
use node_services::prometheus::{Metric, counter, gauge};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

const UPDATE_PERIOD: Duration = Duration::from_secs(2);
/// Counting walks all routed secrets, so the pause is at least this many times as long as the last count took.
const PAUSE_FACTOR: u32 = 50;

pub(super) const METRICS: &[Metric] = &[
    gauge("holdfast_store_breaker_open", "environment, store", "1 while the circuit breaker of an external store is open"),
    gauge(
        "holdfast_store_lag_seconds",
        "environment, store",
        "Age of the oldest change that is not pushed yet, or how long a pull is overdue",
    ),
    gauge("holdfast_store_secrets", "environment, store, state", "Routed secrets: synced, pending, drift, failed or kept"),
    counter(
        "holdfast_store_calls_total",
        "environment, store, outcome",
        "Calls of this node to external stores: ok, or the kind of error",
    ),
];

#[derive(Default)]
struct Gauges {
    is_open: bool,
    lag_ms: u64,
    secrets: BTreeMap<CopyState, u64>,
}

/// Updates the gauges on every node, so that alert rules do not depend on which node is the leader.
pub(super) async fn update_gauges(context: FeatureContext) {
    let mut reported: Vec<(String, String)> = Vec::new();
    loop {
        let view = context.services.view();
        let now = context.clock.log_time(&view.state);
        let began = Instant::now();
        let current = if view.state.areas().stores.is_empty() {
            drop(view);
            BTreeMap::new()
        } else {
            raft::offload(move || measure(&view.state, now)).await.unwrap_or_default()
        };
        // A series cannot be removed, so that of a deleted store is set to 0.
        reported
            .iter()
            .filter(|labels| !current.contains_key(*labels))
            .for_each(|(environment, store)| report(environment, store, &Gauges::default()));
        current.iter().for_each(|((environment, store), gauges)| report(environment, store, gauges));
        reported = current.into_keys().collect();
        tokio::time::sleep(UPDATE_PERIOD.max(began.elapsed() * PAUSE_FACTOR)).await;
    }
}

/// Push: the age of the oldest change that the store lacks. Pull: the time since a store confirmed the values.
pub(super) fn lag_ms(route: &Route, progress: &Progress, now: Stamp) -> u64 {
    let since = match route.direction {
        Direction::Push => progress.oldest,
        Direction::Pull => Some(if route.status.confirmed == Stamp(0) { route.updated } else { route.status.confirmed }),
    };
    since.map_or(0, |since| now.as_ms().saturating_sub(since.as_ms()))
}

fn measure(state: &State, now: Stamp) -> BTreeMap<(String, String), Gauges> {
    let mut measured: BTreeMap<_, Gauges> = BTreeMap::new();
    for (environment, stores) in state.areas().stores.environments() {
        let Ok(secrets) = state.environment(environment).map(|env| &env.secrets) else { continue };
        for (route, store) in stores.routes.values().flat_map(|route| route.stores().map(move |store| (route, store))) {
            let gauges = measured.entry((environment.to_string(), store.to_string())).or_default();
            gauges.is_open = stores.stores.get(store).is_some_and(|store| store.outage.is_some());
            let progress = stores.progress(route, store, secrets);
            CopyState::ALL.iter().for_each(|state| *gauges.secrets.entry(*state).or_default() += progress.count(*state));
            if route.has_copies_in(store) && !route.status.is_paused {
                let expected_ms = if route.direction == Direction::Pull { route.every_ms } else { 0 };
                gauges.lag_ms = gauges.lag_ms.max(lag_ms(route, &progress, now).saturating_sub(expected_ms));
            }
        }
    }
    measured
}

fn report(environment: &str, store: &str, gauges: &Gauges) {
    let labels = [("environment", environment.to_owned()), ("store", store.to_owned())];
    ::metrics::gauge!("holdfast_store_breaker_open", &labels).set(f64::from(u8::from(gauges.is_open)));
    ::metrics::gauge!("holdfast_store_lag_seconds", &labels).set(gauges.lag_ms as f64 / 1000.0);
    for state in CopyState::ALL {
        let count = gauges.secrets.get(state).copied().unwrap_or(0);
        ::metrics::gauge!("holdfast_store_secrets", "environment" => environment.to_owned(), "store" => store.to_owned(), "state" => state.word())
            .set(count as f64);
    }
}
