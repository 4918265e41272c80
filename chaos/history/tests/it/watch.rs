//! Comparing a watch's events with the journal.

use chaos_history::{ChangeLog, CheckResult, WatchLog};

/// Checks a watch that delivered these changes and then a heartbeat at record 10. The journal has changes at 2, 5 and 9.
fn check(delivered: &[u64]) -> CheckResult {
    let mut journal = ChangeLog::default();
    journal.extend([2, 5, 9], 10);
    let mut watch = WatchLog::new(1);
    delivered.iter().for_each(|index| watch.add(*index, true));
    watch.add(10, false);
    watch.check(&journal, "node 1")
}

#[test]
fn a_complete_watch_passes() {
    let result = check(&[2, 5, 9]);
    assert!(result.holds() && result.examined == 3, "{result}");
}

#[test]
fn a_missed_repeated_reordered_or_invented_event_is_found() {
    for (delivered, anomaly) in [
        (&[2, 9][..], "missed change: the watch went past record 5"),
        (&[2, 5], "missed change: the watch went past record 9"),
        (&[2, 5, 5, 9], "unexpected event: record 5"),
        (&[2, 9, 5], "unexpected event: record 9"),
        (&[2, 3, 5, 9], "unexpected event: record 3"),
    ] {
        assert!(check(delivered).findings[0].description.starts_with(anomaly), "{delivered:?}");
    }
}

#[test]
fn events_beyond_the_journal_wait_and_those_lost_in_a_promotion_are_forgotten() {
    let mut journal = ChangeLog::default();
    journal.extend([2], 3);
    let mut watch = WatchLog::new(1);
    [2, 4, 6].into_iter().for_each(|index| watch.add(index, true));
    assert_eq!(watch.check(&journal, "node 1").examined, 1);
    watch.truncate(4);
    watch.add(7, true);
    journal.extend([4, 7], 8);
    let result = watch.check(&journal, "node 1");
    assert!(result.holds() && result.examined == 2, "{result}");
}
