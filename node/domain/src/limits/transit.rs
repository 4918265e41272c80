//! Bounds of keys that encrypt and sign for others.

use super::{DECISION_BYTES_MAX, PATH_BYTES_MAX};

/// Most keys of one environment.
pub const TRANSIT_KEYS_MAX: usize = 10_000;
/// Most versions of one key.
pub const TRANSIT_VERSIONS_MAX: usize = 1_000;
/// Highest version that a key comes back with: it can go on from there.
pub const TRANSIT_VERSION_MAX: u32 = 1 << 30;
/// Most texts that one request has encrypted, decrypted or signed.
pub const TRANSIT_BATCH_MAX: usize = 10_000;
/// Largest version of a key, sealed, in bytes: one of RSA with 4096 bits takes 3300.
pub const TRANSIT_VERSION_BYTES_MAX: usize = 4 << 10;
/// Longest name of a key, in bytes: what is done with it stands beside it in a path.
pub const TRANSIT_NAME_BYTES_MAX: usize = 400;
/// Shortest time after which a key gets a new version by itself, in milliseconds: one hour.
pub const TRANSIT_PERIOD_MS_MIN: u64 = 60 * 60 * 1000;
/// Versions that are kept of a key that signs who somebody is; as many again before the cluster removes the older ones.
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
