//! The state that callers share with the writer thread, and block lookup in the cache or on disk.

use std::{
    collections::{BTreeMap, VecDeque},
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::{Condvar, Mutex};
use storage_crypto::Entropy;

use super::{
    Block, JournalError, JournalHead, JournalStats, SeekPoint, StoredRecord, corrupt,
    index::{self, BlockLocation, BlockPosition, Index, JournalSegment, Lookup, SegmentMeta},
    quarantine::Quarantined,
};
use crate::{
    disk::Disk,
    segment::{
        SegmentError,
        frame::{Frame, FrameCodec, Header},
        recovery,
    },
    wal::Completion,
};

/// The state that callers share with the writer thread.
pub(crate) struct Shared {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) codec: Arc<FrameCodec>,
    pub(crate) entropy: Arc<dyn Entropy>,
    /// Serializes prepending, replacing, removing and quarantining segments.
    pub(crate) segments_lock: Mutex<()>,
    /// Held while the headers of a segment are read: threads that need the same one read it once.
    pub(crate) load_lock: Mutex<()>,
    /// Cached scans of the quarantined segments.
    pub(crate) quarantined: Mutex<BTreeMap<PathBuf, Option<Quarantined>>>,
    pub(crate) cache_bytes_max: usize,
    pub(crate) state: Mutex<State>,
    pub(crate) work_ready: Condvar,
    pub(crate) queue_space: Condvar,
}

/// The journal's mutable state, under one lock.
pub(crate) struct State {
    pub(crate) head: JournalHead,
    /// The number of resets since the journal was opened. A repair uses it to detect a concurrent reset.
    pub(crate) resets: u64,
    pub(crate) index: Index,
    /// Invariant: holds the newest blocks without a gap, and every block that is not in the index yet.
    pub(crate) cache: VecDeque<Cached>,
    pub(crate) cache_bytes: usize,
    /// The newest append that can be read from the disk.
    pub(crate) written_op: Option<u64>,
    pub(crate) queue: Vec<Task>,
    pub(crate) queued_bytes: usize,
    pub(crate) next_op: u64,
    pub(crate) failure: Option<String>,
    pub(crate) closing: bool,
    /// The writer is waiting for more blocks to batch, so an append need not wake it.
    pub(crate) is_batching: bool,
    pub(crate) stats: JournalStats,
}

/// A block in memory, and the request that appended it.
pub(crate) struct Cached {
    pub(crate) block: Arc<Block>,
    pub(crate) op: u64,
}

/// A request in the writer's queue.
pub(crate) enum Task {
    Append(Arc<Block>, u64),
    Sync(Completion),
    Reset(SegmentMeta, Completion),
    /// Starts a new segment.
    Rotate(SegmentMeta, Completion),
}

/// The writer stops waiting for more blocks once this many leaf bytes are queued.
const BATCH_BYTES: usize = 256 * 1024;

impl State {
    pub(crate) fn new(head: JournalHead, index: Index) -> State {
        let stats = JournalStats { segments: index.segments.len() as u64, ..JournalStats::default() };
        State {
            head,
            resets: 0,
            index,
            cache: VecDeque::new(),
            cache_bytes: 0,
            written_op: None,
            queue: Vec::new(),
            queued_bytes: 0,
            next_op: 1,
            failure: None,
            closing: false,
            is_batching: false,
            stats,
        }
    }

    /// Whether the writer may wait for more blocks: the queue is small, and no caller is waiting for it.
    pub(crate) fn may_batch(&self) -> bool {
        let only_blocks = self.queue.iter().all(|task| matches!(task, Task::Append(..)));
        !self.closing && only_blocks && self.queued_bytes < BATCH_BYTES
    }

    /// See [`super::Journal::shrink_cache`].
    pub(crate) fn shrink_cache(&mut self, keep_bytes: usize) -> usize {
        while self.cache_bytes > keep_bytes
            && let Some(evicted) = self.cache.pop_front_if(|cached| Some(cached.op) <= self.written_op)
        {
            self.cache_bytes -= super::leaf_bytes(&evicted.block.leaves);
        }
        self.cache_bytes
    }
}

/// Fails if the journal has failed or is closing.
pub(crate) fn check_usable(state: &State) -> Result<(), JournalError> {
    match &state.failure {
        Some(failure) => Err(JournalError::Failed(failure.clone())),
        None if state.closing => Err(JournalError::Failed("the journal is closed".to_owned())),
        None => Ok(()),
    }
}

impl Shared {
    /// Returns the block that contains record `seq`, with its path. Returns `None` at the head.
    pub(crate) fn block_containing(&self, seq: u64) -> Result<Option<(PathBuf, Arc<Block>)>, JournalError> {
        self.block_near(seq, None)
    }

    /// Like [`block_containing`](Shared::block_containing). A seek point in the same segment avoids scanning it.
    pub(crate) fn block_near(&self, seq: u64, hint: Option<&SeekPoint>) -> Result<Option<(PathBuf, Arc<Block>)>, JournalError> {
        self.find_block(seq, hint).map_err(|error| {
            // A segment that was removed after the lookup is not damaged.
            let first_seq = self.state.lock().head.first_seq;
            if seq < first_seq { JournalError::NotKept { seq, first_seq } } else { error }
        })
    }

