//! Finds the reads that earlier releases recorded for promotions although no value was revealed, and leaves them out of counts.

mod cache;
#[cfg(test)]
mod tests;

pub use cache::PromotionReadCache;

use node_domain::limits::LARGE_PROMOTION_ITEMS_MAX;
use node_domain::operation::Operation;
use proto_record::leaf::{Leaf, Outcome};
use proto_record::stored::promotion_reads::PromotionReads;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use storage::journal::JournalError;
use storage::journal_index::{Activity, JournalIndex, Occurrences, RecordFilter, Search, Subject};

/// The most records that one step of a search returns.
const PAGE_RECORDS: usize = 256;
/// How far the records of a promotion's items can be from its own record. An item has at most a read, a write and an alert.
const REQUEST_RECORDS: u64 = 3 * LARGE_PROMOTION_ITEMS_MAX as u64 + 2;

/// A `secret.read` record whose actor only compared or promoted the value.
#[derive(Clone, Debug)]
pub struct PromotionRead {
    /// The record in its canonical encoding.
    leaf: bytes::Bytes,
    /// The number of the promotion's own record.
    promotion_seq: u64,
}

impl PromotionRead {
    /// The record.
    #[must_use]
    pub fn leaf(&self) -> Leaf<'_> {
        Leaf::decode(&self.leaf).expect("the record was decoded when it was found")
    }
}

/// Returns such reads among `records`, by record number. It blocks.
///
/// # Errors
/// If the journal cannot be read.
pub fn find(index: &Arc<JournalIndex>, records: Range<u64>) -> Result<BTreeMap<u64, PromotionRead>, JournalError> {
    Ok(scan(index, records)?.reads)
}

/// The result of a search for such reads.
struct Scan {
    reads: BTreeMap<u64, PromotionRead>,
    /// The search ended at a comparison, so later records have no such reads.
    is_final: bool,
}

fn scan(index: &Arc<JournalIndex>, records: Range<u64>) -> Result<Scan, JournalError> {
    let successful = |operation: Operation| RecordFilter {
        operation: Some(operation as u16),
        outcome: Some(Outcome::Done),
        ..RecordFilter::default()
    };
    let promotions = [Operation::PromotionPlan, Operation::PromotionApply]
        .map(|operation| RecordFilter { subject: Some(Subject::Exact("promotion".to_owned())), ..successful(operation) });
    let filters = promotions.into_iter().chain([successful(Operation::SecretCompare)]).collect();
    let mut search = Search::any_of(index.clone(), filters, records.clone(), true);
    let mut reads = BTreeMap::new();
    while let Some(found) = search.next(PAGE_RECORDS)? {
        for leaf in found.iter().filter_map(|(_, leaf)| Leaf::decode(leaf).ok()) {
            // From the first comparison on, every read is a real one.
            if leaf.operation == Operation::SecretCompare as u16 {
                return Ok(Scan { reads, is_final: true });
            }
            let is_plan = leaf.operation == Operation::PromotionPlan as u16;
            let around = if is_plan {
                leaf.seq..records.end.min(leaf.seq + REQUEST_RECORDS)
            } else {
                records.start.max(leaf.seq.saturating_sub(REQUEST_RECORDS))..leaf.seq
            };
            add_reads_of_request(index, &leaf, around, &mut reads)?;
        }
    }
    Ok(Scan { reads, is_final: false })
}

fn add_reads_of_request(
    index: &Arc<JournalIndex>,
    promotion: &Leaf<'_>,
    records: Range<u64>,
    reads: &mut BTreeMap<u64, PromotionRead>,
) -> Result<(), JournalError> {
    let filter = RecordFilter { request: Some(promotion.request), ..RecordFilter::default() };
    let mut search = Search::new(index.clone(), filter, records, true);
    let mut leaves = BTreeMap::new();
    while let Some(found) = search.next(PAGE_RECORDS)? {
        leaves.extend(found);
    }
    let mut classifier = PromotionReads::default();
    let numbers = leaves.values().filter_map(|leaf| classifier.push(&Leaf::decode(leaf).ok()?));
    for seq in numbers {
        let Some(leaf) = leaves.get(&seq) else { continue };
        // A copy, so that the cache does not keep the record's whole block in memory.
        reads.insert(seq, PromotionRead { leaf: bytes::Bytes::copy_from_slice(leaf), promotion_seq: promotion.seq });
    }
    Ok(())
}

/// Removes such reads from the `counts` of the `records` that match `filter`.
pub(crate) fn subtract<K: Ord>(
    cache: &PromotionReadCache,
    filter: &RecordFilter,
    records: Range<u64>,
    key_of: &impl Fn(&Activity<&str>) -> K,
    counts: &mut BTreeMap<K, Occurrences>,
) -> Result<(), JournalError> {
    if counts.is_empty() || filter.operation.is_some_and(|operation| operation != Operation::SecretRead as u16) {
        return Ok(());
    }
    let reads = cache.matching(filter, &records)?;
    // In order, so that a group's latest record comes last.
    for leaf in reads.values().map(PromotionRead::leaf) {
        let key = key_of(&Activity::from_leaf(&leaf));
        let Some(tally) = counts.get_mut(&key) else { continue };
        tally.count = tally.count.saturating_sub(1);
        if tally.count == 0 {
            counts.remove(&key);
        } else if tally.last_us == leaf.stamp_us {
            let same = RecordFilter { actor: Some(leaf.actor.to_owned()), secret: Some(leaf.secret), ..filter.clone() };
            let search = Search::new(cache.index.clone(), same, records.start..leaf.seq, false);
            let is_counted = |other: &Leaf<'_>| !reads.contains_key(&other.seq) && key_of(&Activity::from_leaf(other)) == key;
            tally.last_us = first_stamp(search, is_counted)?.unwrap_or(tally.last_us);
        }
    }
    Ok(())
}

/// The stamp of the first result that `is_wanted` accepts.
fn first_stamp(mut search: Search, is_wanted: impl Fn(&Leaf<'_>) -> bool) -> Result<Option<u64>, JournalError> {
    while let Some(found) = search.next(PAGE_RECORDS)? {
        if let Some(leaf) = found.iter().filter_map(|(_, leaf)| Leaf::decode(leaf).ok()).find(&is_wanted) {
            return Ok(Some(leaf.stamp_us));
        }
    }
    Ok(None)
}
