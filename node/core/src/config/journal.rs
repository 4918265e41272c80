//! Settings of the journal.

use serde::{Deserialize, Serialize};

/// How long records of the journal (audit log) stay on the nodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct JournalConfig {
    /// Age at which audit records are moved from the nodes to `backup.to`, in milliseconds (90 days are 7776000000). With 0, or without
    /// `backup.to`, all records stay on the nodes.
    pub keep_ms: u64,
}

impl JournalConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == JournalConfig::default()
    }
}
