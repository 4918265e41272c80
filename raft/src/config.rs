//! Every limit and interval of replication, and the relations between them.

use std::{sync::Arc, time::Duration};

use openraft::SnapshotPolicy;

/// The largest payload that can be proposed. Batches stay far below it.
pub const PAYLOAD_BYTES_MAX: usize = 8 << 20;

/// An append message stops growing when its entries exceed this; so does one read of the log.
pub(crate) const APPEND_BYTES_MAX: usize = 2 << 20;

/// The largest message accepted from a peer.
pub(crate) const MESSAGE_BYTES_MAX: usize = 32 << 20;

/// Entries that one append message may hold.
const APPEND_ENTRIES_MAX: u64 = 1024;

/// Maximum entries applied between two publications of the state.
pub(crate) const APPLY_BATCH_MAX: usize = 1024;

/// The size of a snapshot chunk on the wire.
pub(crate) const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;

/// Connections that other nodes may have open here. Each keeps up to five: for votes and heartbeats, other short calls, appends, snapshots and
/// repairs.
pub(crate) const PEER_CONNECTIONS_MAX: usize = 256;

/// How long a TCP connection and its TLS handshake may take.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The ping interval and timeout of an idle connection. Without pings, replication would wait forever for a stream on a dead
/// connection.
pub(crate) const KEEP_ALIVE: Duration = Duration::from_millis(500);

/// How often the accepting side pings a silent connection. It only frees what a dead connection holds: the caller's own pings decide when it
/// reconnects.
pub(crate) const ACCEPTED_KEEP_ALIVE: Duration = Duration::from_secs(2);

/// The ping timeout of a bulk connection, where pings queue behind the data in flight: a second's worth at 2 Mbit/s. Votes and
/// heartbeats use a separate connection, so this does not delay elections.
pub(crate) const BULK_PING_TIMEOUT: Duration = Duration::from_secs(5);

/// How long the first answer on a new append stream may take, a connection and a TLS handshake included.
pub(crate) const STREAM_SETUP_TIMEOUT: Duration = Duration::from_secs(1);

/// A leader without a quorum is silent for this many maximum election timeouts, then probes for as long. Raft needs two: the
/// leader lease, and one timeout before a follower campaigns. The third allows time for the votes.
const QUIET_ELECTIONS: u32 = 3;

/// HTTP/2 windows, large enough for several full append messages in flight.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 8 << 20;
pub(crate) const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// The maximum HTTP/2 frame size. A snapshot in the usual 16 KiB frames costs a core, but a heartbeat may have to wait for one
/// frame.
pub(crate) const FRAME_BYTES: u32 = 128 << 10;

const _: () = {
    assert!(
        PAYLOAD_BYTES_MAX + APPEND_BYTES_MAX + (APPEND_ENTRIES_MAX as usize) * 64 < MESSAGE_BYTES_MAX,
        "an append that ends with the largest payload must fit a message"
    );
    assert!(SNAPSHOT_CHUNK_BYTES < STREAM_WINDOW_BYTES as usize);
    assert!(STREAM_WINDOW_BYTES <= CONNECTION_WINDOW_BYTES);
};

/// Replication settings. They should be the same on every node of a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaConfig {
    /// Appears in log lines.
    pub cluster: String,
    /// The leader's heartbeat interval.
    pub heartbeat: Duration,
    /// The election timeout is random between this and `election_max`. It starts once the leader lease, which lasts
    /// `election_max`, has expired.
    pub election_min: Duration,
    /// See [`election_min`](Self::election_min).
    pub election_max: Duration,
    /// How long a read barrier waits for a quorum to confirm the leader.
    pub barrier_timeout: Duration,
    /// A snapshot is taken after this many applied entries, unless `snapshot_bytes` is reached first.
    pub snapshot_entries: u64,
    /// A snapshot is taken after this many bytes of log, unless `snapshot_entries` is reached first.
    pub snapshot_bytes: u64,
    /// How often to check whether a snapshot is due.
    pub snapshot_check: Duration,
    /// Entries retained although a snapshot covers them, so that a briefly absent node can catch up from the log.
    pub entries_kept: u64,
    /// Disk space of the log. It takes precedence over `snapshot_bytes`, `entries_kept` and [`hold_log`](crate::Replica::hold_log).
    /// Entries that no snapshot contains are never removed, so the log exceeds it while snapshots fail or cannot keep up.
    pub log_bytes_max: u64,
    /// A learner may be promoted when it lacks at most this many entries.
    pub learner_lag_max: u64,
    /// The timeout for sending, verifying and installing a snapshot; openraft allows three quarters of it. It is meant for a live
    /// connection without progress, since a dead one fails much sooner.
    pub snapshot_install_timeout: Duration,
    /// If one log write takes longer than this, a leader stops its heartbeats and tries to transfer leadership.
    pub disk_stall: Duration,
}

