//! A secret and its versions, as the state keeps them.

pub mod field_names;
pub mod fingerprints;
pub mod sealed;
mod selection;
mod stored_metadata;
mod version;

pub use selection::{Expectation, Selection};
pub use stored_metadata::StoredMetadata;
pub use version::{OptionalStamp, Version, VersionState};

use crate::compact_tree::{CompactTree, Keyed};
use crate::ids::{SecretId, SecretPath, Stamp};
use crate::limits;
use crate::rejection::{ObjectKind, Reason, Rejection};
use crate::stored::levels;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The secrets of one environment, by path.
pub type Secrets = CompactTree<SecretPath, Arc<Secret>>;

/// One secret: its metadata and all retained versions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    /// Record number of its creation.
    pub id: SecretId,
    /// Its path in the environment.
    pub path: SecretPath,
    /// Its metadata.
    pub about: StoredMetadata,
    /// When it was created.
    pub created: Stamp,
    /// When a version or the metadata last changed.
    pub updated: Stamp,
    /// Number of the newest version ever made.
    pub newest: u64,
    /// Invariant: ascending by number, none above `newest`, at most `limits::VERSIONS_MAX`.
    pub versions: Box<[Version]>,
}

impl Keyed<SecretPath> for Arc<Secret> {
    fn key(&self) -> &SecretPath {
        &self.path
    }
}

impl Keyed<SecretId> for Arc<Secret> {
    fn key(&self) -> &SecretId {
        &self.id
    }
}

/// The metadata of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretMetadata {
    /// Free text.
    pub description: String,
    /// Who is responsible for it.
    pub owner: String,
    /// Decides when new versions are due for rotation.
    pub kind: SecretType,
    /// Searchable tags, sorted and unique.
    pub tags: Vec<String>,
    /// Searchable key-value pairs.
    pub custom: BTreeMap<String, String>,
    /// Versions kept; 0 for the default.
    pub max_versions: u32,
    /// The TTL of new versions in milliseconds, which overrides the type's period; 0 for no expiry.
    pub ttl_ms: Option<u64>,
}

// Secrets and versions take most of the memory of a large state. The allocator's size classes are 96, 112, 128 and 160 bytes, and
// an `Arc` adds 16 to a secret.
const _: () = assert!(size_of::<Secret>() <= 72 && size_of::<Version>() <= 128);

/// The type of a secret decides when a new version is due for rotation (R2.1). It never makes one unreadable.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SecretType {
    #[default]
    Generic,
    Password,
    ApiKey,
    Token,
    SshKey,
    Tls,
    Database,
}

const DAY_MS: u64 = 24 * 60 * 60 * 1000;

impl SecretType {
    /// Every type, for help texts and tests.
    pub const ALL: [SecretType; 7] = [
        SecretType::Generic,
        SecretType::Password,
        SecretType::ApiKey,
        SecretType::Token,
        SecretType::SshKey,
        SecretType::Tls,
        SecretType::Database,
    ];

    /// The type's user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            SecretType::Generic => "generic",
            SecretType::Password => "password",
            SecretType::ApiKey => "api-key",
            SecretType::Token => "token",
            SecretType::SshKey => "ssh-key",
            SecretType::Tls => "tls",
            SecretType::Database => "database",
        }
    }

    /// Parses a type name.
    ///
    /// # Errors
    /// If the name is unknown. The error lists the valid ones.
    pub fn parse(word: &str) -> Result<SecretType, Rejection> {
        SecretType::ALL.into_iter().find(|kind| kind.word() == word).ok_or_else(|| {
            let words: Vec<_> = SecretType::ALL.iter().map(|kind| kind.word()).collect();
            Rejection::invalid(format!("type must be one of {}", words.join(", ")))
        })
    }

    /// The age in milliseconds at which a version is due for rotation; `None` for never.
    #[must_use]
    pub fn validity_ms(self) -> Option<u64> {
        match self {
            SecretType::Generic => None,
            SecretType::Token => Some(30 * DAY_MS),
            SecretType::Password | SecretType::ApiKey | SecretType::Database => Some(90 * DAY_MS),
            SecretType::SshKey | SecretType::Tls => Some(365 * DAY_MS),
        }
    }
}

/// A partial metadata update. Fields that are `None` are unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct MetadataPatch {
    pub description: Option<String>,
    pub owner: Option<String>,
    pub kind: Option<SecretType>,
    pub tags: Option<Vec<String>>,
    pub custom: Option<BTreeMap<String, String>>,
    pub max_versions: Option<u32>,
    pub ttl_ms: Option<u64>,
}

