//! Checks and repairs the journal: prepends missing older records, and replaces corrupt segments.
//!
//! Records are accepted only if their hash chain leads to a hash that this journal already has. A segment is written to a
//! temporary file, synced and renamed, so a crash leaves either the old or the new one.

use super::{
    Block, Journal, JournalError, JournalHead, corrupt,
    index::{BlockLocation, BlockPosition, Blocks, JournalSegment, SegmentMeta},
    leaf_bytes,
    shared::{Shared, read_block},
};
use crate::disk::Disk;
use crate::segment::{
    SegmentError, SegmentStart,
    frame::{Frame, FrameCodec, Header, frame_bytes, sealed_len},
    recovery::{self, Segment},
    segment_path, temp_path,
};
use bytes::Bytes;
use std::path::PathBuf;

/// Target size of a rewritten block. It ends with the leaf that reaches this size.
const BLOCK_BYTES: usize = 1024 * 1024;

/// One segment of the journal and the records in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JournalSpan {
    /// The number of the segment.
    pub segment: u64,
    /// The segment's file.
    pub path: PathBuf,
    /// Its first record.
    pub first_seq: u64,
    /// The chain hash before its first record.
    pub chain_before: [u8; 32],
    /// The record after its last; `None` for the active segment.
    pub next_seq: Option<u64>,
}

/// The result of successfully verifying a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CheckedSegment {
    /// Bytes of its frames.
    pub bytes: u64,
    /// The record after the last that was read.
    pub next_seq: u64,
}

impl Journal {
    /// The segments, oldest first.
    #[must_use]
    pub fn spans(&self) -> Vec<JournalSpan> {
        let state = self.0.shared().state.lock();
        let segments = &state.index.segments;
        let nexts = segments.iter().skip(1).map(|next| Some(next.start.next_seq)).chain([None]);
        let span = |(segment, next_seq): (&JournalSegment, Option<u64>)| JournalSpan {
            segment: segment.id,
            path: segment.path.clone(),
            first_seq: segment.start.next_seq,
            chain_before: segment.start.chain,
            next_seq,
        };
        segments.iter().zip(nexts).map(span).collect()
    }

    /// Returns the chain hash before record `seq`, which must be retained or be the next one.
    ///
    /// # Errors
    /// If the record is not retained, or the data is corrupt.
    pub fn chain_before(&self, seq: u64) -> Result<[u8; 32], JournalError> {
        let head = self.head();
        if seq == head.next_seq {
            return Ok(head.chain);
        }
        let Some((path, block)) = self.0.shared().block_containing(seq)? else {
            return Err(JournalError::NotKept { seq, first_seq: head.first_seq });
        };
        if block.first_seq == seq {
            return Ok(block.chain_before);
        }
        let records = block.records().map_err(|error| corrupt(&path, error))?;
        let before = records.iter().find(|record| record.seq + 1 == seq);
        Ok(before.map_or(block.chain_before, |record| record.chain))
    }

    /// How many more times [`prepend`](Journal::prepend) can be called. Each call uses up one lower segment id.
    #[must_use]
    pub fn prepends_left(&self) -> u64 {
        let first = self.0.shared().state.lock().index.segments.first().map(|segment| segment.id);
        first.map_or(0, |id| id.saturating_sub(1))
    }

