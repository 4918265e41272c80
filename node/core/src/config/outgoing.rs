//! Proxy and CA settings for outbound requests.

use super::ConfigError;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::PathBuf;

/// How a node reaches webhooks and identity providers.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct OutgoingConfig {
    /// File of CA certificates (PEM) to trust in addition to the system's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ca: Option<PathBuf>,
    /// Address of a proxy: `http://proxy.example.org:3128`, or `http://name:password@proxy.example.org:3128`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proxy: Option<String>,
    /// Hosts, domains and networks that are reached without the proxy, separated by commas: `.svc,10.0.0.0/8`. The local machine never uses
    /// the proxy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub no_proxy: Option<String>,
}

/// The proxy's address may hold a password.
impl fmt::Debug for OutgoingConfig {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let OutgoingConfig { ca, proxy, no_proxy } = self;
        let has_proxy = proxy.is_some();
        formatter
            .debug_struct("OutgoingConfig")
            .field("ca", ca)
            .field("has_proxy", &has_proxy)
            .field("no_proxy", no_proxy)
            .finish()
    }
}

impl OutgoingConfig {
    pub(super) fn is_default(&self) -> bool {
        *self == OutgoingConfig::default()
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let is_address = |proxy: &String| {
            reqwest::Url::parse(proxy).is_ok_and(|url| ["http", "https"].contains(&url.scheme()) && url.has_host())
        };
        if self.proxy.as_ref().is_none_or(is_address) {
            return Ok(());
        }
        Err(ConfigError::Value { key: "outgoing.proxy", cause: "use http://host:port".to_owned() })
    }
}
