//! What is asked about named keys.

use super::key::{ImportState, KeySettings, KeyVersion};
use super::operation::{KEYS, KeyOperation};
use crate::areas::Described;
use crate::ids::{EnvironmentName, SecretPath};
use crate::operation::Operation;
use crate::sealed::Sealed;
use serde::{Deserialize, Serialize};

/// What callers ask. New kinds are added at the end.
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
    /// `version` is the next one, as the node that made it knew the key.
    Rotate {
        environment: EnvironmentName,
        key: SecretPath,
        version: Box<KeyVersion>,
    },
    /// Versions below `oldest` go for good.
    Trim {
        environment: EnvironmentName,
        key: SecretPath,
        oldest: u32,
    },
    /// `even_so`: whatever its terms say.
    Delete {
        environment: EnvironmentName,
        key: SecretPath,
        even_so: bool,
    },
    /// By this version, or the newest for 0, with so many texts.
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
    /// A key from elsewhere, with its first version.
    Import {
        environment: EnvironmentName,
        key: SecretPath,
        terms: KeySettings,
        version: Box<KeyVersion>,
        imported: ImportState,
    },
    /// A version from elsewhere: the next one, or the private key of one that has only its public key.
    ImportVersion {
        environment: EnvironmentName,
        key: SecretPath,
        version: Box<KeyVersion>,
        is_public: bool,
    },
}

/// How a key comes to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum CreationMode {
    Asked,
    /// Something is to be encrypted by a key that does not exist.
    Needed,
    /// From a backup, where no key of this name exists.
    Restored,
    /// From a backup, instead of what has this name.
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

/// A change of terms: what is `None` stays.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub struct KeySettingsChange {
    pub min_decryption: Option<u32>,
    pub min_encryption: Option<u32>,
    pub deletion_allowed: Option<bool>,
    /// A key that was exportable once stays so.
    pub exportable: bool,
    /// As is one that could be backed up.
    pub plaintext_backup: bool,
    pub rotate_every_ms: Option<u64>,
}

/// What the node that leads asks. It has seen an older state: what it decided on has to hold still.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum TransitSystemCommand {
    /// Versions under a newer key of their environment, by number.
    Keep { environment: EnvironmentName, key: SecretPath, versions: Vec<(u32, Sealed)> },
    /// The newest version is as old as it gets.
    Rotate { environment: EnvironmentName, key: SecretPath, version: Box<KeyVersion> },
    /// Versions below `oldest` of a key that signs who somebody is: nobody believes them any more.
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
