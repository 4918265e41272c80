//! Limits how many unauthenticated calls are polled at once. A connection may carry a hundred concurrent calls: they occupy one
//! worker thread, and leave the rest to other callers.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::ready;
use tokio::sync::Semaphore;
use tokio_util::sync::PollSemaphore;

pub struct PollLimiter(Arc<Semaphore>);

impl PollLimiter {
    /// `concurrency` is the maximum number of calls that are polled at the same time.
    pub fn new(concurrency: usize) -> PollLimiter {
        PollLimiter(Arc::new(Semaphore::new(concurrency)))
    }

    /// Runs `call`, holding a permit during each poll, but not while it waits for a message, a disk or another node.
    pub async fn run<F: Future>(&self, call: F) -> F::Output {
        let mut semaphore = PollSemaphore::new(self.0.clone());
        let mut call = pin!(call);
        poll_fn(|context| {
            let _permit = ready!(semaphore.poll_acquire(context));
            call.as_mut().poll(context)
        })
        .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicU32, Ordering};
    use std::time::Duration;
    use tokio::sync::Barrier;
    use tokio::task::JoinSet;

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn unauthenticated_calls_run_one_at_a_time_but_wait_concurrently() {
        const CALLS: usize = 20;
        let world = Arc::new((PollLimiter::new(1), AtomicU32::new(0), Barrier::new(CALLS)));
        let mut calls = JoinSet::new();
        for _ in 0..CALLS {
            let world = world.clone();
            calls.spawn(async move {
                let (turns, at_work, all) = &*world;
                let work = || {
                    let others = at_work.fetch_add(1, Ordering::SeqCst);
                    std::thread::sleep(Duration::from_millis(1));
                    at_work.fetch_sub(1, Ordering::SeqCst);
                    others
                };
                let call = async {
                    let before = work();
                    // None gets on until all have come so far.
                    all.wait().await;
                    before + work()
                };
                turns.run(call).await
            });
        }
        let others = tokio::time::timeout(Duration::from_secs(20), calls.join_all()).await.expect("who waits has no turn");
        assert_eq!(others, [0; CALLS]);
    }
}
