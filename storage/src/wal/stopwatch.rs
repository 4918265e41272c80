//! Times writes so that other threads can observe one in progress, because a hung disk returns no error.

use std::{
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::{Duration, Instant},
};

/// Times one write at a time. Readable from any thread.
pub(crate) struct Stopwatch {
    origin: Instant,
    /// Microseconds from the origin to the start of the write under way, plus one; 0 while there is none.
    started_us: AtomicU64,
    longest_us: AtomicU64,
}

impl Default for Stopwatch {
    fn default() -> Stopwatch {
        Stopwatch { origin: Instant::now(), started_us: AtomicU64::new(0), longest_us: AtomicU64::new(0) }
    }
}

impl Stopwatch {
    /// Runs `write`, and times it.
    pub(crate) fn time<T>(&self, write: impl FnOnce() -> T) -> T {
        self.started_us.store(self.now_us() + 1, Relaxed);
        let result = write();
        let elapsed = self.elapsed().unwrap_or_default();
        self.started_us.store(0, Relaxed);
        self.longest_us.fetch_max(micros(elapsed), Relaxed);
        result
    }

    /// The elapsed time of the current write, if any.
    pub(crate) fn elapsed(&self) -> Option<Duration> {
        let started = self.started_us.load(Relaxed).checked_sub(1)?;
        Some(Duration::from_micros(self.now_us().saturating_sub(started)))
    }

    /// Returns the longest write since the last call, including the current one.
    pub(crate) fn take_longest(&self) -> Duration {
        let completed = Duration::from_micros(self.longest_us.swap(0, Relaxed));
        completed.max(self.elapsed().unwrap_or_default())
    }

    fn now_us(&self) -> u64 {
        micros(self.origin.elapsed())
    }
}

fn micros(duration: Duration) -> u64 {
    u64::try_from(duration.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_seen_while_it_goes_on_and_remembered_once() {
        let watch = Stopwatch::default();
        assert_eq!((watch.elapsed(), watch.take_longest()), (None, Duration::ZERO));
        watch.time(|| {
            while watch.elapsed().unwrap() < Duration::from_millis(2) {
                std::hint::spin_loop();
            }
        });
        assert_eq!(watch.elapsed(), None);
        assert!(watch.take_longest() >= Duration::from_millis(2));
        assert_eq!(watch.take_longest(), Duration::ZERO);
    }
}
