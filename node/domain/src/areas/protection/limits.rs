//! Limits of detection and protection.

use std::ops::RangeInclusive;

pub(super) const MINUTE_MS: u64 = 60 * 1000;
pub(super) const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The allowed range of a rule's counting window.
pub const WINDOW_MS: RangeInclusive<u64> = MINUTE_MS..=DAY_MS;
/// The allowed range of a measure's duration.
pub const DURATION_MS: RangeInclusive<u64> = 1000..=7 * DAY_MS;
/// The longest learning period before a principal's baseline applies.
pub const LEARNING_MS_MAX: u64 = 28 * DAY_MS;
/// Baselines cover at least this time, so that they include monthly jobs.
pub const BASELINE_MS: u64 = 35 * DAY_MS;
/// The highest limit on distinct secrets.
pub const DISTINCT_SECRETS_MAX: u32 = 100_000;
/// The maximum number of reads, across all principals, that are tracked for the limit on distinct secrets. Beyond it, the oldest
/// are dropped early.
pub const COUNTED_READS_MAX: usize = 1_000_000;
/// The most unexpired silences.
pub const SILENCES_MAX: usize = 256;
/// How long a silence lasts unless its author sets a time.
pub const SILENCE_MS_DEFAULT: u64 = DAY_MS;
/// The longest silence.
pub const SILENCE_MS_MAX: u64 = 366 * DAY_MS;
/// Canaries in a cluster.
pub const CANARIES_MAX: usize = 1_000;
/// Measures that the cluster remembers. The audit log keeps older ones.
pub const MEASURES_MAX: usize = 10_000;
/// The maximum number of alerts that await escalation.
pub const ESCALATIONS_MAX: usize = 1_000;
/// The action `rotate` covers what the principal has read since this long before the measure.
pub const ROTATE_LOOKBACK_MS: u64 = DAY_MS;
