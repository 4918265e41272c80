//! The journal (audit log): blocks, and whole segments, both raw and with valid checksums and encryption.

use super::log::{OWNER, SEGMENT_BYTES, disk_from_input, key};
use crate::input::{Input, part};
use bytes::Bytes;
use std::path::Path;
use std::sync::Arc;
use storage::fuzzing::{SegmentStream, decode_block, encode_block, segment};
use storage::{Block, Journal, JournalOptions};
use storage_crypto::SeededEntropy;

pub(super) fn body(bytes: &[u8]) {
    let mut input = Input(bytes);
    let first = input.number();
    let count = input.number();
    let Some(block) = decode_block(first, count as u32, input.0) else { return };
    assert_eq!(block.leaves.len() as u64, u64::from(count as u32), "leaves were lost");
    assert_eq!(decode_block(first, count as u32, &encode_block(&block)), Some(block), "a block changes in a round trip");
}

fn blocks() -> Vec<Block> {
    let leaves = super::records::leaf_seeds().into_iter().map(Bytes::from).collect::<Vec<_>>();
    let one = Block::new(1, [1; 32], vec![Bytes::from_static(b"one"), Bytes::new(), Bytes::from_static(b"three")]);
    let two = Block::new(one.next_seq(), one.chain_after, leaves[..2].to_vec());
    vec![one, two, Block::new(9, [0; 32], leaves), Block::new(1, [0; 32], Vec::new())]
}

pub(super) fn body_seeds() -> Vec<Vec<u8>> {
    let body = |block: &Block| [&[block.first_seq as u8, block.leaves.len() as u8][..], &encode_block(block)].concat();
    blocks().iter().map(body).collect()
}

/// Opens a directory of segments. It may be refused, but if it opens, it must open again with the same head.
pub(super) fn files(bytes: &[u8]) {
    let dir = Path::new("/journal");
    let disk = Arc::new(disk_from_input(bytes, dir, false));
    let options = JournalOptions { segment_bytes: SEGMENT_BYTES, ..JournalOptions::default() };
    let Ok((journal, head)) = Journal::open(disk.clone(), dir, key(), OWNER, options.clone()) else { return };
    let verified = journal.verify();
    drop(journal.read(head.first_seq, 100, 1 << 20));
    if let Ok(verified) = verified {
        assert_eq!(verified, head, "verification ends at a different head than opening");
    }
    journal.close();
    let (journal, reopened) = Journal::open(disk, dir, key(), OWNER, options).expect("a journal that opened once opens again");
    assert_eq!(reopened, head, "the head changes when the journal is reopened");
    journal.close();
}

pub(super) fn file_seeds() -> Vec<Vec<u8>> {
    let start = |flags: u8, seq: u64, chain: &[u8; 32]| [&[flags][..], &seq.to_be_bytes(), chain].concat();
    let blocks = blocks();
    let frame = |block: &Block| {
        let head = [block.leaves.len() as u8, block.first_seq as u8, 1];
        [&head[..], &part(&encode_block(block))].concat()
    };
    let one = |flags| {
        let head = [&[0, 1, 0][..], &part(&start(flags, 1, &[1; 32])), &[2]].concat();
        [head, frame(&blocks[0]), frame(&blocks[1])].concat()
    };
    let two = [&[0, 2, 3][..], &part(&start(0, blocks[1].next_seq(), &blocks[1].chain_after)), &[0]].concat();
    let raw = segment(
        SegmentStream { is_log: false, key: &key(), owner: OWNER },
        1,
        0,
        &start(0, 1, &[1; 32]),
        &[],
        &SeededEntropy::new(1),
    );
    vec![one(0), one(1), [one(0), two].concat(), [&[1, 1][..], &part(&raw)].concat()]
}
