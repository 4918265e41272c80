//! A latency histogram with logarithmic buckets that are at most 1.6 % wide. The maximum is stored exactly.

use std::time::Duration;

/// Each power of two is divided into `2^SUB_BUCKET_BITS` buckets.
const SUB_BUCKET_BITS: u32 = 6;
const SUB_BUCKETS: usize = 1 << SUB_BUCKET_BITS;

/// The distribution of recorded durations.
#[derive(Clone, Debug, Default)]
pub(crate) struct Histogram {
    /// The count of each bucket, up to the highest one in use.
    counts: Vec<u64>,
    count: u64,
    longest_ns: u64,
}

impl Histogram {
    pub(crate) fn record(&mut self, elapsed: Duration) {
        let ns = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        let index = bucket(ns);
        if index >= self.counts.len() {
            self.counts.resize(index + 1, 0);
        }
        self.counts[index] += 1;
        self.count += 1;
        self.longest_ns = self.longest_ns.max(ns);
    }

    pub(crate) fn add(&mut self, other: &Histogram) {
        if other.counts.len() > self.counts.len() {
            self.counts.resize(other.counts.len(), 0);
        }
        self.counts.iter_mut().zip(&other.counts).for_each(|(sum, part)| *sum += part);
        self.count += other.count;
        self.longest_ns = self.longest_ns.max(other.longest_ns);
    }

    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    /// The duration, in microseconds, that `share` of all durations do not exceed; 0 if the histogram is empty.
    pub(crate) fn quantile_us(&self, share: f64) -> f64 {
        let rank = ((self.count as f64 * share).ceil() as u64).max(1);
        let mut seen = 0;
        let index = self.counts.iter().position(|count| {
            seen += count;
            seen >= rank
        });
        index.map_or(0.0, |index| midpoint_ns(index).min(self.longest_ns) as f64 / 1000.0)
    }

    pub(crate) fn longest_us(&self) -> f64 {
        self.longest_ns as f64 / 1000.0
    }
}

fn bucket(ns: u64) -> usize {
    let shift = (63 - (ns | 1).leading_zeros()).saturating_sub(SUB_BUCKET_BITS);
    // There are at most 59 groups of 64 buckets, so the index fits into any `usize`.
    shift as usize * SUB_BUCKETS + (ns >> shift) as usize
}

fn midpoint_ns(bucket: usize) -> u64 {
    let shift = (bucket / SUB_BUCKETS).saturating_sub(1);
    let top = (bucket - shift * SUB_BUCKETS) as u64;
    (top << shift) + ((1 << shift) >> 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bucket_is_narrow_and_contains_its_midpoint() {
        for ns in (0..64).flat_map(|power| [1_u64 << power, (1 << power) + (1 << power) / 3]) {
            let midpoint = midpoint_ns(bucket(ns));
            assert_eq!(bucket(midpoint), bucket(ns), "{ns}");
            assert!(midpoint.abs_diff(ns) as f64 <= 0.016 * ns as f64, "{ns} {midpoint}");
        }
    }

    #[test]
    fn quantiles_match_the_recorded_durations() {
        let mut low = Histogram::default();
        let mut high = Histogram::default();
        (1..=500).for_each(|us| low.record(Duration::from_micros(us)));
        (501..=1000).for_each(|us| high.record(Duration::from_micros(us)));
        low.add(&high);
        assert!((low.quantile_us(0.5) - 500.0).abs() < 8.0);
        assert!((low.quantile_us(0.99) - 990.0).abs() < 16.0);
        assert!((low.longest_us() - 1000.0).abs() < f64::EPSILON);
    }

    #[test]
    fn a_quantile_of_an_empty_histogram_is_zero() {
        assert!(Histogram::default().quantile_us(0.5).abs() < f64::EPSILON);
    }
}
