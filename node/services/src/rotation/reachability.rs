//! Which outside systems answer, as far as the node that leads has asked lately.

use node_domain::ids::{ConnectionName, EnvironmentName};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long an answer counts.
const CACHE_TTL: Duration = Duration::from_secs(60);

/// An outside system: its environment, and the name of its connection there.
type TargetKey = (EnvironmentName, ConnectionName);

/// When each system was asked last, and whether it answered; `None` while it is asked.
#[derive(Default)]
pub(super) struct Reachability(Mutex<HashMap<TargetKey, (Instant, Option<bool>)>>);

impl Reachability {
    /// Whether a system answers. `ask` finds out, once a minute for all who want to know. `None`: somebody else is asking it.
    pub(super) async fn check(&self, target: TargetKey, probe: impl Future<Output = bool>) -> Option<bool> {
        if let Some(cached) = self.lookup_or_claim(&target) {
            return cached;
        }
        let is_reachable = Some(probe.await);
        self.0.lock().insert(target, (Instant::now(), is_reachable));
        is_reachable
    }

    /// What is known of a system. Where nothing is, the caller has to ask it.
    fn lookup_or_claim(&self, target: &TargetKey) -> Option<Option<bool>> {
        let (mut cached, now) = (self.0.lock(), Instant::now());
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
        let (answering, asked) = (Reachability::default(), Cell::new(0));
        let ask = || async {
            asked.set(asked.get() + 1);
            tokio::task::yield_now().await;
            true
        };
        let told = (answering.check(system(), ask()).await, answering.check(system(), ask()).await);
        assert_eq!((told, asked.get()), ((Some(true), Some(true)), 1));
        tokio::time::advance(CACHE_TTL).await;
        let told = tokio::join!(answering.check(system(), ask()), answering.check(system(), ask()));
        assert_eq!((told, asked.get()), ((Some(true), None), 2), "the second one does not wait for the first");
    }
}
