//! Ways in for the tests of this crate (`tests/it`), and for nobody else: how a failure is judged and told, and how names are looked up.

use std::{error::Error, time::Duration};

use tonic::{Status, transport::Uri};

pub use crate::dns::{LookUp, Names};
use crate::{error_text, proxy, retry};

/// Whether `node` is reached through a proxy when `NO_PROXY` is `exceptions`.
#[must_use]
pub fn uses_proxy(node: &Uri, exceptions: &str) -> bool {
    proxy::choose(node, "proxy.example:3128", exceptions).is_some()
}

/// Whether another node, or the same one later, may give the answer.
#[must_use]
pub fn may_help(status: &Status) -> bool {
    retry::is_retryable(status)
}

/// Whether the limit that was sent along cut the call off.
#[must_use]
pub fn is_out_of_time(status: &Status) -> bool {
    retry::is_timeout(status)
}

/// Whether the call may have been done, or may yet be, in spite of this status.
#[must_use]
pub fn leaves_outcome_unknown(status: &Status) -> bool {
    retry::is_outcome_unknown(status)
}

/// The wait before an attempt.
#[must_use]
pub fn wait(attempt: u32) -> Duration {
    retry::delay(attempt)
}

/// Why a call to `endpoint` has failed below gRPC.
#[must_use]
pub fn in_words(cause: &dyn Error, endpoint: &str) -> String {
    error_text::of(cause, endpoint)
}