impl MetadataPatch {
    /// Builds a patch that copies all metadata except `max_versions`.
    #[must_use]
    pub fn from_metadata(metadata: &SecretMetadata) -> MetadataPatch {
        MetadataPatch {
            description: Some(metadata.description.clone()),
            owner: Some(metadata.owner.clone()),
            kind: Some(metadata.kind),
            tags: Some(metadata.tags.clone()),
            custom: Some(metadata.custom.clone()),
            max_versions: None,
            ttl_ms: metadata.ttl_ms,
        }
    }

    /// Whether nothing would change.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        *self == MetadataPatch::default()
    }

    /// The approximate size in bytes.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        let text = |text: &Option<String>| text.as_ref().map_or(0, String::len);
        let tags = self.tags.iter().flatten().map(|tag| tag.len() + 4);
        let custom = self.custom.iter().flatten().map(|(key, value)| key.len() + value.len() + 8);
        64 + text(&self.description) + text(&self.owner) + tags.sum::<usize>() + custom.sum::<usize>()
    }

    /// Checks sizes and brings tags into their normal form.
    ///
    /// # Errors
    /// When a text is too long or there are too many; the error names which.
    pub fn normalized(mut self) -> Result<MetadataPatch, Rejection> {
        for (name, text) in [("description", &self.description), ("owner", &self.owner)] {
            if text.as_ref().is_some_and(|text| text.len() > limits::TEXT_BYTES_MAX) {
                return Err(Rejection::invalid(format!("{name} is longer than {} bytes", limits::TEXT_BYTES_MAX)));
            }
        }
        if let Some(tags) = &mut self.tags {
            tags.sort();
            tags.dedup();
            if tags.len() > limits::TAGS_MAX || tags.iter().any(|tag| tag.is_empty() || tag.len() > limits::TAG_BYTES_MAX) {
                return Err(Rejection::invalid(format!(
                    "at most {} tags of 1 to {} bytes",
                    limits::TAGS_MAX,
                    limits::TAG_BYTES_MAX
                )));
            }
        }
        if let Some(custom) = &self.custom {
            let is_valid = |(key, value): (&String, &String)| {
                !key.is_empty() && key.len() <= limits::TAG_BYTES_MAX && value.len() <= limits::CUSTOM_VALUE_BYTES_MAX
            };
            if custom.len() > limits::CUSTOM_ENTRIES_MAX || !custom.iter().all(is_valid) {
                return Err(Rejection::invalid(format!(
                    "at most {} custom entries, keys of 1 to {} bytes, values up to {}",
                    limits::CUSTOM_ENTRIES_MAX,
                    limits::TAG_BYTES_MAX,
                    limits::CUSTOM_VALUE_BYTES_MAX
                )));
            }
        }
        if self.max_versions.is_some_and(|max| max > limits::VERSIONS_MAX) {
            return Err(Rejection::invalid(format!("at most {} versions can be kept", limits::VERSIONS_MAX)));
        }
        Ok(self)
    }
}

impl SecretMetadata {
    /// Applies a patch.
    pub fn apply(&mut self, change: &MetadataPatch) {
        fn set<T: Clone>(slot: &mut T, new: &Option<T>) {
            if let Some(new) = new {
                slot.clone_from(new);
            }
        }
        set(&mut self.description, &change.description);
        set(&mut self.owner, &change.owner);
        set(&mut self.kind, &change.kind);
        set(&mut self.tags, &change.tags);
        set(&mut self.custom, &change.custom);
        set(&mut self.max_versions, &change.max_versions);
        if change.ttl_ms.is_some() {
            self.ttl_ms = change.ttl_ms;
        }
    }

    /// How many versions are kept.
    #[must_use]
    pub fn versions_kept(&self) -> u64 {
        u64::from(if self.max_versions == 0 { limits::VERSIONS_DEFAULT } else { self.max_versions })
    }

    /// When a version created at `now` expires or, without a TTL, is due for rotation because of its type.
    #[must_use]
    pub fn expiry(&self, now: Stamp) -> Option<Stamp> {
        match self.ttl_ms {
            Some(0) => None,
            Some(ms) if is_type_period(ms) => Some(Stamp(now.plus_ms(ms).0 + EXPLICIT_TTL_US)),
            Some(ms) => Some(now.plus_ms(ms)),
            None => self.kind.validity_ms().map(|ms| now.plus_ms(ms)),
        }
    }
}

/// Added to an explicit TTL that equals some type's period, so that the expiry is not taken for a due date after the TTL changes.
const EXPLICIT_TTL_US: u64 = 999;

