//! Writes one drained batch of requests: frames, one write, one sync, callbacks. No threads, no clock.

use std::{io, sync::Arc};

use bytes::Bytes;

use super::{
    Completion,
    records::Record,
    shared::Shared,
    view::{LiveSegment, WrittenRecord},
};
use crate::injected_bugs;
use crate::segment::{
    allocator::SegmentAllocator,
    appender::{Appender, Position},
};

/// A new frame is started when a record would take the body beyond this length.
const FRAME_BODY_BYTES: usize = 1024 * 1024;

/// The operation of a request.
#[derive(Debug)]
pub(crate) enum Operation {
    Append(Vec<(u64, Bytes)>),
    Vote(Bytes),
    Committed(Bytes),
    Truncate(u64),
    Purge(u64, Bytes),
}

impl Operation {
    /// Converts the operation to its records, in order.
    pub(crate) fn into_records(self) -> Vec<Record> {
        match self {
            Operation::Append(entries) => entries.into_iter().map(|(index, payload)| Record::Entry(index, payload)).collect(),
            Operation::Vote(vote) => vec![Record::Vote(vote)],
            Operation::Committed(committed) => vec![Record::Committed(committed)],
            Operation::Truncate(_) if injected_bugs::is_active("truncation-forgotten") => Vec::new(),
            Operation::Truncate(from) => vec![Record::Truncate(from)],
            Operation::Purge(through, meta) => vec![Record::Purge(through, meta)],
        }
    }
}

/// A request in the queue.
#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) records: Vec<Record>,
    pub(crate) op: u64,
    pub(crate) done: Completion,
}

/// The state that every new segment carries over, as of the last staged record.
#[derive(Clone, Debug, Default)]
pub(crate) struct Carryover {
    pub(crate) vote: Option<Bytes>,
    pub(crate) committed: Option<Bytes>,
    pub(crate) purged: Option<(u64, Bytes)>,
}

impl Carryover {
    pub(crate) fn apply(&mut self, record: &Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(vote.clone()),
            Record::Committed(committed) => self.committed = Some(committed.clone()),
            Record::Purge(through, meta) => self.purged = Some((*through, meta.clone())),
            Record::Entry(..) | Record::Truncate(_) => {}
        }
    }

    fn encode(&self) -> Vec<u8> {
        let mut body = Vec::new();
        let vote = self.vote.clone().map(Record::Vote);
        let committed = self.committed.clone().map(Record::Committed);
        let purged = self.purged.clone().map(|(through, meta)| Record::Purge(through, meta));
        vote.iter().chain(&committed).chain(&purged).for_each(|record| record.encode(&mut body));
        body
    }
}

/// The synchronous core of the log, owned by the writer.
pub(crate) struct WalCore {
    pub(crate) appender: Appender,
    pub(crate) allocator: Arc<SegmentAllocator>,
    pub(crate) carryover: Carryover,
}

/// What one batch wrote, for updating the frame index and the counters.
#[derive(Default)]
struct WrittenBatch {
    records: Vec<(WrittenRecord, Position)>,
    segments: Vec<(u64, LiveSegment)>,
    purged: bool,
    syncs: u64,
    entries: u64,
    bytes: u64,
}

impl WalCore {
    /// Makes a batch durable and completes its requests in order. After an error, this and every later batch fail with it.
    pub(crate) fn write(&mut self, shared: &Shared, batch: Vec<Request>) {
        let Some(last) = batch.last().map(|request| request.op) else { return };
        let mut batch = batch;
        if injected_bugs::is_active("committed-first") {
            batch.iter_mut().for_each(|request| std::mem::replace(&mut request.done, Completion::ignore()).call(Ok(())));
        }
        let failed = shared.state.lock().failure.clone();
        let outcome = match failed {
            Some(failure) => Err(io::Error::other(failure)),
            None => shared.stopwatch().time(|| self.write_records(&batch)),
        };
        let result = match outcome {
            Ok(written) => {
                self.publish(shared, written, last);
                Ok(())
            }
            Err(error) => Err(shared.record_failure(&error)),
        };
        let queued: usize = batch.iter().flat_map(|request| &request.records).map(Record::encoded_len).sum();
        shared.finish_batch(batch.len() as u64, queued, result.is_ok());
        for request in batch {
            request.done.call(result.clone().map_err(io::Error::other));
        }
    }

