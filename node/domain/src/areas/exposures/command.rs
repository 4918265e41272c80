//! Commands and events of exposures.

use super::{Access, ExposureCause, VersionId};
use crate::areas::{Described, Recorded};
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::secret::fingerprints::Fingerprints;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// What callers ask. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ExposuresCommand {
    /// The node has found `versions` in the audit log.
    Report {
        cause: ExposureCause,
        versions: Vec<(VersionId, Access)>,
    },
    /// No `causes` means all that are open. `version`, if given, must be the current one.
    SignOff {
        environment: EnvironmentName,
        path: SecretPath,
        version: Option<u64>,
        causes: Vec<ExposureCause>,
        reason: String,
    },
    SignOffAccount {
        account: PrincipalName,
        leavers: Vec<PrincipalName>,
        reason: String,
    },
}

/// What the leader has found in the audit log. Each step may be repeated. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ExposuresSystemCommand {
    /// Part of what the leaver of the record `left` knows.
    Found {
        leaver: PrincipalName,
        left: Revision,
        versions: Vec<(VersionId, Access)>,
        is_last: bool,
    },
    /// `archived` is the first record of their segment, if they come from the archive.
    Note {
        facts: Vec<Fact>,
        archived: Option<Revision>,
    },
    /// `is_unread` if the archived segment that ends there could not be read.
    Advance {
        through: Revision,
        is_unread: bool,
    },
    Prune {
        secrets: Vec<SecretId>,
    },
    Parse {
        secrets: Vec<ParsedSecret>,
    },
}

/// A secret, and the fingerprints of its versions that an earlier release wrote.
pub type ParsedSecret = (SecretId, Vec<(u64, Fingerprints)>);

/// What must be remembered of an audit record. Copies sort first, because they identify the versions of other facts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Fact {
    Copied { from: VersionId, to: VersionId },
    Leaked(VersionId),
    Known(VersionId, PrincipalName, Access),
    TokenCreated { creator: PrincipalName, name: PrincipalName },
}

/// One thing that happened. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ExposuresEvent {
    Opened {
        cause: ExposureCause,
        versions: Vec<(VersionId, Access)>,
    },
    SignedOff {
        environment: EnvironmentName,
        path: SecretPath,
        version: VersionId,
        causes: Vec<ExposureCause>,
        reason: String,
    },
    AccountSignedOff {
        account: PrincipalName,
        leavers: Vec<PrincipalName>,
        reason: String,
    },
    /// All that this leaver knows has been recorded.
    Searched {
        leaver: PrincipalName,
    },
    Noted {
        facts: Vec<Fact>,
        archived: Option<Revision>,
    },
    Advanced {
        through: Revision,
        is_unread: bool,
    },
    /// The values of these secrets that no version has any more are forgotten.
    Pruned {
        secrets: Vec<SecretId>,
    },
    /// The list is empty in the audit log.
    Parsed {
        secrets: Vec<ParsedSecret>,
    },
}

impl Described for ExposuresCommand {
    fn describe(&self) -> (Operation, String, String) {
        match self {
            Self::Report { .. } => (Operation::ExposureReport, String::new(), String::new()),
            Self::SignOff { environment, path, .. } => (Operation::ExposureSignOff, environment.to_string(), path.to_string()),
            Self::SignOffAccount { account, .. } => (Operation::AccountSignOff, String::new(), account.to_string()),
        }
    }
}

impl Described for ExposuresSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        (Operation::ExposureIndex, String::new(), String::new())
    }
}

impl Recorded for ExposuresEvent {
    fn operation(&self) -> Operation {
        match self {
            Self::Opened { .. } => Operation::ExposureOpen,
            Self::SignedOff { .. } => Operation::ExposureSignOff,
            Self::AccountSignedOff { .. } => Operation::AccountSignOff,
            Self::Searched { .. } | Self::Noted { .. } | Self::Advanced { .. } | Self::Pruned { .. } | Self::Parsed { .. } => {
                Operation::ExposureIndex
            }
        }
    }

    fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            Self::Opened { cause: ExposureCause::Leak, .. } => AuditTarget::system("leak"),
            Self::Opened { cause: ExposureCause::Emergency, .. } => AuditTarget::system("emergency"),
            Self::Opened { cause, .. } => AuditTarget::system(cause.principal().map_or("break-glass", PrincipalName::as_str)),
            Self::SignedOff { environment, path, version, .. } => {
                AuditTarget::secret(environment, path, version.secret, version.number)
            }
            Self::AccountSignedOff { account: name, .. } | Self::Searched { leaver: name } => AuditTarget::system(name.as_str()),
            Self::Noted { .. } | Self::Advanced { .. } | Self::Pruned { .. } | Self::Parsed { .. } => AuditTarget::system(""),
        }
    }

    fn is_side_effect(&self) -> bool {
        matches!(self, Self::Opened { .. })
    }

    fn varying_bytes(&self) -> usize {
        codec::encoded_bytes(self)
    }

    fn drop_payload(&mut self) -> bool {
        let Self::Parsed { secrets } = self else { return false };
        !std::mem::take(secrets).is_empty()
    }

    fn texts(&mut self) -> Vec<&mut String> {
        match self {
            Self::SignedOff { reason, .. } | Self::AccountSignedOff { reason, .. } => vec![reason],
            _ => Vec::new(),
        }
    }
}
