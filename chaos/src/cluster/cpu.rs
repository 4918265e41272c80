//! Measures the CPU usage of the nodes' processes.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

/// `USER_HZ`, the unit of the times in `/proc`. It is 100 on every supported platform.
const TICKS_PER_SECOND: u64 = 100;
/// The index of `utime` among the fields after the process name in `/proc/PID/stat`. `stime` follows. See proc_pid_stat(5).
const USER_TICKS_FIELD: usize = 11;

/// The CPU time of one node, across restarts.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct CpuMeter {
    /// The total of the processes that have exited.
    exited: Duration,
    /// The last sample of the current process.
    current: Duration,
}

impl CpuMeter {
    /// Samples the process. If it no longer exists, the last sample is kept.
    pub(crate) fn sample(&mut self, process: Option<u32>) {
        let stat = process.and_then(|process| std::fs::read_to_string(format!("/proc/{process}/stat")).ok());
        self.current = stat.as_deref().and_then(parse_cpu_time).unwrap_or(self.current);
    }

    /// Call this once the process has been reaped.
    pub(crate) fn record_exit(&mut self) {
        self.exited += std::mem::take(&mut self.current);
    }

    pub(crate) fn total(&self) -> Duration {
        self.exited + self.current
    }
}

/// Returns user plus system time from `/proc/PID/stat`. The process name, in parentheses, may contain any character.
fn parse_cpu_time(stat: &str) -> Option<Duration> {
    let (_, rest) = stat.rsplit_once(") ")?;
    let mut ticks = rest.split(' ').skip(USER_TICKS_FIELD);
    let total = ticks.next()?.parse::<u64>().ok()? + ticks.next()?.trim().parse::<u64>().ok()?;
    Some(Duration::from_millis(total * 1_000 / TICKS_PER_SECOND))
}

/// The nodes' CPU usage while the workload ran.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct CpuUsage {
    /// The average number of busy cores: CPU time divided by wall time.
    pub(crate) cores: f64,
    /// The number of cores of the machine.
    #[serde(rename = "cores_there")]
    pub(crate) cores_total: usize,
    pub(crate) cpu_ms: u64,
    pub(crate) wall_ms: u64,
}

/// A measurement interval.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CpuWindow {
    began: Instant,
    before: Duration,
}

impl CpuWindow {
    /// Starts the interval. `before` is the nodes' total CPU time so far.
    pub(crate) fn open(before: Duration) -> CpuWindow {
        CpuWindow { began: Instant::now(), before }
    }

    /// Ends the interval. `after` is the nodes' total CPU time so far.
    pub(crate) fn close(&self, after: Duration) -> CpuUsage {
        let cpu = after.saturating_sub(self.before);
        let wall = self.began.elapsed();
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        CpuUsage {
            cores: cpu.as_secs_f64() / wall.as_secs_f64().max(f64::EPSILON),
            cores_total: std::thread::available_parallelism().map_or(1, usize::from),
            cpu_ms: ms(cpu),
            wall_ms: ms(wall),
        }
    }
}

impl std::fmt::Display for CpuUsage {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seconds = |ms: u64| ms as f64 / 1_000.0;
        let CpuUsage { cores, cores_total, cpu_ms, wall_ms } = self;
        write!(
            formatter,
            "cores kept busy by the nodes: {cores:.2} of {cores_total} ({:.1} s of CPU time in {:.1} s)",
            seconds(*cpu_ms),
            seconds(*wall_ms)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_is_parsed_whatever_the_process_name() {
        let stat = "7 (a) b) S 1 7 7 0 -1 4194560 100 0 0 0 250 50 9 9 20 0 8 0 123 456 7\n";
        assert_eq!(parse_cpu_time(stat), Some(Duration::from_secs(3)));
        assert_eq!(parse_cpu_time("7 (short) S 1"), None);
    }

    #[test]
    fn an_exited_process_is_counted_once() {
        let mut meter = CpuMeter { exited: Duration::from_secs(1), current: Duration::from_secs(2) };
        meter.record_exit();
        meter.sample(None);
        meter.record_exit();
        assert_eq!(meter.total(), Duration::from_secs(3));
    }

    #[test]
    fn cores_are_cpu_time_divided_by_wall_time() {
        let window = CpuWindow { began: Instant::now() - Duration::from_secs(10), before: Duration::from_secs(5) };
        let cpu_usage = window.close(Duration::from_secs(20));
        assert!((1.4..=1.5).contains(&cpu_usage.cores), "{cpu_usage}");
    }
}
