//! What a request does to one secret.

use crate::guard::Difference;
use crate::ids::{SecretId, SecretPath, Stamp};
use crate::sealed::{Sealed, StoredValueCheck};
use crate::secret::{Expectation, MetadataPatch, Secret, Selection};
use serde::{Deserialize, Serialize};

/// The change of one secret, without its value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeItem {
    /// The secret that changes.
    pub path: SecretPath,
    /// How it changes.
    pub step: Step,
    /// What was at `path` when the request was created.
    pub reviewed: Option<ReviewedState>,
    /// What was at [`Step::other_path`] when the request was created.
    pub other_reviewed: Option<ReviewedState>,
    /// The masked diff, if the step adds a version.
    pub difference: Option<Difference>,
}

/// The operation that an item performs. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Step {
    Put(MetadataPatch),
    Patch,
    Rollback { to: u64 },
    Copy { from: SecretPath },
    Delete(Selection),
    Undelete(Selection),
    Destroy(Selection),
    Metadata(MetadataPatch),
    Move { to: SecretPath },
}

/// The state of a secret that approvers review. It differs after any change to the secret's versions or metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct ReviewedState {
    pub secret: SecretId,
    pub newest: u64,
    pub updated: Stamp,
}

/// The data that the receiving node computes for an item, because the leader's decision logic cannot encrypt or decrypt.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreparedItem {
    /// The value of the new version, checked against the value rules.
    pub sealed: Option<Sealed>,
    /// The result of checking the current value against the value rules for a new path or type.
    pub held: Option<Box<StoredValueCheck>>,
    /// The proposer's own precondition.
    pub expect: Option<Expectation>,
}

impl ChangeItem {
    /// The paths that it writes to.
    pub fn changed_paths(&self) -> impl Iterator<Item = &SecretPath> {
        let target = if let Step::Move { to } = &self.step { Some(to) } else { None };
        std::iter::once(&self.path).chain(target)
    }

    pub(super) fn size_hint(&self) -> usize {
        let step = match &self.step {
            Step::Put(metadata) | Step::Metadata(metadata) => metadata.size_hint(),
            Step::Delete(Selection::These(versions))
            | Step::Undelete(Selection::These(versions))
            | Step::Destroy(Selection::These(versions)) => versions.len() * 9,
            step => step.other_path().map_or(0, |path| path.as_str().len()),
        };
        let fields = self.difference.iter().flat_map(|diff| diff.added.iter().chain(&diff.removed).chain(&diff.changed));
        96 + self.path.as_str().len() + step + fields.map(|name| name.len() + 4).sum::<usize>()
    }
}

impl Step {
    /// Its name in the API.
    #[must_use]
    pub fn word(&self) -> &'static str {
        match self {
            Step::Put(_) => "put",
            Step::Patch => "patch",
            Step::Rollback { .. } => "rollback",
            Step::Copy { .. } => "copy",
            Step::Delete(_) => "delete",
            Step::Undelete(_) => "undelete",
            Step::Destroy(_) => "destroy",
            Step::Metadata(_) => "metadata",
            Step::Move { .. } => "move",
        }
    }

    /// The source of a copy, or the target of a move.
    #[must_use]
    pub fn other_path(&self) -> Option<&SecretPath> {
        match self {
            Step::Copy { from: path } | Step::Move { to: path } => Some(path),
            _ => None,
        }
    }

    /// Whether it adds a version, and so has a value to reveal.
    #[must_use]
    pub fn adds_version(&self) -> bool {
        matches!(self, Step::Put(_) | Step::Patch | Step::Rollback { .. } | Step::Copy { .. })
    }

    /// Whether the proposer entered a value, which is stored until the request is closed.
    pub(crate) fn has_pending_value(&self) -> bool {
        matches!(self, Step::Put(_) | Step::Patch)
    }
}

impl ReviewedState {
    /// The current state of a secret.
    #[must_use]
    pub fn from_secret(secret: &Secret) -> ReviewedState {
        ReviewedState { secret: secret.id, newest: secret.newest, updated: secret.updated }
    }
}
