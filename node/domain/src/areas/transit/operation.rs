//! Operations on transit keys, and the paths by which policies and audit records refer to them.
//!
//! Policies control keys as they do secrets, by Vault's paths below `transit/`: `update` on `transit/encrypt/cards` encrypts with
//! the key `cards`, and `read` on `transit/decrypt/cards` decrypts.

use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// The path prefix of the keys themselves.
pub const KEYS: &str = "transit/keys/";

/// Suffixes of paths below [`KEYS`] that name an operation. A key's name cannot end with one.
const RESERVED_SUFFIXES: [&str; 5] = ["/config", "/rotate", "/trim", "/import", "/import_version"];

/// An operation on a transit key. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeyOperation {
    Create,
    /// Implicit creation by an encrypt request.
    CreateByNeed,
    Read,
    Configure,
    Rotate,
    Trim,
    Delete,
    Encrypt,
    Decrypt,
    Rewrap,
    DataKey,
    /// Like `DataKey`, but the plaintext is not returned.
    WrappedDataKey,
    Sign,
    Verify,
    Hmac,
    ExportEncryptionKey,
    ExportSigningKey,
    ExportHmacKey,
    ExportPublicKey,
    Backup,
    Restore,
    /// The leader rewraps the key with the newest environment key.
    Keep,
    /// Imports a key.
    Import,
    /// Imports a key version.
    ImportVersion,
}

impl KeyOperation {
    /// Returns the audit operation, and the path segments before and after the key's name.
    fn endpoint(self) -> (Operation, &'static str, &'static str) {
        match self {
            KeyOperation::Create => (Operation::TransitCreate, "keys/", ""),
            KeyOperation::CreateByNeed => (Operation::TransitCreate, "encrypt/", ""),
            KeyOperation::Read => (Operation::TransitRead, "keys/", ""),
            KeyOperation::Configure => (Operation::TransitConfigure, "keys/", "/config"),
            KeyOperation::Rotate => (Operation::TransitRotate, "keys/", "/rotate"),
            KeyOperation::Trim => (Operation::TransitTrim, "keys/", "/trim"),
            KeyOperation::Delete => (Operation::TransitDelete, "keys/", ""),
            KeyOperation::Encrypt => (Operation::TransitEncrypt, "encrypt/", ""),
            KeyOperation::Decrypt => (Operation::TransitDecrypt, "decrypt/", ""),
            KeyOperation::Rewrap => (Operation::TransitRewrap, "rewrap/", ""),
            KeyOperation::DataKey => (Operation::TransitDataKey, "datakey/plaintext/", ""),
            KeyOperation::WrappedDataKey => (Operation::TransitDataKey, "datakey/wrapped/", ""),
            KeyOperation::Sign => (Operation::TransitSign, "sign/", ""),
            KeyOperation::Verify => (Operation::TransitVerify, "verify/", ""),
            KeyOperation::Hmac => (Operation::TransitHmac, "hmac/", ""),
            KeyOperation::ExportEncryptionKey => (Operation::TransitExport, "export/encryption-key/", ""),
            KeyOperation::ExportSigningKey => (Operation::TransitExport, "export/signing-key/", ""),
            KeyOperation::ExportHmacKey => (Operation::TransitExport, "export/hmac-key/", ""),
            KeyOperation::ExportPublicKey => (Operation::TransitExport, "export/public-key/", ""),
            KeyOperation::Backup => (Operation::TransitBackup, "backup/", ""),
            KeyOperation::Restore => (Operation::TransitRestore, "restore/", ""),
            KeyOperation::Keep => (Operation::KeyRewrap, "keys/", ""),
            KeyOperation::Import => (Operation::TransitRestore, "keys/", "/import"),
            KeyOperation::ImportVersion => (Operation::TransitRestore, "keys/", "/import_version"),
        }
    }

    /// The operation that it is recorded as.
    #[must_use]
    pub fn operation(self) -> Operation {
        self.endpoint().0
    }

    /// Whether it only uses the key, without modifying it.
    #[must_use]
    pub fn is_use(self) -> bool {
        use KeyOperation::{Configure, Create, CreateByNeed, Delete, Import, ImportVersion, Keep, Restore, Rotate, Trim};
        !matches!(self, Create | CreateByNeed | Configure | Rotate | Trim | Delete | Restore | Keep | Import | ImportVersion)
    }

    /// Whether it reveals secret key material.
    #[must_use]
    pub fn is_export(self) -> bool {
        use KeyOperation::{Backup, ExportEncryptionKey, ExportHmacKey, ExportSigningKey};
        matches!(self, Backup | ExportEncryptionKey | ExportSigningKey | ExportHmacKey)
    }

    /// The path that is checked against policies.
    #[must_use]
    pub fn subject(self, key: &SecretPath) -> String {
        self.path(key.as_str())
    }

    /// Returns the path of an audit operation on `key`, which need not be a valid name. An operation with several paths gets the
    /// key's own path.
    #[must_use]
    pub fn path_for(operation: Operation, key: &str) -> String {
        let op = match operation {
            Operation::TransitConfigure => KeyOperation::Configure,
            Operation::TransitRotate => KeyOperation::Rotate,
            Operation::TransitTrim => KeyOperation::Trim,
            Operation::TransitEncrypt => KeyOperation::Encrypt,
            Operation::TransitDecrypt => KeyOperation::Decrypt,
            Operation::TransitRewrap => KeyOperation::Rewrap,
            Operation::TransitSign => KeyOperation::Sign,
            Operation::TransitVerify => KeyOperation::Verify,
            Operation::TransitHmac => KeyOperation::Hmac,
            Operation::TransitBackup => KeyOperation::Backup,
            _ => KeyOperation::Read,
        };
        op.path(key)
    }

    fn path(self, key: &str) -> String {
        let (_, prefix, suffix) = self.endpoint();
        format!("transit/{prefix}{key}{suffix}")
    }
}

/// A transit key and an operation on it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// The key's environment.
    pub environment: EnvironmentName,
    /// Its name. It may have folders, as paths of secrets do.
    pub key: SecretPath,
    /// The operation.
    pub deed: KeyOperation,
    /// The path in the audit record. Invariant: [`KeyOperation::subject`] for this operation and key.
    pub subject: SecretPath,
}

impl Target {
    /// Creates the target for an operation on this key.
    ///
    /// # Errors
    /// If the name is too long.
    pub fn new(environment: &EnvironmentName, key: &SecretPath, op: KeyOperation) -> Result<Target, Rejection> {
        if key.as_str().len() > limits::TRANSIT_NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("the name of a key is at most {} bytes", limits::TRANSIT_NAME_BYTES_MAX)));
        }
        let subject = SecretPath::parse(&op.subject(key))?;
        Ok(Target { environment: environment.clone(), key: key.clone(), deed: op, subject })
    }

    /// Checks that a new key can have this name.
    ///
    /// # Errors
    /// If it ends with a reserved suffix, so that its paths would collide with another key's.
    pub(crate) fn check_new(&self) -> Result<(), Rejection> {
        match RESERVED_SUFFIXES.iter().find(|suffix| self.key.as_str().ends_with(**suffix)) {
            None => Ok(()),
            Some(suffix) => Err(Rejection::invalid(format!(
                "a key cannot be named {}: that word is reserved for a key operation",
                &suffix[1..]
            ))),
        }
    }
}
