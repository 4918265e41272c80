//! Preallocates segments and removes obsolete ones on a background thread.
//!
//! A segment is written with zeros, synced, renamed into place, and its directory synced. Appending to it later changes neither a length
//! nor an extent, so that `fdatasync` writes nothing but the bytes.

use std::{
    io,
    path::PathBuf,
    sync::Arc,
    thread::{self, JoinHandle},
};

use parking_lot::{Condvar, Mutex};

use super::{recovery::Spare, segment_path, temp_path};
use crate::disk::{Disk, DiskFile};
use crate::injected_bugs;

const FILL_BYTES: usize = 256 * 1024;
/// Small enough that zero-filling the next segment does not delay an append's sync.
const SYNC_EVERY_BYTES: u64 = 2 * 1024 * 1024;

/// Creates and removes the segments of one directory.
pub(crate) struct SegmentAllocator {
    shared: Arc<Shared>,
    thread: Mutex<Option<JoinHandle<()>>>,
    threaded: bool,
}

struct Shared {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    segment_bytes: u64,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    requested: Option<u64>,
    in_progress: Option<u64>,
    ready: Option<(u64, Arc<dyn DiskFile>)>,
    failure: Option<String>,
    remove: Vec<PathBuf>,
    stop: bool,
}

impl SegmentAllocator {
    /// With `threaded`, work runs on a helper thread. Otherwise it runs inline, for simulations.
    pub(crate) fn new(disk: Arc<dyn Disk>, dir: PathBuf, segment_bytes: u64, threaded: bool) -> io::Result<SegmentAllocator> {
        let shared = Arc::new(Shared { disk, dir, segment_bytes, state: Mutex::default(), changed: Condvar::new() });
        let thread = if threaded {
            let shared = Arc::clone(&shared);
            Some(thread::Builder::new().name("segments".to_owned()).spawn(move || shared.run())?)
        } else {
            None
        };
        Ok(SegmentAllocator { shared, thread: Mutex::new(thread), threaded })
    }

    /// Removes the surplus segments that recovery found, and keeps the spare one for the next rotation.
    ///
    /// The removal must not run in the background: these names are used again, and a late removal would delete the new segment. The
    /// directory is synced even if nothing was removed, because the last process may have ended before the spare's name was durable.
    pub(crate) fn finish_recovery(&self, surplus: &[PathBuf], spare: Option<Spare>) -> io::Result<()> {
        self.shared.unlink(surplus);
        self.shared.disk.sync_dir(&self.shared.dir)?;
        self.shared.state.lock().ready = spare;
        Ok(())
    }

    /// Requests that segment `id` be preallocated in the background.
    pub(crate) fn prepare(&self, id: u64) {
        let mut state = self.shared.state.lock();
        if self.threaded && state.ready.as_ref().is_none_or(|(ready, _)| *ready != id) {
            state.requested = Some(id);
            self.shared.changed.notify_all();
        }
    }

    /// Returns segment `id` with at least `capacity` zeroed bytes, creating it if it was not preallocated.
    pub(crate) fn take(&self, id: u64, capacity: u64) -> io::Result<Arc<dyn DiskFile>> {
        let prepared = {
            let mut state = self.shared.state.lock();
            while state.in_progress == Some(id) && !state.stop {
                self.shared.changed.wait(&mut state);
            }
            // Cancel any pending request, so that the helper does not create the segment a second time.
            state.requested = None;
            state.ready.take_if(|(ready, _)| *ready == id)
        };
        let Some((_, file)) = prepared else { return self.shared.create(id, capacity.max(self.shared.segment_bytes)) };
        let len = file.len()?;
        if len < capacity {
            zero_fill(&*file, len, capacity)?;
        }
        Ok(file)
    }

    /// Removes files in the background. Their names must never be used again.
    pub(crate) fn remove(&self, paths: Vec<PathBuf>) {
        if self.threaded {
            self.shared.state.lock().remove.extend(paths);
            self.shared.changed.notify_all();
        } else {
            self.shared.remove(&paths);
        }
    }

    /// Returns whether the next segment is preallocated, and the error if the last attempt failed.
    pub(crate) fn spare_status(&self) -> (bool, Option<String>) {
        let state = self.shared.state.lock();
        (state.ready.is_some(), state.failure.clone())
    }

    /// Lets the helper thread finish its queued work, and joins it. It changes no file in the directory after that.
    pub(crate) fn stop(&self) {
        self.shared.state.lock().stop = true;
        self.shared.changed.notify_all();
        if let Some(thread) = self.thread.lock().take() {
            // A panic of the helper has been printed; there is nothing more to do about it here.
            let _ = thread.join();
        }
    }
}

impl Drop for SegmentAllocator {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    fn run(&self) {
        let mut state = self.state.lock();
        loop {
            if let Some(id) = state.requested.take() {
                state.in_progress = Some(id);
                drop(state);
                let result = self.create(id, self.segment_bytes);
                state = self.state.lock();
                state.in_progress = None;
                match result {
                    Ok(file) => {
                        state.ready = Some((id, file));
                        state.failure = None;
                    }
                    // Not fatal yet: `take` retries and returns the error.
                    Err(error) => state.failure = Some(error.to_string()),
                }
                self.changed.notify_all();
            } else if !state.remove.is_empty() {
                let paths = std::mem::take(&mut state.remove);
                drop(state);
                self.remove(&paths);
                state = self.state.lock();
            } else if state.stop {
                return;
            } else {
                self.changed.wait(&mut state);
            }
        }
    }

    fn create(&self, id: u64, capacity: u64) -> io::Result<Arc<dyn DiskFile>> {
        let temp = temp_path(&self.dir, id);
        let path = segment_path(&self.dir, id);
        if self.disk.exists(&temp)? {
            self.disk.remove(&temp)?;
        }
        let file = self.disk.create_new(&temp)?;
        let filled = zero_fill(&*file, 0, capacity).and_then(|()| self.disk.rename(&temp, &path));
        if let Err(error) = filled {
            // Frees the space in case the disk is full. Only the first error matters.
            let _ = self.disk.remove(&temp);
            return Err(error);
        }
        if !injected_bugs::is_active("no-directory-sync") {
            self.disk.sync_dir(&self.dir)?;
        }
        Ok(file)
    }

    fn remove(&self, paths: &[PathBuf]) {
        self.unlink(paths);
        if let Err(error) = self.disk.sync_dir(&self.dir) {
            tracing::warn!(dir = %self.dir.display(), %error, "the removal of segments was not synced");
        }
    }

    /// Removes the oldest first, so that a crash leaves a contiguous suffix of the log.
    fn unlink(&self, paths: &[PathBuf]) {
        for path in paths {
            // The file may already be gone, along with the whole directory.
            if let Err(error) = self.disk.remove(path)
                && error.kind() != io::ErrorKind::NotFound
            {
                tracing::warn!(path = %path.display(), %error, "a segment that is no longer needed was not removed");
            }
        }
    }
}

/// Writes zeros over `from..to`, and syncs them.
pub(crate) fn zero_fill(file: &dyn DiskFile, from: u64, to: u64) -> io::Result<()> {
    let zeros = vec![0; FILL_BYTES];
    let mut offset = from;
    let mut synced = from;
    while offset < to {
        let count = (to - offset).min(FILL_BYTES as u64);
        file.write_all_at(&zeros[..usize::try_from(count).map_err(io::Error::other)?], offset)?;
        offset += count;
        if offset - synced >= SYNC_EVERY_BYTES {
            file.sync_data()?;
            synced = offset;
        }
    }
    file.sync_data()
}
