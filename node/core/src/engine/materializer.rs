//! Writes the values of the applied state to sled in large batches, off the commit path.
//!
//! Values are buffered in memory up to a size or time limit. Most versions of frequently written secrets have been evicted by
//! then and are never written; the others are written in storage order, and their memory is freed. The rest of the state is in
//! memory and in snapshots, not in sled. No reply waits for these writes, and log replay restores what a crash loses.
//!
//! The limits are 5 s and 16 MiB. After every 16 MiB written, a checkpoint saves the next start from writing those values again.

use crate::engine::stores::{DatabaseId, Stores, row};
use crate::engine::values::{ValueKey, Values};
use node_domain::State;
use node_domain::ids::EnvironmentName;
use node_domain::sealed::Payload;
use parking_lot::Mutex;
use proto_record::codec::{self, Kind};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel};
use std::time::Duration;
use storage::materialized::{MaterializedError, RowOp};
use storage::workers;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::watch;

/// Maximum queued batches. When the queue is full, the fold waits for the disk.
const QUEUE_MAX: usize = 8192;
/// Maximum bytes of values that wait in memory.
const BUFFER_BYTES_MAX: usize = 16 << 20;
/// A checkpoint follows once this many buffered bytes were written. It syncs the databases, which competes with the Raft log.
const CHECKPOINT_BYTES: usize = BUFFER_BYTES_MAX;
/// Estimated memory of a waiting value besides its bytes. A value that was removed takes only this.
const ENTRY_BYTES: usize = 64;
/// How often the queue is polled for more values or a flush.
const POLL_EVERY: Duration = Duration::from_millis(100);
/// Maximum polls before buffered values are written: five seconds in total.
const POLLS_MAX: u32 = 50;
/// Delay before a failed write is retried.
const RETRY: Duration = Duration::from_millis(200);
const TRIES_MAX: u32 = 10;
/// Requests take precedence over a background fill.
const FILL_NICENESS: i32 = 10;

/// The values that one batch added and removed.
pub struct ValueChanges {
    /// The revision of the state after the batch.
    pub revision: u64,
    pub added: Vec<(EnvironmentName, ValueKey, Arc<Payload>)>,
    pub removed: Vec<(EnvironmentName, ValueKey)>,
}

enum Work {
    Applied(Box<ValueChanges>),
    Flush(Flush),
    /// Bulk-load the staged snapshot values into the databases, then flush to this target.
    Fill(FlushTarget),
}

/// A request to make everything durable.
struct Flush {
    target: Option<FlushTarget>,
    done: SyncSender<Result<(), MaterializedError>>,
}

/// A state's revision and its databases.
#[derive(Default)]
struct FlushTarget {
    revision: u64,
    databases: Vec<DatabaseId>,
}

impl FlushTarget {
    fn from_state(state: &State) -> FlushTarget {
        let environments = state.environments().map(|environment| DatabaseId::Environment(environment.metadata.name.clone()));
        FlushTarget { revision: state.revision().0, databases: std::iter::once(DatabaseId::System).chain(environments).collect() }
    }

    /// A flush may carry an older state than the last batch, and must not move the databases' revision markers back. The
    /// exception is the empty state, which resets them because the databases are about to be rebuilt.
    fn move_to(&mut self, target: FlushTarget) {
        let revision = if target.revision == 0 { 0 } else { self.revision.max(target.revision) };
        *self = FlushTarget { revision, ..target };
    }
}

/// The handle to the writer thread.
pub struct Materializer {
    queue: Option<SyncSender<Work>>,
    thread: Option<std::thread::JoinHandle<()>>,
    /// A simulation has no thread, so the caller writes inline.
    inline: Option<Mutex<Writer>>,
    failure: watch::Receiver<Option<String>>,
}

impl Materializer {
    pub fn start(stores: Arc<Stores>, values: Arc<Values>) -> std::io::Result<Materializer> {
        let (queue, work) = sync_channel(QUEUE_MAX);
        let (failed, failure) = watch::channel(None);
        let writer = Writer { stores, values, target: FlushTarget::default(), bytes_since_checkpoint: 0, failure: failed };
        if workers::are_simulated() {
            return Ok(Materializer { queue: None, thread: None, inline: Some(Mutex::new(writer)), failure });
        }
        let thread = std::thread::Builder::new().name("materializer".into()).spawn(move || writer.run(&work))?;
        Ok(Materializer { queue: Some(queue), thread: Some(thread), inline: None, failure })
    }

    /// Watches for a permanent write failure, after which the node must stop.
    pub fn watch_failure(&self) -> watch::Receiver<Option<String>> {
        self.failure.clone()
    }

