//! The metadata of a secret as the state keeps it in memory.

use super::{MetadataPatch, SecretMetadata, SecretType};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;

/// A [`SecretMetadata`] that takes one word while it is the default. It is read, printed and encoded like the inner type.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct StoredMetadata(
    /// Invariant: never the default.
    Option<Box<SecretMetadata>>,
);

static DEFAULT: SecretMetadata = SecretMetadata {
    description: String::new(),
    owner: String::new(),
    kind: SecretType::Generic,
    tags: Vec::new(),
    custom: BTreeMap::new(),
    max_versions: 0,
    ttl_ms: None,
};

impl StoredMetadata {
    pub(crate) fn apply(&mut self, change: &MetadataPatch) {
        if !change.is_empty() {
            let mut metadata = self.0.take().map_or_else(SecretMetadata::default, |metadata| *metadata);
            metadata.apply(change);
            *self = metadata.into();
        }
    }
}

impl From<SecretMetadata> for StoredMetadata {
    fn from(metadata: SecretMetadata) -> StoredMetadata {
        StoredMetadata((metadata != DEFAULT).then(|| Box::new(metadata)))
    }
}

impl Deref for StoredMetadata {
    type Target = SecretMetadata;

    fn deref(&self) -> &SecretMetadata {
        self.0.as_deref().unwrap_or(&DEFAULT)
    }
}

impl fmt::Debug for StoredMetadata {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        SecretMetadata::fmt(self, formatter)
    }
}

impl Serialize for StoredMetadata {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        SecretMetadata::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for StoredMetadata {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<StoredMetadata, D::Error> {
        SecretMetadata::deserialize(deserializer).map(StoredMetadata::from)
    }
}
