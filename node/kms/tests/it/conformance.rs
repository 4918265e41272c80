//! One suite for every implementation.

use node_kms::{Context, Kms, KmsError};
use storage_crypto::{Key, OsEntropy};

/// The clients that an implementation provides to the conformance suite.
pub(crate) struct Fixture<'a> {
    /// A service with a key that works.
    pub(crate) kms: &'a dyn Kms,
    /// The same service through another client: what one encrypts, the other decrypts.
    pub(crate) second_client: &'a dyn Kms,
    /// The same service with another key.
    pub(crate) other_key: &'a dyn Kms,
    /// Whether a ciphertext names a version that only its own key has, as in Key Vault.
    pub(crate) has_unique_versions: bool,
    /// A key that is disabled, where the service can disable one.
    pub(crate) disabled: Option<&'a dyn Kms>,
    /// A key that does not exist.
    pub(crate) unknown: &'a dyn Kms,
    /// A client of an address with a closed port.
    pub(crate) unreachable: &'a dyn Kms,
}

const CLUSTER_ID: [u8; 16] = [1; 16];

/// Runs all conformance cases for [`Kms`], in order.
pub(crate) async fn run_all(fixture: &Fixture<'_>) {
    a_seal_key_survives_a_round_trip(fixture).await;
    another_key_or_cluster_cannot_decrypt(fixture).await;
    a_corrupt_ciphertext_is_rejected(fixture).await;
    errors_say_what_to_check(fixture).await;
}

async fn a_seal_key_survives_a_round_trip(fixture: &Fixture<'_>) {
    let key = Key::generate(&OsEntropy);
    let context = Context::for_cluster(CLUSTER_ID);
    let encrypted = fixture.kms.encrypt(&key, &context).await.unwrap();
    assert!(!encrypted.windows(32).any(|window| window == key.expose()), "the ciphertext holds the key");
    assert!(!fixture.kms.is_rotated(&encrypted, &context).await.unwrap());
    assert_eq!(fixture.kms.decrypt(&encrypted, &context).await.unwrap(), key);
    assert_eq!(fixture.second_client.decrypt(&encrypted, &context).await.unwrap(), key);
    let twice = fixture.kms.encrypt(&key, &context).await.unwrap();
    assert_ne!(twice, encrypted, "equal keys must have different ciphertexts");
}

async fn another_key_or_cluster_cannot_decrypt(fixture: &Fixture<'_>) {
    let key = Key::generate(&OsEntropy);
    let context = Context::for_cluster(CLUSTER_ID);
    let encrypted = fixture.kms.encrypt(&key, &context).await.unwrap();
    let other_cluster = fixture.kms.decrypt(&encrypted, &Context::for_cluster([2; 16])).await;
    assert!(matches!(other_cluster, Err(KmsError::Mismatch { .. })), "another cluster: {other_cluster:?}");
    let other = fixture.other_key.decrypt(&encrypted, &context).await;
    if fixture.has_unique_versions && matches!(other, Err(KmsError::UnknownKey { .. })) {
        return;
    }
    // AWS says IncorrectKeyException; moto denies access. Nothing is decrypted either way, and a retry does not help.
    assert!(matches!(other, Err(KmsError::Mismatch { .. } | KmsError::NotAllowed { .. })), "another key: {other:?}");
}

async fn a_corrupt_ciphertext_is_rejected(fixture: &Fixture<'_>) {
    let key = Key::generate(&OsEntropy);
    let context = Context::for_cluster(CLUSTER_ID);
    let encrypted = fixture.kms.encrypt(&key, &context).await.unwrap();
    let mut flipped = encrypted.clone();
    *flipped.last_mut().unwrap() ^= 1;
    for damaged in [&flipped[..], &encrypted[..encrypted.len() - 1]] {
        let error = fixture.kms.decrypt(damaged, &context).await.unwrap_err();
        assert!(matches!(error, KmsError::Mismatch { .. }), "{error}");
        assert!(!error.is_transient());
    }
}

async fn errors_say_what_to_check(fixture: &Fixture<'_>) {
    let key = Key::generate(&OsEntropy);
    let context = Context::for_cluster(CLUSTER_ID);
    if let Some(kms) = fixture.disabled {
        let disabled = kms.encrypt(&key, &context).await.unwrap_err();
        assert!(matches!(disabled, KmsError::UnusableKey { .. }), "{disabled}");
        assert!(disabled.to_string().contains("enable it") && !disabled.is_transient());
    }
    let unknown = fixture.unknown.encrypt(&key, &context).await.unwrap_err();
    assert!(matches!(unknown, KmsError::UnknownKey { .. }), "{unknown}");
    assert!(unknown.to_string().contains("check the key's id") && !unknown.is_transient());
    let unreachable = fixture.unreachable.decrypt(&[1; 64], &context).await.unwrap_err();
    assert!(matches!(unreachable, KmsError::Unreachable { .. }), "{unreachable}");
    assert!(unreachable.to_string().contains("check the network") && unreachable.is_transient());
}
