//! Opens the journal: recovers its head, and quarantines the segments that a reset has superseded.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Condvar, Mutex};
use storage_crypto::Key;

use super::{
    JournalError, JournalHead, JournalOptions,
    handle::Inner,
    index::{BlockLocation, Blocks, Index, JournalSegment, SegmentMeta},
    quarantine,
    shared::{Shared, State, read_block},
};
use crate::{
    disk::Disk,
    segment::{
        FIRST_SEGMENT, Owner, SegmentError,
        allocator::SegmentAllocator,
        appender::{Appender, GAP_SEGMENTS},
        frame::{FrameCodec, Stream},
        recovery::{self, SegmentList, Spare},
        segment_path,
    },
    workers,
};

pub(crate) fn open(
    disk: Arc<dyn Disk>,
    dir: &Path,
    key: Key,
    owner: Owner,
    options: JournalOptions,
) -> Result<Inner, JournalError> {
    disk.create_dir_all(dir).map_err(SegmentError::io("creating", dir))?;
    let codec = Arc::new(FrameCodec::new(key, owner, Stream::Journal));
    let mut scan = scan_dir(&*disk, dir, &codec)?;
    let mut segments = scan.segments.iter().map(JournalSegment::from_segment).collect::<Result<Vec<_>, _>>()?;
    // Segments that were prepended after a reset are kept.
    let restored = |at: usize| segments[..at].iter().rev().take_while(|segment| segment.start.restored).count();
    let reset = segments.iter().rposition(|segment| segment.start.reset).map(|at| at - restored(at));
    if let (Some(gap), None) = (scan.stale.last(), reset) {
        return Err(SegmentError::corrupt(gap, 0, "the segment after it is missing").into());
    }
    check_order(&segments[reset.unwrap_or(0)..])?;

    let mut head = JournalHead::default();
    let mut tail = Vec::new();
    if let Some(last) = scan.segments.last() {
        let start = SegmentMeta::decode(last)?;
        head = JournalHead { first_seq: start.next_seq, next_seq: start.next_seq, chain: start.chain };
    }
    let mut blocks = Blocks::starting_at(head.next_seq);
    let (resume, spare) = scan.recover_tail(&*disk, &mut |segment, frame| blocks.add(segment, frame))?;
    if let (Some(last), Some(segment)) = (blocks.found.last(), scan.segments.last()) {
        let location = BlockLocation { segment: segment.id, path: segment.path.clone(), block: *last };
        let block = read_block(&*disk, &codec, &location)?;
        head.next_seq = block.next_seq();
        head.chain = block.chain_after;
        tail = blocks.found;
    }
    let discarded = segments.drain(..reset.unwrap_or(0)).map(|segment| segment.path).collect::<Vec<_>>();
    quarantine::supersede(&*disk, dir, &[std::mem::take(&mut scan.stale), discarded].concat())
        .map_err(SegmentError::io("setting aside superseded segments in", dir))?;
    if let Some(oldest) = segments.first() {
        head.first_seq = oldest.start.next_seq;
    }

    let allocator = start_allocator(&disk, dir, options.segment_bytes, &scan.surplus(), spare)?;
    // Prepare a segment only if the journal has one already. An empty journal is reset before it is used, which gives its first
    // segment a different number.
    if resume.tail.is_some() {
        allocator.prepare(resume.next_segment);
    }
    let appender = Appender::new(Arc::clone(&codec), Arc::clone(&options.entropy), dir.to_owned(), allocator, resume);
    let state = State::new(head, Index::new(segments, tail));
    let shared = Arc::new(Shared {
        disk,
        dir: dir.to_owned(),
        codec,
        entropy: Arc::clone(&options.entropy),
        segments_lock: Mutex::new(()),
        load_lock: Mutex::new(()),
        quarantined: Mutex::default(),
        cache_bytes_max: options.cache_bytes,
        state: Mutex::new(state),
        work_ready: Condvar::new(),
        queue_space: Condvar::new(),
    });
    Inner::start(shared, appender, &options).map_err(|source| SegmentError::io("starting the writer of", dir)(source).into())
}

/// Checks that no segment starts at an earlier record than its predecessor.
fn check_order(segments: &[JournalSegment]) -> Result<(), SegmentError> {
    let first_seq = |segment: &JournalSegment| segment.start.next_seq;
    match segments.windows(2).find(|pair| first_seq(&pair[0]) > first_seq(&pair[1])) {
        Some([before, segment]) => {
            let why = format!("it starts at record {}, the segment before it at {}", first_seq(segment), first_seq(before));
            Err(SegmentError::corrupt(&segment.path, 0, why))
        }
        _ => Ok(()),
    }
}

