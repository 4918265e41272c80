//! The bounds of one call. Those that an operator can change are in `LimitsConfig`.

use std::time::Duration;

/// The most bytes of a body in one message, in both directions.
pub(super) const CHUNK_BYTES_MAX: usize = 64 << 10;
/// The most headers of a request or a response, and the most bytes of their names and values.
pub(super) const HEADERS_MAX: usize = 256;
pub(super) const HEADERS_BYTES_MAX: usize = 64 << 10;
/// The largest message of a caller that is decoded. It has room for a head that exceeds its limits, so that the refusal names them.
pub(super) const MESSAGE_BYTES_MAX: usize = 256 << 10;
/// The longest key. Common servers refuse a longer header.
pub(super) const KEY_BYTES_MAX: usize = 8 << 10;

/// One caller may have this fraction of a node's calls.
pub(super) const CALLER_SHARE: u32 = 4;
/// Unused connections that are kept for one upstream server.
pub(super) const IDLE_CONNECTIONS_MAX: usize = 128;
/// Response messages that wait for the caller: a head and a chunk, so that a short response leaves in one write.
pub(super) const QUEUED_MESSAGES_MAX: usize = 2;

pub(super) const FIRST_MESSAGE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a call without a declared length waits to learn whether it has a body. After that it is sent as one that has.
pub(super) const FIRST_CHUNK_WAIT: Duration = Duration::from_secs(1);
/// For DNS, TCP and TLS together.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the rest of a request's body may stall once a successful response is complete.
pub(super) const LATE_UPLOAD_TIMEOUT: Duration = Duration::from_secs(2);
/// How long calls continue on a node that was drained for maintenance.
pub(super) const DRAIN_GRACE: Duration = Duration::from_secs(60);
/// The same for a node that stops. It closes its connections after 10 s, and the callers must get their errors before that.
pub(super) const STOP_GRACE: Duration = Duration::from_secs(8);
