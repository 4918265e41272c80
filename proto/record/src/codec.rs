//! Binary encoding of values on disk and in the log.
//!
//! Every record is wrapped in an envelope `kind | version | body`. The body uses bincode's standard configuration. bincode is no
//! longer maintained, so the envelope allows it to be replaced without changing callers.

use bincode::{BorrowDecode, de::BorrowDecoder, error::DecodeError, serde::BorrowCompat};
use serde::{Serialize, de::DeserializeOwned};
use std::cell::Cell;

/// The type of an envelope's content. A record never decodes as another kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// A batch of records, the payload of a Raft entry.
    Batch = 1,
    /// The event inside one record.
    Event = 2,
    /// A Raft log entry.
    RaftEntry = 3,
    /// A Raft vote.
    RaftVote = 4,
    /// A Raft log id.
    RaftLogId = 5,
    /// The log id and membership of a snapshot.
    RaftPosition = 6,
    /// A message between replicas.
    RaftMessage = 7,
    /// A row of materialized state.
    Row = 8,
    /// A state row inside a snapshot.
    StateRow = 9,
    /// A command forwarded to the leader.
    Command = 10,
    /// The leader's reply to a command.
    Outcome = 11,
    /// The initial state of a new cluster.
    Bootstrap = 12,
}

/// The newest version of the envelope's body that this release writes and reads.
pub const VERSION: u8 = 1;

/// An error decoding a record.
#[derive(Debug, thiserror::Error)]
pub enum CodecError {
    /// The input is shorter than the envelope header.
    #[error("record is empty or cut short")]
    Short,
    /// Another kind of record.
    #[error("expected a record of kind {expected}, found kind {found}")]
    Kind {
        /// The expected kind.
        expected: u8,
        /// The kind in the envelope.
        found: u8,
    },
    /// The record was written by a newer release.
    #[error("record has format {0}, this release reads up to {VERSION}: it was written by a newer holdfast")]
    Newer(u8),
    /// The body does not decode, or bytes are left over.
    #[error("record does not decode: {0}")]
    Body(String),
}

impl From<CodecError> for std::io::Error {
    fn from(error: CodecError) -> Self {
        std::io::Error::new(std::io::ErrorKind::InvalidData, error)
    }
}

const CONFIG: bincode::config::Configuration = bincode::config::standard();

/// The largest buffer that a thread keeps for its next record.
const SCRATCH_BYTES_MAX: usize = 256 << 10;

thread_local! {
    /// Records are encoded here, because a new buffer would grow several times, and each time be copied and zeroed.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// Encodes `value` in an envelope of `kind`.
#[must_use]
pub fn encode<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    let scratch = encode_in_scratch(kind, value);
    if scratch.capacity() > SCRATCH_BYTES_MAX {
        return scratch;
    }
    let bytes = scratch.clone();
    recycle_scratch(scratch);
    bytes
}

/// Calls `read` with the bytes that [`encode`] would return, usually without allocating.
pub fn with_encoded<T: Serialize, R>(kind: Kind, value: &T, read: impl FnOnce(&[u8]) -> R) -> R {
    let scratch = encode_in_scratch(kind, value);
    let result = read(&scratch);
    recycle_scratch(scratch);
    result
}

fn encode_in_scratch<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    let mut bytes = SCRATCH.try_with(Cell::take).unwrap_or_default();
    bytes.extend_from_slice(&[kind as u8, VERSION]);
    bincode::serde::encode_into_std_write(value, &mut bytes, CONFIG)
        .expect("our own types encode, and a vector takes every byte");
    bytes
}

/// Zeroes the buffer and stores it for reuse. It may contain a key, and the allocator zeroes only freed memory.
fn recycle_scratch(mut scratch: Vec<u8>) {
    if scratch.capacity() <= SCRATCH_BYTES_MAX {
        scratch.fill(0);
        std::hint::black_box(&mut scratch).clear();
        // Fails only while the thread is exiting.
        let _ = SCRATCH.try_with(|cell| cell.set(scratch));
    }
}

/// Returns the encoded size of `value`, without the envelope.
#[must_use]
pub fn encoded_bytes<T: Serialize>(value: &T) -> usize {
    struct Count(usize);
    impl std::io::Write for Count {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }
        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }
    let mut count = Count(0);
    bincode::serde::encode_into_std_write(value, &mut count, CONFIG).expect("our own types encode, and counting never fails");
    count.0
}

/// Decodes a record of `kind`.
///
/// # Errors
/// When the bytes are another kind, a newer version, damaged, or longer than the record.
pub fn decode<T: DeserializeOwned>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    let [found, version, body @ ..] = bytes else { return Err(CodecError::Short) };
    if *found != kind as u8 {
        return Err(CodecError::Kind { expected: kind as u8, found: *found });
    }
    if *version > VERSION {
        return Err(CodecError::Newer(*version));
    }
    let (value, used) = decode_bounded(body).map_err(|error| CodecError::Body(error.to_string()))?;
    if used != body.len() {
        return Err(CodecError::Body(format!("{} bytes left over", body.len() - used)));
    }
    Ok(value)
}

/// The allocation limit for decoding the largest records.
const CLAIM_BYTES_MAX: usize = 64 << 20;

/// Decodes with a memory limit based on the input size, so that a corrupt length prefix cannot cause a huge allocation. One input
/// byte decodes to at most 16 (a 128-bit integer).
fn decode_bounded<T: DeserializeOwned>(body: &[u8]) -> Result<(T, usize), DecodeError> {
    let limit = match body.len() {
        0..=0x1000 => 64 << 10,
        0x1001..=0x1_0000 => 1 << 20,
        _ => CLAIM_BYTES_MAX,
    };
    let config = CONFIG.with_limit::<CLAIM_BYTES_MAX>();
    let (Limited(value), used) = bincode::borrow_decode_from_slice_with_context(body, config, CLAIM_BYTES_MAX - limit)?;
    Ok((value, used))
}

/// Decodes a value under a lower limit than the configuration's, by first claiming the number of bytes in the context. bincode's
/// limits are type parameters, so each extra limit would compile all decoders again.
struct Limited<T>(T);

impl<'de, T: DeserializeOwned> BorrowDecode<'de, usize> for Limited<T> {
    fn borrow_decode<D: BorrowDecoder<'de, Context = usize>>(decoder: &mut D) -> Result<Limited<T>, DecodeError> {
        let claimed = *decoder.context();
        decoder.claim_bytes_read(claimed)?;
        BorrowCompat::borrow_decode(decoder).map(|BorrowCompat(value)| Limited(value))
    }
}
