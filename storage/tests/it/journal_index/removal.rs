//! Records that are removed during a search or a count are never omitted silently.

use super::{CHAPTER_RECORDS, Fixture};
use storage::journal::JournalError;
use storage::journal_index::{Page, RecordFilter, Search};

/// A segment ends only between two writes.
fn append_in_segments(fixture: &mut Fixture, records: u64) {
    for _ in 0..records / 4 {
        fixture.append(4);
        fixture.journal.sync_blocking().unwrap();
    }
}

fn indexed(seed: u64) -> Fixture {
    let mut fixture = Fixture::new(seed);
    append_in_segments(&mut fixture, 8 * CHAPTER_RECORDS);
    fixture.catch_up();
    fixture
}

#[test]
fn each_matching_record_is_found_once_or_reported_as_removed() {
    let mut removals = [0, 0];
    for seed in 0..12 {
        let fixture = indexed(seed);
        let oldest_first = seed % 2 == 0;
        let filter = RecordFilter { actor: Some("ana".to_owned()), ..RecordFilter::default() };
        let is_match = |seq: &u64| filter.matches(&super::Leaf::decode(&fixture.leaves[seq]).unwrap());
        let mut search = Search::new(fixture.index.clone(), filter.clone(), 1..u64::MAX, oldest_first);
        let mut seen = Vec::new();
        while let Some(page) = search.next_page(5).unwrap() {
            match page {
                Page::Found(found) => {
                    seen.extend(found.iter().map(|(seq, _)| *seq));
                    (0..fixture.generator.below(5))
                        .for_each(|_| _ = fixture.journal.remove_oldest_before(6 * CHAPTER_RECORDS).unwrap());
                    fixture.catch_up();
                }
                Page::Removed(records) => {
                    assert!(records.end == search.retained_from() && records.end <= fixture.journal.first_seq());
                    seen.extend(records.filter(is_match));
                    removals[usize::from(oldest_first)] += 1;
                }
            }
        }
        seen.sort_unstable();
        assert_eq!(seen, fixture.leaves.keys().copied().filter(is_match).collect::<Vec<_>>(), "seed {seed}");
    }
    assert!(!removals.contains(&0), "{removals:?}");
}

#[test]
fn a_caller_who_does_not_handle_removed_records_gets_an_error() {
    let fixture = indexed(1);
    let mut search = Search::new(fixture.index.clone(), RecordFilter::default(), 1..u64::MAX, true);
    let remove_before = |seq| while fixture.journal.remove_oldest_before(seq).unwrap() {};
    let count = |from, removed| fixture.index.count(&RecordFilter::default(), from, |_, _| remove_before(removed));
    count(3 * CHAPTER_RECORDS, 3 * CHAPTER_RECORDS).unwrap();
    fixture.catch_up();
    assert!(matches!(search.next(5), Err(JournalError::NotKept { seq: 1, .. })));
    assert!(matches!(count(3 * CHAPTER_RECORDS, 7 * CHAPTER_RECORDS), Err(JournalError::NotKept { .. })));
}

#[test]
fn a_chapter_that_loses_records_before_it_is_stored_does_not_stop_indexing() {
    let mut fixture = indexed(2);
    for _ in 0..3 {
        append_in_segments(&mut fixture, CHAPTER_RECORDS);
        // A query indexes the newest records, but stores nothing.
        fixture.index.count(&RecordFilter::default(), 1, |_, _| {}).unwrap();
    }
    while fixture.journal.remove_oldest_before(10 * CHAPTER_RECORDS).unwrap() {}
    assert!(fixture.journal.first_seq() > 8 * CHAPTER_RECORDS);
    fixture.catch_up();
    assert!(fixture.index.stored_chapters().contains(&10));
}
