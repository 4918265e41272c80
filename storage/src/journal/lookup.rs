//! Random access to single records, and to whole blocks for readers that tail the journal.

use super::{
    Block, Journal, JournalError, JournalHead,
    index::{BlockLocation, Lookup},
    shared::Shared,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Minimum distance between two seek points, in bytes. On a busy node, every block is large enough to have one.
const SPACING_BYTES: u64 = 4 * 1024;

/// A block's position, with which nearby records are found without scanning their segment. It is a hint: a wrong one only costs
/// time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeekPoint {
    /// The first record of the block.
    pub seq: u64,
    /// The number of the segment.
    pub segment: u64,
    /// Where in the segment the block's frame starts.
    pub offset: u64,
}

impl Journal {
    /// Returns the number of resets since the journal was opened, and its head, read under one lock.
    #[must_use]
    pub fn resets_and_head(&self) -> (u64, JournalHead) {
        let state = self.0.shared().state.lock();
        (state.resets, state.head)
    }

    /// Returns the block that contains record `seq`, or `None` at the head. Chain hashes are not recomputed.
    ///
    /// # Errors
    /// If the record is no longer retained, or the data is corrupt.
    pub fn block(&self, seq: u64) -> Result<Option<Arc<Block>>, JournalError> {
        self.seek_block(seq, &[])
    }

    /// Like [`block`](Journal::block), using seek points that are sorted by record.
    pub(crate) fn seek_block(&self, seq: u64, seek_points: &[SeekPoint]) -> Result<Option<Arc<Block>>, JournalError> {
        let before = seek_points.partition_point(|point| point.seq <= seq);
        Ok(self.0.shared().block_near(seq, seek_points[..before].last())?.map(|(_, block)| block))
    }

    /// Reads the leaves of these records, in the given order. Adjacent entries from one block share a read. Frames are
    /// authenticated, but chain hashes are not recomputed. `seek_points` must be sorted by record.
    ///
    /// # Errors
    /// If a record is not retained, or the data is corrupt.
    pub fn read_leaves(&self, seqs: &[u64], seek_points: &[SeekPoint]) -> Result<Vec<(u64, Bytes)>, JournalError> {
        let mut last_block: Option<Arc<Block>> = None;
        let mut leaves = Vec::with_capacity(seqs.len());
        for &seq in seqs {
            let block = match last_block.take().filter(|block| (block.first_seq..block.next_seq()).contains(&seq)) {
                Some(block) => block,
                None => self
                    .seek_block(seq, seek_points)?
                    .ok_or_else(|| JournalError::NotKept { seq, first_seq: self.first_seq() })?,
            };
            let at = usize::try_from(seq - block.first_seq).expect("a block in memory has leaves that can be counted");
            // Copy the leaf, because a slice would keep its whole block in memory.
            leaves.push((seq, Bytes::copy_from_slice(&block.leaves[at])));
            last_block = Some(block);
        }
        Ok(leaves)
    }

    /// Returns seek points for those of the records `from..to` that have been written.
    ///
    /// # Errors
    /// If a segment cannot be read.
    pub fn seek_points(&self, from: u64, to: u64) -> Result<Vec<SeekPoint>, JournalError> {
        let mut seek_points: Vec<SeekPoint> = Vec::new();
        let mut next = from;
        while next < to {
            let Some(BlockLocation { segment, block, .. }) = self.0.shared().locate(next)? else { break };
            let is_near = |last: &SeekPoint| last.segment == segment && block.offset < last.offset + SPACING_BYTES;
            if !seek_points.last().is_some_and(is_near) {
                seek_points.push(SeekPoint { seq: block.first_seq, segment, offset: block.offset });
            }
            next = block.next_seq();
        }
        Ok(seek_points)
    }
}

impl Shared {
    /// Finds the block that contains record `seq`; `None` if it is not on disk.
    fn locate(&self, seq: u64) -> Result<Option<BlockLocation>, JournalError> {
        loop {
            let lookup = self.state.lock().index.lookup(seq);
            match lookup {
                Lookup::Found(location) => return Ok(Some(location)),
                Lookup::NotLoaded(segment, next) => self.load(&segment, &next)?,
                Lookup::NotFound => return Ok(None),
            }
        }
    }
}
