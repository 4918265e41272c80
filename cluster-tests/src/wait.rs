//! Polls for conditions that become true asynchronously.

use crate::processes::READY_TIMEOUT;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Polls until `poll` returns a value. `what` describes it for the timeout message.
///
/// # Panics
/// When there is no value within [`READY_TIMEOUT`].
pub async fn poll_for<T>(what: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + READY_TIMEOUT;
    loop {
        if let Some(found) = poll().await {
            return found;
        }
        assert!(Instant::now() < deadline, "timed out after {READY_TIMEOUT:?} waiting for: {what}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Polls until `condition` is true. `what` describes it for the timeout message.
///
/// # Panics
/// When it is still false after [`READY_TIMEOUT`].
pub async fn until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    poll_for(what, async || condition().await.then_some(())).await;
}
