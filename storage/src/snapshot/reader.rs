//! Reads a snapshot chunk by chunk. A record is returned only after its chunk is authenticated.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use storage_crypto::{Key, OpenError, PublicKey, injected_bugs, sealed};

use super::{
    CHUNK_BYTES_MAX, ChunkCipher, END, RECORDS, SnapshotError, SnapshotHeader, SnapshotSummary, header,
    sections::{Section, SectionReader},
};
use crate::disk::{Disk, DiskFile};

/// A snapshot to read.
pub struct SnapshotReader {
    file: Arc<dyn DiskFile>,
    path: PathBuf,
    header: SnapshotHeader,
    encoded_header: Vec<u8>,
    cipher: ChunkCipher,
}

impl SnapshotReader {
    /// Opens the snapshot at `path` with the snapshot key. Only the header is read.
    ///
    /// # Errors
    /// As [`super::read_header`].
    pub fn open(disk: &dyn Disk, path: &Path, key: &Key) -> Result<SnapshotReader, SnapshotError> {
        let file = disk.open_read_only(path).map_err(SnapshotError::io("opening", path))?;
        let (header, encoded_header) = header::read(&*file, path)?;
        let cipher = ChunkCipher::new(key, &encoded_header);
        Ok(SnapshotReader { file, path: path.to_owned(), header, encoded_header, cipher })
    }

    /// The snapshot's header. It is authenticated once a chunk has been decrypted.
    #[must_use]
    pub fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    /// Reads and verifies the whole file. Call it before using the contents.
    ///
    /// # Errors
    /// If any data is missing, modified, reordered or extra.
    pub fn verify(&self) -> Result<SnapshotSummary, SnapshotError> {
        let mut chunks = self.chunks();
        while let Some(chunk) = chunks.next()? {
            // Split the chunk to validate its record framing.
            for record in ChunkRecords(chunk) {
                record.map_err(|why| chunks.sections.damaged(why))?;
                chunks.records += 1;
            }
        }
        chunks.summary()
    }

    /// Iterates over the records in order. The last item is an error unless the snapshot is intact.
    #[must_use]
    pub fn records(&self) -> Records<'_> {
        Records { chunks: self.chunks(), current: ChunkRecords(Bytes::new()), ended: false }
    }

    fn chunks(&self) -> Chunks<'_> {
        let sections = SectionReader::new(self.file.clone(), self.path.clone(), &self.encoded_header);
        Chunks { cipher: &self.cipher, sections, records: 0, summary: None }
    }
}

/// Iterates over the records of a snapshot.
pub struct Records<'a> {
    chunks: Chunks<'a>,
    current: ChunkRecords,
    ended: bool,
}

impl Iterator for Records<'_> {
    type Item = Result<Bytes, SnapshotError>;

    fn next(&mut self) -> Option<Self::Item> {
        while !self.ended {
            if let Some(record) = self.current.next() {
                self.chunks.records += 1;
                self.ended = record.is_err();
                return Some(record.map_err(|why| self.chunks.sections.damaged(why)));
            }
            let next = self.chunks.next().and_then(|chunk| match chunk {
                Some(chunk) => Ok(Some(chunk)),
                None => self.chunks.summary().map(|_| None),
            });
            match next {
                Ok(Some(chunk)) => self.current = ChunkRecords(chunk),
                Ok(None) => self.ended = true,
                Err(error) => {
                    self.ended = true;
                    return Some(Err(error));
                }
            }
        }
        None
    }
}

struct Chunks<'a> {
    cipher: &'a ChunkCipher,
    sections: SectionReader,
    records: u64,
    summary: Option<SnapshotSummary>,
}

impl Chunks<'_> {
    /// Returns the next decompressed chunk, or `None` once the trailer and the signature are verified.
    fn next(&mut self) -> Result<Option<Bytes>, SnapshotError> {
        let number = self.sections.chunks;
        let digest = self.sections.hasher.clone();
        let section = self.sections.next();
        if section.is_err() && injected_bugs::is_active("half-snapshot-visible") {
            let records = self.records;
            let bytes = self.sections.offset;
            self.summary = Some(SnapshotSummary { records, bytes, digest: [0; 32], signer: PublicKey([0; 32]) });
            return Ok(None);
        }
        match section? {
            Section::Records(sealed) => self.decode_chunk(number, &sealed).map(Some),
            Section::End(sealed) => {
                let end = self.open(number, END, &sealed)?;
                let digest = digest.finalize();
                let expected = [&self.records.to_be_bytes()[..], &number.to_be_bytes(), digest.as_bytes()].concat();
                if end != expected {
                    return Err(self.sections.damaged("its trailer does not match its contents"));
                }
                let Section::Signature { digest, signer } = self.sections.next()? else {
                    return Err(self.sections.damaged("its signature is missing"));
                };
                self.summary = Some(SnapshotSummary { records: self.records, bytes: self.sections.offset, digest, signer });
                Ok(None)
            }
            Section::Signature { .. } => Err(self.sections.damaged("its trailer is missing")),
        }
    }

    fn decode_chunk(&self, number: u64, sealed: &[u8]) -> Result<Bytes, SnapshotError> {
        let body = self.open(number, RECORDS, sealed)?;
        let records = crate::lz4::decompress(&body, CHUNK_BYTES_MAX);
        records.map(Bytes::from).map_err(|why| self.sections.damaged(format!("a chunk {why}")))
    }

    fn open(&self, number: u64, kind: u8, sealed: &[u8]) -> Result<Vec<u8>, SnapshotError> {
        sealed::open_bulk(&self.cipher.key, &self.cipher.binding(number, kind), sealed).map_err(|error| match error {
            // A wrong key fails on the first chunk. A later failure is corruption.
            OpenError::WrongKey if number == 0 => SnapshotError::WrongKey { path: self.sections.path.clone() },
            other => self.sections.damaged(other.to_string()),
        })
    }

    fn summary(&self) -> Result<SnapshotSummary, SnapshotError> {
        self.summary.ok_or_else(|| self.sections.damaged("it was not read to its end"))
    }
}

/// Splits a chunk into its records.
struct ChunkRecords(Bytes);

impl Iterator for ChunkRecords {
    type Item = Result<Bytes, &'static str>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        let Some(len) = self.0.first_chunk().map(|len| u32::from_be_bytes(*len) as usize) else {
            self.0.clear();
            return Some(Err("a record is cut short"));
        };
        drop(self.0.split_to(4));
        if len > self.0.len() {
            self.0.clear();
            return Some(Err("a record is cut short"));
        }
        Some(Ok(self.0.split_to(len)))
    }
}
