//! The metadata of a secret as the state keeps it in memory.

use super::{About, AboutChange, SecretType};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;

/// An [`About`] that takes one word while it is the default. It is read, printed and encoded as an `About`.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct StoredAbout(
    /// Invariant: never the default.
    Option<Box<About>>,
);

static DEFAULT: About = About {
    description: String::new(),
    owner: String::new(),
    kind: SecretType::Generic,
    tags: Vec::new(),
    custom: BTreeMap::new(),
    max_versions: 0,
    ttl_ms: None,
};

impl StoredAbout {
    /// Folds a change in.
    pub(crate) fn change(&mut self, change: &AboutChange) {
        if !change.is_empty() {
            let mut about = self.0.take().map_or_else(About::default, |about| *about);
            about.change(change);
            *self = about.into();
        }
    }
}

impl From<About> for StoredAbout {
    fn from(about: About) -> StoredAbout {
        StoredAbout((about != DEFAULT).then(|| Box::new(about)))
    }
}

impl Deref for StoredAbout {
    type Target = About;

    fn deref(&self) -> &About {
        self.0.as_deref().unwrap_or(&DEFAULT)
    }
}

impl fmt::Debug for StoredAbout {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        About::fmt(self, formatter)
    }
}

impl Serialize for StoredAbout {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        About::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for StoredAbout {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<StoredAbout, D::Error> {
        About::deserialize(deserializer).map(StoredAbout::from)
    }
}
