//! Reads what earlier releases stored. That data never changes, and so neither does the meaning of this code.

pub(crate) mod checkpoints;
pub(crate) mod fence_marker;
pub mod promotion_reads;
