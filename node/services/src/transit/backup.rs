//! The plaintext backup format of a transit key. A backup can decrypt everything that the key has encrypted.

use super::encoding::{from_base64, to_base64};
use super::key::DecryptedKey;
use node_domain::areas::transit::KeySettings;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// A key with its settings (`terms`) and all its versions. A field that is added later needs a default, so that older backups
/// still parse.
#[derive(Serialize, Deserialize)]
pub struct Backup {
    /// The key's name, without its folders.
    pub name: String,
    pub terms: KeySettings,
    pub versions: Vec<BackupVersion>,
}

#[derive(Serialize, Deserialize)]
pub struct BackupVersion {
    pub number: u32,
    pub(crate) created_us: u64,
    /// The public key. Base64-encoded, like `secret`.
    pub public: String,
    pub secret: Zeroizing<String>,
}

impl BackupVersion {
    pub fn from_key(key: &DecryptedKey) -> BackupVersion {
        BackupVersion {
            number: key.version.number,
            created_us: key.version.created.0,
            public: to_base64(&key.version.public),
            secret: Zeroizing::new(to_base64(key.material())),
        }
    }
}

impl Backup {
    pub fn encode(&self) -> Zeroizing<String> {
        let json = Zeroizing::new(serde_json::to_vec(self).unwrap_or_default());
        Zeroizing::new(to_base64(&json))
    }

    /// # Errors
    /// If the text is not a key backup. The error never quotes the input.
    pub fn parse(text: &str) -> Result<Backup, String> {
        let json = Zeroizing::new(from_base64(text)?);
        serde_json::from_slice(&json).map_err(|_| "the input is not a valid key backup".to_owned())
    }
}
