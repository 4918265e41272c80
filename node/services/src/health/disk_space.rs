//! How much room there is where the data lies: for bytes, and for files.

use super::Grade;
use std::io;
use std::path::Path;

/// Free bytes below which somebody should look, and below which writes will soon fail.
const BYTES_WARN: u64 = 2 << 30;
const BYTES_FAIL: u64 = 256 << 20;
/// Files that can still be made, below which somebody should look. At none, the system says that no space is left, whatever is free.
const INODES_WARN: u64 = 10_000;

/// Of one file system.
#[derive(Clone, Copy, Debug)]
pub struct DiskSpace {
    /// Bytes free and in all.
    pub free: u64,
    pub(crate) total: u64,
    /// Files that can still be made, where their number is limited.
    pub inodes: Option<u64>,
}

impl DiskSpace {
    /// That of the file system with this directory.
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

    /// What to say besides how many bytes are free; nothing where there is room for many files.
    pub fn inode_warning(&self) -> String {
        let inodes = self.inodes.filter(|_| self.is_low_on_inodes());
        inodes.map_or_else(String::new, |inodes| format!("; only {inodes} inodes are free: see `df -i`"))
    }

    fn is_low_on_inodes(&self) -> bool {
        self.inodes.is_some_and(|inodes| inodes < INODES_WARN)
    }
}
