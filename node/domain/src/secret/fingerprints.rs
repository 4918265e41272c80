//! Fingerprints are keyed hashes of a secret's value and of the credentials in it, such as the password in a database URL.
//!
//! They let the state recognize a reused credential without seeing plaintext. Equal values have equal fingerprints in every
//! environment. Audit records never contain fingerprints.

use crate::ids::{SecretId, Stamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// A keyed hash of a value, or of one credential in it.
pub type Fingerprint = [u8; 16];

/// The fingerprints of one version of a secret.
///
/// Storage formats up to 15 hold an `Option<Fingerprint>` here, so the first two variants must keep that encoding. Add new
/// variants at the end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Fingerprints {
    /// No fingerprint is available. Used in audit records, and for versions written by the earliest releases.
    #[default]
    None,
    /// An earlier release wrote the value, and the leader has not looked for its credentials yet.
    Unparsed(Fingerprint),
    /// A value that is treated as a single credential and has no `Origin`. Unlike `Detailed`, this needs no allocation.
    Whole(ValueKind, Fingerprint),
    /// A parsed value that needs more than one hash: it has embedded credentials, an account or an `Origin`.
    Detailed(Arc<CredentialDetails>),
}

/// What a value looks like. It decides whether an equal value in another secret is the same credential or a coincidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueKind {
    /// The value looks random, or contains a named credential.
    Credential,
    /// The value is ordinary text, which could be either a weak password or a name.
    Text,
    /// A host, a port, a flag or the like.
    Setting,
}

/// The credentials in a value, and their history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialDetails {
    /// Whether the value looks like a credential, ordinary text or a setting.
    pub kind: ValueKind,
    /// The fingerprint of the entire value.
    pub whole: Fingerprint,
    /// The fingerprints of the credentials in the value: at least one, without duplicates. A value without recognizable
    /// credentials is treated as one credential.
    pub credentials: Box<[Fingerprint]>,
    /// The number of primary credentials, which come first in `credentials`. For example, a password is primary, while another
    /// string in the same value that merely looks random is not.
    pub primary: u8,
    /// A keyed hash of the user and address in the value; 0 if it has none.
    pub account: u64,
    /// The history inherited from an earlier version that held one of these credentials, if there is one.
    pub origin: Option<Box<Origin>>,
}

/// What a version inherits from an earlier one with the same credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The secret id and version number of the earlier version.
    pub source: (SecretId, u64),
    /// When each primary credential was first stored.
    pub created: Vec<Stamp>,
    /// Since when this secret has held the credential without interruption.
    pub in_use_since: Stamp,
    /// Whether Holdfast generated the value, and can therefore generate a replacement.
    pub generated: GeneratedFor,
}

/// For which secret Holdfast generated a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GeneratedFor {
    /// The value was not generated.
    No,
    /// The value was generated for this secret.
    Here,
    /// The value was generated for another secret and copied here. The copy may be meant to stay equal to its source, so it is
    /// rotated only by a request that names it.
    Elsewhere,
}

impl Fingerprints {
    /// The fingerprint of the entire value, if it is known.
    #[must_use]
    pub fn whole(&self) -> Option<Fingerprint> {
        match self {
            Self::None => None,
            Self::Unparsed(whole) | Self::Whole(_, whole) => Some(*whole),
            Self::Detailed(details) => Some(details.whole),
        }
    }

    /// Whether `self` and `other` describe identical values. Returns `false` if either has no fingerprint.
    #[must_use]
    pub fn is_same_value(&self, other: &Fingerprints) -> bool {
        self.whole().is_some() && self.whole() == other.whole()
    }

    /// The kind of the value, or `None` if the value has not been parsed.
    #[must_use]
    pub fn kind(&self) -> Option<ValueKind> {
        if let Self::Whole(kind, _) = self { Some(*kind) } else { self.details().map(|details| details.kind) }
    }

    /// The credentials, the primary ones first.
    #[must_use]
    pub fn credentials(&self) -> &[Fingerprint] {
        match self {
            Self::None => &[],
            Self::Unparsed(whole) | Self::Whole(_, whole) => std::slice::from_ref(whole),
            Self::Detailed(details) => &details.credentials,
        }
    }

    /// The credentials that decide the age of the value, and that a rotation target may accept.
    #[must_use]
    pub fn primary(&self) -> &[Fingerprint] {
        let all = self.credentials();
        self.details().and_then(|details| all.get(..usize::from(details.primary))).unwrap_or(all)
    }

    /// Replaces the origin. An unparsed value cannot have one.
    #[must_use]
    pub fn with_origin(self, origin: Option<Origin>) -> Fingerprints {
        if self.origin() == origin.as_ref() {
            return self;
        }
        let origin = origin.map(Box::new);
        Self::Detailed(Arc::new(match self {
            Self::None | Self::Unparsed(_) => return self,
            Self::Whole(kind, whole) => {
                CredentialDetails { kind, whole, credentials: [whole].into(), primary: 1, account: 0, origin }
            }
            Self::Detailed(details) => CredentialDetails { origin, ..Arc::unwrap_or_clone(details) },
        }))
    }

    pub(crate) fn origin(&self) -> Option<&Origin> {
        self.details()?.origin.as_deref()
    }

    pub(crate) fn account(&self) -> u64 {
        self.details().map_or(0, |details| details.account)
    }

    /// Estimates how many more bytes these fingerprints take in the log than a single fingerprint would.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        self.details().map_or(0, |details| 48 + 25 * details.credentials.len())
    }

    fn details(&self) -> Option<&CredentialDetails> {
        if let Self::Detailed(details) = self { Some(details) } else { None }
    }
}

impl Serialize for Fingerprints {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Serialize `None` like `Option::None`, so that an audit record's JSON shows `null` instead of the variant's name.
        if *self == Self::None { serializer.serialize_none() } else { Fingerprints::serialize(self, serializer) }
    }
}

impl<'de> Deserialize<'de> for Fingerprints {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Fingerprints::deserialize(deserializer)
    }
}
