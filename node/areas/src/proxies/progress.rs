//! Paces the transfer of one call, and ends a call that stalls or outlives its node.
//!
//! Tokio runs ready tasks in turn. If each of 64 transfers had a chunk to encrypt in every round, each step of a heartbeat or of another
//! call would wait for all of them. So only a few chunks may begin in one round, whatever the number of transfers.

use super::limits::{CHUNK_BYTES_MAX, DRAIN_GRACE, STOP_GRACE};
use node_core::gate::Gate;
use parking_lot::Mutex;
use std::num::NonZero;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::Instant;

/// The turns that all transfers of a node share: one for each processor.
#[derive(Clone)]
pub(super) struct Turns(Arc<Semaphore>);

/// What one call has moved, in both directions.
pub(super) struct Progress {
    turns: Turns,
    last: Mutex<Instant>,
    bytes_since_turn: AtomicUsize,
}

impl Turns {
    pub(super) fn new() -> Turns {
        Turns(Arc::new(Semaphore::new(std::thread::available_parallelism().map_or(1, NonZero::get))))
    }
}

impl Progress {
    pub(super) fn new(turns: Turns) -> Progress {
        Progress { turns, last: Mutex::new(Instant::now()), bytes_since_turn: AtomicUsize::new(0) }
    }

    /// Counts bytes that are about to be passed on. After each full chunk it waits for a turn, so short calls never wait.
    pub(super) async fn advance(&self, bytes: usize) {
        *self.last.lock() = Instant::now();
        if self.bytes_since_turn.fetch_add(bytes, Ordering::Relaxed) + bytes >= CHUNK_BYTES_MAX {
            self.bytes_since_turn.store(0, Ordering::Relaxed);
            // A turn is never held while waiting for a peer, so a slow one delays nobody else.
            let _turn = self.turns.0.acquire().await;
            tokio::task::yield_now().await;
        }
    }

    /// Waits until nothing has moved for `timeout`.
    pub(super) async fn stalled(&self, timeout: Duration) {
        loop {
            let deadline = *self.last.lock() + timeout;
            if deadline <= Instant::now() {
                return;
            }
            tokio::time::sleep_until(deadline).await;
        }
    }
}

/// Waits until the gate has been closed for so long that running calls must end.
pub(super) async fn grace_expired(gate: &Gate) {
    let mut closed = gate.watch();
    loop {
        // `gate` holds the sender, so neither wait can fail.
        let _ = closed.wait_for(|is_closed| *is_closed).await;
        let grace = if gate.is_drained() { DRAIN_GRACE } else { STOP_GRACE };
        if tokio::time::timeout(grace, closed.changed()).await.is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{sleep, timeout};

    #[tokio::test(start_paused = true)]
    async fn a_call_stalls_only_when_nothing_moves() {
        let progress = Progress::new(Turns::new());
        let began = Instant::now();
        let slow = async {
            for _ in 0..5 {
                sleep(Duration::from_secs(9)).await;
                progress.advance(CHUNK_BYTES_MAX).await;
            }
        };
        tokio::join!(slow, progress.stalled(Duration::from_secs(10)));
        assert_eq!(began.elapsed().as_secs(), 55);
    }

    #[tokio::test(start_paused = true)]
    async fn calls_outlive_a_drain_that_is_taken_back_but_not_a_stop() {
        let gate = Gate::new(1);
        let mut expired = std::pin::pin!(grace_expired(&gate));
        gate.drain().await;
        assert!(timeout(DRAIN_GRACE / 2, &mut expired).await.is_err());
        gate.open();
        assert!(timeout(DRAIN_GRACE * 2, &mut expired).await.is_err());
        gate.close();
        assert!(timeout(STOP_GRACE * 2, &mut expired).await.is_ok());
    }
}
