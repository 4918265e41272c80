//! How much room there is where the data lies: for bytes, and for files.

use super::Grade;
use std::io;
use std::path::Path;

/// Free bytes below which somebody should look, and below which writes will soon fail.
const BYTES_WARN: u64 = 2 << 30;
const BYTES_FAIL: u64 = 256 << 20;
/// Files that can still be made, below which somebody should look. At none, the system says that no space is left, whatever is free.
const FILES_WARN: u64 = 10_000;

/// Of one file system.
#[derive(Clone, Copy, Debug)]
pub struct Room {
    /// Bytes free and in all.
    pub free: u64,
    pub(crate) total: u64,
    /// Files that can still be made, where their number is limited.
    pub files: Option<u64>,
}

impl Room {
    /// That of the file system with this directory.
    pub fn of(directory: &Path) -> io::Result<Room> {
        let found = rustix::fs::statvfs(directory)?;
        let files = (found.f_files > 0).then_some(found.f_favail);
        Ok(Room { free: found.f_bavail * found.f_frsize, total: found.f_blocks * found.f_frsize, files })
    }

    pub fn grade(&self) -> Grade {
        match self.free {
            free if free < BYTES_FAIL => Grade::Fail,
            free if free < BYTES_WARN || self.has_few_files() => Grade::Warn,
            _ => Grade::Pass,
        }
    }

    /// What to say besides how many bytes are free; nothing where there is room for many files.
    pub fn for_files(&self) -> String {
        let files = self.files.filter(|_| self.has_few_files());
        files.map_or_else(String::new, |files| format!("; only {files} inodes are free: see `df -i`"))
    }

    fn has_few_files(&self) -> bool {
        self.files.is_some_and(|files| files < FILES_WARN)
    }
}
