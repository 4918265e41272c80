//! The test cluster and its helpers.

pub(crate) mod certificates;
pub(crate) mod cluster;
pub(crate) mod log;
pub(crate) mod machine;
pub(crate) mod proxy;
pub(crate) mod trust;

use std::{future::Future, time::Duration};

/// Far longer than any step takes, but short enough to report which step hangs.
const WAIT_TIMEOUT: Duration = Duration::from_secs(30);

/// Waits for `event`, and fails with `what` when it does not come.
pub(crate) async fn wait_for<T>(what: &str, event: impl Future<Output = T>) -> T {
    match tokio::time::timeout(WAIT_TIMEOUT, event).await {
        Ok(value) => value,
        Err(_) => panic!("waited {} s for: {what}", WAIT_TIMEOUT.as_secs()),
    }
}
