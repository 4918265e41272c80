//! The write-ahead log: frame bodies, and whole segments, both raw and with valid checksums and encryption.

use crate::input::{Input, assert_stable_encoding, part};
use std::path::Path;
use std::rc::Rc;
use std::sync::Arc;
use storage::fuzzing::{SealedFrame, SegmentStream, segment};
use storage::workers::{Step, Wake};
use storage::{Disk, MemoryDisk, Owner, Wal, WalOptions};
use storage_crypto::{Key, SeededEntropy};

pub(super) const OWNER: Owner = Owner { cluster: [1; 16], node: 2 };
/// Segments are small, because every open creates and fills a new one.
pub(super) const SEGMENT_BYTES: u64 = 4096;

pub(super) fn key() -> Key {
    Key::from_bytes([5; 32])
}

/// Disables the background writers. These targets only read what they open.
pub(super) fn prepare() {
    storage::workers::simulate(Rc::new(|_: Step| -> Wake { Box::new(|| ()) }));
}

pub(super) fn body(bytes: &[u8]) {
    assert_stable_encoding(bytes, storage::fuzzing::reencode_log_body);
    if let Some(reencoded) = storage::fuzzing::reencode_log_body(bytes) {
        assert_eq!(reencoded, bytes, "a frame body has more than one encoding");
    }
}

pub(super) fn body_seeds() -> Vec<Vec<u8>> {
    let entry = |index: u64, payload: &[u8]| [&[1][..], &index.to_be_bytes(), &length_prefixed(payload)].concat();
    let purge = [&[5][..], &1u64.to_be_bytes(), &length_prefixed(b"meta")].concat();
    let vote = [&[2][..], &length_prefixed(b"vote")].concat();
    let committed = [&[3][..], &length_prefixed(b"")].concat();
    let truncate = [&[4][..], &2u64.to_be_bytes()].concat();
    let all = [entry(1, b"payload"), entry(2, b""), vote.clone(), committed.clone(), truncate.clone(), purge.clone()].concat();
    vec![entry(1, b"payload"), vote, committed, truncate, purge, all]
}

fn length_prefixed(bytes: &[u8]) -> Vec<u8> {
    [&u32::try_from(bytes.len()).unwrap_or(0).to_be_bytes()[..], bytes].concat()
}

/// Builds a disk with the segments that the input describes. The first byte of each selects whether it gets valid checksums and
/// encryption, or is used raw.
pub(super) fn disk_from_input(bytes: &[u8], dir: &Path, is_log: bool) -> MemoryDisk {
    let disk = MemoryDisk::new();
    let mut input = Input(bytes);
    for _ in 0..4 {
        if input.0.is_empty() {
            break;
        }
        let mode = input.byte();
        let id = input.number();
        let contents = if mode % 2 == 0 { encrypted_segment(&mut input, id, is_log) } else { input.part().to_vec() };
        let path = dir.join(format!("{id:016x}.seg"));
        if disk.exists(&path).unwrap_or(true) {
            continue;
        }
        let file = disk.create_new(&path).expect("the in-memory disk can create a file");
        file.write_all_at(&contents, 0).expect("the in-memory disk is writable");
    }
    disk
}

fn encrypted_segment(input: &mut Input<'_>, id: u64, is_log: bool) -> Vec<u8> {
    let number = input.number();
    let carried_state = input.part();
    let mut frames = Vec::new();
    for _ in 0..input.byte() % 8 {
        let count = input.number();
        let first = input.number();
        let watermark = input.number();
        frames.push(SealedFrame { count: count as u32, first, watermark, body: input.part() });
    }
    segment(
        SegmentStream { is_log, key: &key(), owner: OWNER },
        id,
        number.min(1 << 40),
        carried_state,
        &frames,
        &SeededEntropy::new(id),
    )
}

/// Opens a directory of segments. It may be refused, but if it opens, every entry must be readable and reopening must give the same result.
pub(super) fn files(bytes: &[u8]) {
    let dir = Path::new("/wal");
    let disk = disk_from_input(bytes, dir, true);
    let options = WalOptions { segment_bytes: SEGMENT_BYTES, ..WalOptions::default() };
    let Ok((wal, _driver, recovered)) = Wal::open_manual(Arc::new(disk.clone()), dir, key(), OWNER, options.clone()) else {
        return;
    };
    if let (Some(first), Some((last, _))) = (recovered.first_index, &recovered.last) {
        assert!(first <= *last, "the oldest entry comes after the newest");
        let read = wal.read(first, last.saturating_add(1), usize::MAX).expect("recovered entries can be read");
        assert_eq!(read.len() as u64, last - first + 1, "an entry is missing");
    }
    drop(wal);
    let (_wal, _driver, reopened) =
        Wal::open_manual(Arc::new(disk), dir, key(), OWNER, options).expect("a log that opened once opens again");
    assert_eq!(reopened, recovered, "the recovered state changes when the log is reopened");
}

pub(super) fn file_seeds() -> Vec<Vec<u8>> {
    let bodies = body_seeds();
    let frame = |first: u8, watermark: u8, body: &[u8]| [&[1, first, watermark][..], &part(body)].concat();
    let one = [&[0, 1, 0][..], &part(&[]), &[2], &frame(1, 1, &bodies[0]), &frame(0, 2, &bodies[1])].concat();
    let two = [&[0, 2, 3][..], &part(&bodies[1]), &[1], &frame(2, 3, &bodies[4])].concat();
    let raw = segment(SegmentStream { is_log: true, key: &key(), owner: OWNER }, 1, 0, &[], &[], &SeededEntropy::new(1));
    let raw = [&[1, 1][..], &part(&raw)].concat();
    vec![one.clone(), [one, two].concat(), raw]
}
