//! Commands: requests after the API layer has parsed them and encrypted their values. The receiving node forwards them to the
//! leader.

use crate::areas::{AreaCommand, AreaSystemCommand};
use crate::guard::{GuardCommand, GuardSystemCommand};
use crate::identity::{IdentityCommand, IdentitySystemCommand, LoginCommand};
use crate::ids::{Accessor, EnvironmentId, EnvironmentName, PolicyName, RoleName, SecretPath, TokenHash};
use crate::keys::{BootstrapKeys, KeysCommand, KeysSystemCommand};
use crate::members::MembersSystemCommand;
use crate::operation::Operation;
use crate::policy::acl::AclRequest;
use crate::policy::{AccessRequest, Rule};
use crate::recovery::{RecoveryCommand, RecoverySystemCommand};
use crate::rejection::{Rejection, RejectionKind};
use crate::repair::RepairSystemCommand;
use crate::rotation::{RotationCommand, RotationSystemCommand};
use crate::sealed::{Sealed, StoredValueCheck};
use crate::secret::MetadataPatch;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use crate::secret::{Expectation, Selection};
pub use crate::token::TokenSpec;

/// One request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Command {
    /// Adds a version. `about` changes the metadata. `patch` is true if the receiving node merged fields into the newest version.
    Put {
        environment: EnvironmentName,
        path: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
        about: MetadataPatch,
        patch: bool,
    },
    Read {
        environment: EnvironmentName,
        path: SecretPath,
        version: Option<u64>,
    },
    /// Each item succeeds or fails separately.
    ReadMany {
        environment: EnvironmentName,
        items: Vec<(SecretPath, Option<u64>)>,
    },
    /// `held` is the result of checking the newest value against the value rules of the new type, if there are any.
    SetMetadata {
        environment: EnvironmentName,
        path: SecretPath,
        about: MetadataPatch,
        held: Option<Box<StoredValueCheck>>,
    },
    List {
        environment: EnvironmentName,
        prefix: String,
    },
    Search {
        environment: EnvironmentName,
        prefix: String,
    },
    History {
        environment: EnvironmentName,
        path: SecretPath,
    },
    /// `sealed` is the older version's value, fetched by the receiving node. It must match that version exactly.
    Rollback {
        environment: EnvironmentName,
        path: SecretPath,
        to: u64,
        sealed: Sealed,
        expect: Option<Expectation>,
    },
    Delete {
        environment: EnvironmentName,
        path: SecretPath,
        versions: Selection,
    },
    Undelete {
        environment: EnvironmentName,
        path: SecretPath,
        versions: Selection,
    },
    Destroy {
        environment: EnvironmentName,
        path: SecretPath,
        versions: Selection,
    },
    /// `sealed` is the newest value of `from`, fetched by the receiving node. It must still be the newest.
    Copy {
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
    },
    /// `held` is the result of checking the newest value against the value rules of the new path, if there are any.
    Move {
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        held: Option<Box<StoredValueCheck>>,
    },
    Transact {
        environment: EnvironmentName,
        items: Vec<TransactItem>,
    },
    Watch {
        environment: EnvironmentName,
        prefix: String,
        after: u64,
    },
    ListEnvironments,
    /// The receiving node has generated the id and wrapped the key.
    CreateEnvironment {
        name: EnvironmentName,
        id: EnvironmentId,
        description: String,
        wrapped_key: Bytes,
    },
    CreateToken(Box<TokenSpec>),
    LookupSelf,
    ListTokens,
    RevokeToken {
        accessor: Accessor,
    },
    PutPolicy {
        name: PolicyName,
        rules: Vec<Rule>,
    },
    ReadPolicy {
        name: PolicyName,
    },
    ListPolicies,
    DeletePolicy {
        name: PolicyName,
    },
    /// Reading the journal: query, tail, export, head.
    Audit {
        operation: Operation,
        subject: String,
    },
    /// Reads the cluster's status or changes its members.
    Cluster {
        operation: Operation,
        node: u64,
    },
    /// A request that the API layer could not parse or accept. It is recorded and rejected.
    Malformed {
        operation: Operation,
        environment: String,
        subject: String,
        rejection: Rejection,
    },
    /// Never sent. It keeps the positions of the later variants, by which members encode them.
    Reserved,
    Keys(Box<KeysCommand>),
    Identity(Box<IdentityCommand>),
    Guard(Box<GuardCommand>),
    /// Sent without a token.
    Login(Box<LoginCommand>),
    /// A system command, issued by the cluster itself and never by a client.
    System(Box<SystemCommand>),
    PutRole {
        name: RoleName,
        description: String,
        policies: Vec<PolicyName>,
    },
    ReadRole {
        name: RoleName,
    },
    ListRoles,
    DeleteRole {
        name: RoleName,
    },
    /// Explains whether policies allow an access, and why.
    TestPolicy(Box<AccessRequest>),
    /// Evaluates these rules against past requests.
    SimulatePolicy {
        name: PolicyName,
        rules: Vec<Rule>,
    },
    /// A read barrier, which the receiving node submits before it looks something up for the caller. It consumes no token use.
    CatchUp,
    Recovery(Box<RecoveryCommand>),
    Rotation(Box<RotationCommand>),
    /// Lists who has read this secret.
    AskReaders {
        environment: EnvironmentName,
        path: SecretPath,
    },
    /// Creates an empty placeholder for a policy that is referenced before it is written. An existing policy is left unchanged.
    AwaitPolicy {
        name: PolicyName,
    },
    /// A command of one of the areas in `crate::areas`.
    Area(Box<AreaCommand>),
    /// A command that is part of a Vault API request.
    Vault {
        request: Arc<AclRequest>,
        command: Box<Command>,
    },
    /// Writes a policy or role only if it is at the expected version.
    Conditional {
        expect: Expectation,
        command: Box<Command>,
    },
    /// Transactions in several environments, all or nothing.
    TransactMany {
        parts: Vec<(EnvironmentName, Vec<TransactItem>)>,
    },
    /// Bootstraps a new cluster at this feature level. Valid only on an empty state.
    FoundAtLevel {
        founding: Box<BootstrapSpec>,
        level: u32,
    },
    /// A command that the node derived from the client's request, with its retry semantics.
    Attempt {
        attempt: Attempt,
        command: Box<Command>,
    },
    /// Several `Copy` or `Move` commands, all or nothing.
    Transfer {
        commands: Vec<Command>,
    },
    /// A watch of named secrets, and of a folder if there is a `prefix`.
    WatchPaths {
        environment: EnvironmentName,
        paths: Vec<SecretPath>,
        prefix: Option<String>,
    },
}

