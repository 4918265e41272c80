//! Snapshots: one streamed file format for Raft installation, backup and drills.
//!
//! ```text
//! header     magic "HFSNAP01" | length u32 | format u32 | cluster 16 | epoch u32 | created_ms u64 | key version u32 |
//!            contents u8 | revision u64, chain 32 before | revision u64, stamp_us u64, chain 32, digest 32 after | secrets u64 |
//!            position u32-prefixed | crc32 of all before
//! chunk      kind u8 = 1 | length u32 | sealed( LZ4( (length u32 | record)* ) )                          | crc32
//! end        kind u8 = 2 | length u32 | sealed( records u64 | chunks u64 | BLAKE3 of the file before )   | crc32
//! signature  kind u8 = 3 | length u32 | public key 32 | Ed25519( context | BLAKE3 of the file before )   | crc32
//! ```
//! Every chunk is encrypted with a key derived from the snapshot key and the header, and bound to its number and kind. A chunk
//! that was truncated, modified, moved or copied from another snapshot fails to decrypt, and none of its records is returned. The
//! signature comes last and covers the whole file; [`check`] verifies it without the snapshot key. Reading and writing use
//! constant memory.

mod header;
mod reader;
mod sections;
mod writer;

use std::{
    io,
    path::{Path, PathBuf},
};

use storage_crypto::{Binding, Key, PublicKey, Purpose};

pub use self::{
    header::{Contents, SnapshotHeader, StatePoint},
    reader::{Records, SnapshotReader},
    sections::{CheckedSnapshot, check},
    writer::SnapshotWriter,
};
use crate::disk::{self, Disk, DiskFile};

/// The newest snapshot format that this release reads and writes. Each format added records: 3 automatic rotation, 4 the
/// journal's archive, 5 entities, certificate authorities and SSH signing, 6 values retained by cancelling their rotation, 7
/// decisions with role ids masked in the journal, 8 Vault policies stored as written, 9 owners, 10 timeline roles, witnesses and
/// invitations, 11 standby members, 12 identity providers' claims about people, 13 deleted environments, 14 exposures, 15 final
/// answers, 16 credential fingerprints, 17 more change requests, 18 folder operations, 19 typed reasons, 20 safe defaults.
pub const FORMAT: u32 = 20;
/// The oldest format that this release reads. It is also written for clusters with members that read no newer one.
pub const FORMAT_MIN: u32 = 2;

/// The longest record.
pub const RECORD_BYTES_MAX: usize = 8 * 1024 * 1024;

const MAGIC: &[u8; 8] = b"HFSNAP01";
/// A chunk is closed by the record that takes it to this length.
const CHUNK_BYTES: usize = 1024 * 1024;
/// What a chunk can hold at most, before compression: it was below `CHUNK_BYTES`, and one longest record was added.
const CHUNK_BYTES_MAX: usize = CHUNK_BYTES + 4 + RECORD_BYTES_MAX;
/// The maximum size of an encrypted chunk, allowing for incompressible records.
const SEALED_BYTES_MAX: usize = CHUNK_BYTES_MAX + CHUNK_BYTES_MAX / 16 + 1024;
const PREFIX_BYTES: usize = MAGIC.len() + 4;
const RECORDS: u8 = 1;
const END: u8 = 2;
const SIGNATURE: u8 = 3;
/// Kind and length.
const SECTION_HEADER_BYTES: usize = 5;
/// Kind, length and checksum.
const SECTION_OVERHEAD_BYTES: usize = SECTION_HEADER_BYTES + 4;
const SIGNED_CONTEXT: &[u8] = b"holdfast/v1/snapshot signature";
const KEY_CONTEXT: &str = "holdfast/v1/snapshot chunks";

/// A summary of a written or verified snapshot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SnapshotSummary {
    /// Records in it.
    pub records: u64,
    /// Bytes of the file.
    pub bytes: u64,
    /// BLAKE3 of the file up to its signature. Identifies the snapshot.
    pub digest: [u8; 32],
    /// The key that signed it.
    pub signer: PublicKey,
}

