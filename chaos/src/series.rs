//! Throughput and latency in each time slice of a run.

use std::collections::HashSet;

use chaos_history::Operation;

/// The most slices that the chart can resolve.
const SLICES_MAX: usize = 600;
/// Latencies are counted in buckets that grow by 9 %, from 1 µs to over an hour.
const BUCKETS_PER_DOUBLING: f64 = 8.0;
const BUCKETS: usize = 256;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Slice {
    /// Calls that completed in this slice with a response, and without one.
    pub(crate) answered: u64,
    pub(crate) failed: u64,
    /// The median and 99th percentile latency of the answered calls.
    pub(crate) p50_ms: f64,
    pub(crate) p99_ms: f64,
}

/// Slices of equal length.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Series {
    pub(crate) slice_ms: u64,
    pub(crate) slices: Vec<Slice>,
}

/// Builds a [`Series`] in bounded memory. Slices start at one second, and double whenever there would be too many.
#[derive(Clone, Debug, Default)]
pub(crate) struct SeriesBuilder {
    doublings: u32,
    slices: Vec<Histogram>,
}

#[derive(Clone, Debug)]
struct Histogram {
    failed: u64,
    /// The number of answered calls in each latency bucket.
    buckets: [u32; BUCKETS],
}

impl Histogram {
    const EMPTY: Histogram = Histogram { failed: 0, buckets: [0; BUCKETS] };

    fn sum(histograms: &[Histogram]) -> Histogram {
        let buckets = std::array::from_fn(|bucket| histograms.iter().map(|histogram| histogram.buckets[bucket]).sum());
        Histogram { failed: histograms.iter().map(|histogram| histogram.failed).sum(), buckets }
    }

    fn to_slice(&self) -> Slice {
        let answered = self.buckets.iter().copied().map(u64::from).sum();
        Slice {
            answered,
            failed: self.failed,
            p50_ms: self.quantile_ms(answered, 0.50),
            p99_ms: self.quantile_ms(answered, 0.99),
        }
    }

    fn quantile_ms(&self, answered: u64, quantile: f64) -> f64 {
        let mut seen = 0;
        let bucket = self.buckets.iter().position(|count| {
            seen += u64::from(*count);
            seen > 0 && seen as f64 >= answered as f64 * quantile
        });
        bucket.map_or(0.0, |bucket| (bucket as f64 / BUCKETS_PER_DOUBLING).exp2() / 1e3)
    }
}

impl SeriesBuilder {
    /// A call that covers several secrets is counted once.
    pub(crate) fn add(&mut self, operations: &[Operation]) {
        let mut calls = HashSet::new();
        for operation in operations {
            let own_key = operation.request.is_nil().then_some(&operation.key);
            let ended_ms = operation.returned_ns / 1_000_000;
            if !calls.insert((operation.request, own_key, operation.called_ns, operation.is_answered())) {
                continue;
            }
            let histogram = self.histogram_at(ended_ms);
            if operation.is_answered() {
                let latency_us = operation.returned_ns.saturating_sub(operation.called_ns) as f64 / 1e3;
                histogram.buckets[((latency_us.log2() * BUCKETS_PER_DOUBLING).round() as usize).min(BUCKETS - 1)] += 1;
            } else {
                histogram.failed += 1;
            }
        }
    }

    pub(crate) fn build(&self) -> Series {
        Series { slice_ms: self.slice_ms(), slices: self.slices.iter().map(Histogram::to_slice).collect() }
    }

    fn slice_ms(&self) -> u64 {
        1_000 << self.doublings
    }

    fn histogram_at(&mut self, at_ms: u64) -> &mut Histogram {
        while at_ms / self.slice_ms() >= SLICES_MAX as u64 {
            self.slices = self.slices.chunks(2).map(Histogram::sum).collect();
            self.doublings += 1;
        }
        let index = (at_ms / self.slice_ms()) as usize;
        self.slices.resize(self.slices.len().max(index + 1), Histogram::EMPTY);
        &mut self.slices[index]
    }
}

#[cfg(test)]
mod tests {
    use chaos_history::{Call, Outcome};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn each_call_is_counted_once_in_the_second_in_which_it_completed() {
        let operation = |request: u128, ended_ms: u64, outcome: Outcome| Operation {
            client: 0,
            request: Uuid::from_u128(request),
            record: None,
            called_ns: (ended_ms - 100) * 1_000_000,
            returned_ns: ended_ms * 1_000_000,
            key: "k".into(),
            call: Call::Get,
            outcome,
            message: String::new(),
        };
        let found = || Outcome::Refused { found: None };
        let mut builder = SeriesBuilder::default();
        builder.add(&[operation(1, 500, found()), operation(1, 500, found()), operation(2, 2_500, Outcome::Unknown)]);
        let series = builder.build();
        assert_eq!((series.slice_ms, series.slices.len()), (1_000, 3));
        assert_eq!((series.slices[0].answered, series.slices[2].failed), (1, 1));
        assert!((95.0..105.0).contains(&series.slices[0].p99_ms));

        builder.add(&[operation(3, 24 * 3_600_000, found())]);
        let day = builder.build();
        assert!(day.slices.len() <= SLICES_MAX);
        assert_eq!((day.slices[0].answered, day.slices[0].failed, day.slices.last().unwrap().answered), (1, 1, 1));
    }
}
