//! The thread that compresses, encrypts and writes blocks.

use std::{io, path::PathBuf, sync::Arc, thread, time::Duration};

use super::{
    Block,
    index::{BlockPosition, JournalSegment, SegmentMeta},
    leaf_bytes, quarantine,
    shared::{Shared, Task},
};
use crate::idle;
use crate::segment::appender::Appender;

/// Drains the queue when the writer thread exits, even by a panic, so that no caller is left waiting.
pub(crate) struct ExitGuard(pub(crate) Arc<Shared>);

impl Drop for ExitGuard {
    fn drop(&mut self) {
        if thread::panicking() {
            self.0.record_failure(&io::Error::other("its writer panicked"));
        }
        let mut state = self.0.state.lock();
        state.closing = true;
        let queue = std::mem::take(&mut state.queue);
        drop(state);
        drop(queue);
        self.0.queue_space.notify_all();
    }
}

/// Blocks are merged until their leaves reach this size. It is small, because reading one record decrypts its whole frame.
const FRAME_BYTES: usize = 8 * 1024;

/// Merges consecutive appends, so that they are compressed, encrypted and written together.
fn coalesce(tasks: Vec<Task>) -> Vec<Task> {
    let mut merged = Vec::with_capacity(tasks.len());
    let mut run: Vec<(Arc<Block>, u64)> = Vec::new();
    let mut run_bytes = 0;
    for task in tasks {
        match task {
            Task::Append(block, op) => {
                let is_contiguous = run.last().is_none_or(|(last, _)| last.next_seq() == block.first_seq);
                if !is_contiguous || run_bytes >= FRAME_BYTES {
                    merged.extend(merge_run(&mut run));
                    run_bytes = 0;
                }
                run_bytes += leaf_bytes(&block.leaves);
                run.push((block, op));
            }
            other => {
                merged.extend(merge_run(&mut run));
                merged.push(other);
            }
        }
    }
    merged.extend(merge_run(&mut run));
    merged
}

fn merge_run(run: &mut Vec<(Arc<Block>, u64)>) -> Option<Task> {
    let run = std::mem::take(run);
    let (first, _) = run.first()?;
    let (last, op) = run.last()?;
    if run.len() == 1 {
        return Some(Task::Append(Arc::clone(first), *op));
    }
    let leaves = run.iter().flat_map(|(block, _)| block.leaves.iter().cloned()).collect();
    let first_seq = first.first_seq;
    let chain_before = first.chain_before;
    let chain_after = last.chain_after;
    Some(Task::Append(Arc::new(Block { first_seq, leaves, chain_before, chain_after }), *op))
}

/// Writes the queued blocks to the active segment.
pub(crate) struct Writer {
    pub(crate) shared: Arc<Shared>,
    pub(crate) appender: Appender,
    /// See [`super::JournalOptions::batch_delay`].
    pub(crate) batch_delay: Duration,
}

impl Writer {
    pub(crate) fn run(&mut self) {
        loop {
            let tasks = self.wait_for_tasks();
            if tasks.is_empty() {
                return self.finish();
            }
            self.write(tasks);
        }
    }

    /// Writes what is queued, without waiting for more.
    pub(crate) fn step(&mut self) {
        let tasks = std::mem::take(&mut self.shared.state.lock().queue);
        if !tasks.is_empty() {
            self.write(tasks);
        }
    }

    /// Syncs the final watermark, so that after a clean shutdown no corruption can be mistaken for a torn write.
    pub(crate) fn finish(&mut self) {
        if self.shared.state.lock().failure.is_none()
            && let Err(error) = self.sync_and_mark().and_then(|()| self.appender.sync().map(drop))
        {
            self.shared.record_failure(&error);
        }
    }

    fn write(&mut self, tasks: Vec<Task>) {
        let tasks = if self.batch_delay.is_zero() { tasks } else { coalesce(tasks) };
        for task in tasks {
            self.run_task(task);
        }
        // A failure is recorded, and returned to the next request.
        let _ = self.try_io(|writer| writer.appender.flush());
    }

