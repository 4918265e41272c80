//! Domain events, from which the state is derived. The encoding of every released event is pinned by golden files
//! (`tests/golden`).

use crate::areas::AreaEvent;
use crate::areas::proxies::{ProxiesEvent, SecretUse};
use crate::guard::GuardEvent;
use crate::identity::IdentityEvent;
use crate::ids::{
    Accessor, ClusterId, EnvironmentId, EnvironmentName, PolicyName, PrincipalName, Revision, RoleName, SecretId, SecretPath,
    Stamp,
};
use crate::keys::KeysEvent;
use crate::limits;
use crate::members::MembersEvent;
use crate::operation::Operation;
use crate::policy::Rule;
use crate::record::AuditTarget;
use crate::recovery::RecoveryEvent;
use crate::rejection::Rejection;
use crate::repair::RepairEvent;
use crate::rotation::RotationEvent;
use crate::sealed::Sealed;
use crate::secret::MetadataPatch;
use crate::token::Token;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A recorded event. New variants must be added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
#[allow(clippy::large_enum_variant, reason = "versions are most of what changes: in a box each would cost an allocation more")]
pub enum Event {
    ClusterFounded {
        cluster: ClusterId,
    },
    EnvironmentCreated {
        name: EnvironmentName,
        id: EnvironmentId,
        description: String,
        /// Empty in a journal leaf.
        wrapped_key: Bytes,
        /// The BLAKE3 hash of the wrapped key, which the journal stores instead of the key.
        key_digest: [u8; 32],
    },
    /// Also prunes the versions below `oldest_kept`. If that is below the secret's retention limit, the versions in between are
    /// pruned too, except those that are spared, such as recently used ones. `about` is the metadata change.
    SecretVersionAdded {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
        sealed: Sealed,
        expires: Option<Stamp>,
        oldest_kept: u64,
        about: MetadataPatch,
        cause: Cause,
    },
    SecretMetadataChanged {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        about: MetadataPatch,
    },
    SecretVersionsDeleted {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        versions: Vec<u64>,
    },
    SecretVersionsUndeleted {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        versions: Vec<u64>,
    },
    SecretVersionsDestroyed {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        versions: Vec<u64>,
    },
    SecretMoved {
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        secret: SecretId,
    },
    SecretRead {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
    },
    TokenCreated {
        token: Box<Token>,
    },
    /// Also revokes all descendants of the token.
    TokenRevoked {
        accessor: Accessor,
        principal: PrincipalName,
    },
    PolicyPut {
        name: PolicyName,
        rules: Vec<Rule>,
        version: u64,
    },
    PolicyDeleted {
        name: PolicyName,
    },
    /// An audited request that changes no state.
    Observed {
        operation: Operation,
        environment: Option<EnvironmentName>,
        subject: String,
    },
    /// A retry with a known request id, answered with the result of record `first`.
    AnsweredAgain {
        operation: Operation,
        first: Revision,
        environment: String,
        subject: String,
    },
    Refused {
        operation: Operation,
        environment: String,
        subject: String,
        rejection: Rejection,
    },
    RolePut {
        name: RoleName,
        description: String,
        policies: Vec<PolicyName>,
        version: u64,
    },
    RoleDeleted {
        name: RoleName,
    },
    Keys(KeysEvent),
    Identity(IdentityEvent),
    Guard(GuardEvent),
    /// Like `SecretMoved`, but the old path remembers its last version number.
    SecretRenamed {
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        secret: SecretId,
    },
    Recovery(RecoveryEvent),
    Repair(RepairEvent),
    Members(MembersEvent),
    Rotation(RotationEvent),
    /// An event of one of the feature areas in `crate::areas`.
    Area(AreaEvent),
    /// A configuration change causes the secret to be sent to a new destination. `unlisted` is the number of other affected
    /// secrets that got no record.
    SecretForwarded {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
        destination: String,
        unlisted: u64,
    },
    /// A node used the value for the actor, who did not learn it. `is_promoted` is set if it was copied to another environment.
    SecretCompared {
        environment: EnvironmentName,
        path: SecretPath,
        secret: SecretId,
        version: u64,
        is_promoted: bool,
    },
}

