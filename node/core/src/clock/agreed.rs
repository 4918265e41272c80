//! Cluster-agreed time: this node's clock, corrected by the other members' if it is wrong.
//!
//! Members read each other's clocks every few seconds, and use the median. With an even number it is the earlier of the middle
//! two, so that one machine never moves log time ahead. A clock jump is ignored until the next comparison. After the first
//! comparison, only an agreeing majority corrects a node's time: one other clock alone does not.

use super::Clock;
use super::jumps::Jumps;
use super::pace::{Pace, Reading};
use node_domain::State;
use node_domain::ids::{ClockTime, Stamp};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Clocks that differ by less agree.
pub const TOLERANCE: Duration = Duration::from_secs(2);
/// Older readings of a member's clock are discarded.
const READING_AGE_MAX: Duration = Duration::from_secs(30);

/// The clock that a node stamps records with.
pub struct AgreedClock {
    own: Arc<dyn Clock>,
    readings: Mutex<Readings>,
    /// Follows committed stamps only, so a clock that was wrong on this node alone leaves no trace in it.
    log: Mutex<Pace>,
    /// Recent clock jumps, and the instant at which they were last updated.
    jumps: Mutex<(Jumps, Instant)>,
}

struct Readings {
    /// The last reading of each member's clock; `None` if it responded without a time.
    others: BTreeMap<u64, (Instant, Option<Reading>)>,
    skew: Skew,
    /// The agreed time at the last comparison.
    baseline: Reading,
    is_compared: bool,
}

/// The result of comparing this node's clock with the others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Skew {
    /// To be added to this node's clock.
    correction_us: i64,
    /// Whether more than half of all clocks agree, and this node's does not.
    is_wrong: bool,
}

impl Skew {
    /// `ahead`: how far each of the other clocks is ahead of this node's.
    fn from_offsets(ahead: impl Iterator<Item = i64>) -> Skew {
        let mut all: Vec<i64> = ahead.chain([0]).collect();
        all.sort_unstable();
        let median = all[(all.len() - 1) / 2];
        let agrees = |ahead: i64| ahead.abs_diff(median) <= micros(TOLERANCE);
        if agrees(0) {
            return Skew::default();
        }
        let agreeing = all.iter().filter(|ahead| agrees(**ahead)).count();
        Skew { correction_us: median, is_wrong: 2 * agreeing > all.len() }
    }
}

fn micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

impl AgreedClock {
    pub fn new(own: Arc<dyn Clock>) -> AgreedClock {
        let baseline = Reading::new(own.now());
        let readings = Readings { others: BTreeMap::new(), skew: Skew::default(), baseline, is_compared: false };
        let jumps = Mutex::new((Jumps::since(own.now()), Instant::now()));
        AgreedClock { own, readings: Mutex::new(readings), log: Mutex::new(Pace::new(Stamp(0))), jumps }
    }

    /// Continues with what an earlier run of this node has seen.
    pub(super) fn resume(&self, jumps: Jumps) {
        *self.jumps.lock() = (jumps, Instant::now());
    }

    /// The jumps up to this moment.
    pub(super) fn jumps(&self) -> Jumps {
        self.retention_time();
        self.jumps.lock().0.clone()
    }

    /// Log time as it has advanced from the committed `state`, whatever the clock says.
    pub(crate) fn paced_log_time(&self, state: &State) -> Stamp {
        self.log.lock().at_least(state.stamp())
    }

    /// This node's uncorrected clock time.
    pub fn own(&self) -> ClockTime {
        self.own.now()
    }

    /// Records a reading of a member's clock; `None` if it responded without a time.
    pub fn record(&self, member: u64, now: Option<ClockTime>) {
        self.readings.lock().others.insert(member, (Instant::now(), now.map(Reading::new)));
    }

    /// Compares the clocks of `voters`, of which this node `own` may be one.
    pub fn compare(&self, own: u64, voters: &[u64]) {
        let mut readings = self.readings.lock();
        readings.others.retain(|member, (at, _)| at.elapsed() < READING_AGE_MAX && voters.contains(member));
        let answering = readings.others.len() + usize::from(voters.contains(&own));
        let was_compared = readings.is_compared;
        readings.is_compared |= 2 * answering > voters.len();
        let now = self.own.now();
        let ahead = |reading: &Reading| reading.extrapolated().0.checked_signed_diff(now.0).unwrap_or(i64::MAX);
        let skew = Skew::from_offsets(readings.others.values().filter_map(|(_, reading)| reading.as_ref().map(ahead)));
        if was_compared && skew.correction_us != 0 && !skew.is_wrong {
            return;
        }
        readings.skew = skew;
        readings.baseline = Reading::new(corrected(now, skew));
    }

    /// Whether a majority has responded since this node started. Until then, its timestamps may be wrong.
    pub(crate) fn is_compared(&self) -> bool {
        self.readings.lock().is_compared
    }

