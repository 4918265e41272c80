//! The settings of a store, parsed from its options.

use std::collections::BTreeMap;

use proto_cloud::aws::partition::service_address;
use proto_cloud::options::{Options, is_identifier, is_loopback};
use reqwest::{Certificate, Url};

use super::limits::{CA_BYTES_MAX, EXPIRY_DAYS_MAX, OPTION_BYTES_MAX};
use super::{StoreError, StoreKind};

/// The options of all kinds. They have the names of the flags of `holdfast store put`.
pub const OPTIONS: &[&str] = &[
    "endpoint",
    "ca-cert",
    "allow-http",
    "mount",
    "namespace",
    "engine",
    "auth-mount",
    "role",
    "region",
    "external-id",
    "kms-key",
    "auth-endpoint",
    "tenant",
    "client-id",
    "project",
    "expiry-days",
    "replica-locations",
    "keep-versions",
];

/// The validated settings of one store. They contain no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreSettings {
    /// Which API the store has.
    pub kind: StoreKind,
    pub(super) options: Options,
}

impl StoreSettings {
    /// Validates options without using the network. An empty option is an absent one.
    ///
    /// # Errors
    /// `Misconfigured` for an option that is missing, invalid, or has no effect for this kind.
    pub fn parse(kind: StoreKind, options: &BTreeMap<String, String>) -> Result<StoreSettings, StoreError> {
        let given = options.iter().map(|(name, value)| (name.clone(), value.trim().to_owned()));
        let mut settings = StoreSettings { kind, options: Options(given.filter(|(_, value)| !value.is_empty()).collect()) };
        let allows_http = settings.option("allow-http") == Some("true");
        for (name, value) in &mut settings.options.0 {
            let invalid = |why: &str| StoreError::misconfigured(format!("--{name} {why}"));
            if !kind_options(kind).contains(&name.as_str()) && !OPTIONS[..3].contains(&name.as_str()) {
                return Err(invalid(&format!("does not apply to {}", kind.product())));
            }
            *value = normalize(kind, name, value, allows_http).map_err(invalid)?;
        }
        settings.check_complete()?;
        Ok(settings)
    }

    /// Where requests for secrets go, without a trailing slash.
    #[must_use]
    pub fn address(&self) -> String {
        match (self.option("endpoint"), self.kind, self.option("region")) {
            (Some(endpoint), ..) => endpoint.to_owned(),
            (None, StoreKind::Aws, region) => service_address("secretsmanager", region.unwrap_or_default()),
            (None, _, Some(region)) => format!("https://secretmanager.{region}.rep.googleapis.com"),
            (None, _, None) => "https://secretmanager.googleapis.com".to_owned(),
        }
    }

    /// Whether secrets can be pushed to the store. Vault's static roles can only be read and rotated.
    #[must_use]
    pub fn can_write(&self) -> bool {
        self.option("engine") != Some("database")
    }

    /// Whether the store rotates secrets on request.
    #[must_use]
    pub fn can_rotate(&self) -> bool {
        self.kind == StoreKind::Aws || !self.can_write()
    }

    pub(super) fn option(&self, name: &str) -> Option<&str> {
        self.options.option(name)
    }

    pub(super) fn keeps_versions(&self) -> bool {
        self.option("keep-versions") == Some("true")
    }

    pub(super) fn mount(&self) -> &str {
        self.option("mount").unwrap_or(if self.can_write() { "secret" } else { "database" })
    }

    fn check_complete(&self) -> Result<(), StoreError> {
        let required = match self.kind {
            StoreKind::Vault => Some(("endpoint", "https://vault.example.com:8200")),
            StoreKind::Azure => Some(("endpoint", "https://NAME.vault.azure.net")),
            StoreKind::Aws => Some(("region", "eu-west-1")),
            StoreKind::Gcp => None,
        };
        if let Some((name, example)) = required.filter(|(name, _)| self.option(name).is_none()) {
            return Err(StoreError::misconfigured(format!("{} needs --{name}, such as {example}", self.kind.product())));
        }
        if self.option("external-id").is_some() && self.option("role").is_none() {
            return Err(StoreError::misconfigured("--external-id needs --role, the role to assume"));
        }
        if self.kind == StoreKind::Gcp {
            super::gcp::placement(self)?;
        }
        Ok(())
    }
}

