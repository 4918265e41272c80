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
    /// When it was made.
    pub created: Stamp,
    /// Who made it.
    pub created_by: PrincipalName,
    /// When it ends, or when its type wants it rotated: `Secret::end_of` and `Secret::due_of` tell which.
    pub expires: OptionalStamp,
    /// Which bytes it is.
    pub seal: SealRef,
    /// What finds the same value or credential in other versions.
    pub reuse: Fingerprints,
    /// The record that made it.
    pub index: Revision,
}

/// Whether a version can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VersionState {
    /// It can.
    Live,
    /// Hidden; can be brought back.
    Deleted,
    /// Its bytes and key are gone.
    Destroyed,
}

impl VersionState {
    /// The word people read.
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
    /// The credentials in it. Without fingerprints, its random id stands for them.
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

    /// What automatic rotations count from. If they counted from the age of the value, they would undo a rollback at once.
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