/// Starts the segment allocator, which reuses the spare segment and removes the surplus ones.
fn start_allocator(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    segment_bytes: u64,
    surplus: &[PathBuf],
    spare: Option<Spare>,
) -> Result<Arc<SegmentAllocator>, SegmentError> {
    let allocator = SegmentAllocator::new(Arc::clone(disk), dir.to_owned(), segment_bytes, !workers::are_simulated());
    let allocator = allocator.map_err(SegmentError::io("starting the helper of", dir))?;
    allocator.finish_recovery(surplus, spare).map_err(SegmentError::io("syncing", dir))?;
    Ok(Arc::new(allocator))
}

/// Scans the directory. A crash during a reset can leave a blank newest segment, either after a gap or as the only one. It was
/// never used, and is deleted.
fn scan_dir(disk: &dyn Disk, dir: &Path, codec: &FrameCodec) -> Result<SegmentList, SegmentError> {
    let scan = recovery::list_segments(disk, dir, codec)?;
    let is_first_reset = scan.unused().eq([&segment_path(dir, FIRST_SEGMENT + GAP_SEGMENTS)]);
    if !scan.segments.is_empty() || (scan.stale.is_empty() && !is_first_reset) || !scan.is_blank(disk)? {
        return Ok(scan);
    }
    scan.unused()
        .try_for_each(|path| disk.remove(path))
        .and_then(|()| disk.sync_dir(dir))
        .map_err(SegmentError::io("removing a half made segment from", dir))?;
    scan_dir(disk, dir, codec)
}

#[cfg(test)]
mod tests {
    use storage_crypto::SeededEntropy;

    use super::*;
    use crate::{
        disk::memory::MemoryDisk,
        fuzzing::{SealedFrame, SegmentStream, segment},
        journal::{Block, Journal},
    };
    use bytes::Bytes;

    fn opened(starts: [u64; 2]) -> Result<JournalHead, JournalError> {
        let disk = Arc::new(MemoryDisk::new());
        let dir = Path::new("/journal");
        let key = Key::from_bytes([5; 32]);
        let owner = Owner { cluster: [1; 16], node: 2 };
        for (id, next_seq) in (1..).zip(starts) {
            let start = SegmentMeta { reset: false, restored: false, next_seq, chain: [1; 32] };
            let number = id - 1;
            let entropy = SeededEntropy::new(id);
            let bytes = segment(SegmentStream { is_log: false, key: &key, owner }, id, number, &start.encode(), &[], &entropy);
            disk.create_new(&segment_path(dir, id)).unwrap().write_all_at(&bytes, 0).unwrap();
        }
        let (journal, head) = Journal::open(disk, dir, key, owner, JournalOptions::default())?;
        journal.close();
        Ok(head)
    }

    #[test]
    fn the_chain_link_in_the_newest_segment_is_verified_against_the_earlier_records() {
        let block = Block::new(1, [1; 32], vec![Bytes::from_static(b"one"), Bytes::from_static(b"two")]);
        for (carried, is_sound) in [(block.chain_after, true), ([9; 32], false)] {
            let disk = Arc::new(MemoryDisk::new());
            let dir = Path::new("/journal");
            let key = Key::from_bytes([5; 32]);
            let owner = Owner { cluster: [1; 16], node: 2 };
            let body = block.encode();
            let frames = [SealedFrame { count: 2, first: 1, watermark: 0, body: &body }];
            let segments = [(1, 0, 1, [1; 32], &frames[..]), (2, 2, 3, carried, &[])];
            for (id, number, next_seq, chain, frames) in segments {
                let start = SegmentMeta { reset: false, restored: false, next_seq, chain }.encode();
                let bytes = segment(
                    SegmentStream { is_log: false, key: &key, owner },
                    id,
                    number,
                    &start,
                    frames,
                    &SeededEntropy::new(id),
                );
                disk.create_new(&segment_path(dir, id)).unwrap().write_all_at(&bytes, 0).unwrap();
            }
            let (journal, head) = Journal::open(disk, dir, key, owner, JournalOptions::default()).unwrap();
            assert_eq!((head.next_seq, head.chain), (3, carried));
            assert_eq!(journal.verify().is_ok(), is_sound);
            journal.close();
        }
    }

    #[test]
    fn a_journal_with_segments_out_of_order_is_refused() {
        assert_eq!(opened([7, 7]).unwrap(), JournalHead { first_seq: 7, next_seq: 7, chain: [1; 32] });
        let refused = opened([9, 7]).unwrap_err().to_string();
        assert!(refused.contains("it starts at record 7, the segment before it at 9"), "{refused}");
    }
}
