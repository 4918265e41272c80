//! The source of a seal key, as the seal file describes it. None of this is secret.

use serde::{Deserialize, Serialize};

use crate::{hex_field, kdf::Kdf, seal_error::SealFileError, seal_kind::SealKind, sealed::Binding, share::ShareSet};

/// Longest text in a reference to a key management service, in bytes.
pub const KMS_TEXT_BYTES_MAX: usize = 2048;
/// Longest ciphertext of a key management service, in bytes (AWS KMS: 6144).
pub const KMS_CIPHERTEXT_BYTES_MAX: usize = 8192;
/// Maximum number of KMS keys in one seal file.
pub const KMS_SEALS_MAX: usize = 4;
/// Largest JSON of all additional seals, in bytes. It keeps a file with a full keyring below the size that is read.
const ADDITIONAL_BYTES_MAX: usize = 16 * 1024;

/// The source of a seal key, with the parameters needed to obtain it again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SealedWith {
    /// The key file holds the key itself.
    KeyFile,
    /// The key is derived from a passphrase with this KDF.
    Passphrase(Kdf),
    /// The set of shares.
    Shamir(ShareSet),
    /// A key management service decrypts the key.
    Kms(KmsSeal),
}

impl SealedWith {
    /// The kind of seal, without its parameters.
    #[must_use]
    pub fn kind(&self) -> SealKind {
        match self {
            SealedWith::KeyFile => SealKind::KeyFile,
            SealedWith::Passphrase(_) => SealKind::Passphrase,
            SealedWith::Shamir(_) => SealKind::Shamir,
            SealedWith::Kms(seal) => seal.kind,
        }
    }

    /// The KMS key, if this is a KMS seal.
    #[must_use]
    pub fn kms(&self) -> Option<&KmsReference> {
        match self {
            SealedWith::Kms(seal) => Some(&seal.kms),
            SealedWith::KeyFile | SealedWith::Passphrase(_) | SealedWith::Shamir(_) => None,
        }
    }

    pub(crate) fn check(&self) -> Result<(), SealFileError> {
        match self {
            SealedWith::KeyFile => Ok(()),
            SealedWith::Passphrase(kdf) => kdf.check(),
            SealedWith::Shamir(set) => Ok(set.check()?),
            SealedWith::Kms(seal) => seal.check(),
        }
    }

    /// Stricter than `check`: old KDF costs may open an existing seal, but not create a new one.
    pub(crate) fn check_for_new_seal(&self) -> Result<(), SealFileError> {
        match self {
            SealedWith::Passphrase(kdf) => kdf.check_for_new_seal(),
            other => other.check(),
        }
    }

    pub(crate) fn bind(&self, binding: Binding) -> Binding {
        let binding = binding.bytes(self.kind().name().as_bytes());
        match self {
            SealedWith::KeyFile => binding,
            SealedWith::Passphrase(kdf) => kdf.bind(binding),
            SealedWith::Shamir(set) => set.bind(binding),
            SealedWith::Kms(seal) => seal.kms.bind(binding),
        }
    }
}

/// One copy of the seal key, encrypted by a key management service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KmsSeal {
    /// Which service.
    pub kind: SealKind,
    /// Its key, and the ciphertext.
    pub kms: KmsReference,
}

impl KmsSeal {
    /// The key as `--kms` names it.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}{}", self.kind.service_prefix().unwrap_or_default(), self.kms.key_id)
    }

    fn check(&self) -> Result<(), SealFileError> {
        if self.kind.service_prefix().is_none() {
            return Err(SealFileError::Parse(format!("a seal of kind {} has no key management service", self.kind)));
        }
        self.kms.check()
    }

    pub(crate) fn check_additional(seals: &[KmsSeal]) -> Result<(), SealFileError> {
        let is_small = serde_json::to_vec(seals).is_ok_and(|json| json.len() <= ADDITIONAL_BYTES_MAX);
        if seals.len() > KMS_SEALS_MAX || !is_small {
            let what = format!("\"additional\" has more than {KMS_SEALS_MAX} seals or {ADDITIONAL_BYTES_MAX} bytes");
            return Err(SealFileError::Parse(what));
        }
        seals.iter().try_for_each(KmsSeal::check)
    }

    pub(crate) fn bind(&self, binding: Binding) -> Binding {
        self.kms.bind(binding.bytes(self.kind.name().as_bytes()))
    }
}

/// A reference to a KMS key, and the seal key encrypted with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KmsReference {
    /// Id, ARN or alias of the service's key.
    pub key_id: String,
    /// The service's region, unless it comes from the environment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Overrides the region's default endpoint, as for a private endpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<String>,
    /// The ciphertext that the service returned for the seal key.
    #[serde(with = "hex_field")]
    pub encrypted_seal_key: Vec<u8>,
}

impl KmsReference {
    /// Validates the lengths of the fields, without contacting the service.
    ///
    /// # Errors
    /// Names the field that is empty or too long.
    pub fn check(&self) -> Result<(), SealFileError> {
        let texts = [
            ("key_id", Some(self.key_id.len())),
            ("region", self.region.as_ref().map(String::len)),
            ("endpoint", self.endpoint.as_ref().map(String::len)),
        ];
        let texts = texts.into_iter().filter_map(|(name, length)| Some((name, length?, KMS_TEXT_BYTES_MAX)));
        let fields = texts.chain([("encrypted_seal_key", self.encrypted_seal_key.len(), KMS_CIPHERTEXT_BYTES_MAX)]);
        for (name, length, max) in fields {
            if !(1..=max).contains(&length) {
                return Err(SealFileError::Parse(format!("\"kms\".\"{name}\" has {length} bytes, allowed are 1 to {max}")));
            }
        }
        Ok(())
    }

    fn bind(&self, binding: Binding) -> Binding {
        let optional = |binding: Binding, text: &Option<String>| match text {
            None => binding.u64(0),
            Some(text) => binding.u64(1).bytes(text.as_bytes()),
        };
        let binding = binding.bytes(self.key_id.as_bytes());
        let binding = optional(binding, &self.region);
        optional(binding, &self.endpoint).bytes(&self.encrypted_seal_key)
    }
}