/// Why a version was added.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Cause {
    Put,
    Patch,
    Rollback {
        to: u64,
    },
    Copy {
        from: SecretPath,
        version: u64,
    },
    Transaction,
    /// Promoted from another environment.
    Promotion(Box<PromotedFrom>),
    /// Published by the rotation `run`.
    Rotation {
        run: u64,
    },
}

/// Where a promoted value came from.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct PromotedFrom {
    pub promotion: u64,
    pub environment: EnvironmentName,
    pub path: SecretPath,
    pub version: u64,
}

impl Event {
    /// Builds the event that creates an environment with its first key.
    #[must_use]
    pub fn environment_created(name: EnvironmentName, id: EnvironmentId, description: String, wrapped_key: Bytes) -> Event {
        let key_digest = *blake3::hash(&wrapped_key).as_bytes();
        Event::EnvironmentCreated { name, id, description, wrapped_key, key_digest }
    }

    /// The operation that the journal shows for this event.
    #[must_use]
    pub fn operation(&self) -> Operation {
        match self {
            Event::ClusterFounded { .. } => Operation::Found,
            Event::EnvironmentCreated { .. } => Operation::EnvironmentCreate,
            Event::SecretVersionAdded { cause, .. } => match cause {
                Cause::Put => Operation::SecretPut,
                Cause::Patch => Operation::SecretPatch,
                Cause::Rollback { .. } => Operation::SecretRollback,
                Cause::Copy { .. } => Operation::SecretCopy,
                Cause::Transaction => Operation::SecretTransact,
                Cause::Promotion(_) => Operation::PromotionApply,
                Cause::Rotation { .. } => Operation::RotationFinish,
            },
            Event::SecretMetadataChanged { .. } => Operation::SecretSetMetadata,
            Event::SecretVersionsDeleted { .. } => Operation::SecretDelete,
            Event::SecretVersionsUndeleted { .. } => Operation::SecretUndelete,
            Event::SecretVersionsDestroyed { .. } => Operation::SecretDestroy,
            Event::SecretMoved { .. } | Event::SecretRenamed { .. } => Operation::SecretMove,
            Event::SecretRead { .. } => Operation::SecretRead,
            Event::SecretForwarded { .. } => Operation::SecretForward,
            Event::SecretCompared { .. } => Operation::SecretCompare,
            Event::TokenCreated { .. } => Operation::TokenCreate,
            Event::TokenRevoked { .. } => Operation::TokenRevoke,
            Event::PolicyPut { .. } => Operation::PolicyPut,
            Event::PolicyDeleted { .. } => Operation::PolicyDelete,
            Event::RolePut { .. } => Operation::RolePut,
            Event::RoleDeleted { .. } => Operation::RoleDelete,
            Event::Keys(event) => event.operation(),
            Event::Identity(event) => event.operation(),
            Event::Guard(event) => event.operation(),
            Event::Recovery(event) => event.operation(),
            Event::Repair(event) => event.operation(),
            Event::Members(event) => event.operation(),
            Event::Area(event) => event.recorded().operation(),
            Event::Rotation(event) => event.operation(),
            Event::Observed { operation, .. } | Event::AnsweredAgain { operation, .. } | Event::Refused { operation, .. } => {
                *operation
            }
        }
    }

    /// Whether the event changes the state, apart from its revision.
    #[must_use]
    pub fn is_change(&self) -> bool {
        match self {
            Event::SecretRead { .. }
            | Event::SecretForwarded { .. }
            | Event::SecretCompared { .. }
            | Event::Observed { .. }
            | Event::AnsweredAgain { .. }
            | Event::Refused { .. }
            | Event::Repair(_) => false,
            Event::Keys(event) => event.is_change(),
            Event::Identity(event) => event.is_change(),
            Event::Guard(event) => event.is_change(),
            Event::Recovery(event) => event.is_change(),
            Event::Area(event) => event.recorded().is_change(),
            _ => true,
        }
    }

    /// The version that the actor of this record has obtained, or has had sent somewhere.
    #[must_use]
    pub fn disclosed(&self) -> Option<(&EnvironmentName, &SecretPath, SecretId, u64)> {
        match self {
            Event::SecretRead { environment, path, secret, version }
            | Event::SecretForwarded { environment, path, secret, version, .. } => Some((environment, path, *secret, *version)),
            _ => None,
        }
    }

