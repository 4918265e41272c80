//! Which outside systems answer, as far as the node that leads has asked lately.

use node_domain::ids::{ConnectionName, EnvironmentName};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// How long an answer counts.
const FRESH: Duration = Duration::from_secs(60);

/// An outside system: its environment, and the name of its connection there.
type System = (EnvironmentName, ConnectionName);

/// When each system was asked last, and whether it answered; `None` while it is asked.
#[derive(Default)]
pub(super) struct Answering(Mutex<HashMap<System, (Instant, Option<bool>)>>);

impl Answering {
    /// Whether a system answers. `ask` finds out, once a minute for all who want to know. `None`: somebody else is asking it.
    pub(super) async fn of(&self, system: System, ask: impl Future<Output = bool>) -> Option<bool> {
        if let Some(known) = self.known(&system) {
            return known;
        }
        let answers = Some(ask.await);
        self.0.lock().insert(system, (Instant::now(), answers));
        answers
    }

    /// What is known of a system. Where nothing is, the caller has to ask it.
    fn known(&self, system: &System) -> Option<Option<bool>> {
        let (mut known, now) = (self.0.lock(), Instant::now());
        known.retain(|_, (asked, _)| now < *asked + FRESH);
        let found = known.get(system).map(|(_, answers)| *answers);
        if found.is_none() {
            known.insert(system.clone(), (now, None));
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
        let (answering, asked) = (Answering::default(), Cell::new(0));
        let ask = || async {
            asked.set(asked.get() + 1);
            tokio::task::yield_now().await;
            true
        };
        let told = (answering.of(system(), ask()).await, answering.of(system(), ask()).await);
        assert_eq!((told, asked.get()), ((Some(true), Some(true)), 1));
        tokio::time::advance(FRESH).await;
        let told = tokio::join!(answering.of(system(), ask()), answering.of(system(), ask()));
        assert_eq!((told, asked.get()), ((Some(true), None), 2), "the second one does not wait for the first");
    }
}
