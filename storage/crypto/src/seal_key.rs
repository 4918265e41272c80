//! The seal key, which unseals a node, and its sources.

use zeroize::Zeroizing;

use crate::{
    entropy::Entropy,
    hex::{self, HexError},
    kdf::Kdf,
    key::{KEY_BYTES, Key},
    root_keyring::Keyring,
    seal_error::SealFileError,
    seal_kind::SealKind,
    sealed::{self, Binding, OpenError, Purpose},
    sealed_with::{KmsReference, KmsSeal, SealedWith},
    secret_bytes::SecretBytes,
    shamir::{self, Shares},
    share::{Share, ShareError},
};

/// A handover to another member has one encrypted blob for each of the sender's root key versions. The receiver opens the newest
/// that it can.
const HANDOVER_CONTEXT: &str = "holdfast/v2/seal handover";
/// The size of one handover blob.
const BLOB_BYTES: usize = KEY_BYTES + sealed::OVERHEAD_BYTES;

/// The key that encrypts the keyring, with a description of its source. The seal file never contains it in plaintext.
pub struct SealKey {
    key: Key,
    method: SealedWith,
    /// Set only where seals are created or added.
    additional: Vec<KmsSeal>,
}

impl std::fmt::Debug for SealKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("SealKey(redacted)")
    }
}

impl SealKey {
    /// Parses a key file: 64 hexadecimal digits, with optional surrounding whitespace.
    ///
    /// # Errors
    /// If the text is anything else. The message never quotes it.
    pub fn from_key_file(text: &str) -> Result<SealKey, SealFileError> {
        let digits = text.trim();
        let length = digits.chars().count();
        if length != KEY_BYTES * 2 {
            return Err(SealFileError::KeyFile(format!("{length} characters")));
        }
        match hex::decode(digits).map(Zeroizing::new) {
            Ok(bytes) => {
                let key = Key::from_slice(&bytes).ok_or_else(|| SealFileError::KeyFile("the wrong length".to_owned()))?;
                Ok(SealKey::new(key, SealedWith::KeyFile))
            }
            Err(HexError::Digit(position)) => {
                Err(SealFileError::KeyFile(format!("a character at position {} that is not a hexadecimal digit", position + 1)))
            }
            Err(HexError::Odd) => Err(SealFileError::KeyFile("an odd number of digits".to_owned())),
        }
    }

    /// The text of a new key file.
    #[must_use]
    pub fn generate_key_file(entropy: &dyn Entropy) -> Zeroizing<String> {
        let digits = Zeroizing::new(hex::encode(Key::generate(entropy).expose()));
        let mut text = Zeroizing::new(String::with_capacity(digits.len() + 1));
        text.push_str(&digits);
        text.push('\n');
        text
    }

    /// Derives the key from `passphrase`. Takes about half a second and 64 MiB with the default costs.
    ///
    /// # Errors
    /// When the passphrase is empty or the costs are out of bounds.
    pub fn from_passphrase(passphrase: &SecretBytes, kdf: &Kdf) -> Result<SealKey, SealFileError> {
        Ok(SealKey::new(kdf.stretch(passphrase)?, SealedWith::Passphrase(kdf.clone())))
    }

    /// Generates a key and splits it into `shares` shares, any `threshold` of which reconstruct it.
    ///
    /// # Errors
    /// If the threshold or the number of shares is invalid.
    pub fn split(threshold: u8, shares: u8, entropy: &dyn Entropy) -> Result<(SealKey, Vec<Share>), ShareError> {
        let key = Key::generate(entropy);
        let (set, parts) = shamir::split(&key, threshold, shares, entropy)?;
        Ok((SealKey::new(key, SealedWith::Shamir(set)), parts))
    }

    /// Reconstructs the key from shares.
    ///
    /// # Errors
    /// When there are too few, or one of them was changed.
    pub fn from_shares(shares: &Shares) -> Result<SealKey, ShareError> {
        Ok(SealKey::new(shares.combine()?, SealedWith::Shamir(shares.set().clone())))
    }

