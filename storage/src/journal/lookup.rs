//! Single records from anywhere in the journal, and whole blocks for who follows it.

use super::{
    Block, Journal, JournalError, JournalHead,
    index::{Located, Lookup},
    shared::Shared,
};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A block has a landmark unless it starts within so many bytes of the last one. On a busy node each block has.
const SPACING: u64 = 4 * 1024;

/// Where a block stands. Records near it are found without reading their whole segment. A landmark that is wrong costs time, and no more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Landmark {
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
    pub fn standing(&self) -> (u64, JournalHead) {
        let state = self.0.shared().state.lock();
        (state.resets, state.head)
    }

    /// The block that holds this record, as it was appended or written; nothing at the head. Its links are not computed again.
    ///
    /// # Errors
    /// When the record is older than what is kept, or what is stored is not what was written.
    pub fn block(&self, seq: u64) -> Result<Option<Arc<Block>>, JournalError> {
        self.block_by(seq, &[])
    }

    /// As [`block`](Journal::block), found by way of landmarks that are in the order of their records.
    pub(crate) fn block_by(&self, seq: u64, landmarks: &[Landmark]) -> Result<Option<Arc<Block>>, JournalError> {
        let before = landmarks.partition_point(|landmark| landmark.seq <= seq);
        Ok(self.0.shared().block_near(seq, landmarks[..before].last())?.map(|(_, block)| block))
    }

    /// The leaves of these records, in this order. Records that stand in one block should follow each other: it is read once then. Seals are
    /// checked, links are not computed again. `landmarks` are in the order of their records.
    ///
    /// # Errors
    /// When a record is not kept, or what is stored is not what was written.
    pub fn pick(&self, seqs: &[u64], landmarks: &[Landmark]) -> Result<Vec<(u64, Bytes)>, JournalError> {
        let mut read: Option<Arc<Block>> = None;
        let mut leaves = Vec::with_capacity(seqs.len());
        for &seq in seqs {
            let block = match read.take().filter(|block| (block.first_seq..block.next_seq()).contains(&seq)) {
                Some(block) => block,
                None => {
                    self.block_by(seq, landmarks)?.ok_or_else(|| JournalError::NotKept { seq, first_seq: self.first_seq() })?
                }
            };
            let at = usize::try_from(seq - block.first_seq).expect("a block in memory has leaves that can be counted");
            // A copy: a leaf that is kept would keep its whole block.
            leaves.push((seq, Bytes::copy_from_slice(&block.leaves[at])));
            read = Some(block);
        }
        Ok(leaves)
    }

    /// Landmarks for the records from `from` to before `to`, as far as those are written.
    ///
    /// # Errors
    /// When a segment does not read.
    pub fn landmarks(&self, from: u64, to: u64) -> Result<Vec<Landmark>, JournalError> {
        let mut landmarks: Vec<Landmark> = Vec::new();
        let mut next = from;
        while next < to {
            let Some(Located { segment, block, .. }) = self.0.shared().located(next)? else { break };
            let is_near = |last: &Landmark| last.segment == segment && block.offset < last.offset + SPACING;
            if !landmarks.last().is_some_and(is_near) {
                landmarks.push(Landmark { seq: block.first_seq, segment, offset: block.offset });
            }
            next = block.next_seq();
        }
        Ok(landmarks)
    }
}

impl Shared {
    /// Where a record stands; nothing for one that is not written yet.
    fn located(&self, seq: u64) -> Result<Option<Located>, JournalError> {
        loop {
            let lookup = self.state.lock().index.lookup(seq);
            match lookup {
                Lookup::Found(located) => return Ok(Some(located)),
                Lookup::NotLoaded(segment, next) => self.load(&segment, &next)?,
                Lookup::Nothing => return Ok(None),
            }
        }
    }
}
