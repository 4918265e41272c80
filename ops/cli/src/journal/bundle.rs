//! The bundle format: journal records in one file, for archiving and offline verification.
//!
//! ```text
//! {"format":"holdfast-journal-bundle/1","cluster":"…","epoch":1,"first_seq":1,"last_seq":90,"before":"…"}   one line of JSON
//! 0123456789abcdef                                              check of that line: 8 bytes, hexadecimal, and a newline
//! frame*   "HFR1" | seq u64 | length u32 | check 8 | chain 32 | leaf (length bytes)
//! end      "HFE1" | seq u64 of the last record | 0 u32 | check 8 | chain 32 after the last record
//! ```
//! Numbers are big endian. `check` is the first 8 bytes of `chain::next(zeros, bytes before it)`: it finds where a frame is
//! damaged and proves nothing; the proof is the chain. `before` is the link before the first record, `null` where unknown.

use std::io::{self, Read, Write};

use proto_record::chain::{self, Link};
use serde::{Deserialize, Serialize};

use super::{
    ChainContext, RawRecord,
    finding::{Damage, Finding},
    hex, unhex,
    verify::{End, Verdict, Verifier},
};

const FORMAT: &str = "holdfast-journal-bundle/1";
const RECORD: &[u8; 4] = b"HFR1";
const END: &[u8; 4] = b"HFE1";
const FRAME_BYTES: usize = 24;
const HEADER_BYTES_MAX: usize = 4_096;
/// The maximum leaf size. A leaf contains a reason and paths, never a value.
const LEAF_BYTES_MAX: u32 = 16 << 20;

/// The first line of a bundle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    format: String,
    cluster: String,
    epoch: u32,
    first_seq: u64,
    last_seq: u64,
    before: Option<String>,
}

impl Header {
    pub(crate) fn new(cluster: &[u8; 16], epoch: u32, first_seq: u64, last_seq: u64, before: Option<&Link>) -> Header {
        Header {
            format: FORMAT.to_owned(),
            cluster: hex(cluster),
            epoch,
            first_seq,
            last_seq,
            before: before.map(|link| hex(link)),
        }
    }

    /// Converts the header for the verifier. Returns `None` if a hexadecimal field is invalid.
    pub(crate) fn chain_context(&self) -> Option<ChainContext> {
        let before = match &self.before {
            Some(text) => Some(unhex::<32>(text)?),
            None => None,
        };
        let first_seq = Some(self.first_seq);
        let last_seq = Some(self.last_seq);
        let context = ChainContext {
            cluster: Some(unhex(&self.cluster)?),
            epoch: Some(self.epoch),
            first_seq,
            last_seq,
            prev_link: before,
        };
        // The genesis link is derived from the cluster id, never trusted from the file.
        Some(context.with_genesis())
    }

    fn parse(line: &str, checksum: &str) -> Option<Header> {
        let header: Header = serde_json::from_str(line).ok()?;
        let is_valid = header.format == FORMAT && checksum == hex(&compute_checksum(line.as_bytes()));
        (is_valid && header.chain_context().is_some()).then_some(header)
    }
}

fn compute_checksum(bytes: &[u8]) -> [u8; 8] {
    let link = chain::next(&[0; 32], bytes);
    link[..8].try_into().expect("a link has 32 bytes")
}

/// Writes a bundle record by record.
pub(crate) struct Writer<W: Write> {
    out: W,
    last: (u64, Link),
}

impl<W: Write> Writer<W> {
    pub(crate) fn new(mut out: W, header: &Header) -> io::Result<Writer<W>> {
        let line = serde_json::to_string(header)?;
        writeln!(out, "{line}\n{}", hex(&compute_checksum(line.as_bytes())))?;
        Ok(Writer { out, last: (header.first_seq.saturating_sub(1), [0; 32]) })
    }

    pub(crate) fn push(&mut self, seq: u64, leaf: &[u8], chain: &Link) -> io::Result<()> {
        let length = u32::try_from(leaf.len()).ok().filter(|length| *length <= LEAF_BYTES_MAX);
        let length = length.ok_or_else(|| io::Error::other(format!("record {seq} exceeds the maximum record size")))?;
        self.write_frame(RECORD, seq, length, chain)?;
        self.out.write_all(leaf)?;
        self.last = (seq, *chain);
        Ok(())
    }

    /// Writes the end marker. A bundle without it is reported as truncated.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        let (seq, chain) = self.last;
        self.write_frame(END, seq, 0, &chain)?;
        self.out.flush()?;
        Ok(self.out)
    }

    fn write_frame(&mut self, magic: &[u8; 4], seq: u64, length: u32, chain: &Link) -> io::Result<()> {
        let mut frame = Vec::with_capacity(FRAME_BYTES + chain.len());
        frame.extend_from_slice(magic);
        frame.extend_from_slice(&seq.to_be_bytes());
        frame.extend_from_slice(&length.to_be_bytes());
        frame.extend_from_slice(&compute_checksum(&frame));
        frame.extend_from_slice(chain);
        self.out.write_all(&frame)
    }
}

/// A frame header with a valid checksum.
struct Frame {
    is_end: bool,
    seq: u64,
    length: u32,
}

