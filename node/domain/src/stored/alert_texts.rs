//! Reads a finding that has its facts only in its text.

/// Whether the threshold was exceeded only by all of a client's replicas together.
pub(crate) fn counts_replicas(text: &str) -> bool {
    text.starts_with("counting every replica, ")
}
