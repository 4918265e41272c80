//! The kinds of store, and the names and values that each accepts.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use super::{StoreError, vault_fields};

/// Which API a store has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum StoreKind {
    /// HashiCorp Vault or OpenBao.
    Vault,
    /// AWS Secrets Manager.
    Aws,
    /// Azure Key Vault.
    Azure,
    /// Google Secret Manager.
    Gcp,
}

impl StoreKind {
    /// The name in commands and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            StoreKind::Vault => "vault",
            StoreKind::Aws => "aws",
            StoreKind::Azure => "azure",
            StoreKind::Gcp => "gcp",
        }
    }

    /// The product's name, for messages.
    #[must_use]
    pub fn product(self) -> &'static str {
        match self {
            StoreKind::Vault => "Vault",
            StoreKind::Aws => "AWS Secrets Manager",
            StoreKind::Azure => "Azure Key Vault",
            StoreKind::Gcp => "Google Secret Manager",
        }
    }

    /// Maps a path to the store's character set. Two paths collide in the store exactly when their remote names are equal.
    ///
    /// # Errors
    /// `Invalid` if the name is empty or too long.
    pub fn remote_name(self, path: &str) -> Result<String, StoreError> {
        let name = self.remote_prefix(path);
        self.check_name(&name)?;
        Ok(name)
    }

    /// Maps a path prefix to the corresponding prefix of remote names.
    #[must_use]
    pub fn remote_prefix(self, prefix: &str) -> String {
        let translate = |character: char| match self {
            StoreKind::Azure if self.allows(character) => character.to_ascii_lowercase(),
            StoreKind::Azure => '-',
            _ if self.allows(character) => character,
            _ => '_',
        };
        prefix.chars().map(translate).collect()
    }

    /// As [`remote_prefix`](Self::remote_prefix), for names that others have created. AWS services name theirs like `rds!db-…`.
    #[must_use]
    pub fn existing_prefix(self, prefix: &str) -> String {
        let parts = prefix.split(|character: char| self == StoreKind::Aws && character == '!');
        parts.map(|part| self.remote_prefix(part)).collect::<Vec<_>>().join("!")
    }

    /// Checks a remote name against the store's alphabet and length.
    ///
    /// # Errors
    /// `Invalid`, with the name and the limit.
    pub fn check_name(self, name: &str) -> Result<(), StoreError> {
        let product = self.product();
        let bytes_max = match self {
            StoreKind::Vault => 1024,
            StoreKind::Aws => 512,
            StoreKind::Azure => 127,
            StoreKind::Gcp => 255,
        };
        if name.is_empty() || name.len() > bytes_max {
            let start: String = name.chars().take(130).collect();
            let length = name.len();
            return Err(StoreError::invalid(format!("the name {start:?} has {length} bytes; {product} allows 1 to {bytes_max}")));
        }
        // AWS services name their own secrets like `rds!db-…`.
        let is_allowed = |character: char| self.allows(character) || (self == StoreKind::Aws && character == '!');
        if let Some(character) = name.chars().find(|character| !is_allowed(*character)) {
            return Err(StoreError::invalid(format!("the name {name:?} contains {character:?}, which {product} does not allow")));
        }
        if self == StoreKind::Vault && name.split('/').any(|segment| matches!(segment, "" | "." | "..")) {
            return Err(StoreError::invalid(format!("the name {name:?} has an empty or relative path segment")));
        }
        Ok(())
    }

    /// Checks that the store can hold a value without changing it.
    ///
    /// # Errors
    /// `Invalid`, with the limit.
    pub fn check_value(self, value: &[u8]) -> Result<(), StoreError> {
        let product = self.product();
        let (bytes_max, has_binary) = match self {
            StoreKind::Vault => (1 << 20, false),
            StoreKind::Aws | StoreKind::Gcp => (64 << 10, true),
            StoreKind::Azure => (25 << 10, false),
        };
        if value.is_empty() && matches!(self, StoreKind::Aws | StoreKind::Gcp) {
            return Err(StoreError::invalid(format!("the value is empty, which {product} does not allow")));
        }
        let is_encoded = !has_binary && std::str::from_utf8(value).is_err();
        let (bytes, how) = if is_encoded { (value.len().div_ceil(3) * 4, " in base64") } else { (value.len(), "") };
        if bytes > bytes_max {
            return Err(StoreError::invalid(format!("the value has {bytes} bytes{how}; {product} allows {bytes_max}")));
        }
        if self == StoreKind::Vault && vault_fields::would_be_rounded(value) {
            return Err(StoreError::invalid("the value has a JSON number that Vault would round. Store it as a string"));
        }
        Ok(())
    }

    /// Returns a warning for the plan if this remote name is known to cause problems for consumers.
    #[must_use]
    pub fn name_warning(self, name: &str) -> Option<String> {
        let (_, suffix) = name.rsplit_once('-').filter(|_| self == StoreKind::Aws)?;
        (suffix.len() == 6 && suffix.bytes().all(|byte| byte.is_ascii_alphanumeric())).then(|| {
            format!("{name} ends in a hyphen and six characters, like the suffix of an ARN. Consumers must use its complete ARN")
        })
    }

    /// Whether two values are the same once stored. Vault sorts the keys of JSON objects and rewrites their numbers.
    #[must_use]
    pub fn is_same_value(self, left: &[u8], right: &[u8]) -> bool {
        left == right || (self == StoreKind::Vault && vault_fields::are_same(left, right))
    }

    /// The shortest sustained interval between writes of one secret. AWS keeps every version for a day, and allows 100.
    #[must_use]
    pub fn min_write_interval(self) -> Duration {
        if self == StoreKind::Aws { Duration::from_secs(15 * 60) } else { Duration::ZERO }
    }

    fn allows(self, character: char) -> bool {
        character.is_ascii_alphanumeric()
            || match self {
                StoreKind::Vault => !character.is_control(),
                StoreKind::Aws => "/_+=.@-".contains(character),
                StoreKind::Azure => character == '-',
                StoreKind::Gcp => "-_".contains(character),
            }
    }
}

impl fmt::Display for StoreKind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.as_str())
    }
}

impl FromStr for StoreKind {
    type Err = StoreError;

    fn from_str(name: &str) -> Result<StoreKind, StoreError> {
        match name.trim().to_ascii_lowercase().replace('-', "_").as_str() {
            "vault" | "hashicorp_vault" | "openbao" => Ok(StoreKind::Vault),
            "aws" | "aws_secrets_manager" => Ok(StoreKind::Aws),
            "azure" | "azure_key_vault" | "azure_keyvault" => Ok(StoreKind::Azure),
            "gcp" | "google" | "gcp_secret_manager" | "google_secret_manager" => Ok(StoreKind::Gcp),
            _ => Err(StoreError::misconfigured(format!("unknown kind of store {name:?}; use vault, aws, azure or gcp"))),
        }
    }
}
