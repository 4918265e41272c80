//! Settings for running behind a reverse proxy or load balancer.

use super::ConfigError;
use super::text::redact;
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use tonic::codegen::http::Uri;

/// The public address of the cluster, and the reverse proxies in front of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct HttpConfig {
    /// The URL at which browsers reach the cluster, with any path prefix: `https://example.com/holdfast`. Alerts and invitations link to it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub public_url: Option<String>,
    /// Addresses or networks of the reverse proxies whose `X-Forwarded-For` header is trusted. In a flag or variable, separate them with commas.
    pub trusted_proxies: Vec<String>,
    /// Addresses or networks of the TCP load balancers whose PROXY protocol header (version 1 or 2) is trusted on the client port.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub proxy_protocol_from: Vec<String>,
}

impl HttpConfig {
    /// The public URL without a trailing slash.
    #[must_use]
    pub fn base_url(&self) -> Option<&str> {
        self.public_url.as_deref().map(|url| url.trim_end_matches('/')).filter(|url| !url.is_empty())
    }

    /// The path of the public URL: empty, or like `/holdfast`.
    #[must_use]
    pub fn path_prefix(&self) -> &str {
        let rest = self.base_url().and_then(|url| url.strip_prefix("https://")).unwrap_or_default();
        rest.find('/').map_or("", |start| &rest[start..])
    }

    /// The link to a page of the web UI. The page is in the fragment, which browsers send to no server.
    #[must_use]
    pub fn link(&self, page: &str) -> Option<String> {
        self.base_url().map(|url| format!("{url}/ui/#/{page}"))
    }

    /// The networks of `trusted_proxies`.
    #[must_use]
    pub fn trusted_networks(&self) -> Vec<IpNet> {
        self.trusted_proxies.iter().filter_map(|text| network(text)).collect()
    }

    /// The networks of `proxy_protocol_from`.
    #[must_use]
    pub fn proxy_protocol_networks(&self) -> Vec<IpNet> {
        self.proxy_protocol_from.iter().filter_map(|text| network(text)).collect()
    }

    pub(super) fn is_default(&self) -> bool {
        *self == HttpConfig::default()
    }

    pub(super) fn check(&self) -> Result<(), ConfigError> {
        let proxies = self.trusted_proxies.iter().map(|text| ("http.trusted_proxies", text));
        for (key, text) in proxies.chain(self.proxy_protocol_from.iter().map(|text| ("http.proxy_protocol_from", text))) {
            let cause = match network(text) {
                None => format!("{:?} is not an IP address or a network such as 10.0.0.0/24", redact(text)),
                Some(all) if all.prefix_len() == 0 => {
                    format!("{text} would let every client choose its address: list only the proxies")
                }
                Some(_) => continue,
            };
            return Err(ConfigError::Value { key, cause });
        }
        self.check_url().map_err(|cause| ConfigError::Value { key: "http.public_url", cause: cause.into() })
    }

    fn check_url(&self) -> Result<(), &'static str> {
        let Some(url) = self.base_url() else { return Ok(()) };
        if !url.starts_with("https://") {
            return Err("it must start with https://, because the web UI does not work over plain HTTP");
        }
        let has_host = url.parse::<Uri>().is_ok_and(|uri| uri.host().is_some_and(|host| !host.is_empty()));
        let is_plain = url.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._~/:[]".contains(&byte));
        let segments: Vec<&str> = self.path_prefix().split('/').skip(1).collect();
        if !has_host || !is_plain || segments.iter().any(|segment| matches!(*segment, "" | "." | "..")) {
            return Err("write https://HOST[:PORT][/PREFIX], without a user name, query or fragment");
        }
        match segments[..] {
            [.., "ui"] => Err("leave out /ui, which is added to it"),
            ["api" | "ui" | "v1" | "metrics" | "health" | "healthz" | "readyz", ..] => {
                Err("its path cannot start with one that Holdfast serves itself")
            }
            _ => Ok(()),
        }
    }
}

fn network(text: &str) -> Option<IpNet> {
    node_domain::networks::parse(text).or_else(|| text.parse::<IpAddr>().ok().map(|address| address.to_canonical().into()))
}
