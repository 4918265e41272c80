//! Commands for encryption keys, seals and the deletion of environments.

use super::event::Rewrap;
use super::state::SealMetadata;
use crate::ids::{Accessor, EnvironmentId, EnvironmentName, TokenHash};
use crate::operation::Operation;
use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// A command from an authenticated caller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeysCommand {
    /// The receiving node generated and wrapped the key. `version` is the newest version plus one.
    RotateEnvironment {
        environment: EnvironmentName,
        version: u32,
        wrapped_key: Bytes,
    },
    /// Like `RotateEnvironment`, for the system key, which encrypts the cluster's own secrets.
    RotateSystem {
        version: u32,
        wrapped_key: Bytes,
    },
    SealEnvironment {
        environment: EnvironmentName,
    },
    UnsealEnvironment {
        environment: EnvironmentName,
    },
    /// Recorded just before a node drops its keys from memory.
    SealNode {
        node: u64,
    },
    /// Authorizes and records a key status query, or an operation that the nodes then coordinate, such as a root key rotation or
    /// a rekey.
    Ask {
        operation: Operation,
        subject: String,
    },
    /// Like `Ask`, for operations that lead to full access. Requires the root policy.
    AskAsRoot {
        operation: Operation,
        subject: String,
    },
    DeleteEnvironment {
        environment: EnvironmentName,
    },
    /// Creates an environment under the name of a deleted one. `version` is that of its first key.
    RecreateEnvironment {
        environment: EnvironmentName,
        id: EnvironmentId,
        description: String,
        version: u32,
        wrapped_key: Bytes,
    },
}

/// A command that the cluster issues itself, without a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeysSystemCommand {
    /// Switches to a root key version that every member has. `wrapped` contains all stored keys, rewrapped with it.
    RotateRoot {
        version: u32,
        wrapped: WrappedKeys,
    },
    /// Stores values that were rewrapped with their environment's newest key.
    Rewrap {
        environment: EnvironmentName,
        items: Vec<Rewrap>,
    },
    RetireEnvironmentKey {
        environment: EnvironmentName,
        version: u32,
    },
    SealChanged(SealMetadata),
    /// A node reports that it was unsealed, as soon as it can.
    NodeUnsealed {
        node: u64,
        kind: String,
    },
    /// A node reports that it was sealed while there was no quorum to record it.
    NodeSealedAlone {
        node: u64,
        accessor: Accessor,
        at_ms: u64,
    },
    /// Creates a root token for a caller who presented the unseal keys. With a `ttl_ms` of 0, it is valid until revoked.
    MintRoot {
        token: TokenHash,
        ttl_ms: u64,
    },
}

/// All keys that the root key wraps, in the order in which the state stores them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WrappedKeys {
    /// Each environment with all versions of its key.
    pub environments: Vec<(EnvironmentName, Vec<(u32, Bytes)>)>,
    /// All versions of the system's key.
    pub system: Vec<(u32, Bytes)>,
}

impl WrappedKeys {
    /// Bytes of all wrapped keys, with their names and numbers.
    #[must_use]
    pub fn bytes(&self) -> usize {
        let sum = |keys: &[(u32, Bytes)]| keys.iter().map(|(_, key)| key.len() + 16).sum::<usize>();
        sum(&self.system) + self.environments.iter().map(|(name, keys)| name.as_str().len() + 16 + sum(keys)).sum::<usize>()
    }
}

/// The system key and seal metadata for bootstrapping a cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BootstrapKeys {
    /// The first system key, wrapped by the root key.
    pub system_key: Bytes,
    /// Describes the seal that protects the root key.
    pub seal: SealMetadata,
}

/// The data that a successful command returns.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeysReply {
    /// The key version that is now active.
    Version(u32),
}

impl KeysCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let fields = |operation, environment: &EnvironmentName| (operation, environment.to_string(), String::new());
        match self {
            KeysCommand::RotateEnvironment { environment, .. } => fields(Operation::KeyRotate, environment),
            KeysCommand::RotateSystem { .. } => (Operation::KeyRotateSystem, String::new(), String::new()),
            KeysCommand::SealEnvironment { environment } => fields(Operation::EnvironmentSeal, environment),
            KeysCommand::UnsealEnvironment { environment } => fields(Operation::EnvironmentUnseal, environment),
            KeysCommand::DeleteEnvironment { environment } => fields(Operation::EnvironmentDelete, environment),
            KeysCommand::RecreateEnvironment { environment, .. } => fields(Operation::EnvironmentCreate, environment),
            KeysCommand::SealNode { node } => (Operation::SealSeal, String::new(), format!("node-{node}")),
            KeysCommand::Ask { operation, subject } | KeysCommand::AskAsRoot { operation, subject } => {
                (*operation, String::new(), subject.clone())
            }
        }
    }
}

impl KeysSystemCommand {
    /// The operation, environment and subject to record if the command is refused.
    #[must_use]
    pub fn describe(&self) -> (Operation, String, String) {
        let fields =
            |operation, environment: &EnvironmentName, version: &u32| (operation, environment.to_string(), format!("k{version}"));
        match self {
            KeysSystemCommand::RotateRoot { version, .. } => (Operation::KeyRotateRoot, String::new(), format!("k{version}")),
            KeysSystemCommand::Rewrap { environment, items } => {
                fields(Operation::KeyRewrap, environment, &items.first().map_or(0, |item| item.sealed.seal.key_version))
            }
            KeysSystemCommand::RetireEnvironmentKey { environment, version } => {
                fields(Operation::KeyRetire, environment, version)
            }
            KeysSystemCommand::SealChanged(seal) => (Operation::SealRekey, String::new(), seal.kind.clone()),
            KeysSystemCommand::NodeUnsealed { node, .. } => (Operation::SealUnseal, String::new(), format!("node-{node}")),
            KeysSystemCommand::MintRoot { token, .. } => {
                (Operation::RootMint, String::new(), Accessor::from_hash(token).to_string())
            }
            KeysSystemCommand::NodeSealedAlone { node, .. } => (Operation::SealSeal, String::new(), format!("node-{node}")),
        }
    }
}
