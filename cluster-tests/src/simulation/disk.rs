//! The in-memory disks of simulated nodes: random latency, per-incarnation paths, and log corruption.

use super::rng;
use std::cell::RefCell;
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use storage::workers::{Scheduler, Step, Wake};
use storage::{Disk, DiskFile, MemoryDisk};
use tokio::sync::mpsc;

/// How long a queued write normally waits until it is written and synced.
const LATENCY_MS: std::ops::RangeInclusive<u64> = 1..=4;
/// The latency of one write in a hundred.
const LATENCY_SPIKE_MS: u64 = 60;

thread_local! {
    /// The latency of the most recently used disk. Opening a log never yields, so the scheduler finds here which disk a new
    /// worker belongs to.
    static LAST_USED_LATENCY: RefCell<DiskLatency> = RefCell::default();
}

/// The maximum extra latency of a disk, in milliseconds. Clones share the value.
#[derive(Clone, Debug, Default)]
pub(super) struct DiskLatency(Arc<AtomicU64>);

impl DiskLatency {
    pub(super) fn set_extra_ms(&self, extra_ms_max: u64) {
        self.0.store(extra_ms_max, Ordering::Relaxed);
    }

    fn sample(&self) -> Duration {
        let base_ms = if rng::percent_chance(1) { LATENCY_SPIKE_MS } else { rng::in_range(LATENCY_MS) };
        Duration::from_millis(base_ms + rng::in_range(0..=self.0.load(Ordering::Relaxed)))
    }
}

/// Runs the background workers of logs and journals. Each step runs one disk latency after the worker is woken.
pub(super) fn scheduler() -> Scheduler {
    Rc::new(|mut step: Step| -> Wake {
        let latency = LAST_USED_LATENCY.with_borrow(Clone::clone);
        let (sender, mut wakes) = mpsc::unbounded_channel::<()>();
        tokio::spawn(async move {
            while wakes.recv().await.is_some() {
                tokio::time::sleep(latency.sample()).await;
                while wakes.try_recv().is_ok() {}
                step();
            }
        });
        Box::new(move || {
            // If the task has exited, there is nothing left to write.
            let _ = sender.send(());
        })
    })
}

/// A node's disk as one incarnation sees it. Each incarnation has its own data directory, because the lock file in it is a real
/// file. This type strips that directory from paths, so that all incarnations see the same simulated files.
pub(super) struct NodeDisk {
    disk: MemoryDisk,
    data_dir: PathBuf,
    latency: DiskLatency,
}

impl NodeDisk {
    /// `disk_handle` is this incarnation's handle to the disk.
    pub(super) fn new(disk_handle: MemoryDisk, data_dir: &Path, latency: DiskLatency) -> NodeDisk {
        NodeDisk { disk: disk_handle, data_dir: data_dir.to_owned(), latency }
    }

    fn relative_path<'a>(&self, path: &'a Path) -> &'a Path {
        LAST_USED_LATENCY.with_borrow_mut(|last| last.clone_from(&self.latency));
        path.strip_prefix(&self.data_dir).unwrap_or(path)
    }
}

impl Disk for NodeDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(self.relative_path(dir))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.disk.list(self.relative_path(dir))
    }

    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.open(self.relative_path(path))
    }

    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.disk.create_new(self.relative_path(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(self.relative_path(from), self.relative_path(to))
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.disk.remove(self.relative_path(path))
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(self.relative_path(dir))
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(self.relative_path(path))
    }
}

/// Creates a file on a simulated disk and syncs it.
pub(super) fn write_durably(disk: &MemoryDisk, name: &Path, contents: &[u8]) -> io::Result<()> {
    let file = disk.create_new(name)?;
    file.write_all_at(contents, 0)?;
    file.sync_data()?;
    disk.sync_dir(name.parent().unwrap_or(Path::new("")))
}

/// An injected corruption of a log file, which can be undone.
pub(super) struct LogCorruption {
    path: PathBuf,
    offset: usize,
    /// The flipped bits, as an XOR mask that starts at `offset`.
    mask: Vec<u8>,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum CorruptionKind {
    BitFlip,
    /// A sector is overwritten with data from another part of the log.
    MisdirectedWrite,
}

/// The unit that a disk writes atomically.
const SECTOR_BYTES: usize = 512;

impl LogCorruption {
    /// Corrupts a log where the damage cannot be mistaken for a torn write. Returns `None` if it finds no such place.
    pub(super) fn inject(disk: &MemoryDisk, log: &Path, kind: CorruptionKind) -> io::Result<Option<LogCorruption>> {
        let mut files = Vec::new();
        let mut ranges = Vec::new();
        for path in disk.list(log)?.into_iter().map(|name| log.join(name)) {
            let bytes = storage::disk::read_all(&*disk.open(&path)?, 1 << 30)?;
            let frames = storage::segment::durable_ranges(&path, &bytes);
            // The bytes after the last durable frame prove that it was durable, so they must stay intact.
            let end = frames.last().map_or(0, |frame| frame.end);
            ranges.extend(frames.into_iter().map(|frame| (files.len(), frame.start, frame.end)));
            files.push((path, bytes, end));
        }
        let Some((file, frame_start, frame_end)) = rng::choose(&ranges) else { return Ok(None) };
        let (path, bytes, end) = &files[file];
        let offset = usize::try_from(rng::in_range(frame_start as u64..=frame_end as u64 - 1)).unwrap_or(0);
        let (offset, mask) = match kind {
            CorruptionKind::BitFlip => (offset, vec![1 << rng::in_range(0..=7)]),
            CorruptionKind::MisdirectedWrite => {
                let Some((other, from, _)) = rng::choose(&ranges) else { return Ok(None) };
                let sector = offset / SECTOR_BYTES * SECTOR_BYTES;
                let from = from / SECTOR_BYTES * SECTOR_BYTES;
                let original = &bytes[sector..(sector + SECTOR_BYTES).min(*end)];
                let misdirected = &files[other].1[from..];
                (sector, original.iter().zip(misdirected).map(|(original, misdirected)| original ^ misdirected).collect())
            }
        };
        let changes_frame = |index: usize| mask[index] != 0 && (frame_start..frame_end).contains(&(offset + index));
        if !(0..mask.len()).any(changes_frame) {
            return Ok(None);
        }
        let corruption = LogCorruption { path: path.clone(), offset, mask };
        corruption.toggle(disk);
        Ok(Some(corruption))
    }

    /// Flips the masked bits. The first call corrupts the file. The second restores it, as an operator with a good copy would.
    pub(super) fn toggle(&self, disk: &MemoryDisk) {
        let toggle = |bytes: &mut Vec<u8>| bytes[self.offset..].iter_mut().zip(&self.mask).for_each(|(byte, mask)| *byte ^= mask);
        disk.tamper(&self.path, toggle);
    }
}
