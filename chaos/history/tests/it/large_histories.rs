//! The linearizability checker must finish large histories within its default budget.

use chaos_history::{BUDGET_DEFAULT, linearizable};

use crate::generator::{Workload, valid_history};

#[test]
fn ten_thousand_operations_on_a_hundred_secrets_are_checked_within_the_default_budget() {
    let history = valid_history(1, Workload { operations: 10_000, keys: 100, clients: 16, unknown_percent: 3 });
    let result = linearizable(&history, BUDGET_DEFAULT);
    assert!(result.holds(), "{result}");
}

#[test]
fn five_thousand_operations_on_one_secret_are_checked_within_the_default_budget() {
    let history = valid_history(2, Workload { operations: 5_000, keys: 1, clients: 16, unknown_percent: 2 });
    let result = linearizable(&history, BUDGET_DEFAULT);
    assert!(result.holds(), "{result}");
}
