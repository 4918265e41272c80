//! Log time and clock time. They are equal until the clocks are set back: log time then stays ahead.

use serde::{Deserialize, Serialize};

/// Log time: microseconds since 1970, strictly increasing along the log. Lifetimes and schedules in the state use it, so what has expired
/// stays expired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stamp(pub u64);

impl Stamp {
    /// The stamp `ms` milliseconds later.
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Stamp {
        Stamp(self.0.saturating_add(ms.saturating_mul(1000)))
    }

    /// Milliseconds since 1970.
    #[must_use]
    pub fn as_ms(self) -> u64 {
        self.0 / 1000
    }

    /// Reinterprets the value as clock time. For stored fields that contain an external date, such as a certificate's expiry.
    #[must_use]
    pub fn as_clock_time(self) -> ClockTime {
        ClockTime(self.0)
    }
}

/// Clock time: microseconds since 1970. It can jump in both directions. Dates that other systems write or read use it: those of
/// certificates, JWTs, TOTP codes and signed requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClockTime(pub u64);

impl ClockTime {
    /// The time `ms` milliseconds later.
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> ClockTime {
        ClockTime(self.0.saturating_add(ms.saturating_mul(1000)))
    }

    /// Milliseconds since 1970.
    #[must_use]
    pub fn as_ms(self) -> u64 {
        self.0 / 1000
    }

    /// The reverse of [`Stamp::as_clock_time`]. The result is not the current log time, which may be later.
    #[must_use]
    pub fn as_stamp(self) -> Stamp {
        Stamp(self.0)
    }
}

/// The current time on each of the three clocks that a decision uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Times {
    /// Log time.
    pub log: Stamp,
    /// Clock time.
    pub clock: ClockTime,
    /// Clock time without recent forward jumps. It decides what is old enough to be deleted.
    pub retention: ClockTime,
}

impl Times {
    /// A moment at which all three agree.
    #[must_use]
    pub fn at(log: Stamp) -> Times {
        Times { log, clock: log.as_clock_time(), retention: log.as_clock_time() }
    }

    /// Converts a clock date to the log time at which it will be reached. While log time is ahead of the clock, it runs at three
    /// quarters of normal speed. A past date gives the current log time.
    #[must_use]
    pub fn log_time_at(self, date: ClockTime) -> Stamp {
        let left_us = date.0.saturating_sub(self.clock.0);
        Stamp(self.log.0.saturating_add(left_us - left_us / 4).max(date.0))
    }
}
