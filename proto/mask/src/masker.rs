//! Hides secret values in a stream of bytes, as they are and in their usual encodings.
//!
//! A [`Masker`] holds back only the bytes that may be the start of a value, so the result does not depend on how the stream is cut into
//! chunks. Overlapping and adjacent matches become one `***`. Every other byte passes unchanged.

use std::{collections::VecDeque, ops::Range};

use super::patterns::Patterns;

pub(super) const REPLACEMENT: &[u8] = b"***";

/// Encoders wrap base64 at 60 (Ruby), 64 (OpenSSL) or 76 (coreutils, MIME) columns.
const WRAPPED_LINE_MIN: usize = 60;

/// The characters of the standard and URL-safe base64 alphabets. A lookup table avoids mispredicted branches on random text.
const IS_BASE64: [bool; 256] = {
    let mut table = [false; 256];
    let mut byte = 0_u8;
    while byte.is_ascii() {
        table[byte as usize] = byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'-' | b'_');
        byte += 1;
    }
    table
};

/// The state of one masked stream.
#[derive(Default)]
pub struct Masker {
    /// Input that has not been written yet, without the line breaks of wrapped base64, so that a match can span them.
    pending: Vec<u8>,
    /// Those line breaks, each with the position in `pending` of the byte that follows it.
    breaks: VecDeque<(usize, u8)>,
    /// Bytes of `pending` before this position are part of a match.
    hidden_until: usize,
    /// Whether the last thing written was the replacement.
    is_hiding: bool,
    has_replaced: bool,
    /// How many base64 characters the input ends with, up to `WRAPPED_LINE_MIN`.
    base64_run: usize,
    /// Whether the input ends with the carriage return of a wrapped line.
    is_after_wrap: bool,
}

impl Masker {
    /// Processes the next chunk, and appends to `out` all bytes that later input cannot affect.
    pub fn push(&mut self, patterns: &Patterns, mut chunk: &[u8], out: &mut Vec<u8>) {
        while let Some(at) = find_line_end(chunk) {
            self.append(&chunk[..at]);
            self.end_line(chunk[at]);
            chunk = &chunk[at + 1..];
        }
        self.append(chunk);
        self.scan(patterns, false, out);
    }

    /// Appends what was held back, at the end of the stream.
    pub fn finish(&mut self, patterns: &Patterns, out: &mut Vec<u8>) {
        self.scan(patterns, true, out);
    }

    /// Whether the output so far differs from the input.
    pub fn has_replaced(&self) -> bool {
        self.has_replaced
    }

    fn append(&mut self, text: &[u8]) {
        let run = text.iter().rev().take(WRAPPED_LINE_MIN).take_while(|byte| IS_BASE64[usize::from(**byte)]).count();
        self.base64_run = if run == text.len() { (self.base64_run + run).min(WRAPPED_LINE_MIN) } else { run };
        self.is_after_wrap &= text.is_empty();
        self.pending.extend_from_slice(text);
    }

    fn end_line(&mut self, end: u8) {
        let is_wrap = self.base64_run == WRAPPED_LINE_MIN || (self.is_after_wrap && end == b'\n');
        if is_wrap {
            self.breaks.push_back((self.pending.len(), end));
        } else {
            self.pending.push(end);
        }
        self.is_after_wrap = is_wrap && end == b'\r';
        self.base64_run = 0;
    }

    fn scan(&mut self, patterns: &Patterns, is_last: bool, out: &mut Vec<u8>) {
        let mut written = 0;
        let mut at = 0;
        loop {
            at += patterns.skip(&self.pending[at..]);
            let rest = &self.pending[at..];
            if rest.is_empty() || (!is_last && patterns.may_continue(rest)) {
                break;
            }
            if let Some(length) = patterns.longest_at_start(rest) {
                self.write(written..at, out);
                written = at;
                self.hidden_until = self.hidden_until.max(at + length);
            }
            at += 1;
        }
        self.write(written..at, out);
        self.pending.drain(..at);
        self.hidden_until = self.hidden_until.saturating_sub(at);
        self.breaks.iter_mut().for_each(|(position, _)| *position -= at);
    }

    /// Writes a part of `pending`, with the line breaks that were taken out of it.
    fn write(&mut self, Range { mut start, end }: Range<usize>, out: &mut Vec<u8>) {
        while let Some((position, byte)) = self.breaks.pop_front_if(|(position, _)| *position <= end) {
            self.write_unbroken(start..position, out);
            out.push(byte);
            self.is_hiding = false;
            start = position;
        }
        self.write_unbroken(start..end, out);
    }

    fn write_unbroken(&mut self, Range { start, end }: Range<usize>, out: &mut Vec<u8>) {
        let visible = self.hidden_until.clamp(start, end);
        if start < visible && !self.is_hiding {
            out.extend_from_slice(REPLACEMENT);
            self.is_hiding = true;
            self.has_replaced = true;
        }
        if visible < end {
            out.extend_from_slice(&self.pending[visible..end]);
            self.is_hiding = false;
        }
    }
}

/// The position of the first `\n` or `\r`.
fn find_line_end(text: &[u8]) -> Option<usize> {
    const BLOCK_BYTES: usize = 16;
    let is_end = |byte: &u8| matches!(byte, b'\n' | b'\r');
    // Without an early exit, a block is compared in one vector instruction.
    let has_no_end = |block: &&[u8; BLOCK_BYTES]| !block.iter().fold(false, |found, byte| found | is_end(byte));
    let start = text.as_chunks::<BLOCK_BYTES>().0.iter().take_while(has_no_end).count() * BLOCK_BYTES;
    text[start..].iter().position(is_end).map(|at| start + at)
}
