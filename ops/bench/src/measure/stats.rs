//! The latencies, operation counts and errors that workers record during one trial.

use std::time::Duration;

use super::histogram::Histogram;

/// A worker stops after this many errors.
const ERRORS_MAX: u64 = 100;

/// Successful requests by node, and errors.
#[derive(Clone, Debug)]
pub(crate) struct Stats {
    /// The latencies of each node.
    pub(crate) by_node: Vec<Histogram>,
    /// Completed operations by node. Each item of a batch request counts as one.
    pub(crate) operations_by_node: Vec<u64>,
    pub(crate) errors: u64,
    pub(crate) first_error: Option<String>,
}

impl Stats {
    /// Empty statistics for `nodes` nodes.
    pub(crate) fn new(nodes: usize) -> Stats {
        Stats { by_node: vec![Histogram::default(); nodes], operations_by_node: vec![0; nodes], errors: 0, first_error: None }
    }

    /// Records a successful request to `node` that contained `operations` operations.
    pub(crate) fn record_success(&mut self, node: usize, elapsed: Duration, operations: u64) {
        self.by_node[node].record(elapsed);
        self.operations_by_node[node] += operations;
    }

    pub(crate) fn record_error(&mut self, reason: &str) {
        self.errors += 1;
        self.first_error.get_or_insert_with(|| reason.to_owned());
    }

    pub(crate) fn has_too_many_errors(&self) -> bool {
        self.errors >= ERRORS_MAX
    }

    pub(crate) fn add(&mut self, other: &Stats) {
        self.by_node.iter_mut().zip(&other.by_node).for_each(|(sum, part)| sum.add(part));
        self.operations_by_node.iter_mut().zip(&other.operations_by_node).for_each(|(sum, part)| *sum += part);
        self.errors += other.errors;
        if self.first_error.is_none() {
            self.first_error.clone_from(&other.first_error);
        }
    }

    pub(crate) fn operations(&self) -> u64 {
        self.operations_by_node.iter().sum()
    }

    /// The latencies of all nodes combined.
    pub(crate) fn latencies(&self) -> Histogram {
        let mut sum = Histogram::default();
        self.by_node.iter().for_each(|part| sum.add(part));
        sum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stats_add_up_node_by_node_and_keep_the_first_error() {
        let mut sum = Stats::new(2);
        let mut part = Stats::new(2);
        sum.record_success(0, Duration::from_micros(5), 1);
        part.record_success(1, Duration::from_micros(7), 32);
        part.record_error("refused");
        sum.add(&part);
        sum.record_error("another");
        assert_eq!((sum.operations_by_node.as_slice(), sum.operations(), sum.errors), ([1, 32].as_slice(), 33, 2));
        assert_eq!(sum.first_error.as_deref(), Some("refused"));
        assert_eq!(sum.latencies().count(), 2);
    }
}