    /// Whether the last reading of a member's clock matches the agreed time.
    pub(crate) fn is_in_sync(&self, member: u64) -> bool {
        let now = self.now();
        let readings = self.readings.lock();
        let reading = readings.others.get(&member).and_then(|(_, reading)| reading.as_ref());
        reading.is_some_and(|reading| reading.extrapolated().0.abs_diff(now.0) <= micros(TOLERANCE))
    }

    /// If this node's clock is wrong, how many seconds it is ahead of the others; negative if it is behind.
    pub fn skew_seconds(&self) -> Option<f64> {
        let skew = self.readings.lock().skew;
        skew.is_wrong.then_some(-(skew.correction_us as f64) / 1e6)
    }
}

fn corrected(own: ClockTime, skew: Skew) -> ClockTime {
    ClockTime(own.0.saturating_add_signed(skew.correction_us))
}

impl Clock for AgreedClock {
    fn now(&self) -> ClockTime {
        let readings = self.readings.lock();
        let now = corrected(self.own.now(), readings.skew);
        let expected = readings.baseline.extrapolated();
        if now.0.abs_diff(expected.0) <= micros(TOLERANCE) { now } else { expected }
    }

    fn log_time(&self, state: &State) -> Stamp {
        self.paced_log_time(state).max(self.now().as_stamp())
    }

    fn retention_time(&self) -> ClockTime {
        let mut jumps = self.jumps.lock();
        let at = Instant::now();
        let elapsed = at.duration_since(std::mem::replace(&mut jumps.1, at));
        jumps.0.observe(self.now(), micros(elapsed))
    }
}

/// Describes a clock that is `ahead_s` seconds ahead, or behind if negative.
pub fn describe_skew(ahead_s: f64) -> String {
    let off = ahead_s.abs();
    let direction = if ahead_s > 0.0 { "ahead of" } else { "behind" };
    let off = proto_time::duration::approximate((off.round() * 1000.0) as u64);
    format!("its clock is {off} {direction} the other members'")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicI64, Ordering};

    const HOUR: i64 = 3_600_000_000;

    #[test]
    fn the_clock_in_the_middle_is_right() {
        let of = |others: &[i64]| {
            let verdict = Skew::from_offsets(others.iter().copied());
            (verdict.correction_us, verdict.is_wrong)
        };
        assert_eq!(of(&[]), (0, false), "it is alone");
        assert_eq!(of(&[300_000, -400_000]), (0, false), "clocks are never quite the same");
        assert_eq!(of(&[-2 * HOUR, -2 * HOUR + 1000]), (-2 * HOUR + 1000, true), "this one is two hours ahead");
        assert_eq!(of(&[0, 2 * HOUR]), (0, false), "another one is");
        assert_eq!(of(&[-HOUR, HOUR]), (0, false));
        assert_eq!(of(&[-HOUR]), (-HOUR, false), "nobody knows which of the two is wrong, and the log does not leap ahead");
        assert_eq!(of(&[HOUR]), (0, false));
    }

    #[derive(Default)]
    struct Machine(AtomicI64);

    impl Clock for Machine {
        fn now(&self) -> ClockTime {
            ClockTime(1_790_000_000_000_000_u64.saturating_add_signed(self.0.load(Ordering::Relaxed)))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_clock_jump_is_accepted_only_when_the_other_nodes_agree() {
        let machine = Arc::new(Machine::default());
        let clock = AgreedClock::new(machine.clone());
        let begin = clock.now();
        assert!(!clock.is_compared());
        let compare = || {
            for other in [2, 3] {
                clock.record(other, Some(begin));
            }
            clock.compare(1, &[1, 2, 3]);
        };
        compare();
        assert!(clock.is_compared());
        machine.0.store(48 * HOUR, Ordering::Relaxed);
        assert_eq!(clock.now(), begin);
        compare();
        assert_eq!((clock.now(), clock.skew_seconds()), (begin, Some(172_800.0)));
        machine.0.store(0, Ordering::Relaxed);
        assert_eq!(clock.now(), begin, "it was put right");
        compare();
        assert_eq!((clock.now(), clock.skew_seconds()), (begin, None));
    }

    #[tokio::test(start_paused = true)]
    async fn one_other_clock_alone_takes_no_node_along() {
        let clock = AgreedClock::new(Arc::new(Machine::default()));
        let begin = clock.now();
        for other in [2, 3] {
            clock.record(other, Some(begin));
        }
        clock.compare(1, &[1, 2, 3]);
        // Node 3 is gone, and node 2 an hour behind.
        clock.record(2, Some(ClockTime(begin.0.saturating_add_signed(-HOUR))));
        clock.compare(1, &[1, 2]);
        assert_eq!((clock.now(), clock.skew_seconds()), (begin, None));
        assert!(!clock.is_in_sync(2));
    }

    #[test]
    fn how_wrong_a_clock_is_can_be_read() {
        assert_eq!(describe_skew(7205.0), "its clock is 2h ahead of the other members'");
        assert_eq!(describe_skew(-61.0), "its clock is 1m 1s behind the other members'");
    }
}
