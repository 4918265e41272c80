//! Small histories with known anomalies, which the checkers must detect.

use chaos_history::{BUDGET_DEFAULT, Status, exactly_once, linearizable, no_stale_reads, parse_history};

use crate::notation::history;

#[track_caller]
fn assert_not_linearizable(text: &str) {
    let result = linearizable(&history(text), BUDGET_DEFAULT);
    assert_eq!(result.status, Status::Violated, "{result}");
    assert!(!result.findings[0].operations.is_empty(), "a finding must list the operations involved");
}

#[track_caller]
fn assert_linearizable(text: &str) {
    let result = linearizable(&history(text), BUDGET_DEFAULT);
    assert!(result.holds(), "{result}");
}

#[test]
fn a_stale_read_is_detected() {
    let bad = "0 10 put k a -> v1
               20 30 put k b -> v2
               40 50 get k -> v1 a";
    assert_not_linearizable(bad);
    assert!(
        no_stale_reads(&history(bad)).findings[0]
            .description
            .starts_with("stale read: k: a response reported v1, but v2 had been observed")
    );
}

#[test]
fn reads_concurrent_with_a_write_may_see_old_then_new_but_not_new_then_old() {
    assert_linearizable(
        "0 10 put k a -> v1
         20 60 put k b -> v2
         30 35 get k -> v1 a
         40 45 get k -> v2 b",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 60 put k b -> v2
         30 35 get k -> v2 b
         40 45 get k -> v1 a",
    );
}

#[test]
fn a_lost_write_is_detected() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b -> v2
         40 50 put k c -> v2",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 get k -> refused v0",
    );
}

#[test]
fn a_duplicate_write_is_detected() {
    let bad = "0 10 put k a -> v1
               20 30 get k -> v2 a";
    assert_not_linearizable(bad);
    assert!(!exactly_once(&history(bad), &[]).holds());
    let by_retry = "0 10 put k a -> v1 #7
                    20 30 put k a -> v2 #7";
    assert!(!exactly_once(&history(by_retry), &[]).holds());
}

#[test]
fn an_indeterminate_write_cannot_be_applied_twice() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         11 12 put k b -> unknown
         20 30 get k -> v2 b
         40 50 get k -> v3 b",
    );
}

#[test]
fn a_read_cannot_see_a_future_write() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 get k -> v2 b
         40 50 put k b -> v2",
    );
}

#[test]
fn a_version_cannot_decrease() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b -> v2
         40 50 put k c -> v3
         60 70 list k -> v2",
    );
}

#[test]
fn a_failed_write_cannot_be_read() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b over v7 -> refused v1
         40 50 get k -> v2 b",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b -> not-done
         40 50 get k -> v2 b",
    );
}

#[test]
fn two_conditional_writes_on_one_version_cannot_both_succeed() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 50 put k b over v1 -> v2
         20 50 put k c over v1 -> v2",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 50 put k b over v1 -> v2
         20 50 put k c over v1 -> v3",
    );
}

#[test]
fn a_conditional_write_cannot_be_refused_if_its_precondition_holds() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b over v1 -> refused v1",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 delete k -> v1
         40 50 put k b absent -> refused v1",
    );
}

#[test]
fn a_refusal_cannot_report_a_version_that_never_existed() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 put k b over v7 -> refused v4",
    );
}

#[test]
fn a_read_cannot_return_a_value_that_was_never_written() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 get k -> v1 b",
    );
}

#[test]
fn a_soft_deleted_secret_cannot_be_read_or_deleted_again() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 delete k -> v1
         40 50 get k -> v1 a",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 delete k -> v1
         40 50 delete k -> v1",
    );
}

#[test]
fn an_indeterminate_write_cannot_disappear_after_it_was_read() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         15 16 put k b -> unknown
         20 30 get k -> v2 b
         40 50 get k -> v1 a",
    );
}

#[test]
fn an_indeterminate_write_cannot_be_read_before_its_invocation() {
    assert_not_linearizable(
        "0 10 put k a -> v1
         20 30 get k -> v2 b
         40 50 put k b -> unknown",
    );
}

#[test]
fn a_version_gap_must_be_explained_by_an_indeterminate_write() {
    assert_linearizable(
        "0 10 put k a -> v1
         15 16 put k b -> unknown
         20 30 put k c -> v3",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         15 16 put k b -> unknown
         20 30 put k c -> v4",
    );
    assert_not_linearizable(
        "0 10 put k a -> v1
         15 16 put k b over v9 -> unknown
         20 30 put k c -> v3",
    );
}

#[test]
fn an_indeterminate_write_may_take_effect_much_later_or_never() {
    assert_linearizable(
        "0 10 put k a -> v1
         11 12 put k b -> unknown
         13 14 delete k -> unknown
         20 30 get k -> v1 a
         40 50 put k c over v1 -> v2
         60 70 get k -> refused v2
         80 90 put k d -> v4
         95 99 list k -> v4",
    );
}

#[test]
fn each_secret_is_checked_separately() {
    let result = linearizable(
        &history(
            "0 10 put good a -> v1
             0 10 put bad b -> v1
             20 30 get good -> v1 a
             20 30 get bad -> refused v0",
        ),
        BUDGET_DEFAULT,
    );
    assert_eq!(result.findings_total, 1);
    assert!(result.findings[0].description.starts_with("not linearizable: bad: "), "{result}");
}

#[test]
fn a_search_that_exhausts_its_budget_is_undecided() {
    let result = linearizable(&history("0 10 put k a -> v1"), 0);
    assert_eq!(result.status, Status::Undecided);
    assert!(!result.holds());
}

#[test]
fn a_history_round_trips_through_json_lines_and_an_invalid_line_is_reported() {
    let history = history(
        "0 10 put k a absent -> v1
         20 30 put k b over v1 -> refused v3
         40 50 list k -> v3 deleted",
    );
    let text: String = history.iter().map(|operation| chaos_history::to_json_line(operation) + "\n").collect();
    assert_eq!(parse_history(&text).unwrap(), history);
    let truncated = &text[..text.len() - 20];
    assert!(parse_history(truncated).unwrap_err().to_string().starts_with("line 3 is not a valid operation"));
}
