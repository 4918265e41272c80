//! PKI roles, which constrain the certificates that can be requested.

use super::certificate_spec::{Subject, check_texts, is_hostname};
use super::key_kind::PkiKeyKind;
use super::usages::Usages;
use crate::glob::is_match;
use crate::ids::{PkiName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// The names that a role allows in certificates.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameRules {
    /// The allowed domains, such as `example.org`, to which the following flags refer.
    pub domains: Vec<String>,
    /// Allows the domains themselves.
    pub bare: bool,
    /// Allows their subdomains.
    pub subdomains: bool,
    /// Treats `*` in a domain as a glob that matches any text.
    pub globs: bool,
    /// Also allows `localhost` and `localdomain`.
    pub localhost: bool,
    /// Allows wildcard names such as `*.example.org`, subject to the other rules.
    pub wildcards: bool,
    /// Allows any domain.
    pub any: bool,
    /// Requires valid hostnames.
    pub hosts_only: bool,
    /// Allows IP address SANs.
    pub ips: bool,
    /// Patterns of the allowed URI SANs; `*` matches any text.
    pub uris: Vec<String>,
}

/// The constraints and defaults for certificates issued under one role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiRole {
    /// The role's name within its CA.
    pub name: PkiName,
    /// The allowed names.
    pub names: NameRules,
    /// Whether a common name is required.
    pub requires_common_name: bool,
    /// The required key algorithm and minimum size; `None` for any algorithm.
    pub key: Option<PkiKeyKind>,
    /// The key usages and extended key usages.
    pub usages: Usages,
    /// The subject attributes other than the common name.
    pub subject: Subject,
    /// The default TTL in milliseconds; 0 means 32 days.
    pub ttl_ms: u64,
    /// The maximum TTL in milliseconds; 0 if the role sets none.
    pub ttl_ms_max: u64,
    /// How far `notBefore` is backdated to allow for clock skew, in milliseconds.
    pub backdated_ms: u64,
    /// The id or name of the signing issuer; empty for the default issuer.
    pub issuer: String,
    /// Uses the common name from the CSR (Vault's `use_csr_common_name`).
    pub takes_common_name: bool,
    /// Uses the SANs from the CSR (Vault's `use_csr_sans`).
    pub takes_names: bool,
    /// Certificates are recorded only in the journal, so they cannot be listed or revoked (Vault's `no_store`).
    pub keeps_none: bool,
    /// Vault clients get a lease with each certificate. Revoking the lease revokes the certificate.
    pub leased: bool,
    /// Starts at 1 and increases with each change.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Marks the unrestricted role that is used for signing without role constraints. Invariant: false for stored roles.
    pub is_boundless: bool,
}

impl PkiRole {
    /// A role that allows nothing yet.
    #[must_use]
    pub fn new(name: PkiName) -> PkiRole {
        PkiRole {
            name,
            names: NameRules::default(),
            requires_common_name: true,
            key: None,
            usages: Usages::default(),
            subject: Subject::new(),
            ttl_ms: 0,
            ttl_ms_max: 0,
            backdated_ms: 30_000,
            issuer: String::new(),
            takes_common_name: true,
            takes_names: true,
            keeps_none: false,
            leased: false,
            version: 0,
            updated: Stamp(0),
            is_boundless: false,
        }
    }

    /// Returns a role that allows any certificate, with the TTLs of `template` if it is given.
    #[must_use]
    pub fn unrestricted(template: Option<&PkiRole>) -> PkiRole {
        let names = NameRules { any: true, wildcards: true, ips: true, uris: vec!["*".to_owned()], ..NameRules::default() };
        let base = match template {
            Some(template) => template.clone(),
            None => PkiRole::new(PkiName::parse("any").expect("it is a name")),
        };
        PkiRole { names, requires_common_name: false, key: None, is_boundless: true, ..base }
    }

    /// Validates the role.
    ///
    /// # Errors
    /// If a name list, text or TTL is out of bounds.
    pub fn check(&self) -> Result<(), Rejection> {
        let NameRules { domains, uris, .. } = &self.names;
        if domains.len() + uris.len() > limits::PKI_NAMES_MAX {
            return Err(Rejection::invalid(format!("a role can have at most {} domains and URIs", limits::PKI_NAMES_MAX)));
        }
        check_texts(domains.iter().chain(uris).chain(self.subject.values()).chain([&self.issuer]))?;
        if self.ttl_ms_max > limits::CERTIFICATE_MS_MAX || self.backdated_ms > limits::CERTIFICATE_MS_MAX {
            return Err(Rejection::invalid("a certificate can be valid for 50 years at most"));
        }
        if self.ttl_ms_max > 0 && self.ttl_ms > self.ttl_ms_max {
            return Err(Rejection::invalid("\"ttl\" value must be less than \"max_ttl\" value"));
        }
        Ok(())
    }

    pub(super) fn label(&self) -> String {
        if self.is_boundless { "a certificate".to_owned() } else { format!("role {}", self.name) }
    }

    pub(super) fn varying_bytes(&self) -> usize {
        let NameRules { domains, uris, .. } = &self.names;
        domains.iter().chain(uris).chain(self.subject.values()).map(|text| text.len() + 16).sum::<usize>() + 256
    }
}

impl NameRules {
    /// Whether this DNS name or email address is allowed.
    pub(super) fn allows(&self, name: &str) -> bool {
        let lowercase = name.to_ascii_lowercase();
        let (host, is_email) = match lowercase.split_once('@') {
            Some((_, host)) if host.contains('@') => return false,
            Some((_, host)) => (host, true),
            None => (lowercase.as_str(), false),
        };
        if self.hosts_only && !is_hostname(&host.replace('*', "x")) {
            return false;
        }
        // Strip the wildcard label, which must be the first.
        let (host, is_wildcard) = match host.split_once('.') {
            _ if !host.contains('*') => (host, false),
            Some((label, rest)) if !rest.contains('*') && label.matches('*').count() == 1 => (rest, true),
            _ => return false,
        };
        if is_wildcard && (is_email || !self.wildcards) {
            return false;
        }
        let is_subdomain = |domain: &str| {
            (is_wildcard && host == domain) || host.strip_suffix(domain).is_some_and(|prefix| prefix.ends_with('.'))
        };
        let is_local = |domain: &str| (host == domain && !is_wildcard) || (self.subdomains && is_subdomain(domain));
        self.any
            || (self.localhost && ["localhost", "localdomain"].into_iter().any(is_local))
            || self.domains.iter().map(|domain| domain.to_ascii_lowercase()).filter(|domain| !domain.is_empty()).any(|domain| {
                (self.bare && !is_wildcard && host == domain)
                    || (self.subdomains && is_subdomain(&domain))
                    || (self.globs && domain.contains('*') && is_match(&domain, &lowercase))
            })
    }

    pub(super) fn allows_uri(&self, uri: &str) -> bool {
        self.uris.iter().any(|allowed| is_match(allowed, uri))
    }
}
