//! Crash recovery for a segment directory: finds the end of the log, and fails if durable data was lost.
//!
//! The log ends at the first invalid frame. If a later valid frame has a watermark beyond that point, the invalid frame had been
//! durable: it is corrupt, not torn, and recovery fails without touching it. Otherwise the remainder is an unacknowledged write,
//! and is zeroed.
//!
//! A corrupt last frame is indistinguishable from a torn one. Watermark frames, written when the log is idle, keep that window
//! short.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use storage_crypto::OpenError;

use super::{
    SegmentError, SegmentStart, allocator,
    appender::{ResumePoint, Tail},
    frame::{ALIGNMENT, Frame, FrameCodec, HEADER_BYTES, Header, WATERMARK_ALIGNMENT, peek_header},
    segment_id, segment_path,
};
use crate::disk::{Disk, DiskFile, read_all, read_exact_at};
use crate::injected_bugs;

/// The maximum segment size. A larger length indicates corruption and is never allocated.
pub(crate) const SEGMENT_BYTES_MAX: u64 = 1 << 31;

/// Bytes read ahead when seeking a frame. Usually they contain all of it, so one read suffices.
const READ_AHEAD_BYTES: usize = 12 * 1024;

/// A block of zeros for fast comparison.
static ZEROS: [u8; 4096] = [0; 4096];

/// A segment with a valid first frame.
pub(crate) struct Segment {
    pub(crate) id: u64,
    pub(crate) path: PathBuf,
    /// The header of its first frame.
    pub(crate) start: Header,
    /// State carried over from the previous segment.
    pub(crate) carryover: Vec<u8>,
}

impl Segment {
    /// Opens the file. A segment that is only listed holds no descriptor: a journal may have thousands.
    pub(crate) fn open(&self, disk: &dyn Disk) -> Result<Arc<dyn DiskFile>, SegmentError> {
        disk.open(&self.path).map_err(SegmentError::io("opening", &self.path))
    }
}

struct UnusedSegment {
    id: u64,
    path: PathBuf,
}

/// The segments found in a directory.
pub(crate) struct SegmentList {
    /// Segments in use, oldest first, without a gap. The last one is the tail.
    pub(crate) segments: Vec<Segment>,
    /// Segments before a gap: left over from a removal that a crash cut short.
    pub(crate) stale: Vec<PathBuf>,
    unused: Vec<UnusedSegment>,
}

/// Lists a directory and reads the first frame of each segment.
pub(crate) fn list_segments(disk: &dyn Disk, dir: &Path, codec: &FrameCodec) -> Result<SegmentList, SegmentError> {
    let names = disk.list(dir).map_err(SegmentError::io("listing", dir))?;
    for temp_name in names.iter().filter(|name| name.ends_with(super::TEMP_EXTENSION)) {
        let path = dir.join(temp_name);
        disk.remove(&path).map_err(SegmentError::io("removing", &path))?;
    }
    let ids: Vec<u64> = names.iter().filter_map(|name| segment_id(name)).collect();
    let gap = ids.windows(2).rposition(|pair| pair[1] != pair[0] + 1).map_or(0, |index| index + 1);
    let stale = ids[..gap].iter().map(|id| segment_path(dir, *id)).collect();
    let mut segments = Vec::new();
    let mut unused = Vec::new();
    for &id in ids[gap..].iter().rev() {
        let path = segment_path(dir, id);
        let file = disk.open(&path).map_err(SegmentError::io("opening", &path))?;
        match read_start(codec, id, &path, &*file)? {
            Some((start, carryover)) => segments.push(Segment { id, path, start, carryover }),
            None if segments.is_empty() => unused.push(UnusedSegment { id, path }),
            None => return Err(SegmentError::corrupt(&path, 0, "its first frame cannot be read, and later segments are in use")),
        }
    }
    segments.reverse();
    unused.reverse();
    Ok(SegmentList { segments, stale, unused })
}

fn read_start(codec: &FrameCodec, id: u64, path: &Path, file: &dyn DiskFile) -> Result<Option<(Header, Vec<u8>)>, SegmentError> {
    let Some(bytes) = read_frame(file, path, 0)? else { return Ok(None) };
    let Some(frame) = Frame::parse(&bytes, id, 0) else { return Ok(None) };
    let body = open_frame(codec, id, path, &frame)?;
    let start = SegmentStart::decode(path, &body)?;
    let len = file.len().map_err(SegmentError::io("reading the length of", path))?;
    if len < start.capacity {
        return Err(SegmentError::corrupt(path, len, format!("it was created with a length of {} bytes", start.capacity)));
    }
    Ok(Some((frame.header, start.carryover.to_vec())))
}

