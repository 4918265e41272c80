//! OpenTelemetry tracing settings.

use super::ConfigError;
use serde::{Deserialize, Serialize};

/// Traces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct TelemetryConfig {
    /// URL of an OpenTelemetry collector (OTLP over HTTP), such as `http://127.0.0.1:4318`. It receives a trace of each request, without
    /// the names of secrets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub otlp: Option<String>,
}

impl TelemetryConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == TelemetryConfig::default()
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let is_address = |address: &String| {
            reqwest::Url::parse(address).is_ok_and(|url| {
                // A password in the URL would be exposed wherever the settings are shown.
                ["http", "https"].contains(&url.scheme())
                    && url.has_host()
                    && url.username().is_empty()
                    && url.password().is_none()
            })
        };
        if self.otlp.as_ref().is_none_or(is_address) {
            return Ok(());
        }
        Err(ConfigError::Value { key: "telemetry.otlp", cause: "use http://host:port".to_owned() })
    }
}