    /// Inserts records before the journal's first. Durable on return.
    ///
    /// # Errors
    /// If they do not chain to the first record, no segment id is left, the journal is reset concurrently, or on an I/O error.
    pub fn prepend(&self, block: &Block) -> Result<(), JournalError> {
        let shared = self.0.shared();
        let _guard = shared.segments_lock.lock();
        let (head, first, resets) = {
            let state = shared.state.lock();
            (state.head, state.index.segments.first().cloned(), state.resets)
        };
        let refuse = |why| Err(JournalError::NotNext { first_seq: block.first_seq, next_seq: head.first_seq, why });
        let Some(first) = first else { return refuse("the journal is empty, so there is nothing to prepend it to") };
        if block.leaves.is_empty() || block.first_seq == 0 || block.next_seq() != head.first_seq {
            return refuse("it does not end where the journal starts");
        }
        if block.chain_after != first.start.chain || block.records().is_err() {
            return refuse("its final chain hash does not match the start of the journal");
        }
        let bodies = split_block(block, usize::MAX);
        let number = first.first_frame.number.checked_sub(1 + bodies.len() as u64);
        let (Some(id), Some(number)) = (first.id.checked_sub(1).filter(|id| *id > 0), number) else {
            return refuse("there is no room before the first segment");
        };
        let start = SegmentMeta { reset: false, restored: true, next_seq: block.first_seq, chain: block.chain_before };
        let written = shared.write_closed(id, number, start, &bodies, 0)?;
        let mut state = shared.state.lock();
        // After a concurrent reset, the file is left before a gap, and the next start quarantines it.
        if state.resets != resets || state.index.segments.first().is_none_or(|current| current.id != first.id) {
            return refuse("the journal was reset in the meantime");
        }
        state.index.prepend(written);
        state.head.first_seq = block.first_seq;
        state.stats.segments = state.index.segments.len() as u64;
        Ok(())
    }

    /// Verifies every frame and record of a segment, and that its hash chain connects at both ends.
    ///
    /// # Errors
    /// At the first corruption.
    pub fn check(&self, segment: u64) -> Result<CheckedSegment, JournalError> {
        self.check_with(segment, &*self.0.shared().disk)
    }

    /// Like [`check`](Journal::check), through another handle to the same disk, such as a throttled one.
    ///
    /// # Errors
    /// As [`check`](Journal::check).
    pub fn check_with(&self, segment: u64, disk: &dyn Disk) -> Result<CheckedSegment, JournalError> {
        let shared = self.0.shared();
        let (found, next, tail, head) = {
            let state = shared.state.lock();
            let at = state.index.segments.iter().position(|entry| entry.id == segment);
            // It was removed after the caller listed it.
            let Some(at) = at else { return Ok(CheckedSegment { bytes: 0, next_seq: 0 }) };
            let next = state.index.segments.get(at + 1).cloned();
            (state.index.segments[at].clone(), next, state.index.tail.clone(), state.head)
        };
        match next {
            Some(next) => shared.check_closed(disk, &found, &next),
            None => shared.check_tail(disk, &found, &tail, head),
        }
    }

    /// Begins a new segment, so that the one being written can be replaced.
    ///
    /// # Errors
    /// When writing failed, now or before.
    pub fn rotate(&self) -> Result<(), JournalError> {
        self.0.rotate()
    }

    /// Rewrites a corrupt, closed segment from these records. Durable on return.
    ///
    /// # Errors
    /// If the chain hashes at both ends show that they are not exactly the segment's records, or on an I/O error.
    pub fn replace(&self, segment: u64, leaves: Vec<Bytes>) -> Result<(), JournalError> {
        let shared = self.0.shared();
        let _guard = shared.segments_lock.lock();
        let both = {
            let state = shared.state.lock();
            let at = state.index.segments.iter().position(|entry| entry.id == segment);
            at.and_then(|at| Some((state.index.segments[at].clone(), state.index.segments.get(at + 1)?.clone())))
        };
        let Some((old, next)) = both else {
            return Err(JournalError::Failed(format!("segment {segment} is not one of the journal's older ones")));
        };
        let block = Block::new(old.start.next_seq, old.start.chain, leaves);
        if block.next_seq() != next.start.next_seq || block.chain_after != next.start.chain {
            let why = "its final chain hash does not match the next segment";
            return Err(JournalError::NotNext { first_seq: block.first_seq, next_seq: next.start.next_seq, why });
        }
        // Frame numbers must be consecutive across segments, so pad with empty frames to the original count.
        let frames = next.first_frame.number - old.first_frame.number - 1;
        let bodies = split_block(&block, usize::try_from(frames).unwrap_or(usize::MAX));
        let empty = frames - bodies.len() as u64;
        shared.write_closed(old.id, old.first_frame.number, old.start, &bodies, empty)?;
        shared.state.lock().index.invalidate(old.id);
        Ok(())
    }
}

