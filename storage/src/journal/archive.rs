//! Archiving of segments: exports a copy, opens a copy on any node, and removes the local original.
//!
//! ```text
//! segment file as it is | identity.json of its node | number of the segment u64 | length of identity.json u32 | "HFJA"
//! ```
//! The identity file has the node's storage key, wrapped by the cluster's identity key, so every member can decrypt the copy.

use super::{
    Journal, JournalError, StoredRecord,
    index::{BlockLocation, BlockPosition, SegmentMeta},
    repair::SegmentVerifier,
    shared::read_block,
};
use crate::disk::{self, Disk};
use crate::identity::{Identity, IdentityError};
use crate::segment::{
    SegmentError,
    frame::{FrameCodec, Stream},
    recovery::{self, SEGMENT_BYTES_MAX},
};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use storage_crypto::Key;

const MAGIC: &[u8; 4] = b"HFJA";
/// The number of the segment, the length of the identity, and the magic.
const TRAILER_BYTES: usize = 16;

/// Describes the exported copy of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CopiedSegment {
    /// Its first record.
    pub first_seq: u64,
    /// The record after its last.
    pub next_seq: u64,
    /// The chain hash after its last record.
    pub chain: [u8; 32],
    /// BLAKE3 of the copy.
    pub digest: [u8; 32],
    /// Bytes of the copy.
    pub bytes: u64,
}

/// Why the copy of a segment could not be opened.
#[derive(Debug, thiserror::Error)]
pub enum CopyError {
    /// The file was replaced or modified.
    #[error("its digest does not match")]
    Digest,
    /// The contents are invalid. If a digest was checked, they already were when the copy was made.
    #[error("it was damaged when it was made: {0}")]
    Damaged(String),
    /// The embedded identity cannot be opened, as when it is from another cluster.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// An I/O operation failed.
    #[error("cannot read the copy: {0}")]
    Io(#[from] std::io::Error),
}

impl From<SegmentError> for CopyError {
    fn from(error: SegmentError) -> CopyError {
        match error {
            SegmentError::Io { source, .. } => CopyError::Io(source),
            SegmentError::Corrupt { offset, why, .. } => CopyError::Damaged(format!("{why}, at offset {offset}")),
            other => CopyError::Damaged(other.to_string()),
        }
    }
}

impl Journal {
    /// Writes a copy of a closed segment to a new file. `identity` is this node's [`Identity::read_raw`].
    ///
    /// # Errors
    /// If the segment is unknown, active or corrupt, or on an I/O error.
    pub fn copy_to_file(&self, segment: u64, identity: &[u8], to: &Path) -> Result<CopiedSegment, JournalError> {
        let (copied, copy) = self.copy_to_memory(segment, identity)?;
        let written = self.0.shared().disk.create_new(to).and_then(|file| file.write_all_at(&copy, 0));
        written.map_err(SegmentError::io("writing", to))?;
        Ok(copied)
    }

    /// Like [`copy_to_file`](Journal::copy_to_file), but returns the copy. This works on a full disk.
    ///
    /// # Errors
    /// If the segment is unknown, active or corrupt, or on an I/O error.
    pub fn copy_to_memory(&self, segment: u64, identity: &[u8]) -> Result<(CopiedSegment, Vec<u8>), JournalError> {
        self.check(segment)?;
        let spans = self.spans();
        let at = spans.iter().position(|span| span.segment == segment);
        let both = at.and_then(|at| Some((&spans[at], spans.get(at + 1)?)));
        let Some((span, next)) = both else {
            return Err(JournalError::Failed(format!("segment {segment} is not one of the journal's older ones")));
        };
        let disk = &self.0.shared().disk;
        let read = disk.open(&span.path).and_then(|file| disk::read_all(&*file, SEGMENT_BYTES_MAX));
        let mut copy = read.map_err(SegmentError::io("reading", &span.path))?;
        copy.extend_from_slice(identity);
        copy.extend_from_slice(&segment.to_be_bytes());
        copy.extend_from_slice(&u32::try_from(identity.len()).expect("an identity is a short file").to_be_bytes());
        copy.extend_from_slice(MAGIC);
        let digest = *blake3::hash(&copy).as_bytes();
        let first_seq = span.first_seq;
        let next_seq = next.first_seq;
        let chain = next.chain_before;
        Ok((CopiedSegment { first_seq, next_seq, chain, digest, bytes: copy.len() as u64 }, copy))
    }

