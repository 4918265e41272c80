//! Finds the bytes of a segment in which corruption is always detected, for fault injection.

use std::{ops::Range, path::Path};

use super::{
    frame::{ALIGNMENT, Frame, HEADER_BYTES, Header},
    segment_id,
};

/// Returns the byte ranges of the frames that a later watermark in the segment confirms as durable. Corruption there cannot pass
/// for a torn write, so recovery must reject it. Empty if the file is not a segment.
#[must_use]
pub fn durable_ranges(path: &Path, bytes: &[u8]) -> Vec<Range<usize>> {
    let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
    let Some(id) = name.and_then(|name| segment_id(&name)) else { return Vec::new() };
    // Padding between frames is excluded.
    let frames = (0..bytes.len()).step_by(ALIGNMENT).filter_map(|offset| Frame::parse_at(bytes, id, offset));
    let frames: Vec<_> = frames.map(|frame| (frame.header.number, frame.header.watermark, frame.header)).collect();
    let durable = frames.iter().map(|(_, watermark, _)| *watermark).max().unwrap_or(0);
    let confirmed = frames.iter().filter(|(number, ..)| *number < durable);
    let range = |header: Header| header.offset as usize..header.offset as usize + HEADER_BYTES + header.len as usize;
    confirmed.map(|(_, _, header)| range(*header)).collect()
}