    /// Waits for tasks, and then for more blocks to batch. The delay is safe: blocks are durable in the log until a purge
    /// requests a sync.
    fn wait_for_tasks(&self) -> Vec<Task> {
        let mut state = self.shared.state.lock();
        idle::wait_while(&self.shared.work_ready, &mut state, |state| state.queue.is_empty() && !state.closing);
        if !self.batch_delay.is_zero() && state.may_batch() {
            state.is_batching = true;
            self.shared.work_ready.wait_for(&mut state, self.batch_delay);
            state.is_batching = false;
        }
        std::mem::take(&mut state.queue)
    }

    fn run_task(&mut self, task: Task) {
        match task {
            Task::Append(block, op) => {
                // A failure is recorded, and returned to the next request.
                let _ = self.try_io(|writer| writer.append(&block, op));
                let mut state = self.shared.state.lock();
                state.queued_bytes -= leaf_bytes(&block.leaves);
                self.shared.queue_space.notify_all();
            }
            Task::Sync(done) => done.call(self.try_io(Writer::sync_and_mark)),
            Task::Reset(start, done) => done.call(self.try_io(|writer| writer.reset(start))),
            Task::Rotate(start, done) => done.call(self.try_io(|writer| writer.start_segment(start, 0))),
        }
    }

    /// Runs `work` unless the journal has already failed, and records the first failure.
    fn try_io(&mut self, work: impl FnOnce(&mut Writer) -> io::Result<()>) -> io::Result<()> {
        if let Some(failure) = self.shared.state.lock().failure.clone() {
            return Err(io::Error::other(failure));
        }
        work(self).map_err(|error| io::Error::other(self.shared.record_failure(&error)))
    }

    fn append(&mut self, block: &Arc<Block>, op: u64) -> io::Result<()> {
        // The caller computed the chain hashes. A wrong one must not become durable.
        if let Err(error) = block.records() {
            return Err(io::Error::other(format!(
                "block {} was appended with wrong chain hashes: {}",
                block.first_seq, error.why
            )));
        }
        let body = block.encode();
        if !self.appender.has_space_for(body.len()) {
            self.start_segment(
                SegmentMeta { reset: false, restored: false, next_seq: block.first_seq, chain: block.chain_before },
                body.len(),
            )?;
        }
        let count = u32::try_from(block.leaves.len()).map_err(io::Error::other)?;
        let position = self.appender.stage(block.first_seq, count, &body);
        // Bounds what is staged; readers find the block in the cache until it is in the index.
        self.appender.flush()?;
        let mut state = self.shared.state.lock();
        state.index.tail.push(BlockPosition { first_seq: block.first_seq, count, offset: position.offset });
        state.stats.blocks += 1;
        state.stats.records += u64::from(count);
        state.stats.leaf_bytes += leaf_bytes(&block.leaves) as u64;
        state.stats.written_bytes += u64::from(position.bytes);
        state.written_op = Some(op);
        state.shrink_cache(self.shared.cache_bytes_max);
        Ok(())
    }

    fn start_segment(&mut self, start: SegmentMeta, body_len: usize) -> io::Result<()> {
        let first_frame = self.appender.rotate(&start.encode(), body_len)?;
        let tail = self.appender.tail().expect("rotation starts a segment");
        let segment = JournalSegment { id: tail.id, path: self.appender.path(tail.id), start, first_frame };
        self.shared.state.lock().index.start_segment(segment);
        Ok(())
    }

    /// Syncs, and then writes a watermark frame. Without it, corruption of the synced data could be mistaken for a torn write.
    fn sync_and_mark(&mut self) -> io::Result<()> {
        if self.appender.sync()? {
            self.shared.state.lock().stats.syncs += 1;
            self.appender.write_watermark()?;
        }
        Ok(())
    }

    fn reset(&mut self, start: SegmentMeta) -> io::Result<()> {
        let before: Vec<PathBuf> = self.shared.state.lock().index.segments.iter().map(|segment| segment.path.clone()).collect();
        self.appender.reserve_gap()?;
        self.start_segment(start, 0)?;
        self.appender.sync()?;
        quarantine::supersede(&*self.shared.disk, &self.shared.dir, &before)
    }
}
