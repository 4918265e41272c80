//! Bounds on the time and memory that a server can make its client use.

use std::time::Duration;

/// The longest time that one HTTP request takes.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);
/// Shorter than the idle timeouts of load balancers, so that a write rarely meets a connection that is being closed.
pub(crate) const IDLE_TIMEOUT: Duration = Duration::from_secs(50);
/// Vault lists a whole folder in one response.
pub(crate) const RESPONSE_BYTES_MAX: usize = 16 << 20;
pub(crate) const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);
