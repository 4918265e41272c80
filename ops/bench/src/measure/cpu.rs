//! Processor time: of the servers, of this process, and of whoever else was busy on the machine.

use std::{
    path::{Path, PathBuf},
    time::Instant,
};

use super::Window;
use crate::error::Fault;

/// Processor seconds spent in one slot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Spent {
    /// By the servers that were measured; `None` where they are not known.
    pub(crate) servers: Option<f64>,
    /// By this process: making the calls.
    pub(crate) own: f64,
    /// Share of the whole machine that the other servers of this run took; `None` where they are not known.
    pub(crate) waiting: Option<f64>,
    /// Share of the whole machine that others took; `None` where the servers cannot be told from them.
    pub(crate) foreign: Option<f64>,
}

/// The servers of a run, by the ids of their processes. `None` stands for servers whose processes are not known.
#[derive(Clone, Debug)]
pub(crate) struct Servers {
    /// Those that a slot measures.
    pub(crate) measured: Option<Vec<u32>>,
    /// All others: they wait.
    pub(crate) waiting: Option<Vec<u32>>,
}

/// Ticks so far.
struct Ticks {
    at: Instant,
    measured: u64,
    waiting: u64,
    own: u64,
    /// Of the kernel's threads: what they write to the disk, somebody has asked for.
    kernel: u64,
    busy: u64,
}

/// Watches one slot from its beginning to its end.
pub(crate) async fn watch(servers: &Servers, window: Window) -> Result<Spent, Fault> {
    tokio::time::sleep_until(tokio::time::Instant::from_std(window.begin)).await;
    let before = Ticks::now(servers)?;
    tokio::time::sleep_until(tokio::time::Instant::from_std(window.end)).await;
    let after = Ticks::now(servers)?;
    // On a busy machine this task wakes late, and counts more than the slot.
    let late = window.length().as_secs_f64() / (after.at - before.at).as_secs_f64();
    let tick = late / rustix::param::clock_ticks_per_second() as f64;
    let seconds = |ticks: fn(&Ticks) -> u64| ticks(&after).saturating_sub(ticks(&before)) as f64 * tick;
    let measured = seconds(|ticks| ticks.measured);
    let waiting = seconds(|ticks| ticks.waiting);
    let own = seconds(|ticks| ticks.own);
    let capacity = window.length().as_secs_f64() * std::thread::available_parallelism().map_or(1.0, |cores| cores.get() as f64);
    let known = measured + waiting + own + seconds(|ticks| ticks.kernel);
    let foreign = (seconds(|ticks| ticks.busy) - known).max(0.0) / capacity;
    Ok(Spent {
        servers: servers.measured.as_ref().map(|_| measured),
        own,
        waiting: servers.waiting.as_ref().map(|_| waiting / capacity),
        foreign: (servers.measured.is_some() && servers.waiting.is_some()).then_some(foreign),
    })
}

impl Ticks {
    fn now(servers: &Servers) -> Result<Ticks, Fault> {
        let at = Instant::now();
        let sum = |ids: &Option<Vec<u32>>| ids.iter().flatten().map(|id| process(&id.to_string())).sum::<Result<u64, Fault>>();
        let measured = sum(&servers.measured)?;
        let waiting = sum(&servers.waiting)?;
        Ok(Ticks { at, measured, waiting, own: process("self")?, kernel: kernel()?, busy: machine()? })
    }
}

/// Seconds that processors have worked for these processes so far.
pub(crate) fn seconds_of(ids: &[u32]) -> Result<f64, Fault> {
    let ticks = ids.iter().map(|id| process(&id.to_string())).sum::<Result<u64, Fault>>()?;
    Ok(ticks as f64 / rustix::param::clock_ticks_per_second() as f64)
}

/// Ticks of one process, in user and in kernel mode.
fn process(id: &str) -> Result<u64, Fault> {
    let path = PathBuf::from(format!("/proc/{id}/stat"));
    let text = std::fs::read_to_string(&path).map_err(Fault::io("read (has a server ended?)", &path))?;
    ticks_of_process(&text).ok_or_else(|| Fault::Unexpected(format!("{} is not as proc(5) says", path.display())))
}

/// Fields 14 and 15; the second field, the name, may hold anything and ends at the last parenthesis.
fn ticks_of_process(stat: &str) -> Option<u64> {
    let (_, after_name) = stat.rsplit_once(')')?;
    let mut fields = after_name.split_whitespace().skip(11);
    Some(fields.next()?.parse::<u64>().ok()? + fields.next()?.parse::<u64>().ok()?)
}

/// Ticks of all threads of the kernel that are alive.
fn kernel() -> Result<u64, Fault> {
    let path = Path::new("/proc");
    let entries = std::fs::read_dir(path).map_err(Fault::io("read", path))?;
    // Entries that are no processes have no such file, and a process that has ended has none any more.
    let stats = entries.flatten().filter_map(|entry| std::fs::read_to_string(entry.path().join("stat")).ok());
    Ok(stats.filter(|stat| is_of_the_kernel(stat)).filter_map(|stat| ticks_of_process(&stat)).sum())
}

/// Field 9 has the flag `PF_KTHREAD`.
fn is_of_the_kernel(stat: &str) -> bool {
    const KERNEL_THREAD: u64 = 0x0020_0000;
    let flags = stat.rsplit_once(')').and_then(|(_, after_name)| after_name.split_whitespace().nth(6)?.parse::<u64>().ok());
    flags.is_some_and(|flags| flags & KERNEL_THREAD != 0)
}

/// Ticks that the machine was not idle, or was taken away by its host.
fn machine() -> Result<u64, Fault> {
    let path = Path::new("/proc/stat");
    let text = std::fs::read_to_string(path).map_err(Fault::io("read", path))?;
    busy_ticks(&text).ok_or_else(|| Fault::Unexpected("/proc/stat is not as proc(5) says".into()))
}

/// user, nice, system, (idle, iowait,) irq, softirq, steal.
fn busy_ticks(stat: &str) -> Option<u64> {
    let fields = stat.lines().next()?.strip_prefix("cpu ")?.split_whitespace().take(8);
    let fields: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
    (fields.len() == 8).then(|| fields.iter().sum::<u64>() - fields[3] - fields[4])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_may_have_any_name() {
        let stat = "12 (a) b (c)) S 1 12 12 0 -1 4194560 1 0 0 0 300 45 0 0 20 0 7 0 100";
        assert_eq!(ticks_of_process(stat), Some(345));
        assert_eq!(ticks_of_process("12 (a"), None);
    }

    #[test]
    fn threads_of_the_kernel_are_known_by_a_flag() {
        assert!(is_of_the_kernel("9 (kworker/0:1) I 2 0 0 0 -1 69238880 0 0 0 0 0 7 0 0"));
        assert!(!is_of_the_kernel("12 (a) b (c)) S 1 12 12 0 -1 4194560 1 0 0 0 300 45 0 0 20 0 7 0 100"));
    }

    #[test]
    fn waiting_is_not_being_busy() {
        assert_eq!(busy_ticks("cpu  1 2 4 1000 500 8 16 32 0 0\ncpu0 9"), Some(63));
        assert_eq!(busy_ticks("cpu  1 2"), None);
    }

    #[test]
    fn this_machine_is_understood() {
        assert!(process("self").is_ok() && machine().is_ok());
    }
}
