//! Opens the log: replays every frame, and verifies that there are no gaps.

use std::{io, path::Path, sync::Arc};

use bytes::Bytes;
use storage_crypto::Key;

use super::{
    Recovered, WalError, WalOptions,
    core::{Carryover, WalCore},
    records::Record,
    shared::Shared,
    view::{LiveSegment, View, WrittenRecord},
    writer::WalDriver,
};
use crate::{
    disk::Disk,
    segment::{
        FIRST_SEGMENT, Owner,
        allocator::SegmentAllocator,
        appender::{Appender, Position},
        frame::{Frame, FrameCodec, Stream},
        recovery::{self, Segment},
    },
};

pub(crate) fn recover(
    disk: Arc<dyn Disk>,
    dir: &Path,
    key: Key,
    owner: Owner,
    options: &WalOptions,
    threaded: bool,
) -> Result<(WalDriver, Recovered), WalError> {
    disk.create_dir_all(dir).map_err(WalError::io("creating", dir))?;
    let codec = Arc::new(FrameCodec::new(key, owner, Stream::Log));
    let listed = recovery::list_segments(&*disk, dir, &codec)?;
    let mut replay = Replay { codec: &codec, view: View::new(options.cache_bytes), carryover: Carryover::default() };
    if let Some(oldest) = listed.segments.first() {
        replay.start(oldest)?;
    }
    for pair in listed.segments.windows(2) {
        recovery::read_closed(&*disk, &pair[0], pair[1].start.number, &mut |segment, frame| replay.apply_frame(segment, frame))?;
    }
    let (resume, spare) = listed.recover_tail(&*disk, &mut |segment, frame| replay.apply_frame(segment, frame))?;
    if let Some(oldest) = listed.segments.first() {
        replay.verify_start(oldest)?;
    }
    let Replay { mut view, carryover, .. } = replay;
    for segment in &listed.segments {
        let file = segment.open(&*disk)?;
        let bytes = file.len().map_err(WalError::io("reading the length of", &segment.path))?;
        view.segments.insert(segment.id, LiveSegment { file, bytes });
    }
    view.vote.clone_from(&carryover.vote);
    view.committed.clone_from(&carryover.committed);
    let allocator = SegmentAllocator::new(disk, dir.to_owned(), options.segment_bytes, threaded);
    let allocator = Arc::new(allocator.map_err(WalError::io("starting the helper of", dir))?);
    allocator.finish_recovery(&[listed.stale.clone(), listed.surplus()].concat(), spare).map_err(WalError::io("syncing", dir))?;
    allocator.prepare(resume.next_segment);
    let entropy = Arc::clone(&options.entropy);
    let appender = Appender::new(Arc::clone(&codec), entropy, dir.to_owned(), Arc::clone(&allocator), resume);
    let shared = Arc::new(Shared::new(view, codec, dir, Arc::clone(&allocator)));
    let recovered = recovered_state(&shared).map_err(WalError::io("reading the last entry from", dir))?;
    Ok((WalDriver { core: WalCore { appender, allocator, carryover }, shared }, recovered))
}

fn recovered_state(shared: &Shared) -> io::Result<Recovered> {
    let mut state = shared.state.lock();
    shared.restore_last(&mut state)?;
    let view = &state.view;
    Ok(Recovered {
        vote: view.vote.clone(),
        committed: view.committed.clone(),
        purged: view.purged.clone(),
        first_index: view.first_index(),
        last: view.last(),
    })
}

struct Replay<'a> {
    codec: &'a FrameCodec,
    view: View,
    carryover: Carryover,
}

impl Replay<'_> {
    /// Applies the oldest segment's carryover. Those of later segments only repeat earlier records.
    fn start(&mut self, oldest: &Segment) -> Result<(), WalError> {
        let damaged = || WalError::corrupt(&oldest.path, 0, "the data carried over from the previous segment cannot be decoded");
        for record in Record::decode_all(Bytes::copy_from_slice(&oldest.carryover)).ok_or_else(damaged)? {
            self.carryover.apply(&record);
        }
        Ok(())
    }

    fn apply_frame(&mut self, segment: &Segment, frame: &Frame<'_>) -> Result<(), WalError> {
        let header = frame.header;
        let damaged = |why: String| WalError::corrupt(&segment.path, header.offset, why);
        let body = recovery::open_frame(self.codec, segment.id, &segment.path, frame)?;
        let records = Record::decode_all(Bytes::from(body)).ok_or_else(|| damaged("its records do not decode".to_owned()))?;
        let position = Position { segment: segment.id, offset: header.offset, bytes: header.frame_bytes() as u32 };
        for record in records {
            if let Record::Entry(index, _) = &record
                && let Some(next) = self.view.next_index().filter(|next| next != index)
            {
                return Err(damaged(format!("found entry {index} where entry {next} was expected")));
            }
            self.carryover.apply(&record);
            self.apply(record, position);
        }
        Ok(())
    }

    fn apply(&mut self, record: Record, position: Position) {
        // Entries before the oldest segment are gone, so an old purge does not determine the index of the first entry found.
        if matches!(record, Record::Purge(..)) && self.view.next_index().is_none() {
            return;
        }
        let written = WrittenRecord::from(&record);
        // A copy, so that one small entry in the cache does not hold its whole frame in memory.
        let record = match record {
            Record::Entry(index, payload) => Record::Entry(index, Bytes::copy_from_slice(&payload)),
            other => other,
        };
        self.view.apply(&record, 0);
        self.view.index_record(&written, position);
        self.view.mark_written(0);
    }

    /// Verifies that the oldest entry follows the purged ones, so no leading segment is missing. Then applies the last purge.
    fn verify_start(&mut self, oldest: &Segment) -> Result<(), WalError> {
        let first = self.view.start();
        match (&self.carryover.purged, first) {
            (None, _) if oldest.id != FIRST_SEGMENT => {
                Err(WalError::corrupt(&oldest.path, 0, "segments before it are missing, and nothing was ever purged"))
            }
            (None, _) => Ok(()),
            (Some((purged, _)), Some(first)) if first > purged + 1 => {
                let why = format!("entries {} to {} are missing before it", purged + 1, first - 1);
                Err(WalError::corrupt(&oldest.path, 0, why))
            }
            (Some((purged, meta)), _) => {
                self.view.apply(&Record::Purge(*purged, meta.clone()), 0);
                self.view.index_record(&WrittenRecord::Purge(*purged), Position { segment: 0, offset: 0, bytes: 0 });
                Ok(())
            }
        }
    }
}
