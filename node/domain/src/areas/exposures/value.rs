//! Identifiers of secret values, the principals who know them, and the causes of exposure.

use crate::ids::{ConnectionName, PrincipalName, Revision, SecretId, Stamp};
use crate::operation::Operation;
use crate::rejection::Rejection;
use crate::secret::Version;
use serde::{Deserialize, Serialize};
use std::fmt;

/// One credential of one secret, in whichever versions it appears. Records name a [`VersionId`] instead, so that they contain no fingerprint.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct ValueId {
    pub secret: SecretId,
    pub fingerprint: [u8; 16],
}

impl ValueId {
    /// The credentials in a version.
    pub fn all_in(secret: SecretId, version: &Version) -> impl Iterator<Item = ValueId> {
        version.credentials().iter().map(move |fingerprint| ValueId { secret, fingerprint: *fingerprint })
    }

    /// A placeholder for any other credentials in the pruned versions of a secret. It matches nothing in another secret.
    #[must_use]
    pub fn forgotten(secret: SecretId) -> ValueId {
        ValueId { secret, fingerprint: u128::from(secret.0).to_be_bytes() }
    }
}

/// One version of a secret, wherever the secret is moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct VersionId {
    // The detail of an audit record omits fields that are called `secret`.
    #[serde(rename = "secret_id")]
    pub secret: SecretId,
    pub number: u64,
}

/// The versions of a secret that had a credential.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// The secret's own id. Copies made before credentials were compared share one origin, which links them.
    pub origin: SecretId,
    /// The first version with the value. With `last`, it identifies the value in records about versions that are no longer kept.
    pub first: u64,
    /// The last version with the value.
    pub last: u64,
}

/// What is known about a replaced credential of a secret with a rotation target. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Revocation {
    /// The target has revoked it.
    Confirmed,
    /// It works until the target revokes this key.
    Key(String),
    /// It works until a rotation through this connection has replaced the password of the account with this hash.
    Password(ConnectionName, u64),
    /// The target never recognized it, so only a person can confirm its revocation.
    Unidentified,
}

/// How a principal learned a value. If they both read and wrote it, `Read` is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Access {
    /// They read it, or had it sent somewhere.
    Read,
    /// Their client wrote it.
    Entered,
}

impl Access {
    /// Returns how a successful operation of this kind reveals a value to its actor, if it does. A rollback, move or promotion
    /// does not.
    #[must_use]
    pub fn from_operation(operation: u16) -> Option<Access> {
        match Operation::from_number(operation)? {
            Operation::SecretRead | Operation::SecretForward => Some(Access::Read),
            Operation::SecretPut | Operation::SecretPatch | Operation::SecretTransact => Some(Access::Entered),
            _ => None,
        }
    }

    /// The verb, in the past tense.
    #[must_use]
    pub fn word(self) -> &'static str {
        match self {
            Access::Read => "read",
            Access::Entered => "entered",
        }
    }
}

/// Who knows a value according to archived records.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Holder {
    /// Any principal of this group may know the value: there were too many to store by name.
    Group(String),
    /// This principal knows the value.
    Named(PrincipalName),
}

impl Holder {
    /// Returns the principal's group: one per JWT issuer, one for all other names with a slash, and one for names without a
    /// slash.
    pub(crate) fn group_of(principal: &PrincipalName) -> Holder {
        let mut parts = principal.as_str().split('/');
        Holder::Group(match (parts.next(), parts.next()) {
            (Some("jwt"), Some(issuer)) => format!("jwt/{issuer}"),
            (_, Some(_)) => "/".to_owned(),
            (_, None) => String::new(),
        })
    }
}

/// Why a value is exposed. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ExposureCause {
    /// A scan has found it.
    Leak,
    /// It was read under this break-glass request.
    BreakGlass(u64),
    /// An emergency rotation was requested for what this principal knows.
    Compromised(PrincipalName),
    /// This principal was disabled, deleted or offboarded.
    Leaver(PrincipalName),
    /// An emergency rotation was requested for it.
    Emergency,
}

impl ExposureCause {
    /// Parses what `Display` writes.
    ///
    /// # Errors
    /// If the text is not a valid cause.
    pub fn parse(text: &str) -> Result<ExposureCause, Rejection> {
        let invalid =
            || Rejection::invalid("a cause is leak, emergency, break-glass:ID, compromised:PRINCIPAL or leaver:PRINCIPAL");
        match text.split_once(':') {
            None if text == "leak" => Ok(Self::Leak),
            None if text == "emergency" => Ok(Self::Emergency),
            Some(("break-glass", id)) => id.parse().map(Self::BreakGlass).map_err(|_| invalid()),
            Some(("compromised", name)) => Ok(Self::Compromised(PrincipalName::parse(name)?)),
            Some(("leaver", name)) => Ok(Self::Leaver(PrincipalName::parse(name)?)),
            _ => Err(invalid()),
        }
    }

    /// The principal that it names.
    #[must_use]
    pub fn principal(&self) -> Option<&PrincipalName> {
        match self {
            Self::Leak | Self::Emergency | Self::BreakGlass(_) => None,
            Self::Compromised(name) | Self::Leaver(name) => Some(name),
        }
    }

    /// Whether another report cancels a sign-off. A value may leak again, but a person leaves only once.
    pub(crate) fn reopens(&self) -> bool {
        matches!(self, Self::Leak | Self::Emergency | Self::Compromised(_))
    }

    /// Returns a human-readable explanation. `label` formats a principal.
    pub fn describe(&self, access: Access, label: impl FnOnce(&PrincipalName) -> String) -> String {
        let verb = access.word();
        match self {
            Self::Leak => "a scan has found it".to_owned(),
            Self::Emergency => "an emergency rotation was requested for this credential".to_owned(),
            Self::BreakGlass(id) => format!("it was {verb} under break-glass request {id}"),
            Self::Compromised(name) => format!("{} {verb} it, and was reported as compromised", label(name)),
            Self::Leaver(name) => format!("{} {verb} it, and has left", label(name)),
        }
    }
}

impl fmt::Display for ExposureCause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leak => formatter.write_str("leak"),
            Self::Emergency => formatter.write_str("emergency"),
            Self::BreakGlass(id) => write!(formatter, "break-glass:{id}"),
            Self::Compromised(name) => write!(formatter, "compromised:{name}"),
            Self::Leaver(name) => write!(formatter, "leaver:{name}"),
        }
    }
}

/// The exposure of one value by one cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exposure {
    /// How the value became known.
    pub access: Access,
    /// When it was first recorded.
    pub since: Stamp,
    /// The record that reported it last. Only a later sign-off applies.
    pub record: Revision,
}

/// The decision to keep using an exposed value in one secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct SignOff {
    pub by: PrincipalName,
    pub reason: String,
    pub at: Stamp,
    pub record: Revision,
}
