//! Counts and durations in messages.

use node_domain::quantity::{count, duration};

#[test]
fn only_a_count_of_one_is_singular() {
    assert_eq!([0_u64, 1, 2].map(|amount| count(amount, "secret", "secrets")), ["0 secrets", "1 secret", "2 secrets"]);
}

#[test]
fn a_duration_uses_the_largest_units() {
    assert_eq!([0, 1_800_000, 3_599_600, 93_630_000].map(duration), ["0s", "30m", "1h", "1d 2h 30s"]);
}
