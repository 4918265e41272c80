//! Free bytes and inodes on the data directory's file system.

use super::Grade;
use std::io;
use std::path::Path;

/// Free bytes below which the indicator warns, and below which it fails because writes soon will.
const BYTES_WARN: u64 = 2 << 30;
const BYTES_FAIL: u64 = 256 << 20;
/// Free inodes below which the indicator warns. With none left, the system reports a full disk regardless of free bytes.
const INODES_WARN: u64 = 10_000;

/// The free space of one file system.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    /// Available bytes.
    pub free: u64,
    pub(crate) total: u64,
    /// Available inodes, if the file system limits them.
    pub inodes: Option<u64>,
}

impl DiskSpace {
    /// Measures the file system that contains `directory`.
    pub fn measure(directory: &Path) -> io::Result<DiskSpace> {
        let stats = rustix::fs::statvfs(directory)?;
        let inodes = (stats.f_files > 0).then_some(stats.f_favail);
        Ok(DiskSpace { free: stats.f_bavail * stats.f_frsize, total: stats.f_blocks * stats.f_frsize, inodes })
    }

    pub fn grade(&self) -> Grade {
        match self.free {
            free if free < BYTES_FAIL => Grade::Fail,
            free if free < BYTES_WARN || self.is_low_on_inodes() => Grade::Warn,
            _ => Grade::Pass,
        }
    }

    /// Returns a message suffix if inodes are low, and an empty string otherwise.
    pub fn inode_warning(&self) -> String {
        let inodes = self.inodes.filter(|_| self.is_low_on_inodes());
        inodes.map_or_else(String::new, |inodes| format!("; only {inodes} inodes are free: see `df -i`"))
    }

    fn is_low_on_inodes(&self) -> bool {
        self.inodes.is_some_and(|inodes| inodes < INODES_WARN)
    }
}
