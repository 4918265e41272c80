//! Caches which rotation targets the leader can reach.

use node_domain::ids::{ConnectionName, EnvironmentName};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long a probe result is cached.
const CACHE_TTL: Duration = Duration::from_secs(60);

type TargetKey = (EnvironmentName, ConnectionName);

/// The time and result of each target's last probe. The result is `None` while the probe runs.
#[derive(Default)]
pub(super) struct Reachability(Mutex<HashMap<TargetKey, (Instant, Option<bool>)>>);

impl Reachability {
    /// Returns whether a target is reachable, running `probe` at most once a minute. `None` means that another caller's probe is
    /// in progress.
    pub(super) async fn check(&self, target: TargetKey, probe: impl Future<Output = bool>) -> Option<bool> {
        if let Some(cached) = self.lookup_or_claim(&target) {
            return cached;
        }
        let is_reachable = Some(probe.await);
        self.0.lock().insert(target, (Instant::now(), is_reachable));
        is_reachable
    }

    /// Returns the cached entry. On a miss, marks a probe as in progress, which the caller must then run.
    fn lookup_or_claim(&self, target: &TargetKey) -> Option<Option<bool>> {
        let mut cached = self.0.lock();
        let now = Instant::now();
        cached.retain(|_, (probed_at, _)| now < *probed_at + CACHE_TTL);
        let found = cached.get(target).map(|(_, is_reachable)| *is_reachable);
        if found.is_none() {
            cached.insert(target.clone(), (now, None));
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[tokio::test(start_paused = true)]
    async fn a_system_is_asked_once_a_minute_for_all_who_want_to_know() {
        let system = || (EnvironmentName::parse("production").unwrap(), ConnectionName::parse("orders-db").unwrap());
        let answering = Reachability::default();
        let asked = Cell::new(0);
        let ask = || async {
            asked.set(asked.get() + 1);
            tokio::task::yield_now().await;
            true
        };
        let results = (answering.check(system(), ask()).await, answering.check(system(), ask()).await);
        assert_eq!((results, asked.get()), ((Some(true), Some(true)), 1));
        tokio::time::advance(CACHE_TTL).await;
        let results = tokio::join!(answering.check(system(), ask()), answering.check(system(), ask()));
        assert_eq!((results, asked.get()), ((Some(true), None), 2), "the second one does not wait for the first");
    }
}
