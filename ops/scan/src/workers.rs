//! What the threads of a scan share, and how work is divided among them.

use std::{
    sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed},
    thread,
};

use crate::{limits::FINDINGS, matcher::Matcher, report::Confidence};

/// Receives the number of items that are done, and of all items.
pub(crate) type Progress = dyn Fn(u64, u64) + Send + Sync;

/// One running scan.
pub(crate) struct Job<'a> {
    pub(crate) matcher: &'a Matcher,
    pub(crate) min_confidence: Confidence,
    pub(crate) progress: Option<&'a Progress>,
    pub(crate) findings: AtomicUsize,
}

impl Job<'_> {
    pub(crate) fn is_full(&self) -> bool {
        self.findings.load(Relaxed) >= FINDINGS
    }

    /// Calls `work` for every item on all cores, and returns each thread's state. Neighbouring items go to the same thread:
    /// `work` also receives those that its thread will get next.
    pub(crate) fn run<T: Sync, S: Default + Send>(&self, items: &[T], work: impl Fn(&mut S, &T, &[T]) + Sync) -> Vec<S> {
        let threads = thread::available_parallelism().map_or(1, usize::from).min(items.len());
        let batch = (items.len() / (threads.max(1) * 16)).clamp(1, 256);
        let next = AtomicUsize::new(0);
        let done = AtomicU64::new(0);
        let worker = || {
            let mut state = S::default();
            while let Some(items_of_batch) = items.chunks(batch).nth(next.fetch_add(1, Relaxed)) {
                for (index, item) in items_of_batch.iter().enumerate().take_while(|_| !self.is_full()) {
                    work(&mut state, item, &items_of_batch[index + 1..]);
                    if let Some(progress) = self.progress {
                        progress(done.fetch_add(1, Relaxed) + 1, items.len() as u64);
                    }
                }
            }
            state
        };
        thread::scope(|scope| {
            let others: Vec<_> = (1..threads).map(|_| scope.spawn(worker)).collect();
            let own = worker();
            let joined = others.into_iter().map(|other| other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)));
            joined.chain([own]).collect()
        })
    }
}
