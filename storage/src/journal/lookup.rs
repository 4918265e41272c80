//! Single records from anywhere in the journal, and whole blocks for who follows it.

use super::{
    Block, Journal, JournalError, JournalHead,
    index::{BlockLocation, Lookup},
    shared::Shared,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A block has a landmark unless it starts within so many bytes of the last one. On a busy node each block has.
const SPACING_BYTES: u64 = 4 * 1024;

/// Where a block stands. Records near it are found without reading their whole segment. A landmark that is wrong costs time, and no more.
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
    /// How often the journal was started anew since it was opened, and where it ends.
    #[must_use]
    pub fn resets_and_head(&self) -> (u64, JournalHead) {
        let state = self.0.shared().state.lock();
        (state.resets, state.head)
    }

    /// The block that holds this record, as it was appended or written; nothing at the head. Its links are not computed again.
    ///
    /// # Errors
    /// When the record is older than what is kept, or what is stored is not what was written.
    pub fn block(&self, seq: u64) -> Result<Option<Arc<Block>>, JournalError> {
        self.seek_block(seq, &[])
    }

    /// As [`block`](Journal::block), found by way of landmarks that are in the order of their records.
    pub(crate) fn seek_block(&self, seq: u64, seek_points: &[SeekPoint]) -> Result<Option<Arc<Block>>, JournalError> {
        let before = seek_points.partition_point(|point| point.seq <= seq);
        Ok(self.0.shared().block_near(seq, seek_points[..before].last())?.map(|(_, block)| block))
    }

    /// The leaves of these records, in this order. Records that stand in one block should follow each other: it is read once then. Seals are
    /// checked, links are not computed again. `landmarks` are in the order of their records.
    ///
    /// # Errors
    /// When a record is not kept, or what is stored is not what was written.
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
            // A copy: a leaf that is kept would keep its whole block.
            leaves.push((seq, Bytes::copy_from_slice(&block.leaves[at])));
            last_block = Some(block);
        }
        Ok(leaves)
    }

    /// Landmarks for the records from `from` to before `to`, as far as those are written.
    ///
    /// # Errors
    /// When a segment does not read.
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
    /// Where a record stands; nothing for one that is not written yet.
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
