//! Limits of audit streams, audit retention and snapshot names.

/// Most audit streams.
pub const AUDIT_STREAMS_MAX: usize = 16;
/// Most bytes of a stream's address, credential and certificates, encrypted.
pub const AUDIT_STREAM_BYTES_MAX: usize = 64 << 10;
/// The longest retention of audit records: 100 years.
pub const AUDIT_RETENTION_MS_MAX: u64 = 36_500 * 24 * 3_600_000;
/// Most bytes of a snapshot's name.
pub const SNAPSHOT_NAME_BYTES_MAX: usize = 64;
/// Most named snapshots.
pub const SNAPSHOT_NAMES_MAX: usize = 1000;
