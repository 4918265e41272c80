//! Preallocated segments that a crash left unused.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use storage::{Block, Completion, Disk, Journal, JournalOptions, MemoryDisk, Wal, disk::DiskFile};

use crate::support::{OWNER, WAL_DIR, files, key, payload, small_segments};

const SEGMENT_BYTES: u64 = 4096;
/// Records that fill several segments.
const RECORDS: u64 = 100;

/// A disk that takes its time to remove a file.
struct SlowToRemove(MemoryDisk);

impl Disk for SlowToRemove {
    fn remove(&self, path: &Path) -> io::Result<()> {
        std::thread::sleep(Duration::from_millis(300));
        self.0.remove(path)
    }
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.0.create_dir_all(dir)
    }
    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.0.list(dir)
    }
    fn open(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.0.open(path)
    }
    fn create_new(&self, path: &Path) -> io::Result<Arc<dyn DiskFile>> {
        self.0.create_new(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.0.exists(path)
    }
}

/// Adds two unused segments, as a power cut leaves when one segment is being started and the next is already preallocated.
fn add_unused_segments(disk: &MemoryDisk, dir: &str) {
    let number = |path: PathBuf| u64::from_str_radix(path.file_stem()?.to_str()?, 16).ok();
    let newest = files(disk, dir).into_iter().filter_map(|(path, _)| number(path)).max().unwrap();
    for id in [newest + 1, newest + 2] {
        let file = disk.create_new(&Path::new(dir).join(format!("{id:016x}.seg"))).unwrap();
        file.set_len(SEGMENT_BYTES).unwrap();
    }
}

#[test]
fn removing_an_unused_segment_never_takes_records_of_the_journal_with_it() {
    let disk = MemoryDisk::new();
    let dir = "/journal";
    let open = || {
        let options = JournalOptions { segment_bytes: SEGMENT_BYTES, batch_delay: Duration::ZERO, ..JournalOptions::default() };
        Journal::open(Arc::new(SlowToRemove(disk.boot())), Path::new(dir), key(), OWNER, options).unwrap().0
    };
    let append = |seqs: std::ops::Range<u64>| {
        let journal = open();
        for seq in seqs {
            journal.append(Block::new(seq, journal.head().chain, vec![payload(seq, 1, 200)])).unwrap();
        }
        journal.sync_blocking().unwrap();
    };
    append(1..2);
    add_unused_segments(&disk, dir);
    append(2..RECORDS);
    let verified = open().verify().unwrap();
    assert_eq!((verified.first_seq, verified.next_seq), (1, RECORDS));
}

#[test]
fn removing_an_unused_segment_never_takes_entries_of_the_log_with_it() {
    let disk = MemoryDisk::new();
    let open = || {
        let disk = Arc::new(SlowToRemove(disk.boot()));
        Wal::open(disk, Path::new(WAL_DIR), key(), OWNER, small_segments(SEGMENT_BYTES)).unwrap().0
    };
    let append = |indexes: std::ops::Range<u64>| {
        let wal = open();
        for index in indexes {
            let (done, answer) = Completion::channel();
            wal.append(vec![(index, payload(index, 1, 200))], done);
            answer.recv().unwrap().unwrap();
        }
    };
    append(1..2);
    add_unused_segments(&disk, WAL_DIR);
    append(2..RECORDS);
    assert_eq!(open().read(1, RECORDS, usize::MAX).unwrap().len() as u64, RECORDS - 1);
}
