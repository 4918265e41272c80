//! Exposes internals to this workspace's tests only: error classification, error messages, DNS lookups and the ping timeout.

use std::{error::Error, time::Duration};

use tonic::{Status, transport::Uri};

pub use crate::dns::{LookUp, Names};
use crate::{
    client::Client,
    config::{ClientConfig, ConfigError},
    error_text,
    ping_timeout::PING_TIMEOUT_MAX,
    proxy, retry,
};

/// Like [`Client::connect`], with the longest ping timeout. A busy test machine can stall a node for longer than the default,
/// which fails streams and raw calls, because they are not retried.
///
/// # Errors
/// If the configuration is invalid.
#[allow(clippy::unused_async, reason = "connections live on the runtime that this is awaited in")]
pub async fn connect_with_long_ping_timeout(config: ClientConfig) -> Result<Client, ConfigError> {
    Client::build(&config, PING_TIMEOUT_MAX)
}

/// Whether `node` is reached through a proxy when `NO_PROXY` is `exceptions`.
#[must_use]
pub fn uses_proxy(node: &Uri, exceptions: &str) -> bool {
    proxy::choose(node, "proxy.example:3128", exceptions).is_some()
}

/// Whether a retry on another node, or on the same one later, may succeed.
#[must_use]
pub fn may_help(status: &Status) -> bool {
    retry::is_retryable(status)
}

/// Whether the request's gRPC timeout expired.
#[must_use]
pub fn is_out_of_time(status: &Status) -> bool {
    retry::is_timeout(status)
}

/// Whether the call may have taken effect, or still may, despite this status.
#[must_use]
pub fn leaves_outcome_unknown(status: &Status) -> bool {
    retry::is_outcome_unknown(status)
}

/// The wait before an attempt.
#[must_use]
pub fn wait(attempt: u32) -> Duration {
    retry::delay(attempt)
}

/// Describes a transport failure of a call to `endpoint`.
#[must_use]
pub fn in_words(cause: &dyn Error, endpoint: &str) -> String {
    error_text::of(cause, endpoint)
}
