//! Transit keys: their types, settings and versions.

use crate::ids::Stamp;
use crate::rejection::Rejection;
use crate::sealed::Sealed;
use bytes::Bytes;
use imbl::OrdMap;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A key's algorithm. New kinds are added at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs)]
pub enum KeyKind {
    #[default]
    Aes256Gcm96,
    Aes128Gcm96,
    ChaCha20Poly1305,
    Ed25519,
    EcdsaP256,
    EcdsaP384,
    EcdsaP521,
    Rsa2048,
    Rsa3072,
    Rsa4096,
    Hmac,
}

impl KeyKind {
    /// Every kind with its API name.
    pub const ALL: [(KeyKind, &'static str); 11] = [
        (KeyKind::Aes256Gcm96, "aes256-gcm96"),
        (KeyKind::Aes128Gcm96, "aes128-gcm96"),
        (KeyKind::ChaCha20Poly1305, "chacha20-poly1305"),
        (KeyKind::Ed25519, "ed25519"),
        (KeyKind::EcdsaP256, "ecdsa-p256"),
        (KeyKind::EcdsaP384, "ecdsa-p384"),
        (KeyKind::EcdsaP521, "ecdsa-p521"),
        (KeyKind::Rsa2048, "rsa-2048"),
        (KeyKind::Rsa3072, "rsa-3072"),
        (KeyKind::Rsa4096, "rsa-4096"),
        (KeyKind::Hmac, "hmac"),
    ];

    /// Its name in the API.
    #[must_use]
    pub fn word(self) -> &'static str {
        KeyKind::ALL.iter().find(|(kind, _)| *kind == self).map_or("", |(_, word)| word)
    }

    /// Parses an API name.
    ///
    /// # Errors
    /// If the name is unknown; the error lists the valid ones.
    pub fn parse(word: &str) -> Result<KeyKind, Rejection> {
        KeyKind::ALL.iter().find(|(_, known)| *known == word).map(|(kind, _)| *kind).ok_or_else(|| {
            let known: Vec<_> = KeyKind::ALL.iter().map(|(_, word)| *word).collect();
            Rejection::invalid(format!("unknown key type: use one of {}", known.join(", ")))
        })
    }

    /// Whether it is a symmetric cipher with associated data (AEAD).
    #[must_use]
    pub fn is_symmetric(self) -> bool {
        matches!(self, KeyKind::Aes256Gcm96 | KeyKind::Aes128Gcm96 | KeyKind::ChaCha20Poly1305)
    }

    /// Whether it is an RSA key.
    #[must_use]
    pub fn is_rsa(self) -> bool {
        matches!(self, KeyKind::Rsa2048 | KeyKind::Rsa3072 | KeyKind::Rsa4096)
    }

    /// Whether it encrypts and decrypts.
    #[must_use]
    pub fn encrypts(self) -> bool {
        self.is_symmetric() || self.is_rsa()
    }

    /// Whether it can sign, and so has a public key.
    #[must_use]
    pub fn signs(self) -> bool {
        !self.is_symmetric() && self != KeyKind::Hmac
    }

    /// Whether a key for each context can be derived from it.
    #[must_use]
    pub fn derives(self) -> bool {
        self.is_symmetric() || self == KeyKind::Ed25519
    }
}

/// The settings that apply to all versions of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeySettings {
    /// The algorithm.
    pub kind: KeyKind,
    /// Each use must give a context, from which a separate key is derived.
    pub derived: bool,
    /// The same plaintext and context always produce the same ciphertext.
    pub convergent: bool,
    /// Authorized callers can export the key material. This cannot be disabled again.
    pub exportable: bool,
    /// The key can be backed up in plaintext. This cannot be disabled again.
    pub plaintext_backup: bool,
    /// The key can be deleted.
    pub deletion_allowed: bool,
    /// The oldest version that decrypts and verifies.
    pub min_decryption: u32,
    /// The oldest version that encrypts and signs; 0 for no separate minimum.
    pub min_encryption: u32,
    /// Versions below this one were permanently removed.
    pub min_available: u32,
    /// The automatic rotation period in milliseconds; 0 disables it.
    pub rotate_every_ms: u64,
    /// Length of a key for HMACs, in bytes; 0 for every other kind.
    pub size_bytes: u32,
}

/// One version of a key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyVersion {
    /// The version number, starting at 1.
    pub number: u32,
    /// When it was created. In a command, 0 means the time of the record.
    pub created: Stamp,
    /// The public key: 32 raw bytes for Ed25519, `SubjectPublicKeyInfo` for other asymmetric kinds, and otherwise empty.
    pub public: Bytes,
    /// The secret key material, encrypted with the environment key.
    pub sealed: Sealed,
}

