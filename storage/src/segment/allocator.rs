//! Makes segments ahead of their use, on a thread of its own, and removes those that are done with.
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
/// Small enough that an append's sync is not kept waiting behind the filling of the next segment.
const SYNC_EVERY_BYTES: u64 = 2 * 1024 * 1024;

/// Makes and removes the segments of one directory.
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
    /// With `threaded`, work is done on a helper thread; without, when it is asked for (simulations).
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

    /// Asks for segment `id` to be made in the background.
    pub(crate) fn prepare(&self, id: u64) {
        let mut state = self.shared.state.lock();
        if self.threaded && state.ready.as_ref().is_none_or(|(ready, _)| *ready != id) {
            state.requested = Some(id);
            self.shared.changed.notify_all();
        }
    }

    /// Segment `id` with at least `capacity` bytes of zeros: the one made ahead, or one made now.
    pub(crate) fn take(&self, id: u64, capacity: u64) -> io::Result<Arc<dyn DiskFile>> {
        let prepared = {
            let mut state = self.shared.state.lock();
            while state.in_progress == Some(id) && !state.stop {
                self.shared.changed.wait(&mut state);
            }
            // Whatever is still wanted is made here: the helper must not make it a second time.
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

    /// Whether the next segment is already made, and if its making failed, why.
    pub(crate) fn spare_status(&self) -> (bool, Option<String>) {
        let state = self.shared.state.lock();
        (state.ready.is_some(), state.failure.clone())
    }

    /// Waits until the helper thread has done its queued work, and ends it. It changes no file in the directory after that.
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
                    Ok(file) => (state.ready, state.failure) = (Some((id, file)), None),
                    // Not fatal yet: whoever needs the segment tries again and gets the error.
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
        let (temp, path) = (temp_path(&self.dir, id), segment_path(&self.dir, id));
        if self.disk.exists(&temp)? {
            self.disk.remove(&temp)?;
        }
        let file = self.disk.create_new(&temp)?;
        let filled = zero_fill(&*file, 0, capacity).and_then(|()| self.disk.rename(&temp, &path));
        if let Err(error) = filled {
            // Gives a full disk its room back; the error that matters is the first.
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

    /// Oldest first, so that what a crash leaves is the newest part of the log without a gap.
    fn unlink(&self, paths: &[PathBuf]) {
        for path in paths {
            // One that is gone already, with the whole directory, was to go.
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
    let (mut offset, mut synced) = (from, from);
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
