//! Maps records to block positions. The active segment's are always in memory; a closed segment's are loaded from its frame
//! headers.
//!
//! A segment header has flags (1: earlier records were discarded; 2: backfilled), the next record and the chain link.

use std::{collections::VecDeque, path::PathBuf};

use crate::{
    disk::Disk,
    segment::{
        NUMBER_MAX, SegmentError,
        frame::{Frame, FrameCodec, Header},
        recovery::{self, Segment},
    },
};

/// The number of closed segments for which block positions are cached.
const CACHED_SEGMENTS_MAX: usize = 8;

/// A block's position within its segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BlockPosition {
    pub(crate) first_seq: u64,
    pub(crate) count: u32,
    pub(crate) offset: u64,
}

impl BlockPosition {
    pub(crate) fn next_seq(&self) -> u64 {
        self.first_seq + u64::from(self.count)
    }
}

/// The journal's metadata in the first frame of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SegmentMeta {
    /// All earlier segments were discarded, except those that have been restored since.
    pub(crate) reset: bool,
    /// This segment was prepended to the journal, with records from another node or from quarantine.
    pub(crate) restored: bool,
    /// The number of the first record in this segment.
    pub(crate) next_seq: u64,
    /// The chain hash before that record.
    pub(crate) chain: [u8; 32],
}

impl SegmentMeta {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut bytes = vec![u8::from(self.reset) | u8::from(self.restored) << 1];
        bytes.extend_from_slice(&self.next_seq.to_be_bytes());
        bytes.extend_from_slice(&self.chain);
        bytes
    }

    pub(crate) fn decode(segment: &Segment) -> Result<SegmentMeta, SegmentError> {
        SegmentMeta::parse(&segment.carryover).ok_or_else(|| {
            SegmentError::corrupt(&segment.path, 0, "the data carried over from the previous segment cannot be decoded")
        })
    }

    pub(crate) fn parse(bytes: &[u8]) -> Option<SegmentMeta> {
        let (flags, rest) = bytes.split_first()?;
        let (seq, chain) = rest.split_first_chunk()?;
        let reset = flags & 1 != 0;
        let restored = flags & 2 != 0;
        let next_seq = Some(u64::from_be_bytes(*seq)).filter(|seq| *seq <= NUMBER_MAX)?;
        Some(SegmentMeta { reset, restored, next_seq, chain: chain.try_into().ok()? })
    }
}

/// A segment in use.
#[derive(Clone)]
pub(crate) struct JournalSegment {
    pub(crate) id: u64,
    pub(crate) path: PathBuf,
    pub(crate) start: SegmentMeta,
    pub(crate) first_frame: Header,
}

impl JournalSegment {
    pub(crate) fn from_segment(segment: &Segment) -> Result<JournalSegment, SegmentError> {
        let start = SegmentMeta::decode(segment)?;
        Ok(JournalSegment { id: segment.id, path: segment.path.clone(), start, first_frame: segment.start })
    }
}

/// The file and position of a block.
pub(crate) struct BlockLocation {
    pub(crate) segment: u64,
    pub(crate) path: PathBuf,
    pub(crate) block: BlockPosition,
}

/// The result of looking up a record.
pub(crate) enum Lookup {
    Found(BlockLocation),
    /// The headers of the first segment must be loaded. The second one is its successor.
    NotLoaded(JournalSegment, JournalSegment),
    NotFound,
}

/// All blocks that have been written.
pub(crate) struct Index {
    /// Oldest first; the last one is being written.
    pub(crate) segments: Vec<JournalSegment>,
    pub(crate) tail: Vec<BlockPosition>,
    cache: VecDeque<(u64, Vec<BlockPosition>)>,
}

impl Index {
    /// Builds the index from the recovered segments, and the blocks of the last one.
    pub(crate) fn new(segments: Vec<JournalSegment>, tail: Vec<BlockPosition>) -> Index {
        Index { segments, tail, cache: VecDeque::new() }
    }