/// An error from writing or reading a snapshot.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The file is not a snapshot.
    #[error("{path} is not a holdfast snapshot", path = path.display())]
    NotASnapshot {
        /// The file.
        path: PathBuf,
    },
    /// The snapshot was written by a newer release.
    #[error("snapshot {path} was written by a newer holdfast (format {format}, this one reads up to {FORMAT})", path = path.display())]
    Newer {
        /// The file.
        path: PathBuf,
        /// Its format.
        format: u32,
    },
    /// The snapshot has the format of an unreleased build.
    #[error("snapshot {path} has format {format}, which no release wrote: this one reads {FORMAT_MIN} to {FORMAT}", path = path.display())]
    Older {
        /// The file.
        path: PathBuf,
        /// Its format.
        format: u32,
    },
    /// The file is truncated.
    #[error("snapshot {path} is cut short at byte {offset}: use another snapshot", path = path.display())]
    Truncated {
        /// The file.
        path: PathBuf,
        /// The offset at which data is missing.
        offset: u64,
    },
    /// The chunks were sealed with another key.
    #[error("snapshot {path} was sealed with another key: it belongs to another cluster or to another root key", path = path.display())]
    WrongKey {
        /// The file.
        path: PathBuf,
    },
    /// The file is corrupt.
    #[error("snapshot {path} is damaged at byte {offset}: {why}; use another snapshot", path = path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// Where the damaged part starts.
        offset: u64,
        /// A description of the corruption.
        why: String,
    },
    /// A record exceeds [`RECORD_BYTES_MAX`].
    #[error("a record of {0} bytes does not fit a snapshot, at most {RECORD_BYTES_MAX} are allowed")]
    RecordTooLong(usize),
    /// An I/O operation failed.
    #[error("{action} snapshot {path}: {source}", path = path.display())]
    Io {
        /// The operation that failed.
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
}

impl SnapshotError {
    fn io(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> SnapshotError + use<> {
        let path = path.to_owned();
        move |source| SnapshotError::Io { action, path, source }
    }

    fn damaged(path: &Path, offset: u64, why: impl Into<String>) -> SnapshotError {
        SnapshotError::Damaged { path: path.to_owned(), offset, why: why.into() }
    }
}

/// Reads a snapshot's header without its key. It is unauthenticated until [`check`] or [`SnapshotReader::verify`] has passed.
///
/// # Errors
/// If the file is not a snapshot, has an unsupported format, or has a corrupt header.
pub fn read_header(disk: &dyn Disk, path: &Path) -> Result<SnapshotHeader, SnapshotError> {
    let file = disk.open_read_only(path).map_err(SnapshotError::io("opening", path))?;
    header::read(&*file, path).map(|(header, _)| header)
}

/// The key and associated data for encrypting a snapshot's chunks.
struct ChunkCipher {
    key: Key,
    header_hash: [u8; 32],
}

impl ChunkCipher {
    fn new(key: &Key, header: &[u8]) -> ChunkCipher {
        let header_hash = *blake3::hash(header).as_bytes();
        ChunkCipher { key: key.derive(KEY_CONTEXT, &header_hash), header_hash }
    }

    fn binding(&self, number: u64, kind: u8) -> Binding {
        Binding::new(Purpose::SnapshotChunk).bytes(&self.header_hash).u64(number).u64(u64::from(kind))
    }
}

/// Replaces whatever is at `path` with the finished file at `partial`, durably.
fn rename_durably(disk: &dyn Disk, partial: &Path, path: &Path) -> io::Result<()> {
    disk.rename(partial, path)?;
    disk.sync_dir(path.parent().unwrap_or(Path::new(".")))
}

fn truncated(path: &Path, offset: u64) -> SnapshotError {
    SnapshotError::Truncated { path: path.to_owned(), offset }
}

fn read_exact(file: &dyn DiskFile, path: &Path, bytes: &mut [u8], offset: u64) -> Result<(), SnapshotError> {
    match disk::read_exact_at(file, bytes, offset) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Err(truncated(path, offset)),
        result => result.map_err(SnapshotError::io("reading", path)),
    }
}