/// A command that the cluster itself issues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum SystemCommand {
    Keys(KeysSystemCommand),
    Identity(IdentitySystemCommand),
    Guard(GuardSystemCommand),
    Recovery(RecoverySystemCommand),
    Repair(RepairSystemCommand),
    Members(MembersSystemCommand),
    Rotation(Box<RotationSystemCommand>),
    /// A command of one of the areas in `crate::areas`.
    Area(AreaSystemCommand),
}

/// One change of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactItem {
    /// The secret's path.
    pub path: SecretPath,
    /// The precondition on that secret.
    pub expect: Option<Expectation>,
    /// The change to apply.
    pub change: TransactChange,
}

impl Command {
    /// The rejection that the receiving node has already decided on, if any.
    pub fn rejection_mut(&mut self) -> Option<&mut Rejection> {
        match self {
            Command::Malformed { rejection, .. } => Some(rejection),
            Command::Login(login) => match &mut **login {
                LoginCommand::Flawed { rejection, .. } => Some(rejection),
                _ => None,
            },
            Command::Vault { command, .. } | Command::Attempt { command, .. } | Command::Conditional { command, .. } => {
                command.rejection_mut()
            }
            _ => None,
        }
    }
}

impl TransactItem {
    /// The size of the item's encrypted value and metadata.
    #[must_use]
    pub fn bytes(&self) -> usize {
        match &self.change {
            TransactChange::Put { sealed, about: metadata } => sealed.payload_bytes() + metadata.size_hint(),
            TransactChange::Delete | TransactChange::Check => 0,
        }
    }
}

/// What one item of a transaction does.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransactChange {
    /// Adds a version.
    Put {
        /// Its value.
        sealed: Box<Sealed>,
        /// The accompanying metadata change.
        about: Box<MetadataPatch>,
    },
    /// Soft-deletes the newest version.
    Delete,
    /// Only checks the precondition.
    Check,
}

/// The initial state of a new cluster: its environments, each with its first key, and the root token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapSpec {
    /// Name, id, wrapped key of each environment.
    pub environments: Vec<(EnvironmentName, EnvironmentId, Bytes)>,
    /// Hash of the token that has the policy `root`.
    pub root_token: TokenHash,
    /// The system key and the seal of the root key; `None` in tests that need neither.
    pub keys: Option<BootstrapKeys>,
}

/// The retry semantics of a command that the node derived from a client's request instead of forwarding the request unchanged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// A keyed hash of the client's request and its id, set if retries of that request can produce different commands. `Some(0)`
    /// means that the outcome is not remembered for retries.
    pub request_hash: Option<u64>,
    /// After a conflict, the node submits another command instead of answering.
    pub retries_conflict: bool,
}

impl Attempt {
    /// For a command that is never applied, such as a dry run.
    pub const UNTRACKED: Attempt = Attempt { request_hash: Some(0), retries_conflict: false };

    /// Whether the node submits another command after this refusal.
    #[must_use]
    pub fn is_retried_after(self, rejection: &Rejection) -> bool {
        self.retries_conflict && rejection.kind() == RejectionKind::Conflict
    }
}
