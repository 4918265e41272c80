//! Raft settings.

use serde::{Deserialize, Serialize};

/// Space is freed by whole segments, so a log at its limit has at least this many.
const LOG_SEGMENTS_MIN: u64 = 16;

/// Intervals and sizes of replication.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ReplicationConfig {
    /// Time between two heartbeats of the leader, in milliseconds. Keep it longer than a round trip between voters.
    pub heartbeat_ms: u64,
    /// Minimum election timeout, in milliseconds: at least two heartbeats. A follower that hears no leader starts an election after a
    /// random time between the minimum and the maximum.
    pub election_min_ms: u64,
    /// Maximum election timeout, in milliseconds.
    pub election_max_ms: u64,
    /// Number of Raft log entries after which the node writes a snapshot. 0 means the default.
    pub snapshot_entries: u64,
    /// Size of the Raft log, in bytes, at which the node writes a snapshot earlier. 0 means the default.
    pub snapshot_bytes: u64,
    /// Entries that stay in the log after a snapshot, for nodes that lag. They take at most a sixteenth of `log_bytes_max`.
    pub entries_kept: u64,
    /// Disk space of the Raft log, in bytes: at least 4 MiB. The node writes a snapshot after a quarter of it at the latest, and removes
    /// older entries even if a follower, standby or backup still needs them. Without this setting it is 1 GiB, or four times
    /// `snapshot_bytes` if that is more.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub log_bytes_max: Option<u64>,
}

impl Default for ReplicationConfig {
    fn default() -> ReplicationConfig {
        let defaults = raft::ReplicaConfig::default();
        let ms = |duration: std::time::Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        ReplicationConfig {
            heartbeat_ms: ms(defaults.heartbeat),
            election_min_ms: ms(defaults.election_min),
            election_max_ms: ms(defaults.election_max),
            snapshot_entries: defaults.snapshot_entries,
            snapshot_bytes: defaults.snapshot_bytes,
            entries_kept: defaults.entries_kept,
            log_bytes_max: None,
        }
    }
}

impl ReplicationConfig {
    pub fn replica(&self, cluster: &str) -> raft::ReplicaConfig {
        let ms = std::time::Duration::from_millis;
        let defaults = raft::ReplicaConfig::default();
        // Taken literally, 0 would cause a snapshot every second. As "no limit", it would let the log fill the disk.
        let or_default = |limit: u64, default: u64| if limit == 0 { default } else { limit };
        raft::ReplicaConfig {
            cluster: cluster.to_owned(),
            heartbeat: ms(self.heartbeat_ms),
            election_min: ms(self.election_min_ms),
            election_max: ms(self.election_max_ms),
            snapshot_entries: or_default(self.snapshot_entries, defaults.snapshot_entries),
            snapshot_bytes: or_default(self.snapshot_bytes, defaults.snapshot_bytes),
            entries_kept: self.entries_kept,
            log_bytes_max: self.log_bytes_max.unwrap_or(defaults.log_bytes_max.max(self.snapshot_bytes.saturating_mul(4))),
            ..defaults
        }
    }

    /// The size of the Raft log's segments, given `storage.segment_bytes`.
    pub(crate) fn log_segment_bytes(&self, configured: u64) -> u64 {
        configured.min(self.replica("").log_bytes_max / LOG_SEGMENTS_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_explicit_log_limit_overrides_the_snapshot_size() {
        let rare = ReplicationConfig { snapshot_bytes: 2 << 30, ..ReplicationConfig::default() };
        assert_eq!((rare.replica("a").log_growth_bytes_max(), rare.log_segment_bytes(16 << 20)), (2 << 30, 16 << 20));
        let small = ReplicationConfig { log_bytes_max: Some(64 << 20), ..rare };
        assert_eq!((small.replica("a").log_growth_bytes_max(), small.log_segment_bytes(16 << 20)), (16 << 20, 4 << 20));
    }

    #[test]
    fn nobody_has_a_snapshot_taken_each_second_by_a_zero() {
        let zeros = ReplicationConfig { snapshot_entries: 0, snapshot_bytes: 0, ..ReplicationConfig::default() };
        assert_eq!(zeros.replica("a"), ReplicationConfig::default().replica("a"));
        let few = ReplicationConfig { snapshot_entries: 3, ..ReplicationConfig::default() };
        assert_eq!(few.replica("a").snapshot_entries, 3);
    }

    #[test]
    fn a_large_snapshot_has_time_to_arrive_over_a_far_link() {
        const BYTES: u64 = 100_000_000_000;
        const BITS_PER_SECOND: u64 = 50_000_000;
        let limit = ReplicationConfig::default().replica("a").snapshot_install_timeout;
        // openraft gives the transfer three quarters of it.
        assert!(BYTES * 8 / BITS_PER_SECOND < limit.as_secs() * 3 / 4, "{limit:?}");
    }
}
