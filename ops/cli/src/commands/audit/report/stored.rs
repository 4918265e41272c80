//! What recounting a stored report of an earlier format needs to know about that format.
//!
//! Up to format 2, a report counts each operation after 0.5.0 under its number, as `operation N`.

use serde_json::Value;

use super::{
    catalog::{Catalog, matches_name},
    counts::Counts,
    model::FORMAT,
    notices, reviews,
};
use crate::commands::audit::evidence::OPERATIONS;

const FORMAT_2: u64 = 2;
/// The highest number of an operation that format 2 names.
const NAMED_MAX: u16 = 993;

/// Whether the report's verdicts can be recomputed, and not only its counts.
pub(super) fn has_verdicts(report: &Value) -> bool {
    report["format"].as_u64() >= Some(FORMAT_2)
}

/// Names the operations in `counts` as the report's format does, and returns the format in which to recompute the report.
pub(super) fn adapt_counts(report: &Value, catalog: &Catalog, counts: &mut Counts) -> u64 {
    // Otherwise an author could hide records from a question, by claiming a format that does not name their operation.
    if report["format"].as_u64() > Some(FORMAT_2) || !fits_format_2(catalog) {
        return FORMAT;
    }
    let renamed = std::mem::take(&mut counts.groups).into_iter().map(|((name, outcome), group)| {
        let numbered = operations().find(|(known, number)| *known == name && *number > NAMED_MAX);
        ((numbered.map_or(name, |(_, number)| format!("operation {number}")), outcome), group)
    });
    counts.groups = renamed.collect();
    FORMAT_2
}

fn fits_format_2(catalog: &Catalog) -> bool {
    let is_named = |pattern: &String| operations().any(|(name, number)| number <= NAMED_MAX && matches_name(pattern, name));
    catalog.questions.values().flat_map(|question| &question.operations).all(is_named)
        && !catalog.has_check(notices::CHECK)
        && !catalog.has_check(reviews::CHECK)
}

fn operations() -> impl Iterator<Item = (&'static str, u16)> {
    OPERATIONS.lines().filter_map(|line| line.split_once(": ")).filter_map(|(name, number)| Some((name, number.parse().ok()?)))
}
