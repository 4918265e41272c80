//! What is done with a key, and the paths by which rules and records name it.
//!
//! Rules of an environment decide about keys as about secrets, by paths that begin with `transit/`: `update` on `transit/encrypt/cards`
//! encrypts by the key `cards`, `read` on `transit/decrypt/cards` decrypts. These are the paths that clients of Vault know.

use crate::ids::{EnvironmentName, SecretPath};
use crate::limits;
use crate::operation::Operation;
use crate::rejection::Rejection;
use serde::{Deserialize, Serialize};

/// Below it stand the keys themselves.
pub const KEYS: &str = "transit/keys/";

/// The last parts of paths below [`KEYS`] that name what is done with a key: no key is called so.
const RESERVED_SUFFIXES: [&str; 5] = ["/config", "/rotate", "/trim", "/import", "/import_version"];

/// What is done with a key. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeyOperation {
    Create,
    /// It is made because something is to be encrypted by it.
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
    /// As `DataKey`, whose plaintext nobody is told.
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
    /// The leader brings it under the newest key of its environment.
    Keep,
    /// The key is brought from elsewhere.
    Import,
    /// A version of the key is brought from elsewhere.
    ImportVersion,
}

impl KeyOperation {
    /// The operation, and what stands around the name of the key in the path.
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

    /// What a record calls it.
    #[must_use]
    pub fn operation(self) -> Operation {
        self.endpoint().0
    }

    /// Whether it changes no key.
    #[must_use]
    pub fn is_use(self) -> bool {
        use KeyOperation::{Configure, Create, CreateByNeed, Delete, Import, ImportVersion, Keep, Restore, Rotate, Trim};
        !matches!(self, Create | CreateByNeed | Configure | Rotate | Trim | Delete | Restore | Keep | Import | ImportVersion)
    }

    /// Whether it shows the secret half of the key, as far as that may be had at all.
    #[must_use]
    pub fn is_export(self) -> bool {
        use KeyOperation::{Backup, ExportEncryptionKey, ExportHmacKey, ExportSigningKey};
        matches!(self, Backup | ExportEncryptionKey | ExportSigningKey | ExportHmacKey)
    }

    /// The path that rules are asked about.
    #[must_use]
    pub fn subject(self, key: &SecretPath) -> String {
        self.path(key.as_str())
    }

    /// The path of what an operation does with a key, also where `key` is no name that one can have. An operation with several paths has that of the
    /// key itself.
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

/// A key, and what is done with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// Where it is.
    pub environment: EnvironmentName,
    /// Its name. It may have folders, as paths of secrets do.
    pub key: SecretPath,
    /// What is done.
    pub deed: KeyOperation,
    /// Invariant: [`Deed::subject`] of both, as the record shows it.
    pub subject: SecretPath,
}

impl Target {
    /// The key with this name, to do this with it.
    ///
    /// # Errors
    /// When the name is too long.
    pub fn new(environment: &EnvironmentName, key: &SecretPath, op: KeyOperation) -> Result<Target, Rejection> {
        if key.as_str().len() > limits::TRANSIT_NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("the name of a key is at most {} bytes", limits::TRANSIT_NAME_BYTES_MAX)));
        }
        let subject = SecretPath::parse(&op.subject(key))?;
        Ok(Target { environment: environment.clone(), key: key.clone(), deed: op, subject })
    }

    /// Whether a new key can have this name.
    ///
    /// # Errors
    /// When paths about it would be those of another key.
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