    /// Queues a batch's changes. Blocks if the disk is far behind.
    pub fn enqueue(&self, changes: ValueChanges) {
        if let Some(inline) = &self.inline {
            let mut buffer = WriteBuffer::default();
            buffer.push(changes);
            let mut writer = inline.lock();
            if let Err(error) = writer.write(&buffer) {
                writer.fail(&error);
            }
            return;
        }
        let Some(queue) = &self.queue else { return };
        match queue.try_send(Work::Applied(Box::new(changes))) {
            Ok(()) | Err(TrySendError::Disconnected(_)) => {}
            Err(TrySendError::Full(work)) => {
                tracing::warn!("the state database is {QUEUE_MAX} batches behind: waiting for the disk");
                // This can last as long as a fill. The worker's other tasks, such as Raft's heartbeats, must go on.
                let can_block_in_place =
                    Handle::try_current().is_ok_and(|runtime| runtime.runtime_flavor() == RuntimeFlavor::MultiThread);
                let send = || drop(queue.send(work));
                if can_block_in_place { tokio::task::block_in_place(send) } else { send() }
            }
        }
    }

    /// Writes everything up to `state`, moves every revision marker to it, and syncs. Blocking. Records that change no value
    /// advance the state without being queued, so otherwise the databases would seem to lag the snapshot, and be rebuilt at
    /// startup.
    pub(crate) fn flush_to(&self, state: &State) -> std::io::Result<()> {
        self.flush_all(Some(FlushTarget::from_state(state)))
    }

    /// Starts loading the staged snapshot values of `state` into the databases. Later changes and flushes queue behind the load,
    /// so it cannot overwrite them, and no revision marker moves until it is done. Must be called directly after a flush.
    pub(crate) fn fill_in_background(&self, state: &State) -> std::io::Result<()> {
        self.queue.as_ref().ok_or_else(stopped)?.send(Work::Fill(FlushTarget::from_state(state))).map_err(|_| stopped())
    }

    /// Writes everything queued so far and makes it durable. Blocking.
    pub fn flush(&self) -> std::io::Result<()> {
        self.flush_all(None)
    }

    fn flush_all(&self, target: Option<FlushTarget>) -> std::io::Result<()> {
        if let Some(inline) = &self.inline {
            return inline.lock().flush(target).map_err(std::io::Error::other);
        }
        let (done, waiting) = sync_channel(1);
        let flush = Work::Flush(Flush { target, done });
        self.queue.as_ref().ok_or_else(stopped)?.send(flush).map_err(|_| stopped())?;
        waiting.recv().map_err(|_| stopped())?.map_err(std::io::Error::other)
    }
}

fn stopped() -> std::io::Error {
    std::io::Error::other("the state database writer has stopped")
}

impl Drop for Materializer {
    fn drop(&mut self) {
        self.queue = None;
        if let Some(thread) = self.thread.take() {
            let _ = thread.join();
        }
    }
}

struct Writer {
    stores: Arc<Stores>,
    values: Arc<Values>,
    /// Where the markers are after a flush for a snapshot.
    target: FlushTarget,
    bytes_since_checkpoint: usize,
    failure: watch::Sender<Option<String>>,
}

/// Values of several batches, each row once.
#[derive(Default)]
struct WriteBuffer {
    /// The newest revision.
    revision: u64,
    /// `None` where the value was removed.
    payloads: BTreeMap<EnvironmentName, BTreeMap<ValueKey, Option<Arc<Payload>>>>,
    /// Estimated memory use.
    bytes: usize,
}

impl WriteBuffer {
    fn push(&mut self, changes: ValueChanges) {
        self.revision = changes.revision;
        for (environment, key, payload) in changes.added {
            self.put(environment, key, Some(payload));
        }
        for (environment, key) in changes.removed {
            self.put(environment, key, None);
        }
    }

    fn put(&mut self, environment: EnvironmentName, key: ValueKey, payload: Option<Arc<Payload>>) {
        let weigh = |payload: Option<&Payload>| {
            ENTRY_BYTES + payload.map_or(0, |payload| payload.wrapped_key.len() + payload.ciphertext.len())
        };
        self.bytes += weigh(payload.as_deref());
        if let Some(before) = self.payloads.entry(environment).or_default().insert(key, payload) {
            self.bytes -= weigh(before.as_deref());
        }
    }
}

