//! The kinds of seal, and their names.

use serde::{Deserialize, Serialize};

/// The kinds of seal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SealKind {
    /// 64 hexadecimal digits in a file that the server can read, for unattended restarts.
    KeyFile,
    /// A passphrase that one person knows.
    Passphrase,
    /// Shamir shares, distributed among key holders.
    Shamir,
    /// A seal key that AWS KMS encrypted.
    AwsKms,
    /// A seal key that the transit engine of Vault or OpenBao encrypted.
    VaultTransit,
    /// A seal key that an RSA key of Azure Key Vault wrapped.
    AzureKeyVault,
    /// A seal key that Google Cloud KMS encrypted.
    GcpKms,
    /// A seal key that an AES key in a PKCS #11 token encrypted.
    Pkcs11,
}

impl SealKind {
    /// The kinds that use a key management service, each with the prefix of its keys in `--kms SERVICE:KEY`.
    pub const SERVICES: [(SealKind, &'static str); 5] = [
        (SealKind::AwsKms, "aws:"),
        (SealKind::VaultTransit, "vault:"),
        (SealKind::AzureKeyVault, "azure:"),
        (SealKind::GcpKms, "gcp:"),
        (SealKind::Pkcs11, "pkcs11:"),
    ];

    /// Its prefix in [`SERVICES`](SealKind::SERVICES), if it uses a key management service.
    #[must_use]
    pub fn service_prefix(self) -> Option<&'static str> {
        SealKind::SERVICES.into_iter().find(|(kind, _)| *kind == self).map(|(_, prefix)| prefix)
    }

    /// The name in `seal.json` and in settings.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SealKind::KeyFile => "key-file",
            SealKind::Passphrase => "passphrase",
            SealKind::Shamir => "shamir",
            SealKind::AwsKms => "aws-kms",
            SealKind::VaultTransit => "vault-transit",
            SealKind::AzureKeyVault => "azure-key-vault",
            SealKind::GcpKms => "gcp-kms",
            SealKind::Pkcs11 => "pkcs11",
        }
    }

    /// Parses the result of [`name`](SealKind::name).
    #[must_use]
    pub fn parse(name: &str) -> Option<SealKind> {
        let offline = [SealKind::KeyFile, SealKind::Passphrase, SealKind::Shamir];
        offline.into_iter().chain(SealKind::SERVICES.map(|(kind, _)| kind)).find(|kind| kind.name() == name)
    }
}

impl std::fmt::Display for SealKind {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.name())
    }
}
