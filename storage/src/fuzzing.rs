//! Entry points for the fuzz targets (`chaos/fuzz`) only. They reach the parsers behind checksums and encryption, which random
//! input never gets past.

use bytes::Bytes;
use storage_crypto::{Entropy, Key};

use crate::{
    journal::Block,
    segment::{
        Owner, SegmentStart,
        frame::{FrameCodec, HEADER_BYTES, Header, Stream, frame_bytes, sealed_len},
    },
    wal,
};

/// A frame to encrypt as if the log or the journal had written it.
pub struct SealedFrame<'a> {
    /// The record count in its header.
    pub count: u32,
    /// The number of its first record.
    pub first: u64,
    /// The watermark in its header: all frames below this number are durable.
    pub watermark: u64,
    /// The plaintext.
    pub body: &'a [u8],
}

/// Decodes the body of a log frame and encodes it again. Returns `None` if it is invalid.
#[must_use]
pub fn reencode_log_body(body: &[u8]) -> Option<Vec<u8>> {
    wal::roundtrip_body(Bytes::copy_from_slice(body))
}

/// Decodes the body of a journal frame. Returns `None` if it is invalid.
#[must_use]
pub fn decode_block(first_seq: u64, count: u32, body: &[u8]) -> Option<Block> {
    let block = Block::decode(first_seq, count, body).ok()?;
    // The hash chain may be invalid, but verifying it must not panic.
    drop(block.records());
    Some(block)
}

/// Encodes a block as the body of a frame.
#[must_use]
pub fn encode_block(block: &Block) -> Vec<u8> {
    block.encode()
}

/// The stream that a segment belongs to, and its key.
#[derive(Clone, Copy)]
pub struct SegmentStream<'a> {
    /// The log, or otherwise the journal.
    pub is_log: bool,
    /// Encrypts the frames.
    pub key: &'a Key,
    /// The cluster and node that the frames are bound to.
    pub owner: Owner,
}

/// Builds segment `id` of the log or the journal: a start frame numbered `number` that contains `carried`, followed by `frames`.
pub fn segment(
    stream: SegmentStream<'_>,
    id: u64,
    number: u64,
    carried: &[u8],
    frames: &[SealedFrame<'_>],
    entropy: &dyn Entropy,
) -> Vec<u8> {
    let SegmentStream { is_log, key, owner } = stream;
    let codec = FrameCodec::new(key.duplicate(), owner, if is_log { Stream::Log } else { Stream::Journal });
    let start = |capacity: usize| SegmentStart { capacity: capacity as u64, carryover: carried }.encode();
    let first = frame_bytes(start(0).len());
    let capacity = first + frames.iter().map(|frame| frame_bytes(frame.body.len())).sum::<usize>() + HEADER_BYTES;
    let start = start(capacity);
    let start = SealedFrame { count: 0, first: 0, watermark: 0, body: &start };
    let mut bytes = Vec::with_capacity(capacity);
    for (number, frame) in (number..).zip(std::iter::once(&start).chain(frames)) {
        let SealedFrame { count, first, watermark, body } = *frame;
        let len = sealed_len(body.len());
        let offset = bytes.len() as u64;
        codec.encode(id, Header { len, count, number, first, offset, watermark }, body, entropy, &mut bytes);
    }
    bytes.resize(capacity, 0);
    bytes
}
