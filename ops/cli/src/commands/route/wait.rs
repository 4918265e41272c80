//! Polls for the result of a route's sync, which the leader runs in the background.

use std::time::Duration;

use clap::Args;
use tokio::time::Instant;

use crate::{
    exit::{Exit, Failure},
    output::time,
};

const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(120);

/// How long to wait.
#[derive(Args, Clone, Copy, Default)]
pub(crate) struct Wait {
    /// How long to wait for the result. The work goes on afterwards [default: 2m].
    #[arg(long, value_name = "DURATION", value_parser = time::parse_duration)]
    wait: Option<Duration>,
}

/// Backoff and timeout of a polling loop.
pub(super) struct Poll {
    started: Instant,
    timeout: Duration,
}

impl Wait {
    pub(super) fn start(self) -> Poll {
        Poll { started: Instant::now(), timeout: self.wait.unwrap_or(TIMEOUT_DEFAULT) }
    }
}

impl Poll {
    pub(super) fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    /// Sleeps, longer as more time passes, or fails after the timeout. `what` completes "error: … is not complete".
    pub(super) async fn pause(&self, what: &str) -> Result<(), Failure> {
        if self.elapsed() >= self.timeout {
            let failure = Failure::new(
                Exit::Unavailable,
                format!("{what} is not complete"),
                "the time to wait is up, and the work goes on",
            );
            return Err(failure.hint("`holdfast route status` shows the progress"));
        }
        tokio::time::sleep((self.elapsed() / 4).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        Ok(())
    }
}
