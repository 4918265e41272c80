//! A judge that takes too long is not asked.

use chaos_history::{BUDGET_DEFAULT, linearizable};

use crate::generator::{Shape, honest};

#[test]
fn ten_thousand_operations_on_a_hundred_secrets_are_checked_within_the_default_budget() {
    let history = honest(1, Shape { operations: 10_000, keys: 100, clients: 16, unknown_percent: 3 });
    let verdict = linearizable(&history, BUDGET_DEFAULT);
    assert!(verdict.holds(), "{verdict}");
}

#[test]
fn many_operations_on_one_secret_are_judged_too() {
    let history = honest(2, Shape { operations: 5_000, keys: 1, clients: 16, unknown_percent: 2 });
    let verdict = linearizable(&history, BUDGET_DEFAULT);
    assert!(verdict.holds(), "{verdict}");
}
