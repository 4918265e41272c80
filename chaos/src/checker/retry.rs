//! Retries the checker's own requests, which run while faults are active.

use std::time::{Duration, Instant};

use crate::{error::RunError, recorder::Recorder};

pub(super) const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// The phase of the run, which determines how long a request is retried.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    DuringFaults,
    AfterHealing,
}

impl Retry {
    pub(super) fn timeout(self) -> Duration {
        match self {
            // The history grows in memory meanwhile.
            Retry::DuringFaults => Duration::from_secs(180),
            Retry::AfterHealing => Duration::from_secs(60),
        }
    }

    /// Repeats `attempt` until it succeeds or the time is up. A response does not count if all disks or a whole region failed during
    /// the attempt, because the cluster may then have forgotten it.
    pub(super) async fn run<T, F>(self, recorder: &Recorder, attempt: impl Fn() -> F) -> Result<T, RunError>
    where
        F: Future<Output = Result<T, RunError>>,
    {
        let deadline = Instant::now() + self.timeout();
        loop {
            let epoch = recorder.epoch();
            let error = match attempt().await {
                Ok(value) if epoch.is_some() && epoch == recorder.epoch() => return Ok(value),
                Ok(_) => RunError::invalid("the plan", "its power cuts or region losses leave no time to check; increase `rest`"),
                Err(error) => error,
            };
            if Instant::now() > deadline {
                return Err(error);
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }
}
