//! The clock as an input: the leader stamps records with it, and nothing else reads the time of day.

pub mod agreed;
pub mod jump_file;
mod jumps;
mod pace;

use node_domain::State;
use node_domain::ids::{ClockTime, Stamp, Times};
pub(crate) use pace::Pace;

/// A source of the time of day.
pub trait Clock: Send + Sync + 'static {
    /// Clock time, for dates that other systems write or read.
    fn now(&self) -> ClockTime;

    /// Log time, to compare with the stamps in `state`, which must be committed. It advances while no records are written.
    fn log_time(&self, state: &State) -> Stamp {
        state.stamp().max(self.now().as_stamp())
    }

    /// Clock time without recent forward jumps. Whatever deletes by age uses it.
    fn retention_time(&self) -> ClockTime {
        self.now()
    }

    /// Returns retention time, clock time and log time.
    fn times(&self, state: &State) -> Times {
        Times { retention: self.retention_time(), clock: self.now(), log: self.log_time(state) }
    }
}

impl std::fmt::Debug for dyn Clock {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Clock")
    }
}

/// The machine's clock. In a debug build `HOLDFAST_CLOCK_OFFSET_MS` puts it ahead or behind, so that a test can have a node whose
/// clock is wrong without setting the machine's.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> ClockTime {
        let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
        let now = since.map_or(0, |since| u64::try_from(since.as_micros()).unwrap_or(u64::MAX));
        ClockTime(now.saturating_add_signed(offset_us()))
    }
}

/// The clock offset for tests; always 0 in a release build.
fn offset_us() -> i64 {
    static OFFSET_US: std::sync::OnceLock<i64> = std::sync::OnceLock::new();
    if !cfg!(debug_assertions) {
        return 0;
    }
    *OFFSET_US.get_or_init(|| {
        let wanted = std::env::var("HOLDFAST_CLOCK_OFFSET_MS").ok().and_then(|text| text.parse::<i64>().ok());
        let offset_ms = wanted.unwrap_or(0);
        if offset_ms != 0 {
            tracing::warn!(offset_ms, "the clock of this node is off on purpose, for a test");
        }
        offset_ms.saturating_mul(1000)
    })
}
