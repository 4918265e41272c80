//! When a batch may be proposed while earlier ones are in flight.

use std::collections::VecDeque;

/// Batches that may be in flight, however large they are.
const LARGE_BATCHES_MAX: usize = 4;

/// The batches in flight that were decided on one head.
#[derive(Default)]
pub(super) struct Pipeline {
    /// The number of decisions in each, oldest first.
    in_flight: VecDeque<usize>,
    /// Whether a batch of this head has been accepted. Until then, an abandoned batch of an earlier head may still commit in place of the
    /// first one. With as many records, it would lead to the revision that the second one names, but to another state.
    is_confirmed: bool,
}

impl Pipeline {
    pub(super) fn proposed(&mut self, decisions: usize) {
        self.in_flight.push_back(decisions);
    }

    /// The oldest batch has its outcome.
    pub(super) fn finished(&mut self, is_accepted: bool) {
        self.in_flight.pop_front();
        self.is_confirmed = is_accepted;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// Whether another batch may be in flight.
    pub(super) fn has_room(&self) -> bool {
        self.is_empty() || (self.is_confirmed && self.in_flight.len() < LARGE_BATCHES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_batch_of_a_head_is_in_flight_alone() {
        let mut pipeline = Pipeline::default();
        assert!(pipeline.has_room());
        pipeline.proposed(1);
        assert!(!pipeline.has_room());
        pipeline.finished(true);
        pipeline.proposed(1);
        assert!(pipeline.has_room());
    }
}
