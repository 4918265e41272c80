//! What recounting a stored report of an earlier format needs to know about that format.
//!
//! Up to format 2, a report counts each operation after 0.5.0 under its number, as `operation N`.

use serde_json::Value;

use super::{
    catalog::{Catalog, matches_name},
    cluster_state::check_json,
    counts::Counts,
    identities::build_check,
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

/// The result of the check `provider-notices` as 0.6.0 computed it, if the controls are from before refused notices were recorded.
pub(super) fn notices_check(catalog: &Catalog, rows: &[Value], counts: &Counts) -> Option<Value> {
    let mut named = catalog.questions.values().flat_map(|question| &question.operations);
    if !catalog.has_check(notices::CHECK) || named.any(|name| name == notices::REFUSED) {
        return None;
    }
    let mut failures = notices::late_leavers(rows);
    let ambiguous = counts.done(notices::AMBIGUOUS);
    failures.extend((ambiguous > 0).then(|| format!("Notices that matched several people, and disabled nobody: {ambiguous}.")));
    let examined = rows.len() + usize::from(ambiguous > 0);
    let mut check = build_check(notices::CHECK, examined, failures, notices::untested(rows, counts).as_slice());
    if examined == 0 {
        notices::NO_NOTICE.clone_into(&mut check.caveat);
    }
    Some(check_json(&check))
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
