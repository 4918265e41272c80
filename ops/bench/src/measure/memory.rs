//! Reads the resident memory of processes from `/proc`.

use std::{path::PathBuf, time::Duration};

use tokio::process::Child;

use crate::error::BenchError;

/// How often the memory of a short-lived program is sampled.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// Reads the memory usage of a set of servers.
pub(crate) struct MemoryMonitor {
    pids: Vec<u32>,
}

/// The resident memory in MiB of one process, or the maximum over several.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Memory {
    pub(crate) now: f64,
    pub(crate) peak: f64,
    /// The part of `now` that is not backed by a file.
    pub(crate) anonymous: f64,
}

impl MemoryMonitor {
    pub(crate) fn new(pids: &[u32]) -> Result<MemoryMonitor, BenchError> {
        if pids.is_empty() {
            return Err(BenchError::Unexpected("no server is running".into()));
        }
        Ok(MemoryMonitor { pids: pids.to_vec() })
    }

    /// The maximum of each value over all servers.
    pub(crate) fn largest(&self) -> Result<Memory, BenchError> {
        let mut largest = Memory::default();
        for id in &self.pids {
            let memory = read_memory(*id).ok_or_else(|| BenchError::Unexpected(format!("server {id} has exited")))?;
            largest = Memory {
                now: largest.now.max(memory.now),
                peak: largest.peak.max(memory.peak),
                anonymous: largest.anonymous.max(memory.anonymous),
            };
        }
        Ok(largest)
    }

    /// The current memory of each server, in MiB.
    pub(crate) fn each(&self) -> Result<Vec<f64>, BenchError> {
        let now = |id: &u32| {
            read_memory(*id).map(|memory| memory.now).ok_or_else(|| BenchError::Unexpected(format!("server {id} has exited")))
        };
        self.pids.iter().map(now).collect()
    }

    /// Resets the kernel's high-water mark of each server.
    pub(crate) fn reset_peaks(&self) -> Result<(), BenchError> {
        for id in &self.pids {
            let path = PathBuf::from(format!("/proc/{id}/clear_refs"));
            std::fs::write(&path, "5").map_err(BenchError::io("write to", &path))?;
        }
        Ok(())
    }
}

/// Waits for a program to exit, and returns its peak memory.
pub(crate) async fn peak_mib_until_exit(child: &mut Child) -> std::io::Result<f64> {
    let id = child.id().unwrap_or(0);
    let mut peak: f64 = 0.0;
    loop {
        peak = peak.max(read_memory(id).unwrap_or_default().peak);
        if let Ok(exit) = tokio::time::timeout(SAMPLE_INTERVAL, child.wait()).await {
            return exit.map(|_| peak);
        }
    }
}

fn read_memory(id: u32) -> Option<Memory> {
    parse(&std::fs::read_to_string(format!("/proc/{id}/status")).ok()?)
}

fn parse(status: &str) -> Option<Memory> {
    let field = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name))?;
        let kib: f64 = line.trim_start_matches(':').trim().strip_suffix(" kB")?.parse().ok()?;
        Some(kib / 1024.0)
    };
    Some(Memory { now: field("VmRSS")?, peak: field("VmHWM")?, anonymous: field("RssAnon")? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_parsed_from_the_proc_status_format() {
        let memory = parse("Name:\tx\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\nRssAnon:\t     512 kB\n").unwrap();
        assert_eq!((memory.now, memory.peak, memory.anonymous), (1.0, 2.0, 0.5));
        assert!(parse("Name:\tx\n").is_none());
        assert!(read_memory(std::process::id()).unwrap().peak > 1.0);
    }
}
