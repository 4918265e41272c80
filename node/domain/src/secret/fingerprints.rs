//! Keyed hashes of a value and of the credentials in it. They are equal in every environment, and no audit record contains them.

use crate::ids::{SecretId, Stamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::sync::Arc;

/// A keyed hash of a value, or of one credential in it.
pub type Fingerprint = [u8; 16];

/// What the state knows about the contents of a version. The first two variants have the encoding of an `Option<Fingerprint>`, which
/// formats up to 15 store. New variants are added at the end.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub enum Fingerprints {
    /// In audit records, and in versions of the earliest releases.
    #[default]
    None,
    /// An earlier release wrote the value, and the leader has not looked for its credentials yet.
    Unparsed(Fingerprint),
    /// A new value without parts. It needs no allocation.
    Whole(ValueKind, Fingerprint),
    /// Any other value.
    Detailed(Arc<CredentialDetails>),
}

/// What a value looks like. It decides whether an equal value in another secret is the same credential or a coincidence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ValueKind {
    /// It looks random, or contains a named credential.
    Credential,
    /// It may be a weak password or a name.
    Text,
    /// A host, a port, a flag or the like.
    Setting,
}

/// The credentials in a value, and their history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialDetails {
    /// What it looks like.
    pub kind: ValueKind,
    /// The fingerprint of the entire value.
    pub whole: Fingerprint,
    /// Invariant: distinct, and not empty. A value without recognizable credentials is treated as one credential.
    pub credentials: Box<[Fingerprint]>,
    /// How many of the first `credentials` are the primary ones, such as a password beside a string that only looks random.
    pub primary: u8,
    /// A keyed hash of the user and address in the value; 0 if it has none.
    pub account: u64,
    /// Set if a credential existed before this version.
    pub origin: Option<Box<Origin>>,
}

/// What a version inherits from an earlier one with the same credential.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The secret and the number of that version.
    pub source: (SecretId, u64),
    /// When each primary credential was first stored.
    pub created: Vec<Stamp>,
    /// Since when this secret has held the credential without interruption.
    pub in_use_since: Stamp,
    /// Whether Holdfast can generate a successor.
    pub generated: GeneratedFor,
}

/// For which secret Holdfast generated a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GeneratedFor {
    /// The value was not generated.
    No,
    /// For this secret.
    Here,
    /// For another secret. The copy may be meant to stay equal to its source, so it is rotated only on a request that explicitly
    /// names it.
    Elsewhere,
}

impl Fingerprints {
    /// The fingerprint of all the bytes.
    #[must_use]
    pub fn whole(&self) -> Option<Fingerprint> {
        match self {
            Self::None => None,
            Self::Unparsed(whole) | Self::Whole(_, whole) => Some(*whole),
            Self::Detailed(details) => Some(details.whole),
        }
    }

    /// Whether both are known to be of the same bytes.
    #[must_use]
    pub fn is_same_value(&self, other: &Fingerprints) -> bool {
        self.whole().is_some() && self.whole() == other.whole()
    }

    /// `None` until the value has been parsed.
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

    /// About how many bytes it takes in the log beyond one fingerprint.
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
        // The JSON of an audit record has `null` here.
        if *self == Self::None { serializer.serialize_none() } else { Fingerprints::serialize(self, serializer) }
    }
}

impl<'de> Deserialize<'de> for Fingerprints {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Fingerprints::deserialize(deserializer)
    }
}
