//! Decompresses LZ4 blocks that begin with their length.

use lz4_flex::block::{DecompressError, decompress_size_prepended, uncompressed_size};

/// Checks the claimed length before allocating: against `bytes_max`, and against LZ4's maximum compression ratio.
///
/// # Errors
/// The end of a sentence about the block, such as "is empty".
pub(crate) fn decompress(block: &[u8], bytes_max: usize) -> Result<Vec<u8>, &'static str> {
    match uncompressed_size(block) {
        Ok((bytes, _)) if bytes <= bytes_max => decompress_size_prepended(block).map_err(|_| "does not decompress"),
        Ok(_) | Err(DecompressError::UncompressedSizeTooLarge { .. }) => Err("claims to be impossibly long"),
        Err(_) => Err("is empty"),
    }
}
