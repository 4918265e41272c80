//! Keeps reports verifiable by release 0.5.0 wherever their controls allow it.
//!
//! A verifier that recounts a report calls an operation that it does not know `operation N`, and rejects any other name. So a
//! report of format 2 gives only the number of each operation after 0.5.0. Controls that test such an operation need format 3,
//! which 0.5.0 answers with `NOT VERIFIED`.

use proto::NEWEST_OPERATION_OF_0_5;

use super::{
    catalog::{Catalog, Exclusion, Question, matches_name},
    counts::Counts,
    notices, reviews,
};
use crate::commands::audit::evidence::OPERATIONS;

/// The format of 0.5.0. `audit verify` recomputes only the counts of older formats.
pub(super) const OF_0_5: u64 = 2;
/// Increment this when the same records produce a different report. A new name for an operation is such a difference.
pub(super) const NEWEST: u64 = 3;

/// The oldest format that can have these controls.
pub(super) fn required_by(catalog: &Catalog) -> u64 {
    let is_released =
        |pattern: &String| operations().any(|(name, number)| number <= NEWEST_OPERATION_OF_0_5 && matches_name(pattern, name));
    let has_new_operation = !catalog.questions.values().flat_map(|question| &question.operations).all(is_released);
    if has_new_operation || catalog.has_check(notices::CHECK) || catalog.has_check(reviews::CHECK) { NEWEST } else { OF_0_5 }
}

/// Whether the period has a record that these controls ask about by name, and that comes from a feature after 0.5.0.
pub(super) fn tests_new_feature(catalog: &Catalog, counts: &Counts) -> bool {
    // Disabling any user leads to this record, so it shows no new feature.
    let names: Vec<&str> = new_operations().map(|(name, _)| name).filter(|name| *name != notices::ENDED).collect();
    let asks = |question: &Question, operation: &String, outcome: &String| {
        question.operations.contains(operation) && question.outcomes.contains(outcome)
    };
    counts.groups.keys().any(|(operation, outcome)| {
        names.contains(&operation.as_str()) && catalog.questions.values().any(|question| asks(question, operation, outcome))
    })
}

/// Replaces the names that the format of these controls lacks with numbers. Returns notes that tell the reader those names.
pub(super) fn number_new_operations(catalog: &Catalog, counts: &mut Counts) -> Vec<Exclusion> {
    let mut notes = Vec::new();
    if required_by(catalog) > OF_0_5 {
        return notes;
    }
    for (name, number) in new_operations() {
        let numbered = format!("operation {number}");
        let outcomes: Vec<String> = counts.groups.keys().filter(|key| key.0 == name).map(|key| key.1.clone()).collect();
        if !outcomes.is_empty() {
            let reason = format!("This is {name}, which is newer than the controls of this report.");
            notes.push(Exclusion { reason, operations: vec![numbered.clone()] });
        }
        for outcome in outcomes {
            let group = counts.groups.remove(&(name.to_owned(), outcome.clone()));
            counts.groups.extend(group.map(|group| ((numbered.clone(), outcome), group)));
        }
    }
    notes
}

fn new_operations() -> impl Iterator<Item = (&'static str, u16)> {
    operations().filter(|(_, number)| *number > NEWEST_OPERATION_OF_0_5)
}

fn operations() -> impl Iterator<Item = (&'static str, u16)> {
    OPERATIONS.lines().filter_map(|line| line.split_once(": ")).filter_map(|(name, number)| Some((name, number.parse().ok()?)))
}
