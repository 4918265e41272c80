//! Counts over a sliding window, and the peaks that make up a baseline.

use crate::areas::protection::BASELINE_MS;
use crate::ids::Stamp;

const SLOTS: usize = 6;
/// A peak enters the baseline after one to two of these periods, so that a burst is not compared with itself.
const SETTLING_MS_MIN: u64 = 30 * 60 * 1000;

/// A sliding-window counter with six buckets, which covers between five sixths of the window and all of it. It may undercount,
/// but never overcounts.
#[derive(Clone, Copy, Default)]
pub(super) struct Counter {
    newest_slot: u32,
    slots: [u32; SLOTS],
}

impl Counter {
    /// Counts one more, and returns the total.
    pub(super) fn add(&mut self, now: Stamp, window_ms: u64) -> u32 {
        let slot = period(now, window_ms / SLOTS as u64);
        for step in 1..=slot.wrapping_sub(self.newest_slot).min(SLOTS as u32) {
            self.slots[self.newest_slot.wrapping_add(step) as usize % SLOTS] = 0;
        }
        self.newest_slot = slot;
        let count = &mut self.slots[slot as usize % SLOTS];
        *count = count.saturating_add(1);
        self.slots.iter().fold(0, |total, count| total.saturating_add(*count))
    }
}

/// A value that is kept for one to two baseline periods.
#[derive(Clone, Copy, Default)]
pub(super) struct Generations {
    period: u32,
    pub(super) current: u32,
    pub(super) previous: u32,
}

impl Generations {
    /// Starts a new generation if the period has changed. Skipped periods are ignored, so that an idle principal does not lose
    /// its baseline.
    pub(super) fn advance(&mut self, now: Stamp) {
        let period = period(now, BASELINE_MS);
        if period != self.period {
            *self = Generations { period, current: 0, previous: self.current };
        }
    }
}

/// A counter with the highest totals that it has had before.
#[derive(Clone, Copy, Default)]
pub(super) struct Baseline {
    pub(super) counter: Counter,
    period: u32,
    /// The peaks of this settling period and of the one before.
    unsettled: [u32; 2],
    peaks: Generations,
}

impl Baseline {
    /// Counts one more. Returns the total, and the peak before the current burst.
    pub(super) fn add(&mut self, now: Stamp, window_ms: u64) -> (u32, u32) {
        let period = period(now, window_ms.max(SETTLING_MS_MIN));
        if period != self.period {
            let [last, older] = self.unsettled;
            let is_next = period == self.period.wrapping_add(1);
            self.peaks.current = self.peaks.current.max(older).max(if is_next { 0 } else { last });
            self.peaks.advance(now);
            self.period = period;
            self.unsettled = [0, if is_next { last } else { 0 }];
        }
        let total = self.counter.add(now, window_ms);
        self.unsettled[0] = self.unsettled[0].max(total);
        (total, self.peaks.current.max(self.peaks.previous))
    }
}

/// The number of the period of this length in which `now` lies.
pub(super) fn period(now: Stamp, length_ms: u64) -> u32 {
    (now.as_ms() / length_ms.max(1)) as u32
}
