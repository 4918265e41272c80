//! Bounds on the time and memory that a store can make its client use.

use std::time::Duration;

/// The longest time that one call of a [`SecretStore`](super::SecretStore) takes, with its login and all its requests.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(20);
pub(super) const MESSAGE_CHARS_MAX: usize = 700;
pub(super) const VERSION_ID_BYTES_MAX: usize = 128;
pub(super) const OPTION_BYTES_MAX: usize = 2048;
pub(super) const CA_BYTES_MAX: usize = 64 << 10;
pub(super) const OWNER_BYTES_MAX: usize = 200;
pub(super) const EXPIRY_DAYS_MAX: u64 = 36_500;
pub(super) const LIST_ENTRIES_MAX: usize = 1_000_000;
pub(super) const LIST_PAGES_MAX: usize = 100_000;
/// Pages of one secret's versions.
pub(super) const VERSION_PAGES_MAX: usize = 400;
