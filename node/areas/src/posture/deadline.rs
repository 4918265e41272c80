//! Decides when an expiry is near enough to need attention.

use node_domain::areas::posture::limits::{DAY_MS, LEAD_MS_DEFAULT};
use node_domain::guard::Severity;
use node_domain::ids::{ClockTime, Stamp};
use proto_time::duration::approximate;
use std::ops::Range;

/// Anything with at most this lifetime is meant to be temporary, or is renewed automatically.
const TEMPORARY_MS_MAX: u64 = 7 * DAY_MS;

/// A validity period and the current time, in milliseconds by the same clock.
#[derive(Clone, Copy)]
pub(super) struct Deadline {
    start: u64,
    end: u64,
    now: u64,
}

impl Deadline {
    /// For expiries that the cluster enforces, in log time.
    pub(super) fn by_log(start: Stamp, end: Stamp, now: Stamp) -> Deadline {
        Deadline { start: start.as_ms(), end: end.as_ms(), now: now.as_ms() }
    }

    /// For a date that other systems compare with their clocks.
    pub(super) fn by_clock(validity_ms: Range<u64>, now: ClockTime) -> Deadline {
        Deadline { start: validity_ms.start, end: validity_ms.end, now: now.as_ms() }
    }

    pub(super) fn earlier_by(self, ms: u64) -> Deadline {
        Deadline { end: self.end.saturating_sub(ms), ..self }
    }

    pub(super) fn date(self) -> Stamp {
        Stamp(self.end.saturating_mul(1000))
    }

    pub(super) fn lifetime_ms(self) -> u64 {
        self.end.saturating_sub(self.start)
    }

    pub(super) fn is_temporary(self) -> bool {
        self.lifetime_ms() <= TEMPORARY_MS_MAX
    }

    pub(super) fn has_passed(self) -> bool {
        self.now >= self.end
    }

    pub(super) fn is_near(self) -> bool {
        self.is_within(LEAD_MS_DEFAULT)
    }

    /// Whether at most `lead_ms` remains. The lead time is capped at a quarter of the lifetime, because clients usually renew
    /// when a third is left.
    pub(super) fn is_within(self, lead_ms: u64) -> bool {
        self.end.saturating_sub(self.now) <= lead_ms.min(self.lifetime_ms() / 4)
    }

    /// Returns `Critical` from the last day or the last thirtieth of the lifetime, whichever is shorter, and `Warning` before.
    pub(super) fn severity(self) -> Severity {
        if self.is_within(DAY_MS.min(self.lifetime_ms() / 30)) { Severity::Critical } else { Severity::Warning }
    }

    /// `expires in 3d`, or `expired 2h ago`.
    pub(super) fn describe(self) -> String {
        let distance = approximate(self.end.abs_diff(self.now));
        if self.has_passed() { format!("expired {distance} ago") } else { format!("expires in {distance}") }
    }
}
