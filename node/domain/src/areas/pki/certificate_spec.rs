//! Checks requested certificate attributes against a role, and computes the contents to sign.

use super::key_kind::PkiKeyKind;
use super::role::PkiRole;
use super::usages::Usages;
use crate::ids::Stamp;
use crate::limits;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::IpAddr;

/// An attribute of a certificate's subject name, in encoding order. New ones are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SubjectPart {
    Country,
    Organization,
    Unit,
    Locality,
    Province,
    Street,
    PostalCode,
    CommonName,
    SerialNumber,
}

impl SubjectPart {
    /// Each attribute with its API name and the last arc of its X.520 OID (`2.5.4.N`).
    pub const ALL: [(SubjectPart, &'static str, u64); 9] = [
        (SubjectPart::Country, "country", 6),
        (SubjectPart::Organization, "organization", 10),
        (SubjectPart::Unit, "ou", 11),
        (SubjectPart::Locality, "locality", 7),
        (SubjectPart::Province, "province", 8),
        (SubjectPart::Street, "street_address", 9),
        (SubjectPart::PostalCode, "postal_code", 17),
        (SubjectPart::CommonName, "common_name", 3),
        (SubjectPart::SerialNumber, "serial_number", 5),
    ];

    /// Parses an attribute's API name.
    ///
    /// # Errors
    /// If the name is unknown; the error lists the valid ones.
    pub fn parse(word: &str) -> Result<SubjectPart, Rejection> {
        SubjectPart::ALL.iter().find(|(_, known, _)| *known == word).map(|(part, ..)| *part).ok_or_else(|| {
            let known: Vec<_> = SubjectPart::ALL.iter().map(|(_, word, _)| *word).collect();
            Rejection::invalid(format!("unknown subject attribute: use {}", known.join(", ")))
        })
    }

    /// Its name in the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        SubjectPart::ALL.iter().find(|(part, ..)| *part == self).map_or("", |(_, word, _)| word)
    }
}

/// A certificate's subject name, with one value per attribute.
pub type Subject = BTreeMap<SubjectPart, String>;

/// Whether a certificate is a leaf or a CA certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum CertificateKind {
    /// An end-entity certificate, for a service or a person.
    #[default]
    Leaf,
    /// A CA certificate.
    Authority {
        /// The maximum number of CAs below it; `None` for no limit.
        path_length: Option<u8>,
        /// Its permitted DNS domains; empty for any.
        domains: Vec<String>,
    },
}

/// The requested attributes of a certificate.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CertificateSpec {
    /// The subject. A role overrides everything but the common name.
    pub subject: Subject,
    /// DNS and email subject alternative names (SANs).
    pub names: Vec<String>,
    /// IP address SANs.
    pub ips: Vec<IpAddr>,
    /// URI SANs.
    pub uris: Vec<String>,
    /// Whether to leave the common name out of the SANs.
    pub excludes_common_name: bool,
    /// The algorithm and size of the subject's key.
    pub key: PkiKeyKind,
    /// Whether it is a leaf or a CA certificate.
    pub rank: CertificateKind,
    /// The key usages of a leaf that no role constrains.
    pub usages: Usages,
    /// The TTL in milliseconds; 0 for the role's default.
    pub ttl_ms: u64,
    /// An upper bound on the TTL in addition to the role's; 0 for none.
    pub ttl_ms_max: u64,
    /// An explicit `notAfter`, which overrides `ttl_ms`.
    pub ends: Option<Stamp>,
    /// An explicit `notBefore`, only for re-signing an existing certificate.
    pub begins: Option<Stamp>,
}

/// The validated contents of a certificate, ready to sign.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct CertificateDraft {
    pub subject: Subject,
    pub names: Vec<String>,
    pub ips: Vec<IpAddr>,
    pub uris: Vec<String>,
    pub kind: CertificateKind,
    pub usages: Usages,
    pub not_before: Stamp,
    pub not_after: Stamp,
}

/// The default certificate TTL: 32 days.
const TTL_MS_DEFAULT: u64 = 32 * 24 * 60 * 60 * 1000;

impl PkiRole {
    /// Computes the contents of a certificate issued under this role at `now`. `issuer_expiry` is set if it must not outlive its
    /// issuer.
    ///
    /// # Errors
    /// If the role does not allow the request; the error says why.
    pub fn draft(&self, spec: &CertificateSpec, now: Stamp, issuer_expiry: Option<Stamp>) -> Result<CertificateDraft, Rejection> {
        spec.check()?;
        if spec.rank != CertificateKind::Leaf && !self.is_boundless {
            return Err(Rejection::invalid("a role cannot issue CA certificates"));
        }
        if !spec.key.satisfies(self.key) {
            let wanted = self.key.map_or_else(|| "a stronger key".to_owned(), |kind| format!("a key of type {kind}, or longer"));
            return Err(Rejection::invalid(format!("{} needs {wanted}, not {}", self.label(), spec.key)));
        }
        let common_name = spec.subject.get(&SubjectPart::CommonName).map_or("", String::as_str);
        if common_name.is_empty() && self.requires_common_name {
            return Err(Rejection::invalid("the common_name field is required"));
        }
        let not_allowed = |what: &str, name: &str| Err(Rejection::invalid(format!("{what} {name} not allowed by this role")));
        if !common_name.is_empty() && !self.is_boundless && !self.names.allows(common_name) {
            return not_allowed("common name", common_name);
        }
        if let Some(number) = spec.subject.get(&SubjectPart::SerialNumber).filter(|_| !self.is_boundless) {
            return not_allowed("serial_number", number);
        }
        let mut names = spec.names.clone();
        let is_name = is_hostname(common_name) || (common_name.contains('@') && is_printable(common_name));
        if !spec.excludes_common_name && is_name {
            names.insert(0, common_name.to_owned());
        }
        let mut seen = std::collections::BTreeSet::new();
        names.retain(|name| seen.insert(name.to_ascii_lowercase()));
        if let Some(name) = names.iter().find(|name| !self.is_boundless && !self.names.allows(name)) {
            return not_allowed(if name.contains('@') { "email address" } else { "subject alternate name" }, name);
        }
        if !spec.ips.is_empty() && !self.names.ips {
            return Err(Rejection::invalid("IP Subject Alternative Names are not allowed in this role"));
        }
        if let Some(uri) = spec.uris.iter().find(|uri| !self.names.allows_uri(uri)) {
            return not_allowed("URI", uri);
        }
        let (not_before, not_after) = self.validity(spec, now, issuer_expiry)?;
        Ok(CertificateDraft {
            subject: self.subject_of(spec),
            names,
            ips: spec.ips.clone(),
            uris: spec.uris.clone(),
            kind: spec.rank.clone(),
            usages: match (&spec.rank, self.is_boundless) {
                (CertificateKind::Authority { .. }, _) => Usages::for_ca(),
                (CertificateKind::Leaf, true) => spec.usages,
                (CertificateKind::Leaf, false) => self.usages,
            },
            not_before,
            not_after,
        })
    }

