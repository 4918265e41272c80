//! Reads the marker file of a fenced node that has only a line of text.

/// Precedes the successor's epoch in the marker file of a fenced node.
pub(crate) const BEFORE_SUCCESSOR: &str = "superseded by epoch ";

/// The epoch that fenced a node. The marker file of release 0.3.0 has it only in its reason.
pub(crate) fn successor_epoch(reason: &str) -> Option<u32> {
    reason.split_once(BEFORE_SUCCESSOR)?.1.split(' ').next()?.parse().ok()
}
