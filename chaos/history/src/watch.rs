//! Checks that a watch delivers exactly the changes that the journal has, in order.

use std::collections::VecDeque;

use crate::result::CheckResult;

/// The number of changes that a [`ChangeLog`] remembers. A watch that falls further behind is not checked for the older ones.
const CHANGES_MAX: usize = 50_000;

/// The record numbers of the most recent changes to the watched folder, according to the journal.
#[derive(Debug, Default)]
pub struct ChangeLog {
    changes: VecDeque<u64>,
    /// The log is complete for the records after this one, up to `through`.
    after: u64,
    through: u64,
}

impl ChangeLog {
    /// Adds the changes among the next records of the journal, which end with record `through`.
    pub fn extend(&mut self, changes: impl IntoIterator<Item = u64>, through: u64) {
        self.changes.extend(changes);
        self.through = through;
        let excess = self.changes.len().saturating_sub(CHANGES_MAX);
        self.after = self.changes.drain(..excess).next_back().unwrap_or(self.after);
    }
}

/// What one watcher has received, across reconnections.
#[derive(Debug)]
pub struct WatchLog {
    /// The record numbers of the delivered changes after `checked`.
    delivered: VecDeque<u64>,
    checked: u64,
    reached: u64,
}

impl WatchLog {
    /// The invariant's description.
    pub const INVARIANT: &str = "a watch delivers every change exactly once and in order, also when it is resumed";

    /// A watch that starts after this record.
    #[must_use]
    pub fn new(after: u64) -> WatchLog {
        WatchLog { delivered: VecDeque::new(), checked: after, reached: after }
    }

    /// The record up to which the watcher was told that it has every change. The watch is resumed from here.
    #[must_use]
    pub fn reached(&self) -> u64 {
        self.reached
    }

    /// Adds an event: a put or a delete if `is_change`, and otherwise a heartbeat or an event of another kind.
    pub fn add(&mut self, index: u64, is_change: bool) {
        self.reached = self.reached.max(index);
        if is_change {
            self.delivered.push_back(index);
        }
    }

    /// Forgets the events after the last record that survived the promotion of a standby region, because those record numbers are used again.
    pub fn truncate(&mut self, last_record: u64) {
        self.delivered.retain(|index| *index <= last_record);
        self.reached = self.reached.min(last_record);
        self.checked = self.checked.min(last_record);
    }

    /// Compares the new events with the journal, up to the last record that both cover. `watcher` names the watcher in a finding.
    pub fn check(&mut self, journal: &ChangeLog, watcher: &str) -> CheckResult {
        let after = self.checked.max(journal.after);
        let through = self.reached.min(journal.through);
        if through <= after {
            return CheckResult::new(WatchLog::INVARIANT, 0, "changes");
        }
        let count = self.delivered.iter().take_while(|index| **index <= through).count();
        let delivered: Vec<u64> = self.delivered.drain(..count).filter(|index| *index > journal.after).collect();
        let expected: Vec<u64> = journal.changes.iter().copied().filter(|seq| (after + 1..=through).contains(seq)).collect();
        self.checked = through;
        let violation = describe_difference(&expected, &delivered).map(|difference| format!("{difference} ({watcher})"));
        CheckResult::new(WatchLog::INVARIANT, expected.len(), "changes").with_violations(violation)
    }
}

fn describe_difference(expected: &[u64], delivered: &[u64]) -> Option<String> {
    let agreeing = expected.iter().zip(delivered).take_while(|(expected, delivered)| expected == delivered).count();
    let missed = expected.get(agreeing).filter(|seq| !delivered[agreeing..].contains(seq));
    match (missed, delivered.get(agreeing)) {
        (Some(seq), _) => Some(format!("missed change: the watch went past record {seq} without delivering its change")),
        (None, Some(index)) => Some(format!("unexpected event: record {index} was repeated, out of order, or not a change")),
        (None, None) => None,
    }
}