/// Verifies the sequence numbers and the hash chain of a segment, frame by frame.
pub(super) struct SegmentVerifier {
    pub(super) blocks: Blocks,
    /// The chain hash after the last verified record.
    pub(super) chain: [u8; 32],
    /// Bytes of the frames.
    bytes: u64,
}

impl SegmentVerifier {
    pub(super) fn starting_at(start: SegmentMeta) -> SegmentVerifier {
        SegmentVerifier { blocks: Blocks::starting_at(start.next_seq), chain: start.chain, bytes: 0 }
    }

    /// Verifies that the next frame continues the chain, and advances past it.
    pub(super) fn advance(&mut self, codec: &FrameCodec, segment: &Segment, frame: &Frame<'_>) -> Result<(), SegmentError> {
        let body = recovery::open_frame(codec, segment.id, &segment.path, frame)?;
        self.bytes += frame.header.frame_bytes() as u64;
        let Header { first, count, offset, .. } = frame.header;
        if count == 0 {
            return Ok(());
        }
        let damaged = |why: &str| SegmentError::corrupt(&segment.path, offset, why);
        let block = Block::decode(first, count, &body).map_err(|error| damaged(&error.why))?;
        block.records().map_err(|error| damaged(&error.why))?;
        if block.chain_before != self.chain {
            return Err(damaged("its block does not continue the hash chain"));
        }
        self.chain = block.chain_after;
        self.blocks.add(segment, frame)
    }
}

/// An encoded block, with its first sequence number and its record count.
struct Body {
    first_seq: u64,
    count: u32,
    bytes: Vec<u8>,
}

/// Splits a block into at most `count_max` smaller ones, and encodes them.
fn split_block(block: &Block, count_max: usize) -> Vec<Body> {
    let chunk_bytes = BLOCK_BYTES.max(leaf_bytes(&block.leaves) / count_max.max(1) + 1);
    let mut bodies = Vec::new();
    let mut first_seq = block.first_seq;
    let mut chain = block.chain_before;
    let mut rest = &block.leaves[..];
    while !rest.is_empty() {
        let mut bytes = 0;
        let cut = rest.iter().position(|leaf| {
            bytes += leaf.len();
            bytes >= chunk_bytes
        });
        let is_last = bodies.len() + 1 >= count_max;
        let (chunk, after) = rest.split_at(cut.filter(|_| !is_last).map_or(rest.len(), |cut| cut + 1));
        let chunk = Block::new(first_seq, chain, chunk.to_vec());
        let count = u32::try_from(chunk.leaves.len()).expect("a piece of a segment has fewer leaves than that");
        bodies.push(Body { first_seq, count, bytes: chunk.encode() });
        first_seq = chunk.next_seq();
        chain = chunk.chain_after;
        rest = after;
    }
    bodies
}

impl Shared {
    /// Atomically writes a complete, closed segment.
    fn write_closed(
        &self,
        id: u64,
        number: u64,
        start: SegmentMeta,
        bodies: &[Body],
        empty_frames: u64,
    ) -> Result<JournalSegment, JournalError> {
        let carried = start.encode();
        let start_len = SegmentStart { capacity: 0, carryover: &carried }.encode().len();
        let blocks: usize = bodies.iter().map(|body| frame_bytes(body.bytes.len())).sum();
        let padding = frame_bytes(0) as u64 * empty_frames;
        let capacity = (frame_bytes(start_len) + blocks) as u64 + padding;
        let mut bytes = Vec::with_capacity(usize::try_from(capacity).unwrap_or(0));
        let mut next = number;
        let mut stage = |first: u64, count: u32, body: &[u8], bytes: &mut Vec<u8>| {
            let offset = bytes.len() as u64;
            let header = Header { len: sealed_len(body.len()), count, number: next, first, offset, watermark: number };
            self.codec.encode(id, header, body, &*self.entropy, bytes);
            next += 1;
            header
        };
        let first_frame = stage(0, 0, &SegmentStart { capacity, carryover: &carried }.encode(), &mut bytes);
        for body in bodies {
            stage(body.first_seq, body.count, &body.bytes, &mut bytes);
        }
        for _ in 0..empty_frames {
            stage(0, 0, &[], &mut bytes);
        }
        let temp = temp_path(&self.dir, id);
        let path = segment_path(&self.dir, id);
        let write = || {
            if self.disk.exists(&temp)? {
                self.disk.remove(&temp)?;
            }
            let file = self.disk.create_new(&temp)?;
            file.write_all_at(&bytes, 0)?;
            file.sync_data()?;
            self.disk.rename(&temp, &path)?;
            self.disk.sync_dir(&self.dir)
        };
        if let Err(source) = write() {
            // Free the space, since the disk may be full. If this fails, the next start removes the file.
            let _ = self.disk.remove(&temp);
            return Err(SegmentError::io("putting back", &path)(source).into());
        }
        Ok(JournalSegment { id, path, start, first_frame })
    }

