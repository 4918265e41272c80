//! Settings of snapshots for disaster recovery.

use serde::{Deserialize, Serialize};

/// Where snapshots go, and how often.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupConfig {
    /// Backup location for snapshots: a directory, `file:///path` or `s3://bucket/prefix`. Every node must reach it. Credentials come from
    /// the environment (`HOLDFAST_S3_ACCESS_KEY_ID` …). Without this setting no scheduled snapshots are saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Time between two full snapshots, in milliseconds.
    pub full_every_ms: u64,
    /// Time between two incremental snapshots, in milliseconds. 0 means full snapshots only.
    pub incremental_every_ms: u64,
    /// Number of full snapshots to keep, with their incremental ones. Older ones are deleted after each full snapshot. 0 keeps all.
    pub keep: u32,
    /// Snapshots younger than this are never deleted, in milliseconds.
    pub keep_ms: u64,
    /// Health warns when the last reported restore drill is older than this, in milliseconds. 0 disables the warning.
    pub drill_every_ms: u64,
}

const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

impl Default for BackupConfig {
    fn default() -> BackupConfig {
        BackupConfig {
            to: None,
            full_every_ms: DAY_MS,
            incremental_every_ms: 15 * MINUTE_MS,
            keep: 7,
            keep_ms: 7 * DAY_MS,
            drill_every_ms: 31 * DAY_MS,
        }
    }
}

impl BackupConfig {
    /// How often a snapshot of any kind is due, in milliseconds.
    pub fn due_every_ms(&self) -> u64 {
        match self.incremental_every_ms {
            0 => self.full_every_ms,
            often => often.min(self.full_every_ms),
        }
    }

    pub(super) fn check(&self) -> Result<(), super::ConfigError> {
        if self.full_every_ms == 0 {
            let cause = "use at least 1; to disable backups, leave backup.to unset".to_owned();
            return Err(super::ConfigError::Value { key: "backup.full_every_ms", cause });
        }
        Ok(())
    }
}