    /// Builds a seal key that AWS KMS protects. `key` is newly generated for a new seal, or decrypted by the KMS for an existing
    /// one.
    ///
    /// # Errors
    /// If the reference is invalid.
    pub fn from_kms(key: Key, reference: KmsReference) -> Result<SealKey, SealFileError> {
        SealKey::from_service(key, SealedWith::Kms(KmsSeal { kind: SealKind::AwsKms, kms: reference }))
    }

    /// Like [`from_kms`](SealKey::from_kms), for any key management service.
    ///
    /// # Errors
    /// If `method` is not a KMS seal, or its reference is invalid.
    pub fn from_service(key: Key, method: SealedWith) -> Result<SealKey, SealFileError> {
        let no_service = || SealFileError::Parse(format!("a seal of kind {} has no key management service", method.kind()));
        method.kms().ok_or_else(no_service)?;
        method.check()?;
        Ok(SealKey::new(key, method))
    }

    /// Adds copies of this key that key management services have encrypted. A file that is sealed with the result has exactly these.
    ///
    /// # Errors
    /// When there are too many, or one is invalid.
    pub fn with_additional(self, additional: Vec<KmsSeal>) -> Result<SealKey, SealFileError> {
        KmsSeal::check_additional(&additional)?;
        Ok(SealKey { additional, ..self })
    }

    /// Encrypts the key for another member, once for each root key version in the keyring, and binds it to the seal file's
    /// generation. Each copy needs both the identity key and that version, so an old keyring opens none once its versions have
    /// been dropped.
    #[must_use]
    pub fn wrap_for_peer(&self, keyring: &Keyring, cluster: &[u8; 16], generation: u64, entropy: &dyn Entropy) -> Vec<u8> {
        let mut blobs = Vec::new();
        for version in keyring.versions() {
            if let Some(wrapping_key) = keyring.peer_key(HANDOVER_CONTEXT, version, cluster) {
                let binding = handover_binding(cluster, generation);
                sealed::seal_into(&wrapping_key, version, &binding, self.key.expose(), entropy, &mut blobs);
            }
        }
        blobs
    }

    /// Decrypts a key that another node wrapped, for the seal that `method` describes.
    ///
    /// # Errors
    /// If it belongs to another cluster or generation, was modified, or needs a root key version that the keyring lacks.
    pub fn unwrap_from_peer(
        blobs: &[u8],
        keyring: &Keyring,
        cluster: &[u8; 16],
        generation: u64,
        method: &SealedWith,
    ) -> Result<SealKey, OpenError> {
        let binding = handover_binding(cluster, generation);
        let opened = blobs.rchunks_exact(BLOB_BYTES).find_map(|blob| {
            let wrapping_key = keyring.peer_key(HANDOVER_CONTEXT, sealed::key_version(blob).ok()?, cluster)?;
            Some(sealed::open(&wrapping_key, &binding, blob))
        });
        let key = opened.ok_or(OpenError::WrongKey)??;
        let key = Key::from_slice(key.expose()).ok_or(OpenError::DamagedOrMoved)?;
        Ok(SealKey::new(key, method.clone()))
    }

    /// Copies the key. There is no `Clone`, so that every copy is deliberate.
    #[must_use]
    pub fn duplicate(&self) -> SealKey {
        SealKey { key: self.key.duplicate(), method: self.method.clone(), additional: self.additional.clone() }
    }

    /// The kind of seal that the key belongs to.
    #[must_use]
    pub fn kind(&self) -> SealKind {
        self.method.kind()
    }

    /// The key's source and its parameters, as the seal file records them.
    #[must_use]
    pub fn sealed_with(&self) -> &SealedWith {
        &self.method
    }

