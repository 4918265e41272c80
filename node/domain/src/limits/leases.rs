//! Bounds of credentials for a while, and of their leases.

use super::{DECISION_BYTES_MAX, NAME_BYTES_MAX};

/// Most roles for credentials.
pub const CREDS_ROLES_MAX: usize = 10_000;
/// Most leases.
pub const LEASES_MAX: usize = 100_000;
/// Most leases of one principal.
pub const OWN_LEASES_MAX: usize = 1_000;
/// Leases that one record ends.
pub const LEASES_REVOKED_MAX: usize = 10_000;
/// Shortest lease, in milliseconds.
pub const LEASE_MS_MIN: u64 = 1_000;
/// Longest lease, renewals included, in milliseconds: 32 days.
pub const LEASE_MS_MAX: u64 = 32 * 24 * 60 * 60 * 1000;
/// How long the node that took a request has to make the user outside, in milliseconds. What it sent has arrived by then, or never will.
pub const LEASE_CREATION_MS: u64 = 30 * 1000;
/// How long the end of a lease waits after it failed once, in milliseconds. It doubles with each failure …
pub const LEASE_WAIT_MS_MIN: u64 = 5 * 1000;
/// … up to this: one hour.
pub const LEASE_WAIT_MS_MAX: u64 = 60 * 60 * 1000;
/// After so many failures people have to look.
pub const LEASE_TRIES_MAX: u32 = 8;

const _: () = {
    assert!(OWN_LEASES_MAX < LEASES_MAX && LEASES_REVOKED_MAX <= LEASES_MAX, "nobody uses up what is there for all");
    assert!(LEASES_REVOKED_MAX * (NAME_BYTES_MAX + 2) < DECISION_BYTES_MAX, "one record holds the names of all that it ends");
    assert!(LEASE_MS_MIN < LEASE_MS_MAX && LEASE_WAIT_MS_MIN < LEASE_WAIT_MS_MAX);
};
