//! Tests the checkers on histories that are valid by construction, and compares the search with a brute-force oracle.

use chaos_history::{BUDGET_DEFAULT, Call, Expect, Operation, Outcome, Status, exactly_once, linearizable, no_stale_reads};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::generator::{Workload, valid_history};

#[test]
fn every_valid_history_is_accepted() {
    for seed in 0..300 {
        let workload = Workload { operations: 120, keys: 3, clients: 6, unknown_percent: (seed % 4) as u32 * 8 };
        let history = valid_history(seed, workload);
        for result in [linearizable(&history, BUDGET_DEFAULT), no_stale_reads(&history), exactly_once(&history, &[])] {
            assert!(result.holds(), "seed {seed}: {result}");
        }
    }
}

/// Corrupts one response, as a bug would.
fn corrupt_one_response(history: &mut [Operation], rng: &mut ChaCha8Rng) {
    let index = rng.random_range(0..history.len());
    let off_by_one = |version: u64, rng: &mut ChaCha8Rng| match rng.random_range(0..2) {
        0 => version + 1,
        _ => version.saturating_sub(1),
    };
    let outcome = match history[index].outcome.clone() {
        Outcome::Written { version } => match rng.random_range(0..3) {
            0 => Outcome::Refused { found: Some(version) },
            1 => Outcome::NotDone,
            _ => Outcome::Written { version: off_by_one(version, rng) },
        },
        Outcome::Found { version, value } => Outcome::Found { version: off_by_one(version, rng), value },
        Outcome::Listed { version, live } => Outcome::Listed { version: off_by_one(version, rng), live: !live },
        Outcome::Deleted { version } => Outcome::Deleted { version: off_by_one(version, rng) },
        Outcome::Refused { found } => Outcome::Refused { found: found.map(|found| off_by_one(found, rng)) },
        other => other,
    };
    history[index].outcome = outcome;
}

#[test]
fn the_search_agrees_with_a_brute_force_oracle() {
    let mut rng = ChaCha8Rng::seed_from_u64(7);
    let mut valid = 0;
    let mut invalid = 0;
    for seed in 0..6_000 {
        let workload = Workload { operations: 7, keys: 1, clients: 4, unknown_percent: 20 };
        let mut history = valid_history(seed, workload);
        if seed % 3 > 0 {
            corrupt_one_response(&mut history, &mut rng);
        }
        let result = linearizable(&history, BUDGET_DEFAULT);
        let expected = if is_linearizable_by_brute_force(&history) { Status::Holds } else { Status::Violated };
        assert_eq!(result.status, expected, "seed {seed}: {result}\n{history:#?}");
        match expected {
            Status::Holds => valid += 1,
            _ => invalid += 1,
        }
    }
    assert!(valid > 1_000 && invalid > 1_000, "too few cases of one kind: {valid} valid, {invalid} invalid");
}

/// Tries every order of the operations, with every subset of the indeterminate writes.
fn is_linearizable_by_brute_force(history: &[Operation]) -> bool {
    let completed: Vec<&Operation> = history.iter().filter(|operation| operation.is_answered()).collect();
    let indeterminate: Vec<&Operation> =
        history.iter().filter(|operation| operation.outcome == Outcome::Unknown && operation.is_write()).collect();
    has_legal_order(&completed, &indeterminate, &Model::default())
}

#[derive(Clone, Default)]
struct Model {
    newest: u64,
    live: bool,
    value: String,
}

fn has_legal_order(completed: &[&Operation], indeterminate: &[&Operation], model: &Model) -> bool {
    if completed.is_empty() {
        return true;
    }
    let without = |list: &[&'_ Operation], index: usize| -> Vec<Operation> {
        list.iter().enumerate().filter(|(other, _)| *other != index).map(|(_, operation)| (*operation).clone()).collect()
    };
    let first_return = completed.iter().map(|operation| operation.returned_ns).min().unwrap_or(u64::MAX);
    for (index, operation) in completed.iter().enumerate().filter(|(_, operation)| operation.called_ns <= first_return) {
        if let Some(next) = apply(model, operation) {
            let rest = without(completed, index);
            if has_legal_order(&rest.iter().collect::<Vec<_>>(), indeterminate, &next) {
                return true;
            }
        }
    }
    for (index, operation) in indeterminate.iter().enumerate().filter(|(_, operation)| operation.called_ns <= first_return) {
        if let Some(next) = apply(model, operation) {
            let rest = without(indeterminate, index);
            if has_legal_order(completed, &rest.iter().collect::<Vec<_>>(), &next) {
                return true;
            }
        }
    }
    false
}

fn apply(model: &Model, operation: &Operation) -> Option<Model> {
    let is_satisfied = |expect: Expect| match expect {
        Expect::Anything => true,
        Expect::Absent => !model.live,
        Expect::Version(version) => version == model.newest,
    };
    let matches_version = |found: Option<u64>| found.is_none_or(|found| found == model.newest);
    let is_legal = match (&operation.call, &operation.outcome) {
        (Call::Put { expect, .. }, Outcome::Written { version }) => is_satisfied(*expect) && *version == model.newest + 1,
        (Call::Put { expect, .. }, Outcome::Unknown) => is_satisfied(*expect),
        (Call::Put { expect, .. }, Outcome::Refused { found }) => !is_satisfied(*expect) && matches_version(*found),
        (Call::Get, Outcome::Found { version, value }) => model.live && *version == model.newest && *value == model.value,
        (Call::List, Outcome::Listed { version, live }) => *version == model.newest && *live == model.live,
        (Call::Delete, Outcome::Deleted { version }) => model.live && *version == model.newest,
        (Call::Delete, Outcome::Unknown) => model.live,
        (Call::Get | Call::Delete, Outcome::Refused { found }) => !model.live && matches_version(*found),
        _ => false,
    };
    if !is_legal {
        return None;
    }
    let is_change = matches!(operation.outcome, Outcome::Written { .. } | Outcome::Deleted { .. } | Outcome::Unknown);
    Some(match &operation.call {
        Call::Put { value, .. } if is_change => Model { newest: model.newest + 1, live: true, value: value.clone() },
        Call::Delete if is_change => Model { live: false, ..model.clone() },
        _ => model.clone(),
    })
}
