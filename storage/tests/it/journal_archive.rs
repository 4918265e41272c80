//! Archived segments: a copy reads back unchanged outside the node, and the journal continues without them.

use std::{path::Path, sync::Arc};

use storage::journal::{CopyError, CopyReader};
use storage::{Identity, Journal, MemoryDisk};
use storage_crypto::{Key, SeededEntropy};

use crate::journal_repair::{LAST, append, assert_intact, chain_hash_before, leaf, open, open_with_key};
use crate::support::OWNER;

const COPY: &str = "/elsewhere";

fn identity_key() -> Key {
    Key::from_bytes([3; 32])
}

/// A node's journal, and the raw identity file that is stored with each copy.
fn node(disk: &MemoryDisk) -> (Journal, Vec<u8>) {
    let data = Path::new("/data");
    let identity = Identity::create(disk, data, OWNER, "zone", &identity_key(), &SeededEntropy::new(1)).unwrap();
    let journal = open_with_key(disk, identity.journal_key()).unwrap();
    append(&journal, 1, LAST);
    (journal, Identity::read_raw(disk, data).unwrap())
}

fn open_copy(disk: &MemoryDisk, digest: &[u8; 32], identity_key: &Key) -> Result<CopyReader, CopyError> {
    CopyReader::open(Arc::new(disk.boot()), Path::new(COPY), digest, identity_key)
}

#[test]
fn a_copied_segment_reads_back_unchanged_and_a_tampered_one_is_refused() {
    let disk = MemoryDisk::new();
    let (journal, identity) = node(&disk);
    let spans = journal.spans();
    let refused = journal.copy_to_file(spans[spans.len() - 1].segment, &identity, Path::new("/refused"));
    assert!(refused.is_err(), "the segment that is being written cannot be archived");

    let copied = journal.copy_to_file(spans[1].segment, &identity, Path::new(COPY)).unwrap();
    assert_eq!((copied.first_seq, Some(copied.next_seq)), (spans[1].first_seq, spans[1].next_seq));
    let copy = open_copy(&disk, &copied.digest, &identity_key()).unwrap();
    assert_eq!((copy.first_seq(), copy.next_seq()), (copied.first_seq, copied.next_seq));
    assert_eq!((copy.chain(), copied.chain), (chain_hash_before(copied.next_seq), chain_hash_before(copied.next_seq)));
    for seq in copied.first_seq..copied.next_seq {
        let records = copy.records_around(seq).unwrap();
        let record = records.iter().find(|record| record.seq == seq).unwrap();
        assert_eq!((&record.leaf, record.chain), (&leaf(seq), chain_hash_before(seq + 1)));
    }
    assert!(copy.records_around(copied.next_seq).unwrap().is_empty());

    let other_key = open_copy(&disk, &copied.digest, &Key::from_bytes([4; 32]));
    assert!(matches!(other_key, Err(CopyError::Identity(_))));
    for offset in [0, 900, copied.bytes as usize - 1] {
        disk.tamper(Path::new(COPY), |bytes| bytes[offset] ^= 1);
        assert!(matches!(open_copy(&disk, &copied.digest, &identity_key()), Err(CopyError::Digest)), "byte {offset}");
        disk.tamper(Path::new(COPY), |bytes| bytes[offset] ^= 1);
    }
    assert!(open_copy(&disk, &copied.digest, &identity_key()).is_ok());
}

#[test]
fn a_damaged_segment_is_not_copied() {
    let disk = MemoryDisk::new();
    let (journal, identity) = node(&disk);
    let span = journal.spans()[2].clone();
    disk.tamper(&span.path, |bytes| bytes[900] ^= 1);
    assert!(journal.copy_to_file(span.segment, &identity, Path::new(COPY)).is_err());
}

#[test]
fn a_power_cut_during_segment_removal_leaves_an_intact_journal() {
    for seed in 0..30 {
        let disk = MemoryDisk::new();
        let journal = open(&disk).unwrap();
        append(&journal, 1, LAST);
        let starts: Vec<u64> = journal.spans().iter().map(|span| span.first_seq).collect();
        let bound = starts[5];
        disk.cut_power_within(1 + seed % 12, Arc::new(SeededEntropy::new(seed)));
        while journal.remove_oldest_before(bound).is_ok_and(|is_gone| is_gone) {}
        disk.cut_power(&SeededEntropy::new(seed));
        drop(journal);

        let journal = open(&disk).unwrap();
        assert!(starts[..=5].contains(&journal.first_seq()), "seed {seed}: {}", journal.first_seq());
        assert_intact(&journal, journal.first_seq());
        while journal.remove_oldest_before(bound).unwrap() {}
        assert_intact(&journal, bound);
        while journal.remove_oldest_before(u64::MAX).unwrap() {}
        assert_eq!(journal.spans().len(), 1, "the segment that is being written stays");
        assert_intact(&journal, journal.first_seq());
    }
}
