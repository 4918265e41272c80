//! The memory and processor time that a node's process uses, read from `/proc`.

use super::ProcessCluster;
use std::path::{Path, PathBuf};
use std::time::Duration;

impl ProcessCluster {
    /// Memory that a node takes, as the kernel counts it.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn resident_bytes(&self, node: usize) -> u64 {
        let child = self.children[node].as_ref().expect("only a running node takes memory");
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).expect("a running node has a status");
        let resident =
            status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.trim().strip_suffix(" kB")?.parse::<u64>().ok());
        resident.expect("the kernel says what a process takes") * 1024
    }

    /// The most memory that a running node has had so far.
    ///
    /// # Panics
    /// When it is not running.
    #[must_use]
    pub fn peak_memory_bytes(&self, node: usize) -> u64 {
        let child = self.children[node].as_ref().expect("only a running node has memory");
        let status = std::fs::read_to_string(format!("/proc/{}/status", child.id())).expect("the system tells of processes");
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).expect("the system counts memory");
        let kib: u64 = line.trim_end_matches("kB").trim().parse().expect("memory is a number");
        kib * 1024
    }

    /// How long processors have worked for it so far.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn processor_time(&self, node: usize) -> Duration {
        let child = self.children[node].as_ref().expect("only a running node works");
        worked(&PathBuf::from(format!("/proc/{}", child.id())))
    }

    /// The same for its threads of this name.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn processor_time_of(&self, node: usize, thread: &str) -> Duration {
        let child = self.children[node].as_ref().expect("only a running node works");
        let threads = std::fs::read_dir(format!("/proc/{}/task", child.id())).expect("a running node has threads");
        let threads = threads.flatten().map(|entry| entry.path());
        let named = threads.filter(|own| std::fs::read_to_string(own.join("comm")).is_ok_and(|name| name.trim_end() == thread));
        named.map(|own| worked(&own)).sum()
    }
}

/// How long processors have worked for a process or a thread, by its folder in /proc.
fn worked(folder: &Path) -> Duration {
    let status = std::fs::read_to_string(folder.join("stat")).expect("what runs has a status");
    // Behind the name, which may hold anything: hundredths of a second in user space and in the kernel.
    let figures = status.rsplit(')').next().expect("the name is in brackets").split_whitespace();
    Duration::from_millis(figures.skip(11).take(2).map(|ticks| ticks.parse::<u64>().expect("a count") * 10).sum())
}
