//! Repairing the journal from another node's records: prepending missing records and replacing damaged segments.

use std::{path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use proto_record::chain;
use storage::{Block, Journal, JournalError, JournalOptions, MemoryDisk, disk::memory::Faults};
use storage_crypto::{Key, SeededEntropy};

use crate::support::{OWNER, key, payload};

const DIR: &str = "/journal";
pub(crate) const LAST: u64 = 300;

pub(crate) fn open(disk: &MemoryDisk) -> Result<Journal, JournalError> {
    open_with_key(disk, key())
}

pub(crate) fn open_with_key(disk: &MemoryDisk, key: Key) -> Result<Journal, JournalError> {
    let entropy = Arc::new(SeededEntropy::new(1));
    let options =
        JournalOptions { segment_bytes: 4096, cache_bytes: 0, batch_delay: Duration::ZERO, entropy, ..JournalOptions::default() };
    Journal::open(Arc::new(disk.boot()), Path::new(DIR), key, OWNER, options).map(|(journal, _)| journal)
}

/// The encoded record `seq`. The journal calls it a leaf, because it is also a leaf of the Merkle tree for proofs.
pub(crate) fn leaf(seq: u64) -> Bytes {
    payload(seq, 3, 60 + (seq % 50) as usize)
}

fn leaves(from: u64, to_exclusive: u64) -> Vec<Bytes> {
    (from..to_exclusive).map(leaf).collect()
}

/// The chain hash before record `seq`.
pub(crate) fn chain_hash_before(seq: u64) -> [u8; 32] {
    (1..seq).fold(chain::genesis(&OWNER.cluster), |chain_hash, seq| chain::next(&chain_hash, &leaf(seq)))
}

pub(crate) fn append(journal: &Journal, from: u64, to: u64) {
    for seq in from..=to {
        let first = seq;
        let before = journal.head().chain;
        let before = if journal.head().next_seq == 0 { chain_hash_before(1) } else { before };
        journal.append(Block::new(first, before, vec![leaf(seq)])).unwrap();
    }
    journal.sync_blocking().unwrap();
}

/// A journal that starts at a later record, as after a leader's snapshot.
fn started_at(disk: &MemoryDisk, seq: u64) -> Journal {
    let journal = open(disk).unwrap();
    journal.reset(seq, chain_hash_before(seq)).unwrap();
    append(&journal, seq, LAST);
    journal
}

pub(crate) fn assert_intact(journal: &Journal, from: u64) {
    assert_eq!(journal.first_seq(), from);
    let mut next = from;
    while let Some(record) = journal.read(next, 1, usize::MAX).unwrap().pop() {
        assert_eq!((record.seq, &record.leaf), (next, &leaf(next)));
        assert_eq!(record.chain, chain_hash_before(next + 1), "record {next}");
        next += 1;
    }
    assert_eq!(next, LAST + 1);
    assert_eq!(journal.verify().unwrap().next_seq, LAST + 1);
    for span in journal.spans() {
        assert!(journal.check(span.segment).unwrap().bytes > 0);
    }
}

#[test]
fn prepended_records_are_durable() {
    let disk = MemoryDisk::new();
    let journal = started_at(&disk, 201);
    for from in [151, 40, 1] {
        let to = journal.first_seq();
        journal.prepend(&Block::new(from, chain_hash_before(from), leaves(from, to))).unwrap();
        assert_eq!(journal.chain_before(from).unwrap(), chain_hash_before(from));
    }
    assert_intact(&journal, 1);
    journal.close();
    let journal = open(&disk).unwrap();
    assert_intact(&journal, 1);
    assert_eq!(journal.chain_before(120).unwrap(), chain_hash_before(120));
    drop(journal);
    disk.cut_power(&SeededEntropy::new(3));
    assert_intact(&open(&disk).unwrap(), 1);
}

#[test]
fn a_block_that_does_not_connect_to_the_first_record_is_not_prepended() {
    let journal = started_at(&MemoryDisk::new(), 201);
    let mut changed = leaves(151, 201);
    changed[7] = Bytes::from_static(b"another record");
    let refusals = [
        journal.prepend(&Block::new(151, chain_hash_before(151), changed)),
        journal.prepend(&Block::new(151, [9; 32], leaves(151, 201))),
        journal.prepend(&Block::new(151, chain_hash_before(151), leaves(151, 200))),
        journal.prepend(&Block::new(201, chain_hash_before(201), vec![])),
    ];
    for refusal in refusals {
        assert!(matches!(refusal, Err(JournalError::NotNext { .. })), "{refusal:?}");
    }
    assert_intact(&journal, 201);
}

#[test]
fn a_second_reset_also_quarantines_prepended_records() {
    let disk = MemoryDisk::new();
    let journal = started_at(&disk, 201);
    journal.prepend(&Block::new(150, chain_hash_before(150), leaves(150, 201))).unwrap();
    journal.reset(290, chain_hash_before(290)).unwrap();
    append(&journal, 290, LAST);
    assert_intact(&journal, 290);
    journal.close();
    let journal = open(&disk).unwrap();
    assert_intact(&journal, 290);
    journal.prepend(&Block::new(1, chain_hash_before(1), leaves(1, 290))).unwrap();
    assert_intact(&journal, 1);
}

#[test]
fn prepending_is_atomic_across_a_power_cut() {
    for seed in 0..40 {
        let disk = MemoryDisk::new();
        let journal = started_at(&disk, 201);
        disk.set_faults(Faults { fail_sync_from: Some(disk.syncs() + 1 + seed % 4), ..Faults::default() });
        let prepended = journal.prepend(&Block::new(100, chain_hash_before(100), leaves(100, 201)));
        disk.cut_power(&SeededEntropy::new(seed));
        disk.set_faults(Faults::default());
        let journal = open(&disk).unwrap();
        let first = journal.first_seq();
        assert!(first == 100 || (first == 201 && prepended.is_err()), "seed {seed}: {first} after {prepended:?}");
        assert_intact(&journal, first);
    }
}

#[test]
fn every_damaged_segment_is_found_and_replaced() {
    let disk = MemoryDisk::new();
    let journal = open(&disk).unwrap();
    append(&journal, 1, LAST);
    let spans = journal.spans();
    assert!(spans.len() > 5, "{}", spans.len());
    for (at, span) in spans.iter().enumerate() {
        // The first frame, and one in the middle.
        for offset in [20, 900] {
            disk.tamper(&span.path, |bytes| bytes[offset] ^= 4);
            let found = journal.check(span.segment).unwrap_err();
            assert!(matches!(found, JournalError::Segment(_) | JournalError::Corrupt { .. }), "{found}");
            if at + 1 == spans.len() {
                let refusal = journal.replace(span.segment, leaves(span.first_seq, LAST + 1));
                assert!(offset != 20 || refusal.is_err(), "the segment that is being written is not replaced");
                journal.rotate().unwrap();
            }
            let to = span.next_seq.unwrap_or(LAST + 1);
            let mut wrong = leaves(span.first_seq, to);
            wrong[0] = Bytes::from_static(b"another record");
            assert!(matches!(journal.replace(span.segment, wrong), Err(JournalError::NotNext { .. })));
            journal.replace(span.segment, leaves(span.first_seq, to)).unwrap();
            journal.check(span.segment).unwrap();
        }
    }
    assert_intact(&journal, 1);
    journal.close();
    assert_intact(&open(&disk).unwrap(), 1);
}
