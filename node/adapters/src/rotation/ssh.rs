//! Generates SSH key pairs in OpenSSH format.

use ssh_key::private::{Ed25519Keypair, KeypairData};
use ssh_key::{LineEnding, PrivateKey};
use storage_crypto::entropy::random;
use storage_crypto::{Entropy, SecretBytes};
use zeroize::Zeroizing;

/// An ed25519 key pair.
pub struct KeyPair {
    /// In OpenSSH's private key format, without a passphrase.
    pub private_key: SecretBytes,
    /// One line for `authorized_keys`.
    pub public_key: String,
}

/// Generates a key pair. `comment` is appended to the public key line, to identify its owner.
///
/// # Errors
/// If the comment contains control characters, such as a line break.
pub fn key_pair(comment: &str, entropy: &dyn Entropy) -> Result<KeyPair, String> {
    if comment.chars().any(char::is_control) {
        return Err("the comment of an SSH key must be a single line".to_owned());
    }
    let seed = Zeroizing::new(random::<32>(entropy));
    let keys = KeypairData::from(Ed25519Keypair::from_seed(&seed));
    let encoded =
        PrivateKey::new(keys, comment).and_then(|key| Ok((key.to_openssh(LineEnding::LF)?, key.public_key().to_openssh()?)));
    let (private_key, public_key) = encoded.map_err(|error| format!("cannot encode the key in OpenSSH format: {error}"))?;
    Ok(KeyPair { private_key: SecretBytes::from(private_key.as_bytes().to_vec()), public_key })
}

#[cfg(test)]
mod tests {
    use storage_crypto::SeededEntropy;

    use super::*;

    #[test]
    fn both_halves_belong_together() {
        let pair = key_pair("deploy@shop", &SeededEntropy::new(1)).unwrap();
        assert!(
            pair.public_key.starts_with("ssh-ed25519 AAAA") && pair.public_key.ends_with(" deploy@shop"),
            "{}",
            pair.public_key
        );
        let read = PrivateKey::from_openssh(pair.private_key.expose()).unwrap();
        assert_eq!(read.public_key().to_openssh().unwrap(), pair.public_key);
        assert_ne!(key_pair("", &SeededEntropy::new(2)).unwrap().public_key, pair.public_key);
        assert!(key_pair("a\nssh-ed25519 AAAA", &SeededEntropy::new(1)).is_err());
    }
}