    fn write_records(&mut self, batch: &[Request]) -> io::Result<WrittenBatch> {
        let mut written = WrittenBatch::default();
        let mut frame = Vec::new();
        let bytes: usize = batch.iter().flat_map(|request| &request.records).map(Record::encoded_len).sum();
        let mut body = Vec::with_capacity(bytes.min(FRAME_BODY_BYTES));
        let mut needs_sync = false;
        for record in batch.iter().flat_map(|request| &request.records) {
            needs_sync |= !matches!(record, Record::Committed(_));
            if matches!(record, Record::Vote(_)) && injected_bugs::is_active("vote-not-synced") {
                needs_sync = false;
            }
            if !body.is_empty() && body.len() + record.encoded_len() > FRAME_BODY_BYTES {
                self.stage(&mut frame, &mut body, &mut written)?;
            }
            record.encode(&mut body);
            frame.push(record);
        }
        self.stage(&mut frame, &mut body, &mut written)?;
        if needs_sync && !injected_bugs::is_active("append-not-synced") {
            let synced = self.appender.sync();
            let ignored = synced.is_err() && injected_bugs::is_active("failed-sync-ignored");
            written.syncs += u64::from(if ignored { false } else { synced? });
        } else {
            self.appender.flush()?;
        }
        Ok(written)
    }

    fn stage(&mut self, frame: &mut Vec<&Record>, body: &mut Vec<u8>, written: &mut WrittenBatch) -> io::Result<()> {
        if frame.is_empty() {
            return Ok(());
        }
        if !self.appender.has_space_for(body.len()) {
            self.appender.rotate(&self.carryover.encode(), body.len())?;
            let tail = self.appender.tail().expect("rotation starts a segment");
            written.segments.push((tail.id, LiveSegment { file: Arc::clone(&tail.file), bytes: tail.capacity }));
        }
        let entries = frame.iter().filter_map(|record| if let Record::Entry(index, _) = record { Some(*index) } else { None });
        let first = entries.clone().next().unwrap_or(0);
        let count = entries.count();
        let position = self.appender.stage(first, u32::try_from(count).expect("a frame is cut at a mebibyte"), body);
        for record in frame.drain(..) {
            self.carryover.apply(record);
            written.records.push((WrittenRecord::from(record), position));
            written.purged |= matches!(record, Record::Purge(..));
            if let Record::Entry(_, payload) = record {
                written.entries += 1;
                written.bytes += payload.len() as u64;
            }
        }
        body.clear();
        Ok(())
    }

    fn publish(&self, shared: &Shared, written: WrittenBatch, last_op: u64) {
        shared.add_to_counters(written.syncs, written.entries, written.bytes);
        let released = {
            let mut state = shared.state.lock();
            let view = &mut state.view;
            view.segments.extend(written.segments);
            for (record, position) in &written.records {
                view.index_record(record, *position);
            }
            view.mark_written(last_op);
            let tail_id = self.appender.tail().map_or(0, |tail| tail.id);
            if written.purged { view.release_segments(tail_id) } else { Vec::new() }
        };
        if !released.is_empty() {
            self.allocator.remove(released.into_iter().map(|id| self.appender.path(id)).collect());
        }
    }

    /// Writes a watermark-only frame, so that corruption of the last batch cannot pass for a torn write.
    pub(crate) fn write_watermark(&mut self, shared: &Shared) {
        if shared.state.lock().failure.is_none()
            && let Err(error) = shared.stopwatch().time(|| self.appender.write_watermark())
        {
            shared.record_failure(&error);
        }
    }

    /// Syncs everything, including a final watermark, on a clean shutdown.
    pub(crate) fn finish(&mut self, shared: &Shared) {
        if shared.state.lock().failure.is_none()
            && let Err(error) =
                self.appender.sync().and_then(|_| self.appender.write_watermark()).and_then(|()| self.appender.sync())
        {
            shared.record_failure(&error);
        }
    }
}
