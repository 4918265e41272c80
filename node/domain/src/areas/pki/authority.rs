//! A certificate authority, with what it has issued.

use super::event::{PkiItem, PkiItemId};
use super::key_kind::PkiKeyKind;
use super::role::PkiRole;
use crate::ids::{ClockTime, PkiName, RequestId, SerialNumber, Stamp};
use crate::sealed::Sealed;
use bytes::Bytes;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// Settings of an authority, and its list of revoked certificates.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiSettings {
    /// The id of the certificate that signs where none is named; empty where there is none.
    pub issuer: String,
    /// Where others find the certificate of who has signed.
    pub issuing_urls: Vec<String>,
    /// Where others find the list of revoked certificates.
    pub crl_urls: Vec<String>,
    /// Where others can ask about one certificate. Nothing of Holdfast answers there.
    pub ocsp_urls: Vec<String>,
    /// How long a list of revoked certificates is good, in milliseconds.
    pub crl_ttl_ms: u64,
    /// Whether the list stays empty.
    pub crl_off: bool,
    /// The number of the newest list.
    pub crl_number: u64,
    /// When it begins.
    pub crl_begins: Stamp,
}

impl Default for PkiSettings {
    fn default() -> PkiSettings {
        PkiSettings {
            issuer: String::new(),
            issuing_urls: Vec::new(),
            crl_urls: Vec::new(),
            ocsp_urls: Vec::new(),
            crl_ttl_ms: 72 * 60 * 60 * 1000,
            crl_off: false,
            crl_number: 0,
            crl_begins: Stamp(0),
        }
    }
}

/// How far the clocks of two successive leaders may differ.
const CLOCK_SKEW_MS: u64 = 5000;

impl PkiSettings {
    /// The same, with a new list of revoked certificates.
    pub(crate) fn with_next_crl(self, now: ClockTime) -> PkiSettings {
        PkiSettings { crl_number: self.crl_number + 1, crl_begins: now.as_stamp(), ..self }
    }

    /// Whether a new CRL is due: half of its lifetime has passed, or it was dated by a clock that was ahead.
    #[must_use]
    pub fn is_crl_due(&self, now: ClockTime) -> bool {
        let begins = self.crl_begins.as_clock_time();
        begins.plus_ms(self.crl_ttl_ms / 2) <= now || now.plus_ms(CLOCK_SKEW_MS) < begins
    }
}

/// A key of an authority.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaKey {
    /// Follows from its public half.
    pub id: PkiName,
    /// What people call it; may be empty.
    pub name: String,
    /// What it signs by.
    pub kind: PkiKeyKind,
    /// Its secret half as PKCS #8, sealed by the key of its environment.
    pub sealed: Sealed,
}

/// A certificate of the authority itself, by which it signs where it has the key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    /// Follows from the certificate.
    pub id: PkiName,
    /// What people call it; may be empty.
    pub name: String,
    /// The certificate, as DER.
    pub certificate: Bytes,
    /// Its serial number.
    pub serial: SerialNumber,
    /// Its common name, or what else says whom it is about; may be empty.
    pub subject: String,
    /// When it begins.
    pub begins: Stamp,
    /// When it ends.
    pub ends: Stamp,
    /// The id of its key, whether the authority has that or not.
    pub key: PkiName,
    /// Since when it signs no more.
    pub revoked: Option<Stamp>,
}

/// A certificate that an authority has signed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Its serial number.
    pub serial: SerialNumber,
    /// The certificate of the authority that signed it.
    pub issuer: PkiName,
    /// The role that allowed it, where one did.
    pub role: Option<PkiName>,
    /// Its common name; may be empty.
    pub name: String,
    /// The certificate, as DER.
    pub der: Bytes,
    /// When it begins.
    pub begins: Stamp,
    /// When it ends.
    pub ends: Stamp,
    /// When it was revoked.
    pub revoked: Option<Stamp>,
    /// The request that led to it.
    pub request: RequestId,
}

/// An authority. A persistent structure: a clone costs nothing.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authority {
    pub(super) settings: Option<Arc<PkiSettings>>,
    /// By id.
    pub keys: OrdMap<PkiName, Arc<CaKey>>,
    /// Certificates of its own, by id.
    pub issuers: OrdMap<PkiName, Arc<Issuer>>,
    /// By name.
    pub roles: OrdMap<PkiName, Arc<PkiRole>>,
    /// What it has signed.
    pub certificates: OrdMap<SerialNumber, Arc<Certificate>>,
}

impl Authority {
    /// Its settings.
    #[must_use]
    pub fn settings(&self) -> PkiSettings {
        self.settings.as_deref().cloned().unwrap_or_default()
    }

