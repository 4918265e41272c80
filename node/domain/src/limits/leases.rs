//! Limits of dynamic credentials and their leases.

use super::{DECISION_BYTES_MAX, NAME_BYTES_MAX};

/// Most roles for dynamic credentials.
pub const CREDS_ROLES_MAX: usize = 10_000;
/// Most leases.
pub const LEASES_MAX: usize = 100_000;
/// Most leases of one principal.
pub const OWN_LEASES_MAX: usize = 1_000;
/// Most leases that one record revokes.
pub const LEASES_REVOKED_MAX: usize = 10_000;
/// Shortest lease, in milliseconds.
pub const LEASE_MS_MIN: u64 = 1_000;
/// Longest lease, renewals included, in milliseconds: 32 days.
pub const LEASE_MS_MAX: u64 = 32 * 24 * 60 * 60 * 1000;
/// How long the receiving node has to create the database user, in milliseconds. Its statements have arrived by then, or never
/// will.
pub const LEASE_CREATION_MS: u64 = 30 * 1000;
/// First retry delay after a failed revocation, in milliseconds. It doubles with each failure.
pub const LEASE_WAIT_MS_MIN: u64 = 5 * 1000;
/// Longest retry delay after a failed revocation, in milliseconds: one hour.
pub const LEASE_WAIT_MS_MAX: u64 = 60 * 60 * 1000;
/// After this many failed revocations, a lease is irrevocable and needs an operator.
pub const LEASE_TRIES_MAX: u32 = 8;

const _: () = {
    assert!(OWN_LEASES_MAX < LEASES_MAX && LEASES_REVOKED_MAX <= LEASES_MAX, "nobody uses up what is there for all");
    assert!(LEASES_REVOKED_MAX * (NAME_BYTES_MAX + 2) < DECISION_BYTES_MAX, "one record holds the names of all that it ends");
    assert!(LEASE_MS_MIN < LEASE_MS_MAX && LEASE_WAIT_MS_MIN < LEASE_WAIT_MS_MAX);
};