    pub(crate) fn new(key: Key, method: SealedWith) -> SealKey {
        SealKey { key, method, additional: Vec::new() }
    }

    pub(crate) fn additional(&self) -> &[KmsSeal] {
        &self.additional
    }

    /// The key itself, for a key management service to encrypt.
    #[must_use]
    pub fn key(&self) -> &Key {
        &self.key
    }
}

fn handover_binding(cluster: &[u8; 16], generation: u64) -> Binding {
    Binding::new(Purpose::SealHandover).bytes(cluster).u64(generation)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entropy::SeededEntropy;

    #[test]
    fn a_key_is_handed_over_to_nodes_of_the_cluster_for_one_generation() {
        let entropy = SeededEntropy::new(7);
        let ring = Keyring::generate(&entropy);
        let other = Keyring::generate(&entropy);
        let key = SealKey::from_key_file(&SealKey::generate_key_file(&entropy)).unwrap();
        let handed = key.wrap_for_peer(&ring, &[1; 16], 4, &entropy);
        let taken = SealKey::unwrap_from_peer(&handed, &ring, &[1; 16], 4, key.sealed_with()).unwrap();
        assert_eq!((taken.key(), taken.kind()), (key.key(), key.kind()));
        assert!(SealKey::unwrap_from_peer(&handed, &other, &[1; 16], 4, key.sealed_with()).is_err());
        assert!(SealKey::unwrap_from_peer(&handed, &ring, &[2; 16], 4, key.sealed_with()).is_err());
        assert!(SealKey::unwrap_from_peer(&handed, &ring, &[1; 16], 5, key.sealed_with()).is_err());
        assert!(SealKey::unwrap_from_peer(&handed[1..], &ring, &[1; 16], 4, key.sealed_with()).is_err());
    }

    #[test]
    fn a_former_keyring_holder_cannot_receive_a_key_after_its_root_keys_are_dropped() {
        let entropy = SeededEntropy::new(7);
        let former = Keyring::generate(&entropy);
        let mut ring = former.duplicate();
        ring.add_root(2, Key::generate(&entropy)).unwrap();
        ring.make_current(2).unwrap();
        let key = SealKey::from_key_file(&SealKey::generate_key_file(&entropy)).unwrap();
        let take = |handed: &[u8]| SealKey::unwrap_from_peer(handed, &former, &[1; 16], 4, key.sealed_with()).map(drop);
        assert_eq!(
            take(&key.wrap_for_peer(&ring, &[1; 16], 4, &entropy)),
            Ok(()),
            "a member that the newer root key has yet to reach"
        );
        assert!(ring.drop_root(1));
        assert_eq!(take(&key.wrap_for_peer(&ring, &[1; 16], 4, &entropy)), Err(OpenError::WrongKey));
    }

    #[test]
    fn a_generated_key_file_is_read_back() {
        let text = SealKey::generate_key_file(&SeededEntropy::new(5));
        assert_eq!((text.trim().len(), text.len()), (64, text.capacity()));
        SealKey::from_key_file(&text).unwrap();
    }

    #[test]
    fn a_bad_key_file_is_refused_in_words_that_do_not_repeat_it() {
        let short = SealKey::from_key_file("abc").unwrap_err().to_string();
        assert!(short.starts_with("the seal key has 3 characters: a key file holds exactly 64"), "{short}");
        let text = format!("{}g{}", "1".repeat(40), "1".repeat(23));
        let digit = SealKey::from_key_file(&text).unwrap_err().to_string();
        assert!(digit.contains("position 41") && !digit.contains("1111"), "{digit}");
    }

    #[test]
    fn an_empty_passphrase_is_refused() {
        let kdf = Kdf::new(&SeededEntropy::new(1));
        let refusal = SealKey::from_passphrase(&SecretBytes::from(String::new()), &kdf);
        assert!(matches!(refusal, Err(SealFileError::EmptyPassphrase)));
    }
}