impl Writer {
    fn run(mut self, work: &Receiver<Work>) {
        while let Ok(first) = work.recv() {
            if let Work::Fill(target) = first {
                if let Err(error) = self.fill(target) {
                    return self.give_up(&error, None, work);
                }
                continue;
            }
            let mut buffer = WriteBuffer::default();
            let flush = buffer_changes(first, work, &mut buffer);
            if let Err(error) = self.write_on_new_thread(&buffer) {
                return self.give_up(&error, flush, work);
            }
            if let Some(Flush { target, done }) = flush {
                let _ = done.send(self.flush(target));
            }
        }
        if let Err(error) = self.flush(None) {
            tracing::warn!(%error, "the state database could not be synced to disk; it will be rebuilt from the log");
        }
    }

    fn fill(&mut self, target: FlushTarget) -> Result<(), MaterializedError> {
        // The fill runs on a new thread, because a thread that has lowered its priority cannot raise it again.
        let fill = || {
            workers::lower_priority(FILL_NICENESS);
            self.stores.fill()
        };
        on_new_thread(fill).unwrap_or_else(|| self.stores.fill())?;
        self.flush(Some(target))?;
        tracing::info!("the databases are filled");
        Ok(())
    }

    /// The allocator keeps freed memory for the thread that allocated it, until that thread allocates again or ends. sled allocates tens of MiB
    /// in a large write, and frees them later on other threads.
    fn write_on_new_thread(&mut self, buffer: &WriteBuffer) -> Result<(), MaterializedError> {
        on_new_thread(|| self.write(buffer)).unwrap_or_else(|| self.write(buffer))
    }

    fn write(&mut self, buffer: &WriteBuffer) -> Result<(), MaterializedError> {
        let has_written = self.write_with_retries(buffer)?;
        self.target.revision = self.target.revision.max(buffer.revision);
        let written = buffer.payloads.values().flatten();
        self.values.mark_stored(written.filter_map(|(key, payload)| payload.as_ref().map(|payload| (*key, payload))));
        if has_written {
            self.bytes_since_checkpoint += buffer.bytes;
        }
        if self.bytes_since_checkpoint >= CHECKPOINT_BYTES
            && let Err(error) = self.checkpoint()
        {
            tracing::warn!(%error, "the state database could not be synced; the next start may take longer");
        }
        Ok(())
    }

    fn checkpoint(&mut self) -> Result<(), MaterializedError> {
        self.bytes_since_checkpoint = 0;
        self.stores.checkpoint(self.target.revision)
    }

    /// Makes everything durable. With a `target`, it first moves every revision marker to the newest state. Only a snapshot needs
    /// that, and it reopens all closed databases.
    fn flush(&mut self, target: Option<FlushTarget>) -> Result<(), MaterializedError> {
        let Some(target) = target else { return self.stores.make_durable() };
        if let Err(error) = self.stores.remove_others(&target.databases, target.revision) {
            tracing::warn!(%error, "the database of a deleted environment could not be removed");
        }
        self.target.move_to(target);
        for database in self.target.databases.iter().filter(|database| **database != DatabaseId::System) {
            self.stores.write(database, Vec::new(), self.target.revision)?;
        }
        self.checkpoint()
    }

    /// Returns whether any database lacked the changes.
    fn write_with_retries(&self, buffer: &WriteBuffer) -> Result<bool, MaterializedError> {
        let mut has_written = false;
        for (environment, payloads) in &buffer.payloads {
            let home = DatabaseId::Environment(environment.clone());
            if self.stores.has_stored(&home, buffer.revision) {
                continue;
            }
            has_written = true;
            let rows = || payloads.iter().map(|(key, payload)| row_of_value(*key, payload.as_deref())).collect();
            let mut tries = 1;
            while let Err(error) = self.stores.write(&home, rows(), buffer.revision) {
                tracing::error!(%error, ?home, tries, "the state database could not be written");
                let is_unusable = matches!(error, MaterializedError::Unusable { .. });
                if is_unusable || tries == TRIES_MAX || workers::are_simulated() {
                    return Err(error);
                }
                tries += 1;
                std::thread::sleep(RETRY);
            }
        }
        Ok(has_written)
    }

    /// Reports a permanent failure: sled does not recover from an error while it is open. The node stops, and replays the log at
    /// its next start.
    fn give_up(&self, error: &MaterializedError, flush: Option<Flush>, work: &Receiver<Work>) {
        let reason = self.fail(error);
        let refuse = |flush: Flush| {
            drop(flush.done.send(Err(MaterializedError::Unusable { path: self.stores.directory(), why: reason.clone() })))
        };
        flush.into_iter().for_each(refuse);
        // Keep draining, so that no sender blocks forever. The dropped changes are in the log.
        while let Ok(item) = work.recv() {
            if let Work::Flush(flush) = item {
                refuse(flush);
            }
        }
    }
}

