//! Settings of snapshots for disaster recovery.

use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Where snapshots go, and how often.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct BackupConfig {
    /// Backup location for snapshots: a directory, or an `s3://`, `gs://` or `az://` URL. Every node must reach it. Credentials come from
    /// the environment (`HOLDFAST_S3_ACCESS_KEY_ID` …). Without this setting no scheduled snapshots are saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// Time between two full snapshots, in milliseconds.
    pub full_every_ms: u64,
    /// Time between two incremental snapshots, in milliseconds. 0 means full snapshots only.
    pub incremental_every_ms: u64,
    /// Time between two uploads of new changes (the continuous backup), in milliseconds. Without this setting it is 3000. 0 disables
    /// them, and so does `incremental_every_ms = 0`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continuous_every_ms: Option<u64>,
    /// Number of full snapshots to keep, with their incremental ones. Older ones are deleted after each full snapshot. 0 keeps all.
    pub keep: u32,
    /// Snapshots younger than this are never deleted, in milliseconds.
    pub keep_ms: u64,
    /// Health warns when the last reported restore drill is older than this, in milliseconds. 0 disables the warning.
    pub drill_every_ms: u64,
}

/// Leaves most of the 10-second recovery point objective for the upload, or for an election.
const CONTINUOUS_EVERY_MS: u64 = 3000;
const MINUTE_MS: u64 = 60_000;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

impl Default for BackupConfig {
    fn default() -> BackupConfig {
        BackupConfig {
            to: None,
            full_every_ms: DAY_MS,
            incremental_every_ms: 15 * MINUTE_MS,
            continuous_every_ms: None,
            keep: 7,
            keep_ms: 7 * DAY_MS,
            drill_every_ms: 31 * DAY_MS,
        }
    }
}

impl BackupConfig {
    /// The period of the continuous backup, if it is enabled.
    pub fn continuous_every(&self) -> Option<Duration> {
        let every_ms = self.continuous_every_ms.unwrap_or(CONTINUOUS_EVERY_MS);
        (self.to.is_some() && self.incremental_every_ms > 0 && every_ms > 0).then(|| Duration::from_millis(every_ms))
    }

    /// How often a snapshot of any kind is due even in an idle cluster, in milliseconds.
    pub fn due_every_ms(&self) -> u64 {
        match self.incremental_every_ms {
            0 => self.full_every_ms,
            _ if self.continuous_every().is_some() => self.full_every_ms,
            every_ms => every_ms.min(self.full_every_ms),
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