    /// Closes the active segment, and makes `segment` the active one.
    pub(crate) fn start_segment(&mut self, segment: JournalSegment) {
        if let Some(written) = self.segments.last() {
            let id = written.id;
            let blocks = std::mem::take(&mut self.tail);
            self.cache_blocks(id, blocks);
        }
        if segment.start.reset {
            self.segments.clear();
            self.cache.clear();
        }
        self.tail.clear();
        self.segments.push(segment);
    }

    pub(crate) fn prepend(&mut self, segment: JournalSegment) {
        self.segments.insert(0, segment);
    }

    /// Drops the cached block positions of a segment.
    pub(crate) fn invalidate(&mut self, id: u64) {
        self.cache.retain(|(cached, _)| *cached != id);
    }

    /// Whether the block positions of a closed segment are cached.
    pub(crate) fn is_cached(&self, id: u64) -> bool {
        self.cache.iter().any(|(cached, _)| *cached == id)
    }

    /// Caches the block positions of a closed segment.
    pub(crate) fn cache_blocks(&mut self, id: u64, blocks: Vec<BlockPosition>) {
        self.cache.push_back((id, blocks));
        if self.cache.len() > CACHED_SEGMENTS_MAX {
            self.cache.pop_front();
        }
    }

    /// The block that holds record `seq`, if it was written.
    pub(crate) fn lookup(&self, seq: u64) -> Lookup {
        let after = self.segments.partition_point(|segment| segment.start.next_seq <= seq);
        let Some(segment) = after.checked_sub(1).map(|at| &self.segments[at]) else { return Lookup::NotFound };
        let blocks = match self.segments.get(after) {
            None => &self.tail,
            Some(next) => match self.cache.iter().find(|(id, _)| *id == segment.id) {
                None => return Lookup::NotLoaded(segment.clone(), next.clone()),
                Some((_, blocks)) => blocks,
            },
        };
        match find(blocks, seq) {
            None => Lookup::NotFound,
            Some(block) => Lookup::Found(BlockLocation { segment: segment.id, path: segment.path.clone(), block }),
        }
    }
}

fn find(blocks: &[BlockPosition], seq: u64) -> Option<BlockPosition> {
    let at = blocks.partition_point(|block| block.next_seq() <= seq);
    blocks.get(at).filter(|block| block.first_seq <= seq).copied()
}

/// Reads the block positions of a closed segment, and checks that its records end where `next` starts.
pub(crate) fn read_blocks(
    disk: &dyn Disk,
    codec: &FrameCodec,
    segment: &JournalSegment,
    next: &JournalSegment,
) -> Result<Vec<BlockPosition>, SegmentError> {
    let mut blocks = Blocks::starting_at(segment.start.next_seq);
    let opened = Segment { id: segment.id, path: segment.path.clone(), start: segment.first_frame, carryover: Vec::new() };
    // Decrypting the body authenticates the header, which is bound to it.
    recovery::read_closed(disk, &opened, next.first_frame.number, &mut |at, frame| {
        recovery::open_frame(codec, at.id, &at.path, frame)?;
        blocks.add(at, frame)
    })?;
    if blocks.next_seq == next.start.next_seq {
        return Ok(blocks.found);
    }
    let why = format!("it ends before record {}, the next segment starts at {}", blocks.next_seq, next.start.next_seq);
    Err(SegmentError::corrupt(&segment.path, 0, why))
}

/// Collects the blocks of one segment and checks that they follow each other.
pub(crate) struct Blocks {
    pub(crate) found: Vec<BlockPosition>,
    pub(crate) next_seq: u64,
}

impl Blocks {
    pub(crate) fn starting_at(next_seq: u64) -> Blocks {
        Blocks { found: Vec::new(), next_seq }
    }

    pub(crate) fn add(&mut self, segment: &Segment, frame: &Frame<'_>) -> Result<(), SegmentError> {
        let Header { first, count, offset, .. } = frame.header;
        if count == 0 {
            return Ok(());
        }
        if first != self.next_seq {
            let why = format!("found record {first} where record {} was expected", self.next_seq);
            return Err(SegmentError::corrupt(&segment.path, offset, why));
        }
        self.found.push(BlockPosition { first_seq: first, count, offset });
        self.next_seq = first + u64::from(count);
        Ok(())
    }
}