impl KeyVersion {
    /// Estimates its encoded size in bytes.
    #[must_use]
    pub fn varying_bytes(&self) -> usize {
        self.public.len() + self.sealed.payload_bytes() + 160
    }
}

/// The extra state of an imported key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImportState {
    /// Whether the cluster may generate new versions.
    pub may_rotate: bool,
    /// Versions that have only their public key, ascending.
    pub public_only: Vec<u32>,
}

/// A named key with its versions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TransitKey {
    /// The settings that apply to all versions.
    pub settings: KeySettings,
    /// By number.
    pub versions: OrdMap<u32, Arc<KeyVersion>>,
    /// Set if the key was imported.
    pub import: Option<Arc<ImportState>>,
    /// The highest version number that was lost in a restore. New versions skip it, so that no number is reused.
    pub reserved: Option<u32>,
}

impl TransitKey {
    /// The number of the newest version.
    #[must_use]
    pub fn newest(&self) -> u32 {
        self.versions.get_max().map_or(0, |(number, _)| *number)
    }

    /// The number of the next version.
    #[must_use]
    pub fn next_version(&self) -> u32 {
        self.newest().max(self.reserved.unwrap_or(0)) + 1
    }

    /// Returns the version to encrypt or sign with: the newest if `requested` is 0. `purpose` names the operation in errors.
    ///
    /// # Errors
    /// If the version does not exist or is too old.
    pub fn encryption_version(&self, requested: u32, purpose: &str) -> Result<&Arc<KeyVersion>, Rejection> {
        let number = if requested == 0 { self.newest() } else { requested };
        if number > self.newest() {
            return Err(Rejection::invalid(format!("requested version for {purpose} is higher than the latest key version")));
        }
        if number < self.settings.min_encryption {
            let why = format!("requested version for {purpose} is less than the minimum encryption key version");
            return Err(Rejection::invalid(why));
        }
        self.usable_version(number)
    }

    /// Returns the version to decrypt or verify with. `what` names the input in errors, such as `ciphertext`.
    ///
    /// # Errors
    /// If the version does not exist or is below the minimum decryption version.
    pub fn decryption_version(&self, number: u32, what: &str) -> Result<&Arc<KeyVersion>, Rejection> {
        if number > self.newest() {
            return Err(Rejection::invalid(format!("invalid {what}: version is too new")));
        }
        if number < self.settings.min_decryption {
            return Err(Rejection::invalid("ciphertext or signature version is disallowed by policy (too old)"));
        }
        self.usable_version(number)
    }

    /// The versions from the minimum decryption version on, oldest first.
    pub fn active_versions(&self) -> impl Iterator<Item = &Arc<KeyVersion>> {
        self.versions.range(self.settings.min_decryption..).map(|(_, version)| version)
    }

    /// When the next automatic rotation is due, if it is enabled.
    #[must_use]
    pub fn rotation_due(&self) -> Option<Stamp> {
        let (_, newest) = self.versions.get_max().filter(|_| self.may_rotate())?;
        (self.settings.rotate_every_ms > 0).then(|| newest.created.plus_ms(self.settings.rotate_every_ms))
    }

    /// For a key of identity tokens: when each version begins to sign, and when the next one is due.
    ///
    /// Verifiers cache the key set, so a scheduled version is created ahead by half the period, at most a day. One that was created before it
    /// was due is a manual rotation, which may follow a leak, and signs from its creation.
    #[must_use]
    pub fn signing_schedule(&self) -> (Vec<(u32, Stamp)>, Option<Stamp>) {
        let period_ms = self.settings.rotate_every_ms;
        let lead_ms = (period_ms / 2).min(24 * 60 * 60 * 1000);
        let mut starts = Vec::new();
        let mut due = None::<Stamp>;
        for version in self.versions.values() {
            let is_scheduled = due.is_some_and(|due| due <= version.created);
            let start = version.created.plus_ms(if is_scheduled { lead_ms } else { 0 });
            starts.push((version.number, start));
            due = Some(start.plus_ms(period_ms - lead_ms));
        }
        (starts, self.rotation_due().and(due))
    }

    /// Whether the cluster may generate new versions.
    #[must_use]
    pub fn may_rotate(&self) -> bool {
        self.import.as_ref().is_none_or(|import| import.may_rotate)
    }

    /// A version below the minimum decryption version cannot encrypt either.
    fn usable_version(&self, number: u32) -> Result<&Arc<KeyVersion>, Rejection> {
        let found = self.versions.get(&number).filter(|_| number >= self.settings.min_decryption);
        found.ok_or_else(|| Rejection::invalid("no such key version"))
    }
}
