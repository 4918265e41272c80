//! The memory and processor time that a node's process uses, read from `/proc`.

use super::ProcessCluster;
use std::path::{Path, PathBuf};
use std::time::Duration;

impl ProcessCluster {
    /// The resident set size (RSS) of a node.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn resident_bytes(&self, node: usize) -> u64 {
        let child = self.children[node].as_ref().expect("the node is running");
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).expect("a running node has a status");
        let resident =
            status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB")?.parse::<u64>().ok());
        resident.expect("the status has a VmRSS line") * 1024
    }

    /// The peak resident set size of a node.
    ///
    /// # Panics
    /// When it is not running.
    #[must_use]
    pub fn peak_memory_bytes(&self, node: usize) -> u64 {
        let child = self.children[node].as_ref().expect("the node is running");
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).expect("a running node has a status");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the status has a VmHWM line");
        let kib: u64 = line.trim_end_matches("kB").trim().parse().expect("VmHWM is a number");
        kib * 1024
    }

    /// The CPU time that a node has used so far.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn cpu_time(&self, node: usize) -> Duration {
        let child = self.children[node].as_ref().expect("the node is running");
        read_cpu_time(&PathBuf::from(format!("/proc/{}", child.id())))
    }

    /// The CPU time of those threads of a node that are named `thread`.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn thread_cpu_time(&self, node: usize, thread: &str) -> Duration {
        let child = self.children[node].as_ref().expect("the node is running");
        let threads = std::fs::read_dir(format!("/proc/{}/task", child.id())).expect("a running node has threads");
        let threads = threads.flatten().map(|entry| entry.path());
        let named = threads.filter(|task| std::fs::read_to_string(task.join("comm")).is_ok_and(|name| name.trim_end() == thread));
        named.map(|task| read_cpu_time(&task)).sum()
    }
}

/// Reads the CPU time of a process or thread from its directory in `/proc`.
fn read_cpu_time(folder: &Path) -> Duration {
    let status = std::fs::read_to_string(folder.join("stat")).expect("a running task has a stat file");
    // Skip the command name, which may contain any character. `utime` and `stime` are in hundredths of a second.
    let fields = status.rsplit(')').next().expect("the name is in brackets").split_whitespace();
    Duration::from_millis(fields.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("CPU ticks are a number") * 10).sum())
}