    fn check_closed(
        &self,
        disk: &dyn Disk,
        segment: &JournalSegment,
        next: &JournalSegment,
    ) -> Result<CheckedSegment, JournalError> {
        let read = self.check_start(disk, segment)?;
        let opened = Segment { id: segment.id, path: segment.path.clone(), start: segment.first_frame, carryover: Vec::new() };
        let mut verifier = SegmentVerifier::starting_at(segment.start);
        recovery::read_closed(disk, &opened, next.first_frame.number, &mut |at, frame| verifier.advance(&self.codec, at, frame))?;
        if (verifier.blocks.next_seq, verifier.chain) == (next.start.next_seq, next.start.chain) {
            return Ok(CheckedSegment { bytes: read + verifier.bytes, next_seq: verifier.blocks.next_seq });
        }
        Err(SegmentError::corrupt(&segment.path, 0, "its records do not connect to the next segment").into())
    }

    /// Verifies the blocks of the active segment that have been written so far.
    fn check_tail(
        &self,
        disk: &dyn Disk,
        segment: &JournalSegment,
        blocks: &[BlockPosition],
        head: JournalHead,
    ) -> Result<CheckedSegment, JournalError> {
        let mut read = self.check_start(disk, segment)?;
        let mut chain = segment.start.chain;
        for at in blocks {
            let block =
                read_block(disk, &self.codec, &BlockLocation { segment: segment.id, path: segment.path.clone(), block: *at })?;
            block.records().map_err(|error| corrupt(&segment.path, error))?;
            if block.chain_before != chain || block.next_seq() > head.next_seq {
                return Err(SegmentError::corrupt(&segment.path, at.offset, "its block does not continue the hash chain").into());
            }
            chain = block.chain_after;
            read += leaf_bytes(&block.leaves) as u64;
        }
        Ok(CheckedSegment { bytes: read, next_seq: blocks.last().map_or(segment.start.next_seq, BlockPosition::next_seq) })
    }

    /// Verifies the first frame. Otherwise its corruption would go unnoticed until the journal is next opened.
    fn check_start(&self, disk: &dyn Disk, segment: &JournalSegment) -> Result<u64, JournalError> {
        let damaged = || SegmentError::corrupt(&segment.path, 0, "its first frame cannot be read");
        let file = disk.open(&segment.path).map_err(SegmentError::io("opening", &segment.path))?;
        let bytes = recovery::read_frame(&*file, &segment.path, 0)?.ok_or_else(damaged)?;
        let frame = Frame::parse(&bytes, segment.id, 0).ok_or_else(damaged)?;
        let body = recovery::open_frame(&self.codec, segment.id, &segment.path, &frame)?;
        let start = SegmentStart::decode(&segment.path, &body)?;
        let same = frame.header == segment.first_frame && SegmentMeta::parse(start.carryover) == Some(segment.start);
        if same { Ok(bytes.len() as u64) } else { Err(damaged().into()) }
    }
}
