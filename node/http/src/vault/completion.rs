//! Completes a change whose client has disconnected.
//!
//! One Vault API request can take several commands, and the HTTP server drops its handler with the connection. Stopping between two commands
//! would leave a state that no client has asked for, such as a visible empty version.

use crate::limits::{ABANDONED_REQUEST_TIME_MAX, ABANDONED_REQUESTS_MAX};
use futures::future::BoxFuture;
use node_core::gate::Gate;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

#[derive(Clone)]
pub(super) struct Completion {
    slots: Arc<Semaphore>,
    /// Closing the gate cancels the background tasks: no further command would be accepted, and a stopping node must not wait for
    /// them.
    gate: Gate,
}

impl Completion {
    pub(super) fn new(gate: Gate) -> Completion {
        Completion { slots: Arc::new(Semaphore::new(ABANDONED_REQUESTS_MAX)), gate }
    }

    /// Awaits `work`. If this future is dropped earlier, the work continues in a task of its own.
    pub(super) async fn run<T: Send + 'static>(&self, work: BoxFuture<'static, T>) -> T {
        let mut guard = Guard { completion: self, unfinished: None };
        let outcome = guard.unfinished.insert(work).await;
        guard.unfinished = None;
        outcome
    }
}

struct Guard<'a, T: Send + 'static> {
    completion: &'a Completion,
    unfinished: Option<BoxFuture<'static, T>>,
}

impl<T: Send + 'static> Drop for Guard<'_, T> {
    fn drop(&mut self) {
        // A future that has panicked must not be polled again.
        let Some(work) = self.unfinished.take().filter(|_| !std::thread::panicking()) else { return };
        let Completion { slots, gate } = self.completion.clone();
        let (Ok(slot), Ok(runtime)) = (slots.try_acquire_owned(), Handle::try_current()) else { return };
        runtime.spawn(async move {
            tokio::select! {
                _ = tokio::time::timeout(ABANDONED_REQUEST_TIME_MAX, work) => {}
                () = gate.closed() => {}
            }
            drop(slot);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::time::Duration;
    use tokio::sync::oneshot;

    /// Starts work that takes this long, and drops its caller. The receiver tells whether the work was completed.
    fn abandon(completion: &Completion, takes: Duration) -> oneshot::Receiver<()> {
        let (done, receiver) = oneshot::channel();
        let work = tokio::time::sleep(takes).map(move |()| done.send(()));
        assert!(completion.run(work.boxed()).now_or_never().is_none());
        receiver
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_work_is_completed_within_the_limits_while_the_gate_is_open() {
        let completion = Completion::new(Gate::new(1));
        let short = Duration::from_secs(1);
        let all: Vec<_> = (0..ABANDONED_REQUESTS_MAX).map(|_| abandon(&completion, short)).collect();
        assert!(abandon(&completion, short).await.is_err(), "one too many");
        futures::future::try_join_all(all).await.unwrap();
        assert!(abandon(&completion, ABANDONED_REQUEST_TIME_MAX + short).await.is_err());
        assert!(abandon(&completion, short).await.is_ok(), "the slots are free again");
        let last = abandon(&completion, short);
        completion.gate.close();
        assert!(last.await.is_err());
    }
}
