//! What a promotion may lose. Standbys replicate asynchronously, so the last responses of a lost region are checked as unknown.

use std::time::Duration;

use chaos_history::{Operation, Outcome};

pub(crate) const INVARIANT: &str = "a promotion loses at most the last 5 s of the lost region";
pub(crate) const LOSS_MAX: Duration = Duration::from_secs(5);

/// The point at which a promotion forked the audit log's timeline. Times are those of the recorder.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fork {
    /// The last record that survived the promotion.
    pub(crate) record: u64,
    /// When the voters were killed.
    pub(crate) lost_ns: u64,
    /// When the promotion began. Nothing was committed in between.
    pub(crate) promoted_ns: u64,
}

impl Fork {
    /// Marks the old timeline's responses after the fork as unknown, and fails if one of them is too old to be lost.
    pub(crate) fn mark_lost_as_unknown(&self, operations: &mut [Operation]) -> Result<(), String> {
        // Reads on a stream are reported together, and are never retried.
        let is_old = |operation: &Operation| {
            self.promoted_ns > if operation.request.is_nil() { operation.called_ns } else { operation.returned_ns }
        };
        let old: Vec<&mut Operation> =
            operations.iter_mut().filter(|operation| operation.is_answered() && is_old(operation)).collect();
        // A refusal has no record number. It survived if it returned before a surviving request was sent.
        let kept = old.iter().filter(|operation| operation.record.is_some_and(|record| record <= self.record));
        let kept_ns = kept.map(|operation| operation.called_ns).max().unwrap_or(0);
        let mut result = Ok(());
        for lost in old
            .into_iter()
            .filter(|operation| operation.record.map_or(operation.returned_ns >= kept_ns, |record| record > self.record))
        {
            if lost.record.is_some() && Duration::from_nanos(self.lost_ns.saturating_sub(lost.returned_ns)) > LOSS_MAX {
                result = result.and(Err(format!("the promotion at record {} lost {lost}", self.record)));
            }
            lost.outcome = Outcome::Unknown;
            lost.record = None;
            lost.message = format!("answered by a region that was lost after record {}", self.record);
        }
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    fn answered(second: u64, record: Option<u64>) -> Operation {
        let request = uuid::Uuid::from_u128(1);
        let call = chaos_history::Call::Get;
        let outcome = Outcome::Refused { found: None };
        let called_ns = second * SECOND;
        let key = String::new();
        let message = String::new();
        Operation { client: 1, request, record, called_ns, returned_ns: called_ns + 1, key, call, outcome, message }
    }

    #[test]
    fn only_recent_responses_after_the_fork_may_be_lost() {
        let fork = Fork { record: 7, lost_ns: 10 * SECOND, promoted_ns: 12 * SECOND };
        let mut history =
            [(6, None), (7, Some(7)), (8, None), (9, Some(9)), (13, Some(9))].map(|(second, record)| answered(second, record));
        assert_eq!(fork.mark_lost_as_unknown(&mut history), Ok(()));
        assert_eq!(history.map(|operation| operation.is_answered()), [true, true, false, false, true]);
        assert!(fork.mark_lost_as_unknown(&mut [answered(4, Some(8))]).is_err());
    }
}
