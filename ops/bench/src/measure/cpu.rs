//! Measures the CPU time of the servers, of this process, and of unrelated background processes on the machine.

use std::{
    path::{Path, PathBuf},
    time::Instant,
};

use super::Window;
use crate::error::BenchError;

/// The CPU usage during one trial.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CpuUsage {
    /// CPU seconds of the measured servers; `None` if their processes are unknown.
    pub(crate) servers: Option<f64>,
    /// CPU seconds of this process, the load generator.
    pub(crate) client: f64,
    /// The share of the machine used by this run's other servers; `None` if their processes are unknown.
    pub(crate) other_servers: Option<f64>,
    /// The share of the machine used by unrelated processes; `None` if they cannot be distinguished from the servers.
    pub(crate) background: Option<f64>,
}

/// The process IDs of a run's servers. `None` means that they are unknown.
#[derive(Clone, Debug)]
pub(crate) struct Servers {
    /// The servers whose CPU time is attributed to the workload.
    pub(crate) measured: Option<Vec<u32>>,
    /// The run's other servers.
    pub(crate) other_servers: Option<Vec<u32>>,
}

/// A sample of the cumulative CPU clock ticks.
struct Ticks {
    sampled_at: Instant,
    measured: u64,
    other_servers: u64,
    client: u64,
    /// Kernel threads. They are not counted as background load, because they perform disk writes for the servers.
    kernel: u64,
    busy: u64,
}

/// Measures the CPU usage during `window`.
pub(crate) async fn watch(servers: &Servers, window: Window) -> Result<CpuUsage, BenchError> {
    tokio::time::sleep_until(tokio::time::Instant::from_std(window.begin)).await;
    let before = Ticks::now(servers)?;
    tokio::time::sleep_until(tokio::time::Instant::from_std(window.end)).await;
    let after = Ticks::now(servers)?;
    // On a busy machine this task wakes late and samples a longer period, so the result is scaled to the window.
    let scale = window.length().as_secs_f64() / (after.sampled_at - before.sampled_at).as_secs_f64();
    let tick = scale / rustix::param::clock_ticks_per_second() as f64;
    let seconds = |ticks: fn(&Ticks) -> u64| ticks(&after).saturating_sub(ticks(&before)) as f64 * tick;
    let measured = seconds(|ticks| ticks.measured);
    let other_servers = seconds(|ticks| ticks.other_servers);
    let client = seconds(|ticks| ticks.client);
    let capacity = window.length().as_secs_f64() * std::thread::available_parallelism().map_or(1.0, |cores| cores.get() as f64);
    let known = measured + other_servers + client + seconds(|ticks| ticks.kernel);
    let background = (seconds(|ticks| ticks.busy) - known).max(0.0) / capacity;
    Ok(CpuUsage {
        servers: servers.measured.as_ref().map(|_| measured),
        client,
        other_servers: servers.other_servers.as_ref().map(|_| other_servers / capacity),
        background: (servers.measured.is_some() && servers.other_servers.is_some()).then_some(background),
    })
}

impl Ticks {
    fn now(servers: &Servers) -> Result<Ticks, BenchError> {
        let sampled_at = Instant::now();
        let sum = |pids: &Option<Vec<u32>>| {
            pids.iter().flatten().map(|pid| process_ticks(&pid.to_string())).sum::<Result<u64, BenchError>>()
        };
        let measured = sum(&servers.measured)?;
        let other_servers = sum(&servers.other_servers)?;
        Ok(Ticks {
            sampled_at,
            measured,
            other_servers,
            client: process_ticks("self")?,
            kernel: kernel_ticks()?,
            busy: machine_ticks()?,
        })
    }
}

/// The CPU time that these processes have used so far.
pub(crate) fn total_cpu_seconds(pids: &[u32]) -> Result<f64, BenchError> {
    let ticks = pids.iter().map(|pid| process_ticks(&pid.to_string())).sum::<Result<u64, BenchError>>()?;
    Ok(ticks as f64 / rustix::param::clock_ticks_per_second() as f64)
}

