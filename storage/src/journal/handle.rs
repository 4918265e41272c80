//! The implementation of [`super::Journal`]: validates and queues writes, and serves reads.

use std::{
    io,
    sync::Arc,
    thread::{self, JoinHandle},
};

use parking_lot::{Mutex, MutexGuard};

use super::{
    Block, JournalError, JournalHead, JournalOptions, JournalStats, StoredRecord,
    block::{self, ChainError},
    corrupt,
    index::SegmentMeta,
    leaf_bytes,
    shared::{Cached, Shared, State, Task, check_usable},
    writer::{ExitGuard, Writer},
};
use crate::{
    segment::appender::Appender,
    wal::Completion,
    workers::{self, Wake},
};

/// Shared by all handles. Dropping the last one stops the writer.
pub(crate) struct Inner {
    shared: Arc<Shared>,
    writer: Mutex<Option<JoinHandle<()>>>,
    simulated: Option<SimulatedWriter>,
    queue_bytes_max: usize,
}

/// A writer without a thread. The simulation steps it, and so does any caller that would otherwise wait for it.
struct SimulatedWriter {
    writer: Arc<Mutex<Writer>>,
    wake: Wake,
}

impl SimulatedWriter {
    fn start(writer: Writer) -> Option<SimulatedWriter> {
        let writer = Arc::new(Mutex::new(writer));
        let weak = Arc::downgrade(&writer);
        let step = move || {
            if let Some(writer) = weak.upgrade() {
                writer.lock().step();
            }
        };
        workers::register_step(Box::new(step)).map(|wake| SimulatedWriter { writer, wake })
    }
}

impl Inner {
    pub(crate) fn start(shared: Arc<Shared>, appender: Appender, options: &JournalOptions) -> io::Result<Inner> {
        let mut writer = Writer { shared: Arc::clone(&shared), appender, batch_delay: options.batch_delay };
        let queue_bytes_max = options.queue_bytes_max;
        if workers::are_simulated() {
            return Ok(Inner { shared, writer: Mutex::new(None), simulated: SimulatedWriter::start(writer), queue_bytes_max });
        }
        let guard = ExitGuard(Arc::clone(&shared));
        let thread = thread::Builder::new().name("journal".to_owned()).spawn(move || {
            let _guard = guard;
            writer.run();
        })?;
        Ok(Inner { shared, writer: Mutex::new(Some(thread)), simulated: None, queue_bytes_max })
    }

    pub(crate) fn head(&self) -> JournalHead {
        self.shared.state.lock().head
    }

    pub(crate) fn failure(&self) -> Option<String> {
        self.shared.state.lock().failure.clone()
    }

    pub(crate) fn stats(&self) -> JournalStats {
        let state = self.shared.state.lock();
        JournalStats { queued_bytes: state.queued_bytes as u64, segments: state.index.segments.len() as u64, ..state.stats }
    }

    pub(crate) fn shrink_cache(&self, keep_bytes: usize) -> usize {
        self.shared.state.lock().shrink_cache(keep_bytes)
    }

    pub(crate) fn append(&self, block: Block) -> Result<(), JournalError> {
        let mut state = self.shared.state.lock();
        while state.queued_bytes > self.queue_bytes_max && state.failure.is_none() && !state.closing && self.simulated.is_none() {
            self.shared.queue_space.wait(&mut state);
        }
        check_usable(&state)?;
        let JournalHead { first_seq, next_seq, chain } = state.head;
        let fresh = next_seq == 0;
        let refuse = |why| Err(JournalError::NotNext { first_seq: block.first_seq, next_seq, why });
        if !fresh && block.first_seq != next_seq {
            return refuse("record numbers must be consecutive");
        }
        if !fresh && block.chain_before != chain {
            return refuse("it belongs to a different hash chain");
        }
        if !block::is_within_limit(&block) || block.first_seq == 0 {
            return refuse("a block must start at record 1 or later and be smaller than 512 MiB");
        }
        if block.leaves.is_empty() {
            return Ok(());
        }
        state.head = JournalHead {
            first_seq: if fresh { block.first_seq } else { first_seq },
            next_seq: block.next_seq(),
            chain: block.chain_after,
        };
        let op = state.next_op;
        state.next_op += 1;
        let bytes = leaf_bytes(&block.leaves);
        let block = Arc::new(block);
        state.queued_bytes += bytes;
        state.cache_bytes += bytes;
        state.cache.push_back(Cached { block: Arc::clone(&block), op });
        self.queue(state, Task::Append(block, op));
        Ok(())
    }

    pub(crate) fn sync(&self, done: Completion) {
        let state = self.shared.state.lock();
        match check_usable(&state) {
            Ok(()) => self.queue(state, Task::Sync(done)),
            Err(error) => {
                drop(state);
                done.call(Err(error.into()));
            }
        }
    }

