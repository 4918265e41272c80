//! Commands and events of exposures.

use super::{Access, ExposureCause, VersionId};
use crate::areas::{Described, Recorded};
use crate::ids::{EnvironmentName, PrincipalName, Revision, SecretId, SecretPath};
use crate::operation::Operation;
use crate::record::AuditTarget;
use crate::secret::fingerprints::Fingerprints;
use proto_record::codec;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum ExposuresCommand {
    /// Reports `versions`, which the receiving node found in the audit log, as exposed.
    Report {
        cause: ExposureCause,
        versions: Vec<(VersionId, Access)>,
    },
    /// Accepts the exposures of a secret; all open ones if `causes` is empty. `version`, if given, must be the current one.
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
    /// One batch of the versions that `leaver` read or wrote. `left` is the audit record of their departure.
    Found {
        leaver: PrincipalName,
        left: Revision,
        versions: Vec<(VersionId, Access)>,
        is_last: bool,
    },
    /// Stores facts from audit records. If they come from the archive, `archived` is the first record of their segment.
    Note {
        facts: Vec<Fact>,
        archived: Option<Revision>,
    },
    /// Marks the audit log as summarized up to `through`. `is_unread` is set if the archived segment that ends there could not be
    /// read.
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
    /// `leaver` never saw these versions: an earlier release recorded their comparison as a read.
    Withdraw {
        leaver: PrincipalName,
        versions: Vec<VersionId>,
    },
}

/// A secret, and the fingerprints of its versions that an earlier release wrote.
pub type ParsedSecret = (SecretId, Vec<(u64, Fingerprints)>);

/// A fact from an audit record that must stay available after the record is archived. `Copied` sorts first, because it is needed
/// to resolve the versions in other facts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Fact {
    Copied { from: VersionId, to: VersionId },
    Leaked(VersionId),
    Known(VersionId, PrincipalName, Access),
    TokenCreated { creator: PrincipalName, name: PrincipalName },
}

/// An exposure event. New kinds are added at the end.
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
    /// The audit log search for the values that this leaver read or wrote has finished.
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
    /// Drops the rows about values that no remaining version of these secrets contains.
    Pruned {
        secrets: Vec<SecretId>,
    },
    /// Fingerprints were computed for versions that an earlier release wrote. The audit log omits the list.
    Parsed {
        secrets: Vec<ParsedSecret>,
    },
    /// Removes the exposures of these versions by this leaver, who had only compared or promoted them.
    Withdrawn {
        leaver: PrincipalName,
        versions: Vec<VersionId>,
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
            Self::Searched { .. }
            | Self::Noted { .. }
            | Self::Advanced { .. }
            | Self::Pruned { .. }
            | Self::Parsed { .. }
            | Self::Withdrawn { .. } => Operation::ExposureIndex,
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
            Self::AccountSignedOff { account: name, .. }
            | Self::Searched { leaver: name }
            | Self::Withdrawn { leaver: name, .. } => AuditTarget::system(name.as_str()),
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
