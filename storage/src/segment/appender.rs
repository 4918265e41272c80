//! Appends frames: stages them in memory, writes them in one call, and tracks the durability watermark.

use std::{io, path::PathBuf, sync::Arc};

use storage_crypto::Entropy;

use super::{
    SegmentStart,
    allocator::SegmentAllocator,
    frame::{FrameCodec, Header, WATERMARK_ALIGNMENT, frame_bytes, sealed_len},
    segment_path,
};
use crate::disk::DiskFile;

/// The location and size of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Position {
    pub(crate) segment: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: u32,
}

/// The segment that is being written.
pub(crate) struct Tail {
    pub(crate) id: u64,
    pub(crate) file: Arc<dyn DiskFile>,
    pub(crate) capacity: u64,
    /// The offset of the next frame, after any staged frames.
    pub(crate) end: u64,
}

/// Where appending resumes after recovery.
pub(crate) struct ResumePoint {
    pub(crate) tail: Option<Tail>,
    pub(crate) next_segment: u64,
    pub(crate) next_number: u64,
}

/// Writes the frames of one stream.
pub(crate) struct Appender {
    codec: Arc<FrameCodec>,
    entropy: Arc<dyn Entropy>,
    dir: PathBuf,
    allocator: Arc<SegmentAllocator>,
    tail: Option<Tail>,
    next_segment: u64,
    next_number: u64,
    /// Invariant: every frame with a smaller number is durable.
    watermark: u64,
    staged: Vec<u8>,
}

impl Appender {
    /// Everything that recovery found is durable: it was read from the disk and the tail was synced.
    pub(crate) fn new(
        codec: Arc<FrameCodec>,
        entropy: Arc<dyn Entropy>,
        dir: PathBuf,
        allocator: Arc<SegmentAllocator>,
        resume: ResumePoint,
    ) -> Appender {
        let ResumePoint { tail, next_segment, next_number } = resume;
        Appender { codec, entropy, dir, allocator, tail, next_segment, next_number, watermark: next_number, staged: Vec::new() }
    }

    /// Whether a frame with a body of this length fits the current segment.
    pub(crate) fn has_space_for(&self, body_len: usize) -> bool {
        self.tail.as_ref().is_some_and(|tail| tail.end + frame_bytes(body_len) as u64 <= tail.capacity)
    }

    /// Syncs the current segment and starts a new one with space for a body of `body_len` bytes. Returns the header of its first
    /// frame.
    pub(crate) fn rotate(&mut self, carryover: &[u8], body_len: usize) -> io::Result<Header> {
        self.sync()?;
        let start_bytes = frame_bytes(SegmentStart { capacity: 0, carryover }.encode().len());
        let needed = (start_bytes + frame_bytes(body_len)) as u64;
        let id = self.next_segment;
        let file = self.allocator.take(id, needed)?;
        let capacity = file.len()?;
        self.next_segment += 1;
        self.tail = Some(Tail { id, file, capacity, end: 0 });
        let body = SegmentStart { capacity, carryover }.encode();
        let first = Header {
            len: sealed_len(body.len()),
            count: 0,
            number: self.next_number,
            first: 0,
            offset: 0,
            watermark: self.watermark,
        };
        self.stage(0, 0, &body);
        // Synced separately, so that the next frame's watermark covers it.
        self.sync()?;
        // After the sync, so that a crash leaves at most one blank segment. Recovery relies on that to tell a first reset from damage.
        self.allocator.prepare(self.next_segment);
        Ok(first)
    }

    /// Skips a range of segment and frame numbers, so that older segments can be inserted there later.
    pub(crate) fn reserve_gap(&mut self) -> io::Result<()> {
        self.sync()?;
        // The preallocated segment's id is now skipped.
        self.allocator.remove(vec![self.path(self.next_segment)]);
        self.next_segment += GAP_SEGMENTS;
        self.next_number += GAP_FRAMES;
        self.watermark = self.next_number;
        Ok(())
    }

    /// Adds a frame to those that [`Appender::flush`] will write. It must fit.
    pub(crate) fn stage(&mut self, first: u64, count: u32, body: &[u8]) -> Position {
        let tail = self.tail.as_mut().expect("a frame is staged only after it was found to fit the current segment");
        let len = sealed_len(body.len());
        let header = Header { len, count, number: self.next_number, first, offset: tail.end, watermark: self.watermark };
        let before = self.staged.len();
        self.codec.encode(tail.id, header, body, &*self.entropy, &mut self.staged);
        let bytes = self.staged.len() - before;
        let position = Position { segment: tail.id, offset: tail.end, bytes: bytes as u32 };
        tail.end += bytes as u64;
        assert!(tail.end <= tail.capacity, "a frame was staged that does not fit its segment");
        self.next_number += 1;
        position
    }

    /// Writes the staged frames, without syncing them.
    pub(crate) fn flush(&mut self) -> io::Result<()> {
        if self.staged.is_empty() {
            return Ok(());
        }
        let tail = self.tail.as_ref().expect("frames are staged into a segment");
        tail.file.write_all_at(&self.staged, tail.end - self.staged.len() as u64)?;
        self.staged.clear();
        if self.staged.capacity() > STAGED_CAPACITY_MAX {
            self.staged = Vec::with_capacity(STAGED_CAPACITY_MAX);
        }
        Ok(())
    }

    /// Makes all staged and written frames durable. Returns whether there was anything to sync.
    pub(crate) fn sync(&mut self) -> io::Result<bool> {
        self.flush()?;
        if self.watermark == self.next_number {
            return Ok(false);
        }
        if let Some(tail) = &self.tail {
            tail.file.sync_data()?;
        }
        self.watermark = self.next_number;
        Ok(true)
    }

    /// Writes a watermark-only frame, if it fits. It is not synced, since losing it loses no data.
    ///
    /// It gets its own sector, so that one bad sector cannot destroy both the last batch and the evidence that it existed.
    pub(crate) fn write_watermark(&mut self) -> io::Result<()> {
        self.flush()?;
        let Some(tail) = &mut self.tail else { return Ok(()) };
        let start = tail.end.next_multiple_of(WATERMARK_ALIGNMENT as u64);
        if start + frame_bytes(0) as u64 <= tail.capacity {
            tail.end = start;
            self.stage(0, 0, &[]);
            self.flush()?;
        }
        Ok(())
    }

    /// The file that is being written.
    pub(crate) fn tail(&self) -> Option<&Tail> {
        self.tail.as_ref()
    }

    /// The path of segment `id`.
    pub(crate) fn path(&self, id: u64) -> PathBuf {
        segment_path(&self.dir, id)
    }
}

/// The size of a reserved gap: far more than a node ever writes.
pub(crate) const GAP_SEGMENTS: u64 = 1 << 32;
const GAP_FRAMES: u64 = 1 << 48;
const STAGED_CAPACITY_MAX: usize = 4 * 1024 * 1024;
