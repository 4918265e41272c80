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
const ENDS: [&str; 5] = ["/config", "/rotate", "/trim", "/import", "/import_version"];

/// What is done with a key. New kinds are added at the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum Deed {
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

impl Deed {
    /// The operation, and what stands around the name of the key in the path.
    fn place(self) -> (Operation, &'static str, &'static str) {
        match self {
            Deed::Create => (Operation::TransitCreate, "keys/", ""),
            Deed::CreateByNeed => (Operation::TransitCreate, "encrypt/", ""),
            Deed::Read => (Operation::TransitRead, "keys/", ""),
            Deed::Configure => (Operation::TransitConfigure, "keys/", "/config"),
            Deed::Rotate => (Operation::TransitRotate, "keys/", "/rotate"),
            Deed::Trim => (Operation::TransitTrim, "keys/", "/trim"),
            Deed::Delete => (Operation::TransitDelete, "keys/", ""),
            Deed::Encrypt => (Operation::TransitEncrypt, "encrypt/", ""),
            Deed::Decrypt => (Operation::TransitDecrypt, "decrypt/", ""),
            Deed::Rewrap => (Operation::TransitRewrap, "rewrap/", ""),
            Deed::DataKey => (Operation::TransitDataKey, "datakey/plaintext/", ""),
            Deed::WrappedDataKey => (Operation::TransitDataKey, "datakey/wrapped/", ""),
            Deed::Sign => (Operation::TransitSign, "sign/", ""),
            Deed::Verify => (Operation::TransitVerify, "verify/", ""),
            Deed::Hmac => (Operation::TransitHmac, "hmac/", ""),
            Deed::ExportEncryptionKey => (Operation::TransitExport, "export/encryption-key/", ""),
            Deed::ExportSigningKey => (Operation::TransitExport, "export/signing-key/", ""),
            Deed::ExportHmacKey => (Operation::TransitExport, "export/hmac-key/", ""),
            Deed::ExportPublicKey => (Operation::TransitExport, "export/public-key/", ""),
            Deed::Backup => (Operation::TransitBackup, "backup/", ""),
            Deed::Restore => (Operation::TransitRestore, "restore/", ""),
            Deed::Keep => (Operation::KeyRewrap, "keys/", ""),
            Deed::Import => (Operation::TransitRestore, "keys/", "/import"),
            Deed::ImportVersion => (Operation::TransitRestore, "keys/", "/import_version"),
        }
    }

    /// What a record calls it.
    #[must_use]
    pub fn operation(self) -> Operation {
        self.place().0
    }

    /// Whether it changes no key.
    #[must_use]
    pub fn is_use(self) -> bool {
        use Deed::{Configure, Create, CreateByNeed, Delete, Import, ImportVersion, Keep, Restore, Rotate, Trim};
        !matches!(self, Create | CreateByNeed | Configure | Rotate | Trim | Delete | Restore | Keep | Import | ImportVersion)
    }

    /// Whether it shows the secret half of the key, as far as that may be had at all.
    #[must_use]
    pub fn is_export(self) -> bool {
        use Deed::{Backup, ExportEncryptionKey, ExportHmacKey, ExportSigningKey};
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
    pub fn path_by(operation: Operation, key: &str) -> String {
        let deed = match operation {
            Operation::TransitConfigure => Deed::Configure,
            Operation::TransitRotate => Deed::Rotate,
            Operation::TransitTrim => Deed::Trim,
            Operation::TransitEncrypt => Deed::Encrypt,
            Operation::TransitDecrypt => Deed::Decrypt,
            Operation::TransitRewrap => Deed::Rewrap,
            Operation::TransitSign => Deed::Sign,
            Operation::TransitVerify => Deed::Verify,
            Operation::TransitHmac => Deed::Hmac,
            Operation::TransitBackup => Deed::Backup,
            _ => Deed::Read,
        };
        deed.path(key)
    }

    fn path(self, key: &str) -> String {
        let (_, start, end) = self.place();
        format!("transit/{start}{key}{end}")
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
    pub deed: Deed,
    /// Invariant: [`Deed::subject`] of both, as the record shows it.
    pub subject: SecretPath,
}

impl Target {
    /// The key with this name, to do this with it.
    ///
    /// # Errors
    /// When the name is too long.
    pub fn new(environment: &EnvironmentName, key: &SecretPath, deed: Deed) -> Result<Target, Rejection> {
        if key.as_str().len() > limits::TRANSIT_NAME_BYTES_MAX {
            return Err(Rejection::invalid(format!("the name of a key is at most {} bytes", limits::TRANSIT_NAME_BYTES_MAX)));
        }
        let subject = SecretPath::parse(&deed.subject(key))?;
        Ok(Target { environment: environment.clone(), key: key.clone(), deed, subject })
    }

    /// Whether a new key can have this name.
    ///
    /// # Errors
    /// When paths about it would be those of another key.
    pub(crate) fn check_new(&self) -> Result<(), Rejection> {
        match ENDS.iter().find(|end| self.key.as_str().ends_with(**end)) {
            None => Ok(()),
            Some(end) => {
                Err(Rejection::invalid(format!("a key cannot be named {}: that word is reserved for a key operation", &end[1..])))
            }
        }
    }
}