impl Writer {
    fn fail(&self, error: &MaterializedError) -> String {
        let reason = format!("the state database cannot be written: {error}");
        self.failure.send_replace(Some(reason.clone()));
        reason
    }
}

/// Runs `work` on a new thread and waits for its result. Returns `None` if no thread could be started.
fn on_new_thread<T: Send>(work: impl FnOnce() -> T + Send) -> Option<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("materializer".into()).spawn_scoped(scope, work).ok()?;
        Some(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })
}

/// Buffers queued changes up to the size or time limit, or until a flush arrives, whose caller is waiting.
fn buffer_changes(first: Work, work: &Receiver<Work>, buffer: &mut WriteBuffer) -> Option<Flush> {
    let mut polls = 0;
    let mut next = Ok(first);
    loop {
        match next {
            Ok(Work::Applied(changes)) => buffer.push(*changes),
            Ok(Work::Flush(flush)) => return Some(flush),
            Ok(Work::Fill(_)) => unreachable!("a fill follows a flush, and nothing is applied between them"),
            // Polls instead of blocking, so that no batch has to wake this thread.
            Err(TryRecvError::Empty) if polls < POLLS_MAX => {
                polls += 1;
                std::thread::sleep(POLL_EVERY);
            }
            Err(_) => return None,
        }
        if buffer.bytes >= BUFFER_BYTES_MAX {
            return None;
        }
        next = work.try_recv();
    }
}

/// Returns the row operation that stores a value, or removes it for `None`.
pub(crate) fn row_of_value(key: ValueKey, payload: Option<&Payload>) -> RowOp {
    RowOp { key: row::payload(key), value: payload.map(|payload| codec::encode(Kind::Row, payload)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_domain::ids::SecretId;

    fn applied(revision: u64, added: &[u64], removed: &[u64]) -> Work {
        let home = EnvironmentName::parse("production").unwrap();
        let payload = Payload { wrapped_key: vec![1; 100].into(), ciphertext: vec![2; 1000].into() };
        let added = added.iter().map(|version| (home.clone(), (SecretId(7), *version), Arc::new(payload.clone())));
        let removed = removed.iter().map(|version| (home.clone(), (SecretId(7), *version)));
        Work::Applied(Box::new(ValueChanges { revision, added: added.collect(), removed: removed.collect() }))
    }

    #[test]
    fn a_value_that_is_replaced_while_it_waits_is_never_written_and_nobody_who_flushes_waits_for_others() {
        let (queue, work) = sync_channel(8);
        queue.send(applied(6, &[2], &[])).unwrap();
        queue.send(applied(7, &[3], &[1, 2])).unwrap();
        queue.send(Work::Flush(Flush { target: None, done: sync_channel(1).0 })).unwrap();
        queue.send(applied(8, &[4], &[3])).unwrap();
        let mut gathered = WriteBuffer::default();
        assert!(buffer_changes(applied(5, &[1], &[]), &work, &mut gathered).is_some());
        let held: Vec<_> = gathered.payloads.values().flatten().map(|(key, payload)| (key.1, payload.is_some())).collect();
        assert_eq!(held, [(1, false), (2, false), (3, true)]);
        assert_eq!((gathered.revision, gathered.bytes), (7, 3 * ENTRY_BYTES + 1100));
    }

    #[test]
    fn other_tasks_run_while_the_only_worker_waits_for_a_full_queue() {
        let (queue, work) = sync_channel::<Work>(0);
        let (done, finished) = sync_channel::<bool>(1);
        let materializer = Materializer { queue: Some(queue), thread: None, inline: None, failure: watch::channel(None).1 };
        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).build().unwrap();
        runtime.spawn(async move {
            tokio::spawn(async move { done.send(work.recv().is_ok()) });
            materializer.enqueue(ValueChanges { revision: 1, added: Vec::new(), removed: Vec::new() });
        });
        let received = finished.recv_timeout(Duration::from_secs(60));
        runtime.shutdown_background();
        assert_eq!(received, Ok(true));
    }

    #[test]
    fn a_flush_moves_no_marker_back_but_to_the_beginning() {
        let reach = |revision| FlushTarget { revision, databases: vec![DatabaseId::System] };
        let mut newest = reach(9);
        for (next, expected) in [(7, 9), (12, 12), (0, 0), (5, 5)] {
            newest.move_to(reach(next));
            assert_eq!(newest.revision, expected);
        }
    }
}
