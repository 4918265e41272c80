//! Samples disk space and file permissions on a blocking thread, so that a hung disk does not block health checks.

use super::{disk_space::DiskSpace, file_permissions};
use node_core::config::Config;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);

/// The period over which the disk's fill rate is measured.
const RATE_WINDOW: Duration = Duration::from_secs(86_400);
/// Minimum history for a forecast, because a node's first hours are not representative.
const RATE_WINDOW_MIN: Duration = Duration::from_secs(20 * 3600);
/// Minimum time between the samples kept for the fill rate.
const RATE_INTERVAL: Duration = Duration::from_secs(600);

/// The result of one disk check.
#[derive(Clone, Debug)]
pub(super) struct DiskSample {
    pub(super) taken_at: Instant,
    /// Space on the data directory's file system. `None` if it is inaccessible.
    pub(super) space: Option<DiskSpace>,
    /// Projected days until the disk is full, if usage is growing.
    pub(super) days_left: Option<f64>,
    /// The node's private paths that are world-readable.
    pub(super) exposed: Vec<PathBuf>,
}

/// The paths to check, and the latest sample.
pub(super) struct DiskMonitor {
    data: PathBuf,
    private: Vec<PathBuf>,
    newest: Mutex<DiskSample>,
    fill_rate: Mutex<FillRate>,
}

/// How fast the disk fills up.
#[derive(Default)]
struct FillRate {
    /// Sample times and free bytes, oldest first.
    samples: VecDeque<(Instant, u64)>,
}

impl FillRate {
    /// Records a sample, and returns the days until `free` bytes are used up at the last day's rate.
    fn days_left(&mut self, now: Instant, free: u64) -> Option<f64> {
        if self.samples.back().is_none_or(|(last, _)| now.duration_since(*last) >= RATE_INTERVAL) {
            self.samples.push_back((now, free));
        }
        while self.samples.front().is_some_and(|(first, _)| now.duration_since(*first) > RATE_WINDOW) {
            self.samples.pop_front();
        }
        let (since, before) = self.samples.front()?;
        let elapsed = now.duration_since(*since);
        let used = before.checked_sub(free).filter(|used| *used > 0)?;
        (elapsed >= RATE_WINDOW_MIN).then(|| free as f64 / used as f64 * elapsed.as_secs_f64() / 86_400.0)
    }
}

impl DiskMonitor {
    pub(super) fn new(config: &Config) -> DiskMonitor {
        let data = config.node.data.clone();
        let private = file_permissions::private_paths(config);
        let newest = Mutex::new(take_sample(&data, &private));
        DiskMonitor { data, private, newest, fill_rate: Mutex::default() }
    }

    pub(super) fn newest(&self) -> DiskSample {
        self.newest.lock().clone()
    }

    /// Samples periodically. If a check hangs, the previous sample remains and its age reveals that.
    pub(super) async fn run(self: Arc<Self>) {
        let mut ticker = tokio::time::interval(SAMPLE_INTERVAL);
        ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            ticker.tick().await;
            let monitor = Arc::clone(&self);
            if let Ok(mut sample) = raft::offload(move || take_sample(&monitor.data, &monitor.private)).await {
                sample.days_left = sample.space.and_then(|space| self.fill_rate.lock().days_left(sample.taken_at, space.free));
                *self.newest.lock() = sample;
            }
        }
    }
}

fn take_sample(data: &Path, private: &[PathBuf]) -> DiskSample {
    let exposed = private.iter().filter(|path| file_permissions::is_world_readable(path)).cloned().collect();
    DiskSample { taken_at: Instant::now(), space: DiskSpace::measure(data).ok(), days_left: None, exposed }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_days_left_follow_from_the_pace_of_the_last_day() {
        let mut filling = FillRate::default();
        let start = Instant::now();
        let hours = |hours: u64| start + Duration::from_secs(hours * 3600);
        assert_eq!(filling.days_left(start, 100 << 30), None);
        assert_eq!(filling.days_left(start + Duration::from_secs(60), 1 << 30), None, "a minute tells nothing");
        assert_eq!(filling.days_left(hours(2), 99 << 30), None, "nor do the first hours");
        assert_eq!(filling.days_left(hours(24), 90 << 30), Some(9.0));
        assert_eq!(filling.days_left(hours(48), 95 << 30), None, "there is more room than a day ago");
    }
}
