//! A proxy and its settings.

use super::{AllowRule, KeyHeader, Origin, ProxyRequest, UrlVariable, variables};
use crate::ids::{EnvironmentName, IdentityName, SecretId, SecretPath, Stamp};
use crate::limits;
use crate::policy::Capability;
use crate::rejection::Rejection;
use proto_time::duration::exact;
use serde::{Deserialize, Serialize};

/// Each of these on a proxy shows its settings.
pub(crate) const SHOWING: [Capability; 4] = [Capability::Use, Capability::Metadata, Capability::Governance, Capability::Audit];

/// A credential proxy.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proxy {
    /// Its environment, which is also that of its secret.
    pub environment: EnvironmentName,
    /// Unique in its environment.
    pub name: IdentityName,
    /// The secret that holds the key. Another secret at the same path is never sent.
    pub secret: SecretId,
    /// The secret's path when the proxy was written. `State::proxy_secret_path` has the current one.
    pub path: SecretPath,
    /// What its author chose.
    pub settings: ProxySettings,
    /// It refuses calls until it is written again.
    pub is_paused: bool,
    /// The number of the record that last wrote it.
    pub version: u64,
    /// The time of that record.
    pub updated: Stamp,
}

/// Where a proxy sends the key, and for which requests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProxySettings {
    /// The field of the secret that holds the key. Empty means the whole value.
    pub field: String,
    /// The upstream server.
    pub origin: Origin,
    /// The allowed requests. Invariant: not empty.
    pub allow: Vec<AllowRule>,
    /// How the key is sent.
    pub header: KeyHeader,
    /// PEM certificates of the CAs that alone are trusted for the origin. Empty means the node's.
    pub upstream_ca: String,
    /// Variables that `holdfast run` sets to a placeholder.
    pub variables: Vec<String>,
    /// Variables that `holdfast run` sets to its local base URL.
    pub url_variables: Vec<UrlVariable>,
    /// The limit for each caller.
    pub rate_limit: Option<RateLimit>,
}

/// The most calls of one caller in a window, which begins with their first call.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateLimit {
    /// At least 1.
    pub calls: u32,
    /// The window's length.
    pub window_ms: u64,
}

/// The settings as a client sends them. `PutProxyRequest` describes the fields.
#[derive(Clone, Copy, Debug, Default)]
#[allow(missing_docs)]
pub struct SettingsText<'a> {
    pub field: &'a str,
    pub url: &'a str,
    pub allow: &'a [String],
    pub header: &'a str,
    pub basic_user: &'a str,
    pub upstream_ca: &'a str,
    pub variables: &'a [String],
    pub url_variables: &'a [String],
    pub rate_limit: u32,
    pub rate_window_ms: u64,
}

impl ProxySettings {
    /// Parses and checks all settings. The node checks that it can use the certificates in `upstream_ca`.
    ///
    /// # Errors
    /// If one is invalid. The error quotes no input, because that may contain a key.
    pub fn parse(text: &SettingsText<'_>) -> Result<ProxySettings, Rejection> {
        let max = limits::PROXY_TEXT_BYTES_MAX;
        if text.field.len() > max || text.field.contains(char::is_control) {
            return Err(Rejection::invalid(format!("the name of a field has at most {max} bytes, and no control characters")));
        }
        let origin = Origin::parse(text.url)?;
        let allow = parse_rules(text.allow)?;
        let header = KeyHeader::parse(text.header, text.basic_user)?;
        check_ca(text.upstream_ca)?;
        let url_variables = variables::parse(text.variables, text.url_variables)?;
        Ok(ProxySettings {
            field: text.field.to_owned(),
            origin,
            allow,
            header,
            upstream_ca: text.upstream_ca.to_owned(),
            variables: text.variables.to_vec(),
            url_variables,
            rate_limit: parse_rate_limit(text.rate_limit, text.rate_window_ms)?,
        })
    }

    /// The first rule that allows the request.
    #[must_use]
    pub fn rule_for(&self, request: &ProxyRequest) -> Option<&AllowRule> {
        self.allow.iter().find(|rule| rule.matches(request)).filter(|_| request.forbidden().is_none())
    }

    /// Whether these settings certainly allow every call that `other` allows, as often.
    pub(crate) fn allows_all_of(&self, other: &ProxySettings) -> bool {
        let is_as_fast = self
            .rate_limit
            .is_none_or(|own| other.rate_limit.is_some_and(|limit| limit.calls <= own.calls && limit.window_ms >= own.window_ms));
        is_as_fast && other.allow.iter().all(|narrow| self.allow.iter().any(|rule| rule.covers(narrow)))
    }
}

fn parse_rules(texts: &[String]) -> Result<Vec<AllowRule>, Rejection> {
    let max = limits::PROXY_RULES_MAX;
    if texts.is_empty() {
        return Err(Rejection::invalid("a proxy needs at least one rule for the requests that it allows, such as 'POST /v1/*'"));
    }
    if texts.len() > max {
        return Err(Rejection::invalid(format!("a proxy has at most {max} rules: combine some with *")));
    }
    let parse = |(text, number): (&String, usize)| {
        AllowRule::parse(text).map_err(|why| Rejection::invalid(format!("allow rule {number} is invalid: {why}")))
    };
    texts.iter().zip(1..).map(parse).collect()
}

fn check_ca(pem: &str) -> Result<(), Rejection> {
    let max = limits::CA_BUNDLE_BYTES_MAX;
    if pem.len() > max {
        Err(Rejection::invalid(format!("the upstream CA has at most {} KiB: give only the CA of this server", max >> 10)))
    } else if pem.contains("PRIVATE KEY") {
        Err(Rejection::invalid("the upstream CA contains a private key, which callers could read: give only the certificate"))
    } else if !pem.is_empty() && !pem.contains("-----BEGIN CERTIFICATE-----") {
        Err(Rejection::invalid("the upstream CA contains no PEM certificate"))
    } else {
        Ok(())
    }
}

fn parse_rate_limit(calls: u32, window_ms: u64) -> Result<Option<RateLimit>, Rejection> {
    let min = limits::PROXY_WINDOW_MS_MIN;
    let max = limits::PROXY_WINDOW_MS_MAX;
    match calls {
        0 if window_ms == 0 => Ok(None),
        0 => Err(Rejection::invalid("a rate limit allows at least 1 call: omit its window to have no limit")),
        _ if (min..=max).contains(&window_ms) => Ok(Some(RateLimit { calls, window_ms })),
        _ => Err(Rejection::invalid(format!("the window of a rate limit must be between {} and {}", exact(min), exact(max)))),
    }
}
