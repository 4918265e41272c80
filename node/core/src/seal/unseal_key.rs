//! Derives the seal key from shares, a passphrase or a key that an operator submits.

use super::store::Unsealed;
use crate::status::Refused;
use parking_lot::Mutex;
use std::time::Duration;
use storage_crypto::hex;
use storage_crypto::kdf::Kdf;
use storage_crypto::key::Key;
use storage_crypto::seal_file::{SealFile, SealedWith};
use storage_crypto::seal_key::SealKey;
use storage_crypto::secret_bytes::SecretBytes;
use storage_crypto::shamir::Shares;
use zeroize::Zeroizing;

/// Allows one passphrase derivation at a time in this process, because each takes 64 MiB and half a second.
static KDF_LOCK: Mutex<()> = Mutex::new(());
/// How long a caller waits for `KDF_LOCK`.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// A credential that an operator submits to unseal a node.
pub enum UnsealInput {
    Share(Zeroizing<String>),
    Passphrase(Zeroizing<String>),
    KeyFile(Zeroizing<String>),
}

/// Why no seal key could be derived from the input.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DeriveError {
    /// The input is invalid.
    #[error("{0}")]
    Invalid(String),
    /// Too many passphrases are being checked, so this one was not.
    #[error("other passphrases are being checked: try again in a moment")]
    Busy,
}

impl DeriveError {
    /// Converts to an API error. `on_invalid` builds the one for invalid input.
    pub(crate) fn into_refused(self, on_invalid: impl FnOnce(String) -> Refused) -> Refused {
        match self {
            DeriveError::Invalid(why) => on_invalid(why),
            DeriveError::Busy => Refused::resource_exhausted(self.to_string()),
        }
    }
}

fn invalid(error: impl std::fmt::Display) -> DeriveError {
    DeriveError::Invalid(error.to_string())
}

/// Derives the seal key from a passphrase. Blocking: do not call it on a thread that serves requests.
pub(crate) fn stretch_passphrase(passphrase: &Zeroizing<String>, kdf: &Kdf) -> Result<SealKey, DeriveError> {
    let _guard = KDF_LOCK.try_lock_for(LOCK_TIMEOUT).ok_or(DeriveError::Busy)?;
    let passphrase = SecretBytes::from(String::clone(passphrase));
    SealKey::from_passphrase(&passphrase, kdf).map_err(invalid)
}

/// Derives the seal key from a passphrase or a key file. Blocking.
pub(crate) fn from_input(file: &SealFile, input: &UnsealInput) -> Result<SealKey, DeriveError> {
    let wrong_kind =
        |what: &str| Err(DeriveError::Invalid(format!("this seal is of kind {}: {what} cannot unseal it", file.kind())));
    match (file.sealed_with(), input) {
        (SealedWith::Passphrase(kdf), UnsealInput::Passphrase(text)) => stretch_passphrase(text, kdf),
        (SealedWith::KeyFile, UnsealInput::KeyFile(text)) => SealKey::from_key_file(text).map_err(self::invalid),
        (_, UnsealInput::Share(_)) => wrong_kind("a share"),
        (_, UnsealInput::Passphrase(_)) => wrong_kind("a passphrase"),
        (_, UnsealInput::KeyFile(_)) => wrong_kind("a key file"),
    }
}

/// Derives the seal key from the credentials of any of the file's seals. Blocking.
pub(crate) fn derive_for_file(file: &SealFile, texts: &[Zeroizing<String>]) -> Result<SealKey, DeriveError> {
    if let ([text], true) = (texts, file.has_kms())
        && let Ok(exported) = SealKey::from_key_file(text)
    {
        let key = file.seal_key(exported.key().duplicate());
        // Otherwise it may be a passphrase that looks like a key.
        if file.open(&key).is_ok() {
            return Ok(key);
        }
    }
    derive_for_seal(file.sealed_with(), texts)
}

/// Derives the seal key from the credentials of the seal that `method` describes. Blocking.
pub(crate) fn derive_for_seal(method: &SealedWith, texts: &[Zeroizing<String>]) -> Result<SealKey, DeriveError> {
    let single = || texts.first().filter(|_| texts.len() == 1).ok_or_else(|| invalid("give exactly one"));
    match method {
        SealedWith::Shamir(set) => {
            let mut shares = Shares::new(set);
            for text in texts {
                shares.add(text).map_err(invalid)?;
            }
            SealKey::from_shares(&shares).map_err(invalid)
        }
        SealedWith::Passphrase(kdf) => stretch_passphrase(single()?, kdf),
        SealedWith::KeyFile => SealKey::from_key_file(single()?).map_err(invalid),
        SealedWith::Kms(_) => parse_exported_key(texts, method),
    }
}

/// Parses the key of a KMS seal, as `holdfastd seal-key` prints it.
fn parse_exported_key(texts: &[Zeroizing<String>], method: &SealedWith) -> Result<SealKey, DeriveError> {
    let hint = "a key management service keeps this seal's key: `holdfastd seal-key` prints it where a node may use the service";
    let [text] = texts else { return Err(invalid(hint)) };
    let bytes = hex::decode(text.trim()).map(Zeroizing::new).ok();
    let key = bytes.and_then(|bytes| Key::from_slice(&bytes)).ok_or_else(|| invalid("this is not a valid seal key"))?;
    SealKey::from_service(key, method.clone()).map_err(invalid)
}

/// Opens a seal file.
pub(crate) fn open(file: &SealFile, key: SealKey) -> Result<Unsealed, String> {
    let keyring = file.open(&key).map_err(|error| error.to_string())?;
    Ok(Unsealed { file: file.clone(), key, keyring })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;
    use storage_crypto::entropy::OsEntropy;

    #[test]
    fn a_passphrase_waits_while_another_is_stretched_whichever_way_it_came() {
        let with = SealedWith::Passphrase(Kdf::with_cost(19 * 1024, 2, 1, &OsEntropy));
        let texts = [Zeroizing::new("correct horse".to_owned())];
        let (done, came) = mpsc::channel();
        let other = KDF_LOCK.lock();
        std::thread::scope(|scope| {
            scope.spawn(|| done.send(derive_for_seal(&with, &texts).is_ok()));
            assert!(came.recv_timeout(Duration::from_millis(300)).is_err(), "two are stretched at once");
            drop(other);
            assert!(came.recv().unwrap());
        });
    }
}