/// Marks a due date so that it is not mistaken for an expiry: when a secret gets a TTL equal to a type's period, matching due
/// dates are moved to this many microseconds before the period's end. Record stamps within one decision never differ by this
/// much, so the offset cannot occur by chance.
const DUE_ONLY_US: u64 = 999;

fn is_type_period(ms: u64) -> bool {
    SecretType::ALL.iter().any(|kind| kind.validity_ms() == Some(ms))
}

impl Secret {
    /// When a version stops being readable. Only versions with an explicit TTL expire.
    #[must_use]
    pub fn expires_at(&self, version: &Version) -> Option<Stamp> {
        version.expires.get().filter(|_| !self.is_due_only(version))
    }

    /// When a version is due for rotation by its type; it stays readable.
    #[must_use]
    pub fn due_at(&self, version: &Version) -> Option<Stamp> {
        version.expires.get().filter(|_| self.is_due_only(version))
    }

    /// Whether `expires` is only a due date from the type. That always holds for a secret without a TTL. Otherwise, versions that
    /// predate the TTL are recognized by lasting exactly a type's period: a record follows its decision by less than a
    /// millisecond.
    fn is_due_only(&self, version: &Version) -> bool {
        let (Some(expires), Some(ttl_ms)) = (version.expires.get(), self.about.ttl_ms) else { return true };
        let lifetime_us = expires.0.saturating_sub(version.created.0);
        let lifetime_ms = lifetime_us.div_ceil(1000);
        // The earliest builds stored a TTL without `EXPLICIT_TTL_US`, so an unmarked version of exactly that length expires.
        is_type_period(lifetime_ms) && (lifetime_ms != ttl_ms || lifetime_us + DUE_ONLY_US == lifetime_ms * 1000)
    }

    /// Changes the metadata, at the cluster's feature level. A new TTL does not turn the due dates of existing versions into expiry dates.
    pub(crate) fn change_metadata(&mut self, change: &MetadataPatch, level: u32) {
        let is_ambiguous = |ms: &u64| levels::keeps_due_dates(level) && is_type_period(*ms) && self.about.ttl_ms != Some(*ms);
        if let Some(ttl_ms) = change.ttl_ms.filter(is_ambiguous) {
            for version in &mut self.versions {
                let end = version.created.plus_ms(ttl_ms);
                let marked = Stamp(end.0 - DUE_ONLY_US);
                if version.expires.get().is_some_and(|due| (marked..=end).contains(&due)) {
                    version.expires = Some(marked).into();
                }
            }
        }
        self.about.apply(change);
    }

    pub(crate) fn push_version(&mut self, version: Version) {
        let mut versions = std::mem::take(&mut self.versions).into_vec();
        versions.reserve_exact(1);
        versions.push(version);
        self.versions = versions.into_boxed_slice();
    }

    pub(crate) fn retain_versions(&mut self, keep: impl FnMut(&Version) -> bool) {
        let mut versions = std::mem::take(&mut self.versions).into_vec();
        versions.retain(keep);
        self.versions = versions.into_boxed_slice();
    }

    /// The version with this number.
    #[must_use]
    pub fn version(&self, number: u64) -> Option<&Version> {
        let at = self.versions.binary_search_by_key(&number, |version| version.number).ok()?;
        self.versions.get(at)
    }

    /// The version with this number, mutably.
    pub fn version_mut(&mut self, number: u64) -> Option<&mut Version> {
        let at = self.versions.binary_search_by_key(&number, |version| version.number).ok()?;
        self.versions.get_mut(at)
    }

    /// Returns the given version, or else the newest, if it is readable.
    ///
    /// # Errors
    /// When there is no such version, or it is deleted or destroyed.
    pub fn readable(&self, number: Option<u64>) -> Result<&Version, Rejection> {
        let number = number.unwrap_or(self.newest);
        let found =
            self.version(number).ok_or_else(|| Rejection::missing(ObjectKind::Version, format!("{} v{number}", self.path)))?;
        match found.state {
            VersionState::Live => Ok(found),
            VersionState::Deleted => Err(Reason::VersionDeleted { path: self.path.to_string(), version: number }.into()),
            VersionState::Destroyed => Err(Reason::VersionDestroyed { path: self.path.to_string(), version: number }.into()),
        }
    }

    /// The newest version, if it can be read.
    #[must_use]
    pub fn live(&self) -> Option<&Version> {
        self.versions.last().filter(|version| version.state == VersionState::Live)
    }
}
