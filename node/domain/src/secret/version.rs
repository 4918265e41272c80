//! One version of a secret, and the age of its value.

use super::fingerprints::{Fingerprint, Fingerprints, GeneratedFor};
use super::sealed::SealRef;
use crate::ids::{PrincipalName, Revision, Stamp};
use serde::{Deserialize, Serialize};

/// One version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// From 1; each is one more than the one before.
    pub number: u64,
    /// Live, deleted or destroyed.
    pub state: VersionState,
    /// When it was created.
    pub created: Stamp,
    /// Who created it.
    pub created_by: PrincipalName,
    /// When it expires, or when its type makes it due for rotation. `Secret::expires_at` and `Secret::due_at` tell these apart.
    pub expires: OptionalStamp,
    /// The reference to its encrypted value.
    pub seal: SealRef,
    /// Fingerprints that detect the same value or credential in other versions.
    pub reuse: Fingerprints,
    /// The record that created it.
    pub index: Revision,
}

/// Whether a version can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionState {
    /// Readable.
    Live,
    /// Soft-deleted; can be undeleted.
    Deleted,
    /// Its bytes and key are gone.
    Destroyed,
}

impl VersionState {
    /// The state's user-facing name.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            VersionState::Live => "live",
            VersionState::Deleted => "deleted",
            VersionState::Destroyed => "destroyed",
        }
    }
}

/// An `Option<Stamp>` in half the memory. Zero stands for none: nothing expires in 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Option<Stamp>", into = "Option<Stamp>")]
pub struct OptionalStamp(u64);

impl OptionalStamp {
    /// The time, if there is one.
    #[must_use]
    pub fn get(self) -> Option<Stamp> {
        (self.0 != 0).then_some(Stamp(self.0))
    }
}

impl From<Option<Stamp>> for OptionalStamp {
    fn from(stamp: Option<Stamp>) -> Self {
        OptionalStamp(stamp.map_or(0, |stamp| stamp.0))
    }
}

impl From<OptionalStamp> for Option<Stamp> {
    fn from(stamp: OptionalStamp) -> Self {
        stamp.get()
    }
}

impl Version {
    /// The fingerprints of its credentials. A version without fingerprints uses its random value id instead.
    #[must_use]
    pub fn credentials(&self) -> &[Fingerprint] {
        if self.reuse == Fingerprints::None { std::slice::from_ref(&self.seal.value_id) } else { self.reuse.credentials() }
    }

    /// Whether the leader has yet to look for the credentials in it.
    #[must_use]
    pub fn is_unparsed(&self) -> bool {
        self.reuse.kind().is_none() && self.state != VersionState::Destroyed
    }

    /// When its oldest primary credential was first stored, in any version of any secret.
    #[must_use]
    pub fn value_created(&self) -> Stamp {
        self.reuse.origin().and_then(|origin| origin.created.iter().copied().min()).unwrap_or(self.created)
    }

    /// The start of the automatic rotation interval. Using the age of the value instead would undo a rollback at once.
    #[must_use]
    pub fn in_use_since(&self) -> Stamp {
        self.reuse.origin().map_or(self.created, |origin| origin.in_use_since)
    }

    /// When this credential was first stored, if the version contains it.
    pub(crate) fn credential_created(&self, credential: &Fingerprint) -> Option<Stamp> {
        let position = self.credentials().iter().position(|own| own == credential)?;
        Some(self.reuse.origin().and_then(|origin| origin.created.get(position).copied()).unwrap_or(self.created))
    }

    pub(crate) fn inherited_generator(&self) -> GeneratedFor {
        self.reuse.origin().map_or(GeneratedFor::No, |origin| origin.generated)
    }
}
