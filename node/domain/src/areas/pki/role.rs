//! Which certificates can be asked for.

use super::certificate_spec::{Subject, check_texts, is_hostname};
use super::key_kind::PkiKeyKind;
use super::usages::Usages;
use crate::glob::is_match;
use crate::ids::{PkiName, Stamp};
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// Names that certificates of a role may be for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameRules {
    /// What the others of this list speak of: `example.org`.
    pub domains: Vec<String>,
    /// The domains themselves.
    pub bare: bool,
    /// Names below them.
    pub subdomains: bool,
    /// Domains with a `*` in them stand for any text there.
    pub globs: bool,
    /// `localhost`, besides the domains.
    pub localhost: bool,
    /// Names such as `*.example.org`, where the name without the star would be allowed.
    pub wildcards: bool,
    /// Every name there is.
    pub any: bool,
    /// Nothing but names that a host can have.
    pub hosts_only: bool,
    /// Addresses.
    pub ips: bool,
    /// URIs that fit one of these; a `*` stands for any text.
    pub uris: Vec<String>,
}

/// Certificates that can be asked for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiRole {
    /// Its name in its authority.
    pub name: PkiName,
    /// Names that certificates are for.
    pub names: NameRules,
    /// Whether each has a common name.
    pub requires_common_name: bool,
    /// The kind of their keys, and the least size; any where nothing is said.
    pub key: Option<PkiKeyKind>,
    /// What they are used for.
    pub usages: Usages,
    /// What they say of whom they are about, besides the common name.
    pub subject: Subject,
    /// How long they are valid where nobody says it, in milliseconds; 0: 32 days.
    pub ttl_ms: u64,
    /// How long at most; 0: as long as who signs them.
    pub ttl_ms_max: u64,
    /// How long before they are made they begin, for machines whose clocks are behind, in milliseconds.
    pub backdated_ms: u64,
    /// Which certificate of the authority signs them: its id or its name; empty for the one that signs where none is named.
    pub issuer: String,
    /// A request may say the common name by itself.
    pub takes_common_name: bool,
    /// A request may say the other names by itself.
    pub takes_names: bool,
    /// Certificates stand in the journal alone: they cannot be listed, nor revoked.
    pub keeps_none: bool,
    /// Clients of Vault are given a lease with each certificate: whoever ends it revokes the certificate.
    pub leased: bool,
    /// Counts changes, from 1.
    pub version: u64,
    /// When it last changed.
    pub updated: Stamp,
    /// Invariant: no stored role is. It allows everything: for whoever may sign without a role.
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

    /// Everything that can be signed, with the times of a role where one is named.
    #[must_use]
    pub fn unrestricted(template: Option<&PkiRole>) -> PkiRole {
        let names = NameRules { any: true, wildcards: true, ips: true, uris: vec!["*".to_owned()], ..NameRules::default() };
        let base = match template {
            Some(template) => template.clone(),
            None => PkiRole::new(PkiName::parse("any").expect("it is a name")),
        };
        PkiRole { names, requires_common_name: false, key: None, is_boundless: true, ..base }
    }

    /// Whether it can be kept as it is.
    ///
    /// # Errors
    /// When something in it is out of bounds.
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
    /// Whether certificates may be for this DNS name or mail address.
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
        // What stands behind the label with the star, which is the first.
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
