//! A node that has become quiet after many changes takes a snapshot, so that its next start does not replay them.

/// Fewer changes are replayed in a fraction of a second.
const CHANGES_MIN: u64 = 10_000;
/// A snapshot's cost grows with the number of secrets, so it also requires one change per this many secrets.
const SECRETS_PER_CHANGE: u64 = 32;
/// The node is idle after this many consecutive checks, a second apart, that each stay within the next two limits.
const QUIET_CHECKS: u64 = 5;
const QUIET_CHANGES_MAX: u64 = 10;
const QUIET_RECORDS_MAX: u64 = 500;
/// Members stagger their snapshots. Each turn lasts this many checks, plus one per `SECRETS_PER_CHECK` secrets.
const TURN_CHECKS_MIN: u64 = 2;
const SECRETS_PER_CHECK: u64 = 30_000;

/// The activity since the newest snapshot.
#[derive(Default)]
pub(crate) struct IdleTrigger {
    changes: u64,
    changes_since_check: u64,
    records_since_check: u64,
    quiet_checks: u64,
}

impl IdleTrigger {
    /// Counts the records of a batch, and those among them that change the state.
    pub(crate) fn count(&mut self, records: u64, changes: u64) {
        self.changes += changes;
        self.changes_since_check += changes;
        self.records_since_check += records;
    }

    /// Ends one check period. Returns whether a state with this many secrets should be saved now, if `turn` members go first.
    pub(crate) fn check(&mut self, secrets: u64, turn: u64) -> bool {
        let is_quiet = self.changes_since_check <= QUIET_CHANGES_MAX && self.records_since_check <= QUIET_RECORDS_MAX;
        self.changes_since_check = 0;
        self.records_since_check = 0;
        self.quiet_checks = if is_quiet { self.quiet_checks.saturating_add(1) } else { 0 };
        let delay = turn * (TURN_CHECKS_MIN + secrets / SECRETS_PER_CHECK);
        self.quiet_checks >= QUIET_CHECKS + delay && self.changes >= CHANGES_MIN.max(secrets / SECRETS_PER_CHANGE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The check at which a snapshot is due after a bulk load, while each period has so many records and changes.
    fn due_at(loaded: u64, secrets: u64, records: u64, changes: u64) -> Option<u32> {
        let mut trigger = IdleTrigger::default();
        trigger.count(loaded, loaded);
        (0..1000).find(|_| {
            trigger.count(records, changes);
            trigger.check(secrets, 0)
        })
    }

    #[test]
    fn a_snapshot_follows_a_bulk_load_once_the_node_is_quiet() {
        assert_eq!(due_at(100_000, 100_000, 100, 1), Some(5));
        assert_eq!(due_at(100_000, 100_000, 100, 100), None);
        assert_eq!(due_at(100_000, 100_000, 5000, 0), None);
    }

    #[test]
    fn members_take_turns_that_grow_with_the_state() {
        let due = |secrets: u64, turn: u64| {
            let mut trigger = IdleTrigger::default();
            trigger.count(secrets, secrets);
            (0..1000).find(|_| trigger.check(secrets, turn)).unwrap()
        };
        assert_eq!([0, 1, 2].map(|turn| due(100_000, turn)), [5, 10, 15]);
        assert_eq!([0, 1, 2].map(|turn| due(1_000_000, turn)), [5, 40, 75]);
    }

    #[test]
    fn reads_and_relatively_few_changes_cause_no_snapshot() {
        assert_eq!(due_at(9000, 9000, 400, 0), None);
        assert_eq!(due_at(20_000, 1_000_000, 0, 0), None);
    }
}
