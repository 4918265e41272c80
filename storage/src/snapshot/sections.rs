//! The parts of a snapshot as they stand on disk: what can be checked without any key.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use storage_crypto::PublicKey;

use super::{
    END, RECORDS, SEALED_BYTES_MAX, SECTION_HEADER_BYTES, SECTION_OVERHEAD_BYTES, SIGNATURE, SIGNED_CONTEXT, SnapshotError,
    SnapshotHeader, header, read_exact, truncated,
};
use crate::disk::{Disk, DiskFile};

/// What a snapshot without its key was found to be: whole, unchanged since it was signed, and signed by this key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedSnapshot {
    /// What it says it is.
    pub header: SnapshotHeader,
    /// Bytes of the file.
    pub bytes: u64,
    /// Chunks of records in it.
    pub chunks: u64,
    /// BLAKE3 of the file before its signature: stands for the whole snapshot.
    pub digest: [u8; 32],
    /// Whose signature it bears. It counts for what is known of that key.
    pub signer: PublicKey,
}

/// Reads the whole file and checks what can be checked without its key: structure, checksums, digest, signature, and that it ends where it
/// says. `progress` is told how many bytes were read so far.
///
/// # Errors
/// When anything at all is missing, changed, moved or left over.
pub fn check(disk: &dyn Disk, path: &Path, mut progress: impl FnMut(u64)) -> Result<CheckedSnapshot, SnapshotError> {
    let file = disk.open(path).map_err(SnapshotError::io("opening", path))?;
    let (header, encoded) = header::read(&*file, path)?;
    let mut sections = SectionReader::new(file, path.to_owned(), &encoded);
    loop {
        match sections.next()? {
            Section::Records(_) => progress(sections.offset),
            Section::End(_) => {}
            Section::Signature { digest, signer } => {
                progress(sections.offset);
                return Ok(CheckedSnapshot { header, bytes: sections.offset, chunks: sections.chunks, digest, signer });
            }
        }
    }
}

/// One part, checksum and place proven.
pub(super) enum Section {
    /// A sealed chunk of records.
    Records(Vec<u8>),
    /// The sealed end.
    End(Vec<u8>),
    /// The signature, which fits what was read; nothing follows it.
    Signature { digest: [u8; 32], signer: PublicKey },
}

/// Reads parts in order.
pub(super) struct SectionReader {
    file: Arc<dyn DiskFile>,
    pub(super) path: PathBuf,
    /// Where the next part starts.
    pub(super) offset: u64,
    /// Chunks of records so far.
    pub(super) chunks: u64,
    /// The header's bytes and those of every part so far.
    pub(super) hasher: blake3::Hasher,
    saw_trailer: bool,
}

impl SectionReader {
    pub(super) fn new(file: Arc<dyn DiskFile>, path: PathBuf, header: &[u8]) -> SectionReader {
        let mut hasher = blake3::Hasher::new();
        hasher.update(header);
        SectionReader { file, path, offset: header.len() as u64, chunks: 0, hasher, saw_trailer: false }
    }

    pub(super) fn damaged(&self, why: impl Into<String>) -> SnapshotError {
        SnapshotError::damaged(&self.path, self.offset, why)
    }

    /// The next part. After the signature there is none.
    pub(super) fn next(&mut self) -> Result<Section, SnapshotError> {
        let (kind, mut section) = self.read()?;
        let section_bytes = section.len() as u64;
        match (kind, self.saw_trailer) {
            (RECORDS, false) => self.chunks += 1,
            (END, false) => self.saw_trailer = true,
            (SIGNATURE, true) => {
                let signature = self.verify_signature(&section)?;
                self.offset += section_bytes;
                return Ok(signature);
            }
            _ => return Err(self.damaged("a section is in the wrong position")),
        }
        self.hasher.update(&section);
        self.offset += section_bytes;
        section.truncate(section.len() - 4);
        section.drain(..SECTION_HEADER_BYTES);
        Ok(if kind == RECORDS { Section::Records(section) } else { Section::End(section) })
    }

    /// The bytes of a part, head and checksum included.
    fn read(&self) -> Result<(u8, Vec<u8>), SnapshotError> {
        let mut head = [0; SECTION_HEADER_BYTES];
        let read = self.file.read_at(&mut head, self.offset).map_err(SnapshotError::io("reading", &self.path))?;
        if read < head.len() {
            return Err(truncated(&self.path, self.offset + read as u64));
        }
        let [kind, len @ ..] = head;
        let len = u32::from_be_bytes(len) as usize;
        if !matches!(kind, RECORDS | END | SIGNATURE) || len > SEALED_BYTES_MAX {
            return Err(self.damaged("it contains an unknown section"));
        }
        let mut section = vec![0; len + SECTION_OVERHEAD_BYTES];
        read_exact(&*self.file, &self.path, &mut section, self.offset)?;
        let (covered, crc) = section.split_last_chunk().expect("a part has more than a checksum");
        if crc32fast::hash(covered) != u32::from_be_bytes(*crc) {
            return Err(self.damaged("a checksum is wrong"));
        }
        Ok((kind, section))
    }

    fn verify_signature(&self, section: &[u8]) -> Result<Section, SnapshotError> {
        let body = &section[SECTION_HEADER_BYTES..section.len() - 4];
        let (public, signature) = body.split_first_chunk().ok_or_else(|| self.damaged("its signature cannot be parsed"))?;
        let signature = signature.try_into().map_err(|_| self.damaged("its signature cannot be parsed"))?;
        let digest = *self.hasher.finalize().as_bytes();
        let signer = PublicKey(*public);
        if !signer.verify(&signed_message(&digest), signature) {
            return Err(self.damaged("its signature is wrong"));
        }
        let len = self.file.len().map_err(SnapshotError::io("reading", &self.path))?;
        if len != self.offset + section.len() as u64 {
            return Err(self.damaged("there is extra data after its end"));
        }
        Ok(Section::Signature { digest, signer })
    }
}

/// What is signed.
pub(super) fn signed_message(digest: &[u8; 32]) -> Vec<u8> {
    [SIGNED_CONTEXT, digest].concat()
}
