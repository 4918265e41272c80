//! A disk wrapper that limits read bandwidth, so that background scans do not slow down other I/O.

use std::{
    io,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

use super::{Disk, DiskFile};

/// Bytes read between two checks of the rate limit.
const CHUNK_BYTES: usize = 256 * 1024;
/// The most idle time that is credited towards later reads.
const BURST_MAX: Duration = Duration::from_millis(100);

/// A limit on bytes per second, shared by all its readers.
pub struct ReadThrottle {
    bytes_per_second: u64,
    state: Mutex<ThrottleState>,
    on_cancel: Condvar,
}

struct ThrottleState {
    /// The total read so far.
    bytes: u64,
    /// When the reads so far would have finished at the allowed rate.
    due: Instant,
    cancelled: bool,
}

impl ReadThrottle {
    /// Creates a throttle. A rate of 0 is treated as 1.
    #[must_use]
    pub fn new(bytes_per_second: u64) -> ReadThrottle {
        let state = Mutex::new(ThrottleState { bytes: 0, due: Instant::now(), cancelled: false });
        ReadThrottle { bytes_per_second: bytes_per_second.max(1), state, on_cancel: Condvar::new() }
    }

    /// Accounts for bytes that were read, and blocks until the rate allows them.
    ///
    /// # Errors
    /// `Interrupted` once the throttle is cancelled.
    pub fn consume(&self, bytes: u64) -> io::Result<()> {
        let mut state = self.state.lock();
        state.bytes += bytes;
        let now = Instant::now();
        let from = state.due.max(now.checked_sub(BURST_MAX).unwrap_or(now));
        state.due = from + Duration::from_secs_f64(bytes as f64 / self.bytes_per_second as f64);
        let due = state.due;
        while !state.cancelled && !self.on_cancel.wait_until(&mut state, due).timed_out() {}
        if state.cancelled { Err(io::ErrorKind::Interrupted.into()) } else { Ok(()) }
    }

    /// Bytes that were read so far.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.state.lock().bytes
    }

    /// Sleeps for `time`, or until the throttle is cancelled. Returns whether it is cancelled.
    pub fn sleep(&self, time: Duration) -> bool {
        let until = Instant::now() + time;
        let mut state = self.state.lock();
        while !state.cancelled && !self.on_cancel.wait_until(&mut state, until).timed_out() {}
        state.cancelled
    }

    /// Wakes all waiters, and makes current and future reads fail.
    pub fn cancel(&self) {
        self.state.lock().cancelled = true;
        self.on_cancel.notify_all();
    }
}

/// Throttles the reads of another disk. All other operations pass through unchanged.
pub struct ThrottledDisk {
    disk: Arc<dyn Disk>,
    throttle: Arc<ReadThrottle>,
}

impl ThrottledDisk {
    /// Wraps `disk`, and limits its reads with `throttle`.
    #[must_use]
    pub fn new(disk: Arc<dyn Disk>, throttle: Arc<ReadThrottle>) -> ThrottledDisk {
        ThrottledDisk { disk, throttle }
    }

    fn wrap(&self, file: Arc<dyn DiskFile>) -> Arc<dyn DiskFile> {
        Arc::new(ThrottledFile { file, throttle: self.throttle.clone() })
    }
}

impl Disk for ThrottledDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.disk.list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(path).map(|file| self.wrap(file))
    }

    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.create_new(path).map(|file| self.wrap(file))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }
}

struct ThrottledFile {
    file: Arc<dyn DiskFile>,
    throttle: Arc<ReadThrottle>,
}

impl DiskFile for ThrottledFile {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut read = 0;
        while read < bytes.len() {
            let end = bytes.len().min(read + CHUNK_BYTES);
            let count = self.file.read_at(&mut bytes[read..end], offset + read as u64)?;
            self.throttle.consume(count as u64)?;
            read += count;
            if read < end {
                break;
            }
        }
        Ok(read)
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        self.file.len()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryDisk;
    use crate::disk::read_all;

    fn disk_with(bytes: &[u8], pace: &Arc<ReadThrottle>) -> (Arc<dyn Disk>, ThrottledDisk) {
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        disk.create_dir_all(Path::new("/d")).unwrap();
        disk.create_new(Path::new("/d/file")).unwrap().write_all_at(bytes, 0).unwrap();
        (disk.clone(), ThrottledDisk::new(disk, pace.clone()))
    }

    #[test]
    fn a_file_reads_as_it_is_and_takes_its_time() {
        let bytes: Vec<u8> = (0..3 * CHUNK_BYTES + 17).map(|at| (at % 251) as u8).collect();
        let pace = Arc::new(ReadThrottle::new(4 << 20));
        let (_, throttled) = disk_with(&bytes, &pace);
        let began = Instant::now();
        let read = read_all(&*throttled.open(Path::new("/d/file")).unwrap(), u64::MAX).unwrap();
        assert!(read == bytes);
        assert_eq!(pace.bytes(), bytes.len() as u64);
        // 0.19 s at this pace, less what was saved up.
        assert!(began.elapsed() >= Duration::from_millis(80), "{:?}", began.elapsed());
    }

    #[test]
    fn cancelling_the_throttle_wakes_a_waiting_reader() {
        let pace = Arc::new(ReadThrottle::new(1));
        let (_, throttled) = disk_with(&[1; 4096], &pace);
        let reader = std::thread::spawn(move || read_all(&*throttled.open(Path::new("/d/file")).unwrap(), u64::MAX).map(drop));
        pace.cancel();
        assert_eq!(reader.join().unwrap().unwrap_err().kind(), io::ErrorKind::Interrupted);
        assert!(pace.sleep(Duration::from_secs(3600)));
    }
}
