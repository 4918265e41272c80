//! Verification of closed segments while the log is running.

use bytes::Bytes;
use storage::{Completion, MemoryDisk, Wal, WalDriver, WalError};

use crate::support::{WAL_DIR, files, frames, open_manual, payload};

const ENTRIES: u64 = 60;

/// An open log with several segments.
fn running_log(disk: &MemoryDisk) -> (Wal, WalDriver) {
    let (wal, mut driver, _) = open_manual(disk, 4096).unwrap();
    for index in 1..=ENTRIES {
        wal.append(vec![(index, payload(index, 0, 300))], Completion::new(|result| result.unwrap()));
        driver.step();
    }
    (wal, driver)
}

#[test]
fn closed_segments_verify_and_purged_ones_are_skipped() {
    let disk = MemoryDisk::new();
    let (wal, mut driver) = running_log(&disk);
    let older = wal.closed_segments();
    assert!(older.len() > 3, "{older:?}");
    for segment in &older {
        assert!(wal.verify_segment(*segment, &disk).unwrap() > 300);
    }
    wal.purge_through(ENTRIES - 1, Bytes::from_static(b"meta"), Completion::new(|result| result.unwrap()));
    driver.step();
    assert!(wal.closed_segments().is_empty());
    for segment in older {
        assert_eq!(wal.verify_segment(segment, &disk).unwrap(), 0);
    }
}

#[test]
fn damage_to_any_frame_of_a_closed_segment_is_found_while_the_log_is_running() {
    let disk = MemoryDisk::new();
    let (wal, _driver) = running_log(&disk);
    let all = files(&disk, WAL_DIR);
    for (segment, (path, bytes)) in wal.closed_segments().into_iter().zip(&all) {
        let (starts, _) = frames(bytes);
        for at in starts.iter().flat_map(|start| [start + 1, start + 9, start + 60]) {
            disk.tamper(path, |bytes| bytes[at] ^= 4);
            let found = wal.verify_segment(segment, &disk).unwrap_err();
            let WalError::Corrupt { path: named, .. } = &found else { panic!("{found}") };
            assert_eq!(named, path);
            disk.tamper(path, |bytes| bytes[at] ^= 4);
        }
        assert!(wal.verify_segment(segment, &disk).unwrap() > 0);
    }
}
