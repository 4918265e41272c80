//! Finds encoded text, and decodes it: base64, hex, percent and backslash escapes, and UTF-16 strings within other data.

use std::ops::Range;

use memchr::{memchr, memchr2, memrchr};

/// The shortest base64 run that is decoded. It holds 15 bytes.
const RUN_MIN: usize = 20;
/// Bytes that are tested at once in the search for a run.
const WINDOW: usize = 16;
const NOT_BASE64: u8 = 0xff;

/// The value of each character in the standard and the URL-safe alphabet.
static BASE64: [u8; 256] = {
    let alphabet = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
    let mut table = [NOT_BASE64; 256];
    let mut index = 0;
    while index < 64 {
        table[alphabet[index] as usize] = index as u8;
        index += 1;
    }
    table[b'-' as usize] = 62;
    table[b'_' as usize] = 63;
    table
};

/// A part of a text, decoded.
pub(crate) struct Decoded {
    pub(crate) encoding: &'static str,
    /// Where the encoded form is.
    pub(crate) source: Range<usize>,
    pub(crate) text: Vec<u8>,
    /// For escapes: after each one, its end in the decoded and in the encoded text.
    shifts: Vec<(u32, u32)>,
}

impl Decoded {
    fn run(encoding: &'static str, source: Range<usize>, text: Vec<u8>) -> Decoded {
        Decoded { encoding, source, text, shifts: Vec::new() }
    }

    /// Where a decoded byte came from. For wrapped base64 it may be off by a few bytes.
    pub(crate) fn origin(&self, offset: usize) -> usize {
        if self.shifts.is_empty() {
            return self.source.start + (offset as u64 * self.source.len() as u64 / self.text.len().max(1) as u64) as usize;
        }
        let passed = self.shifts.partition_point(|(decoded, _)| *decoded as usize <= offset);
        let (decoded, encoded) = passed.checked_sub(1).map_or((0, 0), |last| self.shifts[last]);
        self.source.start + encoded as usize + offset - decoded as usize
    }
}

/// Calls `visit` with every encoded part of the text.
pub(crate) fn each_decoded(text: &[u8], visit: &mut dyn FnMut(&Decoded)) {
    each_run(text, visit);
    each_escaped_line(text, visit);
    each_wide_string(text, visit);
}

pub(crate) fn is_base64(byte: u8) -> bool {
    BASE64[usize::from(byte)] != NOT_BASE64
}

/// Decodes either alphabet, and passes over all other characters.
pub(crate) fn base64(text: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(text.len() / 4 * 3 + 2);
    let mut buffer = 0_u32;
    let mut bits = 0;
    for value in text.iter().map(|byte| BASE64[usize::from(*byte)]).filter(|value| *value != NOT_BASE64) {
        buffer = buffer << 6 | u32::from(value);
        bits += 6;
        if bits >= 8 {
            bits -= 8;
            bytes.push((buffer >> bits) as u8);
        }
    }
    bytes
}

pub(crate) fn is_printable(byte: u8) -> bool {
    matches!(byte, b' '..=b'~' | b'\n' | b'\r' | b'\t')
}

fn each_run(text: &[u8], visit: &mut dyn FnMut(&Decoded)) {
    let mut start = 0;
    while let Some(first_line) = next_run(text, start) {
        let run = first_line.start..wrapped_end(text, first_line.clone());
        if let Some(decoded) = hex_run(text, first_line.clone()) {
            visit(&decoded);
            start = first_line.end;
            continue;
        }
        if let Some(shift) = (0..4).find(|shift| is_base64_text(&text[first_line.start + shift..first_line.end])) {
            visit(&Decoded::run("base64", run.start + shift..run.end, base64(&text[run.start + shift..run.end])));
            start = run.end;
        } else {
            // Lines of equal length may be separate values, but a block of many is binary data.
            start = if run.len() > 8 * first_line.len() { run.end } else { first_line.end };
        }
    }
}

/// The next run of at least `RUN_MIN` base64 characters.
fn next_run(text: &[u8], from: usize) -> Option<Range<usize>> {
    // Comparisons rather than the table, so that the compiler tests a whole window with vector instructions.
    let is_inside = |all: bool, byte: &u8| {
        let is_letter = (byte | 0x20).wrapping_sub(b'a') < 26;
        all & (is_letter | (byte.wrapping_sub(b'/') < 11) | (*byte == b'+') | (*byte == b'-') | (*byte == b'_'))
    };
    let mut at = from;
    loop {
        if text.get(at..)?.first_chunk::<WINDOW>()?.iter().fold(true, is_inside) {
            let start = at - text[from..at].iter().rev().take_while(|byte| is_base64(**byte)).count();
            at = run_end(text, at + WINDOW);
            if at - start >= RUN_MIN {
                return Some(start..at);
            }
        }
        // With this step, every run that is long enough contains a whole window.
        at += RUN_MIN - WINDOW + 1;
    }
}

fn run_end(text: &[u8], from: usize) -> usize {
    from + text[from..].iter().take_while(|byte| is_base64(**byte)).count()
}

/// The end of a block that is wrapped at one of the usual widths.
fn wrapped_end(text: &[u8], mut line: Range<usize>) -> usize {
    let width = line.len();
    while matches!(width, 60 | 64 | 72 | 76 | 80) && line.len() == width && matches!(text.get(line.end), Some(b'\r' | b'\n')) {
        let start = line.end + text[line.end..].iter().take(40).take_while(|byte| byte.is_ascii_whitespace()).count();
        let end = run_end(text, start);
        let after = text[end..].iter().take(3).find(|byte| **byte != b'=');
        if end == start || end - start > width || after.is_some_and(|byte| !b"\r\n\"'<`".contains(byte)) {
            break;
        }
        line = start..end;
    }
    line.end
}

