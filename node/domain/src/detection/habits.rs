//! When and from where a principal usually works.

use super::counter::{Generations, period};
use crate::ids::Stamp;

const HOUR_MS: u64 = 60 * 60 * 1000;
/// An hour within this distance of a usual hour is also usual, so a service that reads every six hours has no unusual hour.
const MARGIN_HOURS: u32 = 3;
/// Reads within this time are one occasion, and enter the baseline only afterwards. Otherwise the first reads of a night would
/// make the later ones look usual.
const SETTLING_MS: u64 = 2 * HOUR_MS;
const NETWORKS_MAX: usize = 8;

/// The hours of the day (UTC) at which a principal has read, one bit each.
#[derive(Clone, Copy, Default)]
pub(super) struct Hours {
    seen: Generations,
    /// The hours seen on at least two occasions, so that one night on call does not make night hours usual.
    usual: Generations,
    unsettled: u32,
    unsettled_since: Stamp,
}

impl Hours {
    /// Notes a read, and returns whether its hour is unusual.
    pub(super) fn observe(&mut self, now: Stamp) -> bool {
        if self.unsettled_since.plus_ms(SETTLING_MS) <= now {
            self.usual.current |= self.unsettled & (self.seen.current | self.seen.previous);
            self.seen.current |= self.unsettled;
            self.usual.advance(now);
            self.seen.advance(now);
            self.unsettled = 0;
            self.unsettled_since = now;
        }
        let hour = hour_of(now);
        let usual = self.mask();
        self.unsettled |= 1 << hour;
        usual != 0 && (24 - MARGIN_HOURS..=24 + MARGIN_HOURS).all(|shift| usual & (1 << ((hour + shift) % 24)) == 0)
    }

    /// Formats the usual hours as ranges: `08-12, 13-18`.
    pub(super) fn describe(&self) -> String {
        let has = |hour: u32| hour < 24 && self.mask() & (1 << hour) != 0;
        let starts = (0..24).filter(|hour| has(*hour) && (*hour == 0 || !has(hour - 1)));
        let ranges = starts.map(|start| format!("{start:02}-{:02}", (start..=24).find(|hour| !has(*hour)).unwrap_or(24)));
        ranges.collect::<Vec<_>>().join(", ")
    }

    fn mask(&self) -> u32 {
        self.usual.current | self.usual.previous
    }
}

pub(super) fn hour_of(now: Stamp) -> u32 {
    period(now, HOUR_MS) % 24
}

/// Hashes of the networks that a principal has used, the most recent first. 0 marks an empty slot.
#[derive(Clone, Copy, Default)]
pub(super) struct Networks([u32; NETWORKS_MAX]);

impl Networks {
    /// Notes a use. If the network is new, returns how many others are known.
    pub(super) fn observe(&mut self, key: u64) -> Option<usize> {
        let hash = key as u32 | 1;
        let position = self.0.iter().position(|known| *known == hash);
        let others = position.is_none().then(|| self.0.iter().filter(|known| **known != 0).count());
        self.0[..=position.unwrap_or(NETWORKS_MAX - 1)].rotate_right(1);
        self.0[0] = hash;
        others
    }
}
