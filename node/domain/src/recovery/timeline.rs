//! Timelines (the cluster's history since a restore or recovery): their roles, fork points and reserved versions.

use crate::ids::{EnvironmentName, Revision, SecretId, SecretPath};
use serde::{Deserialize, Serialize};

/// The epoch of a cluster that was never restored or recovered.
pub const BOOTSTRAP_EPOCH: u32 = 1;

/// Whether a timeline may change external systems.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimelineRole {
    /// The production timeline. Only it changes external databases, stores and backups.
    Live,
    /// A copy restored alongside the live timeline. It serves clients, but changes no external system.
    TestCopy,
    /// Replaced by a later live timeline. This is not in the replicated state: each node detects it by itself, even without a
    /// quorum.
    Superseded,
}

impl TimelineRole {
    /// Its name in the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            TimelineRole::Live => "live",
            TimelineRole::TestCopy => "test-copy",
            TimelineRole::Superseded => "superseded",
        }
    }
}

/// Where a timeline branched off, and which others it replaces.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// The last record that it shares with its parent.
    pub revision: Revision,
    /// The journal's chain at that record.
    pub chain: [u8; 32],
    /// Whether the timeline is a test copy, which supersedes no other.
    pub is_test_copy: bool,
    /// The epochs that must stop serving, ascending. Invariant: at most `limits::TIMELINES_MAX`.
    pub supersedes: Vec<u32>,
}

impl Fork {
    /// The role that the timeline starts with.
    #[must_use]
    pub fn role(&self) -> TimelineRole {
        if self.is_test_copy { TimelineRole::TestCopy } else { TimelineRole::Live }
    }
}

/// The highest version numbers that were given out after a restore point. Clients may remember them, so they are skipped.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedVersions {
    /// The environment of the secrets and keys.
    pub environment: EnvironmentName,
    /// For each path, the secret that was there and its newest version. The id is 0 if that secret was not restored.
    pub secrets: Vec<(SecretPath, SecretId, u64)>,
    /// For each transit key, its newest version.
    pub transit_keys: Vec<(SecretPath, u32)>,
}
