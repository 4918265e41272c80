//! `seal.json`: the keyring, encrypted with the seal key. It is stored beside the data, and never in the log or in a snapshot.
//!
//! The seal key comes from a key file, a passphrase, Shamir shares or a KMS. All other fields are authenticated as associated
//! data, so changing the cluster id, generation or KDF cost makes the file fail to open, rather than weakening it.
//!
//! Additional seals are copies of the same seal key, each encrypted by a KMS. Any one seal opens the file.

use serde::{Deserialize, Serialize};

use crate::{
    entropy::Entropy,
    hex_field,
    kdf::Kdf,
    key::Key,
    root_keyring::Keyring,
    seal_error::EXTENDED_FORMAT,
    seal_key::SealKey,
    sealed::{self, Binding, OpenError, Purpose},
    share::ShareSet,
};

pub use crate::{
    seal_error::{FORMAT, SealFileError},
    seal_kind::SealKind,
    sealed_with::{KMS_CIPHERTEXT_BYTES_MAX, KMS_SEALS_MAX, KMS_TEXT_BYTES_MAX, KmsReference, KmsSeal, SealedWith},
};

/// Maximum size of a seal file, in bytes. It allows for a full keyring in hexadecimal and the longest KMS reference.
pub const SEAL_FILE_BYTES_MAX: usize = 64 * 1024;

const KEYRING_KEY_VERSION: u32 = 1;

/// The contents of `seal.json`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SealFile {
    cluster: [u8; 16],
    method: SealedWith,
    additional: Vec<KmsSeal>,
    generation: u64,
    sealed_keyring: Vec<u8>,
    keyring_check: [u8; 8],
}

/// The JSON representation of a [`SealFile`].
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct SealFileJson {
    format: u32,
    #[serde(with = "hex_field")]
    cluster_id: [u8; 16],
    kind: SealKind,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kdf: Option<Kdf>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shamir: Option<ShareSet>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kms: Option<KmsReference>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    additional: Vec<KmsSeal>,
    generation: u64,
    #[serde(with = "hex_field")]
    sealed_ring: Vec<u8>,
    #[serde(with = "hex_field")]
    ring_check: [u8; 8],
}

impl SealFile {
    /// Encrypts the keyring of `cluster` with `seal_key`. `generation` starts at 1.
    ///
    /// # Errors
    /// If the seal key is too weak for a new seal, as when it was derived with the KDF costs of an old file.
    pub fn create(
        seal_key: &SealKey,
        cluster: &[u8; 16],
        keyring: &Keyring,
        generation: u64,
        entropy: &dyn Entropy,
    ) -> Result<SealFile, SealFileError> {
        seal_key.sealed_with().check_for_new_seal()?;
        Ok(SealFile::seal(seal_key, *cluster, keyring, generation, entropy))
    }

    /// Builds the next generation of this file, with a new keyring, a new seal, or both. The additional seals are kept if the
    /// seal key is unchanged.
    ///
    /// # Errors
    /// If the seal changes, and `seal_key` is too weak for a new one.
    pub fn reseal(&self, seal_key: &SealKey, keyring: &Keyring, entropy: &dyn Entropy) -> Result<SealFile, SealFileError> {
        if *seal_key.sealed_with() != self.method {
            seal_key.sealed_with().check_for_new_seal()?;
        }
        let mut seal_key = seal_key.duplicate();
        if seal_key.additional().is_empty() && self.open(&seal_key).is_ok() {
            seal_key = seal_key.with_additional(self.additional.clone())?;
        }
        Ok(SealFile::seal(&seal_key, self.cluster, keyring, self.generation.saturating_add(1), entropy))
    }

    fn seal(seal_key: &SealKey, cluster: [u8; 16], keyring: &Keyring, generation: u64, entropy: &dyn Entropy) -> SealFile {
        let method = seal_key.sealed_with().clone();
        let additional = seal_key.additional().to_vec();
        let mut file = SealFile {
            cluster,
            method,
            additional,
            generation,
            sealed_keyring: Vec::new(),
            keyring_check: keyring.check_value(),
        };
        file.sealed_keyring = sealed::seal(seal_key.key(), KEYRING_KEY_VERSION, &file.binding(), &keyring.encode(), entropy);
        file
    }

    /// Parses a seal file. The format is checked first, so that a file from a newer release is reported as such.
    ///
    /// # Errors
    /// When it is not a seal file of the format that this release knows, or its parameters are out of bounds.
    pub fn parse(json: &[u8]) -> Result<SealFile, SealFileError> {
        let parse = |error: serde_json::Error| SealFileError::Parse(error.to_string());
        if json.len() > SEAL_FILE_BYTES_MAX {
            let message = format!("it has {} bytes, at most {SEAL_FILE_BYTES_MAX} are read", json.len());
            return Err(SealFileError::Parse(message));
        }
        let value: serde_json::Value = serde_json::from_slice(json).map_err(parse)?;
        match value.get("format").and_then(serde_json::Value::as_u64) {
            Some(format) if format > u64::from(EXTENDED_FORMAT) => return Err(SealFileError::Newer(format)),
            Some(format) if format >= u64::from(FORMAT) => {}
            Some(format @ 1) => return Err(SealFileError::Older(format)),
            _ => return Err(SealFileError::Parse("no known \"format\"".to_owned())),
        }
        let SealFileJson {
            format,
            cluster_id,
            kind,
            kdf,
            shamir,
            kms,
            additional,
            generation,
            sealed_ring: sealed_keyring,
            ring_check: keyring_check,
        } = serde_json::from_value(value).map_err(parse)?;
        let method = match (kind, kdf, shamir, kms) {
            (SealKind::KeyFile, None, None, None) => SealedWith::KeyFile,
            (SealKind::Passphrase, Some(kdf), None, None) => SealedWith::Passphrase(kdf),
            (SealKind::Shamir, None, Some(set), None) => SealedWith::Shamir(set),
            (_, None, None, Some(kms)) if kind.service_prefix().is_some() => SealedWith::Kms(KmsSeal { kind, kms }),
            _ => return Err(SealFileError::Parse(format!("\"kdf\", \"shamir\" and \"kms\" do not fit the kind {kind}"))),
        };
        method.check()?;
        KmsSeal::check_additional(&additional)?;
        let file = SealFile { cluster: cluster_id, method, additional, generation, sealed_keyring, keyring_check };
        if format != file.format() {
            return Err(SealFileError::Parse(format!("its seals do not fit the format {format}")));
        }
        Ok(file)
    }