/// Whether the start or the end of a run decodes to text. Two probes let a character outside ASCII pass.
fn is_base64_text(run: &[u8]) -> bool {
    let is_text = |probe: &[u8]| {
        probe.as_chunks::<4>().0.iter().all(|quad| {
            let bits = quad.iter().fold(0_u32, |bits, byte| bits << 6 | u32::from(BASE64[usize::from(*byte)]));
            // Zero bytes are part of UTF-16 text.
            bits != 0 && bits.to_be_bytes()[1..].iter().all(|byte| is_printable(*byte) || *byte == 0)
        })
    };
    let last = (run.len() - 16) / 4 * 4;
    is_text(&run[..16]) || last > 0 && is_text(&run[last..last + 16])
}

fn hex_run(text: &[u8], mut run: Range<usize>) -> Option<Decoded> {
    run.start += if text[run.start..].starts_with(b"0x") { 2 } else { 0 };
    let pairs = text[run.clone()].as_chunks::<2>().0.iter().map(|pair| hex_byte(pair));
    if run.len() < 32 || !pairs.clone().take(12).all(|byte| byte.is_some_and(is_printable)) {
        return None;
    }
    Some(Decoded::run("hex", run, pairs.collect::<Option<_>>()?))
}

fn hex_byte(pair: &[u8]) -> Option<u8> {
    let digit = |index: usize| char::from(*pair.get(index)?).to_digit(16);
    Some((digit(0)? << 4 | digit(1)?) as u8)
}

fn each_escaped_line(text: &[u8], visit: &mut dyn FnMut(&Decoded)) {
    let mut from = 0;
    while let Some(at) = memchr2(b'%', b'\\', &text[from..]).map(|found| from + found) {
        from = at + 1;
        if escape(&text[at..]).is_some_and(|(byte, _)| is_printable(byte)) {
            let start = memrchr(b'\n', &text[..at]).map_or(0, |newline| newline + 1);
            from = memchr(b'\n', &text[at..]).map_or(text.len(), |newline| at + newline);
            let (decoded, shifts) = unescape(&text[start..from]);
            let encoding = if text[at] == b'%' { "percent" } else { "escapes" };
            visit(&Decoded { encoding, source: start..from, text: decoded, shifts });
        }
    }
}

/// The text without its escapes.
pub(crate) fn unescaped(text: &[u8]) -> Vec<u8> {
    unescape(text).0
}

fn unescape(text: &[u8]) -> (Vec<u8>, Vec<(u32, u32)>) {
    let mut decoded = Vec::with_capacity(text.len());
    let mut shifts = Vec::new();
    let mut from = 0;
    while let Some(at) = memchr2(b'%', b'\\', &text[from..]).map(|found| from + found) {
        let (byte, length) = escape(&text[at..]).unwrap_or((text[at], 1));
        decoded.extend_from_slice(&text[from..at]);
        decoded.push(byte);
        from = at + length;
        shifts.push((decoded.len() as u32, from as u32));
    }
    decoded.extend_from_slice(&text[from..]);
    (decoded, shifts)
}

/// The byte that the escape at the start of the text stands for, and the escape's length.
fn escape(text: &[u8]) -> Option<(u8, usize)> {
    match text {
        [b'%', rest @ ..] => Some((hex_byte(rest)?, 3)),
        [b'\\', b'x', rest @ ..] => Some((hex_byte(rest)?, 4)),
        [b'\\', b'u', b'0', b'0', rest @ ..] => Some((hex_byte(rest)?, 6)),
        [b'\\', b'n', ..] => Some((b'\n', 2)),
        [b'\\', b'r', ..] => Some((b'\r', 2)),
        [b'\\', b't', ..] => Some((b'\t', 2)),
        [b'\\', byte @ (b'"' | b'\'' | b'/' | b'\\' | b':' | b'='), ..] => Some((*byte, 2)),
        _ => None,
    }
}

/// UTF-16 in a program, or appended to a UTF-8 file by PowerShell.
fn each_wide_string(text: &[u8], visit: &mut dyn FnMut(&Decoded)) {
    let Some(first_zero) = memchr(0, text) else { return };
    let is_wide = |at: usize| text.get(at + 1) == Some(&0) && is_printable(text[at]);
    let mut probe = first_zero.saturating_sub(1);
    let mut done = 0;
    while probe < text.len() {
        let Some(mut start) = [probe, probe + 1].into_iter().find(|at| is_wide(*at)) else {
            probe += RUN_MIN;
            continue;
        };
        while start >= done + 2 && is_wide(start - 2) {
            start -= 2;
        }
        done = start + 2 * (start..).step_by(2).take_while(|at| is_wide(*at)).count();
        // Big-endian text is read one byte late, so its last character has no zero after it.
        let end = done + usize::from(text.get(done).is_some_and(|byte| is_printable(*byte)) && done + 1 == text.len());
        if end - start >= 2 * 16 {
            visit(&Decoded::run("utf-16", start..end, text[start..end].iter().copied().step_by(2).collect()));
        }
        probe = done.max(probe + 1);
    }
}
