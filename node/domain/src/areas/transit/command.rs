//! Client and system commands for transit keys.

use super::key::{ImportState, KeySettings, KeyVersion};
use super::operation::{KEYS, KeyOperation};
use crate::areas::Described;
use crate::ids::{EnvironmentName, SecretPath};
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// Client commands. New kinds are added at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitCommand {
    Create {
        environment: EnvironmentName,
        key: SecretPath,
        creation: CreationMode,
        terms: KeySettings,
        versions: Vec<KeyVersion>,
    },
    Configure {
        environment: EnvironmentName,
        key: SecretPath,
        change: KeySettingsChange,
    },
    /// `version` is the next version, numbered by the node that generated it.
    Rotate {
        environment: EnvironmentName,
        key: SecretPath,
        version: Box<KeyVersion>,
    },
    /// Permanently removes the versions below `oldest`.
    Trim {
        environment: EnvironmentName,
        key: SecretPath,
        oldest: u32,
    },
    /// `even_so` forces the deletion, even if the key's settings do not allow it.
    Delete {
        environment: EnvironmentName,
        key: SecretPath,
        even_so: bool,
    },
    /// Performs `operation` on `texts` inputs, with this key version, or the newest for 0.
    Use {
        environment: EnvironmentName,
        key: SecretPath,
        operation: KeyOperation,
        version: u32,
        texts: u32,
    },
    List {
        environment: EnvironmentName,
        prefix: String,
    },
    /// Imports a key with its first version.
    Import {
        environment: EnvironmentName,
        key: SecretPath,
        terms: KeySettings,
        version: Box<KeyVersion>,
        imported: ImportState,
    },
    /// Imports the next version, or the private key of a version that has only its public key.
    ImportVersion {
        environment: EnvironmentName,
        key: SecretPath,
        version: Box<KeyVersion>,
        is_public: bool,
    },
}

/// Why a key is created. `Asked` is an explicit request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CreationMode {
    Asked,
    /// Implicitly, by an encrypt request for a key that does not exist.
    Needed,
    /// From a backup, if no key has this name.
    Restored,
    /// From a backup, replacing the key with this name.
    Replaced,
}

impl CreationMode {
    pub(crate) fn key_operation(self) -> KeyOperation {
        match self {
            CreationMode::Asked => KeyOperation::Create,
            CreationMode::Needed => KeyOperation::CreateByNeed,
            CreationMode::Restored | CreationMode::Replaced => KeyOperation::Restore,
        }
    }
}

/// A partial update of a key's settings. `None` leaves a setting unchanged.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct KeySettingsChange {
    pub min_decryption: Option<u32>,
    pub min_encryption: Option<u32>,
    pub deletion_allowed: Option<bool>,
    /// Makes the key exportable. This cannot be undone.
    pub exportable: bool,
    /// Allows plaintext backups. This cannot be undone.
    pub plaintext_backup: bool,
    pub rotate_every_ms: Option<u64>,
}

/// Commands that the leader issues. They may be based on stale state, so their preconditions are checked again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitSystemCommand {
    /// Stores versions, by number, that were rewrapped with a newer environment key.
    Keep { environment: EnvironmentName, key: SecretPath, versions: Vec<(u32, Sealed)> },
    /// Rotates a key that is due for automatic rotation.
    Rotate { environment: EnvironmentName, key: SecretPath, version: Box<KeyVersion> },
    /// Removes the versions below `oldest` of an identity token key, which are no longer valid for verification.
    Trim { environment: EnvironmentName, key: SecretPath, oldest: u32 },
}

impl Described for TransitCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (environment, key, op) = match self {
            TransitCommand::Create { environment, key, creation: mode, .. } => (environment, key, mode.key_operation()),
            TransitCommand::Configure { environment, key, .. } => (environment, key, KeyOperation::Configure),
            TransitCommand::Rotate { environment, key, .. } => (environment, key, KeyOperation::Rotate),
            TransitCommand::Trim { environment, key, .. } => (environment, key, KeyOperation::Trim),
            TransitCommand::Delete { environment, key, .. } => (environment, key, KeyOperation::Delete),
            TransitCommand::Use { environment, key, operation: op, .. } => (environment, key, *op),
            TransitCommand::Import { environment, key, .. } => (environment, key, KeyOperation::Import),
            TransitCommand::ImportVersion { environment, key, .. } => (environment, key, KeyOperation::ImportVersion),
            TransitCommand::List { environment, prefix } => {
                return (Operation::TransitList, environment.to_string(), format!("{KEYS}{prefix}"));
            }
        };
        (op.operation(), environment.to_string(), op.subject(key))
    }
}

impl Described for TransitSystemCommand {
    fn describe(&self) -> (Operation, String, String) {
        let (environment, key, op) = match self {
            TransitSystemCommand::Keep { environment, key, .. } => (environment, key, KeyOperation::Keep),
            TransitSystemCommand::Rotate { environment, key, .. } => (environment, key, KeyOperation::Rotate),
            TransitSystemCommand::Trim { environment, key, .. } => (environment, key, KeyOperation::Trim),
        };
        (op.operation(), environment.to_string(), op.subject(key))
    }
}
