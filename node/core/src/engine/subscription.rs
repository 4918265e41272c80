//! Lets a background task follow the state without being woken by each read or write of a secret.
//!
//! Every request is a new revision, so a subscription delays the records that its task does not act on. The methods of
//! `PublishedView`:
//!
//! - `follow_control` delays reads and new versions of secrets, by up to 1 s. Used by checkpoint signing, alerts, leases,
//!   rewrapping, the supervisors of stores and audit streams.
//! - `follow_writes` delays reads of secrets, by up to 50 ms. Used by watches, sync with a store.
//! - `watch` delays nothing. Used by a client that follows the audit log.

use node_domain::Event;
use std::time::Duration;
use tokio::sync::watch::{self, error::RecvError};

/// The kind of an applied record, from the most frequent to the rarest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Activity {
    #[default]
    Reads,
    Writes,
    Other,
}

impl Activity {
    pub(super) fn from_event(event: &Event) -> Activity {
        match event {
            Event::SecretRead { .. } => Activity::Reads,
            Event::SecretVersionAdded { .. } => Activity::Writes,
            _ if event.used().is_some() => Activity::Reads,
            _ => Activity::Other,
        }
    }
}

/// Reports urgent records at once, and the others together after a delay.
pub struct Subscription {
    revision: watch::Receiver<u64>,
    urgent: watch::Receiver<u64>,
    delay: Duration,
}

impl Subscription {
    /// `revision` changes with every record. `urgent` changes right after `revision`, but only for records that must be reported
    /// at once.
    pub fn new(revision: watch::Receiver<u64>, urgent: watch::Receiver<u64>, delay: Duration) -> Subscription {
        Subscription { revision, urgent, delay }
    }

    /// Returns the newest revision. Only later records are reported from now on.
    pub fn mark_seen(&mut self) -> u64 {
        // In this order, an urgent record is either within the returned revision or still to be reported.
        self.urgent.mark_unchanged();
        *self.revision.borrow_and_update()
    }

    /// Waits for unseen records, and marks them as seen. A caller that cancels this must read the state before it waits again.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn changed(&mut self) -> Result<(), RecvError> {
        self.revision.changed().await?;
        let _ = tokio::time::timeout(self.delay, self.urgent.changed()).await;
        self.mark_seen();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{PublishedView, View};
    use node_domain::State;
    use tokio::time::{Instant, timeout};

    /// Whether a subscriber waits before it learns of such records. It must learn of them exactly once.
    async fn is_delayed(subscribe: fn(&PublishedView) -> Subscription, activity: Activity) -> bool {
        let view = View { state: State::empty([7; 16]), chain: [0; 32] };
        let published = PublishedView::new(view.clone());
        let mut subscription = subscribe(&published);
        let began = Instant::now();
        published.publish_after(activity, view);
        timeout(Duration::from_secs(60), subscription.changed()).await.unwrap().unwrap();
        let waited = began.elapsed();
        assert!(timeout(Duration::from_secs(60), subscription.changed()).await.is_err());
        !waited.is_zero()
    }

    #[tokio::test(start_paused = true)]
    async fn only_records_that_a_task_does_not_act_on_are_delayed() {
        assert!(is_delayed(PublishedView::follow_writes, Activity::Reads).await);
        assert!(!is_delayed(PublishedView::follow_writes, Activity::Writes).await);
        assert!(!is_delayed(PublishedView::follow_writes, Activity::Other).await);
        assert!(is_delayed(PublishedView::follow_control, Activity::Reads).await);
        assert!(is_delayed(PublishedView::follow_control, Activity::Writes).await);
        assert!(!is_delayed(PublishedView::follow_control, Activity::Other).await);
    }
}