    /// The certificate of its own that somebody means: by id or name, or the one that signs where none is named for `default` and an empty
    /// text.
    #[must_use]
    pub fn issuer(&self, reference: &str) -> Option<&Arc<Issuer>> {
        match reference {
            "" | "default" => self.issuers.get(self.settings.as_ref()?.issuer.as_str()),
            other => self.issuers.get(other).or_else(|| self.issuers.values().find(|issuer| issuer.name == other)),
        }
    }

    /// The id of the certificate that somebody means, as [`Authority::issuer`] finds it; what he calls it where there is none.
    pub(super) fn issuer_id<'a>(&'a self, reference: &'a str) -> &'a str {
        let fallback = if reference.is_empty() { "default" } else { reference };
        self.issuer(reference).map_or(fallback, |issuer| issuer.id.as_str())
    }

    /// How rules name the certificate that `reference` means: by its name, or by its id if it has none.
    pub(crate) fn issuer_label<'a>(&'a self, reference: &'a str) -> &'a str {
        self.issuer(reference).map_or_else(|| self.issuer_id(reference), |issuer| name_or_id(&issuer.id, &issuer.name))
    }

    /// As `issuer_title`, of a key.
    fn key_label<'a>(&'a self, reference: &'a str) -> &'a str {
        self.key(reference).map_or(reference, |key| name_or_id(&key.id, &key.name))
    }

    /// A path of the authority as rules know it. A caller names the certificate or key in it by id or by name, and rules by its name.
    pub(crate) fn canonical_path(&self, path: &str) -> String {
        let mut parts = path.splitn(3, '/');
        let (kind, reference, rest) = (parts.next(), parts.next(), parts.next());
        let label = match (kind, reference) {
            (Some("issuer"), Some(reference)) => self.issuer_label(reference),
            (Some("key"), Some(reference)) => self.key_label(reference),
            _ => return path.to_owned(),
        };
        [kind, Some(label), rest].into_iter().flatten().collect::<Vec<_>>().join("/")
    }

    /// The key that somebody means, by id or name.
    #[must_use]
    pub fn key(&self, reference: &str) -> Option<&Arc<CaKey>> {
        self.keys.get(reference).or_else(|| self.keys.values().find(|key| !key.name.is_empty() && key.name == reference))
    }

    /// Whether a role, a key or a certificate of its own has this name or id.
    pub(super) fn has_name(&self, name: &str) -> bool {
        self.roles.contains_key(name) || self.issuer(name).is_some() || self.key(name).is_some()
    }

    /// What a request led to before.
    #[must_use]
    pub fn find_by_request(&self, request: &RequestId) -> Option<&Arc<Certificate>> {
        self.certificates.values().find(|certificate| certificate.request == *request)
    }

    pub(super) fn is_empty(&self) -> bool {
        let Authority { settings, keys, issuers, roles, certificates } = self;
        settings.is_none() && keys.is_empty() && issuers.is_empty() && roles.is_empty() && certificates.is_empty()
    }

    /// Puts something in, and hands over what it takes the place of.
    pub(super) fn insert(&mut self, item: PkiItem) -> Option<PkiItem> {
        match item {
            PkiItem::Terms(settings) => self.settings.replace(settings).map(PkiItem::Terms),
            PkiItem::Key(key) => self.keys.insert(key.id.clone(), key).map(PkiItem::Key),
            PkiItem::Issuer(issuer) => self.issuers.insert(issuer.id.clone(), issuer).map(PkiItem::Issuer),
            PkiItem::Role(role) => self.roles.insert(role.name.clone(), role).map(PkiItem::Role),
            PkiItem::Certificate(cert) => self.certificates.insert(cert.serial.clone(), cert).map(PkiItem::Certificate),
        }
    }

    pub(super) fn remove(&mut self, item: &PkiItemId) -> Option<PkiItem> {
        match item {
            PkiItemId::Key(id) => self.keys.remove(id).map(PkiItem::Key),
            PkiItemId::Issuer(id) => self.issuers.remove(id).map(PkiItem::Issuer),
            PkiItemId::Role(name) => self.roles.remove(name).map(PkiItem::Role),
            PkiItemId::Certificate(serial) => self.certificates.remove(serial).map(PkiItem::Certificate),
        }
    }

    pub(super) fn items(&self) -> impl Iterator<Item = PkiItem> + '_ {
        let items = self.settings.iter().cloned().map(PkiItem::Terms);
        let items = items.chain(self.keys.values().cloned().map(PkiItem::Key));
        let items = items.chain(self.issuers.values().cloned().map(PkiItem::Issuer));
        items
            .chain(self.roles.values().cloned().map(PkiItem::Role))
            .chain(self.certificates.values().cloned().map(PkiItem::Certificate))
    }
}

/// What people call something, or its id where it has no name.
fn name_or_id<'a>(id: &'a PkiName, name: &'a str) -> &'a str {
    if name.is_empty() { id.as_str() } else { name }
}
