//! A key whole, as text for whoever keeps it: what is in it opens everything that the key has encrypted.

use super::encoding::{from_base64, to_base64};
use super::key::DecryptedKey;
use node_domain::areas::transit::KeySettings;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

/// A key with all its versions. New fields get a default.
#[derive(Serialize, Deserialize)]
pub struct Backup {
    /// Without folders.
    pub name: String,
    pub terms: KeySettings,
    pub versions: Vec<BackupVersion>,
}

#[derive(Serialize, Deserialize)]
pub struct BackupVersion {
    pub number: u32,
    pub(crate) created_us: u64,
    /// As base64, like the secret half.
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
    /// When the text is no backup of a key; nothing of it is repeated.
    pub fn parse(text: &str) -> Result<Backup, String> {
        let json = Zeroizing::new(from_base64(text)?);
        serde_json::from_slice(&json).map_err(|_| "the input is not a valid key backup".to_owned())
    }
}
