//! Settings of the web UI.

use super::ConfigError;
use serde::{Deserialize, Serialize};

/// The web UI, served at `/ui/` on the client port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct UiConfig {
    /// Serve the web UI. If false, this node serves no pages and accepts no session cookies.
    pub enabled: bool,
    /// Log a browser out after this many seconds without user activity: 5 to 86,400.
    pub idle_timeout_seconds: u64,
}

impl Default for UiConfig {
    fn default() -> UiConfig {
        UiConfig { enabled: true, idle_timeout_seconds: 900 }
    }
}

impl UiConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == UiConfig::default()
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if (5..=86_400).contains(&self.idle_timeout_seconds) {
            return Ok(());
        }
        Err(ConfigError::Value { key: "ui.idle_timeout_seconds", cause: "use 5 to 86400".into() })
    }
}