    /// Like [`disclosed`](Event::disclosed), and also the source of a promotion. Its actor has not seen that value, but has put it
    /// where other policies apply, so read limits and canaries cover it.
    #[must_use]
    pub fn released(&self) -> Option<(&EnvironmentName, &SecretPath, SecretId, u64)> {
        match self {
            Event::SecretCompared { environment, path, secret, version, is_promoted: true } => {
                Some((environment, path, *secret, *version))
            }
            _ => self.disclosed(),
        }
    }

    /// The call through a proxy that this event records.
    #[must_use]
    pub fn used(&self) -> Option<&SecretUse> {
        if let Event::Area(AreaEvent::Proxies(ProxiesEvent::SecretUsed(used))) = self { Some(used) } else { None }
    }

    /// Whether the event creates a token by a login, rather than from another token.
    #[must_use]
    pub fn is_login(&self) -> bool {
        self.new_token().is_some_and(|token| token.login.is_auth_method())
    }

    /// The token that the event creates, if any.
    #[must_use]
    pub fn new_token(&self) -> Option<&Token> {
        match self {
            Event::TokenCreated { token } | Event::Identity(IdentityEvent::TokenCreatedWith { token, .. }) => Some(token),
            _ => None,
        }
    }

    /// Whether it only accompanies a request: a counted use of the token, a new address, an alert.
    pub(crate) fn is_accompanying(&self) -> bool {
        self.is_side_effect() || matches!(self, Event::Identity(IdentityEvent::TokenUsed { .. }))
    }

    /// Whether the event is a side effect of a request rather than its result. Receipts omit it, and a request with no other
    /// events may be repeated.
    #[must_use]
    pub fn is_side_effect(&self) -> bool {
        match self {
            Event::Observed { operation, .. } => operation.is_vault_setting(),
            Event::Guard(event) => event.is_side_effect(),
            Event::Rotation(event) => event.is_side_effect(),
            Event::Area(event) => event.recorded().is_side_effect(),
            _ => false,
        }
    }

    /// The approximate size of the event in the log, in bytes. It never underestimates by much.
    #[must_use]
    pub fn size_hint(&self) -> usize {
        /// An allowance for the names, numbers and length prefixes of any event.
        const FIXED: usize = 1536;
        let varying = match self {
            Event::SecretVersionAdded { sealed, about: metadata, .. } => {
                sealed.payload_bytes() + sealed.reuse.size_hint() + metadata.size_hint()
            }
            Event::SecretMetadataChanged { about: metadata, .. } => metadata.size_hint(),
            Event::EnvironmentCreated { description, wrapped_key, .. } => description.len() + wrapped_key.len(),
            Event::TokenCreated { token } => token.varying_bytes(),
            Event::RolePut { description, policies, .. } => description.len() + policies.len() * (limits::NAME_BYTES_MAX + 2),
            Event::Keys(event) => event.varying_bytes(),
            Event::Identity(event) => event.varying_bytes(),
            Event::Guard(event) => event.varying_bytes(),
            Event::Recovery(event) => event.varying_bytes(),
            Event::Repair(event) => event.varying_bytes(),
            Event::Members(event) => event.varying_bytes(),
            Event::Area(event) => event.recorded().varying_bytes(),
            Event::Rotation(event) => event.varying_bytes(),
            Event::PolicyPut { rules, .. } => rules.iter().map(Rule::size_hint).sum(),
            Event::SecretVersionsDeleted { versions, .. }
            | Event::SecretVersionsUndeleted { versions, .. }
            | Event::SecretVersionsDestroyed { versions, .. } => versions.len() * 9,
            Event::Refused { subject, rejection, .. } => subject.len() + rejection.size_hint(),
            Event::Observed { subject, .. } | Event::AnsweredAgain { subject, .. } => subject.len(),
            _ => 0,
        };
        FIXED + varying
    }

