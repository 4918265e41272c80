//! A certificate authority: its settings, keys, issuers and issued certificates.

use super::event::{PkiItem, PkiItemId};
use super::key_kind::PkiKeyKind;
use super::role::PkiRole;
use crate::ids::{ClockTime, PkiName, RequestId, SerialNumber, Stamp};
use crate::sealed::Sealed;
use bytes::Bytes;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A CA's settings, and the number and date of its CRL.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PkiSettings {
    /// The id of the default issuer; empty if there is none.
    pub issuer: String,
    /// The issuing certificate URLs (Authority Information Access).
    pub issuing_urls: Vec<String>,
    /// The CRL distribution points.
    pub crl_urls: Vec<String>,
    /// The OCSP responder URLs. Holdfast has no responder of its own.
    pub ocsp_urls: Vec<String>,
    /// How long a CRL is valid, in milliseconds.
    pub crl_ttl_ms: u64,
    /// Whether the CRL is disabled, and so stays empty.
    pub crl_off: bool,
    /// The number of the current CRL.
    pub crl_number: u64,
    /// The start of the current CRL's validity (`thisUpdate`).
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
    /// Returns the settings with the next CRL number, dated `now`.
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

/// A CA's signing key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CaKey {
    /// Its id, derived from the public key.
    pub id: PkiName,
    /// Its name; may be empty.
    pub name: String,
    /// Its algorithm and size.
    pub kind: PkiKeyKind,
    /// The private key as PKCS #8, encrypted with the environment key.
    pub sealed: Sealed,
}

/// One of a CA's own certificates. It can sign if the CA has its key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    /// Its id, derived from the certificate.
    pub id: PkiName,
    /// Its name; may be empty.
    pub name: String,
    /// The certificate, as DER.
    pub certificate: Bytes,
    /// Its serial number.
    pub serial: SerialNumber,
    /// Its common name, or another description of its subject; may be empty.
    pub subject: String,
    /// The start of its validity (`notBefore`).
    pub begins: Stamp,
    /// Its expiry (`notAfter`).
    pub ends: Stamp,
    /// The id of its key, which the CA may not have.
    pub key: PkiName,
    /// When it was revoked. A revoked issuer cannot sign.
    pub revoked: Option<Stamp>,
}

/// A certificate that a CA has issued.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Its serial number.
    pub serial: SerialNumber,
    /// The id of the issuer that signed it.
    pub issuer: PkiName,
    /// The role under which it was issued, if any.
    pub role: Option<PkiName>,
    /// Its common name; may be empty.
    pub name: String,
    /// The certificate, as DER.
    pub der: Bytes,
    /// The start of its validity (`notBefore`).
    pub begins: Stamp,
    /// Its expiry (`notAfter`).
    pub ends: Stamp,
    /// When it was revoked.
    pub revoked: Option<Stamp>,
    /// The id of the request that created it.
    pub request: RequestId,
}

/// A certificate authority. A persistent data structure, so clones are cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Authority {
    pub(super) settings: Option<Arc<PkiSettings>>,
    /// Its keys, by id.
    pub keys: OrdMap<PkiName, Arc<CaKey>>,
    /// Its issuers, by id.
    pub issuers: OrdMap<PkiName, Arc<Issuer>>,
    /// Its roles, by name.
    pub roles: OrdMap<PkiName, Arc<PkiRole>>,
    /// The stored certificates that it has issued, by serial number.
    pub certificates: OrdMap<SerialNumber, Arc<Certificate>>,
}

impl Authority {
    /// Its settings.
    #[must_use]
    pub fn settings(&self) -> PkiSettings {
        self.settings.as_deref().cloned().unwrap_or_default()
    }

    /// Finds an issuer by id or name. `default` and the empty string select the default issuer.
    #[must_use]
    pub fn issuer(&self, reference: &str) -> Option<&Arc<Issuer>> {
        match reference {
            "" | "default" => self.issuers.get(self.settings.as_ref()?.issuer.as_str()),
            other => self.issuers.get(other).or_else(|| self.issuers.values().find(|issuer| issuer.name == other)),
        }
    }

    /// Returns the id of the issuer that [`Authority::issuer`] finds, or else the reference itself (`default` if it is empty).
    pub(super) fn issuer_id<'a>(&'a self, reference: &'a str) -> &'a str {
        let fallback = if reference.is_empty() { "default" } else { reference };
        self.issuer(reference).map_or(fallback, |issuer| issuer.id.as_str())
    }

    /// Returns how policies refer to an issuer: by its name, or by its id if it has none.
    pub(crate) fn issuer_label<'a>(&'a self, reference: &'a str) -> &'a str {
        self.issuer(reference).map_or_else(|| self.issuer_id(reference), |issuer| name_or_id(&issuer.id, &issuer.name))
    }

    /// Like `issuer_label`, for a key.
    fn key_label<'a>(&'a self, reference: &'a str) -> &'a str {
        self.key(reference).map_or(reference, |key| name_or_id(&key.id, &key.name))
    }

    /// Normalizes a path below the CA for policy checks. Callers may refer to an issuer or key by id or name, but policies use
    /// the name.
    pub(crate) fn canonical_path(&self, path: &str) -> String {
        let mut parts = path.splitn(3, '/');
        let kind = parts.next();
        let reference = parts.next();
        let rest = parts.next();
        let label = match (kind, reference) {
            (Some("issuer"), Some(reference)) => self.issuer_label(reference),
            (Some("key"), Some(reference)) => self.key_label(reference),
            _ => return path.to_owned(),
        };
        [kind, Some(label), rest].into_iter().flatten().collect::<Vec<_>>().join("/")
    }

    /// Finds a key by id or name.
    #[must_use]
    pub fn key(&self, reference: &str) -> Option<&Arc<CaKey>> {
        self.keys.get(reference).or_else(|| self.keys.values().find(|key| !key.name.is_empty() && key.name == reference))
    }

    /// Whether a role, key or issuer has this name or id.
    pub(super) fn has_name(&self, name: &str) -> bool {
        self.roles.contains_key(name) || self.issuer(name).is_some() || self.key(name).is_some()
    }

    /// Finds the certificate that this request has already created.
    #[must_use]
    pub fn find_by_request(&self, request: &RequestId) -> Option<&Arc<Certificate>> {
        self.certificates.values().find(|certificate| certificate.request == *request)
    }

    pub(super) fn is_empty(&self) -> bool {
        let Authority { settings, keys, issuers, roles, certificates } = self;
        settings.is_none() && keys.is_empty() && issuers.is_empty() && roles.is_empty() && certificates.is_empty()
    }

    /// Inserts an item, and returns the one that it replaces.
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

fn name_or_id<'a>(id: &'a PkiName, name: &'a str) -> &'a str {
    if name.is_empty() { id.as_str() } else { name }
}
