//! Scans a stream of any length in overlapping chunks, and turns matches into findings.

use std::{
    collections::HashSet,
    io::{self, Read},
    sync::atomic::Ordering::Relaxed,
};

use memchr::{memchr, memchr_iter, memmem, memrchr};

use crate::{
    limits::{CHUNK_BYTES, CONTEXT_BYTES, FINDINGS},
    origin::FileType,
    report::{Finding, Report},
    workers::Job,
};

/// A line with one of these is not reported. The last two are those of gitleaks and detect-secrets.
const ALLOW_MARKERS: [&str; 3] = ["holdfast:allow", "gitleaks:allow", "pragma: allowlist secret"];
/// How far from a secret its marker may be. A minified file is one line, and one marker must not cover all of it.
const MARKER_BYTES: usize = 512;
/// Both chunks report matches this close to their edge, because the position of a decoded match is approximate.
const EDGE_BYTES: usize = 256;

/// A position in a stream, kept up to date as the buffer is passed.
#[derive(Clone, Copy, Default)]
struct Position {
    offset: usize,
    lines: u64,
    column: u64,
}

impl Position {
    fn advance(&mut self, buffer: &[u8], to: usize) {
        let passed = &buffer[self.offset..to];
        self.lines += memchr_iter(b'\n', passed).count() as u64;
        self.column =
            memrchr(b'\n', passed).map_or(self.column + passed.len() as u64, |newline| (passed.len() - newline - 1) as u64);
        self.offset = to;
    }
}

/// Fills the buffer to one chunk, and returns whether the stream has ended. After an error it holds what could be read.
pub(crate) fn fill(buffer: &mut Vec<u8>, source: &mut dyn Read) -> io::Result<bool> {
    let wanted = (CHUNK_BYTES + 2 * CONTEXT_BYTES).saturating_sub(buffer.len());
    Ok(source.take(wanted as u64).read_to_end(buffer)? < wanted)
}

/// Scans what is in the buffer and then the rest of the source. What was read before an error is scanned too.
pub(crate) fn scan(
    job: &Job<'_>,
    path: &str,
    mut file_type: FileType,
    buffer: &mut Vec<u8>,
    source: &mut dyn Read,
    report: &mut Report,
) -> io::Result<()> {
    let mut start = Position::default();
    let mut owned_from = 0;
    let mut seen = HashSet::new();
    report.summary.files += 1;
    loop {
        let filled = fill(buffer, source);
        let is_last = !matches!(filled, Ok(false));
        let owned_to = if is_last { buffer.len() } else { buffer.len() - CONTEXT_BYTES };
        report.summary.bytes += (owned_to - owned_from) as u64;
        // Only the first chunk has a table's headings.
        file_type.origin.is_table &= owned_from == 0;
        let mut matches = job.matcher.find(buffer, &file_type);
        matches.retain(|one| one.span.start + EDGE_BYTES >= owned_from && one.span.start < owned_to + EDGE_BYTES);
        matches.sort_by_key(|one| one.at);
        let mut position = start;
        for one in matches {
            position.advance(buffer, one.at);
            if !seen.insert((position.lines, one.fingerprint.clone())) {
                continue;
            }
            if one.confidence < job.min_confidence {
                report.summary.below_confidence += 1;
            } else if is_allowed(buffer, one.at, one.span.end) {
                report.summary.allowed_inline += 1;
            } else {
                job.findings.fetch_add(1, Relaxed);
                report.findings.push(Finding {
                    rule: one.rule,
                    description: one.description,
                    confidence: one.confidence,
                    path: path.to_owned(),
                    file: path.to_owned(),
                    member: None,
                    line: position.lines + 1,
                    column: position.column + 1,
                    encodings: one.encodings,
                    commit: None,
                    blob: None,
                    fingerprint: one.fingerprint,
                });
            }
        }
        if is_last || job.is_full() {
            return filled.map(drop);
        }
        start.advance(buffer, owned_to - CONTEXT_BYTES);
        seen.retain(|(line, _)| *line >= start.lines);
        if seen.len() > FINDINGS {
            seen.clear();
        }
        buffer.drain(..start.offset);
        start.offset = 0;
        owned_from = CONTEXT_BYTES;
    }
}

/// Whether the secret's first or last line has a marker, or the line above says `holdfast:allow-next-line`.
fn is_allowed(text: &[u8], start: usize, end: usize) -> bool {
    let before = &text[start.saturating_sub(MARKER_BYTES)..start];
    let mut lines_before = before.rsplit(|byte| *byte == b'\n');
    let after = |at: usize| {
        let rest = &text[at..text.len().min(at + MARKER_BYTES)];
        &rest[..memchr(b'\n', rest).unwrap_or(rest.len())]
    };
    let has = |line: &[u8], marker: &str| memmem::find(line, marker.as_bytes()).is_some();
    let own_line = [lines_before.next().unwrap_or_default(), after(start), after(end.min(text.len()))];
    let next_line = "holdfast:allow-next-line";
    own_line.iter().any(|part| ALLOW_MARKERS.iter().any(|marker| has(part, marker)) && !has(part, next_line))
        || lines_before.next().is_some_and(|line| has(line, next_line))
}