    /// Removes the oldest segment if it is closed and ends before record `seq`, and returns whether it did. The caller must have
    /// another copy of its records. Durable on return.
    ///
    /// # Errors
    /// On an I/O error. The segment may then still exist.
    pub fn remove_oldest_before(&self, seq: u64) -> Result<bool, JournalError> {
        let shared = self.0.shared();
        let _guard = shared.segments_lock.lock();
        let (removed, resets) = {
            let mut state = shared.state.lock();
            let next = state.index.segments.get(1).map(|next| next.start.next_seq);
            let Some(next) = next.filter(|next| *next <= seq) else { return Ok(false) };
            let removed = state.index.segments.remove(0);
            state.index.invalidate(removed.id);
            state.head.first_seq = next;
            (removed, state.resets)
        };
        if let Err(source) = shared.disk.remove(&removed.path) {
            // Put it back in the index, or a newer segment could be removed first. A journal with a gap does not open.
            let mut state = shared.state.lock();
            if state.resets == resets {
                state.head.first_seq = removed.start.next_seq;
                state.index.prepend(removed.clone());
            }
            return Err(SegmentError::io("removing", &removed.path)(source).into());
        }
        // Sync each removal, so that a power cut cannot leave a gap.
        Ok(shared.disk.sync_dir(&shared.dir).map(|()| true).map_err(SegmentError::io("removing segments from", &shared.dir))?)
    }
}

/// Reads the copy of a segment. Opening it verifies the hash chain of its records.
pub struct CopyReader {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    codec: FrameCodec,
    segment: u64,
    blocks: Vec<BlockPosition>,
    first_seq: u64,
    chain_before: [u8; 32],
    chain: [u8; 32],
}

impl CopyReader {
    /// Opens the copy at `path`, which must have this digest.
    ///
    /// # Errors
    /// If the digest differs, the copy is corrupt or cannot be decrypted, or on an I/O error.
    pub fn open(disk: Arc<dyn Disk>, path: &Path, digest: &[u8; 32], identity_key: &Key) -> Result<CopyReader, CopyError> {
        CopyReader::open_any(disk, path, Some(digest), identity_key)
    }

    /// Like [`open`](CopyReader::open). Without a digest the copy may be truncated, so the caller must compare a chain hash.
    ///
    /// # Errors
    /// As for [`open`](CopyReader::open).
    pub fn open_any(
        disk: Arc<dyn Disk>,
        path: &Path,
        digest: Option<&[u8; 32]>,
        identity_key: &Key,
    ) -> Result<CopyReader, CopyError> {
        let file = disk.open_read_only(path)?;
        let bytes = disk::read_all(&*file, SEGMENT_BYTES_MAX)?;
        if digest.is_some_and(|digest| blake3::hash(&bytes) != *digest) {
            return Err(CopyError::Digest);
        }
        let (identity, segment) = parse_trailer(&bytes).ok_or_else(|| CopyError::Damaged("its trailer is missing".into()))?;
        let identity = Identity::parse(path, identity, identity_key, None)?;
        drop(bytes);
        let codec = FrameCodec::new(identity.journal_key(), identity.owner(), Stream::Journal);
        let opened = recovery::load_segment(&*disk, &codec, segment, path)?;
        let opened = opened.ok_or_else(|| CopyError::Damaged("its first frame cannot be read".into()))?;
        let start = SegmentMeta::decode(&opened)?;
        let mut verifier = SegmentVerifier::starting_at(start);
        recovery::read_valid_prefix(&*disk, &opened, &mut |at, frame| verifier.advance(&codec, at, frame))?;
        let blocks = verifier.blocks.found;
        let chain = verifier.chain;
        Ok(CopyReader {
            disk,
            path: path.to_owned(),
            codec,
            segment,
            blocks,
            first_seq: start.next_seq,
            chain_before: start.chain,
            chain,
        })
    }

    /// The chain hash before its first record.
    #[must_use]
    pub fn chain_before(&self) -> [u8; 32] {
        self.chain_before
    }

    /// Its first record.
    #[must_use]
    pub fn first_seq(&self) -> u64 {
        self.first_seq
    }

    /// The record after its last.
    #[must_use]
    pub fn next_seq(&self) -> u64 {
        self.blocks.last().map_or(self.first_seq, BlockPosition::next_seq)
    }

    /// The chain hash after its last record.
    #[must_use]
    pub fn chain(&self) -> [u8; 32] {
        self.chain
    }

    /// Returns all records of the block that contains record `seq`, or none if there is no such block.
    ///
    /// # Errors
    /// When the copy was changed since it was opened.
    pub fn records_around(&self, seq: u64) -> Result<Vec<StoredRecord>, JournalError> {
        let at = self.blocks.partition_point(|block| block.next_seq() <= seq);
        let Some(block) = self.blocks.get(at).filter(|block| block.first_seq <= seq) else { return Ok(Vec::new()) };
        let located = BlockLocation { segment: self.segment, path: self.path.clone(), block: *block };
        let block = read_block(&*self.disk, &self.codec, &located)?;
        block.records().map_err(|error| super::corrupt(&self.path, error))
    }
}

/// Returns the identity file and the segment id from the end of a copy.
fn parse_trailer(copy: &[u8]) -> Option<(&[u8], u64)> {
    let (rest, trailer) = copy.split_at_checked(copy.len().checked_sub(TRAILER_BYTES)?)?;
    let (segment, trailer) = trailer.split_first_chunk()?;
    let (length, magic) = trailer.split_first_chunk()?;
    let length = usize::try_from(u32::from_be_bytes(*length)).ok()?;
    let identity = rest.get(rest.len().checked_sub(length)?..)?;
    (magic == MAGIC).then_some((identity, u64::from_be_bytes(*segment)))
}
