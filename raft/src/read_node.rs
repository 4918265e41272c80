//! Read nodes are learners that can never vote. Their ids tell them apart, so the stored membership needs no flag.

use std::ops::Range;

/// The ids of read nodes.
pub const READ_NODE_IDS: Range<u64> = 9_000_000_000..10_000_000_000;

/// Whether `id` belongs to a read node.
#[must_use]
pub fn is_read_node(id: u64) -> bool {
    READ_NODE_IDS.contains(&id)
}
