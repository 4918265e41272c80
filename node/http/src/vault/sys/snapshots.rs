//! Snapshot downloads for Vault clients: a gzip archive with one Holdfast snapshot and its signed entry, which together form a
//! backup set.

use crate::vault::call::Call;
use crate::vault::client;
use crate::vault::reply::{Refusal, Reply};
use axum::body::{Body, Bytes};
use crc32fast::Hasher;
use futures::{StreamExt, stream};
use proto::v1;
use proto::v1::snapshot_part::Part;
use sha2::{Digest, Sha256};
use std::io;
use tonic::{Status, Streaming};

const TAR_BLOCK: usize = 512;

/// Streams a tar archive in uncompressed gzip blocks. The contents are encrypted and would not compress.
struct Archive {
    parts: Streaming<v1::SnapshotPart>,
    crc: Hasher,
    bytes: u64,
    /// Names and digests of the files so far.
    sums: String,
    digest: Sha256,
    file: String,
    remaining: u64,
    is_finished: bool,
}

fn tar_header(name: &str, bytes: u64) -> [u8; TAR_BLOCK] {
    let mut header = [0; TAR_BLOCK];
    let mut put = |offset: usize, text: &str| header[offset..offset + text.len()].copy_from_slice(text.as_bytes());
    put(0, &name[..name.len().min(99)]);
    put(100, "0000600\0");
    put(108, "0000000\0");
    put(116, "0000000\0");
    put(124, &format!("{bytes:011o}\0"));
    put(136, "00000000000\0");
    put(148, "        ");
    put(156, "0");
    put(257, "ustar\x0000");
    let sum: u32 = header.iter().map(|byte| u32::from(*byte)).sum();
    header[148..156].copy_from_slice(format!("{sum:06o}\0 ").as_bytes());
    header
}

fn padding(bytes: u64) -> usize {
    let remainder = usize::try_from(bytes % TAR_BLOCK as u64).unwrap_or(0);
    if remainder == 0 { 0 } else { TAR_BLOCK - remainder }
}

fn tar_entry(name: &str, contents: &[u8]) -> Vec<u8> {
    let bytes = contents.len() as u64;
    [&tar_header(name, bytes)[..], contents, &vec![0; padding(bytes)]].concat()
}

impl Archive {
    /// Frames `bytes` as stored (uncompressed) deflate blocks.
    fn pack(&mut self, bytes: &[u8]) -> Vec<u8> {
        self.crc.update(bytes);
        self.bytes += bytes.len() as u64;
        let mut packed = Vec::with_capacity(bytes.len() + 64);
        for block in bytes.chunks(usize::from(u16::MAX)) {
            let length = u16::try_from(block.len()).unwrap_or(u16::MAX);
            packed.push(0);
            packed.extend_from_slice(&length.to_le_bytes());
            packed.extend_from_slice(&(!length).to_le_bytes());
            packed.extend_from_slice(block);
        }
        packed
    }

    fn add_file(&mut self, name: &str, contents: &[u8]) -> Vec<u8> {
        self.sums += &format!("{}  {name}\n", storage_crypto::hex::encode(&Sha256::digest(contents)));
        self.pack(&tar_entry(name, contents))
    }

    fn add_part(&mut self, part: Part) -> Result<Vec<u8>, io::Error> {
        match part {
            Part::Start(start) => {
                self.file = start.file.rsplit('/').next().unwrap_or_default().to_owned();
                self.remaining = start.bytes;
                let header = tar_header(&self.file, start.bytes);
                Ok(self.pack(&header))
            }
            Part::Chunk(bytes) => {
                self.remaining = self
                    .remaining
                    .checked_sub(bytes.len() as u64)
                    .ok_or_else(|| io::Error::other("the snapshot is larger than announced"))?;
                self.digest.update(&bytes);
                Ok(self.pack(&bytes))
            }
            Part::Entry(entry) => {
                let name = std::mem::take(&mut self.file);
                let bytes = self.bytes;
                let digest = std::mem::take(&mut self.digest).finalize();
                self.sums += &format!("{}  {name}\n", storage_crypto::hex::encode(&digest));
                let mut packed = self.pack(&vec![0; padding(bytes)]);
                let name = format!("{name}.entry");
                packed.extend(self.add_file(&name, &entry));
                Ok(packed)
            }
        }
    }

    fn finish(&mut self) -> Result<Vec<u8>, io::Error> {
        if self.remaining > 0 || self.sums.is_empty() {
            return Err(io::Error::other("the snapshot transfer was interrupted"));
        }
        let sums = std::mem::take(&mut self.sums).into_bytes();
        // Clients look for `SHA256SUMS.sealed` to know that the archive is complete. Here the signed entry authenticates it.
        let trailer = [tar_entry("SHA256SUMS", &sums), tar_entry("SHA256SUMS.sealed", &sums), vec![0; 2 * TAR_BLOCK]].concat();
        let mut packed = self.pack(&trailer);
        packed.extend_from_slice(&[1, 0, 0, 0xff, 0xff]);
        packed.extend_from_slice(&self.crc.clone().finalize().to_le_bytes());
        packed.extend_from_slice(&self.bytes.to_le_bytes()[..4]);
        Ok(packed)
    }

    async fn next_chunk(&mut self) -> Option<Result<Bytes, io::Error>> {
        if self.is_finished {
            return None;
        }
        let to_io_error = |status: Status| io::Error::other(status.message().to_owned());
        let next = match self.parts.message().await.map_err(to_io_error) {
            Ok(Some(v1::SnapshotPart { part: Some(part) })) => self.add_part(part),
            Ok(Some(_)) => Ok(Vec::new()),
            Ok(None) => {
                self.is_finished = true;
                self.finish()
            }
            Err(error) => Err(error),
        };
        self.is_finished |= next.is_err();
        Some(next.map(Bytes::from))
    }
}

pub(super) async fn save(call: &Call) -> Result<Reply, Refusal> {
    let parts = client!(call.requester(), snapshots_client::SnapshotsClient).save(v1::SaveSnapshotRequest::default()).await?;
    let archive = Archive {
        parts: parts.into_inner(),
        crc: Hasher::new(),
        bytes: 0,
        sums: String::new(),
        digest: Sha256::new(),
        file: String::new(),
        remaining: 0,
        is_finished: false,
    };
    let start = stream::iter([Ok(Bytes::from_static(&[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff]))]);
    let rest = stream::unfold(archive, |mut archive| async { archive.next_chunk().await.map(|next| (next, archive)) });
    Ok(Reply::File(Body::from_stream(start.chain(rest))))
}
