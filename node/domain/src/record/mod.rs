//! What every kind of record has in common, and the digest of the state that records lead to.

mod digest;

pub use digest::{Digest, RowHash};

use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath, Stamp};

/// Which record is being folded.
#[derive(Clone, Copy, Debug)]
pub struct RecordContext<'a> {
    /// Its number.
    pub seq: Revision,
    /// Its stamp.
    pub stamp: Stamp,
    /// Who asked.
    pub actor: Option<&'a PrincipalName>,
    /// The feature level of the cluster at that record. Where a release changes what a kind of record does, records below its level go on doing what
    /// they did: so nodes of two releases come to the same state, and whoever reads an old log again does.
    pub level: u32,
}

/// What an event is about, for the fields of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs)]
pub struct AuditTarget<'a> {
    pub environment: &'a str,
    pub subject: &'a str,
    pub secret: u64,
    pub version: u64,
}

impl<'a> AuditTarget<'a> {
    /// Something of the system.
    #[must_use]
    pub fn system(subject: &'a str) -> AuditTarget<'a> {
        AuditTarget { environment: "", subject, secret: 0, version: 0 }
    }

    /// A secret, and a version of it or 0.
    #[must_use]
    pub fn secret(environment: &'a EnvironmentName, path: &'a SecretPath, secret: SecretId, version: u64) -> AuditTarget<'a> {
        AuditTarget { environment: environment.as_str(), subject: path.as_str(), secret: secret.0, version }
    }
}