impl Default for ReplicaConfig {
    /// The intervals come from a measurement of failover (killed leader, load on, until the next write is acknowledged, three
    /// nodes on two cores): heartbeat 50 ms and election 150–300 ms gave p50 525 ms and at most 600 ms; 300–600 ms gave 1.14 s
    /// and misses the target of 1 s. The outage is the lease (`election_max`) plus one random wait plus two rounds of votes, so
    /// 200–350 ms stays under 0.8 s, and leaves a leader four heartbeats before anybody suspects it.
    fn default() -> ReplicaConfig {
        ReplicaConfig {
            cluster: "holdfast".to_owned(),
            heartbeat: Duration::from_millis(50),
            election_min: Duration::from_millis(200),
            election_max: Duration::from_millis(350),
            barrier_timeout: Duration::from_secs(2),
            snapshot_entries: 500_000,
            snapshot_bytes: 256 << 20,
            snapshot_check: Duration::from_secs(1),
            entries_kept: 10_000,
            log_bytes_max: 1 << 30,
            learner_lag_max: 1_000,
            // 100 GB at 50 Mbit/s take four and a half hours.
            snapshot_install_timeout: Duration::from_secs(12 * 60 * 60),
            disk_stall: Duration::from_secs(1),
        }
    }
}

impl ReplicaConfig {
    /// Growth of the log after which a snapshot or a backup must begin, so that it ends before the log is at its limit.
    #[must_use]
    pub fn log_growth_bytes_max(&self) -> u64 {
        self.log_bytes_max / 4
    }

    /// The longest log that is kept for [`hold_log`](crate::Replica::hold_log). The rest of the limit is for the partly used segments
    /// at both ends, the spare one, and the writes between two checks.
    pub(crate) fn held_bytes_max(&self) -> u64 {
        self.log_bytes_max / 4 * 3
    }

    /// The size limit for the entries that `entries_kept` retains, since they are read at every startup.
    pub(crate) fn kept_bytes_max(&self) -> u64 {
        self.log_bytes_max / 16
    }

    pub(crate) fn to_openraft(&self) -> Result<Arc<openraft::Config>, openraft::ConfigError> {
        let config = openraft::Config {
            cluster_name: self.cluster.clone(),
            heartbeat_interval: millis(self.heartbeat),
            election_timeout_min: millis(self.election_min),
            election_timeout_max: millis(self.election_max),
            install_snapshot_timeout: millis(self.snapshot_install_timeout),
            max_payload_entries: APPEND_ENTRIES_MAX,
            replication_lag_threshold: self.learner_lag_max,
            // `compaction` triggers snapshots: it also counts bytes, and a failure does not stop the node.
            snapshot_policy: SnapshotPolicy::Never,
            // The `compaction` module purges instead, because it also honors log holds.
            max_in_snapshot_log_to_keep: u64::MAX,
            purge_batch_size: 1,
            enable_pre_vote: Some(true),
            // A restarted leader must be re-elected, because its stored `committed` may be stale.
            enable_leader_restore: Some(false),
            // A leader that can send but not receive must pause, so that its followers can elect another.
            quorum_loss_probe_interval: Some(millis(self.election_max * QUIET_ELECTIONS)),
            backoff: Some("20ms 40ms 80ms ...200ms".to_owned()),
            ..openraft::Config::default()
        };
        config.validate().map(Arc::new)
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_are_accepted() {
        ReplicaConfig::default().to_openraft().unwrap();
    }

    #[test]
    fn an_election_timeout_within_a_heartbeat_is_refused() {
        let config = ReplicaConfig { election_min: Duration::from_millis(50), ..ReplicaConfig::default() };
        assert!(config.to_openraft().is_err());
    }
}
