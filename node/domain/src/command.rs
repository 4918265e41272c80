//! What can be asked, after parsing and sealing at the door. Commands travel from the node that took them to the leader.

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
use crate::rejection::Rejection;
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
    /// Adds a version; `patch` when the door merged fields into the newest one.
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
    /// Each item is answered by itself.
    ReadMany {
        environment: EnvironmentName,
        items: Vec<(SecretPath, Option<u64>)>,
    },
    /// `held` is the newest value, held against the rules for the new type where there is one and there are rules.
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
    /// `sealed` is the older version's, fetched by the door; it must be exactly that.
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
    /// `sealed` is the newest version of `from`, fetched by the door; it must still be.
    Copy {
        environment: EnvironmentName,
        from: SecretPath,
        to: SecretPath,
        sealed: Sealed,
        expect: Option<Expectation>,
    },
    /// `held` is the newest value, held against the rules for its new path where there are rules.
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
    /// The door drew the id and wrapped the key.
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
    /// Looking at the cluster or changing its members.
    Cluster {
        operation: Operation,
        node: u64,
    },
    /// A request that the door could not make sense of: journalled and refused.
    Malformed {
        operation: Operation,
        environment: String,
        subject: String,
        rejection: Rejection,
    },
    /// What a new cluster starts from; only where nothing is yet.
    Found(Box<BootstrapSpec>),
    Keys(Box<KeysCommand>),
    Identity(Box<IdentityCommand>),
    Guard(Box<GuardCommand>),
    /// Comes without a token.
    Login(Box<LoginCommand>),
    /// What the cluster asks of itself. No door makes one: it comes from a manager of the node that leads.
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
    /// Whether somebody may do something, and why.
    TestPolicy(Box<AccessRequest>),
    /// What these rules would have made of past requests.
    SimulatePolicy {
        name: PolicyName,
        rules: Vec<Rule>,
    },
    /// The door asks for a view that is not older than this, before it looks something up for the caller. It counts as no use of a token.
    CatchUp,
    Recovery(Box<RecoveryCommand>),
    Rotation(Box<RotationCommand>),
    /// Who has read this secret. Builds below [`READERS_LEVEL`](crate::members::READERS_LEVEL) do not know it.
    AskReaders {
        environment: EnvironmentName,
        path: SecretPath,
    },
    /// Somebody names a policy that may be written later: where there is none, one stands in its place that allows nothing.
    AwaitPolicy {
        name: PolicyName,
    },
    /// Every area that came later.
    Area(Box<AreaCommand>),
    /// A command that a request to the Vault API led to. Builds below [`ACL_LEVEL`](crate::operation::ACL_LEVEL) do not know it.
    Vault {
        request: Arc<AclRequest>,
        command: Box<Command>,
    },
    /// Writes a policy or role only if it is at the expected version. It needs `RECOVERY_LEVEL`.
    Conditional {
        expect: Expectation,
        command: Box<Command>,
    },
    /// Transactions in several environments, all or nothing. It needs `RECOVERY_LEVEL`.
    TransactMany {
        parts: Vec<(EnvironmentName, Vec<TransactItem>)>,
    },
    /// As `Found`, and the cluster starts at this feature level. Only older releases still send `Found`, which starts at level 0.
    FoundAtLevel {
        founding: Box<BootstrapSpec>,
        level: u32,
    },
    /// A command that is not simply the client's request. It needs `FINAL_ANSWERS_LEVEL`.
    Attempt {
        attempt: Attempt,
        command: Box<Command>,
    },
    /// Several `Copy` or `Move` commands, all or nothing. It needs `FOLDERS_LEVEL`.
    Transfer {
        commands: Vec<Command>,
    },
    /// A watch of named secrets, and of a folder if there is a `prefix`. It needs `FOLDERS_LEVEL`.
    WatchPaths {
        environment: EnvironmentName,
        paths: Vec<SecretPath>,
        prefix: Option<String>,
    },
}

/// What the cluster asks of itself.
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
    /// Every area that came later.
    Area(AreaSystemCommand),
}

/// One change of a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TransactItem {
    /// Where.
    pub path: SecretPath,
    /// What must be true there.
    pub expect: Option<Expectation>,
    /// What to do there.
    pub change: TransactChange,
}

impl TransactItem {
    /// Bytes that the item carries: its sealed value and what it says about it.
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
        /// What changes besides.
        about: Box<MetadataPatch>,
    },
    /// Hides the newest version.
    Delete,
    /// Only the expectation counts.
    Check,
}

/// A new cluster: its environments, each with its first key, and the first token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapSpec {
    /// Name, id, wrapped key of each environment.
    pub environments: Vec<(EnvironmentName, EnvironmentId, Bytes)>,
    /// Hash of the token that has the policy `root`.
    pub root_token: TokenHash,
    /// The system's own key, and what holds the root key; none where a test needs none.
    pub keys: Option<BootstrapKeys>,
}

/// How a command relates to the client's request, if the node does more than pass that on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// Keyed hash of the client's request and its id, if attempts of it can lead to different messages. 0: no answer is final.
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
        self.retries_conflict && matches!(rejection, Rejection::Conflict { .. })
    }
}
