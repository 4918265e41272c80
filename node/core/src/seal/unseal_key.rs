//! Coming by the seal key: from what people give, or by itself.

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

/// Held while a passphrase is stretched: 64 MiB and half a second each. One at a time in this process, whoever asks.
static STRETCHING: Mutex<()> = Mutex::new(());
/// How long a caller waits for its turn.
const PATIENCE: Duration = Duration::from_secs(5);

/// What somebody gives to unseal, or to prove that he could.
pub enum Given {
    Share(Zeroizing<String>),
    Passphrase(Zeroizing<String>),
    KeyFile(Zeroizing<String>),
}

/// Why what was given is no seal key.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyRefused {
    /// It cannot be one.
    #[error("{0}")]
    Wrong(String),
    /// Too many passphrases are being checked; this one was not looked at.
    #[error("other passphrases are being checked: try again in a moment")]
    Busy,
}

impl KeyRefused {
    /// As an answer; `wrong` gives the one for what cannot be a key.
    pub(crate) fn answer(self, wrong: impl FnOnce(String) -> Refused) -> Refused {
        match self {
            KeyRefused::Wrong(why) => wrong(why),
            KeyRefused::Busy => Refused::resource_exhausted(self.to_string()),
        }
    }
}

fn wrong(error: impl std::fmt::Display) -> KeyRefused {
    KeyRefused::Wrong(error.to_string())
}

/// The seal key that a passphrase gives. Blocking: not on a thread that serves.
pub(crate) fn stretched(passphrase: &Zeroizing<String>, kdf: &Kdf) -> Result<SealKey, KeyRefused> {
    let _turn = STRETCHING.try_lock_for(PATIENCE).ok_or(KeyRefused::Busy)?;
    let passphrase = SecretBytes::from(String::clone(passphrase));
    SealKey::from_passphrase(&passphrase, kdf).map_err(wrong)
}

/// The seal key that a passphrase or a key file gives. Blocking.
pub(crate) fn key_of(file: &SealFile, given: &Given) -> Result<SealKey, KeyRefused> {
    let wrong = |what: &str| Err(KeyRefused::Wrong(format!("this seal is of kind {}: {what} cannot unseal it", file.kind())));
    match (file.sealed_with(), given) {
        (SealedWith::Passphrase(kdf), Given::Passphrase(text)) => stretched(text, kdf),
        (SealedWith::KeyFile, Given::KeyFile(text)) => SealKey::from_key_file(text).map_err(self::wrong),
        (_, Given::Share(_)) => wrong("a share"),
        (_, Given::Passphrase(_)) => wrong("a passphrase"),
        (_, Given::KeyFile(_)) => wrong("a key file"),
    }
}

/// The seal key that these texts give by any seal of the file. Blocking.
pub(crate) fn key_for(file: &SealFile, texts: &[Zeroizing<String>]) -> Result<SealKey, KeyRefused> {
    if let ([text], true) = (texts, file.has_kms())
        && let Ok(printed) = SealKey::from_key_file(text)
    {
        let key = file.seal_key(printed.key().duplicate());
        // Otherwise it may be a passphrase that looks like a key.
        if file.open(&key).is_ok() {
            return Ok(key);
        }
    }
    key_from(file.sealed_with(), texts)
}

/// The seal key that these texts give together, by the kind of the seal that `with` describes. Blocking.
pub(crate) fn key_from(with: &SealedWith, texts: &[Zeroizing<String>]) -> Result<SealKey, KeyRefused> {
    let one = || texts.first().filter(|_| texts.len() == 1).ok_or_else(|| wrong("give exactly one"));
    match with {
        SealedWith::Shamir(set) => {
            let mut shares = Shares::new(set);
            for text in texts {
                shares.add(text).map_err(wrong)?;
            }
            SealKey::from_shares(&shares).map_err(wrong)
        }
        SealedWith::Passphrase(kdf) => stretched(one()?, kdf),
        SealedWith::KeyFile => SealKey::from_key_file(one()?).map_err(wrong),
        SealedWith::Kms(_) => decrypted(texts, with),
    }
}

/// The seal key as a node that may use the service has shown it.
fn decrypted(texts: &[Zeroizing<String>], with: &SealedWith) -> Result<SealKey, KeyRefused> {
    let none = "a key management service keeps this seal's key: `holdfastd seal-key` prints it where a node may use the service";
    let [text] = texts else { return Err(wrong(none)) };
    let bytes = hex::decode(text.trim()).map(Zeroizing::new).ok();
    let key = bytes.and_then(|bytes| Key::from_slice(&bytes)).ok_or_else(|| wrong("this is not a valid seal key"))?;
    SealKey::from_service(key, with.clone()).map_err(wrong)
}

/// Opens a seal file.
pub(crate) fn open(file: &SealFile, key: SealKey) -> Result<Unsealed, String> {
    let ring = file.open(&key).map_err(|error| error.to_string())?;
    Ok(Unsealed { file: file.clone(), key, ring })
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
        let other = STRETCHING.lock();
        std::thread::scope(|scope| {
            scope.spawn(|| done.send(key_from(&with, &texts).is_ok()));
            assert!(came.recv_timeout(Duration::from_millis(300)).is_err(), "two are stretched at once");
            drop(other);
            assert!(came.recv().unwrap());
        });
    }
}
