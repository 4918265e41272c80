//! Throttles a node's disk writes with a cgroup.

use std::path::{Path, PathBuf};

use crate::error::RunError;

const BLKIO_ROOT: &str = "/sys/fs/cgroup/blkio";
const RATE_LIMIT_FILE: &str = "blkio.throttle.write_iops_device";
const STATISTICS_FILE: &str = "blkio.throttle.io_serviced";
const REMEDY: &str = "Check that /sys/fs/cgroup/blkio is writable, or use a plan without slow-disk.";

/// A cgroup of the v1 blkio controller. Dropping it removes the cgroup if its processes have exited.
#[derive(Debug)]
pub(crate) struct Throttle(PathBuf);

impl Throttle {
    /// Whether this machine has the controller, and the runner may use it.
    pub(crate) fn is_possible() -> bool {
        // The controller may be mounted read-only, so try to create a cgroup.
        Path::new(BLKIO_ROOT).join("cgroup.procs").exists()
            && Throttle::create(&format!("hf-trial-{}", std::process::id())).is_ok()
    }

    pub(crate) fn create(name: &str) -> Result<Throttle, RunError> {
        let path = Path::new(BLKIO_ROOT).join(name);
        std::fs::create_dir_all(&path).map_err(RunError::io("create", &path)).map_err(RunError::harness(REMEDY))?;
        Ok(Throttle(path))
    }

    /// Moves a process into the cgroup. Its future threads and children follow it.
    pub(crate) fn add_process(&self, process: u32) -> Result<(), RunError> {
        self.write("cgroup.procs", &process.to_string())
    }

    /// Limits the write operations per second on `device`. 0 removes the limit.
    pub(crate) fn limit_writes_per_second(&self, device: &str, writes: u32) -> Result<(), RunError> {
        self.write(RATE_LIMIT_FILE, &format!("{device} {writes}"))
    }

    /// The number of write operations on `device` so far.
    pub(crate) fn writes_served(&self, device: &str) -> u64 {
        let text = std::fs::read_to_string(self.0.join(STATISTICS_FILE)).unwrap_or_default();
        let line = text.lines().find(|line| line.starts_with(&format!("{device} Write ")));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }

    fn write(&self, file: &str, text: &str) -> Result<(), RunError> {
        let path = self.0.join(file);
        std::fs::write(&path, text).map_err(RunError::io("write", &path)).map_err(RunError::harness(REMEDY))
    }
}

impl Drop for Throttle {
    fn drop(&mut self) {
        // If a process is still exiting, the cgroup stays behind, which is harmless.
        let _ = std::fs::remove_dir(&self.0);
    }
}
