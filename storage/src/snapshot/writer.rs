//! Writes a snapshot to a temporary file, and renames it once it is complete and durable.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use storage_crypto::{Entropy, Key, PublicKey, Signer, sealed};

use super::{
    CHUNK_BYTES, ChunkCipher, END, RECORD_BYTES_MAX, RECORDS, SECTION_OVERHEAD_BYTES, SIGNATURE, SnapshotError, SnapshotHeader,
    SnapshotSummary, rename_durably, sections::signed_message,
};
use crate::disk::{Disk, DiskFile};
use crate::injected_bugs;
use crate::work_queue::WorkQueue;

/// Chunks that may wait to be sealed and written.
const QUEUED_CHUNKS: usize = 2;

/// A snapshot that is being written. Dropped before [`SnapshotWriter::finish`], it leaves nothing behind.
pub struct SnapshotWriter {
    path: PathBuf,
    chunk: Vec<u8>,
    records: u64,
    sections: WorkQueue<Vec<u8>, SectionWriter, SnapshotError>,
}

impl SnapshotWriter {
    /// Starts a snapshot for `path`. Until it is finished, the file has the suffix `.partial`; one left by a crash is replaced.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn create(
        disk: Arc<dyn Disk>,
        path: &Path,
        header: &SnapshotHeader,
        key: &Key,
        entropy: Arc<dyn Entropy>,
    ) -> Result<SnapshotWriter, SnapshotError> {
        let mut partial = path.to_owned().into_os_string();
        if !injected_bugs::is_active("half-snapshot-visible") {
            partial.push(".partial");
        }
        let partial = PathBuf::from(partial);
        let io = |source| SnapshotError::io("creating", path)(source);
        if disk.exists(&partial).map_err(io)? {
            disk.remove(&partial).map_err(io)?;
        }
        let file = disk.create_new(&partial).map_err(io)?;
        let header = header.encode();
        let mut sections = SectionWriter {
            disk,
            path: path.to_owned(),
            partial,
            file: Some(file),
            cipher: ChunkCipher::new(key, &header),
            entropy,
            hasher: blake3::Hasher::new(),
            offset: 0,
            chunks: 0,
        };
        sections.write(&header)?;
        // Chunks are compressed, encrypted and written while the next one is filled.
        let sections = WorkQueue::start("snapshot-writer", QUEUED_CHUNKS, sections, SectionWriter::write_records);
        let sections = sections.map_err(SnapshotError::io("starting a thread for", path))?;
        Ok(SnapshotWriter { path: path.to_owned(), chunk: Vec::new(), records: 0, sections })
    }

    /// Adds a record.
    ///
    /// # Errors
    /// If it is longer than [`RECORD_BYTES_MAX`], or an earlier write failed. The snapshot must then be abandoned.
    pub fn push(&mut self, record: &[u8]) -> Result<(), SnapshotError> {
        let len = u32::try_from(record.len()).ok().filter(|_| record.len() <= RECORD_BYTES_MAX);
        let len = len.ok_or(SnapshotError::RecordTooLong(record.len()))?;
        self.chunk.extend_from_slice(&len.to_be_bytes());
        self.chunk.extend_from_slice(record);
        self.records += 1;
        if self.chunk.len() >= CHUNK_BYTES { self.send_chunk() } else { Ok(()) }
    }

    /// Writes the trailer and the signature, then syncs and renames the file. Durable on return.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn finish(mut self, signer: &Signer) -> Result<SnapshotSummary, SnapshotError> {
        if !self.chunk.is_empty() {
            self.send_chunk()?;
        }
        let sections = self.sections.finish().map_err(|error| self.writer_error(error))?;
        sections.finish(self.records, signer)
    }

    fn send_chunk(&mut self) -> Result<(), SnapshotError> {
        let next = Vec::with_capacity(self.chunk.capacity());
        self.sections.submit(std::mem::replace(&mut self.chunk, next)).map_err(|error| self.writer_error(error))
    }

    fn writer_error(&self, error: Option<SnapshotError>) -> SnapshotError {
        error.unwrap_or_else(|| SnapshotError::io("writing", &self.path)(io::Error::other("writing the snapshot was cancelled")))
    }
}

