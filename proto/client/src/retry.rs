//! The retry policy: which errors are retried, and the backoff.
//!
//! Retrying is always safe, because the request id stays the same and the cluster executes each id once. The only question is
//! whether another attempt can succeed.

use std::{error::Error, time::Duration};

use proto_reason::Reason;
use proto_time::Backoff;
use tonic::{Code, Status, TimeoutExpired};
use uuid::Uuid;

use crate::details::ErrorDetails;

/// A metadata entry with which a server marks a status.
#[derive(Clone, Copy)]
pub(crate) struct MetadataFlag {
    pub(crate) name: &'static str,
    pub(crate) value: &'static str,
}

/// Response metadata: the call may be retried unchanged.
const RETRY_SAME_ID: MetadataFlag = MetadataFlag { name: "holdfast-retry", value: "same-request-id" };
/// Response metadata: an immediate retry would fail again.
const RETRY_LATER: MetadataFlag = MetadataFlag { name: RETRY_SAME_ID.name, value: "later" };
/// Response metadata: the cluster does not know whether the call took effect.
pub(crate) const OUTCOME_UNKNOWN: MetadataFlag = MetadataFlag { name: "holdfast-outcome", value: "unknown" };
/// Response metadata: this node accepts no calls, but another one does.
const TRY_OTHER_NODE: &str = "holdfast-elsewhere";
const RETRY_AFTER: &str = "retry-after-ms";
const RETRY: Backoff = Backoff::from_millis(20, 500).with_jitter(|| Uuid::new_v4().as_bytes()[0]);

/// The outcome of one attempt of [`with_retries`].
#[derive(Debug)]
pub enum Attempt<T> {
    /// Another attempt would end in the same way.
    Final(T),
    /// Another attempt may succeed, after the wait that the server asked for, if any.
    Transient(T, Option<Duration>),
}

/// Retries a plain HTTP request, and returns the last outcome. Such a request has no request id, so `send` decides what is safe to
/// repeat. The gRPC methods of a client retry by themselves.
pub async fn with_retries<T, F: Future<Output = Attempt<T>>>(attempts_max: u32, backoff: Backoff, send: impl Fn() -> F) -> T {
    let mut retries = 0;
    loop {
        let wait = match send().await {
            Attempt::Transient(_, wait) if retries + 1 < attempts_max => wait,
            Attempt::Final(outcome) | Attempt::Transient(outcome, _) => return outcome,
        };
        tokio::time::sleep(wait.unwrap_or(backoff.delay(retries)).min(backoff.max())).await;
        retries += 1;
    }
}

/// Whether a retry on another node, or on the same one later, may succeed.
pub(crate) fn is_retryable(status: &Status) -> bool {
    match status.code() {
        Code::Unavailable | Code::Unknown => !has_metadata(status, RETRY_LATER),
        // A connection that breaks during a call surfaces as either code, with the cause as its source.
        Code::Internal | Code::Cancelled => status.source().is_some() || is_truncated(status),
        Code::ResourceExhausted if ErrorDetails::from_status(status).reason_code().is_some_and(is_overload_code) => true,
        _ => has_metadata(status, RETRY_SAME_ID),
    }
}

/// Whether an error's code says that a node or an identity provider was too busy for a login. Unlike a failed login, that is safe to
/// repeat. The Vault API sends the code in the header [`CODE_METADATA`](crate::CODE_METADATA).
#[must_use]
pub fn is_overload_code(code: &str) -> bool {
    let overloads = [Reason::LoginOverload {}, Reason::PasswordOverload { retry_ms: 0 }, Reason::UnauthenticatedOverload {}];
    overloads.iter().any(|reason| reason.code() == code)
}

/// The wait before attempt `attempt`, if the call exceeded a request rate limit. The backoff spreads out concurrent calls.
///
/// Protective measures and limits on failed logins have the same status, and a repeated login could lock its user out. Only the reason
/// tells them apart.
pub(crate) fn rate_limit_wait(status: &Status, attempt: u32) -> Option<Duration> {
    let milliseconds = status.metadata().get(RETRY_AFTER)?.to_str().ok()?.parse().ok()?;
    is_rate_limit(&ErrorDetails::from_status(status)).then(|| Duration::from_millis(milliseconds) + delay(attempt))
}

pub(crate) fn is_rate_limit(details: &ErrorDetails) -> bool {
    matches!(details.reason(), Some(Reason::RateLimit { .. }))
}

/// Whether a response ended without a status, as it does when the node behind a proxy fails. tonic has no type for this.
pub(crate) fn is_truncated(status: &Status) -> bool {
    let texts = ["protocol error: missing grpc-status trailer", "Unexpected EOF decoding stream"];
    matches!(status.code(), Code::Unknown | Code::Internal) && texts.iter().any(|text| status.message().starts_with(*text))
}

/// Whether the node asks the client to use another node.
pub(crate) fn is_redirect(status: &Status) -> bool {
    status.metadata().contains_key(TRY_OTHER_NODE)
}

/// Whether the request's gRPC timeout expired, here or on the node. tonic reports that as `Cancelled`.
pub(crate) fn is_timeout(status: &Status) -> bool {
    status.code() == Code::Cancelled && status.message() == TimeoutExpired(()).to_string()
}

/// Whether the call may have taken effect, or still may, despite this status.
pub(crate) fn is_outcome_unknown(status: &Status) -> bool {
    let is_flagged = has_metadata(status, OUTCOME_UNKNOWN);
    let node_answered = status.source().is_none();
    match status.code() {
        Code::DeadlineExceeded | Code::Unknown => true,
        // A node that returns these codes flags an unknown outcome itself; a broken connection cannot.
        Code::Unavailable | Code::ResourceExhausted if node_answered => is_flagged,
        _ => is_flagged || (is_retryable(status) && !was_never_sent(status)),
    }
}

/// The connection was never made: no node has seen the call.
fn was_never_sent(status: &Status) -> bool {
    let mut source = status.source();
    while let Some(cause) = source {
        if cause.is::<tonic::ConnectError>() {
            return true;
        }
        source = cause.source();
    }
    false
}

fn has_metadata(status: &Status, flag: MetadataFlag) -> bool {
    let MetadataFlag { name, value: expected } = flag;
    status.metadata().get(name).is_some_and(|value| value == expected)
}

/// The wait before attempt `attempt` (the first retry is 1): between half and all of 20 ms, 40 ms … 500 ms.
pub(crate) fn delay(attempt: u32) -> Duration {
    RETRY.delay(attempt.saturating_sub(1))
}