    fn subject_of(&self, spec: &CertificateSpec) -> Subject {
        if self.is_boundless {
            return spec.subject.clone();
        }
        let mut subject = self.subject.clone();
        subject.extend(spec.subject.get(&SubjectPart::CommonName).map(|name| (SubjectPart::CommonName, name.clone())));
        subject
    }

    fn validity(&self, spec: &CertificateSpec, now: Stamp, issuer_expiry: Option<Stamp>) -> Result<(Stamp, Stamp), Rejection> {
        if let (Some(not_before), Some(not_after)) = (spec.begins.filter(|_| self.is_boundless), spec.ends) {
            return Ok((not_before, not_after));
        }
        let max_ms = [self.ttl_ms_max, spec.ttl_ms_max, limits::CERTIFICATE_MS_MAX].into_iter().filter(|ms| *ms > 0).min();
        let max_ms = max_ms.unwrap_or(limits::CERTIFICATE_MS_MAX);
        let ttl_ms = [spec.ttl_ms, self.ttl_ms].into_iter().find(|ms| *ms > 0).unwrap_or(TTL_MS_DEFAULT);
        let max_expiry = now.plus_ms(max_ms);
        let not_after = spec.ends.unwrap_or(now.plus_ms(ttl_ms)).min(max_expiry);
        if not_after <= now {
            return Err(Rejection::invalid("the certificate would already be expired"));
        }
        if let Some(issuer_expiry) = issuer_expiry.filter(|issuer_expiry| not_after > *issuer_expiry) {
            let why =
                "cannot satisfy request, as TTL would result in notAfter that is beyond the expiration of the CA certificate";
            return Err(Rejection::invalid(format!("{why}, in {} s", issuer_expiry.0.saturating_sub(now.0) / 1_000_000)));
        }
        Ok((whole_seconds(Stamp(now.0.saturating_sub(self.backdated_ms.saturating_mul(1000)))), whole_seconds(not_after)))
    }
}

/// Rounds down, because X.509 times have a resolution of one second.
fn whole_seconds(stamp: Stamp) -> Stamp {
    Stamp(stamp.0 / 1_000_000 * 1_000_000)
}

impl CertificateSpec {
    /// Creates an empty request for a leaf certificate with this kind of key.
    #[must_use]
    pub fn new(key: PkiKeyKind) -> CertificateSpec {
        CertificateSpec {
            subject: Subject::new(),
            names: Vec::new(),
            ips: Vec::new(),
            uris: Vec::new(),
            excludes_common_name: false,
            key,
            rank: CertificateKind::Leaf,
            usages: Usages::default(),
            ttl_ms: 0,
            ttl_ms_max: 0,
            ends: None,
            begins: None,
        }
    }

    fn check(&self) -> Result<(), Rejection> {
        let domains = if let CertificateKind::Authority { domains, .. } = &self.rank { domains.as_slice() } else { &[] };
        if self.names.len() + self.ips.len() + self.uris.len() + domains.len() > limits::PKI_NAMES_MAX {
            return Err(Rejection::invalid(format!("a certificate can have at most {} names", limits::PKI_NAMES_MAX)));
        }
        let names = || self.names.iter().chain(&self.uris).chain(domains);
        if !names().all(|name| is_printable(name)) {
            return Err(Rejection::invalid(
                "names and URIs must be ASCII without spaces: write international names in Punycode (xn--…)",
            ));
        }
        check_texts(names().chain(self.subject.values()))
    }
}

/// Whether the name is non-empty, printable ASCII without spaces.
fn is_printable(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_graphic())
}

pub(super) fn check_texts<'a>(mut texts: impl Iterator<Item = &'a String>) -> Result<(), Rejection> {
    let is_invalid = |text: &String| text.len() > limits::PKI_TEXT_BYTES_MAX || text.contains(char::is_control);
    if texts.any(is_invalid) {
        let max = limits::PKI_TEXT_BYTES_MAX;
        return Err(Rejection::invalid(format!(
            "each name and subject attribute can have at most {max} bytes, and no line breaks"
        )));
    }
    Ok(())
}

/// Whether it is a valid hostname, or a wildcard such as `*.example.org`.
pub(super) fn is_hostname(name: &str) -> bool {
    let name = name.strip_prefix("*.").unwrap_or(name);
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    name.split('.').all(is_label)
}