/// The ticks of one process, in user and kernel mode.
fn process_ticks(pid: &str) -> Result<u64, BenchError> {
    let path = PathBuf::from(format!("/proc/{pid}/stat"));
    let text = std::fs::read_to_string(&path).map_err(BenchError::io("read (has a server exited?)", &path))?;
    parse_process_ticks(&text)
        .ok_or_else(|| BenchError::Unexpected(format!("{} does not have the format of proc(5)", path.display())))
}

/// Adds fields 14 and 15 (`utime` and `stime`). Field 2, the name, may contain any character and ends at the last parenthesis.
fn parse_process_ticks(stat: &str) -> Option<u64> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_whitespace().skip(11);
    Some(fields.next()?.parse::<u64>().ok()? + fields.next()?.parse::<u64>().ok()?)
}

/// The ticks of all live kernel threads.
fn kernel_ticks() -> Result<u64, BenchError> {
    let path = Path::new("/proc");
    let entries = std::fs::read_dir(path).map_err(BenchError::io("read", path))?;
    // Entries that are not processes have no `stat` file, and neither has a process that has exited.
    let stats = entries.flatten().filter_map(|entry| std::fs::read_to_string(entry.path().join("stat")).ok());
    Ok(stats.filter(|stat| is_kernel_thread(stat)).filter_map(|stat| parse_process_ticks(&stat)).sum())
}

/// Whether field 9 has the `PF_KTHREAD` flag.
fn is_kernel_thread(stat: &str) -> bool {
    const KERNEL_THREAD: u64 = 0x0020_0000;
    let flags = stat.rsplit_once(')').and_then(|(_, after_name)| after_name.split_whitespace().nth(6)?.parse::<u64>().ok());
    flags.is_some_and(|flags| flags & KERNEL_THREAD != 0)
}

/// The ticks in which the machine was busy, including time stolen by the hypervisor.
fn machine_ticks() -> Result<u64, BenchError> {
    let path = Path::new("/proc/stat");
    let text = std::fs::read_to_string(path).map_err(BenchError::io("read", path))?;
    busy_ticks(&text).ok_or_else(|| BenchError::Unexpected("/proc/stat does not have the format of proc(5)".into()))
}

/// Adds user, nice, system, irq, softirq and steal. Omits idle and iowait.
fn busy_ticks(stat: &str) -> Option<u64> {
    let fields = stat.lines().next()?.strip_prefix("cpu ")?.split_whitespace().take(8);
    let fields: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
    (fields.len() == 8).then(|| fields.iter().sum::<u64>() - fields[3] - fields[4])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_name_may_contain_spaces_and_parentheses() {
        let stat = "12 (a) b (c)) S 1 12 12 0 -1 4194560 1 0 0 0 300 45 0 0 20 0 7 0 100";
        assert_eq!(parse_process_ticks(stat), Some(345));
        assert_eq!(parse_process_ticks("12 (a"), None);
    }

    #[test]
    fn kernel_threads_are_recognized_by_their_flag() {
        assert!(is_kernel_thread("9 (kworker/0:1) I 2 0 0 0 -1 69238880 0 0 0 0 0 7 0 0"));
        assert!(!is_kernel_thread("12 (a) b (c)) S 1 12 12 0 -1 4194560 1 0 0 0 300 45 0 0 20 0 7 0 100"));
    }

    #[test]
    fn idle_and_iowait_ticks_are_not_busy_time() {
        assert_eq!(busy_ticks("cpu  1 2 4 1000 500 8 16 32 0 0\ncpu0 9"), Some(63));
        assert_eq!(busy_ticks("cpu  1 2"), None);
    }

    #[test]
    fn the_proc_files_of_this_machine_can_be_parsed() {
        assert!(process_ticks("self").is_ok() && machine_ticks().is_ok());
    }
}
