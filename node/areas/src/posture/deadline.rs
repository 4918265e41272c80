//! When the end of a lifetime is near enough for a person to act.

use node_domain::areas::posture::limits::{DAY_MS, LEAD_MS_DEFAULT};
use node_domain::guard::Severity;
use node_domain::ids::{ClockTime, Stamp};
use proto_time::duration::approximate;
use std::ops::Range;

/// What is valid for at most this long is meant to be temporary, or is renewed by a program.
const TEMPORARY_MS_MAX: u64 = 7 * DAY_MS;

/// A lifetime and the present, all by the same clock.
#[derive(Clone, Copy)]
pub(super) struct Deadline {
    start: u64,
    end: u64,
    now: u64,
}

impl Deadline {
    /// For what the cluster itself expires.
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

    /// Programs usually renew when a third is left, so the lead time is at most a quarter of the lifetime.
    pub(super) fn is_within(self, lead_ms: u64) -> bool {
        self.end.saturating_sub(self.now) <= lead_ms.min(self.lifetime_ms() / 4)
    }

    /// Critical on the last day, or correspondingly later in a short lifetime.
    pub(super) fn severity(self) -> Severity {
        if self.is_within(DAY_MS.min(self.lifetime_ms() / 30)) { Severity::Critical } else { Severity::Warning }
    }

    /// `expires in 3d`, or `expired 2h ago`.
    pub(super) fn describe(self) -> String {
        let distance = approximate(self.end.abs_diff(self.now));
        if self.has_passed() { format!("expired {distance} ago") } else { format!("expires in {distance}") }
    }
}
