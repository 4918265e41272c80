//! Remembers the reads of old promotions, so that a query searches only the records that were added since the last one.

use super::{PromotionRead, REQUEST_RECORDS, scan};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use storage::Journal;
use storage::journal::JournalError;
use storage::journal_index::{JournalIndex, RecordFilter};

/// The reads of promotions in this node's journal. It stops growing once the cluster records comparisons.
pub struct PromotionReadCache {
    journal: Journal,
    pub(super) index: Arc<JournalIndex>,
    searched: Mutex<Option<Searched>>,
}

/// What is known about a range of records.
struct Searched {
    /// The journal's reset count. After another reset, the same numbers may belong to other records.
    resets: u64,
    /// It ends at `u64::MAX` once a comparison was found.
    records: Range<u64>,
    reads: BTreeMap<u64, PromotionRead>,
}

impl PromotionReadCache {
    /// Creates an empty cache for a journal and its index.
    #[must_use]
    pub fn new(journal: Journal, index: Arc<JournalIndex>) -> PromotionReadCache {
        PromotionReadCache { journal, index, searched: Mutex::new(None) }
    }

    /// Returns the reads among `records` that match `filter`, by record number. It blocks.
    pub(super) fn matching(
        &self,
        filter: &RecordFilter,
        records: &Range<u64>,
    ) -> Result<BTreeMap<u64, PromotionRead>, JournalError> {
        // Held during the search, so that concurrent queries do not repeat it.
        let mut slot = self.searched.lock();
        let (resets, head) = self.journal.resets_and_head();
        let start = records.start.max(head.first_seq);
        let end = records.end.min(head.next_seq);
        if start >= end {
            return Ok(BTreeMap::new());
        }
        if slot.as_ref().is_some_and(|known| known.resets != resets || start < known.records.start) {
            *slot = None;
        }
        let known = slot.get_or_insert_with(|| Searched { resets, records: start..start, reads: BTreeMap::new() });
        if known.records.start < head.first_seq {
            known.records.start = head.first_seq;
            known.reads = known.reads.split_off(&head.first_seq);
        }
        if known.records.end < end {
            // The last search may have ended within a request.
            let resume = known.records.end.saturating_sub(REQUEST_RECORDS).max(known.records.start);
            let found = scan(&self.index, resume..end)?;
            known.reads.extend(found.reads);
            known.records.end = if found.is_final { u64::MAX } else { end };
        }
        // A verifier that has only `records` recognizes a read only together with its promotion.
        let is_wanted = |read: &PromotionRead| records.contains(&read.promotion_seq) && filter.matches(&read.leaf());
        Ok(known.reads.range(start..end).filter(|(_, read)| is_wanted(read)).map(|(seq, read)| (*seq, read.clone())).collect())
    }

    /// The records that need no further search.
    #[cfg(test)]
    pub(super) fn searched_records(&self) -> Option<Range<u64>> {
        self.searched.lock().as_ref().map(|known| known.records.clone())
    }
}
