//! Limits of transit keys (encryption as a service).

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX};

/// Most keys of one environment.
pub const TRANSIT_KEYS_MAX: usize = 10_000;
/// Most versions of one key.
pub const TRANSIT_VERSIONS_MAX: usize = 1_000;
/// Highest version number of a restored key, so that it can still be rotated.
pub const TRANSIT_VERSION_MAX: u32 = 1 << 30;
/// Most inputs that one request encrypts, decrypts or signs.
pub const TRANSIT_BATCH_MAX: usize = 10_000;
/// Largest encrypted key version, in bytes. An RSA-4096 key takes 3300.
pub const TRANSIT_VERSION_BYTES_MAX: usize = 4 << 10;
/// Longest key name, in bytes. It must fit in a path together with the operation.
pub const TRANSIT_NAME_BYTES_MAX: usize = 400;
/// Shortest auto-rotation period, in milliseconds: one hour.
pub const TRANSIT_PERIOD_MS_MIN: u64 = 60 * 60 * 1000;
/// Versions kept of a key that signs identity tokens. The cluster trims older ones once there are twice as many.
pub const SIGNING_VERSIONS_KEPT: usize = 50;
/// Shortest and longest key for HMACs, in bytes.
pub const HMAC_KEY_BYTES_MIN: u32 = 32;
/// See [`HMAC_KEY_BYTES_MIN`].
pub const HMAC_KEY_BYTES_MAX: u32 = 512;

const _: () = {
    assert!(TRANSIT_VERSIONS_MAX * TRANSIT_VERSION_BYTES_MAX < DECISION_BYTES_MAX, "a whole key is brought back by one decision");
    assert!(2 * SIGNING_VERSIONS_KEPT < TRANSIT_VERSIONS_MAX, "there is room for the next version");
    assert!(TRANSIT_NAME_BYTES_MAX + "transit/export/encryption-key/".len() <= PATH_BYTES_MAX);
};
