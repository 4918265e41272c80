//! The raw disk baseline, a lower bound for write latency. One thread writes 1 KiB to a preallocated file and waits for
//! `fdatasync`.

use std::{
    fs::File,
    io::{self, Write},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Instant,
};

use tokio::task::JoinSet;

use super::{Window, stats::Stats};
use crate::{error::BenchError, testbed::VALUE_BYTES};

/// The size of a write-ahead log segment.
const FILE_BYTES: usize = 16 << 20;
const FILE_NAME: &str = "raw-disk";

/// A fully written file, so that overwriting it changes no metadata.
pub(crate) struct RawFile {
    file: Arc<File>,
}

impl RawFile {
    /// Creates the file and fills it with zeros.
    pub(crate) fn create(directory: &Path) -> Result<RawFile, BenchError> {
        let path: PathBuf = directory.join(FILE_NAME);
        let created = File::create(&path).and_then(|mut file| {
            file.write_all(&vec![0; FILE_BYTES])?;
            file.sync_all()?;
            Ok(file)
        });
        Ok(RawFile { file: Arc::new(created.map_err(BenchError::io("write", &path))?) })
    }

    /// Starts the single writer for one trial.
    pub(crate) fn start_load(&self, window: Window) -> JoinSet<Stats> {
        let file = Arc::clone(&self.file);
        let mut workers = JoinSet::new();
        workers.spawn_blocking(move || write(&file, window));
        workers
    }
}

fn write(file: &File, window: Window) -> Stats {
    let mut stats = Stats::new(1);
    for iteration in 0_u64.. {
        let started = Instant::now();
        if window.is_over(started) || stats.has_too_many_errors() {
            break;
        }
        let written = write_once(file, iteration);
        let finished = Instant::now();
        match written {
            Ok(()) if window.contains(finished) => stats.record_success(0, finished - started, 1),
            Ok(()) => {}
            Err(error) => stats.record_error(&error.to_string()),
        }
    }
    stats
}

fn write_once(file: &File, iteration: u64) -> io::Result<()> {
    let blocks = (FILE_BYTES / VALUE_BYTES) as u64;
    // Write different bytes each time, because a disk may skip a write that changes nothing.
    let bytes = [iteration as u8; VALUE_BYTES];
    file.write_all_at(&bytes, iteration % blocks * VALUE_BYTES as u64)?;
    file.sync_data()
}