    /// The event as stored in a journal leaf, where encrypted values and keys appear only as digests.
    #[must_use]
    pub fn without_payload(&self) -> std::borrow::Cow<'_, Event> {
        match self {
            Event::SecretVersionAdded {
                sealed,
                environment,
                path,
                secret,
                version,
                expires,
                oldest_kept,
                about: metadata,
                cause,
            } if sealed.payload.is_some() => std::borrow::Cow::Owned(Event::SecretVersionAdded {
                environment: environment.clone(),
                path: path.clone(),
                secret: *secret,
                version: *version,
                sealed: Sealed { payload: None, reuse: Default::default(), checked: None, seal: sealed.seal.clone() },
                expires: *expires,
                oldest_kept: *oldest_kept,
                about: metadata.clone(),
                cause: cause.clone(),
            }),
            Event::EnvironmentCreated { name, id, description, wrapped_key, key_digest } if !wrapped_key.is_empty() => {
                std::borrow::Cow::Owned(Event::EnvironmentCreated {
                    name: name.clone(),
                    id: *id,
                    description: description.clone(),
                    wrapped_key: Bytes::new(),
                    key_digest: *key_digest,
                })
            }
            Event::Keys(event) => stripped_or(self, event.without_payload().map(Event::Keys)),
            Event::Identity(event) => stripped_or(self, event.without_payload().map(Event::Identity)),
            Event::Guard(event) => stripped_or(self, event.without_payload().map(Event::Guard)),
            Event::Rotation(event) => stripped_or(self, event.without_payload().map(Event::Rotation)),
            Event::Area(event) => {
                let mut stripped = event.clone();
                let is_stripped = stripped.recorded_mut().drop_payload();
                stripped_or(self, is_stripped.then_some(Event::Area(stripped)))
            }
            event => std::borrow::Cow::Borrowed(event),
        }
    }

    /// Environment, subject, secret and version as a record shows them.
    #[must_use]
    pub fn audit_target(&self) -> AuditTarget<'_> {
        match self {
            Event::ClusterFounded { .. } => AuditTarget::system(""),
            Event::EnvironmentCreated { name, .. } => AuditTarget { environment: name.as_str(), ..AuditTarget::system("") },
            Event::SecretVersionAdded { environment, path, secret, version, .. }
            | Event::SecretForwarded { environment, path, secret, version, .. }
            | Event::SecretCompared { environment, path, secret, version, .. }
            | Event::SecretRead { environment, path, secret, version } => {
                AuditTarget::secret(environment, path, *secret, *version)
            }
            Event::SecretMetadataChanged { environment, path, secret, .. } => AuditTarget::secret(environment, path, *secret, 0),
            Event::SecretVersionsDeleted { environment, path, secret, versions }
            | Event::SecretVersionsUndeleted { environment, path, secret, versions }
            | Event::SecretVersionsDestroyed { environment, path, secret, versions } => {
                AuditTarget::secret(environment, path, *secret, versions.last().copied().unwrap_or(0))
            }
            Event::SecretMoved { environment, from, secret, .. } | Event::SecretRenamed { environment, from, secret, .. } => {
                AuditTarget::secret(environment, from, *secret, 0)
            }
            Event::TokenCreated { token } => AuditTarget::system(token.principal.as_str()),
            Event::TokenRevoked { principal, .. } => AuditTarget::system(principal.as_str()),
            Event::RolePut { name, .. } | Event::RoleDeleted { name } => AuditTarget::system(name.as_str()),
            Event::Keys(event) => event.audit_target(),
            Event::Identity(event) => event.audit_target(),
            Event::Guard(event) => event.audit_target(),
            Event::Recovery(event) => event.audit_target(),
            Event::Repair(event) => event.audit_target(),
            Event::Members(event) => event.audit_target(),
            Event::Area(event) => event.recorded().audit_target(),
            Event::Rotation(event) => event.audit_target(),
            Event::PolicyPut { name, .. } | Event::PolicyDeleted { name } => AuditTarget::system(name.as_str()),
            Event::Observed { environment, subject, .. } => AuditTarget {
                environment: environment.as_ref().map_or("", EnvironmentName::as_str),
                ..AuditTarget::system(subject)
            },
            Event::AnsweredAgain { environment, subject, .. } | Event::Refused { environment, subject, .. } => {
                AuditTarget { environment, ..AuditTarget::system(subject) }
            }
        }
    }
}

fn stripped_or(event: &Event, stripped: Option<Event>) -> std::borrow::Cow<'_, Event> {
    stripped.map_or(std::borrow::Cow::Borrowed(event), std::borrow::Cow::Owned)
}
