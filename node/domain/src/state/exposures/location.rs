//! One credential in one secret.

use crate::areas::exposures::{ValueId, VersionId};
use crate::ids::EnvironmentName;
use crate::secret::field_names::{NameKind, classify};
use crate::secret::fingerprints::ValueKind;
use crate::secret::{Secret, SecretType, Version, VersionState};

/// A secret that has a credential, or has had it.
#[derive(Clone, Copy, Debug)]
#[allow(missing_docs)]
pub struct ValueLocation<'a> {
    pub environment: &'a EnvironmentName,
    pub secret: &'a Secret,
    pub value: ValueId,
}

impl<'a> ValueLocation<'a> {
    /// Whether readers of the secret get this credential.
    #[must_use]
    pub fn is_current(&self) -> bool {
        self.secret.live().is_some_and(|live| live.credentials().contains(&self.value.fingerprint))
    }

    /// The oldest version with the credential that is not destroyed.
    #[must_use]
    pub fn version(&self) -> Option<VersionId> {
        let found = self.versions().find(|version| version.state != VersionState::Destroyed)?;
        Some(VersionId { secret: self.secret.id, number: found.number })
    }

    /// The kept versions with the credential, oldest first.
    pub(super) fn versions(self) -> impl DoubleEndedIterator<Item = &'a Version> {
        self.secret.versions.iter().filter(move |version| version.credentials().contains(&self.value.fingerprint))
    }

    /// Whether one secret's credential was copied from the other, or both from a third. Their equality then cannot come from a
    /// guess.
    pub(super) fn has_common_origin(self, other: ValueLocation<'_>) -> bool {
        let comes_from = |to: ValueLocation<'_>, from: &Secret| {
            to.versions().any(|version| version.reuse.origin().is_some_and(|origin| origin.source.0 == from.id))
        };
        let created = |at: ValueLocation<'_>| at.versions().next_back()?.credential_created(&at.value.fingerprint);
        comes_from(self, other.secret)
            || comes_from(other, self.secret)
            || created(self).is_some_and(|at| Some(at) == created(other))
    }

    /// Whether the value is confidential in this secret, so that learning it from another secret is an exposure. A shared host or
    /// port is not. `None` if no retained version has it.
    pub(super) fn is_confidential(self, is_copy: bool) -> Option<bool> {
        let kind = self.versions().next_back()?.reuse.kind();
        Some(match (kind, classify(self.secret.path.as_str())) {
            (None, _) => is_copy,
            (Some(ValueKind::Credential), _) | (_, NameKind::Password | NameKind::Credential) => true,
            (_, NameKind::Setting) => false,
            (Some(ValueKind::Text), _) => true,
            (Some(ValueKind::Setting), _) => is_copy || self.secret.about.kind != SecretType::Generic,
        })
    }
}
