//! Settings of the journal.

use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// How long records of the journal (audit log) stay on the nodes, and where they are copied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct JournalConfig {
    /// Age at which audit records are moved from the nodes to `backup.to`, in milliseconds (90 days are 7776000000). 0 sets no age limit.
    pub keep_ms: u64,
    /// With `true`, records of any age are moved when disk space is low. `holdfast install` sets it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub archive_on_low_space: Option<bool>,
    /// Time between two copies of new audit records to `backup.to`, in milliseconds. A restored cluster gets its history from them. 0
    /// disables the copies.
    pub copy_every_ms: u64,
    /// The only directory in which audit streams of the kind `file` may write. Without this setting it is `streams` in the data directory.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stream_directory: Option<PathBuf>,
}

impl Default for JournalConfig {
    fn default() -> JournalConfig {
        JournalConfig { keep_ms: 0, archive_on_low_space: None, copy_every_ms: 10_000, stream_directory: None }
    }
}

impl JournalConfig {
    /// Whether records are archived at all, given a backup location.
    pub fn archives(&self) -> bool {
        self.keep_ms > 0 || self.archives_on_low_space()
    }

    pub(crate) fn archives_on_low_space(&self) -> bool {
        self.archive_on_low_space == Some(true)
    }

    pub(super) fn is_default(&self) -> bool {
        *self == JournalConfig::default()
    }
}
