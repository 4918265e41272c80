//! The metric for the oldest secret value. It requires a scan of all secrets, so it is not computed during a scrape.

use node_core::engine::Engine;
use node_domain::State;
use node_domain::ids::Stamp;
use std::sync::Arc;
use std::time::Duration;

const SCAN_INTERVAL: Duration = Duration::from_secs(60);

/// Updates the gauge periodically until the node stops.
pub(crate) async fn run(engine: Arc<Engine>) {
    let mut scanned = None;
    loop {
        tokio::time::sleep(SCAN_INTERVAL).await;
        let view = engine.view();
        let digest = view.state.digest();
        if scanned.replace(digest) == Some(digest) {
            continue;
        }
        if let Ok(oldest) = raft::offload(move || oldest(&view.state)).await {
            let seconds = oldest.map_or(f64::NAN, |stamp| (stamp.as_ms() / 1000) as f64);
            metrics::gauge!("holdfast_oldest_secret_timestamp_seconds").set(seconds);
        }
    }
}

/// Returns when the oldest current value was written.
fn oldest(state: &State) -> Option<Stamp> {
    let secrets = state.environments().flat_map(|env| env.secrets.values());
    secrets.filter_map(|secret| Some(secret.live()?.value_created())).min()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_core::testing::fixture;

    #[test]
    fn a_secret_is_as_old_as_its_current_value() {
        let mut world = fixture();
        assert_eq!(oldest(&world.state), None);
        world.put("production", "db/password", "one");
        let first = oldest(&world.state).unwrap();
        world.put("staging", "api/key", "two");
        assert_eq!(oldest(&world.state), Some(first));
        world.put("production", "db/password", "three");
        assert!(oldest(&world.state).unwrap() > first);
    }
}
