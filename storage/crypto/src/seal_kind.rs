//! The kinds of seal, and their names.

use serde::{Deserialize, Serialize};

/// The kinds of seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SealKind {
    /// 64 hexadecimal digits in a file that the server may read: for restarts that nobody attends.
    KeyFile,
    /// A passphrase that one person knows.
    Passphrase,
    /// Shares in several hands.
    Shamir,
    /// A seal key that AWS KMS encrypted.
    AwsKms,
    /// A seal key that the transit engine of Vault or OpenBao encrypted.
    VaultTransit,
}

impl SealKind {
    /// The name in `seal.json` and in settings.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SealKind::KeyFile => "key-file",
            SealKind::Passphrase => "passphrase",
            SealKind::Shamir => "shamir",
            SealKind::AwsKms => "aws-kms",
            SealKind::VaultTransit => "vault-transit",
        }
    }

    /// The kind of this name.
    #[must_use]
    pub fn parse(name: &str) -> Option<SealKind> {
        let all = [SealKind::KeyFile, SealKind::Passphrase, SealKind::Shamir, SealKind::AwsKms, SealKind::VaultTransit];
        all.into_iter().find(|kind| kind.name() == name)
    }
}

impl std::fmt::Display for SealKind {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name())
    }
}
