//! Settings of signed checkpoints.

use super::ConfigError;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// When checkpoints of the journal (audit log) are signed, and where they are published.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CheckpointsConfig {
    /// Time between two checkpoints, in milliseconds: at least 1000. With 0 they are signed only on demand.
    pub every_ms: u64,
    /// Where the leader publishes checkpoints: a directory, or an `s3://`, `gs://` or `az://` URL. Credentials come from the environment,
    /// as for `backup.to`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
    /// An HTTP or HTTPS URL to which the leader posts checkpoints.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub webhook: Option<String>,
    /// A witness policy file (C2SP tlog-policy). The leader has each of its witnesses cosign the checkpoints. It needs `every_ms`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub witnesses: Option<PathBuf>,
}

impl CheckpointsConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == CheckpointsConfig::default()
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if (1..1000).contains(&self.every_ms) {
            return Err(ConfigError::Value {
                key: "checkpoints.every_ms",
                cause: "use at least 1000, or 0 for no schedule".into(),
            });
        }
        if self.webhook.as_ref().is_some_and(|url| !url.starts_with("https://") && !url.starts_with("http://")) {
            return Err(ConfigError::Value { key: "checkpoints.webhook", cause: "use a URL that begins with https://".into() });
        }
        if self.witnesses.is_some() && self.every_ms == 0 {
            let cause = "witnesses see only signed checkpoints: also set checkpoints.every_ms, for example to 600000".into();
            return Err(ConfigError::Value { key: "checkpoints.witnesses", cause });
        }
        Ok(())
    }
}