/// Writes the sections of the file.
struct SectionWriter {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    partial: PathBuf,
    file: Option<Arc<dyn DiskFile>>,
    cipher: ChunkCipher,
    entropy: Arc<dyn Entropy>,
    hasher: blake3::Hasher,
    offset: u64,
    chunks: u64,
}

impl SectionWriter {
    fn finish(mut self, records: u64, signer: &Signer) -> Result<SnapshotSummary, SnapshotError> {
        let body_digest = *self.hasher.finalize().as_bytes();
        let mut trailer = Vec::with_capacity(48);
        trailer.extend_from_slice(&records.to_be_bytes());
        trailer.extend_from_slice(&self.chunks.to_be_bytes());
        trailer.extend_from_slice(&body_digest);
        self.write_chunk(END, &trailer)?;
        let digest = *self.hasher.finalize().as_bytes();
        let signer = self.sign(signer, &digest)?;
        if !injected_bugs::is_active("snapshot-not-synced") {
            self.sync()?;
        }
        rename_durably(&*self.disk, &self.partial, &self.path).map_err(SnapshotError::io("finishing", &self.path))?;
        self.file = None;
        Ok(SnapshotSummary { records, bytes: self.offset, digest, signer })
    }

    fn sign(&mut self, signer: &Signer, digest: &[u8; 32]) -> Result<PublicKey, SnapshotError> {
        let public = signer.public();
        let signature = signer.sign(&signed_message(digest));
        self.write_section(SIGNATURE, signature.len() + public.0.len(), |section| {
            section.extend_from_slice(&public.0);
            section.extend_from_slice(&signature);
        })?;
        Ok(public)
    }

    fn write_records(&mut self, chunk: Vec<u8>) -> Result<(), SnapshotError> {
        let compressed = lz4_flex::block::compress_prepend_size(&chunk);
        self.write_chunk(RECORDS, &compressed)?;
        // Sync periodically: one final sync of gigabytes would stall the log.
        if self.chunks.is_multiple_of(8) { self.sync() } else { Ok(()) }
    }

    fn write_chunk(&mut self, kind: u8, body: &[u8]) -> Result<(), SnapshotError> {
        let entropy = self.entropy.clone();
        let binding = self.cipher.binding(self.chunks, kind);
        let key = self.cipher.key.duplicate();
        self.chunks += 1;
        self.write_section(kind, body.len() + sealed::OVERHEAD_BYTES, |section| {
            sealed::seal_into(&key, 1, &binding, body, &*entropy, section);
        })
    }

    /// Writes the kind, the length, the `len` bytes that `fill` appends, and the checksum.
    fn write_section(&mut self, kind: u8, len: usize, fill: impl FnOnce(&mut Vec<u8>)) -> Result<(), SnapshotError> {
        let mut section = Vec::with_capacity(len + SECTION_OVERHEAD_BYTES);
        section.push(kind);
        section.extend_from_slice(&u32::try_from(len).expect("a part is limited to a few mebibytes").to_be_bytes());
        fill(&mut section);
        let crc = crc32fast::hash(&section);
        section.extend_from_slice(&crc.to_be_bytes());
        self.write(&section)
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        let file = self.file.as_ref().expect("the file is open until the snapshot is finished");
        file.write_all_at(bytes, self.offset).map_err(SnapshotError::io("writing", &self.partial))?;
        self.hasher.update(bytes);
        self.offset += bytes.len() as u64;
        Ok(())
    }

    fn sync(&self) -> Result<(), SnapshotError> {
        let file = self.file.as_ref().expect("the file is open until the snapshot is finished");
        file.sync_data().map_err(SnapshotError::io("syncing", &self.partial))
    }
}

impl Drop for SectionWriter {
    fn drop(&mut self) {
        if self.file.take().is_some() {
            // Best effort: the next snapshot at this path replaces it anyway.
            let _ = self.disk.remove(&self.partial);
        }
    }
}