    pub(crate) fn reset(&self, first_seq: u64, chain: [u8; 32]) -> Result<(), JournalError> {
        // The index lists the old segments until the writer has finished the reset. Other threads must not remove or add segments meanwhile.
        let _guard = self.shared.segments_lock.lock();
        let (done, receiver) = Completion::channel();
        {
            let mut state = self.shared.state.lock();
            check_usable(&state)?;
            state.head = JournalHead { first_seq, next_seq: first_seq, chain };
            state.resets += 1;
            state.cache.clear();
            state.cache_bytes = 0;
            self.queue(state, Task::Reset(SegmentMeta { reset: true, restored: false, next_seq: first_seq, chain }, done));
        }
        wait_for_writer(&receiver)
    }

    /// Closes the active segment and starts a new one.
    pub(crate) fn rotate(&self) -> Result<(), JournalError> {
        let (done, receiver) = Completion::channel();
        {
            let state = self.shared.state.lock();
            check_usable(&state)?;
            let JournalHead { next_seq, chain, .. } = state.head;
            if next_seq == 0 {
                return Ok(());
            }
            self.queue(state, Task::Rotate(SegmentMeta { reset: false, restored: false, next_seq, chain }, done));
        }
        wait_for_writer(&receiver)
    }

    pub(crate) fn shared(&self) -> &Arc<Shared> {
        &self.shared
    }

    fn queue(&self, mut state: MutexGuard<'_, State>, task: Task) {
        let has_waiter = !matches!(task, Task::Append(..));
        state.queue.push(task);
        let is_batching = state.is_batching && state.may_batch();
        drop(state);
        if let Some(simulated) = &self.simulated {
            return if has_waiter { simulated.writer.lock().step() } else { (simulated.wake)() };
        }
        if !is_batching {
            self.shared.work_ready.notify_one();
        }
    }

    pub(crate) fn read(&self, from: u64, max_records: usize, max_bytes: usize) -> Result<Vec<StoredRecord>, JournalError> {
        let mut records: Vec<StoredRecord> = Vec::new();
        let mut bytes = 0;
        let mut next = from;
        while let Some((path, block)) = self.shared.block_containing(next)? {
            let found = block.records().map_err(|error| corrupt(&path, error))?;
            self.shared.check_chain(&records, &block, &found, &path)?;
            for record in found {
                if record.seq < next {
                    continue;
                }
                if !records.is_empty() && (records.len() >= max_records || bytes + record.leaf.len() > max_bytes) {
                    return Ok(records);
                }
                bytes += record.leaf.len();
                records.push(record);
            }
            next = block.next_seq();
        }
        Ok(records)
    }

    pub(crate) fn verify(&self) -> Result<JournalHead, JournalError> {
        let head = self.head();
        let first_seq = head.first_seq;
        // An empty journal that starts after a leader's snapshot has the chain hash that it was reset with.
        let chain = if head.is_empty() { head.chain } else { [0; 32] };
        let mut verified = JournalHead { first_seq, next_seq: first_seq, chain };
        let mut last: Vec<StoredRecord> = Vec::new();
        let mut newest = None;
        while let Some((path, block)) = self.shared.block_containing(verified.next_seq)? {
            let found = block.records().map_err(|error| corrupt(&path, error))?;
            self.shared.check_chain(&last, &block, &found, &path)?;
            last = found;
            verified.next_seq = block.next_seq();
            verified.chain = block.chain_after;
            newest = Some(path);
        }
        // The newest segment stores the previous chain hash, and may have no record through which the loop has verified it.
        let head = self.head();
        if let Some(path) = newest.filter(|_| head.next_seq == verified.next_seq && head.chain != verified.chain) {
            let why = "its final chain hash does not match the start of the next segment".to_owned();
            return Err(corrupt(&path, ChainError { seq: head.next_seq - 1, why }));
        }
        Ok(verified)
    }

    pub(crate) fn close(&self) {
        self.shared.state.lock().closing = true;
        self.shared.work_ready.notify_all();
        let writer = self.writer.lock().take();
        if let Some(writer) = writer
            && writer.thread().id() != thread::current().id()
        {
            // A panic of the writer has already been printed and recorded as the journal's failure.
            let _ = writer.join();
        }
        if let Some(simulated) = &self.simulated {
            let mut writer = simulated.writer.lock();
            writer.step();
            writer.finish();
        }
    }
}

fn wait_for_writer(receiver: &std::sync::mpsc::Receiver<io::Result<()>>) -> Result<(), JournalError> {
    match receiver.recv() {
        Ok(result) => result.map_err(|error| JournalError::Failed(error.to_string())),
        Err(_) => Err(JournalError::Failed("the journal writer has stopped".to_owned())),
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        self.close();
    }
}
