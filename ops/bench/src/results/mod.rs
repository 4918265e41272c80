//! Benchmark results: medians, ratios and their output.

pub(crate) mod output;
pub(crate) mod report;
pub(crate) mod summary;