fn kind_options(kind: StoreKind) -> &'static [&'static str] {
    match kind {
        StoreKind::Vault => &["mount", "namespace", "engine", "auth-mount", "role"],
        StoreKind::Aws => &["region", "role", "external-id", "kms-key", "auth-endpoint"],
        StoreKind::Azure => &["tenant", "client-id", "expiry-days", "auth-endpoint"],
        StoreKind::Gcp => &["project", "region", "replica-locations", "keep-versions", "kms-key", "auth-endpoint"],
    }
}

/// The value in its canonical form, or what is wrong with it. The value is never quoted: a URL may contain a password.
fn normalize(kind: StoreKind, name: &str, value: &str, allows_http: bool) -> Result<String, &'static str> {
    let require = |is_valid: bool, why: &'static str| if is_valid { Ok(value.to_owned()) } else { Err(why) };
    let is_region = |text: &str| {
        !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-')
    };
    match name {
        "ca-cert" if value.len() > CA_BYTES_MAX => Err("is longer than 64 KiB"),
        "ca-cert" => require(
            Certificate::from_pem_bundle(value.as_bytes()).is_ok_and(|found| !found.is_empty()) && !value.contains("PRIVATE KEY"),
            "must contain certificates in PEM format, and no private key",
        ),
        _ if value.len() > OPTION_BYTES_MAX => Err("is longer than 2048 bytes"),
        _ if value.chars().any(char::is_control) => Err("contains a control character"),
        "endpoint" | "auth-endpoint" => endpoint(kind, name == "endpoint", value, allows_http),
        "allow-http" | "keep-versions" => require(matches!(value, "true" | "false"), "must be true or false"),
        "engine" => require(matches!(value, "kv" | "database"), "must be kv or database"),
        "mount" | "auth-mount" | "namespace" => {
            let path = value.trim_matches('/');
            let path = if name == "auth-mount" { path.strip_prefix("auth/").unwrap_or(path) } else { path };
            if path.split('/').all(is_identifier) { Ok(path.to_owned()) } else { Err("must be a path such as team/secret") }
        }
        "region" => require(is_region(value), "must be the name of a region, such as eu-west-1 or europe-west1"),
        "replica-locations" => require(value.split(',').all(is_region), "must be a list such as europe-west1,europe-west4"),
        "expiry-days" => require(
            value.parse::<u64>().is_ok_and(|days| (1..=EXPIRY_DAYS_MAX).contains(&days)),
            "must be a number from 1 to 36500",
        ),
        "tenant" | "client-id" | "project" => require(is_identifier(value), "may contain only letters, digits and -_.:"),
        "role" if kind == StoreKind::Aws => {
            require(value.starts_with("arn:") && value.contains(":role/"), "must be like arn:aws:iam::111122223333:role/NAME")
        }
        _ => Ok(value.to_owned()),
    }
}

fn endpoint(kind: StoreKind, is_store: bool, text: &str, allows_http: bool) -> Result<String, &'static str> {
    let url = Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https") && url.has_host());
    let url = url.ok_or("must be a URL that starts with https://")?;
    if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
        return Err("must not contain a user, a password, a query or a fragment");
    }
    if url.scheme() == "http" && !allows_http && !is_loopback(&url) {
        return Err("uses http, which would send secrets unencrypted. Use https, or add --allow-http");
    }
    let address = url.as_str().trim_end_matches('/');
    let has_version = is_store && matches!(kind, StoreKind::Vault | StoreKind::Gcp) && url.path().contains("/v1");
    Ok(address.strip_suffix("/v1").filter(|_| has_version).unwrap_or(address).to_owned())
}
