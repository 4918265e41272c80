//! The signal that ends a run early: at the first violation, or at the first failure of the test harness.

use std::sync::{Arc, OnceLock};

use tokio::sync::watch;

use crate::error::RunError;

/// Shared by everything that can end a run early. Once set, it stays set.
#[derive(Clone, Default)]
pub(crate) struct StopSignal {
    is_set: watch::Sender<bool>,
    first_harness_failure: Arc<OnceLock<String>>,
}

impl StopSignal {
    /// Stops the run. The caller has added the reason, usually a violation, to the results.
    pub(crate) fn request(&self) {
        self.is_set.send_replace(true);
    }

    /// Stops the run because the harness failed. Only the first error is kept, because later ones usually follow from it.
    pub(crate) fn harness_failure(&self, error: &RunError) {
        self.first_harness_failure.get_or_init(|| error.to_string());
        self.is_set.send_replace(true);
    }

    pub(crate) fn is_set(&self) -> bool {
        *self.is_set.borrow()
    }

    /// Returns once the signal is set.
    pub(crate) async fn wait(&self) {
        // This cannot fail, because `self` keeps the channel open.
        let _ = self.is_set.subscribe().wait_for(|is_set| *is_set).await;
    }

    /// The message of the first harness failure, including its remedy.
    pub(crate) fn first_harness_failure(&self) -> Option<String> {
        self.first_harness_failure.get().cloned()
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_request_wakes_every_clone_and_is_no_harness_failure() {
        let stop = StopSignal::default();
        assert!(!stop.is_set() && stop.wait().now_or_never().is_none());
        stop.clone().request();
        assert!(stop.is_set() && stop.wait().now_or_never().is_some());
        assert_eq!(stop.first_harness_failure(), None);
    }

    #[test]
    fn the_first_harness_failure_is_kept_with_its_remedy() {
        let stop = StopSignal::default();
        stop.harness_failure(&RunError::harness("Free a loop device.")("mount failed"));
        stop.harness_failure(&RunError::harness("Another remedy.")("a later error"));
        assert!(stop.is_set());
        assert_eq!(stop.first_harness_failure().unwrap(), "the test harness failed: mount failed. Free a loop device.");
    }
}