/// Reads the frame at `offset` without verifying it. Returns `None` if there is no plausible header.
pub(crate) fn read_frame(file: &dyn DiskFile, path: &Path, offset: u64) -> Result<Option<Vec<u8>>, SegmentError> {
    let mut head = [0; HEADER_BYTES];
    let io = |source| SegmentError::io("reading", path)(source);
    if file.read_at(&mut head, offset).map_err(io)? < HEADER_BYTES {
        return Ok(None);
    }
    let available = file.len().map_err(io)?.min(SEGMENT_BYTES_MAX).saturating_sub(offset);
    let len = peek_header(&head).map(|header| header.frame_bytes());
    let Some(len) = len.filter(|len| *len as u64 <= available) else { return Ok(None) };
    let mut bytes = vec![0; len];
    read_exact_at(file, &mut bytes, offset).map_err(io)?;
    Ok(Some(bytes))
}

/// Follows frame headers from offset `from` to the frame with record `seq`, and returns its header and bytes. The caller has to check the
/// checksum and the seal. Returns `None` if the headers do not lead to that record.
pub(crate) fn seek(file: &dyn DiskFile, path: &Path, from: u64, seq: u64) -> Option<(Header, Vec<u8>)> {
    let mut buffer = vec![0; READ_AHEAD_BYTES];
    let read = file.read_at(&mut buffer, from).ok()?;
    let buffered = |offset: u64, bytes: usize| buffer[..read].get(usize::try_from(offset - from).ok()?..)?.get(..bytes);
    let header_at = |offset: u64| {
        let mut head = [0; HEADER_BYTES];
        match buffered(offset, HEADER_BYTES) {
            Some(bytes) => head.copy_from_slice(bytes),
            None => read_exact_at(file, &mut head, offset).ok()?,
        }
        peek_header(&head).filter(|header| header.offset == offset)
    };
    let mut offset = from;
    let header = loop {
        let header = header_at(offset).or_else(|| header_at(offset.next_multiple_of(WATERMARK_ALIGNMENT as u64)))?;
        if header.first.saturating_add(header.count.into()) > seq && header.count > 0 {
            break Some(header).filter(|header| header.first <= seq)?;
        }
        offset = header.offset + header.frame_bytes() as u64;
    };
    let bytes = buffered(header.offset, header.frame_bytes()).map(<[u8]>::to_vec);
    Some((header, bytes.or_else(|| read_frame(file, path, header.offset).ok()?)?))
}

/// Decrypts a frame. Its checksum was valid, so a failure is not random disk corruption.
pub(crate) fn open_frame(codec: &FrameCodec, id: u64, path: &Path, frame: &Frame<'_>) -> Result<Vec<u8>, SegmentError> {
    codec.open(id, frame).map_err(|error| match error {
        OpenError::WrongKey => SegmentError::WrongKey { path: path.to_owned() },
        other => SegmentError::corrupt(
            path,
            frame.header.offset,
            format!("its checksum is correct, but it cannot be decrypted ({other})"),
        ),
    })
}

