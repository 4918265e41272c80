//! Encrypted frames in preallocated segment files: the format shared by the write-ahead log and the journal.
//!
//! ```text
//! segment file  {number:016x}.seg: zero-filled on creation, then frames from offset 0, each on a multiple of 8
//!               (a watermark-only frame on a multiple of 512)
//! frame         magic "HFF1" | crc32 of all that follows and of the segment's number | length u32 | count u32 | number u64
//!               | first u64 | offset u64 | watermark u64 | body, sealed and bound to cluster, node, segment and this header
//! first frame   body = format u8 | capacity u64 | state carried over from the previous segment
//! ```
//! Integers are big endian. `number` counts frames across segments without a gap. Every frame numbered below `watermark` was
//! durable when this one was written. That distinguishes a torn tail, which is dropped, from corruption of acknowledged data,
//! which is an error. See `segment/recovery.rs`.

pub(crate) mod allocator;
pub(crate) mod appender;
mod durable_ranges;
pub(crate) mod frame;
pub(crate) mod recovery;

pub use durable_ranges::durable_ranges;

use std::{
    io,
    path::{Path, PathBuf},
};

/// The node that owns a data directory. Every frame and row is bound to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Owner {
    /// The cluster's id.
    pub cluster: [u8; 16],
    /// The node's id within the cluster.
    pub node: u64,
}

/// The default segment size (measured: `wal.md`, 64 MB segments stall the writer for 40 ms).
pub const SEGMENT_BYTES: u64 = 16 * 1024 * 1024;

/// The number of the first segment that a node ever writes.
pub(crate) const FIRST_SEGMENT: u64 = 1;

const EXTENSION: &str = ".seg";
const TEMP_EXTENSION: &str = ".making";

/// Upper bound for segment, frame, entry and record numbers; at a million per second it takes 146,000 years to reach. Higher
/// numbers are rejected as invalid, so that incrementing cannot overflow.
pub(crate) const NUMBER_MAX: u64 = 1 << 62;

/// The newest format of segments that this release reads and writes.
pub const FORMAT: u8 = 1;

/// An error from opening a segment directory. No data in it was changed.
#[derive(Debug, thiserror::Error)]
pub enum SegmentError {
    /// An I/O operation failed.
    #[error("{action} {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// Durable data is corrupt or missing.
    #[error(
        "{path} is damaged at offset {offset}: {why}; nothing was changed: keep the directory, remove this node from the cluster and \
         let it join again with an empty directory under a new node id",
        path = path.display()
    )]
    Corrupt {
        /// The damaged file.
        path: PathBuf,
        /// The byte offset in the file.
        offset: u64,
        /// A description of the corruption.
        why: String,
    },
    /// The frames were sealed with another key.
    #[error("{path} was sealed with another storage key: it belongs to another node's identity", path = path.display())]
    WrongKey {
        /// The first file that failed to decrypt.
        path: PathBuf,
    },
    /// The segment was written by a newer release.
    #[error("{path} was written by a newer holdfast (format {format}, this one reads up to {FORMAT})", path = path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its format.
        format: u8,
    },
}

impl SegmentError {
    pub(crate) fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SegmentError + use<> {
        let path = path.to_owned();
        move |source| SegmentError::Io { action, path, source }
    }

    pub(crate) fn corrupt(path: &Path, offset: u64, why: impl Into<String>) -> SegmentError {
        SegmentError::Corrupt { path: path.to_owned(), offset, why: why.into() }
    }
}

pub(crate) fn segment_path(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("{id:016x}{EXTENSION}"))
}

pub(crate) fn temp_path(dir: &Path, id: u64) -> PathBuf {
    dir.join(format!("{id:016x}{TEMP_EXTENSION}"))
}

/// Parses the id from a segment's file name. Returns `None` for other names, and for ids above `NUMBER_MAX`.
pub(crate) fn segment_id(name: &str) -> Option<u64> {
    let digits = name.strip_suffix(EXTENSION)?;
    let id = (digits.len() == 16).then(|| u64::from_str_radix(digits, 16).ok())?;
    id.filter(|id| *id <= NUMBER_MAX)
}

/// The body of a segment's first frame.
pub(crate) struct SegmentStart<'a> {
    /// The file's length at creation. It never shrinks.
    pub(crate) capacity: u64,
    /// State that the log or the journal carries over from the previous segment.
    pub(crate) carryover: &'a [u8],
}

impl SegmentStart<'_> {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut body = Vec::with_capacity(9 + self.carryover.len());
        body.push(FORMAT);
        body.extend_from_slice(&self.capacity.to_be_bytes());
        body.extend_from_slice(self.carryover);
        body
    }
}

impl<'a> SegmentStart<'a> {
    pub(crate) fn decode(path: &Path, body: &'a [u8]) -> Result<SegmentStart<'a>, SegmentError> {
        match body.split_first() {
            Some((&FORMAT, rest)) => {
                let (capacity, carryover) =
                    rest.split_first_chunk().ok_or_else(|| SegmentError::corrupt(path, 0, "its first frame is cut short"))?;
                Ok(SegmentStart { capacity: u64::from_be_bytes(*capacity), carryover })
            }
            Some((&format, _)) if format > FORMAT => Err(SegmentError::Newer { path: path.to_owned(), format }),
            _ => Err(SegmentError::corrupt(path, 0, "its first frame names no known format")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_number_that_can_be_counted_on_from_names_a_segment() {
        assert_eq!(segment_id("00000000000000ff.seg"), Some(255));
        for other in ["ffffffffffffffff.seg", "4000000000000001.seg", "ff.seg", "00000000000000fg.seg", "00000000000000ff.making"]
        {
            assert_eq!(segment_id(other), None, "{other}");
        }
    }
}
