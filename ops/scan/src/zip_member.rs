//! Reads a member of a zip archive to its real end.
//!
//! The library stops at the declared size. That size can be too small, for example if it has overflowed its 32 bits, and the rest may
//! hold a secret. The caller limits the expansion.

use std::io::{self, Read, Seek};

use flate2::{CrcReader, read::DeflateDecoder};
use zip::{CompressionMethod, ZipArchive, result::ZipResult};

/// Returns `None` for a directory. The reader fails at its end if the checksum is wrong.
pub(crate) fn open<R: Read + Seek>(archive: &mut ZipArchive<R>, index: usize) -> ZipResult<Option<Box<dyn Read + '_>>> {
    let raw = archive.by_index_raw(index)?;
    if raw.is_dir() && raw.size() == 0 {
        return Ok(None);
    }
    let method = raw.compression();
    let is_encrypted = raw.encrypted();
    let expected = raw.crc32();
    drop(raw);
    Ok(Some(match method {
        CompressionMethod::Stored if !is_encrypted => verified(archive.by_index_raw(index)?, expected),
        CompressionMethod::Deflated if !is_encrypted => verified(DeflateDecoder::new(archive.by_index_raw(index)?), expected),
        // The library's error names what is not supported.
        _ => Box::new(archive.by_index(index)?),
    }))
}

fn verified<'a>(content: impl Read + 'a, expected: u32) -> Box<dyn Read + 'a> {
    Box::new(Verified { content: CrcReader::new(content), expected })
}

struct Verified<R> {
    content: CrcReader<R>,
    expected: u32,
}

impl<R: Read> Read for Verified<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.content.read(buffer)?;
        if count == 0 && !buffer.is_empty() && self.content.crc().sum() != self.expected {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "Invalid checksum"));
        }
        Ok(count)
    }
}