/// A callback for each frame of a segment except the first.
pub(crate) type FrameVisitor<'a> = &'a mut dyn FnMut(&Segment, &Frame<'_>) -> Result<(), SegmentError>;

/// Reads a closed segment (one with a successor). Every frame numbered below `end` must be present.
pub(crate) fn read_closed(disk: &dyn Disk, segment: &Segment, end: u64, visit: FrameVisitor<'_>) -> Result<(), SegmentError> {
    let bytes = read_segment(&segment.path, &*segment.open(disk)?)?;
    let stop = visit_frames(segment, &bytes, visit)?;
    if stop.number == end {
        return Ok(());
    }
    let why = format!("frames {} to {end} cannot be read, and the next segment was started after them", stop.number);
    Err(SegmentError::corrupt(&segment.path, stop.offset, why))
}

/// Loads the segment at `path`, in any directory. Returns `None` if its first frame is invalid.
pub(crate) fn load_segment(disk: &dyn Disk, codec: &FrameCodec, id: u64, path: &Path) -> Result<Option<Segment>, SegmentError> {
    let file = disk.open(path).map_err(SegmentError::io("opening", path))?;
    let start = read_start(codec, id, path, &*file)?;
    Ok(start.map(|(start, carryover)| Segment { id, path: path.to_owned(), start, carryover }))
}

/// Reads a segment up to its first invalid frame.
pub(crate) fn read_valid_prefix(disk: &dyn Disk, segment: &Segment, visit: FrameVisitor<'_>) -> Result<(), SegmentError> {
    let bytes = read_segment(&segment.path, &*segment.open(disk)?)?;
    visit_frames(segment, &bytes, visit).map(drop)
}

/// Verifies that every frame of a closed segment is present and decrypts. Takes the id and path of the segment and of its
/// successor. Returns the bytes read.
pub(crate) fn verify_closed(
    disk: &dyn Disk,
    codec: &FrameCodec,
    id: u64,
    path: &Path,
    next_id: u64,
    next_path: &Path,
) -> Result<u64, SegmentError> {
    let open = |path: &Path| disk.open(path).map_err(SegmentError::io("opening", path));
    let unreadable = |path: &Path| SegmentError::corrupt(path, 0, "its first frame cannot be read");
    let (start, carryover) = read_start(codec, id, path, &*open(path)?)?.ok_or_else(|| unreadable(path))?;
    let (next, _) = read_start(codec, next_id, next_path, &*open(next_path)?)?.ok_or_else(|| unreadable(next_path))?;
    let segment = Segment { id, path: path.to_owned(), start, carryover };
    let mut read = 0;
    read_closed(disk, &segment, next.number, &mut |segment, frame| {
        read += frame.header.frame_bytes() as u64;
        open_frame(codec, segment.id, &segment.path, frame).map(drop)
    })?;
    Ok(read)
}

impl SegmentList {
    /// Reads the tail segment, finds the end of the log, fails on corruption, and erases any torn write.
    ///
    /// Returns where appending resumes and, if there is one, a zeroed segment to append to next.
    pub(crate) fn recover_tail(
        &self,
        disk: &dyn Disk,
        visit: FrameVisitor<'_>,
    ) -> Result<(ResumePoint, Option<Spare>), SegmentError> {
        let mut torn = Vec::new();
        let mut resume = ResumePoint { tail: None, next_segment: super::FIRST_SEGMENT, next_number: 0 };
        // Corruption is reported at the end of the valid log, wherever the evidence was found.
        let mut stop_at = None;
        if let Some(segment) = self.segments.last() {
            let file = segment.open(disk)?;
            let bytes = read_segment(&segment.path, &*file)?;
            let stop = visit_frames(segment, &bytes, visit)?;
            let capacity = bytes.len() as u64;
            resume.tail = Some(Tail { id: segment.id, file: Arc::clone(&file), capacity, end: stop.offset });
            resume.next_segment = segment.id + 1;
            resume.next_number = stop.number;
            stop_at = Some((segment.path.clone(), stop.offset));
            detect_corruption(&stop_at, stop.number, &segment.path, segment.id, &bytes, stop.offset)?;
            let unconfirmed = first_unconfirmed(segment.id, &bytes, stop.offset);
            torn.push((&segment.path, file, bytes, unconfirmed, stop.offset));
        } else if let Some(first) = self.unused.first() {
            resume.next_segment = first.id;
        }
        let mut spare = None;
        for unused in &self.unused {
            let file = disk.open(&unused.path).map_err(SegmentError::io("opening", &unused.path))?;
            let bytes = read_segment(&unused.path, &*file)?;
            detect_corruption(&stop_at, resume.next_number, &unused.path, unused.id, &bytes, 0)?;
            spare.get_or_insert_with(|| (unused.id, Arc::clone(&file)));
            torn.push((&unused.path, file, bytes, 0, 0));
        }
        if self.segments.is_empty() && self.unused.first().is_some_and(|first| first.id != super::FIRST_SEGMENT) {
            let first = &self.unused[0].path;
            return Err(SegmentError::corrupt(
                first,
                0,
                "no frame in the directory can be read, and it is not the first segment",
            ));
        }
        for (path, file, bytes, unconfirmed, end) in torn {
            rewrite_tail(path, &*file, &bytes, unconfirmed, end)?;
            erase(path, &*file, &bytes, end)?;
        }
        Ok((resume, spare))
    }

    /// Segments without a valid first frame.
    pub(crate) fn unused(&self) -> impl Iterator<Item = &PathBuf> {
        self.unused.iter().map(|unused| &unused.path)
    }

    /// Whether no unused segment holds any frame at all.
    pub(crate) fn is_blank(&self, disk: &dyn Disk) -> Result<bool, SegmentError> {
        for UnusedSegment { id, path } in &self.unused {
            let file = disk.open(path).map_err(SegmentError::io("opening", path))?;
            let bytes = read_segment(path, &*file)?;
            if (0..written_end(&bytes)).step_by(ALIGNMENT).any(|offset| Frame::parse_at(&bytes, *id, offset).is_some()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Unused segments after the first. They are recreated when needed.
    pub(crate) fn surplus(&self) -> Vec<PathBuf> {
        self.unused.iter().skip(1).map(|unused| unused.path.clone()).collect()
    }
}

/// The id and file of a zeroed segment.
pub(crate) type Spare = (u64, Arc<dyn DiskFile>);

fn read_segment(path: &Path, file: &dyn DiskFile) -> Result<Vec<u8>, SegmentError> {
    read_all(file, SEGMENT_BYTES_MAX).map_err(SegmentError::io("reading", path))
}

struct LogEnd {
    offset: u64,
    number: u64,
}

fn visit_frames(segment: &Segment, bytes: &[u8], visit: FrameVisitor<'_>) -> Result<LogEnd, SegmentError> {
    let mut offset = segment.start.frame_bytes();
    let mut number = segment.start.number + 1;
    let next = |offset: usize, number: u64| {
        let candidates = [offset, offset.next_multiple_of(WATERMARK_ALIGNMENT)];
        candidates.into_iter().filter_map(|at| Frame::parse_at(bytes, segment.id, at)).find(|frame| frame.header.number == number)
    };
    while let Some(frame) = next(offset, number) {
        visit(segment, &frame)?;
        offset =
            usize::try_from(frame.header.offset).expect("a frame in memory has an offset in memory") + frame.header.frame_bytes();
        number += 1;
    }
    Ok(LogEnd { offset: offset as u64, number })
}

/// Fails if a frame past the end of the log proves that frame number `stop` had been durable.
fn detect_corruption(
    stop_at: &Option<(PathBuf, u64)>,
    stop: u64,
    path: &Path,
    id: u64,
    bytes: &[u8],
    from: u64,
) -> Result<(), SegmentError> {
    let from = usize::try_from(from).expect("offsets lie within a segment in memory");
    for offset in (from..written_end(bytes)).step_by(ALIGNMENT) {
        let Some(frame) = Frame::parse_at(bytes, id, offset) else { continue };
        let Header { number, watermark, .. } = frame.header;
        if watermark > stop && !injected_bugs::is_active("damage-cut-off") {
            let (stop_path, stop_offset) = stop_at.clone().unwrap_or_else(|| (path.to_owned(), 0));
            let why = format!(
                "frame {stop} cannot be read, but frame {number} at offset {offset} of {} says that all before {watermark} were \
                 durable",
                path.display()
            );
            return Err(SegmentError::corrupt(&stop_path, stop_offset, why));
        }
    }
    Ok(())
}

/// The offset of the first frame that no watermark confirms as durable, or `end` if there is none before it.
fn first_unconfirmed(segment: u64, bytes: &[u8], end: u64) -> u64 {
    let offsets = (0..usize::try_from(end).expect("offsets lie within a segment in memory")).step_by(ALIGNMENT);
    let headers: Vec<Header> = offsets.filter_map(|offset| Some(Frame::parse_at(bytes, segment, offset)?.header)).collect();
    let durable = headers.iter().map(|header| header.watermark).max().unwrap_or(0);
    headers.iter().find(|header| header.number >= durable).map_or(end, |header| header.offset)
}

/// Rewrites the end of the log unchanged. After a failed sync the kernel marks pages as clean that may exist only in the page
/// cache. A restarted process would read them and consider them durable, although no sync would ever write them.
fn rewrite_tail(path: &Path, file: &dyn DiskFile, bytes: &[u8], from: u64, end: u64) -> Result<(), SegmentError> {
    let to_index = |offset| usize::try_from(offset).expect("offsets lie within a segment in memory");
    let written = &bytes[to_index(from)..to_index(end)];
    if written.is_empty() { Ok(()) } else { file.write_all_at(written, from).map_err(SegmentError::io("writing again", path)) }
}

/// Zeroes everything from offset `from` on, and syncs.
fn erase(path: &Path, file: &dyn DiskFile, bytes: &[u8], from: u64) -> Result<(), SegmentError> {
    let from = usize::try_from(from).expect("offsets lie within a segment in memory");
    let end = written_end(bytes);
    let torn = bytes.get(from..end).unwrap_or_default();
    let Some(first) = torn.iter().position(|byte| *byte != 0) else {
        // What was read may still be only in the page cache, after a crash of the process alone.
        return file.sync_data().map_err(SegmentError::io("syncing", path));
    };
    allocator::zero_fill(file, (from + first) as u64, end as u64).map_err(SegmentError::io("erasing the torn tail of", path))
}

/// The offset at which a segment's trailing zeros begin. Compares blocks, because the tail segment is mostly zeros and startup
/// waits for this.
fn written_end(bytes: &[u8]) -> usize {
    let blocks = bytes.rchunks(ZEROS.len()).take_while(|block| **block == ZEROS[..block.len()]);
    let rest = &bytes[..bytes.len() - blocks.map(<[u8]>::len).sum::<usize>()];
    rest.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segment_ends_behind_its_last_byte_that_is_not_zero() {
        for length in [0, 1, 4095, 4096, 4097, 10_000] {
            assert_eq!(written_end(&vec![0; length]), 0, "{length} zeros");
            for last in [0, 1, 4095, 4096, 9_999].into_iter().filter(|last| *last < length) {
                let mut bytes = vec![0; length];
                bytes[last] = 1;
                assert_eq!(written_end(&bytes), last + 1, "byte {last} of {length}");
            }
        }
    }
}