    fn find_block(&self, seq: u64, hint: Option<&SeekPoint>) -> Result<Option<(PathBuf, Arc<Block>)>, JournalError> {
        loop {
            let lookup = {
                let state = self.state.lock();
                let JournalHead { first_seq, next_seq, .. } = state.head;
                if seq >= next_seq {
                    return Ok(None);
                }
                if seq < first_seq {
                    return Err(JournalError::NotKept { seq, first_seq });
                }
                let at = state.cache.partition_point(|cached| cached.block.next_seq() <= seq);
                if let Some(cached) = state.cache.get(at).filter(|cached| cached.block.first_seq <= seq) {
                    return Ok(Some((self.dir.clone(), Arc::clone(&cached.block))));
                }
                state.index.lookup(seq)
            };
            match lookup {
                Lookup::Found(location) => {
                    let block = read_block(&*self.disk, &self.codec, &location)?;
                    return Ok(Some((location.path, Arc::new(block))));
                }
                Lookup::NotLoaded(segment, next) => match hint.and_then(|hint| self.seek_from(&segment, hint, seq)) {
                    Some(block) => return Ok(Some((segment.path, Arc::new(block)))),
                    None => self.load(&segment, &next)?,
                },
                Lookup::NotFound => {
                    return Err(JournalError::Corrupt {
                        seq,
                        path: self.dir.clone(),
                        why: "no journal block contains the record".to_owned(),
                    });
                }
            }
        }
    }

    /// Loads the block positions of a closed segment. It reads without the state lock, so that the apply path does not wait.
    pub(crate) fn load(&self, segment: &JournalSegment, next: &JournalSegment) -> Result<(), JournalError> {
        let _guard = self.load_lock.lock();
        if self.state.lock().index.is_cached(segment.id) {
            return Ok(());
        }
        let blocks = index::read_blocks(&*self.disk, &self.codec, segment, next)?;
        self.state.lock().index.cache_blocks(segment.id, blocks);
        Ok(())
    }

    /// Scans forward from a seek point to the block with record `seq`. Returns `None` if that fails.
    fn seek_from(&self, segment: &JournalSegment, hint: &SeekPoint, seq: u64) -> Option<Block> {
        let file = self.disk.open(&segment.path).ok().filter(|_| hint.segment == segment.id)?;
        let (Header { first, count, offset, .. }, bytes) = recovery::seek(&*file, &segment.path, hint.offset, seq)?;
        let block = BlockPosition { first_seq: first, count, offset };
        decode_frame(&bytes, &self.codec, &BlockLocation { segment: segment.id, path: segment.path.clone(), block }).ok()
    }

    /// Checks that a block continues the hash chain of the records `before`. It may overlap them, because blocks that were read
    /// separately from the cache are merged when they are written.
    pub(crate) fn check_chain(
        &self,
        before: &[StoredRecord],
        block: &Block,
        records: &[StoredRecord],
        path: &Path,
    ) -> Result<(), JournalError> {
        let chain_after = |seq| records.iter().find(|record| record.seq == seq).map_or(block.chain_before, |record| record.chain);
        match before.last() {
            Some(last) if last.chain != chain_after(last.seq) => {
                let why = "its block does not continue the hash chain".to_owned();
                Err(JournalError::Corrupt { seq: block.first_seq, path: path.to_owned(), why })
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn record_failure(&self, error: &io::Error) -> String {
        let mut state = self.state.lock();
        let failure = state.failure.get_or_insert_with(|| {
            tracing::error!(dir = %self.dir.display(), %error, "the journal failed, nothing is written any more");
            format!("journal in {} failed: {error}", self.dir.display())
        });
        let failure = failure.clone();
        self.queue_space.notify_all();
        failure
    }
}

/// Reads and decrypts the block at `location`.
pub(crate) fn read_block(disk: &dyn Disk, codec: &FrameCodec, location: &BlockLocation) -> Result<Block, JournalError> {
    let file = disk.open(&location.path).map_err(SegmentError::io("opening", &location.path))?;
    let bytes = recovery::read_frame(&*file, &location.path, location.block.offset)?;
    decode_frame(&bytes.unwrap_or_default(), codec, location)
}

/// Decrypts and decodes a block from the bytes of its frame.
fn decode_frame(bytes: &[u8], codec: &FrameCodec, location: &BlockLocation) -> Result<Block, JournalError> {
    let BlockLocation { segment, path, block: BlockPosition { first_seq, count, offset } } = location;
    let damaged = || SegmentError::corrupt(path, *offset, format!("the block with record {first_seq} cannot be read"));
    let frame = Frame::parse(bytes, *segment, *offset).ok_or_else(damaged)?;
    if (frame.header.first, frame.header.count) != (*first_seq, *count) {
        return Err(damaged().into());
    }
    let body = recovery::open_frame(codec, *segment, path, &frame)?;
    Block::decode(*first_seq, *count, &body).map_err(|error| corrupt(path, error))
}