    /// Serializes the file as pretty-printed JSON.
    #[must_use]
    pub fn to_json(&self) -> Vec<u8> {
        let fields = SealFileJson {
            format: self.format(),
            cluster_id: self.cluster,
            kind: self.kind(),
            kdf: self.kdf().cloned(),
            shamir: self.shamir().cloned(),
            kms: self.kms().cloned(),
            additional: self.additional.clone(),
            generation: self.generation,
            sealed_ring: self.sealed_keyring.clone(),
            ring_check: self.keyring_check,
        };
        let mut json = serde_json::to_vec_pretty(&fields).expect("strings and numbers always serialize");
        json.push(b'\n');
        json
    }

    /// The cluster id. It is not authenticated until the file has been opened.
    #[must_use]
    pub fn cluster(&self) -> [u8; 16] {
        self.cluster
    }

    /// Which kind of seal key opens it.
    #[must_use]
    pub fn kind(&self) -> SealKind {
        self.method.kind()
    }

    /// The parameters needed to obtain the seal key.
    #[must_use]
    pub fn sealed_with(&self) -> &SealedWith {
        &self.method
    }

    /// The file's version, which starts at 1 and increases with each change of the keyring or the seal.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// The keyring's fingerprint. It is equal in two files with the same keyring, whatever their seals.
    #[must_use]
    pub fn keyring_check(&self) -> [u8; 8] {
        self.keyring_check
    }

    /// The KDF parameters, if this is a passphrase seal.
    #[must_use]
    pub fn kdf(&self) -> Option<&Kdf> {
        if let SealedWith::Passphrase(kdf) = &self.method { Some(kdf) } else { None }
    }

    /// The share set, if this is a Shamir seal.
    #[must_use]
    pub fn shamir(&self) -> Option<&ShareSet> {
        if let SealedWith::Shamir(set) = &self.method { Some(set) } else { None }
    }

    /// The KMS key, if the first seal is a KMS seal.
    #[must_use]
    pub fn kms(&self) -> Option<&KmsReference> {
        self.method.kms()
    }

    /// The additional KMS seals. [`sealed_with`](SealFile::sealed_with) describes the first seal.
    #[must_use]
    pub fn additional(&self) -> &[KmsSeal] {
        &self.additional
    }

    /// Every seal that a key management service opens.
    #[must_use]
    pub fn kms_seals(&self) -> Vec<&KmsSeal> {
        let first = if let SealedWith::Kms(seal) = &self.method { Some(seal) } else { None };
        first.into_iter().chain(&self.additional).collect()
    }

    /// Whether a key management service opens any of the seals.
    #[must_use]
    pub fn has_kms(&self) -> bool {
        !self.kms_seals().is_empty()
    }

    /// The kind of each seal.
    pub fn kinds(&self) -> impl Iterator<Item = SealKind> + '_ {
        std::iter::once(self.kind()).chain(self.additional.iter().map(|seal| seal.kind))
    }

    /// Builds the seal key from a key that a KMS decrypted. [`open`](SealFile::open) verifies it.
    #[must_use]
    pub fn seal_key(&self, decrypted: Key) -> SealKey {
        SealKey::new(decrypted, self.method.clone())
    }

    /// Decrypts the keyring.
    ///
    /// # Errors
    /// If the seal key is of another kind or is wrong, or the file is damaged or was modified. Each case has its own error.
    pub fn open(&self, seal_key: &SealKey) -> Result<Keyring, SealFileError> {
        if self.kind() != seal_key.kind() {
            return Err(SealFileError::Kind { made: self.kind(), given: seal_key.kind() });
        }
        let keyring = sealed::open(seal_key.key(), &self.binding(), &self.sealed_keyring).map_err(|error| match error {
            OpenError::WrongKey => SealFileError::WrongKey(self.kind()),
            _ => SealFileError::Damaged,
        })?;
        let keyring = Keyring::decode(keyring.expose()).ok_or(SealFileError::Damaged)?;
        if keyring.check_value() == self.keyring_check { Ok(keyring) } else { Err(SealFileError::Damaged) }
    }

    /// The oldest format that can hold it, so that older nodes keep reading what they can open.
    fn format(&self) -> u32 {
        let is_new_kind = matches!(self.kind(), SealKind::AzureKeyVault | SealKind::GcpKms | SealKind::Pkcs11);
        if is_new_kind || !self.additional.is_empty() { EXTENDED_FORMAT } else { FORMAT }
    }

    fn binding(&self) -> Binding {
        let binding = Binding::new(Purpose::RootKey)
            .u64(u64::from(self.format()))
            .bytes(&self.cluster)
            .u64(self.generation)
            .bytes(&self.keyring_check);
        self.additional.iter().fold(self.method.bind(binding), |binding, seal| seal.bind(binding))
    }
}

#[cfg(test)]
mod tests;
