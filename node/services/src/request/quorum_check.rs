//! A check that this node is up to date with a quorum, shared by all its watches. It is needed because clients take a heartbeat
//! to mean that nothing has changed.

use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::OnceCell;
use tokio::time::{Instant, sleep, timeout};

/// How long one result is used. The Python SDK subtracts this from `max_stale`.
const RESULT_TTL: Duration = Duration::from_secs(1);
/// Longer than an election.
const WAIT_MAX: Duration = Duration::from_secs(5);
const RETRY: Duration = Duration::from_millis(200);

/// When a check began, and its result.
type Check = (Instant, Arc<OnceCell<bool>>);

#[derive(Clone, Default)]
pub(crate) struct QuorumCheck(Arc<Mutex<Option<Check>>>);

impl QuorumCheck {
    /// Whether `is_current` succeeds within `WAIT_MAX`. Callers within `RESULT_TTL` share one result.
    pub(crate) async fn passes<F: Future<Output = bool>>(&self, is_current: impl Fn() -> F) -> bool {
        let attempts = async move {
            while !is_current().await {
                sleep(RETRY).await;
            }
        };
        let result = self.newest();
        *result.get_or_init(move || async move { timeout(WAIT_MAX, attempts).await.is_ok() }).await
    }

    fn newest(&self) -> Arc<OnceCell<bool>> {
        let mut newest = self.0.lock();
        let recent = newest.take().filter(|(began, _)| began.elapsed() < RESULT_TTL);
        newest.insert(recent.unwrap_or_else(|| (Instant::now(), Arc::default()))).1.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    #[tokio::test(start_paused = true)]
    async fn a_confirmation_is_shared_for_a_second_and_waits_out_an_election_but_not_an_outage() {
        let check = QuorumCheck::default();
        assert!(check.passes(|| ready(true)).await && check.passes(|| ready(false)).await);
        sleep(RESULT_TTL).await;
        assert!(!check.passes(|| ready(false)).await && !check.passes(pending::<bool>).await);
        let elected = Instant::now() + Duration::from_secs(3);
        assert!(check.passes(|| ready(Instant::now() >= elected)).await);
    }
}