impl Frame {
    fn parse(bytes: &[u8]) -> Option<Frame> {
        let (body, checksum) = bytes.split_at_checked(FRAME_BYTES - 8)?;
        let (magic, numbers) = body.split_at(4);
        let is_end = magic == END;
        if (!is_end && magic != RECORD) || checksum != compute_checksum(body) {
            return None;
        }
        let (seq, length) = numbers.split_at(8);
        let length = u32::from_be_bytes(length.try_into().ok()?);
        let frame = Frame { is_end, seq: u64::from_be_bytes(seq.try_into().ok()?), length };
        (frame.length <= LEAF_BYTES_MAX).then_some(frame)
    }
}

/// Verifies a whole bundle. `prepare` builds the verifier from the header's contents.
pub(crate) fn verify(input: impl Read, prepare: impl FnOnce(ChainContext) -> Verifier) -> io::Result<Verdict> {
    verify_each(input, prepare, &mut |_| ())
}

/// Like [`verify`], and also passes each record to `visit`, in file order.
pub(crate) fn verify_each(
    input: impl Read,
    prepare: impl FnOnce(ChainContext) -> Verifier,
    visit: &mut dyn FnMut(&RawRecord),
) -> io::Result<Verdict> {
    let mut reader = Reader { input, buffer: Vec::new(), position: 0 };
    let header = reader.read_header()?;
    let mut verifier = prepare(header.as_ref().and_then(Header::chain_context).unwrap_or_default());
    if header.is_none() {
        verifier.add_finding(Finding::at(0, Damage::Header));
        reader.skip_to_frame()?;
    }
    let end = reader.read_records(&mut verifier, visit)?;
    Ok(verifier.finish(end))
}

struct Reader<R: Read> {
    input: R,
    /// Bytes that were read but not yet consumed; they start at `position`.
    buffer: Vec<u8>,
    position: u64,
}

impl<R: Read> Reader<R> {
    /// Looks at up to `count` bytes; fewer only at the end of the file.
    fn peek(&mut self, count: usize) -> io::Result<&[u8]> {
        if self.buffer.len() < count {
            let missing = (count - self.buffer.len()) as u64;
            self.input.by_ref().take(missing).read_to_end(&mut self.buffer)?;
        }
        Ok(&self.buffer[..count.min(self.buffer.len())])
    }

    fn consume(&mut self, count: usize) {
        let count = count.min(self.buffer.len());
        self.buffer.drain(..count);
        self.position += count as u64;
    }

    /// Consumes the header. If it is corrupt, returns `None` and consumes nothing.
    fn read_header(&mut self) -> io::Result<Option<Header>> {
        let start = self.peek(HEADER_BYTES_MAX)?;
        let mut ends = start.iter().enumerate().filter(|(_, byte)| **byte == b'\n').map(|(at, _)| at);
        let (Some(first), Some(second)) = (ends.next(), ends.next()) else { return Ok(None) };
        let text = |range: std::ops::Range<usize>| std::str::from_utf8(&start[range]).ok();
        let header = match (text(0..first), text(first + 1..second)) {
            (Some(line), Some(checksum)) => Header::parse(line, checksum),
            _ => None,
        };
        if header.is_some() {
            self.consume(second + 1);
        }
        Ok(header)
    }

    /// Skips to the next valid frame, or to the end of the file.
    fn skip_to_frame(&mut self) -> io::Result<()> {
        while !self.peek(1)?.is_empty() && Frame::parse(self.peek(FRAME_BYTES)?).is_none() {
            // Reading ahead in chunks keeps the search linear.
            let chunk = self.peek(HEADER_BYTES_MAX)?;
            let is_valid = |at: &usize| chunk.get(*at..at + FRAME_BYTES).is_some_and(|bytes| Frame::parse(bytes).is_some());
            let step = (1..chunk.len()).find(|at| chunk[*at] == b'H' && is_valid(at));
            let full_step = chunk.len().saturating_sub(FRAME_BYTES - 1).max(1);
            let step = step.unwrap_or(if chunk.len() < HEADER_BYTES_MAX { chunk.len() } else { full_step });
            self.consume(step);
        }
        Ok(())
    }

    fn read_records(&mut self, verifier: &mut Verifier, visit: &mut dyn FnMut(&RawRecord)) -> io::Result<End> {
        loop {
            let position = self.position;
            let start = self.peek(FRAME_BYTES)?;
            let Some(frame) = Frame::parse(start) else {
                if start.len() < FRAME_BYTES {
                    return Ok(End::Truncated { position });
                }
                verifier.push_unreadable(position);
                self.skip_to_frame()?;
                continue;
            };
            let total_bytes = FRAME_BYTES + 32 + frame.length as usize;
            let bytes = self.peek(total_bytes)?;
            if bytes.len() < total_bytes {
                return Ok(End::Truncated { position });
            }
            let (chain, leaf) = bytes[FRAME_BYTES..].split_at(32);
            let chain: Link = chain.try_into().expect("32 bytes were split off");
            let leaf = leaf.to_vec();
            self.consume(total_bytes);
            if frame.is_end {
                if !self.peek(1)?.is_empty() {
                    verifier.add_finding(Finding::at(self.position, Damage::AfterEnd));
                }
                return Ok(End::Marker { last_seq: frame.seq, chain, position });
            }
            let record = RawRecord { seq: frame.seq, leaf, chain, position };
            visit(&record);
            verifier.push(record);
        }
    }
}

#[cfg(test)]
#[path = "bundle_tests.rs"]
mod tests;
