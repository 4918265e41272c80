//! Records that are removed during a search or a count are never omitted silently.

use super::{CHAPTER, World};
use storage::journal::JournalError;
use storage::journal_index::{Page, RecordFilter, Search};

/// A segment ends only between two writes.
fn append_in_segments(world: &mut World, records: u64) {
    for _ in 0..records / 4 {
        world.append(4);
        world.journal.sync_blocking().unwrap();
    }
}

fn indexed(seed: u64) -> World {
    let mut world = World::new(seed);
    append_in_segments(&mut world, 8 * CHAPTER);
    world.work();
    world
}

#[test]
fn each_matching_record_is_found_once_or_reported_as_removed() {
    let mut removals = [0, 0];
    for seed in 0..12 {
        let world = indexed(seed);
        let oldest_first = seed % 2 == 0;
        let wanted = RecordFilter { actor: Some("ana".to_owned()), ..RecordFilter::default() };
        let fits = |seq: &u64| wanted.matches(&super::Leaf::decode(&world.leaves[seq]).unwrap());
        let mut search = Search::new(world.index.clone(), wanted.clone(), 1..u64::MAX, oldest_first);
        let mut seen = Vec::new();
        while let Some(page) = search.next_page(5).unwrap() {
            match page {
                Page::Found(found) => {
                    seen.extend(found.iter().map(|(seq, _)| *seq));
                    (0..world.chance.below(5)).for_each(|_| _ = world.journal.remove_oldest_before(6 * CHAPTER).unwrap());
                    world.work();
                }
                Page::Removed(records) => {
                    assert!(records.end == search.retained_from() && records.end <= world.journal.first_seq());
                    seen.extend(records.filter(fits));
                    removals[usize::from(oldest_first)] += 1;
                }
            }
        }
        seen.sort_unstable();
        assert_eq!(seen, world.leaves.keys().copied().filter(fits).collect::<Vec<_>>(), "seed {seed}");
    }
    assert!(!removals.contains(&0), "{removals:?}");
}

#[test]
fn a_caller_who_does_not_handle_removed_records_gets_an_error() {
    let world = indexed(1);
    let mut search = Search::new(world.index.clone(), RecordFilter::default(), 1..u64::MAX, true);
    let remove_before = |seq| while world.journal.remove_oldest_before(seq).unwrap() {};
    let count = |from, removed| world.index.count(&RecordFilter::default(), from, |_, _| remove_before(removed));
    count(3 * CHAPTER, 3 * CHAPTER).unwrap();
    world.work();
    assert!(matches!(search.next(5), Err(JournalError::NotKept { seq: 1, .. })));
    assert!(matches!(count(3 * CHAPTER, 7 * CHAPTER), Err(JournalError::NotKept { .. })));
}

#[test]
fn a_chapter_that_loses_records_before_it_is_stored_does_not_stop_indexing() {
    let mut world = indexed(2);
    for _ in 0..3 {
        append_in_segments(&mut world, CHAPTER);
        // A query indexes the newest records, but stores nothing.
        world.index.count(&RecordFilter::default(), 1, |_, _| {}).unwrap();
    }
    while world.journal.remove_oldest_before(10 * CHAPTER).unwrap() {}
    assert!(world.journal.first_seq() > 8 * CHAPTER);
    world.work();
    assert!(world.index.stored_chapters().contains(&10));
}
