//! The applied state as readers see it, published after each run of applied entries.

use super::subscription::{Activity, Subscription};
use arc_swap::ArcSwap;
use node_domain::State;
use proto_record::chain::Link;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;

/// Kept short, because a watch has to scan all accumulated read records before it reaches the next write.
const READS_DELAY: Duration = Duration::from_millis(50);
const READS_AND_WRITES_DELAY: Duration = Duration::from_secs(1);

/// One applied state with the chain at its revision.
#[derive(Clone, Debug)]
pub struct View {
    /// The state.
    pub state: State,
    /// The journal's chain after the state's newest record.
    pub chain: Link,
}

/// Holds the newest view, and notifies subscribers of newer ones.
#[derive(Debug)]
pub struct PublishedView {
    view: ArcSwap<View>,
    revision: watch::Sender<u64>,
    /// Does not change with reads of secrets.
    writes: watch::Sender<u64>,
    /// Does not change with reads or new versions of secrets.
    control: watch::Sender<u64>,
    /// The epoch that has superseded this node.
    pub(super) successor: OnceLock<u32>,
}

impl PublishedView {
    pub fn new(view: View) -> PublishedView {
        let [revision, writes, control] = [view.state.revision().0; 3].map(watch::Sender::new);
        PublishedView { view: ArcSwap::from_pointee(view), revision, writes, control, successor: OnceLock::new() }
    }

    /// The newest view. Cheap; hold it for one request at most, it keeps old state alive.
    pub fn view(&self) -> Arc<View> {
        self.view.load_full()
    }

    pub(crate) fn publish(&self, view: View) {
        self.publish_after(Activity::Other, view);
    }

    /// Publishes a view. `activity` is the highest level among the records since the previous view, and selects which subscribers
    /// are woken at once.
    pub(super) fn publish_after(&self, activity: Activity, view: View) {
        let revision = view.state.revision().0;
        self.view.store(Arc::new(view));
        self.revision.send_replace(revision);
        if activity >= Activity::Writes {
            send_if_watched(&self.writes, revision);
        }
        if activity == Activity::Other {
            self.control.send_replace(revision);
        }
    }

    /// Subscribes to records, delaying only reads of secrets.
    pub fn follow_writes(&self) -> Subscription {
        Subscription::new(self.watch(), self.writes.subscribe(), READS_DELAY)
    }

    /// Subscribes to records, delaying reads and new versions of secrets.
    pub fn follow_control(&self) -> Subscription {
        Subscription::new(self.watch(), self.control.subscribe(), READS_AND_WRITES_DELAY)
    }

    /// Watches the newest published revision, which changes with every request.
    pub fn watch(&self) -> watch::Receiver<u64> {
        self.revision.subscribe()
    }

    /// Waits for a view at or after `revision`.
    pub async fn wait_for(&self, revision: u64) -> Arc<View> {
        let view = self.view();
        if view.state.revision().0 >= revision {
            return view;
        }
        let mut watch = self.revision.subscribe();
        // The sender lives as long as `self`, so waiting cannot fail.
        let _ = watch.wait_for(|published| *published >= revision).await;
        self.view()
    }
}

/// Like `send_replace`, for a channel that changes with every batch but seldom has a receiver. Notifying nobody takes eight locks.
pub(super) fn send_if_watched<T>(sender: &watch::Sender<T>, value: T) {
    sender.send_if_modified(|current| {
        *current = value;
        // Counted under the channel's lock, so a later receiver reads the new value.
        sender.receiver_count() > 0
    });
}
